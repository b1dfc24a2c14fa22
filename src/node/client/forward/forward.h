/* SPDX-License-Identifier: Apache-2.0 */
/*
 * forward.h: lets a client call a method at any member through the one node that it reaches. The *entry* has the
 * client's call. It checks the user's rights, and sends the request over its connection to the *target*. The target
 * runs the method's own ops in an internal call, and sends their answer back. The entry may be the target itself.
 *
 *   forward_entry.c    AskMember, TellMember and WatchMembers
 *   forward_target.c   runs a call for another member
 *
 * cluster/duty_calls.c carries the messages (struct forwarded_call). Their content is
 *
 *   of a call      the method's path and the request, each with its size, and then the caller (access_write_caller)
 *   of an answer   u8 code of gRPC, and then the response or the text of the error
 *
 * A client often reaches only one address, such as that of a load balancer. Tokens and passwords do not travel: the
 * target checks the rights again only if it has newer users and roles. There is no call that returns the facts of all
 * members at once, because it would be as slow as the slowest member. Clients still dial those members themselves that
 * the entry cannot reach.
 *
 * Invariants
 *  1. A call is sent once. If it or its answer is lost, AskMember and TellMember end at their deadline.
 *  2. A client's call waits for at most one answer of each member.
 *  3. The target runs only the methods of api/rpc/rpc_forward.h, and one round of WatchStatus.
 */
#ifndef HOLDFAST_CLIENT_FORWARD_H
#define HOLDFAST_CLIENT_FORWARD_H

#include "node/client/call/call_ops.h"

#define FORWARD_TEXT_MAX 255 /* of an error */

/* CLIENT_FORWARDED_CALL with a call, and with an answer; borrowed. */
void forward_take_call(struct client_actor *a, const struct forwarded_call *m);
void forward_take_answer(struct client_actor *a, const struct forwarded_call *m);

#endif
