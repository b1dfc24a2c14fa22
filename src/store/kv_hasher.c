/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_hasher.c: computes the hash of a KV table at a revision, which HashKV compares between members. It reads the file
 * in slices, on its own connection and in one read transaction. So no other work waits for it, and the data does not
 * change while it is hashed.
 *
 * The hash is the sum of a checksum of each counted row in `history`. So the order of reading does not matter, and a
 * row can be subtracted again. Each row is added when it is read; the row that it supersedes is subtracted, if it is
 * still there. Members differ in how many superseded rows their compaction has removed already, and this makes the hash
 * independent of that. Up to meta.compact_progress all superseded rows are gone.
 *
 * KV_HASH_STATE counts the newest row of each key at the revision, unless it is a deletion.
 *
 * KV_HASH_HISTORY counts more. With C as the compact revision, it counts every row after C, and the newest row of each
 * key at or before C, unless that is a deletion from before C. (A watch may still read a deletion at exactly C.)
 *
 * Invariants
 *  1. A row is subtracted at most once, because only one row supersedes it, and only after it was added, because it is
 *     older.
 *  2. Only data that all members share is hashed: no log index, no links between rows, no compaction progress.
 */
#include "db.h"

#include "kv_meta.h"
#include "kv_schema.h"
#include "kv_snapshot.h"
#include "partition.h"

#include <stdio.h>

#define KV_HASHER_CACHE_KIB 1024

struct kv_hasher {
    struct db db;
    enum kv_hash_form form;
    sqlite3_stmt *begin, *end, *meta, *rows, *row;
    bool held;
    bool scanning;
    uint64_t compact_change; /* the last change of the compact revision */
    uint64_t progress;       /* rows up to here supersede no row that still exists */
    int64_t compact_revision;
    int64_t revision;
    uint64_t sum, count;
    struct buffer scratch;
    sqlite3_stmt *range;   /* prepared at its first use */
    struct bytes from, to; /* the keys that the group serves */
};

enum err kv_hasher_open(const char *data_dir, uint32_t group, uint64_t generation, struct kv_hasher **out,
                        struct problem *problem)
{
    struct kv_hasher *h = mem_zalloc(sizeof(*h));
    char *path = NULL;
    problem->text[0] = '\0';
    enum err error = kv_path(data_dir, group, generation, &path);
    if (error != OK) {
        goto out;
    }
    error = kv_connect(&h->db, path, "kv.db", KV_HASHER_CACHE_KIB, problem);
    const struct {
        sqlite3_stmt **statement;
        const char *sql;
    } list[] = {
        {&h->begin, "BEGIN"},
        {&h->end, "COMMIT"},
        {&h->meta, "SELECT revision, compact_revision, compact_progress FROM meta"},
        {&h->rows, "SELECT change, deleted, previous_change, create_revision, version, lease, key, "
                   "value FROM history WHERE change <= ?1 ORDER BY change"},
        {&h->row, "SELECT change, deleted, previous_change, create_revision, version, lease, key, "
                  "value FROM history WHERE change = ?1"},
    };
    for (size_t i = 0; error == OK && i < ARRAY_COUNT(list); i++) {
        error = db_prepare(&h->db, list[i].sql, list[i].statement);
    }
out:
    if (error != OK) {
        if (problem->text[0] == '\0') {
            problem_set(problem, "%s/group-%" PRIu32 "/kv.db cannot be read: %s", data_dir, group, err_text(error));
        }
        kv_hasher_close(&h);
    } else {
        *out = h;
    }
    mem_free(path);
    return error;
}

static void release(struct kv_hasher *h)
{
    if (h->scanning) {
        db_done(h->rows);
        h->scanning = false;
    }
    if (h->held) {
        bool row = false;
        enum err ignored = db_step(&h->db, h->end, &row); /* a read transaction has nothing to lose */
        UNUSED(ignored);
        db_done(h->end);
        h->held = false;
    }
}

void kv_hasher_close(struct kv_hasher **h)
{
    struct kv_hasher *freed = *h;
    *h = NULL;
    if (freed == NULL) {
        return;
    }
    release(freed);
    db_close(&freed->db);
    buffer_free(&freed->scratch);
    bytes_free(&freed->from);
    bytes_free(&freed->to);
    mem_free(freed);
}

static enum err read_meta(struct kv_hasher *h, int64_t *newest)
{
    bool row = false;
    enum err error = db_step(&h->db, h->meta, &row);
    if (error == OK && !row) {
        error = ERR_CORRUPT;
    }
    if (error == OK) {
        *newest = sqlite3_column_int64(h->meta, 0);
        h->compact_revision = sqlite3_column_int64(h->meta, 1);
        h->progress = db_column_u64(h->meta, 2);
    }
    db_done(h->meta);
    return error;
}

/* During a split or merge, the table also has rows of keys that another group serves. */
static enum err read_range(struct kv_hasher *h)
{
    bool row = false;
    enum err error = OK;
    if (h->range == NULL) {
        error = db_prepare(&h->db,
                           "SELECT substr(name, 7), value FROM system "
                           "WHERE name >= CAST('range/' AS BLOB) AND name < CAST('range0' AS BLOB)",
                           &h->range);
    }
    if (error == OK) {
        error = db_step(&h->db, h->range, &row);
    }
    if (error == OK && row) {
        h->from = bytes_copy(db_column_view(h->range, 0));
        h->to = bytes_copy(db_column_view(h->range, 1));
    }
    (void)sqlite3_reset(h->range);
    return error;
}

