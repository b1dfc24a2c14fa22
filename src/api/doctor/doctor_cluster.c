/* SPDX-License-Identifier: Apache-2.0 */
/* doctor_cluster.c: checks whether the cluster works, and which failures it would survive: leaders, members, replicas
 * and versions. */
#include "doctor_internal.h"

#include "damage.h"
#include "feature.h"
#include "margin.h"
#include "partition.h"

#include <string.h>

#define BEHIND_ENTRIES     1000
#define CLONE_GONE_S       60 /* a clone that runs dials again within an election timeout */
#define LEADER_CHANGES_MAX 7  /* restarting seven voters one after another can cause this many */
#define CATCH_UPS_SHOWN    3  /* in one finding */

#define BEHIND_ADVICE \
    "Wait for it to catch up. If it does not, check its disk, its network and raft.snapshot_bytes_per_second."

/* The member's alarm about a damaged replica. NULL: its replicas are sound. */
static const Holdfast__V1__Alarm *alarm_of(const struct doctor *d, const struct doctor_member *m)
{
    const Holdfast__V1__GetClusterResponse *c = m->facts != NULL ? m->facts->cluster : d->cluster;
    for (size_t i = 0; i < c->n_alarms && i < MEMBERS_MAX; i++) {
        if (c->alarms[i]->member_id == m->seen->id) {
            return c->alarms[i];
        }
    }
    return NULL;
}

static void check_replicas(struct doctor *d)
{
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        const Holdfast__V1__Alarm *alarm = alarm_of(d, m);
        if (alarm != NULL) {
            bool heals = (enum condition)alarm->condition == CONDITION_REPAIRING;
            doctor_report(d, "replica_damaged", heals ? WARNING : CRITICAL, m,
                          heals ? "Wait for the repair to finish, then check the machine's disk and memory."
                                : "Follow the instructions in the next= field of the node's log.",
                          "The replica of group %" PRIu32 " at %s %s.", alarm->group, m->name,
                          condition_text((enum condition)alarm->condition));
        }
    }
}

/* Returns sentences about the members that are down or could not be examined, such as " n2 and n3 do not answer." The
 * text is empty if there are none. */
static struct phrase missing_members(const struct doctor *d)
{
    const struct doctor_member *missing[DOCTOR_MEMBERS_MAX], *connected[DOCTOR_MEMBERS_MAX];
    struct phrase p = {0};
    size_t count = 0, connected_count = 0;
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (m->down) {
            missing[count++] = m;
        } else if (m->facts == NULL) {
            connected[connected_count++] = m;
        }
    }
    if (count > 0) {
        phrase_add(&p, " %s %s not answer.", phrase_of_members(missing, count).text, count == 1 ? "does" : "do");
    }
    if (connected_count > 0 && d->cluster->leader_id == 0) {
        phrase_add(
            &p,
            " %s %s connected, but could not be examined. Such a node may be hung, or waiting for a leader to check "
            "permissions.",
            phrase_of_members(connected, connected_count).text, connected_count == 1 ? "is" : "are");
    }
    return p;
}

/* The groups that the loss of one more member can stop; empty: none. */
static struct phrase at_risk(const struct doctor *d)
{
    struct phrase p = {0};
    struct margin cluster = {0};
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (doctor_votes(m->seen)) {
            margin_add_voter(&cluster, !m->down);
        }
    }
    if (!margin_survives_a_failure(cluster) || strcmp(d->view->first_at_risk, "group 0") == 0) {
        phrase_add(&p, "the cluster");
    } else if (d->view->groups_at_risk > 0) {
        phrase_add(&p, "partition %s", d->view->first_at_risk);
        if (d->view->groups_at_risk > 1) {
            phrase_add(&p, " and %" PRIu32 " more", d->view->groups_at_risk - 1);
        }
    }
    return p;
}

