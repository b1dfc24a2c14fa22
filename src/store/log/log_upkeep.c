/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_upkeep.c: the work on raft.db between commits: checkpoints, and giving room back. log_db.h has the functions.
 *
 * A checkpoint copies each page once, however often the WAL has it. While all members keep up, new entries overwrite
 * the same few blocks again and again. So the checkpoint waits until the WAL is WAL_TIMES as large as these blocks.
 * Most entries then never reach the database file (docs/decisions/0015-log-in-blocks.md).
 */
#include "log_state.h"

#define WAL_TIMES 8
#ifndef HOLDFAST_SMALL_BOUNDS
#define WAL_BYTES_MAX (UINT64_C(240) << 20)
#define SLICE_PAGES   ((2 << 20) / DB_PAGE_BYTES) /* of a checkpoint; clients wait for each slice */
/* With more blocks in use than these, a member lags, and the checkpoint is not postponed. A slow kv.db alone
 * retains several batches. */
#define REUSED_BLOCKS_MAX ((120 << 20) / DB_PAGE_BYTES)
#define FREE_BLOCKS_KEPT  ((48 << 20) / DB_PAGE_BYTES) /* for the next writes */
/*
 * The checkpoint is not postponed either after more new blocks than these. It needs disk space for them, and the
 * reserve file (space.c) has only that much.
 */
#define NEW_BLOCKS_MAX ((16 << 20) / DB_PAGE_BYTES)
#else /* the simulator: small files */
#define WAL_BYTES_MAX     (UINT64_C(512) << 10)
#define SLICE_PAGES       1
#define REUSED_BLOCKS_MAX 24
#define FREE_BLOCKS_KEPT  24
#define NEW_BLOCKS_MAX    8
#endif

/* Like log_db_note, except that a full disk is not final. Without room for a checkpoint, the WAL only stays as it
 * is. */
static enum err note(struct log_db *db, enum err error)
{
    return error == ERR_DISK_FULL ? error : log_db_note(db, error);
}

enum err log_db_maintain(struct log_db *db, bool idle, bool tight)
{
    const struct log_blocks *b = &db->entries.blocks;
    db->blocks_in_use_max = MAX(db->blocks_in_use_max, b->slot_count);
    bool postpones = !tight && db->blocks_in_use_max <= REUSED_BLOCKS_MAX &&
                     b->greatest_slot - db->checkpointed_slot <= NEW_BLOCKS_MAX;
    uint64_t to_copy_bytes = MIN(db->blocks_in_use_max * DB_PAGE_BYTES, b->committed_end - db->checkpointed_end);
    db->db.postponed_bytes = postpones ? MIN(WAL_TIMES * to_copy_bytes, WAL_BYTES_MAX) : 0;
    db->db.slice_pages = tight ? 0 : SLICE_PAGES;
    /* The WAL needs its room again when the member has caught up, and shrinking it would slow that down. */
    db->db.wal_stays = !tight && db->blocks_in_use_max > REUSED_BLOCKS_MAX;
    enum err error = db_maintain(&db->db, idle);
    if (db->db.wal_copied || db->db.wal_frames == 0) {
        db->blocks_in_use_max = b->slot_count;
        db->checkpointed_end = b->committed_end;
        db->checkpointed_slot = b->greatest_slot;
    }
    return note(db, error);
}

enum err log_db_restart_wal(struct log_db *db)
{
    return db->db.wal_copied || db->db.failed ? OK : note(db, db_checkpoint(&db->db));
}

/*
 * Room goes back in three steps: records leave the queue, the rows of free slots are deleted, and the file gives up
 * free pages.
 *
 * On a disk that is short of room, a checkpoint comes before a slice that deletes rows, so that the slice writes from
 * the start of the WAL. In the third step it comes after each slice (db_give_back), because only then does the file
 * shrink.
 */
enum err log_db_give_back(struct log_db *db, bool scarce, bool *more)
{
    struct log_blocks *b = &db->entries.blocks;
    size_t kept = scarce ? DB_VACUUM_SCARCE_MIN : FREE_BLOCKS_KEPT;
    size_t slice = scarce ? DB_VACUUM_SCARCE_MIN : DB_VACUUM_PAGES_MAX;
    enum err error = scarce && b->free_count > kept ? log_db_restart_wal(db) : OK;
    if (error != OK && error != ERR_DISK_FULL) {
        return error;
    }
    if (log_entries_can_shrink(&db->entries)) {
        error = log_db_begin(db);
        if (error == OK) {
            error = log_db_commit(db);
        }
    } else if (b->free_count > kept) {
        error = note(db, log_blocks_delete_free(b, MIN(b->free_count - kept / 2, slice)));
    } else {
        return note(db, db_give_back(&db->db, scarce, more));
    }
    *more = error == OK;
    return error;
}

enum err log_db_release_idle(struct log_db *db)
{
    enum err error = db->db.failed ? ERR_IO : db_shorten_wal(&db->db);
    db_release_idle(&db->db);
    return note(db, error);
}

void log_db_figures(struct log_db *db, struct db_figures *out)
{
    db_figures(&db->db, out);
    out->used_bytes -= MIN(out->used_bytes, db->entries.blocks.free_count * DB_PAGE_BYTES);
}
