/* SPDX-License-Identifier: Apache-2.0 */
/*
 * look_ahead.h: tries the lookups that a query or an entry will make next, only to find their uncached pages. The disk
 * can then read these pages in parallel.
 *
 * The reader must not be set to MISS_WAITS. Results and errors are discarded, because the real lookup follows. So
 * nothing here affects the state or any response.
 */
#ifndef HOLDFAST_KV_LOOK_AHEAD_H
#define HOLDFAST_KV_LOOK_AHEAD_H

#include "scan.h"

/* The next keys_max keys of a scan. values_of: also the values that pass this query's filter; NULL: none. */
void look_ahead_scan(struct kv *kv, const struct scan *from, const struct query *values_of, uint64_t keys_max);
/* The newest state of the first keys_max keys of a range. */
void look_ahead_range(struct kv *kv, struct key_range range, bool values, uint64_t keys_max);
/* The values of the first of these keys, which are live as of the change at_most. */
void look_ahead_pairs(struct kv *kv, const struct key_value *pairs, size_t count, uint64_t at_most);
/* The compares and operations of a decoded transaction. */
void look_ahead_txn(struct kv *kv, const struct txn_body *body, bool want_result);

/* For a loop that waits for the disk (MISS_WAITS): call it before looking up keys[at]. */
void look_ahead_keys(struct kv *kv, const struct view *keys, size_t count, size_t at);

#endif
