/* SPDX-License-Identifier: Apache-2.0 */
/*
 * range.c: see range.h.
 *
 * The scan takes pairs in key order up to the limit. The rest of the range is only counted (count.h), because an answer
 * contains the count of all keys. The order of work is etcd's. A range with a sort order is read completely, filtered,
 * sorted and then cut to the limit. If only a sort target other than the key is given, without an order, only the first
 * limit + 1 pairs are sorted, and the last one is cut.
 *
 * Pairs are sorted before their values are read, unless they are sorted by value. Values are then read only for the
 * pairs that remain. With a limit, the pairs are trimmed whenever their memory has doubled, so such a range holds
 * little more than its answer.
 */
#include "range.h"

#include "look_ahead.h"
#include "range_queue.h"

/* In a background read, each row of a pair counts so many times. Values lie in the order of their revisions, so each
 * one may take a read from the disk. */
#define BACKGROUND_ROW_COST 128
#define FORESEE_PAIRS_MIN   1024 /* a smaller range is not worth a look at the index of counts */
#ifndef HOLDFAST_SMALL_BOUNDS
#define TRIM_BYTES_MIN 4096
#else
#define TRIM_BYTES_MIN 1
#endif

void range_answer_add(struct result *r, const struct key_value *kv, bool keys_only)
{
    size_t added = sizeof(*kv) + kv->key.size + (keys_only ? 0 : kv->value.size);
    if (r->error != OK) {
        return;
    }
    if (result_memory(r) + added > (r->room != 0 ? r->room : RESULT_BYTES_MAX)) {
        r->error = r->room != 0 ? ERR_ANSWER_DROPPED : ERR_ANSWER_TOO_LARGE;
        return;
    }
    result_add(r, kv, keys_only);
}

/* ---- check ---------------------------------------------------------------------------------------- */

enum err range_refusal(const struct kv *kv, const struct query *q, int64_t now, bool in_txn)
{
    /* The enums come from the network and may have any number, so they are compared as numbers. */
    unsigned order = (unsigned)q->sort_order;
    unsigned target = (unsigned)q->sort_target;
    if (q->key.size == 0) {
        return ERR_KEY_EMPTY;
    }
    if (order > SORT_DESCEND || target > SORT_VALUE) {
        return ERR_INVALID_SORT;
    }
    if (q->revision > now) {
        return ERR_FUTURE_REVISION;
    }
    if (q->revision < kv->compact_revision && (q->revision > 0 || (in_txn && q->revision < 0))) {
        return ERR_COMPACTED;
    }
    return OK;
}

static bool needs_sort(const struct query *q)
{
    return q->sort_target != SORT_KEY || q->sort_order == SORT_DESCEND;
}

static bool sorts_without_values(const struct query *q)
{
    return needs_sort(q) && q->sort_target != SORT_VALUE && !q->keys_only;
}

/* The first part of a sorted range contains the count. A reader that does not measure does not expect that. */
static bool comes_in_parts(const struct query *q, const struct kv_parts *parts)
{
    return !needs_sort(q) || parts->pair_bytes != NULL;
}

void range_begin(struct range_run *run, const struct query *q, int64_t now, struct result *result,
                 const struct kv_parts *parts)
{
    struct key_range range = key_range_of(q->key, q->range_end);
    *run = (struct range_run){.query = q, .result = result, .phase = RANGE_SCAN};
    run->revision = q->revision > 0 ? q->revision : now;
    if (parts != NULL && !range.single && comes_in_parts(q, parts)) {
        run->parts = parts;
    }
    run->all = needs_sort(q) && (q->sort_order != SORT_NONE || query_has_filter(q));
    run->pairs_max = UINT64_MAX;
    if (q->limit > 0 && !run->all) {
        /* One pair more than the limit tells whether there are more, where the count does not tell it. */
        run->pairs_max = (uint64_t)q->limit + (query_has_filter(q) || needs_sort(q) ? 1 : 0);
    }
    scan_begin(&run->scan, range, change_id(run->revision, (uint32_t)CHANGE_SUB_MAX));
    if (q->count_only && !run->scan.done && !range.single) {
        run->phase = RANGE_COUNT;
        count_begin(&run->rest, range, range.start, 0, run->revision);
    } else if (range_queue_fits(q)) {
        run->phase = RANGE_QUEUE;
    }
}

void range_free(struct range_run *run)
{
    range_sort_free(&run->sort);
    scan_free(&run->scan);
    scan_free(&run->ahead);
    preload_free(&run->preload);
    count_free(&run->rest);
    result_free(&run->order);
}

