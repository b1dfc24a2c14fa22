/* SPDX-License-Identifier: Apache-2.0 */
/* group_report.c: decisions that need the reports of all groups; see placement.h. */
#include "placement.h"

#include "margin.h"

const struct group_report *group_reports_find(const struct group_report *reports, size_t count, uint32_t group)
{
    for (size_t i = 0; i < count; i++) {
        if (reports[i].group == group) {
            return reports[i].term != 0 ? &reports[i] : NULL;
        }
    }
    return NULL;
}

int group_report_flags(const struct group_report *report, uint64_t id)
{
    for (size_t i = 0; i < report->count; i++) {
        if (report->ids[i] == id) {
            return report->flags[i];
        }
    }
    return -1;
}

unsigned group_report_vote_flags(const struct member *m, const struct configuration *committed)
{
    bool voted = m->voter_outgoing;
    if (configuration_is_joint(committed)) {
        int at = configuration_find(committed, m->id);
        voted = at >= 0 && committed->members[at].voter_outgoing;
    }
    return (m->voter_incoming ? REPLICA_VOTES : 0U) | (voted ? REPLICA_VOTED : 0U);
}

/* Whether a majority of the replicas with the flag `set` is ready, counting only members of this cluster. */
static bool majority_stays(const struct group_report *report, const struct configuration *cluster, unsigned set)
{
    struct margin left = {0};
    for (size_t i = 0; i < report->count; i++) {
        if ((report->flags[i] & set) != 0) {
            bool is_member = configuration_find(cluster, report->ids[i]) >= 0;
            margin_add_voter(&left, is_member && (report->flags[i] & REPLICA_READY) != 0);
        }
    }
    return margin_has_majority(left);
}

bool group_report_survives(const struct group_report *report, const struct configuration *cluster)
{
    return majority_stays(report, cluster, REPLICA_VOTES) && majority_stays(report, cluster, REPLICA_VOTED);
}

/* Counts the groups that the member leads. */
static size_t led_by(const uint64_t *leaders, size_t count, uint64_t id)
{
    size_t led = 0;
    for (size_t i = 0; i < count; i++) {
        led += leaders[i] == id;
    }
    return led;
}

/* All members of the cluster vote in the group. `first` is the report of group 0, which lists them; NULL: there is
 * none. */
static bool is_everywhere(const struct group_report *r, const struct group_report *first)
{
    bool all = first != NULL;
    for (size_t i = 0; all && i < first->count; i++) {
        int flags = group_report_flags(r, first->ids[i]);
        all = flags >= 0 && (flags & REPLICA_VOTES) != 0;
    }
    return all;
}

void placement_spread(const struct group_report *reports, size_t count, uint64_t *leaders)
{
    const struct group_report *first = group_reports_find(reports, count, 0);
    for (size_t i = 0; i < count; i++) {
        int flags = is_everywhere(&reports[i], first) ? group_report_flags(&reports[i], first->leader) : -1;
        leaders[i] = flags >= 0 && (flags & REPLICA_MAY_LEAD) != 0 ? first->leader : reports[i].leader;
    }
    for (size_t i = 0; i < count; i++) {
        const struct group_report *r = &reports[i];
        if (is_everywhere(r, first)) {
            continue;
        }
        uint64_t best = r->leader;
        size_t least = led_by(leaders, count, r->leader) - 1;
        for (size_t k = 0; k < r->count && r->group != 0; k++) {
            size_t led = led_by(leaders, count, r->ids[k]);
            if ((r->flags[k] & REPLICA_MAY_LEAD) != 0 && led < least) {
                best = r->ids[k];
                least = led;
            }
        }
        leaders[i] = best;
    }
}

const struct outage *outages_find(const struct outages *outages, uint32_t group)
{
    for (size_t i = 0; i < outages->count; i++) {
        if (outages->items[i].group == group) {
            return &outages->items[i];
        }
    }
    return NULL;
}

/* Adds the verdicts on the voters with the flag `set`. While the voters change, both sets need a majority. */
static void judge_voters(struct outage *outage, const struct group_report *report, unsigned set,
                         const struct configuration *cluster, const enum presence *presence)
{
    struct margin left = {0}, running = {0};
    bool has_voters = false, has_unheard = false;
    for (size_t i = 0; i < report->count; i++) {
        int at = configuration_find(cluster, report->ids[i]);
        enum presence seen = at >= 0 ? presence[at] : PRESENCE_REPLACED;
        if ((report->flags[i] & set) == 0) {
            continue;
        }
        has_voters = true;
        has_unheard = has_unheard || seen == PRESENCE_HEARD_BY_OTHERS;
        margin_add_voter(&left, seen != PRESENCE_REPLACED);
        margin_add_voter(&running, seen == PRESENCE_HEARD || seen == PRESENCE_HEARD_BY_OTHERS);
        if (at >= 0 && seen == PRESENCE_MISSING) {
            outage->missing |= UINT64_C(1) << at;
        }
    }
    outage->is_lost = outage->is_lost || (has_voters && !margin_has_majority(left));
    outage->is_doubtful = outage->is_doubtful || (has_unheard && margin_has_majority(running));
}

void outages_judge(struct outages *outages, const struct group_report *reports, size_t count,
                   const struct configuration *cluster, const enum presence *presence)
{
    for (struct outage *outage = outages->items; outage < outages->items + outages->count; outage++) {
        *outage = (struct outage){.group = outage->group, .cause = outage->cause};
        for (const struct group_report *r = reports; r < reports + count; r++) {
            if (r->group == outage->cause) {
                judge_voters(outage, r, REPLICA_VOTES, cluster, presence);
                judge_voters(outage, r, REPLICA_VOTED, cluster, presence);
            }
        }
    }
}

void outages_set_lost(struct outages *outages, uint32_t group)
{
    const struct outage *known = outages_find(outages, group);
    size_t at = known != NULL ? (size_t)(known - outages->items) : outages->count++;
    ASSERT(at < ARRAY_COUNT(outages->items));
    outages->items[at] = (struct outage){.group = group, .cause = group, .is_lost = true};
}

static bool is_reached(const struct group_report *report, const struct configuration *cluster, const bool *connected)
{
    struct margin reached = {0};
    for (size_t i = 0; i < report->count; i++) {
        if ((report->flags[i] & REPLICA_VOTES) != 0) {
            int at = configuration_find(cluster, report->ids[i]);
            margin_add_voter(&reached, at >= 0 && connected[at]);
        }
    }
    return margin_has_majority(reached);
}

void outages_add_unreached(struct outages *outages, const struct group_report *reports, size_t count,
                           const struct configuration *cluster, const bool *connected)
{
    if (count <= 1) {
        return; /* group 0 does not report while it is alone, so its last report may name former voters */
    }
    for (const struct group_report *r = reports; r < reports + count; r++) {
        if (r->term != 0 && outages_find(outages, r->group) == NULL && !is_reached(r, cluster, connected)) {
            ASSERT(outages->count < ARRAY_COUNT(outages->items));
            outages->items[outages->count++] = (struct outage){.group = r->group, .cause = r->group};
        }
    }
}
