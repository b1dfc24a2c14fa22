/* SPDX-License-Identifier: Apache-2.0 */
/* raft_status.c: tells the rest of the node about the state of the cluster (leader, members, whether clients may use
 * this node), and logs what has changed. */
#include "raft_state.h"

void raft_actor_answer_status(struct raft_actor *a, uint64_t request_id)
{
    struct actor *client = raft_actor_client_of(a, request_id);
    if (client != NULL) {
        struct node_status *status = MSG_NEW(struct node_status, CLIENT_STATUS, NULL);
        status->request_id = request_id;
        raft_actor_status(a, status);
        ACTOR_SEND(client, status);
    }
}

static void tell_state_to(const struct raft_actor *a, struct actor *to, uint32_t kind)
{
    if (to == NULL) {
        return;
    }
    struct client_state *state = MSG_NEW(struct client_state, kind, NULL);
    state->cluster_id = a->own.cluster_id;
    state->member_id = a->own.member_id;
    state->leader_id = a->seen.leader;
    state->term = a->seen.current_term;
    state->voting_suspended = a->seen.voting_suspended;
    state->low_space = a->seen.cluster_low_space;
    state->port = a->port;
    state->rights_in_doubt = a->rights.in_doubt;
    state->list_ignored = a->list_ignored;
    state->feature_level = a->seen.feature_level;
    state->configuration = *raft_configuration(a->core);
    state->rooms = a->rooms;
    if (a->reports != NULL) {
        state->outages = a->reports->outages;
    }
    ACTOR_SEND(to, state);
}

static void tell_state(const struct raft_actor *a)
{
    for (size_t i = 0; i < a->to.client_count; i++) {
        if (a->groups.count > 1 || !node_client_is_for_partitions(&a->to, i)) {
            tell_state_to(a, a->to.clients[i], CLIENT_STATE);
        }
    }
    tell_state_to(a, a->to.supervisor, SUPERVISOR_STATE);
    tell_state_to(a, a->to.listener, LISTENER_STATE);
}

void raft_actor_status(struct raft_actor *a, struct node_status *status)
{
    raft_status(a->core, &status->raft);
    status->configuration = *raft_configuration(a->core);
    status->configuration.cluster_id = a->own.cluster_id;
    raft_pilot_report(a, a->now_us, &status->report);
    raft_features_report(a, &status->upgrade);
    status->entries_per_second = a->rate.per_second;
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

/* ---- what has changed ------------------------------------------------------------------------------ */

static void log_disk(const struct raft_actor *a, const struct raft_status *status)
{
    if (status->disk_hangs && !a->seen.disk_hangs) {
        log_event(LOG_WARNING, "disk hangs", "oldest_write_ms=%" PRIu64 " consequence=\"%s\"",
                  status->disk_age_us / 1000,
                  status->role == RAFT_LEADER
                      ? "hands over to a member whose disk works, if a majority of such members is left"
                      : "does not stand for election");
    } else if (!status->disk_hangs && a->seen.disk_hangs) {
        log_event(LOG_NOTICE, "disk works again", "oldest_write_ms=%" PRIu64, status->disk_age_us / 1000);
    }
    if (status->cluster_low_space != a->seen.cluster_low_space) {
        log_event(status->cluster_low_space ? LOG_WARNING : LOG_NOTICE,
                  status->cluster_low_space ? "writes that need space are refused"
                                            : "writes that need space are accepted again",
                  "disk_nearly_full=\"%s\"",
                  status->low_space           ? "this node"
                  : status->cluster_low_space ? "another voter"
                                              : "none");
    }
}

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
    if (a->seen.id != 0 && !is_data_group(a) && status->feature_level > a->seen.feature_level) {
        const char *release = feature_level_release(status->feature_level);
        log_event(LOG_NOTICE, "cluster version raised",
                  "to=%s reason=\"every member runs holdfast %s or later\" consequence=\"no member can go back to "
                  "an older version\"",
                  release, release);
    }
    if (!is_data_group(a)) {
        log_disk(a, status);
    }
}

void raft_status_changed(struct raft_actor *a, const struct raft_status *status)
{
    log_changes(a, status);
    if (status->older_files) {
        raft_actor_renew(a, raft_actor_member_name(a, status->leader));
    }
    if (status->leader != 0 && status->leader != a->seen.leader) {
        a->leader_changes++;
    }
    bool members_changed = status->configuration_index != a->seen.configuration_index ||
                           status->configuration_settled_index != a->seen.configuration_settled_index;
    a->seen = *status;
    if (members_changed) {
        const struct configuration *configuration = raft_configuration(a->core);
        a->own.empty = a->own.empty && configuration->count == 0;
        if (!is_data_group(a)) {
            duty_identity_log(a, configuration);
        }
        if (!a->bootstrap_pending) {
            duty_identity_announce(a);
        }
    }
    if (!is_data_group(a)) {
        tell_state(a);
    }
}
