/* SPDX-License-Identifier: Apache-2.0 */
/* kv_compact.c: see kv_compact.h. */
#include "kv_compact.h"

#include "kv_schema.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define COMPACT_WINDOW_MAX (1024 * 1024) /* rows that wait for their deletion: 8 MiB of change numbers */
#define COMPACT_LOOK_ROWS  4096          /* rows read in one slice */
#define COMPACT_ROWS_MAX   4096          /* rows deleted in one slice */
#else                                    /* the simulator: many windows, many slices */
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

/* SQLite leaves the pages of old rows up to two thirds empty, while those of the retained history are full. So only
 * that history leaves room for slack within the bound of the file's size (docs/decisions/0031). */
#define SLACK_HISTORY_PERCENT 60
#define SLACK_TABLE_PERCENT   25          /* at most */
#define SLACK_ROW_BYTES_MAX   (128 << 10) /* deleting a larger row costs little beside writing it */

#define COMPACT_ROW_BYTES     48 /* that a row takes besides its key and value */
#define COMPACT_SWEEP_WINDOWS 2  /* a sweep takes on no more rows than so many windows hold */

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
        .target = meta->state.compact_revision,
        .looked = meta->state.compact_progress,
        .done = MAX(change_revision(meta->state.compact_progress + 1) - 1, 0),
        .rows = {.db = db, .table = TABLE_HISTORY},
        .keys = {.db = db, .table = TABLE_CURRENT},
        .history_delete = {.db = db, .condition = "change = ?1"},
    };
    return db_prepare(db, "DELETE FROM current WHERE key = ?1 AND change = ?2", &c->current_delete);
}

/* ---- the revision to compact to ------------------------------------------------------------------------ */

static void window_clear(struct compact_window *window)
{
    change_list_clear(&window->superseded);
    change_list_clear(&window->deletions);
}

