/* SPDX-License-Identifier: Apache-2.0 */
/*
 * checkpoint.c: decides when to copy the write-ahead log (WAL) into the database file, finds the reader that keeps the
 * WAL from restarting, and checks that file names still refer to the open files.
 *
 * The WAL restarts from its beginning only if a write transaction begins while all of the WAL is copied and no
 * connection reads from it. Under back-to-back commits a checkpoint on another connection never achieves that
 * (trap 25). So the writer itself runs a checkpoint between COMMIT and BEGIN, once the WAL has reached its
 * limit, or earlier when idle. The limit also bounds how much one checkpoint has to copy. kv_writer.c and
 * log_upkeep.c postpone the checkpoint while commits change the same pages again. Clients wait for raft.db, so its
 * checkpoints run in slices, one after each commit (checkpoint_slices.h).
 *
 * A reader that stays, for example an operator's open transaction, makes the WAL grow. That is logged once, with the
 * reader's process if it can be found, and once more when it is over (trap 24).
 */
#include "db.h"

#include "store/host_files.h"
#include "vfs_shim.h"
#include "writeback.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SLICES_WAL_PART 16 /* the WAL file keeps this part more, for the commits between the slices */

/* Byte offsets in the -shm file that SQLite locks for its five read marks (SQLite's file format, "WAL-Index Locks"). */
#define SHM_READ_LOCK_FIRST 123
#define SHM_READ_LOCK_LAST  127

static uint64_t wal_bytes(const struct db *db)
{
    return db->wal_frames == 0 ? 0 : WAL_HEADER_BYTES + db->wal_frames * WAL_FRAME_BYTES;
}

static void count_blocked(struct db *db)
{
    if (db->figures.checkpoint_blocked_count++ == 0) {
        db->pinned_since_us = stopwatch_us();
    }
    if (db->pin_reported || wal_bytes(db) < db->settings.warn_bytes) {
        return;
    }
    struct host_reader reader;
    char *shm_path = db_path_with(db->path, "-shm");
    host_find_reader(shm_path, SHM_READ_LOCK_FIRST, SHM_READ_LOCK_LAST, &reader);
    mem_free(shm_path);
    char who[HOST_READER_TEXT_MAX];
    host_reader_text(&reader, who);
    log_event(LOG_WARNING, "write-ahead log pinned",
              "file=%s bytes=%" PRIu64 " for_ms=%" PRIu64 " reader=\"%s\" pid=%" PRId64
              " next=\"the reader's open transaction keeps the file growing until it ends; see ps -fp PID\"",
              db->settings.name, wal_bytes(db), (stopwatch_us() - db->pinned_since_us) / 1000, who, reader.pid);
    db->pin_reported = true;
}

static void count_free(struct db *db)
{
    if (db->pin_reported) {
        log_event(LOG_NOTICE, "write-ahead log no longer pinned", "file=%s pinned_ms=%" PRIu64, db->settings.name,
                  (stopwatch_us() - db->pinned_since_us) / 1000);
        db->pin_reported = false;
    }
    db->figures.checkpoint_blocked_count = 0;
}

/* Pages this connection has written to the WAL since the last call. */
static uint64_t pages_written(struct db *db)
{
    int now = 0;
    int most = 0;
    (void)sqlite3_db_status(db->handle, SQLITE_DBSTATUS_CACHE_WRITE, &now, &most, 1);
    return (uint64_t)now;
}

void db_count_commit(struct db *db, uint64_t took_us)
{
    db->commit_pages = pages_written(db);
    db->figures.commits++;
    db->figures.last_commit_us = took_us;
    if (took_us > db->figures.longest_commit_us) {
        db->figures.longest_commit_us = took_us;
    }
    if (db->wal_copied) {
        /* The whole WAL had been copied, so this commit should have restarted it. If it did, the WAL holds no more
         * frames than the commit wrote. */
        if (db->wal_frames > db->commit_pages) {
            count_blocked(db);
        } else {
            count_free(db);
        }
        db->wal_copied = false;
    }
}

static int sync_slice(struct vfs_shim *shim)
{
    int rc = write_gather_flush(&shim->gather);
    return rc != SQLITE_OK ? rc : shim->database->pMethods->xSync(shim->database, SQLITE_SYNC_NORMAL);
}

