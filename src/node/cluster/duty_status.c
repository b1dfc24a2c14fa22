/* SPDX-License-Identifier: Apache-2.0 */
/* duty_status.c: tells the rest of the node about the state of the cluster (leader, members, whether clients may use
 * this node), and logs what has changed. */
#include "duties_state.h"

#include <string.h>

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
    state->disk_hangs = a->seen.disk_hangs;
    state->low_space = a->seen.cluster_low_space;
    state->blocked = a->duties->blocked;
    state->stuck = a->duties->stuck;
    state->port = a->duties->port;
    memcpy(state->yields, a->duties->rivals.why, sizeof(state->yields));
    if (a->duties->sickness.state.standing == STANDING_SENDS_AWAY) {
        state->sends_away = a->duties->sickness.state.sickness;
        state->is_lossy = a->duties->sickness.is_lossy;
    }
    state->peers_lost = a->duties->peers_lost;
    state->rights_in_doubt = a->duties->rights.in_doubt;
    state->list_ignored = a->duties->list_ignored;
    state->archive_has_eras = stamp_era(a->duties->backups.status.last.report.archived_ms) != 0;
    state->feature_level = a->seen.feature_level;
    state->configuration = *raft_configuration(a->core);
    state->rooms = a->duties->rooms;
    state->groups_known = kind == SUPERVISOR_STATE && duty_reports_are_complete(a);
    state->alarms = a->duties->alarms;
    if (a->duties->reports != NULL) {
        state->outages = a->duties->reports->outages;
    }
    ACTOR_SEND(to, state);
}

void duty_status_tell_supervisor(const struct raft_actor *a)
{
    tell_state_to(a, a->to.supervisor, SUPERVISOR_STATE);
}

void duty_status_tell(const struct raft_actor *a)
{
    for (size_t i = 0; i < a->to.client_count; i++) {
        if (a->duties->groups.count > 1 || !node_client_is_for_partitions(&a->to, i)) {
            tell_state_to(a, a->to.clients[i], CLIENT_STATE);
        }
    }
    duty_status_tell_supervisor(a);
    tell_state_to(a, a->to.listener, LISTENER_STATE);
}

static void log_disk(const struct raft_status *before, const struct raft_status *status)
{
    if (status->disk_hangs && !before->disk_hangs) {
        log_event(LOG_WARNING, "disk hangs", "oldest_write_ms=%" PRIu64 " consequence=\"%s\"",
                  status->disk_age_us / 1000,
                  status->role == RAFT_LEADER
                      ? "hands over to a member whose disk works, if a majority of such members is left"
                      : "does not stand for election");
    } else if (!status->disk_hangs && before->disk_hangs) {
        log_event(LOG_NOTICE, "disk works again", "oldest_write_ms=%" PRIu64, status->disk_age_us / 1000);
    }
    if (status->cluster_low_space && !before->cluster_low_space) {
        log_event(LOG_WARNING, "writes that need space are refused",
                  "disk_nearly_full=\"%s\" reason=\"the leader finds too few voters with room\"",
                  status->low_space ? "this node" : "another voter");
    } else if (!status->cluster_low_space && before->cluster_low_space) {
        log_event(LOG_NOTICE, "writes that need space are accepted again", "disk_nearly_full=\"%s\"",
                  status->low_space ? "this node" : "none");
    }
}

void duty_status_changed(struct raft_actor *a, const struct raft_status *status)
{
    const struct raft_status seen = a->seen, *before = &seen;
    raft_status_changed(a, status);
    if (before->id != 0 && status->feature_level > before->feature_level) {
        const char *release = feature_level_release(status->feature_level);
        log_event(LOG_NOTICE, "cluster version raised",
                  "to=%s reason=\"every member runs holdfast %s or later\" consequence=\"no member can go back to "
                  "an older version\"",
                  release, release);
    }
    log_disk(before, status);
    if (status->leader != before->leader || status->configuration_index != before->configuration_index) {
        duty_clocks_hurry(a);
    }
    if (status->configuration_index != before->configuration_index ||
        status->configuration_settled_index != before->configuration_settled_index) {
        const struct configuration *configuration = raft_configuration(a->core);
        a->own.empty = a->own.empty && configuration->count == 0;
        duty_identity_log(a, configuration);
        duty_reports_find_blocked(a);
        if (!a->duties->bootstrap_pending) {
            duty_identity_announce(a);
        }
    }
    duty_status_tell(a);
}
