/* SPDX-License-Identifier: Apache-2.0 */
/*
 * range_sort.h: a merge sort that can pause, so that sorting a large answer does not delay the application of entries.
 * It is stable: equal pairs stay in key order.
 */
#ifndef HOLDFAST_KV_RANGE_SORT_H
#define HOLDFAST_KV_RANGE_SORT_H

#include "command.h"

struct range_sort {
    struct key_value *from; /* the caller's array or `spare`: the one that holds the newest round */
    struct key_value *to;
    size_t count;
    enum sort_target target;
    bool descending;
    size_t width;            /* length of sorted runs in `from` */
    size_t run;              /* start of the two runs that are being merged */
    size_t left, right, at;  /* next item of the left run, next of the right run, next place in `to` */
    struct key_value *pairs; /* the caller's array */
    struct key_value *spare; /* owned */
};

/* pairs: sorted in place when range_sort_step returns true; borrowed until range_sort_free. */
void range_sort_begin(struct range_sort *s, struct key_value *pairs, size_t count, enum sort_target target,
                      bool descending);
/* Moves at most *budget pairs and subtracts them from it. True: sorted. */
bool range_sort_step(struct range_sort *s, uint64_t *budget);
void range_sort_free(struct range_sort *s);

/* Whether a is strictly before b in the order of the query. */
bool range_sort_is_before(const struct query *q, const struct key_value *a, const struct key_value *b);

#endif