size_t range_memory(const struct range_run *run)
{
    size_t spare = run->sort.count * sizeof(struct key_value);
    size_t due = run->pairs_due > run->pairs ? (size_t)(run->pairs_due - run->pairs) * sizeof(struct key_value) : 0;
    return spare + due + (run->order != NULL ? result_memory(run->order) : 0);
}

uint64_t range_keys_read(const struct range_run *run)
{
    /* A count of the newest state teaches the index of counts. The next one reads only the parts at its two ends, which
     * have few live keys but any number of deleted ones. */
    uint64_t counted = run->rest.rows;
    uint64_t repeated = MIN(counted, COUNT_CHEAP_ROWS_MAX + run->rest.dead_rows);
    return run->scan.keys_read + run->rest.key_rows + (run->query->revision > 0 ? counted : repeated);
}

/* ---- scan ----------------------------------------------------------------------------------------- */

/* Whether the scan reads values. It does not if the client does not want them, or if they are read after the sort. */
static bool wants_values(const struct query *q)
{
    return q->sort_target == SORT_VALUE || (!q->keys_only && !sorts_without_values(q));
}

/* Whether the result is as large as a part may be. The struct of each pair counts too, which limits the number of small
 * pairs. */
static bool part_is_full(const struct range_run *run)
{
    const struct kv_parts *parts = run->parts;
    const struct result *result = run->result;
    return parts != NULL && (result_memory(result) >= parts->bytes_max ||
                             (run->handed_out == 0 && result->kv_count >= parts->first_pairs_max));
}

/* A trim keeps one pair more than the limit, which tells that there are more. */
static bool is_trim_due(const struct range_run *run)
{
    int64_t limit = run->query->limit;
    return run->all && limit > 0 && run->result->kv_count - 1 > (uint64_t)limit &&
           result_memory(run->result) >= 2 * run->kept_memory + TRIM_BYTES_MIN;
}

/* False: the pairs that the last trim has kept are all before this one. */
static bool may_be_kept(const struct range_run *run, const struct key_value *pair)
{
    return run->kept_memory == 0 || range_sort_is_before(run->query, pair, &run->result->kvs[run->query->limit]);
}

/* Counts one key, and adds it to the answer if it belongs there. */
static enum err visit(void *context, struct kv *kv, struct scan_row *row, bool *go_on)
{
    struct range_run *run = context;
    const struct query *q = run->query;
    struct result *result = run->result;
    bool wanted = wants_values(q);
    bool passes = !q->count_only && query_passes_filter(q, row->pair.mod_revision, row->pair.create_revision);
    if (passes && !needs_sort(q) && result->kv_count > 0 && part_is_full(run)) {
        row->again = true; /* it begins the next part */
        *go_on = false;
        return OK;
    }
    if (passes && wanted) {
        uint64_t reads_before = kv->history_disk_reads;
        enum err error = scan_value(kv, row);
        if (error != OK) {
            return error;
        }
        run->disk_reads += kv->history_disk_reads - reads_before;
    }
    run->count += run->counted ? 0 : 1;
    if (!passes) {
        return OK;
    }
    if (run->parts != NULL && run->parts->background) {
        row->rows_read *= BACKGROUND_ROW_COST;
    }
    if (may_be_kept(run, &row->pair)) {
        range_answer_add(result, &row->pair, !wanted);
    }
    scan_keep(kv, row, wanted);
    run->pairs++;
    *go_on = result->error == OK && run->pairs < run->pairs_max && (row->single || !is_trim_due(run));
    return OK;
}

/* ---- the pairs behind a full part: sizes only ------------------------------------------------------- */

static void add_size(struct range_run *run, const struct key_value *pair)
{
    uint64_t size = run->parts->pair_bytes(pair);
    run->whole_bytes += size;
    run->pair_bytes = MAX(size, run->pair_bytes);
}

static bool measures_values(const struct range_run *run)
{
    return wants_values(run->query) && !run->parts->background;
}

static enum err measure(void *context, struct kv *kv, struct scan_row *row, bool *go_on)
{
    struct range_run *run = context;
    const struct query *q = run->query;
    bool passes = query_passes_filter(q, row->pair.mod_revision, row->pair.create_revision);
    bool is_beyond = q->limit > 0 && run->pairs >= (uint64_t)q->limit;
    if (passes && !is_beyond && measures_values(run)) {
        enum err error = scan_value_size(kv, row, &run->value_size);
        if (error != OK) {
            return error;
        }
    }
    run->count++;
    if (!passes) {
        return OK;
    }
    run->pairs++;
    *go_on = run->pairs < run->pairs_max;
    if (is_beyond) {
        run->result->more = true;
        return OK;
    }
    row->pair.value = view_of(NULL, run->value_size);
    add_size(run, &row->pair);
    return OK;
}

