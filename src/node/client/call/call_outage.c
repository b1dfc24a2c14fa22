/* SPDX-License-Identifier: Apache-2.0 */
/* call_outage.c: finds the steps that need an unavailable partition (node/request/unavailable.h), and names that
 * partition in the error. */
#include "call_parts.h"

#include "node/request/unavailable.h"

#include <stdio.h>

/* An outage begins after at least this long without a leader, so no replica can meet a lower bound on staleness. */
#define OUTAGE_STALENESS_US UINT64_C(2000000)

struct search {
    const struct client_actor *actor;
    enum group_need need;
    uint32_t group; /* the last one that was examined */
};

static bool keys_are_unavailable(void *context, struct view key, struct view range_end)
{
    struct search *s = context;
    const struct routes *routes = &s->actor->routes;
    size_t first = 0, last = 0;
    partition_map_span(routes->map, key, range_end, &first, &last);
    for (size_t i = first; i <= last; i++) {
        s->group = routes->map->items[i].group;
        if (unavailable_for(routes, &s->actor->state, s->group, s->need)) {
            return true;
        }
    }
    return false;
}

static bool txn_is_unavailable(struct search *s, struct view encoded)
{
    struct txn_body *body = NULL;
    bool found = txn_body_decode(encoded, &body) == OK && txn_body_any_keys(body, keys_are_unavailable, s);
    mem_free(body);
    return found;
}

static bool read_is_unavailable(struct search *s, const struct client_call *call)
{
    const struct query *q = call->step.query;
    bool may_be_stale = q->serializable || (q->kind == QUERY_RANGE && call->max_staleness_us > OUTAGE_STALENESS_US);
    s->need = may_be_stale ? GROUP_NEED_REPLICA : GROUP_NEED_LEADER;
    if (q->kind == QUERY_TXN) {
        return txn_is_unavailable(s, q->body);
    }
    return q->kind == QUERY_RANGE && keys_are_unavailable(s, q->key, q->range_end);
}

/* Only group 0 knows the partitions of a lease, so the multi actor examines a revocation. */
static bool write_is_unavailable(struct search *s, const struct client_call *call)
{
    struct command c;
    enum err error = command_decode(bytes_view(&call->step.command), &c);
    ASSERT(error == OK); /* call_propose has encoded it */
    s->need = GROUP_NEED_WRITES;
    if (c.op == COMMAND_TXN) {
        return txn_is_unavailable(s, c.body);
    }
    if (c.op == COMMAND_COMPACT) {
        return unavailable_pauses_compaction(&s->actor->routes, &s->actor->state, &s->group);
    }
    return (c.op == COMMAND_PUT || c.op == COMMAND_DELETE_RANGE) && keys_are_unavailable(s, c.key, c.range_end);
}

bool call_meets_outage(const struct client_actor *a, struct client_call *call)
{
    ASSERT(step_is_read_or_write(&call->step));
    if (!unavailable_may_apply(&a->routes, &a->state)) {
        return false;
    }
    struct search s = {.actor = a};
    bool meets = call->step.kind == STEP_WRITE ? write_is_unavailable(&s, call) : read_is_unavailable(&s, call);
    if (meets) {
        call->down_group = s.group;
    }
    return meets;
}

bool call_fail_if_any_down(struct client_actor *a, struct client_call *call)
{
    if (!unavailable_any(&a->routes, &a->state, &call->down_group)) {
        return false;
    }
    call_fail_with(a, call, ERR_PARTITION_DOWN);
    return true;
}

/* ---- the error ------------------------------------------------------------------------------- */

static const char *name_of(const struct partition_map *map, uint32_t group)
{
    const struct partition *p = partition_map_running(map, group);
    return p != NULL ? p->name : "another partition";
}

struct rpc_error call_error(struct client_actor *a, const struct client_call *call, enum err error)
{
    const struct partition_map *map = a->routes.map;
    const struct partition *p = error == ERR_PARTITION_DOWN ? partition_map_of_group(map, call->down_group) : NULL;
    if (p == NULL) {
        return rpc_error_of(error);
    }
    const struct outage *outage = unavailable_outage(&a->state, p->group);
    const char *state = "is unavailable", *other = "";
    if (p->awaited_revision != 0) {
        state = OUTAGE_AWAITS_BACKUP;
    } else if (map->recovery_id != 0) {
        state = "is unavailable during a recovery";
    } else if (outage != NULL && outage->cause == p->group) {
        state = outage->is_lost ? OUTAGE_IS_LOST : "has no leader";
    } else if (outage != NULL) {
        state = "is held, waits for ";
        other = name_of(map, outage->cause);
    } else if (a->state.leader_id == 0) {
        state = "needs group 0, which has no leader";
    }
    (void)snprintf(a->error_text, sizeof(a->error_text), "holdfast: partition %s %s%s" RPC_NOT_EXECUTED, p->name, state,
                   other);
    return (struct rpc_error){.code = GRPC_UNAVAILABLE, .text = a->error_text};
}
