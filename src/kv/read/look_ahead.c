/* SPDX-License-Identifier: Apache-2.0 */
/* look_ahead.c: see look_ahead.h. */
#include "look_ahead.h"

#include "kv/write/txn.h"

#define ROWS_MAX     UINT64_C(256)   /* of one range */
#define TXN_ROWS_MAX UINT64_C(16384) /* of all compares and operations of a transaction */

struct wanted {
    const struct query *values_of;
    uint64_t keys_left;
};

static enum err visit(void *context, struct kv *kv, struct scan_row *row, bool *go_on)
{
    struct wanted *w = context;
    if (w->values_of != NULL && !query_passes_filter(w->values_of, row->pair.mod_revision, row->pair.create_revision)) {
        return OK;
    }
    *go_on = w->keys_left-- > 1;
    return w->values_of != NULL ? scan_value(kv, row) : OK;
}

void look_ahead_scan(struct kv *kv, const struct scan *from, const struct query *values_of, uint64_t keys_max)
{
    struct wanted wanted = {.values_of = values_of, .keys_left = keys_max};
    struct scan scan;
    uint64_t budget = MIN(keys_max, ROWS_MAX / 2) * 2; /* a key and its value count as a row each */
    if (kv_reader_has_enough_misses(kv->reader)) {
        return;
    }
    scan_begin_behind(&scan, from);
    scan.skips_cold = true;
    enum err ignored = scan_slice(&scan, kv, &budget, visit, &wanted);
    UNUSED(ignored);
    scan_free(&scan);
}

static void look_at(struct kv *kv, struct key_range range, uint64_t at_most, bool values, uint64_t keys_max)
{
    static const struct query unfiltered = {.kind = QUERY_RANGE};
    struct scan scan;
    scan_begin(&scan, range, at_most);
    look_ahead_scan(kv, &scan, values ? &unfiltered : NULL, keys_max);
}

void look_ahead_range(struct kv *kv, struct key_range range, bool values, uint64_t keys_max)
{
    /* The rows of keys that the group does not serve may be incomplete. */
    if (range.start.size > 0 && ranges_have(kv, range.start, range.end)) {
        look_at(kv, range, UINT64_MAX, values, keys_max);
    }
}

static struct key_range only(struct view key)
{
    return (struct key_range){.start = key, .single = true};
}

void look_ahead_pairs(struct kv *kv, const struct key_value *pairs, size_t count, uint64_t at_most)
{
    for (size_t i = 0; i < count && i < (size_t)4 * EXTENTS_IN_FLIGHT; i++) {
        look_at(kv, only(pairs[i].key), at_most, true, 1);
    }
}

void look_ahead_keys(struct kv *kv, const struct view *keys, size_t count, size_t at)
{
    if (at % EXTENTS_IN_FLIGHT != 0 || !kv_reader_is_cold(kv->reader)) {
        return;
    }
    enum on_miss before = kv_reader_on_miss(kv->reader, MISS_STARTS_READ);
    ASSERT(before == MISS_WAITS);
    for (size_t i = at; i < count && i < at + EXTENTS_IN_FLIGHT; i++) {
        look_ahead_range(kv, only(keys[i]), false, 1);
    }
    (void)kv_reader_on_miss(kv->reader, MISS_WAITS);
}

/* ---- entries --------------------------------------------------------------------------------------- */

/* A put or a delete. */
static void look_at_write(struct kv *kv, struct view key, struct view range_end, uint16_t flags, bool want_result)
{
    bool values = (flags & (COMMAND_IGNORE_VALUE | COMMAND_ADD | (want_result ? COMMAND_PREV_KV : 0))) != 0;
    if (values || range_end.size > 0) {
        look_ahead_range(kv, key_range_of(key, range_end), values, UINT64_MAX);
    }
    if (range_end.size > 0 || kv_reader_has_enough_misses(kv->reader) || !ranges_have(kv, key, range_end)) {
        return;
    }
    struct newest newest;
    enum err ignored = newest_of(kv, key, &newest);
    UNUSED(ignored);
}

void look_ahead_txn(struct kv *kv, const struct txn_body *body, bool want_result)
{
    size_t compare_count = 0, op_count = 0;
    txn_body_totals(body, &compare_count, &op_count);
    uint64_t rows_end = kv->step_rows + TXN_ROWS_MAX;
    for (size_t i = 0; i < compare_count && kv->step_rows < rows_end; i++) {
        const struct txn_compare *c = &body->compares[i];
        look_ahead_range(kv, key_range_of(c->key, c->range_end), c->target == TXN_VALUE, UINT64_MAX);
    }
    /* Kubernetes reads the value if a compare fails, which is rare. So only the branch that would run now counts. */
    bool succeeds = true;
    if (body->failure_count > 0 && txn_would_succeed(kv, body, ROWS_MAX, &succeeds) != OK) {
        return;
    }
    const struct txn_op *ops = succeeds ? body->success : body->failure;
    for (size_t i = 0; i < (succeeds ? body->success_count : body->failure_count) && kv->step_rows < rows_end; i++) {
        const struct txn_op *op = &ops[i];
        const struct query *q = &op->range;
        if (op->kind == TXN_PUT || op->kind == TXN_DELETE_RANGE) {
            look_at_write(kv, op->key, op->range_end, op->flags, want_result);
        } else if (op->kind == TXN_RANGE && want_result) {
            look_ahead_range(kv, key_range_of(q->key, q->range_end), !q->keys_only && !q->count_only,
                             q->limit > 0 ? (uint64_t)q->limit : UINT64_MAX);
        }
    }
}

static void look_at_entry(struct kv *kv, const struct entry *e, bool want_result)
{
    struct command c = {0};
    struct txn_body *body = NULL;
    if (e->type != ENTRY_COMMAND || command_decode(command_innermost(e->data), &c) != OK) {
        return;
    }
    if (c.op == COMMAND_PUT) {
        look_at_write(kv, c.key, view_of(NULL, 0), c.flags, want_result);
    } else if (c.op == COMMAND_DELETE_RANGE) {
        look_at_write(kv, c.key, c.range_end, c.flags, want_result);
    } else if (c.op == COMMAND_TXN && txn_body_decode(c.body, &body) == OK) {
        if (ranges_have_txn(kv, body)) {
            look_ahead_txn(kv, body, want_result);
        }
        mem_free(body);
    }
}

size_t kv_look_ahead(struct kv *kv, const struct entry *const *entries, size_t count, uint64_t origin,
                     struct extents *missing)
{
    size_t cached = 0;
    kv_reader_begin_attempt(kv->reader, 0, SIZE_MAX);
    for (size_t i = 0; i < count && !kv_reader_has_enough_misses(kv->reader); i++) {
        step_begin(kv);
        look_at_entry(kv, entries[i], entries[i]->origin == origin);
        cached += !kv_reader_has_missed(kv->reader);
    }
    *missing = kv_reader_end_attempt(kv->reader);
    ASSERT((cached < count) == (missing->count > 0));
    return cached;
}

bool kv_is_cold(const struct kv *kv)
{
    return kv_reader_is_cold(kv->reader) && kv->load_error == OK;
}

const char *kv_file_path(const struct kv *kv)
{
    return kv_reader_path(kv->reader);
}
