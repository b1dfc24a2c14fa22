/* SPDX-License-Identifier: Apache-2.0 */
/*
 * routes.h: which Raft group a request belongs to, and which actors serve that group on this node. An actor that sends
 * requests has its own struct routes, and gives it each CLIENT_GROUPS.
 *
 * In a cluster without partitions every route leads to group 0. With partitions, a request whose keys are in several
 * groups goes to the multi actor, and a request about something other than keys goes to group 0. If this node has no
 * replica of a group, the relay stands in for the group's actors.
 */
#ifndef HOLDFAST_NODE_ROUTES_H
#define HOLDFAST_NODE_ROUTES_H

#include "node/node_actors.h"

#define ROUTE_MULTI UINT32_MAX /* in place of a group: several groups, so the multi actor */

struct routes {
    bool partitioned;                /* the cluster has a map of partitions; it may not have reached this actor yet */
    bool awaits_backup;              /* a partition of the map has an awaited_revision */
    const struct partition_map *map; /* the newest one; version and count 0: none */
    struct client_groups *groups;    /* owned; it has `map`, and the actors of the groups that have not ended */
    struct group_actors first;       /* group 0 */
    struct group_actors multi;       /* its actors are NULL in tests without a multi actor */
};

/* multi: the multi actor, or NULL. expects_map: the cluster is known to have partitions. */
void routes_init(struct routes *r, const struct node_actors *links, struct actor *multi, bool expects_map);
void routes_free(struct routes *r);
/* Takes CLIENT_GROUPS, which moves. False: its map is older than the present one, and nothing has changed. */
bool routes_update(struct routes *r, struct client_groups *groups);

static inline bool routes_have_map(const struct routes *r)
{
    return r->map->count > 0;
}

/* The cluster has partitions, but their map has not come yet. The map passes through other threads on its way here, so
 * the client port may open before it arrives. */
static inline bool routes_await_map(const struct routes *r)
{
    return r->partitioned && !routes_have_map(r);
}

/*
 * The actors of a group or of ROUTE_MULTI, valid until the next routes_update.
 * NULL: the group has ended, or this actor has not heard of it yet.
 */
const struct group_actors *routes_find(const struct routes *r, uint32_t group);
/* As routes_find, for the group of an encoded command or of a query. NULL also while routes_await_map, except for a
 * serializable QUERY_REVISION. */
const struct group_actors *routes_for_command(const struct routes *r, struct view command);
const struct group_actors *routes_for_query(const struct routes *r, const struct query *query);

/* The number of a group, or ROUTE_MULTI. The map must have partitions. */
uint32_t route_of_range(const struct partition_map *map, struct view key, struct view range_end);
uint32_t route_of_command(const struct partition_map *map, const struct command *command);

#endif
