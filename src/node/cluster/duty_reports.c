/* SPDX-License-Identifier: Apache-2.0 */
/* duty_reports.c: keeps the group reports that the batcher collects, and the free disk space of all nodes. The reports
 * show whether the data groups can do without a member that an operator wants to remove. */
#include "duties_state.h"

#include <stdio.h>
#include <string.h>

/* Time between a drain and the removal of a member with replicas, in units of raft_members_look_us. */
#define DRAIN_LOOKS 2

bool duty_reports_are_complete(const struct cluster_duties *d)
{
    const struct groups_view groups = duty_reports_view(d);
    for (size_t i = 0; i < partition_map_group_count(groups.map); i++) {
        uint32_t group = partition_map_group_at(groups.map, i)->group;
        if (group != GROUP_DEFAULT && group_reports_find(groups.reports, groups.report_count, group) == NULL &&
            (groups.outages == NULL || outages_find(groups.outages, group) == NULL)) {
            return false;
        }
    }
    return true;
}

void duty_reports_take(struct cluster_duties *d, struct group_reports *reports)
{
    for (size_t i = 0; i < reports->rooms.count; i++) {
        if (rooms_note(&d->rooms, reports->rooms.items[i].id, reports->rooms.items[i].bytes)) {
            raft_status_touch(d->replica.actor);
        }
    }
    bool new_groups = d->reports == NULL || d->reports->count != reports->count;
    bool were_known = duty_reports_are_complete(d);
    MSG_FREE(d->reports);
    d->reports = reports;
    duty_reports_find_blocked(d);
    if (!were_known && duty_reports_are_complete(d)) {
        duty_status_tell_supervisor(d);
    }
    /* Report this node's room at once, because a split may begin to copy before the disk is measured again. */
    if (new_groups && d->space.free_bytes != 0) {
        duty_reports_take_space(d);
    }
}

struct groups_view duty_reports_view(const struct cluster_duties *d)
{
    struct groups_view view = {.map = &d->map, .rooms = &d->rooms};
    if (d->reports != NULL) {
        view.reports = d->reports->reports;
        view.report_count = d->reports->count;
        view.outages = &d->reports->outages;
    }
    return view;
}

static void find_connected(const struct cluster_duties *d, const struct configuration *c, bool connected[MEMBERS_MAX])
{
    for (size_t i = 0; i < c->count; i++) {
        connected[i] = raft_actor_hello(d->replica.actor, c->members[i].id) != NULL;
    }
}

static bool is_heard(const struct cluster_duties *d, uint64_t id)
{
    return raft_actor_hello(d->replica.actor, id) != NULL && !duty_sickness_is_silent(d, id);
}

static bool is_heard_by_others(const struct cluster_duties *d, const struct configuration *c, uint64_t id)
{
    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        bool is_witness = m->id != d->replica.own->member_id && is_heard(d, m->id);
        const struct vitals *v = is_witness ? duty_sickness_vitals(d, m->id) : NULL;
        for (size_t i = 0; v != NULL && i < v->link_count; i++) {
            if (v->links[i].id == id && !v->links[i].silent) {
                return true;
            }
        }
    }
    return false;
}

static enum presence presence_of(const struct cluster_duties *d, const struct configuration *c, const struct member *m)
{
    if (is_heard(d, m->id)) {
        return PRESENCE_HEARD;
    }
    if (raft_actor_hello(d->replica.actor, m->id) == NULL && duty_majority_hears_name(d, m)) {
        return PRESENCE_REPLACED;
    }
    return is_heard_by_others(d, c, m->id) ? PRESENCE_HEARD_BY_OTHERS : PRESENCE_MISSING;
}

