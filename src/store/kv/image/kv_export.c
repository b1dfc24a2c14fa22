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
 */
#include "kv_export.h"

#include "kv_image.h"
#include "store/kv/kv_meta.h"
#include "store/kv/kv_schema.h"
#include "store/sqlite/table_leaves.h"

#include <stdlib.h>

#ifndef HOLDFAST_SMALL_BOUNDS
#define SLICE_BYTES (UINT64_C(128) << 10) /* of the file, or of keys and values */
#else                                     /* the simulator: many slices */
#define SLICE_BYTES ((uint64_t)DB_PAGE_BYTES)
#endif
/* The file is read this far beyond the current leaf, because overflow pages follow their leaf. */
#define AHEAD_BYTES (4 * SLICE_BYTES)

enum pass { COLLECT, EMIT, DONE };

/* Invariants: from < to <= end until DONE. `superseded` has only changes in [from, to), sorted during EMIT. */
struct kv_export {
    struct kv_snapshot *snapshot;
    struct db *db;
    struct kv_bounds bounds;
    uint64_t compact_progress;
    uint64_t end; /* the first change after the revision */

    uint64_t from, to;
    uint64_t *superseded;
    size_t count, capacity, count_max;

    enum pass pass;
    struct table_leaves *leaves; /* NULL: the pass has not begun */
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

/* Reads no values, and therefore checks no checksums. The snapshot's verification does that. */
static enum err collect_leaf(struct kv_export *e)
{
    enum err error = db_prepare_once(
        e->db, "SELECT change, previous_change FROM history_rows WHERE change >= ?1 ORDER BY change", &e->links);
    if (error != OK) {
        return error;
    }
    db_bind_u64(e->links, 1, e->leaf.first_row_id);
    for (; error == OK && e->leaf.row_count > 0; e->leaf.row_count--) {
        bool row = false;
        error = db_step(e->db, e->links, &row);
        if (error == OK && !row) {
            error = ERR_MALFORMED;
        }
        if (error != OK) {
            break;
        }
        uint64_t change = db_column_u64(e->links, 0), previous = db_column_u64(e->links, 1);
        if (change > e->compact_progress && change < e->end && is_in_round(e, previous)) {
            error = add_superseded(e, previous);
        }
    }
    db_done(e->links);
    return error;
}

/* A leaf may have many large values, so this can stop in the middle. */
static enum err emit_leaf(struct kv_export *e, struct result *pairs, uint64_t *row_bytes)
{
    enum err error = kv_cursor_seek(&e->rows, (union kv_cell){e->leaf.first_row_id});
    while (error == OK && e->leaf.row_count > 0 && (error = kv_cursor_next(&e->rows)) == OK) {
        const struct kv_history row = kv_cursor_history(&e->rows);
        if (*row_bytes >= SLICE_BYTES) {
            e->leaf.first_row_id = row.change;
            break;
        }
        e->leaf.row_count--;
        *row_bytes += row.key.size + row.value.size;
        if (!row.deleted && is_in_round(e, row.change) && !is_superseded(e, row.change) &&
            kv_bounds_have(&e->bounds, row.key)) {
            const struct key_value pair = {.key = row.key,
                                           .value = row.value,
                                           .create_revision = row.create_revision,
                                           .mod_revision = change_revision(row.change),
                                           .version = row.version,
                                           .lease = row.lease};
            result_add(pairs, &pair, false);
        }
    }
    kv_cursor_end(&e->rows);
    return error == ERR_NOT_FOUND ? ERR_MALFORMED : error;
}

static enum err begin_pass(struct kv_export *e)
{
    enum err error = table_leaves_open(e->db, kv_history_table(true), &e->leaves);
    if (error == OK) {
        table_leaves_select(e->leaves, NULL, 0, e->pass == EMIT);
    }
    return error;
}

static void next_pass(struct kv_export *e)
{
    table_leaves_close(&e->leaves);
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

static enum err next_leaf(struct kv_export *e, uint64_t *read_bytes)
{
    uint64_t swept_before = frozen_file_read_bytes(kv_image_file(e->snapshot));
    enum err error = table_leaves_next(e->leaves, &e->leaf);
    *read_bytes += frozen_file_read_bytes(kv_image_file(e->snapshot)) - swept_before; /* distant overflow pages */
    if (error == ERR_NOT_FOUND) {
        next_pass(e);
        return OK;
    }
    if (e->leaf.row_count == 0) {
        *read_bytes += DB_PAGE_BYTES; /* an inner page, read out of order */
    }
    if (e->leaf.first_row_id >= (e->pass == COLLECT ? e->end : e->to)) {
        e->leaf.row_count = 0;
    }
    return error;
}

/* The snapshot keeps the last few megabytes that were read, and serves the connection's pages from them. */
static enum err work(struct kv_export *e, struct result *pairs, uint64_t *read_bytes, uint64_t *row_bytes)
{
    uint64_t file_bytes = kv_snapshot_facts(e->snapshot)->bytes;
    if (e->leaves == NULL) {
        return begin_pass(e);
    }
    if (e->read_offset < MIN(table_leaves_offset(e->leaves) + AHEAD_BYTES, file_bytes)) {
        uint64_t offset = e->read_offset, size = MIN(file_bytes - offset, SLICE_BYTES);
        e->read_offset += size;
        *read_bytes += size;
        return kv_snapshot_read(e->snapshot, offset, e->scratch, size);
    }
    if (e->leaf.row_count == 0) {
        return next_leaf(e, read_bytes);
    }
    return e->pass == COLLECT ? collect_leaf(e) : emit_leaf(e, pairs, row_bytes);
}

enum err kv_export_step(struct kv_export *e, struct result *pairs, uint64_t *read_bytes)
{
    uint64_t row_bytes = 0;
    ASSERT(e->pass != DONE);
    *read_bytes = 0;
    enum err error = db_execute(e->db, "BEGIN");
    while (error == OK && e->pass != DONE && *read_bytes < SLICE_BYTES && row_bytes < SLICE_BYTES) {
        error = work(e, pairs, read_bytes, &row_bytes);
    }
    (void)sqlite3_exec(e->db->handle, "COMMIT", NULL, NULL, NULL); /* a read transaction has nothing to lose */
    if (error != OK) {
        return frozen_file_error(kv_image_file(e->snapshot), error == ERR_MALFORMED ? ERR_CORRUPT : error);
    }
    kv_export_check(e);
    return OK;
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
        error = kv_bounds_read(&system, &state, &e->bounds);
    }
    kv_cursor_free(&system);
    if (error != OK) {
        return frozen_file_error(kv_image_file(e->snapshot), error);
    }
    if (!state.has_checksums || state.lacks_checksums) {
        return ERR_NOT_AGREED;
    }
    if (e->bounds.partitioned && !settings->at_watermark) {
        return ERR_MOVED;
    }
    if (settings->revision > state.revision && !settings->at_watermark) {
        return ERR_FUTURE_REVISION;
    }
    if (settings->revision < state.compact_revision) {
        return ERR_COMPACTED;
    }
    e->compact_progress = state.compact_progress;
    e->from = 1; /* a previous_change of 0 names no row */
    e->to = e->end = change_id(settings->revision + 1, 0);
    kv_export_check(e);
    return OK;
}

enum err kv_export_open(struct kv_snapshot *snapshot, const struct kv_export_settings *settings, struct kv_export **out)
{
    ASSERT(settings->revision > 0 && settings->superseded_max >= 2);
    struct kv_export *e = mem_zalloc(sizeof(*e));
    e->snapshot = snapshot;
    e->db = frozen_file_db(kv_image_file(snapshot));
    e->rows = (struct kv_cursor){.db = e->db, .table = TABLE_HISTORY};
    e->count_max = settings->superseded_max;
    e->scratch = mem_alloc(SLICE_BYTES);
    enum err error = begin(e, settings);
    if (error != OK) {
        kv_export_close(&e);
        return error;
    }
    *out = e;
    return OK;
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
    kv_bounds_free(&freed->bounds);
    mem_free(freed->superseded);
    mem_free(freed->scratch);
    mem_free(freed);
}