/* The pairs of the first part are included in the total. */
static void add_pairs(struct range_run *run)
{
    struct result *result = run->result;
    for (size_t i = 0; i < result->kv_count; i++) {
        add_size(run, &result->kvs[i]);
    }
    result->whole_bytes = run->whole_bytes;
    result->pair_bytes = run->pair_bytes;
}

/* ---- sort and cut ------------------------------------------------------------------------------------ */

static void drop_values(struct result *result)
{
    for (size_t i = 0; i < result->kv_count; i++) {
        result->bytes -= result->kvs[i].value.size;
        result->kvs[i].value = view_of(NULL, 0);
    }
}

/* Moves the pairs into a new result, which the caller owns. The run's result is empty again. */
static struct result *take_pairs(struct range_run *run)
{
    struct result *result = run->result;
    struct result *pairs = result_create();
    *pairs = *result;
    *result =
        (struct result){.revision = pairs->revision, .count = pairs->count, .more = pairs->more, .room = pairs->room};
    return pairs;
}

static void cut(struct range_run *run)
{
    const struct query *q = run->query;
    struct result *result = run->result;
    range_sort_free(&run->sort);
    if (q->keys_only && wants_values(q)) {
        drop_values(result);
    }
    if (q->limit > 0 && run->handed_out + result->kv_count > (uint64_t)q->limit) {
        result->more = true;
        while (run->handed_out + result->kv_count > (uint64_t)q->limit) {
            const struct key_value *last = &result->kvs[--result->kv_count];
            result->bytes -= last->key.size + last->value.size;
        }
    }
    run->phase = RANGE_DONE;
    if (result->kv_count > 0 && (sorts_without_values(q) || (needs_sort(q) && part_is_full(run)))) {
        run->order = take_pairs(run);
        run->phase = RANGE_FETCH;
    }
}

/* True: the pairs are in order. */
static bool sort_slice(struct range_run *run, uint64_t *budget)
{
    const struct query *q = run->query;
    struct result *result = run->result;
    if (!needs_sort(q) || result->kv_count < 2) {
        return true;
    }
    if (run->sort.pairs == NULL) {
        range_sort_begin(&run->sort, result->kvs, result->kv_count, q->sort_target, q->sort_order == SORT_DESCEND);
    }
    return range_sort_step(&run->sort, budget);
}

/* The sort is stable, and later pairs have greater keys. So equal pairs stay in key order over all trims. */
static void trim(struct range_run *run)
{
    struct result *sorted = take_pairs(run);
    range_sort_free(&run->sort);
    ASSERT(sorted->kv_count > (uint64_t)run->query->limit);
    for (size_t i = 0; i <= (uint64_t)run->query->limit; i++) {
        result_add(run->result, &sorted->kvs[i], false);
    }
    result_free(&sorted);
    run->kept_memory = result_memory(run->result);
    scan_go_on(&run->scan);
    run->phase = RANGE_SCAN;
}

/* ---- values of sorted pairs --------------------------------------------------------------------------- */

static void spend(uint64_t *budget, uint64_t rows)
{
    *budget -= MIN(rows, *budget);
}

static enum err fetch_step(struct range_run *run, struct kv *kv, uint64_t *budget)
{
    const struct result *order = run->order;
    while (*budget > 0 && run->fetched < order->kv_count && run->result->error == OK) {
        struct scan_row row = {.pair = order->kvs[run->fetched], .rows_read = 1};
        if (run->result->kv_count > 0 && part_is_full(run)) {
            run->sized = run->fetched;
            run->phase = run->parts->pair_bytes != NULL && run->handed_out == 0 ? RANGE_SIZES : RANGE_PART;
            run->result->partial = true;
            return OK;
        }
        if (sorts_without_values(run->query)) {
            enum err error = scan_key(kv, order->kvs[run->fetched].key, run->scan.at_most, &row);
            if (error == OK) {
                error = scan_value(kv, &row);
            }
            if (error != OK) {
                return error;
            }
        }
        spend(budget, row.rows_read);
        range_answer_add(run->result, &row.pair, false);
        run->fetched++;
    }
    if (run->fetched == order->kv_count || run->result->error != OK) {
        run->phase = RANGE_DONE;
    }
    return OK;
}

