/* SPDX-License-Identifier: Apache-2.0 */
/* raft_status.c: answers requests for the status of a group, and logs changes of its leader. */
#include "raft_state.h"
#include "node/request/answers.h"
#include "node/cluster/duties.h"

#include <stdio.h>

#define BEHIND_AFTER_US UINT64_C(500000)

void raft_actor_answer_status(struct raft_actor *a, uint64_t request_id)
{
    struct node_status *status = MSG_NEW(struct node_status, CLIENT_STATUS, NULL);
    status->request_id = request_id;
    raft_actor_status(a, status);
    answer_send(&a->to, request_id, &status->base);
}

void raft_actor_status(struct raft_actor *a, struct node_status *status)
{
    for (size_t i = 0; i < raft_catch_up_count(a); i++) {
        node_status_add_catch_up(status, raft_catch_up_at(a, i));
    }
    if (status->all_groups && status->group != a->to.group) {
        return; /* group 0 has filled in the other fields */
    }
    raft_status(a->core, &status->raft);
    status->configuration = *raft_configuration(a->core);
    status->configuration.cluster_id = a->own.cluster_id;
    raft_pilot_report(a, a->now_us, &status->report);
    raft_features_report(a, &status->upgrade);
    status->entries_per_second = a->rate.per_second;
    if (status->stages_since_us != 0) {
        status->stages = stage_times_longest(&a->stage_times, status->stages_since_us, a->now_us);
    }
    if (a->duties != NULL) {
        duties_add_status(a->duties, status);
    }
}

void raft_status_note_rate(struct raft_actor *a, const struct raft_status *status, uint64_t now_us)
{
    const uint64_t second_us = 1000000;
    uint64_t passed_us = now_us - a->rate.since_us;
    if (passed_us >= 2 * second_us) {
        a->rate.per_second =
            a->rate.index == 0 ? 0 : ((status->commit_index - a->rate.index) * second_us + passed_us / 2) / passed_us;
        a->rate.since_us = now_us;
        a->rate.index = status->commit_index;
    }
}

void raft_status_note_lag(struct raft_actor *a, const struct raft_status *status, uint64_t now_us)
{
    if (status->last_applied >= a->lag.index) {
        a->lag.index = status->known_commit_index;
        a->lag.since_us = now_us;
    } else if (now_us - a->lag.since_us >= BEHIND_AFTER_US) {
        struct msg *behind = MSG_NEW(struct msg, RAFT_BEHIND, NULL);
        actor_send_base(a->to.first_raft != NULL ? a->to.first_raft : actor_self(), &behind);
        a->lag.since_us = now_us;
    }
}

/* ---- what has changed ------------------------------------------------------------------------------ */

static void log_changes(const struct raft_actor *a, const struct raft_status *status)
{
    if (status->role != a->seen.role || status->current_term != a->seen.current_term ||
        status->leader != a->seen.leader) {
        bool quiet = status->role == a->seen.role && status->leader == a->seen.leader;
        log_event(quiet ? LOG_DEBUG : LOG_NOTICE, raft_role_text(status->role),
                  "%sterm=%" PRIu64 " leader=%s last_log_index=%" PRIu64 " commit_index=%" PRIu64, a->label,
                  status->current_term, raft_actor_member_name(a, status->leader), status->last_log_index,
                  status->commit_index);
    }
    if (a->seen.voting_suspended && !status->voting_suspended) {
        log_event(LOG_NOTICE, "log repaired", "%sreason=\"caught up with the leader; votes again\"", a->label);
    }
}

/* This node may have the only copy of acknowledged writes, so it exits without changing its files. */
NO_RETURN static void exit_diverged(const struct raft_actor *a, const struct raft_status *status)
{
    char detail[512];
    (void)snprintf(detail, sizeof(detail),
                   "%sthe leader %s lacks writes that are committed on this node, because a member has run on an "
                   "older copy of its data directory; keep a copy of this node's data directory, which has those "
                   "writes, then empty it so that the node rejoins",
                   a->label, raft_actor_member_name(a, status->leader));
    actor_fatal(EXIT_CODE_IDENTITY, "the cluster's history differs from this node's", detail);
}

void raft_status_changed(struct raft_actor *a, const struct raft_status *status)
{
    log_changes(a, status);
    if (status->diverged) {
        exit_diverged(a, status);
    }
    if (status->older_files) {
        raft_actor_renew(a, raft_actor_member_name(a, status->leader), 0, false);
    }
    if (status->leader != 0 && status->leader != a->seen.leader) {
        a->leader_changes++;
        recent_count_add(&a->recent_leader_changes, METRICS_LEADERS_SPAN_US, a->now_us);
    }
    a->seen = *status;
}

void raft_status_touch(struct raft_actor *a)
{
    a->effects.state_changed = true;
}

void raft_status_add_counters(const struct raft_actor *a, struct node_metrics *metrics)
{
    metrics->leader_changes = a->leader_changes;
    metrics->recent_leader_changes = recent_count_sum(&a->recent_leader_changes, METRICS_LEADERS_SPAN_US, a->now_us);
    metrics->late_heartbeats = a->late_heartbeats;
}
