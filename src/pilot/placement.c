/* SPDX-License-Identifier: Apache-2.0 */
/* placement.c: the replicas and voters of one group; see placement.h. */
#include "placement.h"

#include "feature.h"

#include "margin.h"

#include <stdio.h>
#include <string.h>

/* Members get the votes in this order. */
enum claim {
    CLAIM_KEEPS,      /* a voter that should stay one */
    CLAIM_READY,      /* a learner that can vote at once */
    CLAIM_RETURNED,   /* the same, but it has only just returned (sickness.h) */
    CLAIM_SICK_KEEPS, /* a voter that has stepped aside */
    CLAIM_SICK_READY, /* a learner that could vote at once, but has stepped aside */
    CLAIM_FAILED,     /* a voter that is silent or draining */
    CLAIM_FOREIGN,    /* a voter that the partition does not ask for */
    CLAIM_NONE,
};

bool placement_is_host(const struct partition *p, const char *name)
{
    for (size_t i = 0; i < p->node_count; i++) {
        if (strcmp(p->nodes[i], name) == 0) {
            return true;
        }
    }
    return p->node_count == 0;
}

/* Whether the partition lets the member vote. If it names neither voters nor nodes, it follows the cluster's voters. */
static bool may_vote(const struct partition *p, const struct member *m)
{
    return p->voters == 0 && p->node_count == 0 ? m->voter_incoming : !m->leaving && placement_is_host(p, m->name);
}

bool placement_may_lead(const struct partition *p, const struct configuration *cluster, uint64_t id)
{
    int at = configuration_find(cluster, id);
    return at >= 0 && may_vote(p, &cluster->members[at]) && !cluster->members[at].draining;
}

bool placement_is_leaving(const struct partition *p, const struct configuration *cluster, uint64_t id)
{
    int at = configuration_find(cluster, id);
    return at >= 0 && (cluster->members[at].draining || !placement_is_host(p, cluster->members[at].name));
}

size_t placement_voters(const struct partition *p, const struct configuration *cluster)
{
    size_t wanted = p->voters != 0 ? p->voters : configuration_voter_count(cluster);
    size_t able = 0, draining = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        if (may_vote(p, &cluster->members[i])) {
            able++;
            draining += cluster->members[i].draining;
        }
    }
    wanted = MIN(able, wanted);
    /* An even number of voters does without a draining member, because one fewer tolerates as many failures. */
    return wanted % 2 == 0 && able - draining < wanted ? wanted - 1 : wanted;
}

/* Returns the place of the member that a group considers at this step. Each group begins with another member, so that
 * groups with few voters are spread over all members. */
static size_t member_at_step(const struct partition *p, const struct configuration *cluster, size_t step)
{
    ASSERT(cluster->count > 0);
    return (p->group + step) % cluster->count;
}

/* Sets votes[i], which must all be false, for up to `wanted` members, one after another. The next one is always that
 * with the least `rank[i] + zone_weight * votes in its zone`. A member with the rank SIZE_MAX is never chosen. */
static void pick(const struct partition *p, const struct configuration *cluster, const size_t *rank, size_t zone_weight,
                 size_t wanted, bool *votes)
{
    uint64_t chosen = 0; /* the members with votes[i], as a set for configuration_zone_count */
    for (; wanted > 0; wanted--) {
        size_t best = SIZE_MAX, least = SIZE_MAX;
        for (size_t step = 0; step < cluster->count; step++) {
            size_t i = member_at_step(p, cluster, step);
            if (!votes[i] && rank[i] != SIZE_MAX) {
                size_t sum = rank[i] + zone_weight * configuration_zone_count(cluster, chosen, &cluster->members[i]);
                if (sum < least) {
                    best = i;
                    least = sum;
                }
            }
        }
        if (best != SIZE_MAX) {
            votes[best] = true;
            chosen |= UINT64_C(1) << best;
        }
    }
}

/* Counts the partitions whose list of nodes has this name. */
static size_t replicas_named(const struct partition_map *map, const char *name)
{
    size_t count = 0;
    for (size_t i = 0; i < map->count; i++) {
        count += map->items[i].node_count > 0 && placement_is_host(&map->items[i], name);
    }
    return count;
}

