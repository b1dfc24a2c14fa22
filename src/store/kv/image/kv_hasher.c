/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_hasher.c: computes the hash of a KV table at a revision, which HashKV compares between members. It reads a
 * file or a frozen image in slices, in one read transaction, so the data does not change while it is hashed.
 *
 * The hash is the sum of a checksum of each counted row in `history`. So the order of reading does not matter, and a
 * row can be subtracted again. Each row is added when it is read; the row that it supersedes is subtracted, if it is
 * still there. Members differ in how many superseded rows their compaction has removed already, and this makes the hash
 * independent of that. Up to meta.compact_progress all superseded rows are gone.
 *
 * A frozen image is read in the order of the file. So are the superseded rows, in batches (kv_lookups.h).
 *
 * KV_HASH_STATE and KV_HASH_REVISIONS count the newest row of each key at the revision, unless it is a deletion.
 *
 * KV_HASH_HISTORY counts more. With C as the compact revision, it counts every row after C, and the newest row of each
 * key at or before C, unless that is a deletion from before C. (A watch may still read a deletion at exactly C.)
 *
 * Invariants
 *  1. A row is subtracted at most once, because only one row supersedes it. It is also added, because it is older.
 *  2. Only data that all members share is hashed: no log index, no links between rows, no compaction progress.
 */
#include "kv_image.h"
#include "kv_lookups.h"
#include "store/kv/kv_meta.h"
#include "store/kv/kv_schema.h"

#include <stdio.h>

#define KV_HASHER_CACHE_KIB  1024
#define KV_HASHER_STEP_BYTES (UINT64_C(1) << 20) /* of values */

struct kv_hasher {
    struct db *db, own;
    struct kv_snapshot *snapshot; /* owns `db`; NULL: db is &own */
    enum kv_hash_form form;
    struct kv_cursor meta, system, rows, row;
    struct table_leaves *leaves; /* NULL: the rows are read in the order of their changes */
    uint32_t leaf_rows_left;
    bool has_all_rows; /* only superseded ones are left to subtract */
    struct kv_lookups superseded;
    bool held;
    bool scanning;
    uint64_t compact_change; /* the last change of the compact revision */
    uint64_t progress;       /* rows up to here supersede no row that still exists */
    int64_t compact_revision;
    int64_t revision;
    uint64_t sum, count;
    struct buffer scratch;
    struct kv_bounds bounds;
};

static struct kv_hasher *create(struct kv_snapshot *snapshot)
{
    struct kv_hasher *h = mem_zalloc(sizeof(*h));
    h->snapshot = snapshot;
    h->db = snapshot != NULL ? frozen_file_db(kv_image_file(snapshot)) : &h->own;
    h->meta = (struct kv_cursor){.db = h->db, .table = TABLE_META};
    h->system = (struct kv_cursor){.db = h->db, .table = TABLE_SYSTEM};
    h->rows = h->row = (struct kv_cursor){.db = h->db, .table = TABLE_HISTORY};
    h->superseded = (struct kv_lookups){.db = h->db, .reads_values = true};
    return h;
}

struct kv_hasher *kv_hasher_of_snapshot(struct kv_snapshot *snapshot)
{
    ASSERT(snapshot != NULL);
    frozen_file_fill_cache(kv_image_file(snapshot), false); /* SQLite will not check the file */
    return create(snapshot);
}

enum err kv_hasher_open(const char *data_dir, uint32_t group, uint64_t generation, struct kv_hasher **out,
                        struct problem *problem)
{
    struct kv_hasher *h = create(NULL);
    char *path = NULL;
    problem->text[0] = '\0';
    enum err error = kv_path(data_dir, group, generation, &path);
    if (error != OK) {
        goto out;
    }
    error = kv_connect(h->db, path, "kv.db", KV_HASHER_CACHE_KIB, problem);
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
        kv_cursor_end(&h->rows);
        h->scanning = false;
    }
    table_leaves_close(&h->leaves);
    kv_lookups_clear(&h->superseded);
    if (h->held) {
        (void)sqlite3_exec(h->db->handle, "COMMIT", NULL, NULL, NULL); /* a read transaction has nothing to lose */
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
    db_close(&freed->own);
    buffer_free(&freed->scratch);
    kv_cursor_free(&freed->system);
    kv_bounds_free(&freed->bounds);
    mem_free(freed);
}