static int copy_wal_once(struct db *db, int mode, uint64_t pages_max, int *frames, int *copied)
{
    struct vfs_shim *shim = db->shim;
    errno = 0;
    writeback_suspend(db->settings.urgent);
    write_gather_checkpoint_begin(&shim->gather, shim->database);
    read_ahead_begin(&shim->ahead, shim->wal);
    checkpoint_slices_begin(&shim->slices, shim->wal, pages_max);
    int rc = sqlite3_wal_checkpoint_v2(db->handle, NULL, mode, frames, copied);
    checkpoint_slices_end(&shim->slices);
    read_ahead_end(&shim->ahead);
    if (rc == CHECKPOINT_SLICE_ENDED) {
        int synced = sync_slice(shim); /* or else the last slice would wait for the pages of all */
        rc = synced == SQLITE_OK ? rc : synced;
    }
    if (rc != CHECKPOINT_SLICE_ENDED) {
        checkpoint_slices_forget(&shim->slices);
    }
    write_gather_checkpoint_end(&shim->gather, rc);
    writeback_suspend(false);
    return rc;
}

/* Returns SQLite's result, and leaves errno as db_error needs it. */
static int copy_wal(struct db *db, int mode, uint64_t pages_max, int *frames, int *copied)
{
    int rc = copy_wal_once(db, mode, pages_max, frames, copied);
    if (rc == CHECKPOINT_SLICE_ENDED && db->shim->slices.disabled) {
        log_event(LOG_NOTICE, "incremental checkpoints disabled",
                  "file=%s reason=\"SQLite %s copies pages in an unexpected order\"", db->settings.name,
                  sqlite3_libversion());
        rc = copy_wal_once(db, mode, pages_max, frames, copied);
    }
    return rc;
}

/* Copies as much of the WAL as the readers allow, and waits for no lock. The mode FULL, unlike PASSIVE, keeps other
 * writers out meanwhile, which write_gather.h needs. */
static enum err checkpoint(struct db *db, uint64_t pages_max)
{
    int frames = 0;
    int copied = 0;
    (void)sqlite3_busy_timeout(db->handle, 0);
    int rc = copy_wal(db, SQLITE_CHECKPOINT_FULL, pages_max, &frames, &copied);
    (void)sqlite3_busy_timeout(db->handle, db->settings.busy_timeout_ms);
    if (rc == CHECKPOINT_SLICE_ENDED) {
        return OK;
    }
    db->checkpoint_frames = frames;
    db->checkpoint_copied = copied;
    bool busy = (rc & 0xff) == SQLITE_BUSY;
    if (busy && frames < 0) { /* another connection runs a checkpoint */
        count_blocked(db);
        return OK;
    }
    if (rc != SQLITE_OK && !busy) {
        enum err error = db_error(db, rc, "checkpoint");
        db->checkpoint_full = error == ERR_DISK_FULL;
        return error;
    }
    db->full_logged = db->full_logged && !db->checkpoint_full;
    db->checkpoint_full = false;
    db->figures.checkpoints++;
    db->wal_frames_before = db->wal_frames;
    if (frames != copied) {
        count_blocked(db);
        return OK;
    }
    db->wal_copied = true;
    return OK;
}

enum err db_checkpoint(struct db *db)
{
    return checkpoint(db, UINT64_MAX);
}

/* A slice copies more than the commit before it has added, so the checkpoint ends under any load. On a full disk
 * the WAL must not grow meanwhile. */
static enum err checkpoint_slice(struct db *db)
{
    bool whole = db->slice_pages == 0 || db->checkpoint_full;
    return checkpoint(db, whole ? UINT64_MAX : db->slice_pages + DB_SLICE_PER_COMMIT * db->commit_pages);
}

/* Commits are slower while the WAL file grows, and a large truncation stalls them. So the file keeps the size that a
 * postponed checkpoint needs, also if the postponement has ended early. It shrinks in steps. */