void placement_found(struct partition *p, const struct configuration *cluster, const struct partition_map *first_map)
{
    size_t wanted = placement_voters(p, cluster), rank[MEMBERS_MAX];
    bool names = p->automatic && p->node_count == 0, votes[MEMBERS_MAX] = {false};
    for (size_t i = 0; i < cluster->count; i++) {
        const struct member *m = &cluster->members[i];
        if (wanted == 0 ? !m->voter_incoming : !may_vote(p, m)) {
            rank[i] = SIZE_MAX;
        } else if (names && first_map != NULL) {
            rank[i] = replicas_named(first_map, m->name);
        } else { /* The voters of the cluster come first, because a standby may have been dead for long. */
            rank[i] = m->voter_incoming ? 0 : (size_t)PARTITIONS_MAX * MEMBERS_MAX;
        }
    }
    pick(p, cluster, rank, PARTITIONS_MAX, wanted == 0 || wanted > PARTITION_NODES_MAX ? PARTITION_NODES_MAX : wanted,
         votes);
    p->first_level = cluster->feature_level >= FEATURE_LEVEL_0_6 ? (uint8_t)cluster->feature_level : 0;
    p->founder_count = 0;
    for (size_t step = 0; step < cluster->count; step++) {
        size_t i = member_at_step(p, cluster, step);
        if (votes[i] && names) {
            memcpy(p->nodes[p->node_count++], cluster->members[i].name, sizeof(p->nodes[0]));
        }
        if (votes[i]) {
            ASSERT(p->founder_count < PARTITION_NODES_MAX);
            p->founders[p->founder_count++] = cluster->members[i].id;
        }
    }
}

/* Writes the reason and returns false, so that the caller can return in one statement. */
static bool not_reached(char *reason, const char *name, const char *text)
{
    (void)snprintf(reason, PILOT_REASON_MAX, "%s %s", name, text);
    return false;
}

bool placement_is_reached(const struct partition *p, const struct configuration *cluster,
                          const struct configuration *group, char *reason)
{
    const char *learner = NULL, *foreign = NULL;
    size_t voters = 0, wanted = placement_voters(p, cluster);
    reason[0] = '\0';
    if (p->automatic && p->node_count != MIN(p->voters, cluster->count)) {
        return not_reached(reason, cluster->policy.paused ? "the paused autopilot" : "the autopilot",
                           "has yet to choose its nodes");
    }
    for (size_t i = 0; i < p->node_count; i++) {
        if (configuration_find_name(cluster, p->nodes[i]) < 0) {
            return not_reached(reason, p->nodes[i], "is not a member of the cluster");
        }
    }
    for (size_t i = 0; i < cluster->count; i++) {
        const struct member *m = &cluster->members[i];
        bool has = configuration_find(group, m->id) >= 0, votes = configuration_is_voter(group, m->id);
        if (!has && placement_is_host(p, m->name)) {
            return not_reached(reason, m->name, "has no replica yet");
        }
        voters += votes && may_vote(p, m);
        if (!votes && may_vote(p, m)) {
            learner = m->name;
        }
        if (has && !placement_is_host(p, m->name)) {
            foreign = m->name;
        }
    }
    if (voters < wanted && learner != NULL) {
        return not_reached(reason, learner, "must catch up before it can vote");
    }
    if (configuration_is_joint(group) || configuration_voter_count(group) != wanted) {
        return not_reached(reason, "the voters", "are changing");
    }
    return foreign == NULL || not_reached(reason, foreign, "still has a replica");
}

/* ---- the next members -------------------------------------------------------------------------------- */

static bool is_sound(const struct pilot_view *view, uint64_t id)
{
    return pilot_is_sound(pilot_seen(view, id));
}

/* Which claim the member has to a vote in the group (rules 1, 2 and 7). */
static enum claim claim_of(const struct pilot_view *view, const struct partition *p, const struct pilot_policy *policy,
                           const struct member *m)
{
    const struct pilot_member *seen = pilot_seen(view, m->id);
    if (!configuration_is_voter(view->configuration, m->id)) {
        if (!may_vote(p, m) || m->draining || !pilot_is_sound(seen)) {
            return CLAIM_NONE;
        }
        if (standing_is_aside(seen->standing)) {
            return CLAIM_SICK_READY;
        }
        return seen->standing == STANDING_RETURNED ? CLAIM_RETURNED : CLAIM_READY;
    }
    if (!may_vote(p, m)) {
        return CLAIM_FOREIGN;
    }
    uint64_t heal_after_us = policy->paused ? UINT64_MAX : policy->heal_after_us;
    if (seen->silent_us >= heal_after_us || m->draining) {
        return CLAIM_FAILED;
    }
    return pilot_is_long_aside(seen, heal_after_us) ? CLAIM_SICK_KEEPS : CLAIM_KEEPS;
}

/* If the leader would lose its vote while another voter of its zone keeps one, the two change places. So spreading the
 * votes over the zones costs no change of the leader. */
