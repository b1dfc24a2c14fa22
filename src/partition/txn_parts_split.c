/* SPDX-License-Identifier: Apache-2.0 */
/* txn_parts_split.c: what each group gets of a transaction whose keys are in several groups; see txn_parts.h. */
#include "txn_parts.h"

static void mark(const struct partition_map *map, struct view key, struct view range_end, bool *touched)
{
    size_t first = 0;
    size_t last = 0;
    partition_map_span(map, key, range_end, &first, &last);
    for (size_t i = first; i <= last; i++) {
        touched[i] = true;
    }
}

/* A copy of the tree, whose compares and operations lie behind each other. `encoded` backs its views. */
static struct txn_body *copy_of(const struct txn_body *body, struct buffer *encoded, size_t *compares, size_t *ops)
{
    struct txn_body *copy = NULL;
    txn_body_encode(body, encoded);
    enum err error = txn_body_decode(view_of(encoded->data, encoded->size), &copy);
    ASSERT(error == OK); /* it was just encoded */
    txn_body_totals(copy, compares, ops);
    return copy;
}

size_t txn_parts_touched(const struct txn_body *body, const struct partition_map *map, bool *touched)
{
    struct buffer encoded = {0};
    size_t compares = 0;
    size_t ops = 0;
    size_t count = 0;
    struct txn_body *copy = copy_of(body, &encoded, &compares, &ops);
    for (size_t i = 0; i < map->count; i++) {
        touched[i] = false;
    }
    for (size_t i = 0; i < compares; i++) {
        mark(map, copy->compares[i].key, copy->compares[i].range_end, touched);
    }
    for (size_t i = 0; i < ops; i++) {
        const struct txn_op *op = &copy->success[i];
        if (op->kind == TXN_RANGE) {
            mark(map, op->range.key, op->range.range_end, touched);
        } else if (op->kind != TXN_TXN) {
            mark(map, op->key, op->range_end, touched);
        }
    }
    for (size_t i = 0; i < map->count; i++) {
        count += touched[i] ? 1 : 0;
    }
    mem_free(copy);
    buffer_free(&encoded);
    return count;
}

/* A group sorts only its own keys. So it returns them in key order, and the coordinator sorts all of them. */
static void unsort(struct query *q, const struct partition_map *map)
{
    size_t first = 0;
    size_t last = 0;
    partition_map_span(map, q->key, q->range_end, &first, &last);
    if (first == last || (q->sort_target == SORT_KEY && q->sort_order != SORT_DESCEND)) {
        return;
    }
    if (q->sort_order != SORT_NONE || query_has_filter(q)) {
        q->limit = 0;
    } else if (q->limit > 0) {
        q->limit++; /* etcd sorts the first limit + 1 pairs if no order is given */
    }
    q->keys_only = q->keys_only && q->sort_target != SORT_VALUE;
    q->sort_target = SORT_KEY;
    q->sort_order = SORT_NONE;
}

void txn_parts_encode(const struct txn_body *body, const struct partition_map *map, size_t partition,
                      struct buffer *out)
{
    const struct partition *p = &map->items[partition];
    struct buffer encoded = {0};
    size_t compares = 0;
    size_t ops = 0;
    struct txn_body *copy = copy_of(body, &encoded, &compares, &ops);
    for (size_t i = 0; i < compares; i++) {
        struct txn_compare *c = &copy->compares[i];
        if (c->range_end.size == 0 && !partition_has(p, c->key)) {
            c->value = view_of(NULL, 0);
        }
    }
    for (size_t i = 0; i < ops; i++) {
        struct txn_op *op = &copy->success[i];
        if (op->kind == TXN_RANGE) {
            unsort(&op->range, map);
        } else if (op->kind == TXN_PUT && !partition_has(p, op->key)) {
            op->value = view_of(NULL, 0);
        }
    }
    txn_body_encode(copy, out);
    mem_free(copy);
    buffer_free(&encoded);
}
