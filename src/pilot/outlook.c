/* SPDX-License-Identifier: Apache-2.0 */
/* outlook.c: see outlook.h. */
#include "outlook.h"

#include "margin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The cluster as this node sees it: the arguments of outlook_make. */
struct seen {
    const struct configuration *cluster;
    const bool *connected;
    uint64_t own_id;
};

/* The member at this place of the report if it works; NULL otherwise. */
static const struct member *working(const struct seen *seen, const struct group_report *report, size_t place)
{
    int at = configuration_find(seen->cluster, report->ids[place]);
    bool works = at >= 0 && seen->connected[at] && (report->flags[place] & REPLICA_READY) != 0;
    return works ? &seen->cluster->members[at] : NULL;
}

/* The margin of the voters with the flag `set`. The members in `lost_zone` count as failed; NULL: no zone is lost. */
static struct margin margin_of(const struct seen *seen, const struct group_report *report, unsigned set,
                               const char *lost_zone)
{
    struct margin margin = {0};
    for (size_t i = 0; i < report->count; i++) {
        if ((report->flags[i] & set) != 0) {
            const struct member *m = working(seen, report, i);
            margin_add_voter(&margin, m != NULL && (lost_zone == NULL || strcmp(m->zone, lost_zone) != 0));
        }
    }
    return margin;
}

/* Group 0 sends no report, so this makes one from the members of the cluster. Each of them counts as caught up. */
static void report_group_0(const struct configuration *cluster, const struct configuration *committed,
                           struct group_report *out)
{
    *out = (struct group_report){.count = (uint32_t)cluster->count};
    for (size_t i = 0; i < cluster->count; i++) {
        const struct member *m = &cluster->members[i];
        out->ids[i] = m->id;
        out->flags[i] = (uint8_t)(REPLICA_READY | group_report_vote_flags(m, committed));
    }
}

/* ---- zones ------------------------------------------------------------------------------------------- */

static int compare_zones(const void *left, const void *right)
{
    return strcmp(((const struct outlook_zone *)left)->name, ((const struct outlook_zone *)right)->name);
}

/* Lists each zone of the members once, in the order of the names. */
static void list_zones(const struct configuration *cluster, struct outlook *out)
{
    out->zone_count = 0;
    for (const struct member *m = cluster->members; m < cluster->members + cluster->count; m++) {
        bool known = m->zone[0] == '\0';
        for (size_t i = 0; i < out->zone_count; i++) {
            known = known || strcmp(out->zones[i].name, m->zone) == 0;
        }
        if (!known) {
            struct outlook_zone *zone = &out->zones[out->zone_count++];
            memcpy(zone->name, m->zone, sizeof(zone->name));
            zone->needed_by[0] = '\0';
        }
    }
    qsort(out->zones, out->zone_count, sizeof(out->zones[0]), compare_zones);
}

/* Whether the group keeps a majority if all members in the zone fail. A group without a report has none even now. */
static bool survives_zone(const struct seen *seen, const struct group_report *report, const char *zone)
{
    /* While the voters change, the group needs a majority of the new ones and a majority of the old ones. */
    return report != NULL && margin_has_majority(margin_of(seen, report, REPLICA_VOTES, zone)) &&
           margin_has_majority(margin_of(seen, report, REPLICA_VOTED, zone));
}

/* Names the partition in each zone that it cannot do without, unless an earlier partition is named there. */
static void judge_zones(const struct seen *seen, const struct partition *p, const struct group_report *report,
                        struct outlook *out)
{
    for (struct outlook_zone *zone = out->zones; zone < out->zones + out->zone_count; zone++) {
        if (zone->needed_by[0] == '\0' && !survives_zone(seen, report, zone->name)) {
            memcpy(zone->needed_by, p->name, sizeof(zone->needed_by));
        }
    }
}

/* ---- the next machine -------------------------------------------------------------------------------- */

/* How many voters the group can have with the members that are there. */
static size_t voters_wanted(const struct seen *seen, const struct partition *p)
{
    const struct pilot_policy policy = {.voters = seen->cluster->policy.voters};
    /* A lone voter is never enough while a member that this node has not reached yet could make it three. */
    bool counts_all = configuration_voter_count(seen->cluster) == 1;
    size_t there = 0;
    for (size_t i = 0; i < seen->cluster->count; i++) {
        there += (counts_all || seen->connected[i]) && !seen->cluster->members[i].draining;
    }
    if (p->group == GROUP_DEFAULT) {
        return pilot_voters_wanted(&policy, there);
    }
    return p->automatic ? MIN(p->voters, there) : placement_voters(p, seen->cluster);
}

