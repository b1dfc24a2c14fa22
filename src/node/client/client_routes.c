/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_routes.c: to which group the steps of calls go. Without partitions nothing here is used: all steps go to group
 * 0.
 *
 * In: CLIENT_GROUPS, the map of the partitions and this node's groups.
 *
 * The map of this node may be older than the state of a group. Then the group refuses the step with ERR_MOVED, and
 * nothing has happened. The call waits for a newer map, and its step is sent again. So two maps of one version never
 * make a call go back and forth. A call also waits while this node does not run the group yet. It waits no longer than
 * its deadline.
 */
#include "client_actor.h"

static const struct group_actors *actors_of(const struct client_groups *groups, uint32_t group)
{
    for (size_t i = 0; i < groups->count; i++) {
        if (groups->items[i].group == group) {
            return &groups->items[i];
        }
    }
    return NULL;
}

static bool find(struct client_actor *a, struct client_call *call, uint32_t group, struct step_route *out)
{
    call->map_version = a->groups->map.version;
    if (group == ROUTE_MULTI) {
        *out = (struct step_route){.group = ROUTE_MULTI, .raft = a->multi, .apply = a->multi};
        return true;
    }
    const struct group_actors *actors = actors_of(a->groups, group);
    call->waits_for_map = actors == NULL;
    if (actors != NULL) {
        *out = (struct step_route){.group = group, .raft = actors->raft, .apply = actors->apply};
    }
    return actors != NULL;
}

bool route_expects_map(const struct client_actor *a)
{
    return a->multi != NULL && (a->groups == NULL || a->groups->map.count == 0);
}

/* There is no map yet, so only requests about something other than keys could be sent. All wait: it comes at once. */
static bool no_map(struct client_actor *a, struct client_call *call)
{
    call->waits_for_map = route_expects_map(a);
    return call->waits_for_map;
}

bool route_command(struct client_actor *a, struct client_call *call, struct view command, struct step_route *out)
{
    struct command decoded;
    if (no_map(a, call)) {
        return false;
    }
    enum err error = command_decode(command, &decoded);
    ASSERT(error == OK); /* call_propose has encoded it */
    return find(a, call, call->needs_lease ? ROUTE_MULTI : route_of_command(&a->groups->map, &decoded), out);
}

bool route_query(struct client_actor *a, struct client_call *call, const struct query *query, struct step_route *out)
{
    return !no_map(a, call) && find(a, call, route_of_query(&a->groups->map, query), out);
}

bool route_is_newer(const struct client_actor *a, const struct client_call *call)
{
    return a->groups != NULL && a->groups->map.version > call->map_version;
}

/* Calls that are about to be sent again. */
struct waiting {
    struct client_call **calls;
    size_t count, capacity;
};

static void send_waiting(struct client_actor *a)
{
    struct waiting waiting = {0};
    for (size_t i = 0; i < a->pending.capacity; i++) {
        const struct id_map_slot *slot = &a->pending.slots[i];
        const struct client_call *call = slot->value;
        if (slot->id != 0 && call->waits_for_map) {
            ARRAY_RESERVE(waiting.calls, waiting.capacity, waiting.count + 1);
            waiting.calls[waiting.count++] = slot->value;
        }
    }
    for (size_t i = 0; i < waiting.count; i++) {
        call_send_again(a, waiting.calls[i]);
    }
    mem_free(waiting.calls);
}

void calls_take_groups(struct client_actor *a, struct client_groups *groups)
{
    if (a->groups != NULL && groups->map.version < a->groups->map.version) {
        MSG_FREE(groups); /* a map never goes back */
        return;
    }
    MSG_FREE(a->groups);
    a->groups = groups;
    a->multi = groups->map.count > 0 ? a->links->multi : a->multi;
    send_waiting(a);
}

void calls_ignore_list(struct client_actor *a)
{
    if (a->groups == NULL && a->multi != NULL) { /* only health checks have come so far */
        a->multi = NULL;
        a->watch = a->links->watch;
        send_waiting(a);
    }
}
