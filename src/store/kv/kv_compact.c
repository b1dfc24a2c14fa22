/* SPDX-License-Identifier: Apache-2.0 */
/* kv_compact.c: see kv_compact.h. */
#include "kv_compact.h"

#include <stdlib.h>

#ifndef HOLDFAST_SMALL_BOUNDS
#define COMPACT_WINDOW_MAX (512 * 1024) /* rows to delete that are collected first: 4 MiB of change numbers */
#define COMPACT_LOOK_ROWS  4096         /* rows read in one slice */
#define COMPACT_ROWS_MAX   4096         /* rows deleted in one slice */
#else                                   /* the simulator: many windows, many slices */
#define COMPACT_WINDOW_MAX 32
#define COMPACT_LOOK_ROWS  20
#define COMPACT_ROWS_MAX   10
#endif
#define COMPACT_LOOK_BYTES ((size_t)4 << 20) /* of values, read in one slice */
#define COMPACT_SLICE_US   3000              /* a slice deletes no more rows after this time */
#define COMPACT_LOOK_TIME  16                /* rows between two looks at the stopwatch */

#define COMPACT_ROW_WEIGHT    512 /* a row causes about as much work as this many bytes of a value */
#define COMPACT_SHARE_PERCENT 150 /* a batch's debt, relative to its weight */
#define COMPACT_LOOK_PARTS    8   /* reading a row pays one part of its weight, and deleting one pays the others */
#define COMPACT_PAGES_BYTES   (UINT64_C(4) << 20) /* deletions may add this much to the cache, plus the batch's size */

static uint64_t before_revision(int64_t revision)
{
    return change_id(revision, 0) - 1;
}

enum err kv_compact_open(struct kv_compact *c, struct kv_meta_row *meta)
{
    struct db *db = meta->writes.db;
    *c = (struct kv_compact){
        .meta = meta,
        .bounds = {.window_max = COMPACT_WINDOW_MAX, .look_rows = COMPACT_LOOK_ROWS, .rows_max = COMPACT_ROWS_MAX},
        .durable = meta->state.compact_revision,
        .held = INT64_MAX,
        .wanted = meta->state.compact_revision,
        .done = MAX(change_revision(meta->state.compact_progress + 1) - 1, 0),
        .rows = {.db = db, .table = TABLE_HISTORY},
        .keys = {.db = db, .table = TABLE_CURRENT},
        .history_delete = {.db = db, .condition = "change = ?1"},
    };
    return db_prepare(db, "DELETE FROM current WHERE key = ?1 AND change = ?2", &c->current_delete);
}

/* ---- changes in ascending order --------------------------------------------------------------------- */

static void list_clear(struct change_list *l)
{
    mem_free(l->items);
    mem_free(l->runs);
    *l = (struct change_list){0};
}

static void list_add(struct change_list *l, uint64_t change)
{
    ARRAY_RESERVE(l->items, l->capacity, l->count + 1);
    l->items[l->count++] = change;
}

static bool run_before(const struct change_list *l, size_t a, size_t b)
{
    return l->items[l->runs[a].at] < l->items[l->runs[b].at];
}

static void run_swap(struct change_list *l, size_t a, size_t b)
{
    struct change_run run = l->runs[a];
    l->runs[a] = l->runs[b];
    l->runs[b] = run;
}

static void run_sink(struct change_list *l, size_t at)
{
    for (;;) {
        size_t least = at;
        for (size_t child = 2 * at + 1; child <= 2 * at + 2 && child < l->run_count; child++) {
            least = run_before(l, child, least) ? child : least;
        }
        if (least == at) {
            return;
        }
        run_swap(l, at, least);
        at = least;
    }
}

