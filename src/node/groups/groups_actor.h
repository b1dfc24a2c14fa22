/* SPDX-License-Identifier: Apache-2.0 */
/*
 * groups_actor.h: the groups actor opens and starts this node's replicas of data groups, and ends and
 * deletes those that it no longer needs. It tells the shared actors about them. Without partitions it gets no message.
 *
 * In    from apply of group 0: GROUPS_MAP, the partitions of the cluster and their groups
 *       from raft of group 0: GROUPS_IDENTITY, the identity of this node
 *       from log: GROUPS_FOUND, GROUPS_OPENED, GROUPS_LOG_READY
 *       from the actors of a replica: GROUPS_LEFT, GROUPS_REPAIRED, GROUPS_RETIRED
 * Out   to log: LOG_FIND_GROUP, LOG_OPEN_GROUP, LOG_GROUP, LOG_DROP_GROUP
 *       to raft of group 0 and space: a replica runs here, or has ended
 *       to the other raft actors: RAFT_PLACEMENT
 *       to relay and batcher: CLIENT_GROUPS
 *
 * Only the map makes a group begin, never a message of another node. So an old message cannot bring back a group that
 * no longer exists.
 */
#ifndef HOLDFAST_GROUPS_ACTOR_H
#define HOLDFAST_GROUPS_ACTOR_H

#include "actor/limits.h"
#include "config.h"
#include "file_budget.h"
#include "group_links.h"
#include "retired.h"

struct groups_actor_settings {
    const struct config *config; /* borrowed for the call */
    uint64_t seed;               /* for election timeouts and ids */
    struct peer_hello hello;     /* this node's */
    /* The actors of group 0. */
    const struct node_actors *actors;
    /*
     * The caller's table of all groups of this node, which it needs to stop them. It begins with group 0. Only the
     * groups actor uses it from its start until it has stopped. Afterwards the caller stops and destroys the actors in
     * it, and then the groups actor, which owns their struct node_actors.
     */
    struct group_links *running;
    struct retired *retired; /* the caller owns it too, and destroys it after the groups actor has stopped */
    struct file_budget files;
    struct limits limits;    /* the limits whose sum the actor logs; if they have no lines, it logs nothing */
    bool unbounded;          /* for the simulator: a new group serves any key */
    bool accept_damaged_log; /* the only voter of a group goes on although it has lost entries */
};
struct actor *groups_actor_create(const struct groups_actor_settings *settings);

#endif
