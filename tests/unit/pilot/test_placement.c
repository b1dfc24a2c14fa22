/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of placement.h, in a cluster of the five members n1 to n5, whose ids are their numbers. */
#include "feature.h"
#include "suite.h"

#include "placement.h"

static struct configuration cluster, group;
static struct pilot_view view;
static struct partition partition;
static struct placement_decision decision;

/* One letter for each member: v votes, l learns, - is not there. Capitals are silent for a minute. */
static void fill(struct configuration *c, const char *roles)
{
    *c = (struct configuration){.policy = {.heal_after_s = 30}};
    view = (struct pilot_view){.configuration = &group, .leader_id = 1};
    for (uint64_t id = 1; roles[id - 1] != '\0'; id++) {
        char role = roles[id - 1];
        bool votes = role == 'v' || role == 'V', alive = role >= 'a';
        if (role != '-') {
            c->members[c->count++] = (struct member){
                .id = id, .name = {'n', (char)('0' + id)}, .voter_incoming = votes, .voter_outgoing = votes};
            view.members[view.member_count++] =
                (struct pilot_member){.id = id, .alive = alive, .caught_up = alive, .silent_us = alive ? 0 : 60000000};
        }
    }
}

static void place(const char *members, uint32_t voters, const char *nodes)
{
    fill(&cluster, members);
    partition = (struct partition){.group = 5, .voters = voters};
    for (; nodes[partition.node_count] != '\0'; partition.node_count++) {
        (void)snprintf(partition.nodes[partition.node_count], sizeof(partition.nodes[0]), "n%c",
                       nodes[partition.node_count]);
    }
}

/* The decision of the leader n1. The members with the numbers in `aside` have stepped aside for a minute. */
static const char *next_with(const char *roles, const char *aside)
{
    static char text[6];
    fill(&group, roles);
    for (struct pilot_member *m = view.members; m < view.members + view.member_count; m++) {
        if (strchr(aside, (int)('0' + m->id)) != NULL) {
            m->standing = STANDING_ASIDE;
            m->aside_us = 60000000;
        }
    }
    placement_decide(&view, &partition, &cluster, &decision);
    for (uint64_t id = 1; id <= 5; id++) {
        int at = configuration_find(&decision.target, id);
        text[id - 1] = "-lv"[at < 0 ? 0 : 1 + decision.target.members[at].voter_incoming];
    }
    return text;
}

static const char *next(const char *roles)
{
    return next_with(roles, "");
}

static void a_sick_member_leaves_the_lead_and_the_vote_to_sound_ones(void)
{
    place("vvvvv", 3, "1234");
    CU_ASSERT_STRING_EQUAL(next_with("vvvl-", "2"), "vlvv-");
    CU_ASSERT_STRING_EQUAL(next_with("vvvl-", "24"), "vvvl-");
    CU_ASSERT_STRING_EQUAL(next_with("vVvl-", "4"), "vlvv-");
    place("vvvvv", 3, "123");
    CU_ASSERT_STRING_EQUAL(next_with("vvv--", "12"), "vvv--");
    CU_ASSERT_EQUAL(decision.successor, 3);
    CU_ASSERT_STRING_EQUAL(next_with("vvv--", "123"), "vvv--");
    CU_ASSERT_EQUAL(decision.successor, 0);
}

static void a_move_adds_then_exchanges_then_removes(void)
{
    char reason[PILOT_REASON_MAX];
    place("vvvvv", 3, "145");
    CU_ASSERT_STRING_EQUAL(next("vvv--"), "vvvll");
    CU_ASSERT_STRING_EQUAL(next("vvvLL"), "vvvll");
    CU_ASSERT_FALSE(placement_is_reached(&partition, &cluster, &group, reason));
    CU_ASSERT_STRING_EQUAL(reason, "n5 must catch up before it can vote");
    CU_ASSERT_STRING_EQUAL(next("vvvll"), "vllvv");
    CU_ASSERT_STRING_EQUAL(next("vllvv"), "v--vv");
    CU_ASSERT_STRING_EQUAL(next("v--vv"), "v--vv");
    CU_ASSERT_TRUE(placement_is_reached(&partition, &cluster, &group, reason));
}