static void report_down(struct doctor *d, const struct doctor_member *m, const char *risk)
{
    struct phrase p = {0};
    if (m->aside != NULL) {
        phrase_add(&p, " %s", phrase_of_aside("It", m->aside).text);
    }
    if (risk[0] != '\0') {
        phrase_add(&p, " One more failure can stop %s.", risk);
    }
    bool runs = m->facts != NULL || m->aside != NULL;
    doctor_report(d, "member_down", WARNING, m,
                  runs ? "Check connectivity between the peer addresses, and the node's log."
                       : "Start the node. If it is permanently lost, run `holdfastctl cluster replace`.",
                  "%s %s.%s", m->name, runs ? "is running, but the leader cannot reach it" : "is down", p.text);
}

static const char *aside_advice(const struct doctor_member *m)
{
    if (doctor_is_aside_for(m, ASIDE_DISK_SLOW)) {
        return DISK_SLOW_ADVICE " It returns to service automatically.";
    }
    if (doctor_is_aside_for(m, ASIDE_DISK_FULL)) {
        return DISK_FULL_ADVICE " The node returns to service automatically.";
    }
    return "Check connectivity between the peer addresses. The node returns to service automatically.";
}

/* A member that has stepped aside is reported here, unless another finding says so already. */
static void check_aside(struct doctor *d, const struct doctor_member *m)
{
    bool is_told = doctor_names(d, "member_down", m) || doctor_names(d, "disk_hangs", m) ||
                   (doctor_is_aside_for(m, ASIDE_DISK_SLOW) && doctor_names(d, "disk_slow", m)) ||
                   (doctor_is_aside_for(m, ASIDE_DISK_FULL) && doctor_names(d, "disk_full", m));
    if (m->aside != NULL && !is_told) {
        doctor_report(d, "member_aside", WARNING, m, aside_advice(m), "%s", phrase_of_aside(m->name, m->aside).text);
    }
}

/* The member that catches up. NULL: it is unknown, or another finding says why it cannot catch up at all. */
static const struct doctor_member *receiver_of(const struct doctor *d, const Holdfast__V1__CatchUp *c)
{
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (m->seen->id == c->member_id) {
            const Holdfast__V1__Alarm *alarm = alarm_of(d, m);
            bool is_stuck = alarm != NULL && (enum condition)alarm->condition != CONDITION_REPAIRING;
            return m->down || is_stuck ? NULL : m;
        }
    }
    return NULL;
}

/* Reports either the catch-ups that fail, or the others. */
static void check_catch_ups(struct doctor *d, bool failing)
{
    const struct doctor_member *receivers[CATCH_UPS_MAX];
    struct phrase p = {0};
    size_t count = 0;
    for (size_t i = 0; i < d->catch_ups.count; i++) {
        const Holdfast__V1__CatchUp *c = d->catch_ups.items[i];
        const struct doctor_member *m = receiver_of(d, c);
        if (m == NULL || catch_ups_is_failing(c) != failing) {
            continue;
        }
        receivers[count++] = m;
        if (count <= CATCH_UPS_SHOWN) {
            phrase_add(&p, " %s.", catch_ups_describe(c).text);
        }
    }
    if (count > CATCH_UPS_SHOWN) {
        phrase_add(&p, " `holdfastctl status` lists %zu more.", count - CATCH_UPS_SHOWN);
    }
    for (size_t i = 0; i < count; i++) {
        if (failing) {
            doctor_report(d, "catch_up_failing", WARNING, receivers[i],
                          "Check the logs, disks and network on both sender and receiver. The transfer is retried "
                          "automatically.",
                          "%s", p.text + 1);
        } else {
            doctor_report(d, "member_behind", WARNING, receivers[i], BEHIND_ADVICE, "%s", p.text + 1);
        }
    }
}