static enum err keep_wal_file(struct db *db)
{
    char pragma[64];
    uint64_t step = db->wal_stays ? 0 : MIN(db->wal_extra_bytes, DB_WAL_SHRINK_BYTES);
    uint64_t needed = db->postponed_bytes_max + db->postponed_bytes_max / SLICES_WAL_PART;
    uint64_t bytes = MAX(needed, db->wal_extra_bytes - step);
    db->postponed_bytes_max = 0;
    if (bytes == db->wal_extra_bytes) {
        return OK;
    }
    db->wal_extra_bytes = bytes;
    (void)snprintf(pragma, sizeof(pragma), "PRAGMA journal_size_limit=%" PRIu64,
                   (uint64_t)db->settings.keep_bytes + bytes);
    return db_execute(db, pragma);
}

enum err db_maintain(struct db *db, bool idle)
{
    ASSERT(!db->in_transaction);
    if (db->failed) {
        return db_failure(db);
    }
    db->postponed_bytes_max = MAX(db->postponed_bytes_max, db->postponed_bytes);
    if (checkpoint_slices_begun(&db->shim->slices)) {
        return checkpoint_slice(db);
    }
    uint64_t limit_bytes = MAX(idle ? db->settings.idle_bytes : db->settings.limit_bytes, db->postponed_bytes);
    if (db->wal_copied || wal_bytes(db) <= limit_bytes) {
        return OK;
    }
    bool blocked = db->figures.checkpoint_blocked_count > 0;
    if (blocked && !idle && db->wal_frames < db->wal_frames_before + DB_WAL_RETRY_FRAMES) {
        return OK;
    }
    enum err error = keep_wal_file(db);
    return error == OK ? checkpoint_slice(db) : error;
}

/* Readers that begin after a complete checkpoint read only the database file, so they do not pin the WAL. */
enum err db_prepare_restart(struct db *db, bool *pinned)
{
    ASSERT(!db->in_transaction);
    *pinned = false;
    if (db->failed || wal_bytes(db) <= db->settings.limit_bytes) {
        return OK;
    }
    enum err error = db->wal_copied ? OK : db_checkpoint(db);
    if (error != OK || !db->wal_copied) {
        *pinned = error == OK;
        return error;
    }
    (void)sqlite3_busy_timeout(db->handle, 0);
    int rc = copy_wal(db, SQLITE_CHECKPOINT_RESTART, UINT64_MAX, NULL, NULL);
    (void)sqlite3_busy_timeout(db->handle, db->settings.busy_timeout_ms);
    *pinned = (rc & 0xff) == SQLITE_BUSY;
    return *pinned ? OK : db_error(db, rc, "checkpoint");
}

/* ---- giving pages back ------------------------------------------------------------------------ */

static enum err count_of(struct db *db, sqlite3_stmt *pragma, uint64_t *out)
{
    bool row = false;
    enum err error = db_step(db, pragma, &row);
    *out = error == OK && row ? db_column_u64(pragma, 0) : 0;
    db_done(pragma);
    return error;
}

static bool is_worth_it(const struct db *db, bool scarce, uint64_t free_pages, uint64_t pages)
{
    if (scarce) {
        return free_pages >= DB_VACUUM_SCARCE_MIN;
    }
    return db->giving_back ? free_pages > DB_VACUUM_FREE_KEPT
                           : free_pages >= DB_VACUUM_FREE_MIN && free_pages >= pages / 2;
}

enum err db_vacuum_slice(struct db *db)
{
    char sql[64];
    (void)snprintf(sql, sizeof(sql), "PRAGMA incremental_vacuum(%d)", DB_VACUUM_PAGES_MAX);
    enum err error = db_begin(db);
    if (error != OK) {
        return error;
    }
    return db_end(db, db_execute(db, sql));
}

/* After a restart of the WAL, SQLite keeps the file at up to journal_size_limit bytes. */
enum err db_shorten_wal(struct db *db)
{
    sqlite3_file *wal = db->shim->wal;
    sqlite3_int64 size = 0;
    if (wal == NULL || wal->pMethods->xFileSize(wal, &size) != SQLITE_OK || size <= DB_WAL_SCARCE_BYTES) {
        return OK;
    }
    return db_checkpoint_all(db);
}

/*
 * The database file shrinks only when a checkpoint has copied the whole WAL. Normally one checkpoint follows the last
 * slice of pages. While the disk is short of space, one follows each slice, which also keeps the WAL from growing.
 */