/* duty_majority.c logs the same for group 0. */
static void log_lost(const struct cluster_duties *d, const struct outages *next)
{
    for (const struct outage *is = next->items; is < next->items + next->count; is++) {
        const struct outage *was = outages_find(&d->outages, is->group);
        const struct partition *p = partition_map_of_group(&d->map, is->group);
        if (is->is_lost && is->cause == is->group && is->group != GROUP_DEFAULT && p != NULL &&
            (was == NULL || !was->is_lost)) {
            log_event(LOG_ERROR, "partition has lost its quorum for good",
                      "partition=%s reason=\"too many of its voters have lost their data\" next=\"" OUTAGE_RECOVER_STEPS
                      "\"",
                      p->name);
        }
    }
}

static void judge_outages(struct cluster_duties *d, const struct configuration *c)
{
    enum presence presence[MEMBERS_MAX];
    struct outages next = d->reports->outages;
    /* A node that is still joining does not know all members, and would take their data for lost. */
    if (next.count > 0 && configuration_find(c, d->replica.own->member_id) >= 0) {
        for (size_t i = 0; i < c->count; i++) {
            presence[i] = presence_of(d, c, &c->members[i]);
        }
        outages_judge(&next, d->reports->reports, d->reports->count, c, presence);
    }
    if (memcmp(&next, &d->outages, sizeof(next)) != 0) {
        log_lost(d, &next);
        d->outages = next;
        raft_status_touch(d->replica.actor);
    }
}

void duty_reports_find_blocked(struct cluster_duties *d)
{
    const struct configuration *c = raft_configuration(d->replica.core);
    const struct group_reports *reports = d->reports;
    if (reports == NULL) {
        return;
    }
    bool connected[MEMBERS_MAX];
    find_connected(d, c, connected);
    judge_outages(d, c);
    struct outages next = reports->outages;
    outages_add_unreached(&next, reports->reports, reports->count, c, connected);
    if (memcmp(&next, &d->blocked, sizeof(next)) != 0) {
        d->blocked = next;
        raft_status_touch(d->replica.actor);
    }
}

/* Returns a member that the leader hears, but this node does not; NULL: there is none. After this node has moved, a
 * member may reject it until its DNS cache expires. Meanwhile the two could not form a quorum without the leader. */
static const struct member *find_unheard(const struct cluster_duties *d, const struct configuration *c)
{
    const struct vitals *leader = duty_sickness_vitals(d, d->replica.seen->leader);
    if (leader == NULL) {
        /* The first ping is still under way. */
        int at = configuration_find(c, d->replica.seen->leader);
        return at >= 0 ? &c->members[at] : NULL;
    }
    for (size_t i = 0; i < leader->link_count; i++) {
        const struct link_figures *link = &leader->links[i];
        int at = configuration_find(c, link->id);
        if (at >= 0 && !link->silent && duty_sickness_vitals(d, link->id) == NULL) {
            return &c->members[at];
        }
    }
    return NULL;
}

void duty_reports_outlook(const struct cluster_duties *d, struct outlook *out)
{
    const struct configuration *c = raft_configuration(d->replica.core);
    const struct groups_view groups = duty_reports_view(d);
    bool connected[MEMBERS_MAX];
    find_connected(d, c, connected);
    /* The kernel keeps the connections of a hung process open. */
    for (size_t i = 0; i < c->count; i++) {
        connected[i] = connected[i] && !duty_sickness_is_silent(d, c->members[i].id);
    }
    outlook_make(c, raft_settled_configuration(d->replica.core), connected, d->replica.own->member_id, &groups, out);
    const struct member *unheard = find_unheard(d, c);
    if (unheard != NULL && out->joining[0] == '\0') {
        (void)snprintf(out->joining, sizeof(out->joining), "%s is up, but does not talk to this node yet",
                       unheard->name);
    }
}

void duty_reports_take_space(struct cluster_duties *d)
{
    if (rooms_note(&d->rooms, d->replica.own->member_id, d->space.room_bytes)) {
        raft_status_touch(d->replica.actor);
    }
    if (d->reports != NULL) { /* the batcher runs */
        struct raft_space *m = MSG_NEW(struct raft_space, RAFT_SPACE, NULL);
        m->usage = d->space;
        ACTOR_SEND(d->replica.to->batcher, m);
    }
}

