/* SPDX-License-Identifier: Apache-2.0 */
/*
 * change_list.h: changes that are added in any order and removed in ascending order. Additions are sorted in runs, and
 * removal merges the runs, so no call has to sort all of them.
 *
 * Invariants
 *  1. The items before `sorted` belong to runs, and each run ascends.
 *  2. `next` ascends, and no item of a run is less than its last change.
 */
#ifndef HOLDFAST_STORE_CHANGE_LIST_H
#define HOLDFAST_STORE_CHANGE_LIST_H

#include "extents.h"

struct change_run {
    size_t at, end; /* of items */
};

/* A zeroed struct is empty. */
struct change_list {
    uint64_t *items; /* removed ones keep their memory until change_list_clear */
    size_t count, capacity;
    size_t sorted;
    size_t removed_count;
    struct change_run *runs; /* a heap, ordered by the next item */
    size_t run_count, run_capacity;

    /* The least changes, which have left the runs so that their pages can be read together. */
    uint64_t next[EXTENTS_IN_FLIGHT];
    size_t next_at, next_count;
    uint64_t passed; /* the greatest change that has left the runs; 0: none */
};

/* The change must not be less than l->passed. Call change_list_sort before the next removal. */
void change_list_add(struct change_list *l, uint64_t change);
/* Sorts the changes that were added since the last call. */
void change_list_sort(struct change_list *l);
/* Refills l->next if it is used up. False: the list is empty. */
bool change_list_has_next(struct change_list *l);
/* Removes and returns the least change. Call change_list_has_next first. */
uint64_t change_list_remove(struct change_list *l);
/* Frees the memory, and leaves the list empty. */
void change_list_clear(struct change_list *l);

static inline size_t change_list_length(const struct change_list *l)
{
    return l->count - l->removed_count;
}

#endif
