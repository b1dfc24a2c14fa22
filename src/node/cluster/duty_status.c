/* SPDX-License-Identifier: Apache-2.0 */
/* duty_status.c: tells the rest of the node about the state of the cluster (leader, members, whether clients may use
 * this node), and logs what has changed. */
#include "duties_state.h"

#include <string.h>

static void tell_state_to(const struct cluster_duties *d, struct actor *to, uint32_t kind)
{
    if (to == NULL) {
        return;
    }
    struct client_state *state = MSG_NEW(struct client_state, kind, NULL);
    state->cluster_id = d->replica.own->cluster_id;
    state->member_id = d->replica.own->member_id;
    state->leader_id = d->replica.seen->leader;
    state->term = d->replica.seen->current_term;
    state->voting_suspended = d->replica.seen->voting_suspended;
    state->disk_hangs = d->replica.seen->disk_hangs;
    state->low_space = d->replica.seen->cluster_low_space;
    state->blocked = d->blocked;
    state->stuck = d->stuck;
    state->port = d->port;
    memcpy(state->yields, d->rivals.why, sizeof(state->yields));
    if (d->sickness.state.standing == STANDING_SENDS_AWAY) {
        state->sends_away = d->sickness.state.sickness;
        state->is_lossy = d->sickness.is_lossy;
    }
    state->peers_lost = d->peers_lost;
    state->rights_in_doubt = d->rights.in_doubt;
    state->list_ignored = d->list_ignored;
    state->archive_has_eras = stamp_era(d->backups.status.last.report.archived_ms) != 0;
    state->feature_level = d->replica.seen->feature_level;
    state->configuration = *raft_configuration(d->replica.core);
    state->rooms = d->rooms;
    state->groups_known = kind == SUPERVISOR_STATE && duty_reports_are_complete(d);
    state->alarms = d->alarms;
    state->outages = d->outages;
    if (d->majority.is_lost) {
        outages_set_lost(&state->outages, GROUP_DEFAULT);
    }
    ACTOR_SEND(to, state);
}

void duty_status_tell_supervisor(const struct cluster_duties *d)
{
    tell_state_to(d, d->replica.to->supervisor, SUPERVISOR_STATE);
}

void duty_status_tell(const struct cluster_duties *d)
{
    for (size_t i = 0; i < d->replica.to->client_count; i++) {
        if (d->groups.count > 1 || !node_client_is_for_partitions(d->replica.to, i)) {
            tell_state_to(d, d->replica.to->clients[i], CLIENT_STATE);
        }
    }
    duty_status_tell_supervisor(d);
    tell_state_to(d, d->replica.to->listener, LISTENER_STATE);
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

void duty_status_changed(struct cluster_duties *d, const struct raft_status *status)
{
    const struct raft_status seen = *d->replica.seen, *before = &seen;
    raft_status_changed(d->replica.actor, status);
    if (before->commit_index != 0 && status->feature_level > before->feature_level) {
        const char *release = feature_level_release(status->feature_level);
        log_event(LOG_NOTICE, "cluster version raised",
                  "to=%s reason=\"every member runs holdfast %s or later\" consequence=\"no member can go back to "
                  "an older version\"",
                  release, release);
    }
    log_disk(before, status);
    if (status->leader != before->leader || status->configuration_index != before->configuration_index) {
        duty_clocks_hurry(d);
    }
    if (status->configuration_index != before->configuration_index ||
        status->configuration_settled_index != before->configuration_settled_index) {
        const struct configuration *configuration = raft_configuration(d->replica.core);
        d->replica.own->empty = d->replica.own->empty && configuration->count == 0;
        duty_identity_log(d, configuration);
        duty_reports_find_blocked(d);
        if (!d->bootstrap_pending) {
            duty_identity_announce(d);
        }
    }
    duty_status_tell(d);
}
