/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_export.c: see kv_export.h.
 *
 * A row of `history` is a key's value at the revision unless it is newer, is a deletion, or is *superseded*: another
 * row up to the revision names it as its previous_change. Looking that up in `current` would be a random read. So a
 * *round* makes two passes over the leaves of `history`:
 *
 *  1. COLLECT notes the superseded rows. Compaction has removed those that rows up to meta.compact_progress name.
 *  2. EMIT returns the other rows.
 *
 * A round covers the changes in [from, to). If pass 1 runs out of memory, it lowers `to` and leaves the rest to the
 * next round.
 *
 * An export of the history differs in two ways. Only rows up to its compact revision supersede others, and deletions
 * from that revision on are returned.
 *
 * The live table may have rows in its WAL, where table_leaves.h does not look. So it is read in the order of the
 * changes instead, and a "leaf" is simply the next LIVE_LEAF_ROWS rows.
 */
#include "kv_export.h"

#include "kv_image.h"
#include "store/kv/kv_schema.h"
#include "store/sqlite/table_leaves.h"
#include "transfer.h"

#include <stdlib.h>

#ifndef HOLDFAST_SMALL_BOUNDS
#define SLICE_BYTES (UINT64_C(128) << 10) /* of the file, or of keys and values */
#else                                     /* the simulator: many slices */
#define SLICE_BYTES ((uint64_t)DB_PAGE_BYTES)
#endif
/* The file is read this far beyond the current leaf, because overflow pages follow their leaf. */
#define AHEAD_BYTES    (4 * SLICE_BYTES)
#define LIVE_LEAF_ROWS 32

enum pass { COLLECT, EMIT, DONE };

/* Invariants: from < to <= end until DONE. `superseded` has only changes in [from, to), sorted during EMIT. */
struct kv_export {
    struct db *db;
    struct frozen_file *file;     /* NULL: the live table */
    struct kv_snapshot *snapshot; /* its verification follows the export; NULL: there is none */
    const char *table;
    struct kv_export_scope scope;
    uint64_t compact_progress;
    uint64_t end;            /* the first change after the revision */
    uint64_t collect_end;    /* rows before this change supersede others */
    uint64_t deletions_from; /* the first change at which a deletion is returned */

    uint64_t from, to;
    uint64_t *superseded;
    size_t count, capacity, count_max;

    enum pass pass;
    bool has_begun;              /* the pass */
    struct table_leaves *leaves; /* of a frozen table */
    struct table_leaf leaf;      /* the rows that are left of the current leaf */
    uint64_t read_offset;
    uint8_t *scratch;
    struct kv_cursor rows;
    sqlite3_stmt *links;
};

static void kv_export_check(const struct kv_export *e)
{
    ASSERT(e->pass == DONE || (e->from < e->to && e->to <= e->end));
    ASSERT(e->count < e->count_max);
    ASSERT(e->pass != EMIT || e->count == 0 || (e->from <= e->superseded[0] && e->superseded[e->count - 1] < e->to));
}

/* ---- superseded rows ------------------------------------------------------------------------------- */

static void sort_superseded(struct kv_export *e)
{
    if (e->count > 0) {
        qsort(e->superseded, e->count, sizeof(e->superseded[0]), db_compare_u64);
    }
}

static bool is_superseded(const struct kv_export *e, uint64_t change)
{
    return e->count > 0 && bsearch(&change, e->superseded, e->count, sizeof(change), db_compare_u64) != NULL;
}

static bool is_in_round(const struct kv_export *e, uint64_t change)
{
    return change >= e->from && change < e->to;
}

/* ERR_MALFORMED: two rows supersede the same one. */
static enum err add_superseded(struct kv_export *e, uint64_t change)
{
    ARRAY_RESERVE(e->superseded, e->capacity, e->count + 1);
    e->superseded[e->count++] = change;
    if (e->count < e->count_max) {
        return OK;
    }
    sort_superseded(e);
    e->count /= 2;
    e->to = e->superseded[e->count];
    return e->superseded[e->count - 1] < e->to ? OK : ERR_MALFORMED;
}