/* Begins the read transaction, and the walk over the history. */
static enum err begin_reading(struct kv_hasher *h, int64_t revision, bool at_watermark)
{
    struct kv_state state = {0};
    enum err error = db_execute(h->db, "BEGIN");
    if (error != OK) {
        return error;
    }
    h->held = true;
    error = kv_state_read(&h->meta, &state);
    if (error != OK) {
        return error;
    }
    error = kv_bounds_read(&h->system, &state, &h->bounds);
    if (error != OK) {
        return error;
    }
    if (h->bounds.partitioned && !at_watermark) {
        return ERR_MOVED;
    }
    if (revision > state.revision && !at_watermark) {
        return ERR_FUTURE_REVISION;
    }
    h->revision = revision > 0 ? revision : state.revision;
    if (h->revision < state.compact_revision) {
        return ERR_COMPACTED;
    }
    h->compact_revision = state.compact_revision;
    h->progress = state.compact_progress;
    if (h->snapshot == NULL) { /* the WAL may have rows */
        return kv_cursor_seek(&h->rows, (union kv_cell){0});
    }
    h->superseded.table = kv_history_table(state.has_checksums);
    return table_leaves_open(h->db, h->superseded.table, &h->leaves);
}

enum err kv_hasher_begin(struct kv_hasher *h, int64_t revision, bool at_watermark, enum kv_hash_form form)
{
    release(h);
    enum err error = begin_reading(h, revision, at_watermark);
    if (error != OK) {
        release(h);
        return error;
    }
    h->form = form;
    h->compact_change = change_id(h->compact_revision, (uint32_t)CHANGE_SUB_MAX);
    h->sum = 0;
    h->count = 0;
    h->leaf_rows_left = 0;
    h->has_all_rows = false;
    h->scanning = true;
    return OK;
}

static uint64_t row_checksum(struct kv_hasher *h, const struct kv_history *row)
{
    h->scratch.size = 0;
    buffer_u64(&h->scratch, h->form == KV_HASH_REVISIONS ? (uint64_t)change_revision(row->change) : row->change);
    buffer_u8(&h->scratch, row->deleted);
    buffer_u64(&h->scratch, (uint64_t)row->create_revision);
    buffer_u64(&h->scratch, (uint64_t)row->version);
    buffer_u64(&h->scratch, (uint64_t)row->lease);
    buffer_view(&h->scratch, row->key);
    buffer_view(&h->scratch, row->value);
    return checksum64(view_of(h->scratch.data, h->scratch.size));
}

/* Whether a row counts, as long as no later row supersedes it. */
static bool counts(const struct kv_hasher *h, const struct kv_history *row)
{
    if (h->form != KV_HASH_HISTORY) {
        return !row->deleted;
    }
    return row->change > h->compact_change || !row->deleted || change_revision(row->change) == h->compact_revision;
}

/* Subtracts the next superseded row that still exists, if the next page has one. */
static enum err subtract_next(struct kv_hasher *h, uint64_t *bytes)
{
    uint64_t change = 0;
    struct view key = {0};
    enum err error = kv_lookups_next(&h->superseded, &change, &key);
    if (error != OK || change == 0) {
        *bytes += DB_PAGE_BYTES;
        return error == ERR_NOT_FOUND ? OK : error;
    }
    error = kv_cursor_find(&h->row, (union kv_cell){change});
    const struct kv_history row = kv_cursor_history(&h->row);
    if (error == OK && counts(h, &row)) {
        h->sum -= row_checksum(h, &row);
        h->count--;
        *bytes += row.value.size;
    }
    kv_cursor_end(&h->row);
    return error == ERR_NOT_FOUND ? ERR_MALFORMED : error;
}