enum err db_give_back(struct db *db, bool scarce, bool *more)
{
    uint64_t free_pages = 0;
    uint64_t pages = 0;
    *more = false;
    ASSERT(!db->in_transaction);
    if (db->failed) {
        return db_failure(db);
    }
    enum err error = count_of(db, db->free_count, &free_pages);
    if (error != OK) {
        return error;
    }
    error = count_of(db, db->page_count, &pages);
    if (error != OK) {
        return error;
    }
    int64_t auto_vacuum = 0; /* an operator may have turned it off, and then no slice would make progress */
    error = is_worth_it(db, scarce, free_pages, pages) ? db_number(db, "PRAGMA auto_vacuum", &auto_vacuum) : OK;
    if (error != OK) {
        return error;
    }
    bool was_giving_back = db->giving_back;
    db->giving_back = auto_vacuum != 0;
    if (db->giving_back) {
        error = db_vacuum_slice(db);
        if (error != OK) {
            return error;
        }
        *more = true;
        return scarce ? db_checkpoint(db) : OK;
    }
    if (was_giving_back) {
        error = db_checkpoint(db);
        if (error != OK) {
            return error;
        }
    }
    return scarce ? db_shorten_wal(db) : OK;
}

/*
 * SQLite does not sync the truncation of a WAL. A power cut could bring the beginning of the old WAL back, and SQLite
 * would lay its older pages over the newer database (trap 64).
 */
static int sync_emptied_wal(struct db *db)
{
    sqlite3_file *wal = db->shim->wal;
    return wal != NULL ? wal->pMethods->xSync(wal, SQLITE_SYNC_NORMAL) : SQLITE_OK;
}

enum err db_checkpoint_all(struct db *db)
{
    ASSERT(!db->in_transaction);
    int rc = copy_wal(db, SQLITE_CHECKPOINT_TRUNCATE, UINT64_MAX, NULL, NULL);
    if ((rc & 0xff) == SQLITE_BUSY) {
        return OK;
    }
    if (rc == SQLITE_OK) {
        rc = sync_emptied_wal(db);
    }
    if (rc != SQLITE_OK) {
        return db_error(db, rc, "checkpoint");
    }
    db->figures.checkpoints++;
    db->wal_frames = 0;
    db->wal_frames_before = 0;
    return OK;
}

/* ---- files that were replaced or deleted while in use ------------------------------------------ */

enum err db_remember_names(struct db *db)
{
    char *wal_path = db_path_with(db->path, "-wal");
    enum err error = host_inode(wal_path, &db->wal_inode);
    if (error == OK) {
        error = host_inode(db->path, &db->file_inode);
    }
    mem_free(wal_path);
    return error == ERR_NOT_FOUND ? ERR_CORRUPT : error;
}

enum err db_check_names(struct db *db)
{
    uint64_t wal_inode = 0;
    uint64_t file_inode = 0;
    char *wal_path = db_path_with(db->path, "-wal");
    enum err error = host_inode(wal_path, &wal_inode);
    if (error == OK) {
        error = host_inode(db->path, &file_inode);
    }
    mem_free(wal_path);
    bool lost = error == ERR_NOT_FOUND || (error == OK && (wal_inode != db->wal_inode || file_inode != db->file_inode));
    if (!lost) {
        return error;
    }
    log_event(LOG_ERROR, "database file replaced or deleted while in use",
              "file=%s reason=\"further commits would be lost\" "
              "next=\"stop the program that moves, deletes or overwrites files in the data directory\"",
              db->settings.name);
    db->failed = true;
    return ERR_CORRUPT;
}

void db_figures(struct db *db, struct db_figures *out)
{
    bool row = false;
    uint64_t pages = 0;
    uint64_t free_pages = 0;
    if (!db->failed) {
        if (db_step(db, db->page_count, &row) == OK && row) {
            pages = db_column_u64(db->page_count, 0);
        }
        db_done(db->page_count);
        if (db_step(db, db->free_count, &row) == OK && row) {
            free_pages = db_column_u64(db->free_count, 0);
        }
        db_done(db->free_count);
    }
    *out = db->figures;
    out->file_bytes = pages * DB_PAGE_BYTES;
    out->used_bytes = (pages - free_pages) * DB_PAGE_BYTES;
    out->wal_bytes = wal_bytes(db);
    if (db->figures.checkpoint_blocked_count > 0) {
        out->pinned_us = stopwatch_us() - db->pinned_since_us;
    }
}