static enum err sizes_step(struct range_run *run, struct kv *kv, uint64_t *budget)
{
    const struct result *order = run->order;
    for (; *budget > 0 && run->sized < order->kv_count; run->sized++) {
        struct scan_row row = {.pair = order->kvs[run->sized], .rows_read = 1};
        if (sorts_without_values(run->query)) {
            enum err error = scan_key(kv, order->kvs[run->sized].key, run->scan.at_most, &row);
            if (error == OK) {
                error = scan_value_size(kv, &row, &run->value_size);
            }
            if (error != OK) {
                return error;
            }
            row.pair.value = view_of(NULL, run->value_size);
        }
        spend(budget, row.rows_read);
        add_size(run, &row.pair);
    }
    if (run->sized == order->kv_count) {
        add_pairs(run);
        run->result->whole_pairs = order->kv_count;
        run->phase = RANGE_PART;
    }
    return OK;
}

/* ---- from phase to phase ----------------------------------------------------------------------------- */

/* The size of the whole answer and the number of its pairs are known. */
static void tell_measured(struct range_run *run)
{
    struct result *result = run->result;
    uint64_t limit = run->query->limit > 0 ? (uint64_t)run->query->limit : UINT64_MAX;
    add_pairs(run);
    run->pairs_max = MIN(run->pairs, limit);
    result->partial = result->kv_count < run->pairs_max;
    result->whole_pairs = run->pairs_max;
    run->phase = result->partial ? RANGE_PART : RANGE_DONE;
}

/* Adds count and `more` to the result, unless an earlier part had them. */
static void tell_totals(struct range_run *run)
{
    if (run->counted) {
        run->phase = RANGE_DONE;
        return;
    }
    run->counted = true;
    run->result->count = run->count;
    run->phase = RANGE_SORT;
    if (run->ahead.at_most != 0) {
        tell_measured(run);
    }
}

static void count_rest(struct range_run *run, const struct scan *scan)
{
    if (run->counted || scan->range.single) {
        tell_totals(run);
        return;
    }
    run->phase = RANGE_COUNT;
    count_begin(&run->rest, scan->range, scan_position(scan), (uint64_t)run->count, run->revision);
}

static void end_part(struct range_run *run)
{
    if (run->parts->pair_bytes != NULL && !run->counted) {
        scan_begin_behind(&run->ahead, &run->scan);
        run->phase = RANGE_MEASURE;
    } else {
        run->result->partial = true;
        run->phase = RANGE_PART;
    }
}

static bool is_worth_preloading(const struct range_run *run)
{
    return run->handed_out == 0 && run->disk_reads > run->pairs / 2 && !run->parts->background &&
           !query_has_filter(run->query);
}

static enum err queue_step(struct range_run *run, struct kv *kv)
{
    const struct wait_queue *queue = wait_queues_find(&kv->wait_queues, run->query->key, run->query->range_end);
    if (queue == NULL || run->revision < queue->since) {
        run->phase = RANGE_SCAN;
        return OK;
    }
    const struct waiter *waiter = range_queue_select(queue, run->query, &run->result->more);
    if (waiter != NULL) {
        struct scan_row row;
        enum err error = scan_key(kv, bytes_view(&waiter->key), run->scan.at_most, &row);
        if (error != OK) {
            return error;
        }
        ASSERT(row.pair.create_revision == waiter->create_revision);
        range_answer_add(run->result, &row.pair, true);
    }
    run->count = (int64_t)queue->count;
    tell_totals(run);
    return OK;
}

/* If all remaining keys will be in memory at once, their structs are announced as far as the index of counts knows
 * them. So a range that is far too large is refused before it is read. */
static void foresee(struct range_run *run, const struct kv *kv)
{
    const struct query *q = run->query;
    bool holds_all = (run->parts == NULL || needs_sort(q)) && q->limit <= 0 && !query_has_filter(q);
    if (!holds_all || run->pairs < FORESEE_PAIRS_MIN || run->pairs_due != 0) {
        return;
    }
    struct view from = key_counts_end(&kv->counts, scan_position(&run->scan));
    struct view end = run->scan.range.unbounded ? view_of(NULL, 0) : run->scan.range.end;
    struct view reached;
    run->pairs_due = run->pairs;
    if (from.data != NULL) {
        run->pairs_due += key_counts_sum(&kv->counts, from, end, run->revision, &reached);
    }
}

