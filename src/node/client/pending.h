/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pending.h: finds the call that waits under a number. A hash table with open addressing and linear probing. The
 * numbers come from a counter. The hash spreads them, because taking a call visits all slots up to the next empty one.
 *
 * Invariants
 *  1. At most half of the slots are used.
 *  2. No slot between the home slot of an id and its actual slot is empty.
 *  3. An id is never 0 and never used twice.
 */
#ifndef HOLDFAST_PENDING_H
#define HOLDFAST_PENDING_H

#include "base.h"

struct pending_slot {
    uint64_t id; /* 0: empty */
    void *call;
};

struct pending {
    struct pending_slot *slots;
    size_t count, capacity; /* capacity is a power of two, or 0 */
};

void pending_add(struct pending *p, uint64_t id, void *call);
/* The call; NULL if none waits under this id. */
void *pending_find(const struct pending *p, uint64_t id);
/* The same, and remove it. */
void *pending_take(struct pending *p, uint64_t id);
void pending_free(struct pending *p);
void pending_check(const struct pending *p);

#endif