void kv_compact_free(struct kv_compact *c)
{
    kv_cursor_free(&c->keys);
    window_clear(&c->sweep);
    window_clear(&c->next);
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

/* ---- what is due ------------------------------------------------------------------------------------ */

static uint64_t waiting_rows(const struct kv_compact *c)
{
    return change_list_length(&c->sweep.superseded) + change_list_length(&c->sweep.deletions) +
           change_list_length(&c->next.superseded) + change_list_length(&c->next.deletions);
}

static uint64_t window_max(const struct kv_compact *c)
{
    return MAX(mem_cut(c->bounds.window_max, c->memory_cut_permille), UINT64_C(1));
}

/* The size of a superseded row is unknown, so it counts as an average one of those that were read lately. */
static uint64_t mean_row_bytes(const struct kv_compact *c)
{
    return c->sample_bytes / MAX(c->sample_rows, UINT64_C(1));
}

/* How many dead rows may stay. A quarter of the window stays free, so that a batch can collect its share at once. */
static uint64_t slack_rows(const struct kv_compact *c)
{
    uint64_t row_bytes = mean_row_bytes(c) + COMPACT_ROW_BYTES;
    return row_bytes > SLACK_ROW_BYTES_MAX ? 0 : MIN(c->slack_bytes / row_bytes, window_max(c) * 3 / 4);
}

static bool should_look(const struct kv_compact *c)
{
    return c->done < c->wanted && c->looked < before_revision(c->wanted + 1) && waiting_rows(c) < window_max(c);
}

/* A sweep without rows only records the progress, so deferring it would gain nothing. */
static bool should_delete(const struct kv_compact *c)
{
    if (c->done >= c->wanted || c->phase == COMPACT_COMMIT) {
        return false;
    }
    bool has_progress = c->phase != COMPACT_IDLE || c->looked > c->sweep_end;
    return !c->is_deferred || waiting_rows(c) > slack_rows(c) || (waiting_rows(c) == 0 && has_progress);
}

bool kv_compact_is_due(const struct kv_compact *c)
{
    return should_look(c) || should_delete(c);
}

/* Invariant 4. */
static void forgive_debt(struct kv_compact *c)
{
    c->debt = kv_compact_is_due(c) ? c->debt : 0;
}

/* Holds between transactions. */
static void kv_compact_check(const struct kv_compact *c)
{
    ASSERT(c->phase != COMPACT_COMMIT);
    ASSERT(c->target <= c->wanted && c->wanted <= c->durable && c->wanted <= c->held);
    ASSERT(c->looked >= c->meta->state.compact_progress);
    ASSERT(c->phase != COMPACT_IDLE || (c->sweep.superseded.count == 0 && c->sweep.deletions.count == 0));
    ASSERT(c->phase != COMPACT_DELETIONS || change_list_length(&c->sweep.superseded) == 0); /* invariant 2 */
    ASSERT(c->debt == 0 || kv_compact_is_due(c));
}

void kv_compact_defer(struct kv_compact *c, bool defers)
{
    c->is_deferred = defers;
    forgive_debt(c);
}

/* ---- collecting the rows ------------------------------------------------------------------------------ */

static void credit(struct kv_compact *c, uint64_t weight)
{
    c->debt -= MIN(weight, c->debt);
}

/* The deletions at the old target have stayed so far (invariant 3), so that revision is read again. */
static void raise_target(struct kv_compact *c)
{
    if (c->target < c->wanted) {
        c->looked = MAX(MIN(c->looked, before_revision(c->target)), c->meta->state.compact_progress);
        c->target = c->wanted;
    }
}

/* A row after sweep_end must wait for the next sweep, which deletes its previous row (invariant 2). */
static void add_superseded(struct kv_compact *c, uint64_t change)
{
    struct change_list *swept = &c->sweep.superseded;
    bool joins = c->phase == COMPACT_SUPERSEDED && change > swept->passed && change <= c->sweep_end &&
                 swept->count < COMPACT_SWEEP_WINDOWS * window_max(c);
    change_list_add(joins ? swept : &c->next.superseded, change);
}

/*
 * Collects the next rows to delete. It reads whole rows to verify their checksums, because a damaged previous_change
 * would delete the value of another key.
 */
static enum err look(struct kv_compact *c)
{
    raise_target(c);
    uint64_t oldest_kept = change_id(c->target, 0), after_last = change_id(c->target + 1, 0);
    size_t bytes = 0;
    enum err error = kv_cursor_seek(&c->rows, (union kv_cell){c->looked + 1});
    for (uint64_t rows = 0; error == OK && rows < c->bounds.look_rows && bytes < COMPACT_LOOK_BYTES && should_look(c);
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
            add_superseded(c, row.previous_change);
        }
        if (row.deleted && row.change < oldest_kept) {
            change_list_add(&c->next.deletions, row.change);
        }
        c->looked = row.change;
        bytes += row.value.size;
        c->sample_rows++;
        c->sample_bytes += row.key.size + row.value.size;
        credit(c, (COMPACT_ROW_WEIGHT + row.key.size + row.value.size) / COMPACT_LOOK_PARTS);
    }
    kv_cursor_end(&c->rows);
    change_list_sort(&c->sweep.superseded);
    change_list_sort(&c->next.superseded);
    change_list_sort(&c->next.deletions);
    if (error == ERR_NOT_FOUND) {
        c->looked = after_last - 1;
        error = OK;
    }
    forgive_debt(c);
    return error;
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

static enum err prefetch_from(struct db *db, const char *table, sqlite3_stmt **s, uint64_t change)
{
    enum err error = db_prepare_formatted(db, s, "SELECT 1 FROM %s WHERE change = ?1", table);
    if (error != OK) {
        return error;
    }
    db_bind_u64(*s, 1, change);
    return db_prefetch(db, *s);
}

/* Only the row's leaf: SQLite frees the overflow pages of a value without reading them. */
static enum err prefetch_change(struct kv_compact *c, uint64_t change)
{
    struct db *db = c->rows.db;
    bool has_tails = db->format >= KV_FORMAT_CHECKSUMS;
    enum err error = prefetch_from(db, kv_history_table(has_tails), &c->row_find[has_tails], change);
    return error == OK && has_tails ? prefetch_from(db, "history_tails", &c->tail_find, change) : error;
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
    bool prefetches = l->next_at == 0 && cold_reads_are_likely(&c->rows.db->cold);
    enum err error = OK;
    for (size_t i = 0; prefetches && error == OK && i < l->next_count; i++) {
        error = prefetch(c, l->next[i]);
    }
    return error == OK ? delete_row(c, change_list_remove(l)) : error;
}

static void begin_sweep(struct kv_compact *c)
{
    ASSERT(c->sweep.superseded.count == 0 && c->sweep.deletions.count == 0);
    c->phase = COMPACT_SUPERSEDED;
    c->sweep = c->next;
    c->next = (struct compact_window){0};
    c->sweep_end = c->looked;
    c->sweep_target = c->target;
    c->sample_bytes = mean_row_bytes(c) * MIN(c->sample_rows, c->bounds.look_rows);
    c->sample_rows = MIN(c->sample_rows, c->bounds.look_rows);
}

/* Call it when all rows of the sweep are deleted. The next synced commit makes the progress durable. */
static enum err record_progress(struct kv_compact *c)
{
    uint64_t progress = MIN(c->sweep_end, before_revision(c->sweep_target));
    c->phase = COMPACT_COMMIT;
    if (progress <= c->meta->state.compact_progress) {
        return OK;
    }
    c->meta->state.compact_progress = progress;
    return kv_meta_write(c->meta);
}

static enum err delete_next(struct kv_compact *c)
{
    ASSERT(c->phase != COMPACT_COMMIT);
    if (c->phase == COMPACT_IDLE) {
        begin_sweep(c);
    }
    uint64_t weight = COMPACT_ROW_WEIGHT + mean_row_bytes(c);
    credit(c, weight - weight / COMPACT_LOOK_PARTS);
    if (c->phase == COMPACT_SUPERSEDED && change_list_has_next(&c->sweep.superseded)) {
        return delete_least(c, &c->sweep.superseded, prefetch_change, delete_change);
    }
    c->phase = COMPACT_DELETIONS;
    if (change_list_has_next(&c->sweep.deletions)) {
        return delete_least(c, &c->sweep.deletions, prefetch_deletion, delete_deletion);
    }
    return record_progress(c);
}

void kv_compact_settle(struct kv_compact *c, enum err error)
{
    if (error == ERR_DISK_FULL) {
        /* The deletions are undone, but their changes are no longer in the lists. Start again after the last finished
         * sweep. */
        c->phase = COMPACT_IDLE;
        c->looked = c->meta->state.compact_progress;
        window_clear(&c->sweep);
        window_clear(&c->next);
    } else if (error == OK && c->phase == COMPACT_COMMIT) {
        c->phase = COMPACT_IDLE;
        c->done = MAX(c->done, change_revision(c->sweep_end + 1) - 1);
        window_clear(&c->sweep);
    }
    if (error != OK || !kv_compact_is_due(c)) {
        c->debt = 0;
    }
}

/* ---- a batch's share -------------------------------------------------------------------------------- */

/* The retained history is estimated from this batch, as if all of its revisions were alike. */
static uint64_t slack_bytes(const struct kv_compact *c, const struct kv_batch *batch)
{
    struct db_figures table;
    db_figures(c->rows.db, &table);
    int64_t added = MAX(batch->revision - c->meta->state.revision, INT64_C(1));
    int64_t retained = MAX(batch->revision - batch->compact_revision, INT64_C(0));
    double history_bytes = (double)batch->history_bytes * (double)retained / (double)added;
    return (uint64_t)MIN(history_bytes * SLACK_HISTORY_PERCENT, (double)table.used_bytes * SLACK_TABLE_PERCENT) / 100;
}

enum err kv_compact_charge(struct kv_compact *c, const struct kv_batch *batch)
{
    kv_compact_check(c);
    if (batch->history_count > 0 && batch->compact_revision > 0) {
        c->slack_bytes = slack_bytes(c, batch);
    }
    c->memory_cut_permille = batch->memory_cut_permille;
    if (!kv_compact_is_due(c) || c->rows.db->full_logged) { /* on a full disk, the batch alone is more likely to fit */
        c->debt = 0;
        return OK;
    }
    uint64_t weight = batch->history_count * COMPACT_ROW_WEIGHT + batch->history_bytes;
    for (const struct kv_deleted_keys *d = batch->deleted; d != NULL; d = d->next) {
        weight += d->count * (COMPACT_ROW_WEIGHT + d->first_key.size); /* the keys of a range are alike */
    }
    c->debt += weight * COMPACT_SHARE_PERCENT / 100;
    enum err error = OK;
    while (error == OK && c->debt > 0 && should_look(c)) {
        error = look(c);
    }
    return error;
}

/* A leaf that is freed and reused in one transaction is written once, not twice. But SQLite reads such a page before it
 * overwrites it, and freeing an overflow page would neither read nor write it. */
bool kv_compact_pays_first(const struct kv_compact *c)
{
    return mean_row_bytes(c) <= DB_PAGE_BYTES;
}

enum err kv_compact_pay(struct kv_compact *c, const struct kv_batch *batch)
{
    struct db *db = c->rows.db;
    uint64_t bytes_max = db_cache_bytes(db) + COMPACT_PAGES_BYTES + batch->history_bytes;
    enum err error = OK;
    while (error == OK && c->debt > 0 && should_delete(c) && db_cache_bytes(db) < bytes_max) {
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
    for (uint64_t rows = 0; error == OK && rows < c->bounds.rows_max && should_delete(c); rows++) {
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
    kv_compact_check(c);
    if (!kv_compact_is_due(c)) {
        return OK;
    }
    if (should_look(c)) {
        return look(c);
    }
    enum err error = kv_meta_transaction(c->meta, false, delete_some, c);
    kv_compact_settle(c, error);
    return error;
}
