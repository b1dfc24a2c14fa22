/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_db.c: raft.db while the node runs: group commits, reads for lagging followers, trimming, and the columns that
 * only operators read. log_open.c opens the file, log_recover.c reads a group at start.
 *
 * Order of a commit:
 *   1. Rows and hard state are written in one transaction.
 *   2. COMMIT returns when the WAL is synced.
 *   3. The *mark*, the file raft.mark, is written (raft_mark.h).
 *   4. log_db_commit returns. Only then may the node acknowledge anything (trap 22).
 */
#include "log_state.h"

#include <stdio.h>
#include <string.h>

/* ---- shared with opening and recovery ---------------------------------------------------------- */

#define REPLAY_READ_BYTES_MAX (64 * 1024 * 1024) /* of one read; a longer tail takes several */

struct log_group *log_group_find(struct log_db *db, uint32_t group)
{
    for (size_t i = 0; i < db->group_count; i++) {
        if (db->groups[i].group == group) {
            return &db->groups[i];
        }
    }
    return NULL;
}

/* Not memcpy, because both arrays are NULL while a new file has no groups. */
static void groups_copy(struct log_group *to, const struct log_group *from, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        to[i] = from[i];
    }
}

/* Restores the state in memory after a full disk: the transaction was not committed. */
static void undo(struct log_db *db)
{
    db_rollback(&db->db);
    log_entries_undo(&db->entries);
    groups_copy(db->groups, db->saved_groups, db->group_count);
    db->identity.cluster_id = db->saved_cluster_id;
    db->in_batch = false;
}

enum err log_db_note(struct log_db *db, enum err error)
{
    if (error == ERR_DISK_FULL && db->in_batch) {
        undo(db);
        return error;
    }
    if ((error == ERR_CORRUPT || error == ERR_CHECKSUM) && !db->db.failed) {
        db->db.damage_failed = true;
        if (db->db.damage[0] == '\0') {
            (void)snprintf(db->db.damage, sizeof(db->db.damage), "an entry is missing, or fails its checksum");
        }
    }
    if (error != OK && error != ERR_BUSY_FILE) {
        db->db.failed = true;
        if (db->db.write_failed && !db->failure_noted) {
            db->failure_noted = true;
            if (raft_mark_write_note(db->mark, RAFT_MARK_WRITE_FAILED) != OK) {
                log_event(LOG_ERROR, "failure cannot be recorded",
                          "file=raft.mark next=\"replace the disk before starting this node again\"");
            }
        }
    }
    return error;
}

enum err log_group_write(struct log_db *db, const struct log_group *g)
{
    sqlite3_stmt *s = db->state_write;
    db_bind_u64(s, 1, g->group);
    db_bind_u64(s, 2, g->current_term);
    db_bind_u64(s, 3, g->voted_for);
    db_bind_u64(s, 4, g->persist_sequence);
    enum log_doubt doubt = g->lost_entries ? LOG_DOUBT_LOST_ENTRIES : LOG_DOUBT_OTHER;
    db_bind_u64(s, 5, g->may_not_vote ? doubt : LOG_DOUBT_NONE);
    db_bind_u64(s, 6, g->trimmed_index);
    db_bind_u64(s, 7, g->trimmed_term);
    db_bind_u64(s, 8, g->last_log_index);
    db_bind_u64(s, 9, g->last_log_term);
    db_bind_u64(s, 10, g->leader);
    db_bind_u64(s, 11, g->commit_index);
    return db_run(&db->db, s);
}

enum err log_group_mark(struct log_db *db, struct log_group *g)
{
    struct raft_mark_slot slot = {
        .persist_sequence = g->persist_sequence,
        .current_term = g->current_term,
        .voted_for = g->voted_for,
        .last_log_index = g->last_log_index,
        .last_log_term = g->last_log_term,
        .may_not_vote = g->may_not_vote,
    };
    enum err error = raft_mark_store(db->mark, db->identity.member_id, g->group, &slot);
    if (error == OK) {
        g->marked = slot;
    } else if (error == ERR_IO) {
        db->db.write_failed = true;
    }
    return error;
}

enum err log_follow_level(struct log_db *db, unsigned feature_level)
{
    return db_raise_format(&db->db, DB_FORMAT_0_1 + (int)feature_level);
}

/* ---- group commit ------------------------------------------------------------------------------ */

enum err log_db_begin(struct log_db *db)
{
    enum err error = db_begin(&db->db);
    if (error == OK) {
        ARRAY_RESERVE(db->saved_groups, db->saved_capacity, db->group_count);
        groups_copy(db->saved_groups, db->groups, db->group_count);
        db->saved_cluster_id = db->identity.cluster_id;
        db->in_batch = true;
    }
    return log_db_note(db, error);
}

