/* SPDX-License-Identifier: Apache-2.0 */
/* delete_plan.c: see delete_plan.h. */
#include "delete_plan.h"

#include "write.h"

#include <stdlib.h>
#include <string.h>

static int compare_bounds(const void *a, const void *b)
{
    return view_compare(*(const struct view *)a, *(const struct view *)b);
}

static bool is_range_delete(const struct txn_op *op)
{
    return op->kind == TXN_DELETE_RANGE && op->range_end.size > 0;
}

void delete_plan_init(struct delete_plan *p, const struct txn_body *body)
{
    size_t compare_count = 0;
    size_t op_count = 0;
    bool is_needed = false;
    *p = (struct delete_plan){0};
    txn_body_totals(body, &compare_count, &op_count);
    for (size_t i = 0; i < op_count; i++) {
        is_needed = is_needed || is_range_delete(&body->success[i]);
    }
    if (!is_needed) {
        return;
    }
    size_t count = 0;
    p->bounds = mem_alloc(2 * op_count * sizeof(p->bounds[0]));
    for (const struct txn_op *op = body->success; op < body->success + op_count; op++) {
        if (op->kind == TXN_PUT || is_range_delete(op)) {
            p->bounds[count++] = op->key;
        }
        if (is_range_delete(op)) {
            p->bounds[count++] = op->range_end;
        }
    }
    qsort(p->bounds, count, sizeof(p->bounds[0]), compare_bounds);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !view_equal(p->bounds[i], p->bounds[p->count - 1])) {
            p->bounds[p->count++] = p->bounds[i];
        }
    }
    p->weight_steps = mem_zalloc((p->count + 1) * sizeof(p->weight_steps[0]));
    p->is_empty = mem_zalloc(p->count);
}

void delete_plan_free(struct delete_plan *p)
{
    mem_free(p->bounds);
    mem_free(p->weight_steps);
    mem_free(p->is_empty);
    mem_free(p->parts);
    *p = (struct delete_plan){0};
}

static size_t segment_at(const struct delete_plan *p, struct view bound)
{
    const struct view *found = bsearch(&bound, p->bounds, p->count, sizeof(p->bounds[0]), compare_bounds);
    ASSERT(found != NULL);
    return (size_t)(found - p->bounds);
}

/* The segment after the range; its first one if the range is empty. */
static size_t segment_after(const struct delete_plan *p, struct key_range range)
{
    ASSERT(!range.single);
    return range.unbounded ? p->count : MAX(segment_at(p, range.start), segment_at(p, range.end));
}

static struct key_range range_of(const struct delete_plan *p, size_t from, size_t to)
{
    ASSERT(from < to);
    if (to == p->count) {
        return (struct key_range){.start = p->bounds[from], .unbounded = true};
    }
    return (struct key_range){.start = p->bounds[from], .end = p->bounds[to]};
}

void delete_plan_weigh(struct delete_plan *p, struct key_range range)
{
    p->weight_steps[segment_at(p, range.start)]++;
    p->weight_steps[segment_after(p, range)]--;
}

enum err delete_plan_count(const struct delete_plan *p, struct kv *kv, bool exact, uint64_t *changes)
{
    int64_t weight = 0;
    enum err error = OK;
    for (size_t from = 0, to = 0; error == OK && from < p->count && *changes <= WRITE_CHANGES_MAX; from = to) {
        weight += p->weight_steps[from];
        ASSERT(weight >= 0);
        to = from + 1;
        while (to < p->count && p->weight_steps[to] == 0) {
            to++;
        }
        if (weight > 0) {
            uint64_t most = (WRITE_CHANGES_MAX - *changes) / (uint64_t)weight;
            uint64_t count = 0;
            error = exact ? write_count_keys(kv, range_of(p, from, to), most, &count)
                          : write_count_bound(kv, range_of(p, from, to), most, &count);
            *changes += MIN(count, most + 1) * (uint64_t)weight;
        }
    }
    return error;
}

/* The first segment in [from, to) with this flag; `to` if there is none. */
static size_t segment_find(const struct delete_plan *p, size_t from, size_t to, uint8_t is_empty)
{
    const uint8_t *found = memchr(p->is_empty + from, is_empty, to - from);
    return found != NULL ? (size_t)(found - p->is_empty) : to;
}

struct delete_part *delete_plan_take(struct delete_plan *p, struct key_range range, size_t *count)
{
    size_t end = segment_after(p, range);
    size_t from = segment_find(p, segment_at(p, range.start), end, 0);
    *count = 0;
    while (from < end) {
        size_t to = segment_find(p, from, end, 1);
        ARRAY_RESERVE(p->parts, p->part_capacity, *count + 1);
        p->parts[(*count)++] = (struct delete_part){.range = range_of(p, from, to)};
        memset(p->is_empty + from, 1, to - from);
        from = segment_find(p, to, end, 0);
    }
    return p->parts;
}

void delete_plan_put(struct delete_plan *p, struct view key)
{
    if (p->count > 0) {
        p->is_empty[segment_at(p, key)] = 0;
    }
}