/* ---- leaves ---------------------------------------------------------------------------------------- */

/* The table has ended in the middle of a leaf. */
static enum err end_of_rows(struct kv_export *e)
{
    e->leaf = (struct table_leaf){.first_row_id = UINT64_MAX};
    return e->file == NULL ? OK : ERR_MALFORMED;
}

/* Reads no values, and therefore checks no checksums. EMIT does that. */
static enum err collect_leaf(struct kv_export *e)
{
    enum err error = db_prepare_formatted(
        e->db, &e->links, "SELECT change, previous_change FROM %s WHERE change >= ?1 ORDER BY change", e->table);
    if (error != OK) {
        return error;
    }
    db_bind_u64(e->links, 1, e->leaf.first_row_id);
    while (error == OK && e->leaf.row_count > 0) {
        bool row = false;
        error = db_step(e->db, e->links, &row);
        if (error == OK && !row) {
            error = end_of_rows(e);
        }
        if (!row) {
            break;
        }
        uint64_t change = db_column_u64(e->links, 0), previous = db_column_u64(e->links, 1);
        if ((int64_t)change < (int64_t)e->leaf.first_row_id) {
            error = ERR_MALFORMED;
        } else if (change > e->compact_progress && change < e->collect_end && is_in_round(e, previous)) {
            error = add_superseded(e, previous);
        }
        e->leaf.first_row_id = change + 1;
        e->leaf.row_count--;
    }
    db_done(e->links);
    return error;
}

struct slice {
    kv_export_row_fn *on_row;
    void *context;
    uint64_t read_bytes, row_bytes;
};

/* A leaf may have many large values, so this can stop in the middle. */
static enum err emit_leaf(struct kv_export *e, struct slice *slice)
{
    enum err error = kv_cursor_seek(&e->rows, (union kv_cell){e->leaf.first_row_id});
    for (bool is_first = true; error == OK && e->leaf.row_count > 0; is_first = false) {
        error = kv_cursor_next(&e->rows);
        if (error != OK) {
            break;
        }
        const struct kv_history row = kv_cursor_history(&e->rows);
        if (is_first && e->file != NULL && row.change != e->leaf.first_row_id) {
            error = ERR_MALFORMED; /* an inner page hides the leaf from a search */
            break;
        }
        if (slice->row_bytes >= SLICE_BYTES) {
            e->leaf.first_row_id = row.change;
            break;
        }
        e->leaf.first_row_id = row.change + 1;
        e->leaf.row_count--;
        slice->row_bytes += row.key.size + row.value.size;
        bool is_wanted = !row.deleted || row.change >= e->deletions_from;
        if (is_wanted && is_in_round(e, row.change) && !is_superseded(e, row.change) &&
            kv_bounds_have(&e->scope.bounds, row.key)) {
            slice->on_row(slice->context, &row);
        }
    }
    kv_cursor_end(&e->rows);
    return error == ERR_NOT_FOUND ? end_of_rows(e) : error;
}

static enum err begin_pass(struct kv_export *e)
{
    uint64_t first = e->pass == COLLECT ? MAX(e->from, e->compact_progress) : e->from;
    e->has_begun = true;
    e->leaf = (struct table_leaf){.first_row_id = first};
    if (e->file == NULL) {
        return OK;
    }
    enum err error = table_leaves_open(e->db, e->table, &e->leaves);
    if (error == OK && e->pass == COLLECT) {
        table_leaves_select_from(e->leaves, first);
    }
    return error;
}

static void next_pass(struct kv_export *e)
{
    table_leaves_close(&e->leaves);
    e->has_begun = false;
    e->read_offset = 0;
    if (e->pass == COLLECT) {
        sort_superseded(e);
        e->pass = EMIT;
        return;
    }
    e->count = 0;
    e->from = e->to;
    e->to = e->end;
    e->pass = e->from < e->end ? COLLECT : DONE;
}

