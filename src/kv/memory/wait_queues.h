/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wait_queues.h: indexes the keys of contended locks and elections by their create revision.
 *
 * Each waiter asks for the oldest key of the lock's prefix, and for its own predecessor. Without an index, both
 * requests read the whole prefix, so the total cost grows with the square of the number of waiters. read/range_queue.c
 * builds a queue when such a request has read many keys, and writes keep it up to date. It changes the cost of a read,
 * never its result, and may be dropped at any time.
 */
#ifndef HOLDFAST_KV_WAIT_QUEUES_H
#define HOLDFAST_KV_WAIT_QUEUES_H

#include "kv.h"

#if defined(HOLDFAST_SMALL_BOUNDS) || defined(HOLDFAST_CHECK_SLOW)
#define WAIT_QUEUE_KEYS_MIN 2 /* tests have few keys */
#else
#define WAIT_QUEUE_KEYS_MIN 64 /* a shorter range is simply read */
#endif
#define WAIT_QUEUE_ROWS_MAX 32768 /* read at once to build a queue, including deleted keys */
#define WAIT_QUEUES_MAX     8

struct waiter {
    int64_t create_revision;
    struct bytes key;
};

/* Invariant: `waiters` are the live keys of [start, end) at every revision from `since` on, ordered by create revision
 * and then by key. */
struct wait_queue {
    struct bytes start, end;
    int64_t since;
    struct waiter *waiters;
    size_t count, capacity;
    size_t key_bytes;
};

/* A zeroed struct has no queues. Invariant: together they take at most KV_WAIT_QUEUES_BYTES_MAX. */
struct wait_queues {
    struct wait_queue items[WAIT_QUEUES_MAX]; /* the oldest first */
    size_t count;
    unsigned backoff; /* this many requests build no queue, because building the last one did not pay */
};

/* The queue of exactly this range, or NULL. Borrowed until the next change. */
const struct wait_queue *wait_queues_find(const struct wait_queues *all, struct view start, struct view end);
/* The number of waiters that were created at or before this revision. */
size_t wait_queue_count_through(const struct wait_queue *q, int64_t revision);

/* Begins to build a queue in *out, and copies the bounds. False: not this time. */
bool wait_queues_begin(struct wait_queues *all, struct view start, struct view end, struct wait_queue *out);
/* Adds a copy of a key to a queue that is being built, in any order. False: the queue has become too large. */
bool wait_queue_append(struct wait_queue *q, struct view key, int64_t create_revision);
/* The queue moves, and is dropped unless it is complete. No key was created or deleted after `since`. */
void wait_queues_finish(struct wait_queues *all, struct wait_queue *q, bool is_complete, int64_t since);

void wait_queues_on_create(struct wait_queues *all, struct view key, int64_t revision);
void wait_queues_on_delete(struct wait_queues *all, struct view key, int64_t create_revision, int64_t revision);
/* Frees all queues. Call it when keys come or go in any other way. */
void wait_queues_clear(struct wait_queues *all);

/* Asserts the invariants that need no read. */
void wait_queues_check(const struct wait_queues *all);

#endif
