/* SPDX-License-Identifier: Apache-2.0 */
/*
 * group_transfer.h: the steps of a split or merge in the state machine; see include/transfer.h. group_transfer.c
 * applies them, and group_transfer_read.c answers the queries.
 *
 * Invariants
 *  1. Neither group compacts during a *transfer*, which moves keys from a source group to a target. Otherwise the
 *     source could remove a deletion before the target has it.
 *  2. Imported rows go to kv.db without the overlay. No entry is applied between the last of them and its flush.
 *  3. A group's range does not change while it is prepared for a two-phase commit, because FINISH needs its keys.
 */
#ifndef HOLDFAST_KV_GROUP_TRANSFER_H
#define HOLDFAST_KV_GROUP_TRANSFER_H

#include "kv/state.h"

/* Both return OK or a fatal store error. They refuse with ERR_ABORTED if a later transfer has begun. */
MUST_USE enum err group_transfer_apply(struct kv *kv, struct view encoded, struct result *result, enum err *refusal);
MUST_USE enum err group_transfer_read(struct kv *kv, struct view encoded, struct result *result);
/*
 * Applies RECOVERY_FIT: completes or takes back a transfer, or gives up keys whose transfer this replica has missed.
 * The served keys change at most once for each map_version, because that is how the other actors notice it. A second
 * change is refused with ERR_ABORTED.
 */
MUST_USE enum err group_transfer_fit(struct kv *kv, const struct recovery_step *wanted, uint64_t map_version,
                                     enum err *refusal);
/* Whether the group has all rows of the keys of its transfer, but does not serve them. */
bool group_transfer_holds_rows(const struct kv *kv);
/* The revision up to which the group has every change, also of those keys. */
int64_t group_transfer_horizon(const struct kv *kv);
/* If a transfer is under way, notes the compaction for its end and returns true. False: the caller compacts now. */
bool group_transfer_defers(struct kv *kv, int64_t compact_revision);
/* The revision of the newest compaction, which may still wait. */
int64_t group_transfer_compacted(const struct kv *kv);
/* Reads the state from the system rows, which are loaded. ERR_CORRUPT. */
MUST_USE enum err group_transfer_load(struct kv *kv);

/* Defined in read.c. It tells the running reads that a step removes rows of keys that the group does not serve. */
void kv_reads_note_drop(struct kv *kv);

#endif
