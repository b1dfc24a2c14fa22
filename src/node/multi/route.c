/* SPDX-License-Identifier: Apache-2.0 */
/* route.c: see route.h. */
#include "route.h"

#include "node/message.h"

#include "command/txn_walk.h"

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

static void common_add(struct common *c, struct view key, struct view range_end)
{
    uint32_t group = route_of_range(c->map, key, range_end);
    c->group = c->any && c->group != group ? ROUTE_MULTI : group;
    c->any = true;
}

static void add_compares(struct common *c, const struct txn_body *body)
{
    for (size_t i = 0; i < body->compare_count; i++) {
        common_add(c, body->compares[i].key, body->compares[i].range_end);
    }
}

static void add_op(struct common *c, const struct txn_op *op)
{
    switch (op->kind) {
    case TXN_RANGE:
        common_add(c, op->range.key, op->range.range_end);
        break;
    case TXN_PUT:
        common_add(c, op->key, view_of(NULL, 0));
        break;
    case TXN_DELETE_RANGE:
        common_add(c, op->key, op->range_end);
        break;
    case TXN_TXN:
        add_compares(c, op->txn);
        break;
    case TXN_NONE:
        break;
    }
}

uint32_t route_of_txn(const struct partition_map *map, struct view body)
{
    struct common c = {.map = map, .group = GROUP_DEFAULT};
    struct txn_body *tree = NULL;
    if (txn_body_decode(body, &tree) != OK) {
        return GROUP_DEFAULT; /* the state machine refuses it */
    }
    struct txn_walk walk;
    const struct txn_op *op = NULL;
    add_compares(&c, tree);
    txn_walk_begin(&walk, tree);
    while (c.group != ROUTE_MULTI && (op = txn_walk_next(&walk)) != NULL) {
        add_op(&c, op);
    }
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
        return ROUTE_MULTI;
    case COMMAND_LEASE_GRANT:

    case COMMAND_LEASE_KEEPALIVE:
    case COMMAND_LEASE_EXPIRE:
    case COMMAND_CLOCK:
    case COMMAND_AT:
    case COMMAND_MAP:
    case COMMAND_BOUND:
    case COMMAND_LEADER:
    case COMMAND_PREPARE: /* no client sends these; their coordinator knows the group */
    case COMMAND_DECIDE:
    case COMMAND_FINISH:
    case COMMAND_RESOLVE:
    case COMMAND_TRANSFER:
    case COMMAND_LEASE_JOIN:
    case COMMAND_LEASE_COUNT:
    case COMMAND_DONE:
    case COMMAND_AUTH:
    case COMMAND_CHECKED:
        break;
    }
    return GROUP_DEFAULT;
}

uint32_t route_of_query(const struct partition_map *map, const struct query *query)
{
    switch (query->kind) {
    case QUERY_RANGE:
        return route_of_range(map, query->key, query->range_end);
    case QUERY_TXN:
        return route_of_txn(map, query->body);
    case QUERY_LEASE_TTL:
        return query->want_keys ? ROUTE_MULTI : GROUP_DEFAULT;
    case QUERY_TRANSFER:
        return route_of_range(map, query->key, view_of(NULL, 0));
    case QUERY_LEASES:
    case QUERY_REVISION:
        break;
    }
    return GROUP_DEFAULT;
}