static enum err next_leaf(struct kv_export *e, struct slice *slice)
{
    uint64_t end = e->pass == COLLECT ? e->collect_end : e->to;
    enum err error = OK;
    if (e->file != NULL) {
        uint64_t read_before = frozen_file_read_bytes(e->file);
        error = table_leaves_next(e->leaves, &e->leaf);
        slice->read_bytes += frozen_file_read_bytes(e->file) - read_before; /* what `work` has not read ahead */
    } else {
        e->leaf.row_count = LIVE_LEAF_ROWS;
        error = e->leaf.first_row_id < end ? OK : ERR_NOT_FOUND;
    }
    if (error == ERR_NOT_FOUND) {
        next_pass(e);
        return OK;
    }
    /* An inner page is read out of order. A leaf counts here unless `work` has counted it. */
    if (e->leaf.row_count == 0 || e->snapshot == NULL) {
        slice->read_bytes += DB_PAGE_BYTES;
    }
    if (e->leaf.first_row_id >= end || (e->file != NULL && e->leaf.last_row_id < e->from)) {
        e->leaf.row_count = 0;
    }
    return error;
}

/* A snapshot keeps the last few megabytes that were read, and serves the connection's pages from them. */
static enum err work(struct kv_export *e, struct slice *slice)
{
    if (!e->has_begun) {
        return begin_pass(e);
    }
    uint64_t file_bytes = e->snapshot != NULL ? kv_snapshot_facts(e->snapshot)->bytes : 0;
    if (e->read_offset < file_bytes && e->read_offset < table_leaves_offset(e->leaves) + AHEAD_BYTES) {
        uint64_t offset = e->read_offset, size = MIN(file_bytes - offset, SLICE_BYTES);
        e->read_offset += size;
        slice->read_bytes += size;
        return kv_snapshot_read(e->snapshot, offset, e->scratch, size);
    }
    if (e->leaf.row_count == 0) {
        return next_leaf(e, slice);
    }
    return e->pass == COLLECT ? collect_leaf(e) : emit_leaf(e, slice);
}

static enum err cause_of(const struct kv_export *e, enum err error)
{
    enum err cause = error == ERR_MALFORMED ? ERR_CORRUPT : error;
    return e->file != NULL ? frozen_file_error(e->file, cause) : cause;
}

enum err kv_export_rows(struct kv_export *e, kv_export_row_fn *on_row, void *context, uint64_t *read_bytes)
{
    struct slice slice = {.on_row = on_row, .context = context};
    ASSERT(e->pass != DONE);
    enum err error = e->file != NULL ? db_execute(e->db, "BEGIN") : OK;
    while (error == OK && e->pass != DONE && slice.read_bytes < SLICE_BYTES && slice.row_bytes < SLICE_BYTES) {
        error = work(e, &slice);
    }
    if (e->file != NULL) {
        (void)sqlite3_exec(e->db->handle, "COMMIT", NULL, NULL, NULL); /* a read transaction has nothing to lose */
    }
    *read_bytes = slice.read_bytes;
    if (error != OK) {
        return cause_of(e, error);
    }
    kv_export_check(e);
    return OK;
}

static void add_pair(void *pairs, const struct kv_history *row)
{
    const struct key_value pair = {.key = row->key,
                                   .value = row->value,
                                   .create_revision = row->create_revision,
                                   .mod_revision = change_revision(row->change),
                                   .version = row->version,
                                   .lease = row->lease};
    result_add(pairs, &pair, false);
}

enum err kv_export_step(struct kv_export *e, struct result *pairs, uint64_t *read_bytes)
{
    return kv_export_rows(e, add_pair, pairs, read_bytes);
}

int64_t kv_export_compact_revision(const struct kv_export *e)
{
    return e->scope.compact_revision;
}