/* Sorts the changes that were added since the last call, as a run of their own. */
static void list_sort_new(struct change_list *l)
{
    if (l->sorted == l->count) {
        return;
    }
    qsort(l->items + l->sorted, l->count - l->sorted, sizeof(l->items[0]), db_compare_u64);
    ARRAY_RESERVE(l->runs, l->run_capacity, l->run_count + 1);
    l->runs[l->run_count] = (struct change_run){.at = l->sorted, .end = l->count};
    l->sorted = l->count;
    size_t at = l->run_count++;
    while (at > 0 && run_before(l, at, (at - 1) / 2)) {
        run_swap(l, at, (at - 1) / 2);
        at = (at - 1) / 2;
    }
}

/* Removes and returns the least change. False: the list is empty. */
static bool list_take(struct change_list *l, uint64_t *out)
{
    if (l->run_count == 0) {
        l->count = 0;
        l->sorted = 0;
        return false;
    }
    struct change_run *first = &l->runs[0];
    *out = l->items[first->at++];
    if (first->at == first->end) {
        *first = l->runs[--l->run_count];
    }
    run_sink(l, 0);
    return true;
}

/* Refills l->next if it is used up. False: the list is empty. */
static bool list_has_next(struct change_list *l)
{
    if (l->next_at == l->next_count) {
        l->next_at = l->next_count = 0;
        while (l->next_count < ARRAY_COUNT(l->next) && list_take(l, &l->next[l->next_count])) {
            l->next_count++;
        }
    }
    return l->next_at < l->next_count;
}

/* ---- the revision to compact to ------------------------------------------------------------------------ */

void kv_compact_free(struct kv_compact *c)
{
    kv_cursor_free(&c->keys);
    list_clear(&c->superseded);
    list_clear(&c->deletions);
}

static void want(struct kv_compact *c)
{
    int64_t revision = MIN(c->held, c->durable);
    ASSERT(revision >= c->wanted);
    c->wanted = revision;
}

void kv_compact_want(struct kv_compact *c, int64_t compact_revision)
{
    ASSERT(compact_revision >= c->durable);
    c->durable = compact_revision;
    want(c);
}

void kv_compact_hold(struct kv_compact *c, int64_t revision)
{
    c->held = revision;
    want(c);
}

/* ---- collecting the rows of a window ------------------------------------------------------------------ */

static void credit(struct kv_compact *c, uint64_t weight)
{
    c->debt -= MIN(weight, c->debt);
}

static void begin_window(struct kv_compact *c)
{
    if (c->phase == COMPACT_IDLE || c->target < c->wanted) { /* read the remaining rows once, for both targets */
        c->target = c->wanted;
        c->looked = c->meta->state.compact_progress;
    }
    c->phase = COMPACT_LOOK;
    c->window_rows = 0;
    c->window_weight = 0;
}

static void become_idle(struct kv_compact *c)
{
    c->phase = COMPACT_IDLE;
    list_clear(&c->superseded);
    list_clear(&c->deletions);
}

/*
 * Collects the next rows to delete. It reads whole rows to verify their checksums, because a damaged previous_change
 * would delete the value of another key.
 */
static enum err look(struct kv_compact *c)
{
    uint64_t oldest_kept = change_id(c->target, 0), after_last = change_id(c->target + 1, 0);
    size_t bytes = 0;
    enum err error = kv_cursor_seek(&c->rows, (union kv_cell){c->looked + 1});
    for (uint64_t rows = 0; error == OK && rows < c->bounds.look_rows && bytes < COMPACT_LOOK_BYTES &&
                            c->superseded.count + c->deletions.count < c->bounds.window_max;
         rows++) {
        error = kv_cursor_next(&c->rows);
        if (error != OK) {
            break;
        }
        const struct kv_history row = kv_cursor_history(&c->rows);
        if (row.change >= after_last) {
            error = ERR_NOT_FOUND;
            break;
        }
        if (row.previous_change != 0) {
            list_add(&c->superseded, row.previous_change);
        }
        if (row.deleted && row.change < oldest_kept) {
            list_add(&c->deletions, row.change);
        }
        c->looked = row.change;
        bytes += row.value.size;
        uint64_t weight = COMPACT_ROW_WEIGHT + row.key.size + row.value.size;
        c->window_rows++;
        c->window_weight += weight;
        credit(c, weight / COMPACT_LOOK_PARTS);
    }
    kv_cursor_end(&c->rows);
    bool end = error == ERR_NOT_FOUND;
    if (error != OK && !end) {
        return error;
    }
    list_sort_new(&c->superseded);
    list_sort_new(&c->deletions);
    if (end) {
        c->looked = after_last - 1;
    }
    if (end || c->superseded.count + c->deletions.count >= c->bounds.window_max) {
        c->phase = COMPACT_SUPERSEDED;
    }
    return OK;
}

