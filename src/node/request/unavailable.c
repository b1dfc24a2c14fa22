/* SPDX-License-Identifier: Apache-2.0 */
/* unavailable.c: see unavailable.h. */
#include "unavailable.h"

/* An outage that group 0 has caused is over as soon as this node knows a leader, because state->leader_id is newer than
 * the list of outages. */
const struct outage *unavailable_outage(const struct client_state *state, uint32_t group)
{
    const struct outage *outage = outages_find(&state->outages, group);
    return outage != NULL && (outage->cause != GROUP_DEFAULT || state->leader_id == 0) ? outage : NULL;
}

static const struct outage *certain_outage(const struct client_state *state, uint32_t group)
{
    const struct outage *outage = state != NULL ? unavailable_outage(state, group) : NULL;
    return outage != NULL && !outage->is_doubtful ? outage : NULL;
}

bool unavailable_may_apply(const struct routes *routes, const struct client_state *state)
{
    return routes_have_map(routes) &&
           (state->outages.count > 0 || routes->awaits_backup || routes->map->recovery_id != 0);
}

bool unavailable_is_held(const struct client_state *state, uint32_t group)
{
    const struct outage *outage = certain_outage(state, group);
    return outage != NULL && outage->cause != group;
}

bool unavailable_for(const struct routes *routes, const struct client_state *state, uint32_t group,
                     enum group_need need)
{
    const struct partition *p = routes->awaits_backup ? partition_map_of_group(routes->map, group) : NULL;
    if (p != NULL && p->awaited_revision != 0) {
        return true;
    }
    if (need == GROUP_NEED_REPLICA) {
        return false; /* the relay knows whether it can reach one */
    }
    const struct outage *outage = certain_outage(state, group);
    if (outage != NULL && (outage->cause == group || need == GROUP_NEED_WRITES)) {
        return true;
    }
    return certain_outage(state, GROUP_DEFAULT) != NULL; /* every group needs the sequencer */
}

bool unavailable_any(const struct routes *routes, const struct client_state *state, uint32_t *group)
{
    bool found = false;
    *group = ROUTE_MULTI;
    for (size_t i = 0; i < routes->map->count; i++) {
        uint32_t at = routes->map->items[i].group;
        if (unavailable_for(routes, state, at, GROUP_NEED_LEADER)) {
            *group = at;
            return true;
        }
        found = found || unavailable_is_held(state, at);
    }
    return found;
}

bool unavailable_lacks_space(const struct client_state *state)
{
    if (state == NULL) {
        return false;
    }
    bool lacks = state->low_space || state->stuck.full_count > 0;
    for (size_t i = 0; i < state->rooms.count; i++) {
        const struct room *room = &state->rooms.items[i];
        lacks = lacks || (room->bytes == 0 && configuration_find(&state->configuration, room->id) >= 0);
    }
    return lacks;
}

bool unavailable_pauses_compaction(const struct routes *routes, const struct client_state *state, uint32_t *group)
{
    return (unavailable_any(routes, state, group) || routes->map->recovery_id != 0) && !unavailable_lacks_space(state);
}