/* The fallback for a member that does not serve, for a cause that no other check knows. */
static void check_serving(struct doctor *d, const struct doctor_member *m)
{
    static const char advice[] = "Check the node's log, disk, CPU load and connectivity to the leader.";
    if (m->facts->cluster->leader_id == 0) {
        doctor_report(d, "member_not_serving", WARNING, m, advice,
                      "%s is not serving requests because it has no leader.", m->name);
    } else if (m->asked->read_error[0] != '\0') {
        struct phrase lag = {0};
        if (d->cluster->from_leader && !m->seen->caught_up) {
            phrase_add(&lag, " It is missing %" PRIu64 " log entries.", m->seen->lag_entries);
        }
        doctor_report(d, "member_not_serving", WARNING, m, advice, "%s does not serve linearizable reads: %s.%s",
                      m->name, m->asked->read_error, lag.text);
    }
}

static void check_member(struct doctor *d, const struct doctor_member *m, const char *risk)
{
    if (m->down && !doctor_has(d, "partition_down")) {
        report_down(d, m, risk);
    }
    check_aside(d, m);
    if (m->down || m->aside != NULL || alarm_of(d, m) != NULL || doctor_names(d, "member_behind", m) ||
        doctor_names(d, "catch_up_failing", m) || (m->facts != NULL && (m->facts->disk_hangs || m->facts->low_space))) {
        return; /* each of these explains why it lags or does not answer */
    }
    if (d->cluster->from_leader && !m->seen->caught_up && m->seen->lag_entries >= BEHIND_ENTRIES) {
        doctor_report(d, "member_behind", WARNING, m, BEHIND_ADVICE,
                      "%s has not acknowledged the last %" PRIu64 " log entries.", m->name, m->seen->lag_entries);
    } else if (m->facts == NULL) {
        const char *why = m->asked == NULL ? "it was not asked" : m->asked->error;
        doctor_report(d, "member_unreachable", WARNING, m, "Check the node's log.",
                      "%s is connected to the cluster, but could not be examined from here: %s.", m->name,
                      why[0] != '\0' ? why : "another node answers at its address");
    } else if (m->facts != NULL) {
        check_serving(d, m);
    }
}

static void check_survival(struct doctor *d, const char *risk)
{
    static const char *const causes[] = {"partition_down",  "member_down", "member_behind",
                                         "replica_damaged", "disk_hangs",  "catch_up_failing"};
    for (size_t i = 0; i < ARRAY_COUNT(causes); i++) {
        if (doctor_has(d, causes[i])) {
            return;
        }
    }
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (m->aside != NULL) {
            return;
        }
    }
    if (risk[0] != '\0') {
        const char *advice =
            strcmp(risk, "the cluster") == 0
                ? "Scale to at least three voters with `holdfastctl cluster scale`."
                : "Give each partition at least three replicas and voters with `holdfastctl partition move`.";
        doctor_report(d, "node_loss_not_survived", d->count == 1 ? NOTE : WARNING, NULL,
                      d->count < 3 ? "Run at least three nodes." : advice,
                      "The loss of one node can stop %s: there are too few working voters.", risk);
        return;
    }
    struct phrase zones = {0};
    for (size_t i = 0; i < d->cluster->n_zones && i < MEMBERS_MAX; i++) {
        const Holdfast__V1__Zone *z = d->cluster->zones[i];
        bool all = strcmp(z->needed_by, "group 0") == 0;
        if (z->needed_by[0] != '\0') {
            phrase_add(&zones, " The loss of zone %s would stop %s%s.", z->name, all ? "the cluster" : "partition ",
                       all ? "" : z->needed_by);
        }
    }
    if (zones.text[0] != '\0') {
        doctor_report(d, "zone_loss_not_survived", WARNING, NULL,
                      "Spread the members, and each partition's replicas, across at least three zones.", "%s",
                      zones.text + 1);
    }
}

/* The cluster knows only the versions of connected members, so the member's own response counts too. "": unknown. */
static const char *version_of(const struct doctor_member *m)
{
    return m->facts != NULL ? m->facts->cluster->version : m->seen->version;
}

