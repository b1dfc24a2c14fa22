/* SPDX-License-Identifier: Apache-2.0 */
/* partition_restore.c: which writes a restored cluster rejects until it is replicated; see partition.h. */
#include "command.h"
#include "partition.h"

static bool awaits_replica(void *map, struct view key, struct view range_end)
{
    const struct partition_map *m = map;
    size_t first = 0, last = 0;
    partition_map_span(m, key, range_end, &first, &last);
    for (size_t i = first; i <= last; i++) {
        if (m->items[i].awaits_replica) {
            return true;
        }
    }
    return false;
}

static bool txn_awaits_replica(struct partition_map *m, struct view encoded)
{
    struct txn_body *body = NULL;
    bool awaits = txn_body_decode(encoded, &body) == OK && txn_body_any_keys(body, awaits_replica, m);
    mem_free(body);
    return awaits;
}

/* Leases live in group 0. A partition stops waiting only when group 0 is replicated too, so one such partition
 * suffices. One that was never meant to have a second replica proves nothing. */
static bool group_0_awaits_replica(const struct partition_map *m)
{
    bool awaits = false;
    for (const struct partition *p = m->items; p < m->items + m->count; p++) {
        if (!p->awaits_replica && partition_wants_replicas(p)) {
            return false;
        }
        awaits = awaits || p->awaits_replica;
    }
    return awaits;
}

bool partition_wants_replicas(const struct partition *p)
{
    return p->voters != 1 && (p->automatic || p->node_count != 1);
}

bool partition_map_withholds(const struct partition_map *m, struct view command)
{
    struct command c;
    if (!m->may_await_replica || command_decode(command, &c) != OK) {
        return false;
    }
    struct partition_map borrowed = *m;
    if (c.op == COMMAND_PUT || c.op == COMMAND_DELETE_RANGE) {
        return awaits_replica(&borrowed, c.key, c.op == COMMAND_PUT ? view_of(NULL, 0) : c.range_end);
    }
    if (c.op == COMMAND_TXN) {
        return txn_awaits_replica(&borrowed, c.body);
    }
    return (c.op == COMMAND_LEASE_GRANT || c.op == COMMAND_LEASE_REVOKE) && group_0_awaits_replica(m);
}