/* Whether the group would lose a replica while it still lists a voter that was removed before. That voter may lead the
 * group without this node hearing of it, and may have made this replica a voter. */
static bool loses_two(const struct group_report *report, const struct configuration *before,
                      const struct configuration *after)
{
    bool earlier = false, now = false;
    for (size_t i = 0; i < report->count; i++) {
        bool member = configuration_find(before, report->ids[i]) >= 0;
        earlier = earlier || (!member && (report->flags[i] & (REPLICA_VOTES | REPLICA_VOTED)) != 0);
        now = now || (member && configuration_find(after, report->ids[i]) < 0);
    }
    return earlier && now;
}

/* Whether the change removes a member that may have a replica of the group. */
static bool loses_replica(const struct group_report *report, const struct configuration *before,
                          const struct configuration *after)
{
    bool loses = report->term == 0;
    for (size_t i = 0; i < report->count; i++) {
        loses =
            loses || (configuration_find(before, report->ids[i]) >= 0 && configuration_find(after, report->ids[i]) < 0);
    }
    return loses;
}

/* Whether the change removes a member on which the group may soon depend. */
static bool loses_next_voter(const struct cluster_duties *d, const struct group_report *report,
                             const struct pilot_view *view, const struct configuration *after)
{
    const struct partition *p = partition_map_running(&d->map, report->group);
    for (size_t i = 0; p != NULL && i < view->configuration->count; i++) {
        uint64_t id = view->configuration->members[i].id;
        if (configuration_find(after, id) < 0 && placement_may_need(view, p, report, id)) {
            return true;
        }
    }
    return false;
}

/* Whether the change removes a live, drained member that may still have relayed writes in flight. The removal closes
 * its connections, so those writes would fail. Relay clients leave after the drain, or when the member loses its vote
 * if it was their only server. In that case the group is about to drop the replica, and the removal waits for that. */
static bool interrupts_relay(const struct cluster_duties *d, const struct group_report *report,
                             const struct pilot_view *view, const struct configuration *after)
{
    const struct partition *p = partition_map_running(&d->map, report->group);
    bool is_recent = view->since_change_us < DRAIN_LOOKS * raft_members_look_us(d->replica.actor);
    for (size_t i = 0; p != NULL && i < view->configuration->count; i++) {
        const struct member *m = &view->configuration->members[i];
        int flags = group_report_flags(report, m->id);
        if (flags < 0 || !m->draining || !pilot_seen(view, m->id)->alive || configuration_find(after, m->id) >= 0) {
            continue;
        }
        if (is_recent || ((flags & REPLICA_VOTES) == 0 && !placement_is_host(p, m->name))) {
            return true;
        }
    }
    return false;
}

enum err duty_reports_allow(const struct cluster_duties *d, const struct pilot_view *view,
                            const struct configuration *cluster)
{
    for (size_t i = 0; d->reports != NULL && i < d->reports->count; i++) {
        const struct group_report *report = &d->reports->reports[i];
        const struct outage *outage = outages_find(&d->reports->outages, report->group);
        if (report->group == GROUP_DEFAULT) {
            continue;
        }
        if (outage != NULL && outage->cause == report->group) {
            if (loses_replica(report, view->configuration, cluster)) {
                return ERR_MEMBER_NEEDED; /* the group cannot change its members, and needs each replica to return */
            }
            continue;
        }
        if (loses_two(report, view->configuration, cluster) || interrupts_relay(d, report, view, cluster)) {
            return ERR_CHANGE_PENDING;
        }
        if (group_report_survives(report, cluster) && !loses_next_voter(d, report, view, cluster)) {
            continue;
        }
        if (!group_report_survives(report, view->configuration)) {
            return ERR_CHANGE_PENDING; /* the group has not reported yet, or is changing */
        }
        log_event(LOG_WARNING, "member not removed",
                  "group=%" PRIu32 " reason=\"the group would lose its majority\" next=\"drain the member, or move the "
                  "group's partition to other members\"",
                  report->group);
        return ERR_MEMBER_NEEDED;
    }
    return OK;
}
