/* SPDX-License-Identifier: Apache-2.0 */
/* range_queue.c: see range_queue.h. */
#include "range_queue.h"

#include "scan.h"

const struct waiter *range_queue_select(const struct wait_queue *queue, const struct query *q, bool *more)
{
    ASSERT(range_queue_fits(q));
    size_t first = q->min_create_revision > 0 ? wait_queue_count_through(queue, q->min_create_revision - 1) : 0;
    size_t end = q->max_create_revision != 0 ? wait_queue_count_through(queue, q->max_create_revision) : queue->count;
    *more = end > first + 1;
    if (end <= first) {
        return NULL;
    }
    if (q->sort_order == SORT_DESCEND) { /* the sort is stable, so the least key of the last revision comes first */
        first = wait_queue_count_through(queue, queue->waiters[end - 1].create_revision - 1);
    }
    return &queue->waiters[first];
}

static enum err append(void *context, struct kv *kv, struct scan_row *row, bool *go_on)
{
    UNUSED(kv);
    *go_on = wait_queue_append(context, row->pair.key, row->pair.create_revision);
    return OK;
}

enum err range_queue_build(struct kv *kv, struct key_range range, uint64_t keys)
{
    ASSERT(!range.single && !range.unbounded);
    struct wait_queue queue;
    if (keys < WAIT_QUEUE_KEYS_MIN || keys >= WAIT_QUEUE_ROWS_MAX ||
        !wait_queues_begin(&kv->wait_queues, range.start, range.end, &queue)) {
        return OK;
    }
    struct scan scan;
    uint64_t budget = WAIT_QUEUE_ROWS_MAX;
    scan_begin(&scan, range, UINT64_MAX);
    enum err error = scan_slice(&scan, kv, &budget, append, &queue);
    /* A transaction that is being applied may already have changed keys at the next revision. */
    int64_t since = MAX(kv->present, kv->revision) + 1;
    wait_queues_finish(&kv->wait_queues, &queue, error == OK && scan.done && !scan.stopped, since);
    scan_free(&scan);
    return error;
}