static bool take_first(void *context, const struct entry *e, uint64_t position, bool sound)
{
    UNUSED(position);
    *(struct entry *)context = (struct entry){.index = sound ? e->index : 0, .term = e->term};
    return false;
}

/* Term of an entry of the log, or of the entry that the log starts after. */
static enum err term_at(struct log_db *db, const struct log_group *g, uint64_t index, uint64_t *out)
{
    struct entry e = {.index = g->trimmed_index, .term = g->trimmed_term};
    enum err error = index == e.index ? OK : log_entries_read(&db->entries, g->group, index, take_first, &e);
    *out = e.term;
    return error == OK && e.index != index ? ERR_CORRUPT : error;
}

static enum err truncate(struct log_db *db, struct log_group *g, uint64_t from)
{
    ASSERT(from > g->trimmed_index);
    if (from > g->last_log_index) {
        return OK;
    }
    enum err error = log_entries_cut(&db->entries, g->group, from, UINT64_MAX);
    if (error != OK) {
        return error;
    }
    error = term_at(db, g, from - 1, &g->last_log_term);
    if (error != OK) {
        return error;
    }
    g->last_log_index = from - 1;
    return error;
}

/*
 * An older holdfast cannot read the entries that follow one that raises the feature level. It must refuse such a file
 * at its start. So the file gets a newer format with that entry. The format stays if the entry is truncated again. All
 * members have announced the level by then, so the cluster soon agrees on it again.
 */
static enum err raise_format(struct log_db *db, const struct entry *e)
{
    struct configuration *c = mem_alloc(sizeof(*c));
    enum err error = configuration_decode(e->data, c);
    if (error == OK) {
        error = log_follow_level(db, c->feature_level);
    }
    mem_free(c);
    return error;
}

static enum err append(struct log_db *db, struct log_group *g, const struct entry *e)
{
    ASSERT(e->index == g->last_log_index + 1);
    ASSERT(e->term >= g->last_log_term);
    ASSERT(e->index <= LOG_INDEX_MAX);
    enum err error = log_entries_append(&db->entries, g->group, e);
    if (error == OK) {
        g->last_log_index = e->index;
        g->last_log_term = e->term;
    }
    return error;
}

/* Restarts the log after a snapshot. All entries that the snapshot covers are deleted at once, because the log has only
 * one start. */
static enum err begin_again(struct log_db *db, struct log_group *g, uint64_t index, uint64_t term)
{
    ASSERT(index >= g->trimmed_index);
    ASSERT(index <= LOG_INDEX_MAX);
    uint64_t rows = 0;
    enum err error = log_entries_trim(&db->entries, g->group, index, &rows);
    if (error != OK) {
        return error;
    }
    g->trimmed_index = index;
    g->trimmed_term = term;
    if (g->last_log_index <= index) {
        g->last_log_index = index;
        g->last_log_term = term;
    }
    return OK;
}

/*
 * Changed pages stay in SQLite's cache until the commit. Once they fill it, SQLite reads the inner pages of the table
 * again for each block. So the cache grows by twice the whole MiB that the transaction appends.
 */
static enum err fit_cache(struct log_db *db, const struct entries *entries)
{
    const struct log_blocks *b = &db->entries.blocks;
    uint64_t mib = (b->end - b->committed_end + (entries != NULL ? entries->bytes : 0)) >> 20;
    if (mib == db->cache_fits_mib) {
        return OK;
    }
    db->cache_fits_mib = mib;
    return db_set_cache(&db->db, (uint64_t)db->db.settings.cache_kib + 2 * (mib << 10));
}

static enum err write_entries(struct log_db *db, struct log_group *g, const struct raft_persist *persist)
{
    if (persist->truncate_from != 0) {
        enum err error = truncate(db, g, persist->truncate_from);
        if (error != OK) {
            return error;
        }
    }
    if (persist->reset_index != 0) {
        enum err error = begin_again(db, g, persist->reset_index, persist->reset_term);
        if (error != OK) {
            return error;
        }
    }
    size_t count = persist->entries != NULL ? persist->entries->count : 0;
    for (size_t i = 0; i < count; i++) {
        enum err error = append(db, g, &persist->entries->items[i]);
        if (error != OK) {
            return error;
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (persist->entries->items[i].type == ENTRY_CONFIG) {
            enum err error = raise_format(db, &persist->entries->items[i]);
            if (error != OK) {
                return error;
            }
        }
    }
    return log_follow_level(db, persist->feature_level); /* a snapshot brings the level without its entry */
}

enum err log_db_persist(struct log_db *db, uint32_t group, const struct raft_persist *persist)
{
    if (db->db.failed) {
        return ERR_IO;
    }
    ASSERT(db->db.in_transaction);
    struct log_group *g = log_group_find(db, group);
    ASSERT(g != NULL);
    ASSERT(persist->sequence > g->persist_sequence);
    ASSERT(persist->current_term >= g->current_term);
    ASSERT(persist->current_term > g->current_term || g->voted_for == 0 || persist->voted_for == g->voted_for);

