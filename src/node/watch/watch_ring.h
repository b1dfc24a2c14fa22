/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_ring.h: the newest changes in memory, in the blocks that apply has sent. It holds the changes that kv.db does
 * not have yet, and more up to a limit. So a watcher that lags a little needs no disk.
 *
 * Invariants
 *  1. It holds all changes of the revisions floor + 1 to revision, in order. Only deletions that were not recorded are
 *     missing; the newest of them has the revision `gap`. All changes of a revision are in one block. In a cluster with
 *     partitions, some revisions have no changes here.
 *  2. Old blocks are removed only when kv.db holds their changes and the ring has more than bytes_max.
 */
#ifndef HOLDFAST_WATCH_RING_H
#define HOLDFAST_WATCH_RING_H

#include "watch.h"

struct watch_ring {
    struct event_block *blocks; /* a queue; none is empty */
    size_t first, count, capacity;
    int64_t floor, revision;
    int64_t gap; /* 0: nothing is missing; may be below the floor */
    uint64_t bytes, bytes_max;
};

/* Where a change is. */
struct ring_place {
    size_t block; /* counted from the oldest block */
    size_t index;
};

/* Forget everything and begin after this revision. */
void watch_ring_start(struct watch_ring *r, int64_t floor);
/* Add the changes up to `revision`. *events moves in; it may be empty. */
void watch_ring_push(struct watch_ring *r, struct event_block *events, int64_t revision);
/* Note that changes up to this revision, which is the newest, were not recorded. */
void watch_ring_skip(struct watch_ring *r, int64_t revision);
/* Changes up to this revision are read from kv.db, later ones from the ring. */
int64_t watch_ring_seam(const struct watch_ring *r);
/* Remove old blocks beyond bytes_max. kv.db holds everything up to committed_revision. */
void watch_ring_trim(struct watch_ring *r, int64_t committed_revision);
void watch_ring_free(struct watch_ring *r);

/* The block at this place, borrowed until the next push or trim. NULL: after the last. */
const struct event_block *watch_ring_block(const struct watch_ring *r, size_t block);
/* The first change at or after `change`; block == count: there is none. */
struct ring_place watch_ring_seek(const struct watch_ring *r, uint64_t change);
/* Find exactly this change. False: the ring does not have it. */
bool watch_ring_find(const struct watch_ring *r, uint64_t change, struct ring_place *out);
void watch_ring_check(const struct watch_ring *r);

#endif