static void spare_leader(const struct pilot_view *view, const struct configuration *cluster, const enum claim *claims,
                         bool *votes)
{
    int own = configuration_find(cluster, view->leader_id);
    if (own < 0 || claims[own] != CLAIM_KEEPS || !is_sound(view, view->leader_id)) {
        return;
    }
    for (size_t i = 0; i < cluster->count && !votes[own]; i++) {
        if (votes[i] && claims[i] == CLAIM_KEEPS && member_shares_zone(&cluster->members[i], &cluster->members[own])) {
            votes[i] = false;
            votes[own] = true;
        }
    }
}

/* Sets votes[i] for each member i of the cluster that should vote next. */
static void choose(const struct pilot_view *view, const struct partition *p, const struct configuration *cluster,
                   bool votes[MEMBERS_MAX])
{
    enum claim claims[MEMBERS_MAX] = {0};
    size_t counts[CLAIM_NONE + 1] = {0};
    const struct pilot_policy policy = pilot_policy_of(cluster);
    for (size_t i = 0; i < cluster->count; i++) {
        claims[i] = claim_of(view, p, &policy, &cluster->members[i]);
        counts[claims[i]]++;
    }
    size_t wanted = placement_voters(p, cluster);
    size_t voting_hosts = counts[CLAIM_KEEPS] + counts[CLAIM_SICK_KEEPS] + counts[CLAIM_FAILED];
    size_t able = voting_hosts + counts[CLAIM_READY] + counts[CLAIM_RETURNED] + counts[CLAIM_SICK_READY];
    if (wanted == 0 || able < wanted) { /* the number stays until enough hosts are ready */
        wanted = voting_hosts + counts[CLAIM_FOREIGN];
    }
    /* An even spread over the zones matters more than the differences up to CLAIM_RETURNED, and less than
     * the later claims. Among equals, sound members come first. */
    enum { ZONE_WEIGHT = 2 * (CLAIM_RETURNED + 1) };
    size_t rank[MEMBERS_MAX];
    for (size_t i = 0; i < cluster->count; i++) {
        size_t step = claims[i] > CLAIM_RETURNED ? ZONE_WEIGHT * MEMBERS_MAX : 2;
        rank[i] = claims[i] == CLAIM_NONE ? SIZE_MAX : claims[i] * step + !is_sound(view, cluster->members[i].id);
    }
    pick(p, cluster, rank, cluster->policy.paused ? 0 : ZONE_WEIGHT, wanted, votes);
    /* The choice of one or two voters must not depend on the leader, because placement_may_need foresees it. */
    if (wanted > 2) {
        spare_leader(view, cluster, claims, votes);
    }
}

/* Whether a majority of the chosen voters is alive and caught up (rule 3). */
static bool has_sound_majority(const struct pilot_view *view, const struct configuration *cluster, const bool *votes)
{
    struct margin sound = {0};
    for (size_t i = 0; i < cluster->count; i++) {
        if (votes[i]) {
            margin_add_voter(&sound, is_sound(view, cluster->members[i].id));
        }
    }
    return margin_has_majority(sound);
}

static bool leader_is_sick(const struct pilot_view *view)
{
    return standing_is_aside(pilot_seen(view, view->leader_id)->standing);
}

/* Of the present voters that stay and may lead, the first of the best successors; NULL: there is none. */
static const struct member *find_successor(const struct pilot_view *view, const struct partition *p,
                                           const struct configuration *cluster, const bool *votes)
{
    const struct member *best = NULL;
    for (size_t step = 0; step < cluster->count; step++) {
        /* A sick leader chooses as that of group 0 does. Otherwise a group that follows group 0 would move twice. */
        size_t i = leader_is_sick(view) ? step : member_at_step(p, cluster, step);
        const struct member *m = &cluster->members[i];
        if (votes[i] && configuration_is_voter(view->configuration, m->id) && is_sound(view, m->id) &&
            placement_may_lead(p, cluster, m->id) && pilot_is_better_successor(view, m, best)) {
            best = m;
        }
    }
    return best;
}

void placement_decide(const struct pilot_view *view, const struct partition *p, const struct configuration *cluster,
                      struct placement_decision *out)
{
    const struct configuration *present = view->configuration;
    bool votes[MEMBERS_MAX] = {false};
    *out = (struct placement_decision){.target = *present};
    int own = configuration_find(cluster, view->leader_id);
    if (own < 0) {
        return; /* this node's list of members is out of date */
    }
    choose(view, p, cluster, votes);
    const struct member *next = find_successor(view, p, cluster, votes);
    bool goes = !votes[own] || !placement_may_lead(p, cluster, view->leader_id);
    bool is_relieved = leader_is_sick(view) && next != NULL && !standing_is_aside(pilot_seen(view, next->id)->standing);
    if (next != NULL && (goes || is_relieved || pilot_prefers(view, next, cluster->members[own].preference))) {
        out->successor = next->id;
    }
    /* The leader keeps its vote until it has handed over (rule 5). */
    votes[own] = true;
    if (out->successor != 0 || !has_sound_majority(view, cluster, votes)) {
        return;
    }
    struct configuration *target = &out->target;
    target->count = 0;
    target->feature_level = cluster->feature_level;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct member *m = &cluster->members[i];
        if (placement_is_host(p, m->name) || configuration_is_voter(present, m->id)) {
            target->members[target->count] = *m;
            target->members[target->count++].voter_incoming = votes[i];
        }
    }
}