void kv_export_want_history(struct kv_export *e, int64_t compact_revision)
{
    ASSERT(e->pass == COLLECT && !e->has_begun);
    ASSERT(compact_revision >= MAX(e->scope.compact_revision, INT64_C(1)) && compact_revision <= e->scope.revision);
    e->collect_end = change_id(compact_revision + 1, 0);
    e->deletions_from = change_id(compact_revision, 0);
}

static void add_row(void *rows, const struct kv_history *row)
{
    transfer_row_encode(row, rows);
}

enum err kv_export_history_step(struct kv_export *e, struct buffer *rows, uint64_t *read_bytes)
{
    return kv_export_rows(e, add_row, rows, read_bytes);
}

const struct kv_export_scope *kv_export_scope(const struct kv_export *e)
{
    return &e->scope;
}

bool kv_export_is_done(const struct kv_export *e)
{
    return e->pass == DONE;
}

/* ---- start and stop -------------------------------------------------------------------------------- */

static enum err begin(struct kv_export *e, const struct kv_export_settings *settings)
{
    struct kv_cursor meta = {.db = e->db, .table = TABLE_META}, system = {.db = e->db, .table = TABLE_SYSTEM};
    struct kv_state state = {0};
    enum err error = kv_state_read(&meta, &state);
    if (error == OK) {
        error = kv_bounds_read(&system, &state, &e->scope.bounds);
    }
    kv_cursor_free(&system);
    if (error != OK) {
        return cause_of(e, error);
    }
    if (e->snapshot != NULL && (!state.has_checksums || state.lacks_checksums)) {
        return ERR_NOT_AGREED;
    }
    if (e->scope.bounds.partitioned && !settings->at_watermark) {
        return ERR_MOVED;
    }
    if (settings->revision > state.revision && !settings->at_watermark) {
        return ERR_FUTURE_REVISION;
    }
    e->scope.revision = settings->revision > 0 ? settings->revision : state.revision;
    if (e->scope.revision < state.compact_revision) {
        return ERR_COMPACTED;
    }
    e->scope.compact_revision = state.compact_revision;
    e->table = kv_history_table(state.has_checksums);
    e->compact_progress = state.compact_progress;
    e->from = 1; /* a previous_change of 0 names no row */
    e->to = e->end = e->collect_end = e->deletions_from = change_id(e->scope.revision + 1, 0);
    kv_export_check(e);
    return OK;
}

static enum err create(struct db *db, struct frozen_file *file, struct kv_snapshot *snapshot,
                       const struct kv_export_settings *settings, struct kv_export **out)
{
    ASSERT(settings->superseded_max >= 2);
    struct kv_export *e = mem_zalloc(sizeof(*e));
    e->db = db;
    e->file = file;
    e->snapshot = snapshot;
    e->rows = (struct kv_cursor){.db = db, .table = TABLE_HISTORY};
    e->count_max = settings->superseded_max;
    e->scratch = snapshot != NULL ? mem_alloc(SLICE_BYTES) : NULL;
    enum err error = begin(e, settings);
    if (error != OK) {
        kv_export_close(&e);
        return error;
    }
    *out = e;
    return OK;
}

enum err kv_export_open(struct kv_snapshot *snapshot, const struct kv_export_settings *settings, struct kv_export **out)
{
    ASSERT(settings->revision > 0);
    struct frozen_file *file = kv_image_file(snapshot);
    return create(frozen_file_db(file), file, snapshot, settings, out);
}

enum err kv_export_open_unverified(struct db *db, struct frozen_file *file, const struct kv_export_settings *settings,
                                   struct kv_export **out)
{
    return create(db, file, NULL, settings, out);
}

void kv_export_close(struct kv_export **e)
{
    struct kv_export *freed = *e;
    *e = NULL;
    if (freed == NULL) {
        return;
    }
    table_leaves_close(&freed->leaves);
    kv_cursor_free(&freed->rows);
    kv_bounds_free(&freed->scope.bounds);
    mem_free(freed->superseded);
    mem_free(freed->scratch);
    mem_free(freed);
}
