/* SPDX-License-Identifier: Apache-2.0 */
/* range_queue.h: serves the ranges of a lock's waiters from memory/wait_queues.h, and builds those queues. */
#ifndef HOLDFAST_KV_RANGE_QUEUE_H
#define HOLDFAST_KV_RANGE_QUEUE_H

#include "kv/state.h"

/* Whether the query asks for the oldest or newest key of a bounded range, and filters only by create revision. */
static inline bool range_queue_fits(const struct query *q)
{
    return q->sort_target == SORT_CREATE && q->sort_order != SORT_NONE && q->limit == 1 && !q->count_only &&
           q->min_mod_revision == 0 && q->max_mod_revision == 0 && view_compare(q->key, q->range_end) < 0;
}

/* The waiter that such a query returns, borrowed from the queue; NULL: none. *more: others pass its filter, too. */
const struct waiter *range_queue_select(const struct wait_queue *queue, const struct query *q, bool *more);

/* Call it when such a query has scanned `keys` keys, which are therefore cached. If that pays, it reads them again at
 * the newest revision, and builds a queue. An error is the disk's. */
MUST_USE enum err range_queue_build(struct kv *kv, struct key_range range, uint64_t keys);

#endif
