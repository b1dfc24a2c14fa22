/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_removal.c: the leader removes silent members. It does so after the policy's remove_after_s, and at once for a
 * node that needs the place or the address of one.
 *
 * Rules
 *  1. The member votes in no group, and no operator has named it in the `nodes` of a partition. So no majority changes.
 *  2. Its id does not count as removed. Its disk has kept all its promises, so if its node returns, it is admitted
 *     like any other, with the data that it has.
 *  3. Every node notes since when a member has not been connected. So the time does not begin again with each leader.
 *  4. Nothing is removed while the autopilot is paused.
 *  5. A member that `member add` has announced stays for TAKES_ID_US at least. Its node is silent after its admission,
 *     while it starts again with the id that it was given. If it were removed then, each new announcement would end in
 *     the same way.
 */
#include "duties_state.h"

#include <stdio.h>
#include <string.h>

#define TAKES_ID_US UINT64_C(10000000)

static uint64_t absent_since_us(const struct duty_removal *r, uint64_t id, uint64_t now_us)
{
    for (size_t i = 0; i < r->count; i++) {
        if (r->absent[i].id == id) {
            return r->absent[i].since_us;
        }
    }
    return now_us;
}

void duty_removal_observe(struct cluster_duties *d, uint64_t now_us)
{
    const struct configuration *c = raft_configuration(d->replica.core);
    struct duty_removal next = {0};
    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        if (raft_actor_hello(d->replica.actor, m->id) == NULL) {
            next.absent[next.count].id = m->id;
            next.absent[next.count++].since_us = absent_since_us(&d->removal, m->id, now_us);
        }
    }
    d->removal = next;
}

/* Returns for how long the member has been silent. That is 0 until this leader has had the time to hear it. */
static uint64_t silence_of(const struct cluster_duties *d, const struct pilot_view *view, uint64_t id, uint64_t now_us)
{
    uint64_t silent_us = pilot_seen(view, id)->silent_us;
    uint64_t absent_us = now_us - absent_since_us(&d->removal, id, now_us);
    return silent_us < view->settle_us ? 0 : MAX(silent_us, absent_us);
}

/* Whether rule 1 forbids removing the member. If a group has not reported yet, any member may be one of its voters. */
static bool is_needed(const struct cluster_duties *d, const struct member *m)
{
    const struct groups_view groups = duty_reports_view(d);
    bool needed = m->voter_incoming || m->voter_outgoing || d->map_waits;
    for (size_t i = 0, count = partition_map_group_count(groups.map); i < count && !needed; i++) {
        const struct partition *p = partition_map_group_at(groups.map, i);
        const struct group_report *report = group_reports_find(groups.reports, groups.report_count, p->group);
        int flags = report != NULL ? group_report_flags(report, m->id) : REPLICA_VOTES;
        bool named = !p->automatic && p->node_count > 0 && placement_is_host(p, m->name);
        needed = p->group != GROUP_DEFAULT && (named || (flags > 0 && (flags & (REPLICA_VOTES | REPLICA_VOTED)) != 0));
    }
    return needed;
}

/*
 * Removes the member that has been silent for the longest time, and at least for least_us. False: none may go.
 *
 * address  only a member with this peer address; NULL: any
 */
static bool remove_one(struct cluster_duties *d, uint64_t least_us, const char *address, const char *why,
                       uint64_t now_us)
{
    struct pilot_view *view = mem_alloc(sizeof(*view));
    raft_pilot_view(d->replica.actor, now_us, view);
    const struct configuration *c = view->configuration;
    size_t found = SIZE_MAX;
    for (size_t i = 0; view->settled && !c->policy.paused && i < c->count; i++) {
        const struct member *m = &c->members[i];
        uint64_t silence_us = silence_of(d, view, m->id, now_us);
        bool may_return_soon = silence_us == 0 || (m->joined_as != 0 && silence_us < TAKES_ID_US);
        if (!may_return_soon && silence_us >= least_us && (address == NULL || strcmp(m->peer, address) == 0) &&
            !is_needed(d, m)) {
            found = i;
            least_us = silence_us;
        }
    }
    bool removed = false;
    if (found != SIZE_MAX) {
        char reason[PILOT_REASON_MAX];
        struct configuration *target = mem_dup(c, sizeof(*target));
        (void)snprintf(reason, sizeof(reason), "remove %s (unreachable for %" PRIu64 " s)%s", c->members[found].name,
                       least_us / 1000000, why);
        configuration_drop(target, found);
        removed = duty_reports_allow(d, view, target) == OK && duty_members_propose(d, target, true, now_us) == OK;
        if (removed) {
            log_event(LOG_NOTICE, "autopilot removes a member", "reason=\"%s\"", reason);
            duty_pilot_changed(d, reason, now_us);
        }
        mem_free(target);
    }
    mem_free(view);
    return removed;
}

void duty_removal_look(struct cluster_duties *d, uint64_t now_us)
{
    uint32_t after_s = raft_configuration(d->replica.core)->policy.remove_after_s;
    if (after_s != POLICY_REMOVE_IF_FULL) {
        (void)remove_one(d, (uint64_t)after_s * 1000000, NULL, "", now_us);
    }
}

bool duty_removal_free_place(struct cluster_duties *d, uint64_t now_us)
{
    return remove_one(d, 0, NULL, ", because a new node needs its place", now_us);
}

bool duty_removal_free_address(struct cluster_duties *d, const char *address, uint64_t now_us)
{
    return raft_configuration(d->replica.core)->policy.remove_after_s != POLICY_REMOVE_IF_FULL &&
           remove_one(d, 0, address, ", because a new node has its address", now_us);
}