static void check_version(struct doctor *d, const struct doctor_member *m, const char *newest)
{
    const char *version = version_of(m);
    if (version[0] == '\0' || strcmp(version, newest) == 0) {
        return;
    }
    bool is_newest_past_oldest = strverscmp(newest, RELEASE_OLDEST) > 0 && strstr(newest, RELEASE_OLDEST ".") != newest;
    if (is_newest_past_oldest && strverscmp(version, RELEASE_OLDEST) < 0) {
        doctor_report(d, "upgrade_unfinished", CRITICAL, m,
                      "Roll the newer nodes back to " RELEASE_OLDEST " and upgrade all others to that release first, "
                      "or stop all nodes and upgrade them together.",
                      "%s runs holdfast %s, which is too old to run beside %s.", m->name, version, newest);
    } else {
        doctor_report(d, "upgrade_unfinished", WARNING, m, "Finish the rolling upgrade, one node at a time.",
                      "%s runs holdfast %s, while others run %s.", m->name, version, newest);
    }
}

static void check_upgrade(struct doctor *d)
{
    const Holdfast__V1__Upgrade *upgrade = d->cluster->upgrade;
    const char *newest = "";
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (strverscmp(version_of(m), newest) > 0) {
            newest = version_of(m);
        }
    }
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        check_version(d, m, newest);
    }
    if (upgrade != NULL && strverscmp(upgrade->possible_release, upgrade->release) > 0) {
        doctor_report(d, "upgrade_unfinished", NOTE, NULL,
                      "No action is needed. `holdfastctl cluster status` shows when the cluster version will advance.",
                      "All members are upgraded. The cluster version is still %s, so rollback is possible.",
                      upgrade->release);
    }
}

/* Reports states that an operator has asked for, and may have forgotten. */
static void check_maintenance(struct doctor *d)
{
    if (d->cluster->wish != NULL && d->cluster->wish->paused) {
        doctor_report(d, "autopilot_paused", NOTE, NULL,
                      "Run `holdfastctl cluster resume` when maintenance is finished.",
                      "The autopilot is paused, so it will not replace a failed voter.");
    }
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (m->seen->draining) {
            doctor_report(d, "member_drained", NOTE, m,
                          "Run `holdfastctl cluster undrain` when maintenance is finished.", "%s is drained.", m->name);
        }
    }
}

static void check_clones_of(struct doctor *d, const struct doctor_member *original)
{
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        for (size_t i = 0; m->facts != NULL && i < m->facts->n_clones; i++) {
            const Holdfast__V1__Clone *clone = m->facts->clones[i];
            if (strcmp(clone->name, original->name) != 0) {
                continue;
            }
            if (clone->may_have_moved) {
                doctor_report(d, "member_cloned", clone->ago_s < CLONE_GONE_S ? WARNING : NOTE, original,
                              "If it has moved, update DNS or run `holdfastctl member update`. If it is a clone, "
                              "stop it. Otherwise check the firewall.",
                              "%s connects from %s, but does not answer at its peer address, so it cannot vote. %s "
                              "last rejected it %s ago.",
                              original->name, clone->host, m->name, phrase_of_seconds(clone->ago_s).text);
            } else {
                doctor_report(d, "member_cloned", clone->ago_s < CLONE_GONE_S ? WARNING : NOTE, original,
                              "Stop holdfastd on the cloned machine and empty its data directory.",
                              "A clone of %s connects from %s. %s last rejected it %s ago.", original->name,
                              clone->host, m->name, phrase_of_seconds(clone->ago_s).text);
            }
        }
    }
}

void doctor_report_rival(struct doctor *d, const char *node, uint64_t cluster_id, uint64_t own_cluster_id)
{
    doctor_report(d, "second_cluster", CRITICAL, NULL, SECOND_CLUSTER_ADVICE,
                  "%s belongs to another cluster: it has the cluster ID %016" PRIx64 " instead of %016" PRIx64 ".",
                  node, cluster_id, own_cluster_id);
}

