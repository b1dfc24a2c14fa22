/* SPDX-License-Identifier: Apache-2.0 */
/* participant.h: two-phase commit in the state machine; see include/two_phase.h. */
#ifndef HOLDFAST_KV_PARTICIPANT_H
#define HOLDFAST_KV_PARTICIPANT_H

#include "two_phase.h"
#include "kv/state.h"

/* Applies PREPARE, DECIDE, FINISH, RESOLVE or DONE. Returns OK or a fatal store error. */
MUST_USE enum err participant_apply(struct kv *kv, const struct command *c, struct result *result, enum err *refusal);
/* Whether this group is prepared, so that the command is refused with ERR_PREPARED. */
bool participant_blocks(const struct kv *kv, enum command_op op);
/* Reads the state from the system rows, which are loaded. ERR_CORRUPT. */
MUST_USE enum err participant_load(struct kv *kv);

#endif
