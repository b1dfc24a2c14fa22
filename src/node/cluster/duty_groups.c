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

static void tell_members(const struct cluster_duties *d, struct actor *to, uint32_t kind)
{
    struct peer_identity *m = MSG_NEW(struct peer_identity, kind, NULL);
    m->own = d->peers.own;
    m->configuration = d->replica.peers->configuration;
    ACTOR_SEND(to, m);
}

static void tell_standings(const struct cluster_duties *d, const struct group_actors *to)
{
    if (to->group != GROUP_BATCHER) {
        struct raft_standings *m = MSG_NEW(struct raft_standings, RAFT_STANDINGS, NULL);
        m->standings = d->replica.peers->standings;
        ACTOR_SEND(to->raft, m);
    }
}

static void tell_view(const struct cluster_duties *d, const struct group_actors *to)
{
    if (to->group != GROUP_BATCHER) {
        struct raft_node_view *m = MSG_NEW(struct raft_node_view, RAFT_NODE_VIEW, NULL);
        m->view = d->replica.peers->view;
        ACTOR_SEND(to->raft, m);
    }
}

static uint32_t round_trip_to(const struct cluster_duties *d, uint64_t id)
{
    const struct vitals *own = &d->sickness.own;
    uint32_t told_us = raft_peers_view_of(d->replica.peers, id).round_trip_us;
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

void duty_groups_view(struct cluster_duties *d, const struct raft_status *status)
{
    bool sequences = d->replica.revisions->on && status->role == RAFT_LEADER;
    if (!d->replica.effects->state_changed && !d->links_measured && sequences == d->replica.peers->view.sequences) {
        return;
    }
    d->links_measured = false;
    const struct configuration *c = raft_configuration(d->replica.core);
    struct node_view next = {
        .term = status->voting_suspended ? 0 : status->current_term, .sequences = sequences, .count = c->count};
    for (size_t i = 0; i < c->count; i++) {
        uint64_t id = c->members[i].id;
        next.members[i] =
            (struct member_view){.id = id,
                                 .round_trip_us = round_trip_to(d, id),
                                 .is_partner = configuration_pair_is_quorum(c, d->replica.own->member_id, id)};
    }
    if (views_equal(&next, &d->replica.peers->view)) {
        return;
    }
    raft_confirm_take_view(d->replica.actor, &next);
    for (size_t i = 1; i < d->groups.count; i++) { /* the first is group 0 itself */
        tell_view(d, &d->groups.items[i]);
    }
}

void duty_groups_add(struct cluster_duties *d, const struct group_actors *actors)
{
    (void)group_links_add(&d->groups, actors);
    duty_peers_group(&d->peers, actors);
    raft_checks_judge_again(d->replica.actor);
    if (actors->raft == NULL) {
        return;
    }
    /* The batcher is added when the cluster gets its first map. Until then the groups actor, relay and multi were told
     * nothing, so they get the members or the state now. */
    if (actors->group == GROUP_BATCHER) {
        tell_members(d, d->replica.to->groups, GROUPS_IDENTITY);
        raft_status_touch(d->replica.actor);
    }
    tell_members(d, actors->raft, RAFT_IDENTITY);
    tell_view(d, actors);
    if (d->replica.peers->standings.count > 0) {
        tell_standings(d, actors);
    }
    for (size_t i = 0; i < d->replica.peers->count; i++) {
        if (d->replica.peers->heard[i].heard) {
            tell_up(actors->raft, i, &d->replica.peers->heard[i].hello);
        }
    }
}

/* The loops of this and the next three functions begin at 1, because the first group of the table is group 0 itself. */
void duty_groups_identity(const struct cluster_duties *d)
{
    if (d->replica.to->groups != NULL && d->groups.count > 1) {
        tell_members(d, d->replica.to->groups, GROUPS_IDENTITY);
    }
    for (size_t i = 1; i < d->groups.count; i++) {
        tell_members(d, d->groups.items[i].raft, RAFT_IDENTITY);
    }
}

void duty_groups_standings(const struct cluster_duties *d)
{
    for (size_t i = 1; i < d->groups.count; i++) {
        tell_standings(d, &d->groups.items[i]);
    }
}

void duty_groups_up(const struct cluster_duties *d, const struct raft_peer_up *up)
{
    for (size_t i = 1; i < d->groups.count; i++) {
        tell_up(d->groups.items[i].raft, up->peer_index, &up->hello);
    }
}

void duty_groups_down(const struct cluster_duties *d, const struct raft_peer_down *down)
{
    for (size_t i = 1; i < d->groups.count; i++) {
        struct raft_peer_down *m = MSG_NEW(struct raft_peer_down, RAFT_PEER_DOWN, NULL);
        m->peer_index = down->peer_index;
        m->member_id = down->member_id;
        ACTOR_SEND(d->groups.items[i].raft, m);
    }
}
