/* SPDX-License-Identifier: Apache-2.0 */
/*
 * discovery_actor.h: the discovery actor looks up the records of `discovery_dns` or `discovery_srv` while raft needs
 * them.
 *
 * In    from raft: DISCOVERY_WANTED, DISCOVERY_RELOAD
 * Out   to raft: RAFT_SEEDS, the peer addresses that the records name, when they have changed or are wanted again
 */
#ifndef HOLDFAST_DISCOVERY_ACTOR_H
#define HOLDFAST_DISCOVERY_ACTOR_H

#include "node/node_actors.h"

struct discovery_actor_settings {
    const struct config *config; /* borrowed during the call */
    const char *name_servers;    /* as in struct peer_actor_settings */
    const struct node_actors *actors;
};
struct actor *discovery_actor_create(const struct discovery_actor_settings *settings);

#endif
