/* SPDX-License-Identifier: Apache-2.0 */
/*
 * deadlines.h: a binary heap of times, whose members are embedded in the objects that wait. Most requests are answered
 * long before their deadline, and most deadlines are later than all existing ones. So most members are added and
 * removed at the end of the heap, which is cheap. A zeroed heap is empty, and a zeroed deadline is in no heap.
 *
 * Invariants
 *  1. items[d->place - 1] == d for every member.
 *  2. No member is earlier than its parent.
 */
#ifndef HOLDFAST_DEADLINES_H
#define HOLDFAST_DEADLINES_H

#include "base.h"

struct deadline {
    uint64_t at_us;
    size_t place;                                    /* 0: not in a heap */
    void (*expired)(void *self, struct deadline *d); /* for deadlines_run */
};

struct deadlines {
    struct deadline **items;
    size_t count, capacity;
};

static inline bool deadline_is_set(const struct deadline *d)
{
    return d->place != 0;
}

/* Add a deadline, or change its time. */
void deadlines_set(struct deadlines *heap, struct deadline *d, uint64_t at_us);
/* Remove it. Does nothing if it is not in the heap. */
void deadlines_clear(struct deadlines *heap, struct deadline *d);
/* The earliest deadline; NULL if there is none. */
struct deadline *deadlines_first(const struct deadlines *heap);
/* Remove each deadline up to now_us, the earliest first, and call its `expired` with `self`. That function may change
 * the heap. */
void deadlines_run(struct deadlines *heap, void *self, uint64_t now_us);
/* Frees the heap's own memory. The heap must be empty. */
void deadlines_free(struct deadlines *heap);
void deadlines_check(const struct deadlines *heap);

#endif