/* ---- deleting --------------------------------------------------------------------------------------- */

static void bind_change(sqlite3_stmt *s, const void *change)
{
    db_bind_u64(s, 1, *(const uint64_t *)change);
}

static enum err delete_change(struct kv_compact *c, uint64_t change)
{
    return kv_delete_history(&c->history_delete, bind_change, &change);
}

/* Removes a deletion, and its key's row in `current` unless the key has been written again since. */
static enum err delete_deletion(struct kv_compact *c, uint64_t change)
{
    enum err error = kv_cursor_find(&c->rows, (union kv_cell){change});
    if (error == OK) {
        db_bind_blob(c->current_delete, 1, kv_cursor_history(&c->rows).key);
        db_bind_u64(c->current_delete, 2, change);
        error = db_run(c->rows.db, c->current_delete);
    }
    kv_cursor_end(&c->rows);
    if (error != OK) {
        return error == ERR_NOT_FOUND ? OK : error;
    }
    return delete_change(c, change);
}

static enum err prefetch_change(struct kv_compact *c, uint64_t change)
{
    struct db *db = c->rows.db;
    enum err error = kv_cursor_prefetch(&c->rows, (union kv_cell){change});
    if (error != OK || db->format < KV_FORMAT_CHECKSUMS) {
        return error;
    }
    error = db_prepare_once(db, "SELECT 1 FROM history_tails WHERE change = ?1", &c->tail_find);
    if (error != OK) {
        return error;
    }
    db_bind_u64(c->tail_find, 1, change);
    return db_prefetch(db, c->tail_find);
}

/* The deletion itself has just been read, but its key may be anywhere in `current`. */
static enum err prefetch_deletion(struct kv_compact *c, uint64_t change)
{
    enum err error = kv_cursor_find(&c->rows, (union kv_cell){change});
    if (error == OK) {
        error = kv_cursor_prefetch(&c->keys, (union kv_cell){.bytes = kv_cursor_history(&c->rows).key});
    }
    kv_cursor_end(&c->rows);
    return error == ERR_NOT_FOUND ? OK : error;
}

typedef enum err change_fn(struct kv_compact *c, uint64_t change);

static enum err delete_least(struct kv_compact *c, struct change_list *l, change_fn *prefetch, change_fn *delete_row)
{
    ASSERT(l->next_at < l->next_count);
    bool prefetches = l->next_at == 0 && cold_reads_are_likely(&c->rows.db->cold);
    enum err error = OK;
    for (size_t i = 0; prefetches && error == OK && i < l->next_count; i++) {
        error = prefetch(c, l->next[i]);
    }
    return error == OK ? delete_row(c, l->next[l->next_at++]) : error;
}

/* Call it when all rows of the window are deleted. The next synced commit makes the progress durable. */
static enum err record_progress(struct kv_compact *c)
{
    uint64_t progress = MIN(c->looked, before_revision(c->target));
    c->phase = COMPACT_COMMIT;
    if (progress <= c->meta->state.compact_progress) {
        return OK;
    }
    c->meta->state.compact_progress = progress;
    return kv_meta_write(c->meta);
}

static bool is_deleting(const struct kv_compact *c)
{
    return c->phase == COMPACT_SUPERSEDED || c->phase == COMPACT_DELETIONS;
}

