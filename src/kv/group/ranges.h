/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ranges.h: the keys that this group serves, in a cluster with partitions. A request for other keys is refused with
 * ERR_MOVED, without any effect. Such a request comes from a node whose partition map is older or newer than the state
 * of this group.
 *
 * The check happens when an entry is applied or a read begins, never earlier. Otherwise a write could be accepted
 * before the group gives its keys away, and be applied after it.
 *
 * The ranges are in system rows (system.h). Without the row `ranges` the group serves all keys: the cluster has no
 * partitions.
 *
 *   name            value
 *   ranges          the version of the partition map with which the ranges have changed last
 *   range/FIRST     the first key after the range that begins with the key FIRST; empty: it goes to the end of the keys
 */
#ifndef HOLDFAST_KV_RANGES_H
#define HOLDFAST_KV_RANGES_H

#include "kv.h"

/* Zero-initialised serves all keys. */
struct ranges {
    uint64_t map_version;  /* 0: the group serves all keys, and changes them without a revision from the sequencer */
    bool none;             /* it has not got keys yet, or has given all of them away */
    struct bytes from, to; /* to empty: to the end of the keys */
};

/*
 * Whether this group serves all keys that the request names, as etcd encodes them. An empty key counts as served,
 * because it is invalid and any group can refuse it.
 */
bool ranges_have(const struct kv *kv, struct view key, struct view range_end);
/* Whether this group serves all keys in all branches of a transaction. */
bool ranges_have_txn(const struct kv *kv, const struct txn_body *body);
/* ERR_MOVED: the group does not serve the keys; or the command changes keys and has no revision from the sequencer,
 * because it was proposed before there was a map. The keys of a transaction are not looked at. */
enum err ranges_refusal(const struct kv *kv, const struct command *c);

/* The first partition map exists. From now on the group serves only the keys of this partition; NULL: none. */
void ranges_begin(struct kv *kv, const struct partition *p, uint64_t map_version);

/* From now on the group serves these keys. The views may point to its present bounds. */
void ranges_set(struct kv *kv, const struct kv_served *served);
/* Reads the struct from the system rows, which are loaded. ERR_CORRUPT. */
MUST_USE enum err ranges_load(struct kv *kv);
void ranges_free(struct kv *kv);

#endif
