/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn_parts_join.c: makes one answer of those of several groups; see txn_parts.h. The order of work for a range is that
 * of src/kv/read/range.c: filter, sort, cut to the limit.
 */
#include "txn_parts.h"

#include <stdlib.h>

/* ---- ranges ---------------------------------------------------------------------------------------------- */

struct item {
    const struct key_value *pair;
    size_t place; /* in key order; equal pairs stay in this order */
    enum sort_target target;
    bool descending;
};

static int compare_int64(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

static int item_compare(const void *left, const void *right)
{
    const struct item *a = left;
    const struct item *b = right;
    int order = 0;
    switch (a->target) {
    case SORT_KEY:
        order = view_compare(a->pair->key, b->pair->key);
        break;
    case SORT_VERSION:
        order = compare_int64(a->pair->version, b->pair->version);
        break;
    case SORT_CREATE:
        order = compare_int64(a->pair->create_revision, b->pair->create_revision);
        break;
    case SORT_MOD:
        order = compare_int64(a->pair->mod_revision, b->pair->mod_revision);
        break;
    case SORT_VALUE:
        order = view_compare(a->pair->value, b->pair->value);
        break;
    }
    if (order == 0) {
        return a->place < b->place ? -1 : 1;
    }
    return a->descending ? -order : order;
}

/* Adds up what the groups say, and returns all their pairs. */
static struct item *gather(const struct query *q, struct result *const *parts, size_t part_count, struct result *out,
                           size_t *count)
{
    size_t total = 0;
    for (size_t i = 0; i < part_count; i++) {
        total += parts[i]->kv_count;
    }
    struct item *items = mem_alloc(total * sizeof(*items));
    *count = 0;
    for (size_t i = 0; i < part_count; i++) {
        out->count += parts[i]->count;
        out->more = out->more || parts[i]->more;
        for (size_t k = 0; k < parts[i]->kv_count; k++) {
            items[*count] = (struct item){.pair = &parts[i]->kvs[k],
                                          .place = *count,
                                          .target = q->sort_target,
                                          .descending = q->sort_order == SORT_DESCEND};
            ++*count;
        }
    }
    return items;
}

void txn_parts_join_range(const struct query *range, struct result *const *parts, size_t part_count, struct result *out)
{
    const struct query *q = range;
    size_t count = 0;
    struct item *items = gather(q, parts, part_count, out, &count);
    if (q->sort_target != SORT_KEY || q->sort_order == SORT_DESCEND) {
        bool all = q->sort_order != SORT_NONE || query_has_filter(q);
        if (!all && q->limit > 0 && count > (uint64_t)q->limit + 1) {
            count = (size_t)q->limit + 1;
        }
        qsort(items, count, sizeof(*items), item_compare);
    }
    if (q->limit > 0 && count > (uint64_t)q->limit) {
        count = (size_t)q->limit;
        out->more = true;
    }
    for (size_t i = 0; i < count; i++) {
        result_add(out, items[i].pair, q->keys_only);
    }
    mem_free(items);
}

/* ---- transactions ------------------------------------------------------------------------------------------ */

struct level {
    const struct txn_op *ops; /* of the branch that ran */
    size_t at, count;
    struct result *out;
    struct result **parts; /* the answer of each group to this transaction */
};

struct join {
    struct level levels[TXN_DEPTH_MAX];
    size_t depth;
    size_t part_count;
    struct result *root;
    int64_t revision; /* of the commit */
    bool changed;     /* an operation has changed something, so that later ones show the new revision */
};

/* Enters a transaction. False: the groups ran different branches, or another transaction. */
static bool enter(struct join *j, const struct txn_body *body, struct result **parts, struct result *out)
{
    struct level *l = &j->levels[j->depth++];
    bool succeeded = parts[0]->succeeded;
    *l = (struct level){.ops = succeeded ? body->success : body->failure,
                        .count = succeeded ? body->success_count : body->failure_count,
                        .out = out,
                        .parts = parts};
    out->succeeded = succeeded;
    out->responses = mem_zalloc(l->count * sizeof(out->responses[0]));
    for (size_t i = 0; i < j->part_count; i++) {
        if (parts[i]->succeeded != succeeded || parts[i]->response_count != l->count) {
            return false;
        }
    }
    return true;
}

static void join_write(struct join *j, const struct txn_op *op, struct result **parts, struct result *out)
{
    for (size_t i = 0; i < j->part_count; i++) {
        out->count += parts[i]->count;
        for (size_t k = 0; k < parts[i]->kv_count; k++) {
            result_add(out, &parts[i]->kvs[k], false);
        }
    }
    j->changed = j->changed || op->kind == TXN_PUT || out->count > 0;
}

/* Joins the answers to the next operation of the innermost transaction. */
static bool join_next(struct join *j)
{
    struct level *l = &j->levels[j->depth - 1];
    const struct txn_op *op = &l->ops[l->at];
    struct result *out = result_create();
    struct result **parts = mem_alloc(j->part_count * sizeof(struct result *));
    bool fits = true;
    l->out->responses[l->out->response_count++] = (struct result_response){.kind = op->kind, .result = out};
    for (size_t i = 0; i < j->part_count; i++) {
        parts[i] = l->parts[i]->responses[l->at].result;
        fits = fits && l->parts[i]->responses[l->at].kind == op->kind && parts[i] != NULL && parts[i]->error == OK;
    }
    l->at++;
    if (fits && op->kind == TXN_TXN) {
        return enter(j, op->txn, parts, out); /* join_end frees the parts */
    }
    if (fits && op->kind == TXN_RANGE) {
        txn_parts_join_range(&op->range, parts, j->part_count, out);
    } else if (fits) {
        join_write(j, op, parts, out);
    }
    out->revision = j->changed ? j->revision : j->revision - 1;
    j->root->bytes += out->bytes;
    j->root->inner_kv_count += out->kv_count;
    mem_free(parts);
    return fits;
}

static void leave(struct join *j)
{
    mem_free(j->levels[--j->depth].parts);
}

struct result *txn_parts_join(const struct txn_body *body, int64_t revision, struct result *const *parts,
                              size_t part_count)
{
    struct join *j = mem_zalloc(sizeof(*j));
    struct result **first = mem_alloc(part_count * sizeof(struct result *));
    ASSERT(part_count > 0);
    for (size_t i = 0; i < part_count; i++) {
        first[i] = parts[i];
    }
    j->part_count = part_count;
    j->revision = revision;
    j->root = result_create();
    bool fits = enter(j, body, first, j->root);
    while (fits && j->depth > 0) {
        if (j->levels[j->depth - 1].at == j->levels[j->depth - 1].count) {
            leave(j);
        } else {
            fits = join_next(j);
        }
    }
    while (j->depth > 0) {
        leave(j);
    }
    j->root->revision = revision;
    struct result *joined = j->root;
    mem_free(j);
    if (!fits) {
        result_free(&joined);
    }
    return joined;
}
