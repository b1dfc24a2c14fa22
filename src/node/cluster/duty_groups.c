/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_groups.c: tells the data groups of this node and the batcher which nodes are connected, and who the members of
 * the cluster are. raft_placement.c chooses the members of a data group among those.
 *
 * It tells only committed members. So a data group never follows a change that is taken back. The node_view is
 * different: it has the configuration in force, which decides who is a quorum.
 */
#include "duties_state.h"

#define ROUND_TRIP_CHANGE_PART 4 /* the view keeps a round trip until it is wrong by more than this part */

static void tell_up(struct actor *to, size_t peer, const struct peer_hello *hello)
{
    struct raft_peer_up *m = MSG_NEW(struct raft_peer_up, RAFT_PEER_UP, NULL);
    m->peer_index = peer;
    m->hello = *hello;
    ACTOR_SEND(to, m);
}

static void tell_members(const struct raft_actor *a, struct actor *to, uint32_t kind)
{
    struct peer_identity *m = MSG_NEW(struct peer_identity, kind, NULL);
    m->own = a->duties->peers.own;
    m->configuration = a->peers.configuration;
    ACTOR_SEND(to, m);
}

static void tell_standings(const struct raft_actor *a, const struct group_actors *to)
{
    if (to->group != GROUP_BATCHER) {
        struct raft_standings *m = MSG_NEW(struct raft_standings, RAFT_STANDINGS, NULL);
        m->standings = a->peers.standings;
        ACTOR_SEND(to->raft, m);
    }
}

static void tell_view(const struct raft_actor *a, const struct group_actors *to)
{
    if (to->group != GROUP_BATCHER) {
        struct raft_node_view *m = MSG_NEW(struct raft_node_view, RAFT_NODE_VIEW, NULL);
        m->view = a->peers.view;
        ACTOR_SEND(to->raft, m);
    }
}

static uint32_t round_trip_to(const struct raft_actor *a, uint64_t id)
{
    const struct vitals *own = &a->duties->sickness.own;
    uint32_t told_us = raft_peers_view_of(&a->peers, id).round_trip_us;
    for (const struct link_figures *link = own->links; link < own->links + own->link_count; link++) {
        uint32_t change_us = MAX(link->round_trip_us, told_us) - MIN(link->round_trip_us, told_us);
        if (link->id == id && change_us > told_us / ROUND_TRIP_CHANGE_PART) {
            return link->round_trip_us;
        }
    }
    return told_us;
}

static bool views_equal(const struct node_view *left, const struct node_view *right)
{
    bool equal = left->term == right->term && left->sequences == right->sequences && left->count == right->count;
    for (size_t i = 0; i < left->count && equal; i++) {
        const struct member_view *l = &left->members[i], *r = &right->members[i];
        equal = l->id == r->id && l->round_trip_us == r->round_trip_us && l->is_partner == r->is_partner;
    }
    return equal;
}

void duty_groups_view(struct raft_actor *a, const struct raft_status *status)
{
    bool sequences = a->revisions.on && status->role == RAFT_LEADER;
    if (!a->effects.state_changed && !a->duties->links_measured && sequences == a->peers.view.sequences) {
        return;
    }
    a->duties->links_measured = false;
    const struct configuration *c = raft_configuration(a->core);
    struct node_view next = {
        .term = status->voting_suspended ? 0 : status->current_term, .sequences = sequences, .count = c->count};
    for (size_t i = 0; i < c->count; i++) {
        uint64_t id = c->members[i].id;
        next.members[i] = (struct member_view){.id = id,
                                               .round_trip_us = round_trip_to(a, id),
                                               .is_partner = configuration_pair_is_quorum(c, a->own.member_id, id)};
    }
    if (views_equal(&next, &a->peers.view)) {
        return;
    }
    raft_confirm_take_view(a, &next);
    for (size_t i = 1; i < a->duties->groups.count; i++) { /* the first is group 0 itself */
        tell_view(a, &a->duties->groups.items[i]);
    }
}

void duty_groups_add(struct raft_actor *a, const struct group_actors *actors)
{
    (void)group_links_add(&a->duties->groups, actors);
    duty_peers_group(&a->duties->peers, actors);
    a->checks.judges = true; /* so that duty_alarms_look runs again */
    if (actors->raft == NULL) {
        return;
    }
    /* The batcher is added when the cluster gets its first map. Until then the groups actor, relay and multi were told
     * nothing, so they get the members or the state now. */
    if (actors->group == GROUP_BATCHER) {
        tell_members(a, a->to.groups, GROUPS_IDENTITY);
        a->effects.state_changed = true;
    }
    tell_members(a, actors->raft, RAFT_IDENTITY);
    tell_view(a, actors);
    if (a->peers.standings.count > 0) {
        tell_standings(a, actors);
    }
    for (size_t i = 0; i < a->peers.count; i++) {
        if (a->peers.heard[i].heard) {
            tell_up(actors->raft, i, &a->peers.heard[i].hello);
        }
    }
}

/* The loops of this and the next three functions begin at 1, because the first group of the table is group 0 itself. */
void duty_groups_identity(const struct raft_actor *a)
{
    if (a->to.groups != NULL && a->duties->groups.count > 1) {
        tell_members(a, a->to.groups, GROUPS_IDENTITY);
    }
    for (size_t i = 1; i < a->duties->groups.count; i++) {
        tell_members(a, a->duties->groups.items[i].raft, RAFT_IDENTITY);
    }
}

void duty_groups_standings(const struct raft_actor *a)
{
    for (size_t i = 1; i < a->duties->groups.count; i++) {
        tell_standings(a, &a->duties->groups.items[i]);
    }
}

void duty_groups_up(const struct raft_actor *a, const struct raft_peer_up *up)
{
    for (size_t i = 1; i < a->duties->groups.count; i++) {
        tell_up(a->duties->groups.items[i].raft, up->peer_index, &up->hello);
    }
}

void duty_groups_down(const struct raft_actor *a, const struct raft_peer_down *down)
{
    for (size_t i = 1; i < a->duties->groups.count; i++) {
        struct raft_peer_down *m = MSG_NEW(struct raft_peer_down, RAFT_PEER_DOWN, NULL);
        m->peer_index = down->peer_index;
        m->member_id = down->member_id;
        ACTOR_SEND(a->duties->groups.items[i].raft, m);
    }
}
