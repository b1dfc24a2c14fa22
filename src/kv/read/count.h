/* SPDX-License-Identifier: Apache-2.0 */
/*
 * count.h: counts the live keys of a range at one revision, in slices. It uses the counts in key_counts.h, reads the
 * keys of the other parts, and adds their counts to the index. A bookmark (bookmarks.h) saves that work for the keys
 * behind it.
 *
 * Invariants
 *  1. The count is that of `revision`, also if entries are applied between two slices.
 *  2. No scan of kv.db is open between slices.
 *  3. After ERR_COLD the next slice continues with the key that failed.
 */
#ifndef HOLDFAST_KV_COUNT_H
#define HOLDFAST_KV_COUNT_H

#include "kv/state.h"

/* A count that the index serves looks only at the parts in which its range begins and ends. A longer one leaves a
 * bookmark. */
#define COUNT_CHEAP_ROWS_MAX (UINT64_C(2) * KEY_COUNTS_PART_MAX)

struct count_run {
    struct key_range range; /* not a single key */
    int64_t revision;
    struct bytes from;
    struct buffer at;   /* the keys before this one are counted */
    struct bytes until; /* the keys from this one on need no count; empty: there is no such key */
    uint64_t passed;    /* the live keys of the range before `from` */
    uint64_t rows;      /* that were looked at */
    uint64_t dead_rows; /* those of deleted keys among them */
    uint64_t key_rows;  /* one for each SCAN_ROW_BYTES of their keys */
    uint64_t live;      /* the result, when it is done */
    bool begun, has_bookmark;
    bool done;
};

/*
 * Starts to count from `from` to the end of the range.
 *
 * range   its views are borrowed until count_free
 * from    copied
 * passed  the number of live keys of the range before `from`
 */
void count_begin(struct count_run *c, struct key_range range, struct view from, uint64_t passed, int64_t revision);
/* Reads at most *budget rows and subtracts them from it. `done` is set at the end. An error is the disk's. */
MUST_USE enum err count_slice(struct count_run *c, struct kv *kv, uint64_t *budget);
void count_free(struct count_run *c);

#endif
