/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay_actor.h: the relay lets a node serve keys of which it has no replica. For the node's clients it stands in for
 * the actors of such a group. It sends their messages to the relay of a node with a replica, the *server*, which is one
 * more client there. The relay also decides which actors the clients use for each group.
 *
 * The relay carries the messages of actors and not whole calls, because a call may touch groups that no single node
 * has. So the node that took a call still checks its rights and limits, and joins the answers of the groups.
 *
 * In    from groups: CLIENT_GROUPS with the replicas of this node
 *       from the batcher: RAFT_REPORTS, RAFT_PEER_UP, RAFT_PEER_DOWN, RAFT_RECEIVED
 *       from client actors and multi: what they send to a group
 *       from the groups of this node: what they send to a client
 * Out   to client actors and multi: CLIENT_GROUPS with all groups, and the answers of servers
 *       to the batcher: PEER_SEND
 *
 * Read relay_state.h first.
 */
#ifndef HOLDFAST_RELAY_ACTOR_H
#define HOLDFAST_RELAY_ACTOR_H

#include "config.h"
#include "node/node_actors.h"

struct relay_actor_settings {
    size_t client_index;
    const struct config *config;                        /* borrowed for the call */
    struct peer_hello hello;                            /* this node's */
    size_t (*pair_bytes)(const struct key_value *pair); /* for struct kv_parts, as the client actors set it */
    const struct node_actors *actors;
};
struct actor *relay_actor_create(const struct relay_actor_settings *settings);

#endif
