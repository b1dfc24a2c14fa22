/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_placement.c: carries out placement.h in a data group. Its leader changes the members until they are what the
 * partition asks for, and reports them to all nodes. A replica ends when a report shows that the group goes on without
 * it.
 */
#include "raft_state.h"

#include <stdio.h>

void raft_placement_take(struct raft_actor *a, const struct raft_placement *m)
{
    a->placement.partition = m->partition;
    a->placement.known = true;
    a->members.look_at_us = 0; /* look at the members in this round */
}

void raft_placement_follow(struct raft_actor *a, const struct peer_identity *m)
{
    a->peers.configuration = m->configuration;
    a->members.look_at_us = 0; /* look at the members in this round */
}

/* ---- reports ------------------------------------------------------------------------------------------- */

/* Whether a learner is still catching up. The group then keeps its leader, because another leader would have to begin
 * the learner's copy again. */
static bool fills_replica(const struct pilot_view *view)
{
    bool fills = false;
    for (const struct pilot_member *seen = view->members; seen < view->members + view->member_count; seen++) {
        fills = fills || (seen->alive && !seen->caught_up && !configuration_is_voter(view->configuration, seen->id));
    }
    return fills;
}

static uint8_t flags_of(const struct raft_actor *a, const struct pilot_view *view, size_t at)
{
    const struct member *m = &view->configuration->members[at];
    const struct pilot_member *seen = &view->members[at];
    /* A new leader has not heard its followers yet. Nodes that relay through one of them should not leave it for
     * that. */
    bool unheard = m->voter_incoming && a->now_us - a->pilot.led_since_us < raft_members_look_us(a) / 2;
    bool ready = pilot_is_sound(seen) || unheard;
    int own = configuration_find(view->configuration, view->leader_id);
    bool lesser = own >= 0 && m->preference < view->configuration->members[own].preference;
    bool may_lead = ready && m->voter_incoming && !lesser && view->settled && seen->steady_us >= view->settle_us &&
                    seen->standing == STANDING_SOUND && !a->peers.configuration.policy.paused && !fills_replica(view) &&
                    placement_may_lead(&a->placement.partition, &a->peers.configuration, m->id);
    bool sheds = seen->standing == STANDING_SENDS_AWAY ||
                 placement_is_leaving(&a->placement.partition, &a->peers.configuration, m->id);
    return (uint8_t)(group_report_vote_flags(m, raft_settled_configuration(a->core)) | (ready ? REPLICA_READY : 0) |
                     (may_lead ? REPLICA_MAY_LEAD : 0) | (sheds ? REPLICA_SENDS_AWAY : 0));
}

void raft_placement_report(const struct raft_actor *a)
{
    struct raft_status status;
    struct pilot_view view;
    raft_status(a->core, &status);
    if (a->to.batcher == NULL || status.role != RAFT_LEADER || !status.term_committed) {
        return;
    }
    raft_pilot_view(a, a->now_us, &view);
    struct group_reported *m = MSG_NEW(struct group_reported, BATCHER_REPORT, NULL);
    m->settled_index = view.settled ? status.commit_index : 0;
    m->decider = a->placement.prepared ? a->placement.decider : a->to.group;
    m->report = (struct group_report){.group = a->to.group,
                                      .count = (uint32_t)view.member_count,
                                      .term = status.current_term,
                                      .leader = status.id,
                                      .size_bytes = a->placement.size_bytes,
                                      .writes_per_second = a->rate.per_second};
    for (size_t i = 0; i < view.member_count; i++) {
        m->report.ids[i] = view.members[i].id;
        m->report.flags[i] = flags_of(a, &view, i);
    }
    ACTOR_SEND(a->to.batcher, m);
}

/* A voter without a leader reports its configuration instead, with term 0. From that, all nodes can tell whether the
 * group can still regain its quorum. */
