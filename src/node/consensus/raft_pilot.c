/* SPDX-License-Identifier: Apache-2.0 */
/* raft_pilot.c: describes the members of a group as its leader sees them (struct pilot_view). The autopilot of group 0
 * and the placement of a data group decide from this view. A new leader first observes the members for a while, because
 * it keeps nothing from an earlier leadership. */
#include "raft_state.h"

#include <string.h>

/* After a change, and after this node began to lead, no change is made for SETTLE_ELECTION_TIMEOUTS. A standby must be
 * heard without a break for STABLE_ELECTION_TIMEOUTS before it can become a voter. */
#define SETTLE_ELECTION_TIMEOUTS 2
#define STABLE_ELECTION_TIMEOUTS 5

static uint64_t timeout_us(const struct raft_actor *a)
{
    return (uint64_t)a->config.raft.election_timeout_ms * 1000;
}

static uint64_t alive_since(const struct raft_pilot *p, uint64_t id)
{
    for (size_t i = 0; i < p->seen_count; i++) {
        if (p->seen[i].id == id) {
            return p->seen[i].alive_since_us;
        }
    }
    return 0;
}

static void view_member(const struct raft_actor *a, uint64_t id, uint64_t now_us, struct pilot_member *out)
{
    const struct member_standing known = standings_find(&a->peers.standings, id);
    *out = (struct pilot_member){
        .id = id, .standing = (enum standing)known.standing, .is_nearest = id == a->peers.standings.nearest};
    if (standing_is_aside(out->standing) && now_us > known.aside_since_us) {
        out->aside_us = now_us - known.aside_since_us;
    }
    if (id == a->own.member_id) {
        out->alive = true;
        out->caught_up = true;
        out->unfit = a->seen.voting_suspended || a->seen.disk_hangs;
        out->steady_us = now_us - a->pilot.led_since_us;
        return;
    }
    struct raft_progress progress;
    uint64_t heard_us = a->pilot.led_since_us;
    if (raft_progress_of(a->core, id, &progress)) {
        heard_us = MAX(progress.last_heard_us, heard_us);
        bool votes = configuration_is_voter(raft_configuration(a->core), id);
        out->alive = progress.last_heard_us != 0 && now_us - progress.last_heard_us < timeout_us(a);
        out->caught_up = votes ? !progress.probing && !progress.needs_snapshot : progress.caught_up;
        out->unfit = progress.voting_suspended || progress.lacks_table || progress.disk_age_us >= timeout_us(a);
    }
    out->silent_us = out->alive ? 0 : now_us - heard_us;
    uint64_t since_us = alive_since(&a->pilot, id);
    out->steady_us = out->alive && since_us != 0 ? now_us - since_us : 0;
}

bool raft_pilot_settled(const struct raft_actor *a, const struct raft_status *status)
{
    return status->term_committed && status->transfer_target == 0 &&
           status->configuration_settled_index == status->configuration_index &&
           !configuration_is_joint(raft_configuration(a->core));
}

void raft_pilot_view(const struct raft_actor *a, uint64_t now_us, struct pilot_view *out)
{
    struct raft_status status;
    raft_status(a->core, &status);
    const struct configuration *c = raft_configuration(a->core);
    memset(out, 0, sizeof(*out));
    out->configuration = c;
    out->settled = raft_pilot_settled(a, &status);
    out->leader_id = a->own.member_id;
    out->settle_us = SETTLE_ELECTION_TIMEOUTS * timeout_us(a);
    out->stable_us = STABLE_ELECTION_TIMEOUTS * timeout_us(a);
    uint64_t since_us = MAX(a->pilot.changed_at_us, a->pilot.led_since_us);
    out->since_change_us = now_us - since_us;
    out->member_count = c->count;
    for (size_t i = 0; i < c->count; i++) {
        view_member(a, c->members[i].id, now_us, &out->members[i]);
        out->members[i].draining = c->members[i].draining;
    }
}

/* Note since when each member has been heard without a break. */
static void remember_seen(struct raft_actor *a, const struct pilot_view *view, uint64_t now_us)
{
    struct pilot_seen next[MEMBERS_MAX] = {0};
    for (size_t i = 0; i < view->member_count; i++) {
        const struct pilot_member *m = &view->members[i];
        uint64_t since_us = alive_since(&a->pilot, m->id);
        next[i].id = m->id;
        if (m->alive) {
            next[i].alive_since_us = since_us != 0 ? since_us : now_us;
        }
    }
    memcpy(a->pilot.seen, next, view->member_count * sizeof(next[0]));
    a->pilot.seen_count = view->member_count;
}

void raft_pilot_observe(struct raft_actor *a, uint64_t now_us, struct pilot_view *out)
{
    raft_pilot_view(a, now_us, out);
    remember_seen(a, out, now_us);
}

void raft_pilot_take_standings(struct raft_actor *a, const struct standings *standings)
{
    a->peers.standings = *standings;
    a->members.look_at_us = 0;
}

void raft_pilot_flush(struct raft_actor *a, const struct raft_status *status, uint64_t now_us)
{
    struct raft_pilot *p = &a->pilot;
    bool leads = status->role == RAFT_LEADER;
    if (leads != p->leads) {
        memset(p, 0, sizeof(*p));
        p->leads = leads;
        p->led_since_us = now_us;
    }
    if (p->settled_index != status->configuration_settled_index) {
        p->settled_index = status->configuration_settled_index;
        p->changed_at_us = now_us;
    }
}

void raft_pilot_report(const struct raft_actor *a, uint64_t now_us, struct cluster_report *out)
{
    memset(out, 0, sizeof(*out));
    out->leads = a->pilot.leads;
    if (!a->pilot.leads) {
        return;
    }
    struct raft_status status;
    raft_status(a->core, &status);
    struct pilot_view *view = mem_alloc(sizeof(*view));
    raft_pilot_view(a, now_us, view);
    out->action = a->pilot.action;
    memcpy(out->reason, a->pilot.reason, sizeof(out->reason));
    memcpy(out->last_change, a->pilot.last_change, sizeof(out->last_change));
    out->last_change_ago_us = a->pilot.last_change_us != 0 ? now_us - a->pilot.last_change_us : 0;
    out->member_count = view->member_count;
    size_t long_lived = 0;
    for (size_t i = 0; i < view->member_count; i++) {
        struct raft_progress progress;
        out->members[i].seen = view->members[i];
        if (raft_progress_of(a->core, view->members[i].id, &progress)) {
            out->members[i].match_index = progress.match_index;
        } else if (view->members[i].id == a->own.member_id) {
            out->members[i].match_index = status.last_log_index;
        }
        long_lived += configuration_is_voter(view->configuration, view->members[i].id) || view->members[i].alive;
    }
    const struct pilot_policy policy = {.voters = view->configuration->policy.voters};
    out->voters_wanted = pilot_voters_wanted(&policy, long_lived);
    mem_free(view);
}