/* Whether the group's leader would choose at most two voters, with the member `id` among them. That member counts as
 * caught up in the group if it is sound in the cluster. With others_catch_up, all other sound members count so too. */
static bool chooses_few_with(const struct pilot_view *cluster_view, const struct partition *p,
                             const struct group_report *report, uint64_t id, bool others_catch_up)
{
    const struct configuration *cluster = cluster_view->configuration;
    struct configuration group = *cluster;
    struct pilot_view view = *cluster_view;
    bool votes[MEMBERS_MAX] = {false};
    size_t voters = 0;
    view.configuration = &group;
    for (size_t i = 0; i < cluster->count; i++) {
        struct member *m = &group.members[i];
        int flags = group_report_flags(report, m->id);
        bool ready = (flags > 0 && (flags & REPLICA_READY) != 0) ||
                     ((others_catch_up || m->id == id) && is_sound(cluster_view, m->id));
        m->voter_incoming = m->voter_outgoing = flags > 0 && (flags & REPLICA_VOTES) != 0;
        view.members[i] = *pilot_seen(cluster_view, m->id);
        view.members[i].alive = view.members[i].caught_up = ready;
        view.members[i].unfit = false;
    }
    choose(&view, p, cluster, votes);
    for (size_t i = 0; i < cluster->count; i++) {
        voters += votes[i];
    }
    return voters <= 2 && votes[configuration_find(cluster, id)] && is_sound(&view, id);
}

bool placement_may_need(const struct pilot_view *cluster_view, const struct partition *p,
                        const struct group_report *report, uint64_t id)
{
    ASSERT(configuration_find(cluster_view->configuration, id) >= 0);
    return chooses_few_with(cluster_view, p, report, id, false) || chooses_few_with(cluster_view, p, report, id, true);
}

/* ---- disk space --------------------------------------------------------------------------------------- */

/* rooms_note ignores a change of at most the room divided by this number. */
#define ROOM_CHANGE_PART 32
#define LOG_SLACK_BYTES  (UINT64_C(64) << 20) /* write-ahead logs, and entries that wait for kv.db or to be trimmed */

const struct room *rooms_find(const struct rooms *rooms, uint64_t id)
{
    for (size_t i = 0; i < rooms->count; i++) {
        if (rooms->items[i].id == id) {
            return &rooms->items[i];
        }
    }
    return NULL;
}

/* The newest entry is the last one, so a full list forgets the node whose room has not changed for the longest time. */
bool rooms_note(struct rooms *rooms, uint64_t id, uint64_t bytes)
{
    const struct room *known = rooms_find(rooms, id);
    if (known != NULL &&
        (known->bytes > bytes ? known->bytes - bytes : bytes - known->bytes) <= known->bytes / ROOM_CHANGE_PART) {
        return false;
    }
    if (known != NULL || rooms->count == MEMBERS_MAX) {
        size_t at = known != NULL ? (size_t)(known - rooms->items) : 0;
        memmove(&rooms->items[at], &rooms->items[at + 1], (--rooms->count - at) * sizeof(rooms->items[0]));
    }
    ASSERT(rooms->count < MEMBERS_MAX);
    rooms->items[rooms->count++] = (struct room){.id = id, .bytes = bytes};
    return true;
}

uint64_t placement_transfer_bytes(uint64_t row_bytes, uint64_t log_keep_bytes)
{
    uint64_t log_bytes = log_keep_bytes + LOG_SLACK_BYTES;
    /* A row can be in raft.db, in both write-ahead logs and in a step that is under way, all at once. */
    uint64_t copies_bytes = 7 * row_bytes / 2;
    return row_bytes + MIN(copies_bytes, log_bytes);
}

const struct member *placement_lacks_room(const struct partition *p, const struct configuration *cluster,
                                          const struct configuration *except, const struct rooms *rooms, uint64_t bytes)
{
    for (size_t i = 0; i < cluster->count; i++) {
        const struct member *m = &cluster->members[i];
        const struct room *room = rooms_find(rooms, m->id);
        if (room != NULL && room->bytes < bytes && placement_is_host(p, m->name) &&
            (except == NULL || configuration_find(except, m->id) < 0)) {
            return m;
        }
    }
    return NULL;
}