static void the_leader_hands_over_before_it_loses_its_vote(void)
{
    place("vvvvv", 1, "4");
    CU_ASSERT_STRING_EQUAL(next("vvvL-"), "vvvl-");
    CU_ASSERT_STRING_EQUAL(next("vvvl-"), "vllv-");
    CU_ASSERT_EQUAL(decision.successor, 0);
    CU_ASSERT_STRING_EQUAL(next("vllv-"), "vllv-");
    CU_ASSERT_EQUAL(decision.successor, 4);
}

/* The members that the group may soon depend on, if it has reported these roles. */
static const char *needed(const char *members, const char *roles)
{
    static char text[6];
    struct group_report report = {.group = partition.group};
    size_t count = 0;
    fill(&group, roles);
    for (; report.count < group.count; report.count++) {
        report.ids[report.count] = group.members[report.count].id;
        report.flags[report.count] =
            (uint8_t)((group.members[report.count].voter_incoming ? REPLICA_VOTES | REPLICA_VOTED : 0) |
                      (view.members[report.count].alive ? REPLICA_READY : 0));
    }
    fill(&group, members);
    view.configuration = &cluster;
    for (uint64_t id = 1; id <= 5; id++) {
        if (placement_may_need(&view, &partition, &report, id)) {
            text[count++] = (char)('0' + id);
        }
    }
    text[count] = '\0';
    return text;
}

static void the_next_one_or_two_voters_are_needed(void)
{
    place("vvvvv", 3, "");
    CU_ASSERT_STRING_EQUAL(needed("vvvvv", "vvvll"), "");
    place("vllll", 0, "");
    CU_ASSERT_STRING_EQUAL(needed("vllll", "vvvll"), "1");
    place("vvvvv", 0, "45");
    CU_ASSERT_STRING_EQUAL(needed("vvvvv", "vvv--"), "45");
    CU_ASSERT_STRING_EQUAL(needed("vvvvV", "vvvlL"), ""); /* the move waits for a dead node */
    place("vvvvv", 3, "345");
    CU_ASSERT_STRING_EQUAL(needed("vvvVV", "v-LLL"), "13"); /* the first host that is ready replaces the only voter */
    cluster.members[2].draining = true;
    CU_ASSERT_STRING_EQUAL(needed("vvvVV", "v-lLL"), "1");
}

static void silence_never_shrinks_the_quorum(void)
{
    place("vvvvv", 3, "");
    CU_ASSERT_STRING_EQUAL(next("vvVLL"), "vvvll");
    CU_ASSERT_STRING_EQUAL(next("vvVLl"), "vvllv");
    cluster.policy.paused = true;
    CU_ASSERT_STRING_EQUAL(next("vvVLl"), "vvvll");
}

static void a_change_needs_a_sound_majority(void)
{
    place("vvvvv", 3, "123");
    CU_ASSERT_STRING_EQUAL(next("vVVvv"), "vvvvv");
}

static void a_group_follows_the_cluster(void)
{
    place("v-lvv", 0, "");
    CU_ASSERT_STRING_EQUAL(next("vVvll"), "v-lvv");
    place("vv---", 0, "");
    cluster.members[1].draining = true; /* so that it can be removed */
    CU_ASSERT_STRING_EQUAL(next("vv---"), "vl---");
    place("vvv--", 1, "5");
    CU_ASSERT_STRING_EQUAL(next("vvv--"), "vvv--");
}

static void leaders_spread_and_then_stay(void)
{
    struct group_report reports[7];
    uint64_t leaders[7];
    size_t led[4] = {0};
    for (uint32_t i = 0; i < 7; i++) {
        reports[i] = (struct group_report){.group = i,
                                           .count = 3,
                                           .leader = 1,
                                           .ids = {1, 2, 3},
                                           .flags = {REPLICA_MAY_LEAD, REPLICA_MAY_LEAD, REPLICA_MAY_LEAD}};
    }
    placement_spread(reports, 7, leaders);
    for (size_t i = 0; i < 7; i++) {
        reports[i].leader = leaders[i];
        led[leaders[i]]++;
    }
    CU_ASSERT(leaders[0] == 1 && led[1] == 3 && led[2] == 2 && led[3] == 2);
    placement_spread(reports, 7, leaders);
    for (size_t i = 0; i < 7; i++) {
        CU_ASSERT_EQUAL(leaders[i], reports[i].leader);
    }
}

