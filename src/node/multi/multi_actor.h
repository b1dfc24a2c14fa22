/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_actor.h: the multi actor serves the requests of clients that concern several groups of a partitioned cluster.
 *
 * In    from clients: RAFT_READ, APPLY_READ, APPLY_READ_ON, RAFT_PROPOSE, WATCH_...: the messages that a client actor
 *       would send to the actors of one group from the groups' actors: CLIENT_REPLY, CLIENT_WATCH ...: for the groups,
 *       the multi actor is one more client from groups: CLIENT_GROUPS
 * Out   to clients: CLIENT_REPLY, CLIENT_WATCH ..., as the actors of a group would send
 *       to the groups' actors: the requests for each group
 *
 * Read multi_state.h first: it lists the files.
 */
#ifndef HOLDFAST_MULTI_ACTOR_H
#define HOLDFAST_MULTI_ACTOR_H

#include "config.h"
#include "node/node_actors.h"

/* client_index: its place in actors->clients. config: copied. jump_revision: the node has raised the revision to this
 * one at its start (revision_jump.h), but has not applied that entry yet; 0: it has not. */
struct actor *multi_actor_create(size_t client_index, const struct config *config, int64_t jump_revision,
                                 const struct node_actors *actors);

/* ---- for tests and the simulator ----------------------------------------------------------------------- */

struct multi_metrics {
    size_t reads;  /* ranges that are not answered completely */
    size_t steps;  /* questions to groups without a reply */
    size_t hashes; /* requests for a hash that are not answered yet */
    size_t streams, watchers;
    size_t parts;        /* watchers that this actor has created in the groups */
    uint64_t held_bytes; /* events that wait for other groups */
};

/* self: the actor's private struct. */
void multi_actor_metrics(const void *self, struct multi_metrics *out);

#endif
