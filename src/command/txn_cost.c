/* SPDX-License-Identifier: Apache-2.0 */
/* txn_cost.c: see txn_cost.h. */
#include "txn_cost.h"

#include "txn_walk.h"

#include <stdlib.h>

/* ---- light transactions ------------------------------------------------------------------------------ */

struct tally {
    size_t pairs;  /* that the response may have */
    size_t passes; /* over ranges of keys */
    bool is_unbounded;
};

static void tally_compares(struct tally *t, const struct txn_body *body)
{
    for (size_t i = 0; i < body->compare_count; i++) {
        t->passes += body->compares[i].range_end.size > 0 ? 1 : 0;
    }
}

static void tally_range(struct tally *t, const struct query *q)
{
    t->pairs++;
    if (q->range_end.size > 0) {
        bool reads_values = q->sort_target == SORT_VALUE;
        t->is_unbounded |= (q->limit != 1 && !q->count_only) || reads_values || q->revision > 0;
        t->passes++;
    }
}

static void tally_op(struct tally *t, const struct txn_op *op)
{
    if (op->kind == TXN_TXN) {
        tally_compares(t, op->txn);
    } else if (op->kind == TXN_RANGE) {
        tally_range(t, &op->range);
    } else if ((op->flags & COMMAND_PREV_KV) != 0) {
        t->is_unbounded |= op->range_end.size > 0;
        t->pairs++;
    }
}

/* Whether the operation that the walk has returned last is below the success branch of the root. */
static bool is_in_success(const struct txn_walk *w)
{
    return w->at[0] <= w->bodies[0]->success_count;
}

size_t txn_pairs_max(const struct txn_body *body)
{
    struct tally branches[2] = {{0}};
    struct txn_walk walk;
    tally_compares(&branches[0], body);
    branches[1] = branches[0];
    txn_walk_begin(&walk, body);
    for (const struct txn_op *op; (op = txn_walk_next(&walk)) != NULL;) {
        tally_op(&branches[is_in_success(&walk)], op);
    }
    for (size_t i = 0; i < ARRAY_COUNT(branches); i++) {
        if (branches[i].is_unbounded || branches[i].passes > 1) {
            return SIZE_MAX;
        }
    }
    return MAX(branches[0].pairs, branches[1].pairs);
}

/* ---- what a transaction reads of its own puts ----------------------------------------------------------- */

struct put_size {
    struct view key;
    uint64_t bytes; /* of this pair; after the sort, of all pairs before it */
};

struct put_sizes {
    struct put_size *items; /* in key order, and then one without a key */
    size_t count, capacity;
};

static int put_size_compare(const void *left, const void *right)
{
    const struct put_size *a = left;
    const struct put_size *b = right;
    return view_compare(a->key, b->key);
}

static struct put_sizes put_sizes_of(const struct txn_body *body, bool success)
{
    struct put_sizes puts = {0};
    struct txn_walk walk;
    ARRAY_RESERVE(puts.items, puts.capacity, 1);
    txn_walk_begin(&walk, body);
    for (const struct txn_op *op; (op = txn_walk_next(&walk)) != NULL;) {
        if (op->kind == TXN_PUT && is_in_success(&walk) == success) {
            ARRAY_RESERVE(puts.items, puts.capacity, puts.count + 2);
            puts.items[puts.count++] =
                (struct put_size){.key = op->key, .bytes = sizeof(struct key_value) + op->key.size + op->value.size};
        }
    }
    qsort(puts.items, puts.count, sizeof(puts.items[0]), put_size_compare);
    puts.items[puts.count] = (struct put_size){.bytes = 0};
    uint64_t before = 0;
    for (size_t i = 0; i <= puts.count; i++) {
        uint64_t own = puts.items[i].bytes;
        puts.items[i].bytes = before;
        before += own;
    }
    return puts;
}

/* The size of the puts whose keys are less than `key`, or with or_equal at most `key`. */
static uint64_t bytes_before(const struct put_sizes *puts, struct view key, bool or_equal)
{
    size_t low = 0;
    size_t high = puts->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = view_compare(puts->items[middle].key, key);
        if (order < 0 || (order == 0 && or_equal)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return puts->items[low].bytes;
}

static uint64_t bytes_in_range(const struct put_sizes *puts, const struct query *q)
{
    uint64_t start = bytes_before(puts, q->key, false);
    if (q->range_end.size == 0) {
        return bytes_before(puts, q->key, true) - start;
    }
    bool is_unbounded = q->range_end.size == 1 && q->range_end.data[0] == 0;
    uint64_t end = is_unbounded ? puts->items[puts->count].bytes : bytes_before(puts, q->range_end, false);
    return end > start ? end - start : 0;
}

static uint64_t own_bytes_of_branch(const struct txn_body *body, bool success)
{
    struct put_sizes puts = put_sizes_of(body, success);
    struct txn_walk walk;
    uint64_t bytes = 0;
    txn_walk_begin(&walk, body);
    for (const struct txn_op *op; (op = txn_walk_next(&walk)) != NULL;) {
        bool returns_pairs = op->kind == TXN_RANGE && !op->range.count_only;
        if (returns_pairs && is_in_success(&walk) == success) {
            bytes += bytes_in_range(&puts, &op->range);
        }
    }
    mem_free(puts.items);
    return bytes;
}

uint64_t txn_own_bytes(const struct txn_body *body)
{
    uint64_t success = own_bytes_of_branch(body, true);
    uint64_t failure = own_bytes_of_branch(body, false);
    return MAX(success, failure);
}

/* ---- the dry run --------------------------------------------------------------------------------------- */

/* Turns the writes of a branch into the reads that they include, and removes those that return no pair. Returns the
 * number of operations that are left. */
static size_t keep_reads(struct txn_op *ops, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        struct txn_op op = ops[i];
        if (op.kind == TXN_RANGE || op.kind == TXN_TXN) {
            ops[kept++] = op;
        } else if ((op.flags & COMMAND_PREV_KV) != 0) {
            ops[kept++] = (struct txn_op){.kind = TXN_RANGE, .range = {.key = op.key, .range_end = op.range_end}};
        }
    }
    return kept;
}

static void keep_reads_of_body(struct txn_body *body)
{
    body->success_count = keep_reads(body->success, body->success_count);
    body->failure_count = keep_reads(body->failure, body->failure_count);
}

void txn_make_dry_run(struct txn_body *body)
{
    struct txn_walk walk;
    keep_reads_of_body(body);
    txn_walk_begin(&walk, body);
    for (const struct txn_op *op; (op = txn_walk_next(&walk)) != NULL;) {
        if (op->kind == TXN_TXN) {
            keep_reads_of_body(op->txn); /* the walk enters it only in its next step */
        }
    }
    ASSERT(txn_body_is_read_only(body));
}
