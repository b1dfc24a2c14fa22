/* SPDX-License-Identifier: Apache-2.0 */
/* routes.c: see routes.h. */
#include "routes.h"

#include "node/groups/group_links.h"

uint32_t route_of_range(const struct partition_map *map, struct view key, struct view range_end)
{
    size_t first = 0;
    size_t last = 0;
    partition_map_span(map, key, range_end, &first, &last);
    return first == last ? map->items[first].group : ROUTE_MULTI;
}

/* ---- transactions --------------------------------------------------------------------------------- */

/* The group of the keys seen so far. */
struct common {
    const struct partition_map *map;
    bool any;
    uint32_t group;
};

static bool has_several_groups(void *context, struct view key, struct view range_end)
{
    struct common *c = context;
    uint32_t group = route_of_range(c->map, key, range_end);
    c->group = c->any && c->group != group ? ROUTE_MULTI : group;
    c->any = true;
    return c->group == ROUTE_MULTI;
}

static uint32_t route_of_txn(const struct partition_map *map, struct view body)
{
    struct common c = {.map = map, .group = GROUP_DEFAULT};
    struct txn_body *tree = NULL;
    if (txn_body_decode(body, &tree) != OK) {
        return GROUP_DEFAULT; /* the state machine refuses it */
    }
    (void)txn_body_any_keys(tree, has_several_groups, &c);
    mem_free(tree);
    return c.group;
}

/* ---- requests ------------------------------------------------------------------------------------- */

uint32_t route_of_command(const struct partition_map *map, const struct command *command)
{
    struct command inner;
    if (command->op == COMMAND_AT) {
        if (command_decode(command->inner, &inner) != OK) {
            return GROUP_DEFAULT;
        }
        command = &inner;
    }
    switch (command->op) {
    case COMMAND_PUT:
        return route_of_range(map, command->key, view_of(NULL, 0));
    case COMMAND_DELETE_RANGE:
        return route_of_range(map, command->key, command->range_end);
    case COMMAND_TXN:
        return route_of_txn(map, command->body);
    case COMMAND_COMPACT:      /* concerns the history of all keys */
    case COMMAND_LEASE_REVOKE: /* its keys may be anywhere */
    case COMMAND_TRANSFER:     /* from a client, it is a step of a load (multi_load.c) */
        return ROUTE_MULTI;
    case COMMAND_LEASE_GRANT:
    case COMMAND_LEASE_KEEPALIVE:
    case COMMAND_LEASE_EXPIRE:
    case COMMAND_CLOCK:
    case COMMAND_AT:
    case COMMAND_MAP:
    case COMMAND_BOUND:
    case COMMAND_LEADER:
    case COMMAND_TIME:
    case COMMAND_BACKUP:
    case COMMAND_AUTH:
    case COMMAND_CHECKED:
    case COMMAND_PREPARE: /* no client sends the following; the multi actor knows their group */
    case COMMAND_DECIDE:
    case COMMAND_FINISH:
    case COMMAND_RESOLVE:
    case COMMAND_DONE:
    case COMMAND_RECOVERY:
    case COMMAND_LEASE_JOIN:
    case COMMAND_LEASE_COUNT:
        break;
    }
    return GROUP_DEFAULT;
}

static uint32_t route_of_query(const struct partition_map *map, const struct query *query)
{
    switch (query->kind) {
    case QUERY_RANGE:
        return route_of_range(map, query->key, query->range_end);
    case QUERY_TXN:
        return route_of_txn(map, query->body);
    case QUERY_LEASE_TTL:
        return query->want_keys ? ROUTE_MULTI : GROUP_DEFAULT;
    case QUERY_TRANSFER:
    case QUERY_SIZES:
        return route_of_range(map, query->key, view_of(NULL, 0));
    case QUERY_LEASES:
    case QUERY_LEASE_RENEW:
    case QUERY_LEASE_SHARED:
    case QUERY_REVISION:
    case QUERY_TIMES:
    case QUERY_BACKUP_STATE:
        break;
    }
    return GROUP_DEFAULT;
}

/* ---- actors --------------------------------------------------------------------------------------- */

void routes_init(struct routes *r, const struct node_actors *links, struct actor *multi, bool expects_map)
{
    *r = (struct routes){.partitioned = expects_map && multi != NULL,
                         .groups = client_groups_new(0),
                         .first = group_actors_of(links),
                         .multi = {.group = ROUTE_MULTI, .raft = multi, .apply = multi, .watch = multi}};
    r->map = &r->groups->map;
}

void routes_free(struct routes *r)
{
    MSG_FREE(r->groups);
    r->map = NULL;
}

bool routes_update(struct routes *r, struct client_groups *groups)
{
    if (groups->map.version < r->map->version) {
        MSG_FREE(groups);
        return false;
    }
    size_t running =
        0; /* a request must not reach the actors of a group that has ended, if the message still lists them */
    for (size_t i = 0; i < groups->count; i++) {
        if (!partition_map_has_ended(&groups->map, groups->items[i].group)) {
            groups->items[running++] = groups->items[i];
        }
    }
    groups->count = running;
    MSG_FREE(r->groups);
    r->groups = groups;
    r->map = &groups->map;
    r->awaits_backup = false;
    for (size_t i = 0; i < r->map->count; i++) {
        r->awaits_backup = r->awaits_backup || r->map->items[i].awaited_revision != 0;
    }
    r->partitioned = r->partitioned || (routes_have_map(r) && r->multi.raft != NULL);
    return true;
}

const struct group_actors *routes_find(const struct routes *r, uint32_t group)
{
    if (!r->partitioned) {
        return &r->first;
    }
    return group == ROUTE_MULTI ? &r->multi : client_groups_find(r->groups, group);
}

/* While the map is awaited, requests for group 0 wait too. Once the node serves, that takes only a moment. */
const struct group_actors *routes_for_command(const struct routes *r, struct view command)
{
    if (!r->partitioned || !routes_have_map(r)) {
        return r->partitioned ? NULL : &r->first;
    }
    struct command decoded;
    enum err error = command_decode(command, &decoded);
    ASSERT(error == OK); /* this node has encoded it */
    return routes_find(r, route_of_command(r->map, &decoded));
}

const struct group_actors *routes_for_query(const struct routes *r, const struct query *query)
{
    if (!r->partitioned || !routes_have_map(r)) {
        /* This is the read of a liveness probe. An empty node has no map until it has joined and caught up. */
        bool needs_no_map = query->kind == QUERY_REVISION && query->serializable;
        return r->partitioned && !needs_no_map ? NULL : &r->first;
    }
    return routes_find(r, route_of_query(r->map, query));
}