static void add_row(struct kv_hasher *h, const struct kv_history *row)
{
    if (counts(h, row)) {
        h->sum += row_checksum(h, row);
        h->count++;
    }
    bool supersedes = h->form != KV_HASH_HISTORY || row->change <= h->compact_change;
    if (supersedes && row->change > h->progress && row->previous_change != 0) {
        kv_lookups_add(&h->superseded, row->previous_change);
    }
}

/* Moves h->rows to the first row of the next leaf. After an inner page, leaf_rows_left stays 0. */
static enum err enter_leaf(struct kv_hasher *h)
{
    struct table_leaf leaf = {0};
    kv_cursor_end(&h->rows);
    enum err error = table_leaves_next(h->leaves, &leaf);
    if (error != OK || leaf.row_count == 0) {
        return error;
    }
    error = kv_cursor_seek(&h->rows, (union kv_cell){leaf.first_row_id});
    if (error == OK) {
        error = kv_cursor_next(&h->rows);
    }
    h->leaf_rows_left = leaf.row_count;
    bool is_hidden = error == ERR_NOT_FOUND || (error == OK && h->rows.cells[0].number != leaf.first_row_id);
    return is_hidden ? ERR_MALFORMED : error;
}

/* *has_row: h->rows is at a new row. ERR_NOT_FOUND at the end. */
static enum err next_row(struct kv_hasher *h, bool *has_row)
{
    *has_row = true;
    if (h->leaves == NULL) {
        return kv_cursor_next(&h->rows);
    }
    if (h->leaf_rows_left > 1) {
        h->leaf_rows_left--;
        enum err error = kv_cursor_next(&h->rows);
        return error == ERR_NOT_FOUND ? ERR_MALFORMED : error;
    }
    h->leaf_rows_left = 0;
    enum err error = enter_leaf(h);
    *has_row = h->leaf_rows_left > 0;
    return error;
}

static enum err add_next(struct kv_hasher *h, uint64_t *bytes)
{
    bool has_row = false;
    enum err error = next_row(h, &has_row);
    if (error != OK || !has_row) {
        *bytes += DB_PAGE_BYTES;
        h->has_all_rows = error == ERR_NOT_FOUND;
        return h->has_all_rows ? OK : error;
    }
    const struct kv_history row = kv_cursor_history(&h->rows);
    *bytes += row.value.size;
    if (change_revision(row.change) > h->revision) {
        h->has_all_rows = h->leaves == NULL;
    } else if (kv_bounds_have(&h->bounds, row.key)) {
        add_row(h, &row);
    }
    return OK;
}

enum err kv_hasher_step(struct kv_hasher *h, uint64_t rows_max, bool *done)
{
    enum err error = OK;
    ASSERT(h->scanning);
    uint64_t bytes = 0;
    *done = false;
    for (uint64_t i = 0; error == OK && !*done && i < rows_max && bytes < KV_HASHER_STEP_BYTES; i++) {
        error = h->has_all_rows || kv_lookups_are_due(&h->superseded) ? subtract_next(h, &bytes) : add_next(h, &bytes);
        *done = error == OK && h->has_all_rows && h->superseded.count == 0;
    }
    if (error == OK && !*done) {
        return OK;
    }
    release(h);
    if (error == ERR_MALFORMED) {
        error = db_damaged(h->db, "a page of history does not fit into its tree");
    }
    error = h->snapshot != NULL ? frozen_file_error(kv_image_file(h->snapshot), error) : error;
    *done = error == OK;
    return error;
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
    bool never_compacted = h->form != KV_HASH_HISTORY && h->compact_revision == 0;
    *out = (struct kv_hash){
        .hash = checksum32(view_of(all.data, all.size)),
        .revision = h->revision,
        .compact_revision = never_compacted ? -1 : h->compact_revision,
        .sum = h->sum,
        .row_count = h->count,
        .bounds =
            checksum64(bytes_view(&h->bounds.from)) ^ (3 * checksum64(bytes_view(&h->bounds.to))) ^ h->bounds.none,
    };
    buffer_free(&all);
}

void kv_hasher_abandon(struct kv_hasher *h)
{
    release(h);
}