static void check_rivals(struct doctor *d)
{
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (m->facts != NULL && m->facts->rival_cluster_id != 0) {
            doctor_report_rival(d, m->facts->rival_node, m->facts->rival_cluster_id, m->facts->header->cluster_id);
        }
    }
}

static void report_no_leader(struct doctor *d)
{
    if (strstr(d->cluster->outage, OUTAGE_CLUSTER_IS_LOST) != NULL) {
        doctor_report(d, "no_leader", CRITICAL, NULL, "Run " RECOVER_COMMANDS,
                      "The cluster " OUTAGE_IS_LOST ", because too many voters have lost their data.");
    } else {
        doctor_report(d, "no_leader", CRITICAL, NULL, NO_LEADER_ADVICE,
                      "The members that responded have no leader, so they cannot accept writes.%s",
                      missing_members(d).text);
    }
}

/* The list of outages begins with the worst one. */
static void report_outage(struct doctor *d)
{
    const char *outage = d->cluster->outage, *more = strstr(outage, "; partition ");
    const char *command = strstr(outage, ": " OUTAGE_RECOVER_STEPS);
    const char *advice = "Restore quorum by starting a majority of each partition's voters. "
                         "`holdfastctl partition list` shows them. If they are lost, run " RECOVER_COMMANDS;
    if (strstr(outage, OUTAGE_IN_RECOVERY) == outage) {
        advice = "Wait for the recovery. If its command was interrupted, run " RECOVER_COMMANDS;
        more = more != NULL ? strstr(more + 1, "; partition ") : NULL;
    } else if (command != NULL) {
        advice = "Too many of its voters have lost their data. Run " RECOVER_COMMANDS;
    } else if (strstr(outage, " has no leader") == NULL && strstr(outage, OUTAGE_AWAITS_BACKUP) != NULL) {
        advice = "Wait for the restore. If its command was interrupted, run it again.";
    }
    const char *end = more != NULL ? more : outage + strlen(outage);
    end = command != NULL && command < end ? command : end;
    doctor_report(d, "partition_down", CRITICAL, NULL, advice, "Some keys cannot be written: %.*s.%s%s%s",
                  (int)(end - outage), outage, more != NULL ? " More partitions are down." : "",
                  missing_members(d).text,
                  d->cluster->backup != NULL && d->cluster->backup->report != NULL
                      ? " Nothing is being backed up, not even the healthy partitions, because the archive needs all "
                        "changes in revision order."
                      : "");
}

void doctor_check_cluster(struct doctor *d)
{
    check_rivals(d);
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        check_clones_of(d, m);
    }
    check_replicas(d);
    check_upgrade(d);
    check_maintenance(d);
    if (d->cluster->leader_id == 0) {
        report_no_leader(d);
        return;
    }
    if (d->cluster->outage[0] != '\0') {
        report_outage(d);
    } else if (d->cluster->awaits_replicas) {
        doctor_report(d, "partition_down", CRITICAL, NULL,
                      "Start the other nodes. To accept a single copy instead, run `holdfastctl cluster scale 1`.",
                      "Some keys cannot be written, because the restored data is not replicated yet.");
    }
    check_catch_ups(d, true);
    check_catch_ups(d, false);
    struct phrase risk = at_risk(d);
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        check_member(d, m, risk.text);
    }
    check_survival(d, risk.text);
    if (d->view->recent_leader_changes > LEADER_CHANGES_MAX) {
        doctor_report(d, "leader_changes_often", WARNING, NULL,
                      "Check for slow disks, CPU saturation and packet loss, or raise raft.election_timeout_ms.",
                      "The leader has changed %" PRIu64 " times within 15 minutes.", d->view->recent_leader_changes);
    }
}
