/* SPDX-License-Identifier: Apache-2.0 */
/*
 * answers.h: sends an answer to the actor that made a request. The request's id names that actor (REQUEST_ID). An
 * answer is dropped if the id is 0, or names no actor of this node.
 */
#ifndef HOLDFAST_NODE_ANSWERS_H
#define HOLDFAST_NODE_ANSWERS_H

#include "answer_limits.h"
#include "node/node_actors.h"

/* id: of the request, or the number of a call. The message moves. */
void answer_send(const struct node_actors *links, uint64_t id, struct msg *m);
/* The result moves. charged: its bytes that were taken from links->answer_bytes; freeing the answer returns them. */
void answer_result(const struct node_actors *links, uint64_t id, struct result **result, uint64_t charged);
/* CLIENT_REPLY without a result. Only the answer to SNAPSHOT_FILL may have the error OK. */
/* As answer_result, for a write. A large result is charged if there are credits, and sent in any case. */
void answer_write(const struct node_actors *links, uint64_t id, struct result **result);
void answer_error(const struct node_actors *links, uint64_t id, enum err error);
/* The multi actor's form of ERR_PARTITION_DOWN, which names the group. */
void answer_down(const struct node_actors *links, uint64_t id, uint32_t group);
/* Sends CLIENT_READ_IS_LONG: the read takes long, and has no timeout any more. */
void answer_is_long(const struct node_actors *links, uint64_t id);
/* A CLIENT_SNAPSHOT, for answer_send. */
struct client_snapshot *answer_snapshot_new(uint64_t number, enum err error);

#endif