/* The size of a superseded row is unknown, so it counts as a mean row of the window. */
static enum err delete_next(struct kv_compact *c)
{
    ASSERT(is_deleting(c));
    uint64_t weight = c->window_weight / MAX(c->window_rows, UINT64_C(1));
    credit(c, weight - weight / COMPACT_LOOK_PARTS);
    if (c->phase == COMPACT_SUPERSEDED && list_has_next(&c->superseded)) {
        return delete_least(c, &c->superseded, prefetch_change, delete_change);
    }
    c->phase = COMPACT_DELETIONS;
    if (list_has_next(&c->deletions)) {
        return delete_least(c, &c->deletions, prefetch_deletion, delete_deletion);
    }
    return record_progress(c);
}

void kv_compact_settle(struct kv_compact *c, enum err error)
{
    if (error == ERR_DISK_FULL) {
        /* The deletions are undone, but their changes are no longer in the lists. Start again after the last finished
         * window. */
        become_idle(c);
    } else if (error == OK && c->phase == COMPACT_COMMIT) {
        c->done = MAX(c->done, change_revision(c->looked + 1) - 1);
        if (c->done == c->target) {
            become_idle(c);
        } else {
            begin_window(c);
        }
    }
    if (error != OK || c->done >= c->wanted) {
        c->debt = 0;
    }
}

/* ---- a batch's share -------------------------------------------------------------------------------- */

enum err kv_compact_charge(struct kv_compact *c, const struct kv_batch *batch)
{
    if (c->done >= c->wanted || c->rows.db->full_logged) { /* on a full disk, the batch alone is more likely to fit */
        return OK;
    }
    uint64_t weight = batch->history_count * COMPACT_ROW_WEIGHT + batch->history_bytes;
    for (const struct kv_deleted_keys *d = batch->deleted; d != NULL; d = d->next) {
        weight += d->count * (COMPACT_ROW_WEIGHT + d->first_key.size); /* the keys of a range are alike */
    }
    c->debt += weight * COMPACT_SHARE_PERCENT / 100;
    enum err error = OK;
    while (error == OK && c->debt > 0 && !is_deleting(c)) {
        error = kv_compact_slice(c);
    }
    return error;
}

enum err kv_compact_pay(struct kv_compact *c, const struct kv_batch *batch)
{
    struct db *db = c->rows.db;
    uint64_t bytes_max = db_cache_bytes(db) + COMPACT_PAGES_BYTES + batch->history_bytes;
    enum err error = OK;
    while (error == OK && c->debt > 0 && is_deleting(c) && db_cache_bytes(db) < bytes_max) {
        error = delete_next(c);
    }
    return error;
}

/* ---- slices ----------------------------------------------------------------------------------------- */

static enum err delete_some(void *context)
{
    struct kv_compact *c = context;
    uint64_t until_us = stopwatch_us() + COMPACT_SLICE_US;
    enum err error = OK;
    for (uint64_t rows = 0; error == OK && rows < c->bounds.rows_max && is_deleting(c); rows++) {
        if (rows % COMPACT_LOOK_TIME == 0 && rows > 0 && stopwatch_us() > until_us) {
            return OK;
        }
        error = delete_next(c);
    }
    return error;
}

enum err kv_compact_slice(struct kv_compact *c)
{
    if (c->rows.db->failed) {
        return db_failure(c->rows.db);
    }
    ASSERT(c->phase != COMPACT_COMMIT);
    if (c->done >= c->wanted) {
        ASSERT(c->debt == 0);
        return OK;
    }
    if (c->phase == COMPACT_IDLE) {
        begin_window(c);
        return OK;
    }
    if (c->phase == COMPACT_LOOK) {
        return look(c);
    }
    enum err error = kv_meta_transaction(c->meta, false, delete_some, c);
    kv_compact_settle(c, error);
    return error;
}
