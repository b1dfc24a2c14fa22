/* SPDX-License-Identifier: Apache-2.0 */
/*
 * group_recovery.h: the steps of a recovery in the state machine; see include/recovery.h.
 *
 * A group goes back by writing the old values again, in slices at new revisions. Deleting the later rows instead would
 * need a second way to change kv.db. No client sees the states in between: the group is closed meanwhile, each slice
 * cancels its watchers, and the last step compacts its history.
 *
 * Invariants
 *  1. While the group is closed, its keys change only by these steps, or by the FINISH of an earlier PREPARE.
 *  2. A group is not opened before it has gone back all the way.
 */
#ifndef HOLDFAST_KV_GROUP_RECOVERY_H
#define HOLDFAST_KV_GROUP_RECOVERY_H

#include "kv/state.h"

/* Applies COMMAND_RECOVERY. Returns OK or a fatal store error. */
MUST_USE enum err group_recovery_apply(struct kv *kv, const struct command *c, struct result *result,
                                       enum err *refusal);
/* Whether clients are kept from the group's keys. Group 0 goes on with its other duties. */
bool group_recovery_is_closed(const struct kv *kv);
/* Whether the operation is refused with ERR_PARTITION_DOWN. A DECIDE is not, because it may be a repetition. */
bool group_recovery_blocks(const struct kv *kv, enum command_op op);
/* Whether the group may decide this undecided commit: OK, ERR_PARTITION_DOWN or ERR_ABORTED. */
enum err group_recovery_may_decide(const struct kv *kv, uint64_t commit_id);
/* Reads the state from the system rows, which are loaded. ERR_CORRUPT. */
MUST_USE enum err group_recovery_load(struct kv *kv);

#endif