/* Returns what the group lacks; NULL: nothing. *who: the member that the text is about, or "". */
static const char *lack_of(const struct seen *seen, const struct partition *p, const struct group_report *report,
                           const char **who)
{
    size_t voters = 0;
    bool changing = false;
    if (report == NULL) {
        return "it has no leader";
    }
    for (size_t i = 0; i < report->count; i++) {
        int at = configuration_find(seen->cluster, report->ids[i]);
        unsigned votes = report->flags[i] & (REPLICA_VOTES | REPLICA_VOTED);
        if (votes == 0) {
            continue;
        }
        voters++;
        changing = changing || votes != (REPLICA_VOTES | REPLICA_VOTED);
        if (at < 0) {
            return "a former member still votes";
        }
        if (working(seen, report, i) == NULL) {
            *who = seen->cluster->members[at].name;
            return " votes, but is unreachable or lagging";
        }
    }
    /* A group that grows from one voter to three has all three by now, but cannot do without the first yet. */
    if (changing) {
        return "its voters are changing";
    }
    if (voters < voters_wanted(seen, p)) {
        return "it has too few voters";
    }
    int own = configuration_find(seen->cluster, seen->own_id), flags = group_report_flags(report, seen->own_id);
    bool hosts = own < 0 || placement_is_host(p, seen->cluster->members[own].name);
    return hosts && (flags < 0 || (flags & REPLICA_READY) == 0) ? "this node has not caught up" : NULL;
}

/* ---- this node's replicas ---------------------------------------------------------------------------- */

static bool has_firm_vote(int flags)
{
    return flags >= 0 && (flags & REPLICA_VOTES) != 0 && (flags & REPLICA_VOTED) != 0;
}

/* Whether the group has fewer voters than it should. A voter that is down counts, but a former member does not. */
static bool has_vacancy(const struct seen *seen, const struct partition *p, const struct group_report *report)
{
    size_t voters = 0;
    for (size_t i = 0; i < report->count; i++) {
        voters += has_firm_vote(report->flags[i]) && configuration_find(seen->cluster, report->ids[i]) >= 0;
    }
    /* A node that has just started may not have reached the others, and then expects too few voters. But the
     * autopilot never rests at an even number while it has a standby. */
    return voters < voters_wanted(seen, p) || (p->group == GROUP_DEFAULT && voters % 2 == 0);
}

/* Returns what this node has yet to do for the group; NULL: nothing. `report` is NULL if none has arrived. */
static const char *own_lack_of(const struct seen *seen, const struct partition *p, const struct group_report *report)
{
    int at = configuration_find(seen->cluster, seen->own_id);
    if (at < 0) {
        return "this node is not a member yet";
    }
    if (report == NULL) {
        return "its leader has not reported yet";
    }
    const struct member *own = &seen->cluster->members[at];
    int flags = group_report_flags(report, own->id);
    bool hosts = placement_is_host(p, own->name);
    if (hosts && (flags < 0 || (flags & REPLICA_READY) == 0)) {
        return "this node has not caught up";
    }
    bool may_get_vote = (hosts || p->automatic) && !own->draining && !has_firm_vote(flags);
    return may_get_vote && has_vacancy(seen, p, report) ? "it lacks a voter, and this node does not vote yet" : NULL;
}

static void judge_own_replica(const struct seen *seen, const struct partition *p, const struct group_report *report,
                              struct outlook *out)
{
    const char *lack = own_lack_of(seen, p, report);
    if (lack != NULL && out->joining[0] == '\0') {
        (void)snprintf(out->joining, sizeof(out->joining), "%s: %s", p->name, lack);
    }
    int flags = report != NULL ? group_report_flags(report, seen->own_id) : -1;
    if (has_firm_vote(flags) && (flags & REPLICA_READY) == 0 && out->lagging[0] == '\0') {
        (void)snprintf(out->lagging, sizeof(out->lagging), "%s: this node votes, but has not caught up", p->name);
    }
}

/* ---- all groups -------------------------------------------------------------------------------------- */

/* Adds the verdicts on one group to the outlook. `report` is NULL if the group has no leader. */
static void judge(const struct seen *seen, const struct partition *p, const struct group_report *report,
                  struct outlook *out)
{
    const char *who = "", *lack = out->unsettled[0] == '\0' ? lack_of(seen, p, report, &who) : NULL;
    if (lack != NULL) {
        (void)snprintf(out->unsettled, sizeof(out->unsettled), "%s: %s%s", p->name, who, lack);
    }
    if (report != NULL && !margin_survives_a_failure(margin_of(seen, report, REPLICA_VOTES, NULL))) {
        if (out->at_risk_count++ == 0) {
            memcpy(out->first_at_risk, p->name, sizeof(out->first_at_risk));
        }
    }
    judge_zones(seen, p, report, out);
}

void outlook_make(const struct configuration *cluster, const struct configuration *committed, const bool *connected,
                  uint64_t own_id, const struct groups_view *groups, struct outlook *out)
{
    static const struct partition group_0 = {.name = "group 0"};
    const struct seen seen = {.cluster = cluster, .connected = connected, .own_id = own_id};
    struct group_report first;
    out->unsettled[0] = out->lagging[0] = out->joining[0] = out->first_at_risk[0] = '\0';
    out->at_risk_count = 0;
    list_zones(cluster, out);
    report_group_0(cluster, committed, &first);
    judge(&seen, &group_0, &first, out);
    judge_own_replica(&seen, &group_0, &first, out);
    for (size_t i = 0; i < groups->map->count; i++) {
        const struct partition *p = &groups->map->items[i];
        const struct group_report *report = group_reports_find(groups->reports, groups->report_count, p->group);
        if (p->group == GROUP_DEFAULT) {
            continue;
        }
        bool is_down = groups->outages != NULL && outages_find(groups->outages, p->group) != NULL;
        judge(&seen, p, is_down ? NULL : report, out);
        if (!is_down) {
            judge_own_replica(&seen, p, report, out);
        }
    }
}
