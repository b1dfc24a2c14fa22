/* SPDX-License-Identifier: Apache-2.0 */
/*
 * delete_plan.h: lets the range deletes of a transaction read each key once, however often their ranges overlap.
 *
 * The bounds of all range deletes and the keys of all puts cut the key space into *segments*, so each range is a run of
 * whole segments. To count the changes, the keys of a segment are counted once and multiplied by the number of ranges
 * that cover it. To apply them, a delete skips the segments that an earlier one has emptied, unless a put has written
 * there since. A plan affects the cost of a transaction, never its result.
 */
#ifndef HOLDFAST_KV_DELETE_PLAN_H
#define HOLDFAST_KV_DELETE_PLAN_H

#include "kv/state.h"

/* A part of a range that may have live keys. */
struct delete_part {
    struct key_range range;
    uint64_t count; /* for the caller */
};

struct delete_plan {
    struct view *bounds; /* ascending; segment i is [bounds[i], bounds[i + 1]), and the last one has no end */
    size_t count;
    int64_t *weight_steps; /* how many more ranges cover a segment than the one before it */
    uint8_t *is_empty;     /* 1 or 0 for each segment */
    struct delete_part *parts;
    size_t part_capacity;
};

/* body: from txn_body_decode; borrowed until delete_plan_free. Allocates nothing unless it has a range delete. */
void delete_plan_init(struct delete_plan *p, const struct txn_body *body);
void delete_plan_free(struct delete_plan *p);

/* Notes a range delete of the body for delete_plan_count. */
void delete_plan_weigh(struct delete_plan *p, struct key_range range);
/* Adds the live keys of each noted range to *changes, and stops above WRITE_CHANGES_MAX. exact false: adds an upper
 * bound (write_count_bound). An error is the disk's. */
MUST_USE enum err delete_plan_count(const struct delete_plan *p, struct kv *kv, bool exact, uint64_t *changes);

/* Returns the parts of a range delete of the body in key order; the caller deletes their keys. They are valid until the
 * next call. */
struct delete_part *delete_plan_take(struct delete_plan *p, struct key_range range, size_t *count);
/* A put of the body has written this key. */
void delete_plan_put(struct delete_plan *p, struct view key);

#endif
