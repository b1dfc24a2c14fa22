/* SPDX-License-Identifier: Apache-2.0 */
/* wait_queues.c: see wait_queues.h. */
#include "wait_queues.h"

#include <stdlib.h>
#include <string.h>

#define KEY_OVERHEAD_BYTES 16 /* the allocator's header */
#define BACKOFF_REQUESTS   32

static int compare_with(const struct waiter *w, int64_t create_revision, struct view key)
{
    if (w->create_revision != create_revision) {
        return w->create_revision < create_revision ? -1 : 1;
    }
    return view_compare(bytes_view(&w->key), key);
}

static int compare_waiters(const void *a, const void *b)
{
    const struct waiter *other = b;
    return compare_with(a, other->create_revision, bytes_view(&other->key));
}

/* The number of waiters before this one. */
static size_t position_of(const struct wait_queue *q, int64_t create_revision, struct view key)
{
    size_t low = 0;
    size_t high = q->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_with(&q->waiters[middle], create_revision, key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

size_t wait_queue_count_through(const struct wait_queue *q, int64_t revision)
{
    return revision == INT64_MAX ? q->count : position_of(q, revision + 1, view_of_text(""));
}

const struct wait_queue *wait_queues_find(const struct wait_queues *all, struct view start, struct view end)
{
    for (size_t i = 0; i < all->count; i++) {
        const struct wait_queue *q = &all->items[i];
        if (view_equal(bytes_view(&q->start), start) && view_equal(bytes_view(&q->end), end)) {
            return q;
        }
    }
    return NULL;
}

/* ---- dropping -------------------------------------------------------------------------------- */

static void queue_free(struct wait_queue *q)
{
    for (size_t i = 0; i < q->count; i++) {
        bytes_free(&q->waiters[i].key);
    }
    mem_free(q->waiters);
    bytes_free(&q->start);
    bytes_free(&q->end);
}

static void drop(struct wait_queues *all, size_t at)
{
    ASSERT(at < all->count);
    queue_free(&all->items[at]);
    all->count--;
    memmove(&all->items[at], &all->items[at + 1], (all->count - at) * sizeof(all->items[0]));
}

static size_t queue_bytes(const struct wait_queue *q)
{
    return q->key_bytes + q->capacity * sizeof(q->waiters[0]);
}

static size_t total_bytes(const struct wait_queues *all)
{
    size_t bytes = 0;
    for (size_t i = 0; i < all->count; i++) {
        bytes += queue_bytes(&all->items[i]);
    }
    return bytes;
}

/* Without the backoff, locks that do not all fit would evict each other with every request. */
static void evict(struct wait_queues *all, size_t count_max)
{
    while (all->count > count_max || total_bytes(all) > KV_WAIT_QUEUES_BYTES_MAX) {
        drop(all, 0);
        all->backoff = BACKOFF_REQUESTS;
    }
}

void wait_queues_clear(struct wait_queues *all)
{
    while (all->count > 0) {
        drop(all, all->count - 1);
    }
}

/* ---- building -------------------------------------------------------------------------------- */

static void insert(struct wait_queue *q, size_t at, struct view key, int64_t create_revision)
{
    ARRAY_RESERVE(q->waiters, q->capacity, q->count + 1);
    memmove(&q->waiters[at + 1], &q->waiters[at], (q->count - at) * sizeof(q->waiters[0]));
    q->waiters[at] = (struct waiter){.create_revision = create_revision, .key = bytes_copy(key)};
    q->count++;
    q->key_bytes += KEY_OVERHEAD_BYTES + key.size;
}

bool wait_queues_begin(struct wait_queues *all, struct view start, struct view end, struct wait_queue *out)
{
    if (wait_queues_find(all, start, end) != NULL) {
        return false;
    }
    if (all->backoff > 0) {
        all->backoff--;
        return false;
    }
    *out = (struct wait_queue){.start = bytes_copy(start), .end = bytes_copy(end), .key_bytes = start.size + end.size};
    return true;
}

bool wait_queue_append(struct wait_queue *q, struct view key, int64_t create_revision)
{
    insert(q, q->count, key, create_revision);
    return queue_bytes(q) <= KV_WAIT_QUEUES_BYTES_MAX;
}

void wait_queues_finish(struct wait_queues *all, struct wait_queue *q, bool is_complete, int64_t since)
{
    if (is_complete && q->count > 0) {
        qsort(q->waiters, q->count, sizeof(q->waiters[0]), compare_waiters);
        q->since = since;
        evict(all, WAIT_QUEUES_MAX - 1);
        all->items[all->count++] = *q;
        evict(all, WAIT_QUEUES_MAX);
    } else {
        queue_free(q);
        all->backoff = BACKOFF_REQUESTS;
    }
    *q = (struct wait_queue){0};
}

/* ---- changes --------------------------------------------------------------------------------- */

static bool covers(const struct wait_queue *q, struct view key)
{
    return view_compare(bytes_view(&q->start), key) <= 0 && view_compare(key, bytes_view(&q->end)) < 0;
}

void wait_queues_on_create(struct wait_queues *all, struct view key, int64_t revision)
{
    for (size_t i = 0; i < all->count; i++) {
        struct wait_queue *q = &all->items[i];
        if (covers(q, key)) {
            insert(q, position_of(q, revision, key), key, revision);
            q->since = MAX(q->since, revision);
        }
    }
    evict(all, WAIT_QUEUES_MAX);
}

void wait_queues_on_delete(struct wait_queues *all, struct view key, int64_t create_revision, int64_t revision)
{
    for (size_t i = all->count; i > 0; i--) {
        struct wait_queue *q = &all->items[i - 1];
        if (!covers(q, key)) {
            continue;
        }
        size_t at = position_of(q, create_revision, key);
        /* A corrupt page of kv.db can hide a key from the scan that built the queue. */
        bool is_missing = at == q->count || compare_with(&q->waiters[at], create_revision, key) != 0;
        if (is_missing || q->count == 1) {
            drop(all, i - 1);
            continue;
        }
        bytes_free(&q->waiters[at].key);
        q->count--;
        memmove(&q->waiters[at], &q->waiters[at + 1], (q->count - at) * sizeof(q->waiters[0]));
        q->key_bytes -= KEY_OVERHEAD_BYTES + key.size;
        q->since = MAX(q->since, revision);
    }
}

void wait_queues_check(const struct wait_queues *all)
{
    ASSERT(total_bytes(all) <= KV_WAIT_QUEUES_BYTES_MAX);
    for (size_t i = 0; i < all->count; i++) {
        const struct wait_queue *q = &all->items[i];
        ASSERT(q->count > 0);
        for (size_t at = 0; at < q->count; at++) {
            ASSERT(covers(q, bytes_view(&q->waiters[at].key)));
            ASSERT(at == 0 || compare_waiters(&q->waiters[at - 1], &q->waiters[at]) < 0);
        }
    }
}