static enum err scan_step(struct range_run *run, struct kv *kv, uint64_t *budget)
{
    enum err error = scan_slice(&run->scan, kv, budget, visit, run);
    if (error != OK || !run->scan.done) {
        foresee(run, kv);
        return error;
    }
    if (run->result->error != OK) {
        run->phase = RANGE_DONE;
    } else if (!run->scan.stopped) {
        tell_totals(run);
        return range_queue_fits(run->query) ? range_queue_build(kv, run->scan.range, (uint64_t)run->count) : OK;
    } else if (run->all) {
        run->phase = RANGE_TRIM;
    } else if (run->pairs == run->pairs_max) {
        count_rest(run, &run->scan);
    } else if (is_worth_preloading(run)) {
        preload_begin(&run->preload, &run->scan, run->pairs_max - run->pairs, run->result->bytes / run->pairs);
        run->phase = RANGE_PRELOAD;
    } else {
        end_part(run);
    }
    return OK;
}

static enum err preload_step(struct range_run *run, struct kv *kv, uint64_t *budget)
{
    enum err error = preload_slice(&run->preload, kv, budget);
    if (error == OK && run->preload.done) {
        preload_free(&run->preload);
        end_part(run);
    }
    return error;
}

static enum err measure_step(struct range_run *run, struct kv *kv, uint64_t *budget)
{
    enum err error = scan_slice(&run->ahead, kv, budget, measure, run);
    if (error == OK && run->ahead.done) {
        if (run->ahead.stopped) {
            count_rest(run, &run->ahead);
        } else {
            tell_totals(run);
        }
    }
    return error;
}

static enum err count_step(struct range_run *run, struct kv *kv, uint64_t *budget)
{
    const struct query *q = run->query;
    enum err error = count_slice(&run->rest, kv, budget);
    if (error == OK && run->rest.done) {
        run->count += (int64_t)run->rest.live;
        if (!query_has_filter(q) && !needs_sort(q) && !q->count_only) {
            run->result->more = run->rest.live > 0;
        }
        tell_totals(run);
    }
    return error;
}

/* Finds the misses behind the one that has stopped the range, so that they are fetched together. */
static void look_ahead(const struct range_run *run, struct kv *kv)
{
    const struct query *q = run->query;
    if (run->scan.range.single) {
        return;
    }
    if (run->phase == RANGE_SCAN) {
        look_ahead_scan(kv, &run->scan, wants_values(q) ? q : NULL, run->pairs_max - run->pairs);
    } else if (run->phase == RANGE_MEASURE) {
        look_ahead_scan(kv, &run->ahead, measures_values(run) ? q : NULL, run->pairs_max - run->pairs);
    } else if (run->phase == RANGE_FETCH || run->phase == RANGE_SIZES) {
        size_t at = run->phase == RANGE_FETCH ? run->fetched : run->sized;
        look_ahead_pairs(kv, run->order->kvs + at, run->order->kv_count - at, run->scan.at_most);
    }
}

enum err range_step(struct kv *kv, struct range_run *run, uint64_t *budget)
{
    enum err error = OK;
    if (run->phase == RANGE_QUEUE) {
        error = queue_step(run, kv);
    }
    if (error == OK && run->phase == RANGE_SCAN) {
        error = scan_step(run, kv, budget);
    }
    if (error == OK && run->phase == RANGE_TRIM && sort_slice(run, budget)) {
        trim(run);
    }
    if (error == OK && run->phase == RANGE_PRELOAD) {
        error = preload_step(run, kv, budget);
    }
    if (error == OK && run->phase == RANGE_MEASURE) {
        error = measure_step(run, kv, budget);
    }
    if (error == OK && run->phase == RANGE_COUNT) {
        error = count_step(run, kv, budget);
    }
    if (error == OK && run->phase == RANGE_SORT && (*budget > 0 || !needs_sort(run->query)) &&
        sort_slice(run, budget)) {
        cut(run);
    }
    if (error == OK && run->phase == RANGE_FETCH) {
        error = fetch_step(run, kv, budget);
    }
    if (error == OK && run->phase == RANGE_SIZES) {
        error = sizes_step(run, kv, budget);
    }
    if (error == ERR_COLD) {
        look_ahead(run, kv);
    }
    return error;
}

void range_next_part(struct range_run *run, struct result *result)
{
    ASSERT(run->phase == RANGE_PART);
    run->handed_out += run->result->kv_count;
    run->pairs = run->handed_out;
    run->result = result;
    if (run->order != NULL) {
        run->phase = RANGE_FETCH;
        return;
    }
    scan_go_on(&run->scan);
    run->phase = RANGE_SCAN;
}
