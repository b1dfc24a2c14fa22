/* SPDX-License-Identifier: Apache-2.0 */
/*
 * users.h: users and roles in the state machine (auth.h). They are system rows of group 0.
 *
 * The node that takes a write checks the rights, and names the revision of the users and roles that it used
 * (COMMAND_CHECKED). The state machine refuses the write if a right was taken away since then.
 */
#ifndef HOLDFAST_KV_USERS_H
#define HOLDFAST_KV_USERS_H

#include "auth.h"

struct kv;

/* Carries out COMMAND_AUTH, and returns its refusal. */
MUST_USE enum err users_apply(struct kv *kv, struct view change);
/* Raises the revision of users and roles, so that no token from a lost future counts for a later user or password. */
MUST_USE enum err users_jump(struct kv *kv, uint64_t now_ms);
/* For a client's command. checked_revision 0: its node thought that authentication is off. OK or ERR_RIGHTS_CHANGED. */
MUST_USE enum err users_refusal(const struct kv *kv, enum command_op op, uint64_t checked_revision);
/* Reads them from the system rows. ERR_CORRUPT. */
MUST_USE enum err users_load(struct kv *kv);

#endif
