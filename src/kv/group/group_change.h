/* SPDX-License-Identifier: Apache-2.0 */
/* group_change.h: changes over several groups in the state machine; see include/change.h. */
#ifndef HOLDFAST_KV_GROUP_CHANGE_H
#define HOLDFAST_KV_GROUP_CHANGE_H

#include "change.h"
#include "kv/state.h"

/* Applies TAKE, DECIDE, OUTCOME, ASK or DONE. Returns OK or a fatal store error. */
MUST_USE enum err change_apply(struct kv *kv, const struct command *c, struct result *result, enum err *refusal);
/* Whether a change holds this group, so that the command is refused with ERR_TAKEN. */
bool change_blocks(const struct kv *kv, enum command_op op);
/* Reads the state from the system rows, which are loaded. ERR_CORRUPT. */
MUST_USE enum err change_load(struct kv *kv);

#endif