static void report_leaderless(struct raft_actor *a, const struct raft_status *status, uint64_t now_us)
{
    const struct configuration *c = raft_configuration(a->core);
    if (now_us < a->placement.leaderless_at_us || a->to.batcher == NULL || !configuration_is_voter(c, status->id)) {
        return;
    }
    a->placement.leaderless_at_us = now_us + raft_members_look_us(a);
    struct group_reported *m = MSG_NEW(struct group_reported, BATCHER_REPORT, NULL);
    m->settled_index = status->configuration_index;
    m->report = (struct group_report){.group = a->to.group, .count = (uint32_t)c->count, .leader = status->id};
    for (size_t i = 0; i < c->count; i++) {
        m->report.ids[i] = c->members[i].id;
        m->report.flags[i] = (uint8_t)group_report_vote_flags(&c->members[i], c);
    }
    ACTOR_SEND(a->to.batcher, m);
}

/* A leader reports that its group goes on without this node. The report and this node's map may both be old. So the
 * replica stays if its log may have newer members than the report, because the group may count on it again. */
void raft_placement_reported(struct raft_actor *a, const struct group_reported *m)
{
    struct raft_status status;
    raft_status(a->core, &status);
    bool outdated = status.configuration_index > m->settled_index && status.current_term >= m->report.term;
    if (a->placement.left || !a->placement.known || placement_is_host(&a->placement.partition, a->own.name) ||
        outdated) {
        return;
    }
    a->placement.left = true;
    struct group_told *left = MSG_NEW(struct group_told, GROUPS_LEFT, NULL);
    left->actors = group_actors_of(&a->to);
    ACTOR_SEND(a->to.groups, left);
}

/* ---- changes ------------------------------------------------------------------------------------------- */

static void log_members(const struct raft_actor *a, const struct configuration *c)
{
    char voters[MEMBERS_MAX * (MEMBER_NAME_MAX + 1) + 1] = "";
    size_t used = 0;
    for (size_t i = 0; i < c->count; i++) {
        if (c->members[i].voter_incoming) {
            used +=
                (size_t)snprintf(voters + used, sizeof(voters) - used, "%s%s", used > 0 ? "," : "", c->members[i].name);
        }
    }
    log_event(LOG_NOTICE, "group changes its members", "%svoters=%s replicas=%zu", a->label, voters, c->count);
}

static void change(struct raft_actor *a, const struct pilot_view *view, const struct raft_status *status)
{
    struct placement_decision *decision = mem_alloc(sizeof(*decision));
    struct raft_event event = {.type = RAFT_EVENT_CHANGE_CONFIGURATION, .now_us = a->now_us};
    placement_decide(view, &a->placement.partition, &a->peers.configuration, decision);
    if (decision->successor != 0) {
        event.type = RAFT_EVENT_TRANSFER;
        event.transfer.target = decision->successor;
        raft_actor_step(a, &event);
    } else {
        event.change.target = &decision->target;
        raft_actor_step(a, &event);
        if (event.change.error != OK) { /* the next look tries again */
            log_event(LOG_INFO, "group cannot change its members", "%sreason=\"%s\"", a->label,
                      err_text(event.change.error));
        } else if (event.change.index != status->configuration_index) {
            log_members(a, &decision->target);
        }
    }
    mem_free(decision);
}

void raft_placement_flush(struct raft_actor *a, const struct raft_status *status, uint64_t now_us)
{
    const struct configuration *cluster = &a->peers.configuration;
    if (status->leader == 0) {
        report_leaderless(a, status, now_us);
    }
    if (status->role != RAFT_LEADER || now_us < a->members.look_at_us) {
        return;
    }
    /* All groups look at their members on the same heartbeat, so that their reports share its batch. */
    uint64_t beat_us = (uint64_t)a->config.raft.heartbeat_ms * 1000, look_us = raft_members_look_us(a);
    bool calm = status->term_committed && now_us >= a->placement.eager_until_us;
    uint64_t every_us = calm && look_us > beat_us ? look_us - look_us % beat_us : beat_us;
    a->members.look_at_us = now_us - now_us % every_us + every_us;
    struct pilot_view view;
    raft_pilot_observe(a, now_us, &view);
    /* The pause lets a node that has lost its vote send its clients elsewhere, before it loses its replica. */
    if (a->placement.known && view.settled && view.since_change_us >= look_us / 2 && cluster->count > 0 &&
        !configuration_is_joint(cluster)) {
        change(a, &view, status);
    }
    raft_placement_report(a);
}