/* Node 1 leads group 0. Only in group 3 does a member have no vote. */
static void groups_of_all_members_follow_group_0(void)
{
    const uint8_t fit = REPLICA_VOTES | REPLICA_MAY_LEAD;
    struct group_report reports[4];
    uint64_t leaders[4];
    for (uint32_t i = 0; i < 4; i++) {
        reports[i] = (struct group_report){
            .group = i, .count = 3, .term = 1, .leader = 1, .ids = {1, 2, 3}, .flags = {fit, fit, fit}};
    }
    reports[1].leader = reports[2].leader = 2;
    reports[2].flags[0] = REPLICA_VOTES;
    reports[3].flags[1] = 0;
    for (int look = 0; look < 2; look++) {
        placement_spread(reports, 4, leaders);
        CU_ASSERT(leaders[0] == 1 && leaders[1] == 1 && leaders[2] == 2 && leaders[3] == 3);
        for (size_t i = 0; i < 4; i++) {
            reports[i].leader = leaders[i];
        }
    }
}

static void votes_go_to_other_zones(void)
{
    place("vvvvv", 3, "");
    for (size_t i = 0; i < 5; i++) {
        cluster.members[i].zone[0] = "aabbc"[i];
    }
    CU_ASSERT_STRING_EQUAL(next("vvvll"), "vlvlv");
    CU_ASSERT_STRING_EQUAL(next("vvvlL"), "vvvll");
    CU_ASSERT_STRING_EQUAL(next("vlVlv"), "vllvv");
    cluster.policy.paused = true;
    CU_ASSERT_STRING_EQUAL(next("vvvll"), "vvvll");
}

/* The group would begin its choice with n2, which shares its zone with the leader. */
static void a_returned_member_votes_for_its_zone_and_the_leader_stays(void)
{
    place("vvvvv", 3, "");
    partition.group = 1;
    for (size_t i = 0; i < 5; i++) {
        cluster.members[i].zone[0] = "aabbc"[i];
    }
    fill(&group, "vvvll");
    view.members[4].standing = STANDING_RETURNED;
    placement_decide(&view, &partition, &cluster, &decision);
    CU_ASSERT_EQUAL(decision.successor, 0);
    for (size_t i = 0; i < 5; i++) {
        CU_ASSERT_EQUAL(decision.target.members[i].voter_incoming, "vlvlv"[i] == 'v');
    }
    CU_ASSERT_STRING_EQUAL(next_with("vvvll", "5"), "vvvll");
}

/* Holdfast 0.5 begins every group at one fixed level, and cannot read a map that names another. */
static void a_group_begins_at_the_level_of_the_cluster(void)
{
    struct partition p = {.group = 1};
    place("vvv--", 0, "");
    cluster.feature_level = FEATURE_LEVEL_0_4;
    placement_found(&p, &cluster, NULL);
    CU_ASSERT_EQUAL(p.first_level, 0);
    cluster.feature_level = FEATURE_LEVEL_NEWEST;
    placement_found(&p, &cluster, NULL);
    CU_ASSERT_EQUAL(p.first_level, FEATURE_LEVEL_NEWEST);
}

static void a_first_map_is_even(void)
{
    struct partition_map map = {0};
    size_t replicas[5] = {0};
    place("vvvll", 0, "");
    for (uint32_t number = 1; number <= 5; number++) {
        partition_map_add(&map, &(struct partition){.group = number, .voters = 3, .automatic = true});
    }
    for (struct partition *p = map.items; p < map.items + map.count; p++) {
        placement_found(p, &cluster, &map);
        CU_ASSERT_EQUAL_FATAL(p->node_count, 3);
        for (size_t i = 0; i < p->founder_count; i++) {
            replicas[p->founders[i] - 1]++;
        }
    }
    for (size_t i = 0; i < 5; i++) {
        CU_ASSERT_EQUAL(replicas[i], 3);
    }
    partition_map_free(&map);
}

SUITE("placement", TEST(votes_go_to_other_zones), TEST(a_first_map_is_even),
      TEST(a_group_begins_at_the_level_of_the_cluster), TEST(a_returned_member_votes_for_its_zone_and_the_leader_stays),
      TEST(a_sick_member_leaves_the_lead_and_the_vote_to_sound_ones), TEST(a_move_adds_then_exchanges_then_removes),
      TEST(the_leader_hands_over_before_it_loses_its_vote), TEST(silence_never_shrinks_the_quorum),
      TEST(a_change_needs_a_sound_majority), TEST(a_group_follows_the_cluster),
      TEST(the_next_one_or_two_voters_are_needed), TEST(leaders_spread_and_then_stay),
      TEST(groups_of_all_members_follow_group_0))