    enum err error = fit_cache(db, persist->entries);
    if (error != OK) {
        return log_db_note(db, error);
    }
    error = write_entries(db, g, persist);
    g->persist_sequence = persist->sequence;
    g->current_term = persist->current_term;
    g->voted_for = persist->voted_for;
    g->may_not_vote = persist->voting_suspended;
    g->row_dirty = true;
    g->mark_dirty = true;
    return log_db_note(db, error);
}

void log_db_observe(struct log_db *db, uint32_t group, uint64_t leader_id, uint64_t commit_index)
{
    struct log_group *g = log_group_find(db, group);
    ASSERT(g != NULL);
    g->leader = leader_id;
    g->commit_index = commit_index;
}

enum err log_db_generation(struct log_db *db, uint32_t group, uint64_t *out)
{
    bool row = false;
    if (db->db.failed) {
        return ERR_IO;
    }
    db_bind_u64(db->generation_read, 1, group);
    enum err error = db_step(&db->db, db->generation_read, &row);
    if (error == OK) {
        *out = row ? db_column_u64(db->generation_read, 0) : 0;
    }
    db_done(db->generation_read);
    return log_db_note(db, error);
}

enum err log_db_set_generation(struct log_db *db, uint32_t group, uint64_t generation)
{
    if (db->db.failed) {
        return ERR_IO;
    }
    ASSERT(db->db.in_transaction);
    db_bind_u64(db->generation_write, 1, group);
    db_bind_u64(db->generation_write, 2, generation);
    return log_db_note(db, db_run(&db->db, db->generation_write));
}

enum err log_db_set_cluster_id(struct log_db *db, uint64_t cluster_id)
{
    if (db->db.failed) {
        return ERR_IO;
    }
    ASSERT(db->db.in_transaction);
    enum err error = log_unseal(db);
    if (error == OK) {
        db_bind_u64(db->cluster_write, 1, cluster_id);
        error = db_run(&db->db, db->cluster_write);
    }
    if (error == OK) {
        db->identity.cluster_id = cluster_id;
    }
    return log_db_note(db, error);
}

/* *rows becomes the number of trimmed entries that were rows, and not records in blocks. */
static enum err trim(struct log_db *db, struct log_group *g, uint64_t through, uint64_t *rows)
{
    enum err error = term_at(db, g, through, &g->trimmed_term);
    g->trimmed_index = through;
    g->row_dirty = true;
    return error == OK ? log_entries_trim(&db->entries, g->group, through, rows) : error;
}

enum err log_db_trim(struct log_db *db, uint32_t group, uint64_t through_index, uint32_t rows_max, bool *more)
{
    if (db->db.failed) {
        return ERR_IO;
    }
    ASSERT(db->db.in_transaction);
    ASSERT(rows_max > 0);
    struct log_group *g = log_group_find(db, group);
    ASSERT(g != NULL);
    uint64_t through = MIN(through_index, g->last_log_index);
    if (through <= g->trimmed_index) {
        *more = false;
        return OK;
    }
    uint64_t rows = 0;
    enum err error = trim(db, g, MIN(g->trimmed_index + rows_max, through), &rows);
    if (error == OK && rows < rows_max && g->trimmed_index < through) {
        /* only records in blocks are left, and trimming them writes nothing */
        error = trim(db, g, through, &rows);
    }
    *more = g->trimmed_index < through;
    return log_db_note(db, error);
}

/* Call after COMMIT, before the node acknowledges anything (trap 22). */
static enum err write_marks(struct log_db *db)
{
    bool sync = false;
    for (size_t i = 0; i < db->group_count; i++) {
        struct log_group *g = &db->groups[i];
        if (!g->mark_dirty) {
            continue;
        }
        sync = sync || g->marked.current_term != g->current_term || g->marked.voted_for != g->voted_for;
        enum err error = log_group_mark(db, g);
        if (error != OK) {
            return error;
        }
        g->mark_dirty = false;
    }
    if (!sync) {
        return OK;
    }
    enum err error = raft_mark_sync(db->mark);
    if (error != OK) {
        db->db.write_failed = true;
    }
    return error;
}

enum err log_db_commit(struct log_db *db)
{
    enum err error = OK;
    for (size_t i = 0; error == OK && i < db->group_count && !db->db.failed; i++) {
        if (db->groups[i].row_dirty) {
            error = log_group_write(db, &db->groups[i]);
            db->groups[i].row_dirty = false;
        }
    }
    if (error == OK) {
        error = db->db.failed ? ERR_IO : log_entries_commit(&db->entries);
    }
    if (error != OK) {
        db_rollback(&db->db);
    } else {
        db->in_batch = false; /* the transaction is on the disk: from here on every error is final */
        error = write_marks(db);
    }
    if (error == OK && db->identity.cluster_id != db->saved_cluster_id) {
        error = log_seal(db);
    }
    return log_db_note(db, error);
}

/* ---- between commits --------------------------------------------------------------------------- */

enum err log_db_sync_mark(struct log_db *db)
{
    if (db->db.failed) {
        return ERR_IO;
    }
    enum err error = raft_mark_sync(db->mark);
    if (error != OK) {
        db->db.write_failed = true;
    } else {
        error = db_check_names(&db->db);
    }
    return log_db_note(db, error);
}

/* Copies of entries as they are read, before their number and size are known. */
struct gathered {
    struct entry *items; /* data.size is set; the contents are in `bytes`, one entry after the other */
    size_t count, capacity;
    struct buffer bytes;
    uint64_t from, to, bytes_max;
    bool damaged;
};

static bool gather(void *context, const struct entry *e, uint64_t position, bool sound)
{
    struct gathered *found = context;
    UNUSED(position);
    uint64_t bytes = found->bytes.size + e->data.size + (found->count + 1) * ENTRY_OVERHEAD;
    found->damaged = !sound || e->index != found->from + found->count;
    if (found->damaged || (found->count > 0 && bytes > found->bytes_max)) {
        return false;
    }
    ARRAY_RESERVE(found->items, found->capacity, found->count + 1);
    found->items[found->count++] = *e;
    buffer_append(&found->bytes, e->data.data, e->data.size);
    return e->index < found->to;
}

static struct entries *gathered_block(const struct gathered *from)
{
    struct entries *block = entries_create(from->count, from->bytes.size);
    size_t at = 0;
    for (size_t i = 0; i < from->count; i++) {
        struct entry e = from->items[i];
        e.data = view_of(from->bytes.data + at, e.data.size);
        at += e.data.size;
        entries_add(block, &e);
    }
    return block;
}

enum err log_db_read(struct log_db *db, uint32_t group, uint64_t from, uint64_t to, uint64_t bytes_max,
                     struct entries **out)
{
    if (db->db.failed) {
        return ERR_IO;
    }
    struct log_group *g = log_group_find(db, group);
    ASSERT(g != NULL);
    if (from <= g->trimmed_index || from > g->last_log_index || to < from) {
        return ERR_NOT_FOUND;
    }
    struct gathered found = {.from = from, .to = MIN(to, g->last_log_index), .bytes_max = bytes_max};
    enum err error = log_entries_read(&db->entries, group, from, gather, &found);
    if (error == OK && (found.damaged || found.count == 0)) {
        error = ERR_CHECKSUM;
    }
    if (error == OK) {
        *out = gathered_block(&found);
    }
    mem_free(found.items);
    buffer_free(&found.bytes);
    return log_db_note(db, error);
}

enum err log_db_read_after(struct log_db *db, uint32_t group, uint64_t after, uint64_t last, struct entries **out)
{
    struct entries *tail = NULL;
    enum err error = OK;
    uint64_t from = after + 1;
    while (from <= last) {
        struct entries *part = NULL;
        error = log_db_read(db, group, from, last, REPLAY_READ_BYTES_MAX, &part);
        if (error != OK) {
            goto out;
        }
        ASSERT(part != NULL && part->first_index == from);
        from = entries_last_index(part) + 1;
        if (tail == NULL) {
            tail = part;
            continue;
        }
        struct entries *joined = entries_create(tail->count + part->count, tail->bytes + part->bytes);
        for (size_t i = 0; i < tail->count; i++) {
            entries_add(joined, &tail->items[i]);
        }
        for (size_t i = 0; i < part->count; i++) {
            entries_add(joined, &part->items[i]);
        }
        entries_free(&tail);
        entries_free(&part);
        tail = joined;
    }
    *out = tail;
    tail = NULL;
out:
    entries_free(&tail);
    return error;
}
