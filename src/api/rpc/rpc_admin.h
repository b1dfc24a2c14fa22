/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_admin.h: the remaining methods of etcd's Maintenance service: Alarm, MoveLeader, Downgrade.
 * Decodes requests and encodes responses; pure functions.
 *
 * holdfast raises and ends its only alarm by itself (rpc_damage.h), and has no downgrades. A request that would start
 * one of them is refused with an explanation.
 */
#ifndef HOLDFAST_API_RPC_ADMIN_H
#define HOLDFAST_API_RPC_ADMIN_H

#include "base.h"
#include "membership.h"
#include "rpc_error.h"
#include "rpc_kv.h"

/*
 * Each decodes a request and checks what can be checked without the store.
 *
 *   error  out: {0, ""}, or the error for the client
 *
 * False: the request is refused or malformed, and *error says why.
 */

/* Alarm. *lists: answer with the alarms; otherwise with none, because none has changed. */
MUST_USE bool rpc_alarm_decode(struct view in, bool *lists, struct rpc_error *error);
/* Whether the Alarm request would raise or disarm an alarm. */
bool rpc_alarm_changes(struct view in);
/* Downgrade: true for `cancel`, which has nothing to cancel. Answer with the current version. */
MUST_USE bool rpc_downgrade_decode(struct view in, struct rpc_error *error);
size_t rpc_downgrade_size(const struct response_header *header);
void rpc_downgrade_write(const struct response_header *header, uint8_t *out);
MUST_USE bool rpc_move_leader_decode(struct view in, uint64_t *target, struct rpc_error *error);

/* The checks of MoveLeader before anything is changed, in etcd's order. {0, ""}: `target` may lead. self, leader:
 * member ids; leader 0: unknown. */
struct rpc_error rpc_move_leader_check(uint64_t target, uint64_t self, uint64_t leader,
                                       const struct configuration *configuration);

#endif