enum err kv_hasher_begin(struct kv_hasher *h, int64_t revision, bool at_watermark, enum kv_hash_form form)
{
    int64_t newest = 0;
    bool row = false;
    bool partitioned = false;
    release(h);
    bytes_free(&h->from);
    bytes_free(&h->to);
    enum err error = db_step(&h->db, h->begin, &row);
    db_done(h->begin);
    h->held = error == OK;
    if (error == OK) {
        error = read_meta(h, &newest);
    }
    if (error == OK) {
        error = kv_meta_is_partitioned(&h->db, &partitioned);
    }
    if (error == OK && partitioned) {
        error = at_watermark ? read_range(h) : ERR_MOVED;
    }
    if (error == OK && revision > newest && !at_watermark) {
        error = ERR_FUTURE_REVISION;
    }
    h->revision = revision > 0 ? revision : newest;
    if (error == OK && h->revision < h->compact_revision) {
        error = ERR_COMPACTED;
    }
    if (error != OK) {
        release(h);
        return error;
    }
    h->form = form;
    h->compact_change = change_id(h->compact_revision, (uint32_t)CHANGE_SUB_MAX);
    h->sum = 0;
    h->count = 0;
    db_bind_u64(h->rows, 1, change_id(h->revision, (uint32_t)CHANGE_SUB_MAX));
    h->scanning = true;
    return OK;
}

static uint64_t row_checksum(struct kv_hasher *h, sqlite3_stmt *s)
{
    h->scratch.size = 0;
    buffer_u64(&h->scratch, db_column_u64(s, 0));
    buffer_u8(&h->scratch, sqlite3_column_int(s, 1) != 0);
    buffer_u64(&h->scratch, db_column_u64(s, 3));
    buffer_u64(&h->scratch, db_column_u64(s, 4));
    buffer_u64(&h->scratch, db_column_u64(s, 5));
    buffer_view(&h->scratch, db_column_view(s, 6));
    buffer_view(&h->scratch, db_column_view(s, 7));
    return checksum64(view_of(h->scratch.data, h->scratch.size));
}

/* Whether a row counts, as long as no later row supersedes it. */
static bool counts(const struct kv_hasher *h, sqlite3_stmt *s)
{
    uint64_t change = db_column_u64(s, 0);
    bool deleted = sqlite3_column_int(s, 1) != 0;
    if (h->form == KV_HASH_STATE) {
        return !deleted;
    }
    return change > h->compact_change || !deleted || change_revision(change) == h->compact_revision;
}

static enum err take_back(struct kv_hasher *h, uint64_t change)
{
    bool row = false;
    db_bind_u64(h->row, 1, change);
    enum err error = db_step(&h->db, h->row, &row);
    if (error == OK && row && counts(h, h->row)) {
        h->sum -= row_checksum(h, h->row);
        h->count--;
    }
    db_done(h->row);
    return error;
}

static enum err take_row(struct kv_hasher *h)
{
    uint64_t change = db_column_u64(h->rows, 0);
    uint64_t previous = db_column_u64(h->rows, 2);
    if (!partition_bounds_cover(bytes_view(&h->from), bytes_view(&h->to), db_column_view(h->rows, 6),
                                view_of(NULL, 0))) {
        return OK;
    }
    if (counts(h, h->rows)) {
        h->sum += row_checksum(h, h->rows);
        h->count++;
    }
    bool supersedes = h->form == KV_HASH_STATE || change <= h->compact_change;
    if (supersedes && change > h->progress && previous != 0) {
        return take_back(h, previous);
    }
    return OK;
}

enum err kv_hasher_step(struct kv_hasher *h, uint64_t rows_max, bool *done)
{
    enum err error = OK;
    bool row = true;
    ASSERT(h->scanning);
    for (uint64_t i = 0; error == OK && row && i < rows_max; i++) {
        error = db_step(&h->db, h->rows, &row);
        if (error == OK && row) {
            error = take_row(h);
        }
    }
    if (error != OK) {
        release(h);
        return error;
    }
    *done = !row;
    if (!row) {
        release(h);
    }
    return OK;
}

void kv_hash_join(const struct kv_hash *parts, size_t count, struct kv_hash *out)
{
    struct buffer all = {0};
    ASSERT(count > 0);
    *out = parts[0];
    for (size_t i = 1; i < count; i++) {
        ASSERT(parts[i].revision == out->revision);
        out->sum += parts[i].sum;
        out->row_count += parts[i].row_count;
        if (parts[i].compact_revision > out->compact_revision) {
            out->compact_revision = parts[i].compact_revision;
        }
    }
    buffer_u64(&all, out->sum);
    buffer_u64(&all, out->row_count);
    buffer_u64(&all, (uint64_t)out->revision);
    out->hash = checksum32(view_of(all.data, all.size));
    buffer_free(&all);
}

void kv_hasher_result(const struct kv_hasher *h, struct kv_hash *out)
{
    struct buffer all = {0};
    buffer_u64(&all, h->sum);
    buffer_u64(&all, h->count);
    buffer_u64(&all, (uint64_t)h->revision);
    if (h->form == KV_HASH_HISTORY) {
        buffer_u64(&all, (uint64_t)h->compact_revision);
    }
    bool never_compacted = h->form == KV_HASH_STATE && h->compact_revision == 0;
    *out = (struct kv_hash){
        .hash = checksum32(view_of(all.data, all.size)),
        .revision = h->revision,
        .compact_revision = never_compacted ? -1 : h->compact_revision,
        .sum = h->sum,
        .row_count = h->count,
    };
    buffer_free(&all);
}

void kv_hasher_abandon(struct kv_hasher *h)
{
    release(h);
}
