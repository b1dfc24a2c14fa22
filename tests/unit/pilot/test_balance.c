/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of balance.h and outlook.h. The members are a, b, c and so on, and their ids are 1, 2, 3. */
#include "suite.h"

#include "outlook.h"

#define SECOND UINT64_C(1000000)
#define GIB    (UINT64_C(1) << 30)

static struct configuration cluster;
static struct pilot_view view;
static struct partition partitions[40];
static struct partition_map map;
static struct group_report reports[ARRAY_COUNT(partitions)];
static struct outages outages;
static struct rooms rooms;
static struct balance_decision decision;

/* One character for each member: its zone, or '-'. The first three vote. */
static void members(const char *zones)
{
    cluster = (struct configuration){.policy = {.voters = 3, .heal_after_s = 30}};
    view = (struct pilot_view){.configuration = &cluster, .settled = true, .leader_id = 1, .stable_us = 5 * SECOND};
    map = (struct partition_map){.items = partitions};
    outages.count = rooms.count = 0;
    for (size_t i = 0; zones[i] != '\0'; i++) {
        cluster.members[cluster.count++] = (struct member){.id = i + 1,
                                                           .name = {(char)('a' + i)},
                                                           .zone = {(char)(zones[i] == '-' ? '\0' : zones[i])},
                                                           .voter_incoming = i < 3,
                                                           .voter_outgoing = i < 3};
        view.members[view.member_count++] =
            (struct pilot_member){.id = i + 1, .alive = true, .caught_up = true, .steady_us = 60 * SECOND};
    }
}

/* The group has reached the nodes of its partition. */
static void arrive(size_t at)
{
    reports[at].count = (uint32_t)partitions[at].node_count;
    for (size_t i = 0; i < partitions[at].node_count; i++) {
        reports[at].ids[i] = (uint64_t)(partitions[at].nodes[i][0] - 'a') + 1;
        reports[at].flags[i] = REPLICA_VOTES | REPLICA_VOTED | REPLICA_READY;
    }
}

static struct group_report *partition_on(const char *nodes)
{
    size_t at = map.count++;
    struct partition *p = &partitions[at];
    *p = (struct partition){.group = (uint32_t)at + 1, .voters = 3, .automatic = true};
    (void)snprintf(p->name, sizeof(p->name), "p%zu", at);
    for (; nodes[p->node_count] != '\0'; p->node_count++) {
        p->nodes[p->node_count][0] = nodes[p->node_count];
    }
    reports[at] = (struct group_report){.group = p->group, .term = 1};
    arrive(at);
    return &reports[at];
}

static void silence(char name, uint64_t seconds)
{
    struct pilot_member *seen = &view.members[name - 'a'];
    *seen = (struct pilot_member){.id = seen->id, .silent_us = seconds * SECOND};
}

static struct groups_view groups(void)
{
    return (struct groups_view){&map, reports, map.count, &outages, &rooms};
}

/* The first move; "": none. */
static const char *decide(bool patient)
{
    const struct groups_view all = groups();
    balance_decide(&view, &all, patient, &decision);
    return decision.plan.count > 0 ? decision.plan.moves[0] : "";
}

static void begin(void)
{
    CU_ASSERT_FATAL(decision.due);
    partition_place_as(&partitions[decision.at], &decision.place);
}

/* Returns the number of moves. */
static size_t settle(void)
{
    size_t moves = 0;
    for (; decide(true)[0] != '\0'; moves++) {
        CU_ASSERT_FATAL(moves < 1000);
        begin();
        arrive(decision.at);
    }
    return moves;
}

static size_t replicas_on(size_t member)
{
    size_t count = 0;
    for (size_t i = 0; i < map.count; i++) {
        count += placement_is_host(&partitions[i], cluster.members[member].name);
    }
    return count;
}

static void new_members_get_their_share_by_the_fewest_moves(void)
{
    members("---------");
    for (size_t i = 0; i < 3; i++) {
        partition_on("abc");
    }
    CU_ASSERT_STRING_EQUAL(decide(true), "move p0 from a to d, to even out the load");
    CU_ASSERT_EQUAL(decision.plan.count, 6);
    CU_ASSERT_EQUAL(settle(), 6);
    for (size_t i = 0; i < 9; i++) {
        CU_ASSERT_EQUAL(replicas_on(i), 1);
    }
}

static void large_and_busy_partitions_weigh_more(void)
{
    for (int busy = 0; busy <= 1; busy++) {
        members("------");
        struct group_report *heavy[] = {partition_on("abc"), partition_on("abc")};
        partition_on("def");
        partition_on("def");
        CU_ASSERT_STRING_EQUAL(decide(true), "");
        for (size_t i = 0; i < 2; i++) {
            *(busy ? &heavy[i]->writes_per_second : &heavy[i]->size_bytes) = busy ? 5000 : 4 * GIB;
        }
        CU_ASSERT(settle() > 0);
        for (size_t i = 0; i < 6; i++) {
            const char *name = cluster.members[i].name;
            CU_ASSERT(placement_is_host(&partitions[0], name) != placement_is_host(&partitions[1], name));
        }
    }
}

static void noise_moves_nothing(void)
{
    uint64_t random = 1;
    members("-------");
    for (size_t i = 0; i < 5; i++) {
        partition_on("abc")->writes_per_second = 1000;
    }
    CU_ASSERT(settle() > 0);
    for (size_t round = 0; round < 200; round++) {
        for (size_t i = 0; i < map.count; i++) {
            reports[i].writes_per_second = 850 + random_below(&random, 300);
        }
        CU_ASSERT_EQUAL_FATAL(settle(), 0);
    }
}

static void a_move_waits_for_the_one_before_but_not_for_ever(void)
{
    members("-----");
    partition_on("abc");
    partition_on("abc");
    (void)decide(true);
    begin();
    CU_ASSERT_STRING_EQUAL(decide(true),
                           "move p0 from b to e, to even out the load; waiting for the current move of p0");
    CU_ASSERT_FALSE(decision.due);
    (void)decide(false);
    CU_ASSERT(decision.due);
    silence('d', 1); /* the target */
    CU_ASSERT_STRING_EQUAL(decide(true), "move p1 from b to e, to even out the load");
    CU_ASSERT(decision.due);
    cluster.policy.paused = true;
    (void)decide(false);
    CU_ASSERT_FALSE(decision.due);
}

static void repairs_come_first_and_wait_only_for_repairs(void)
{
    members("------");
    partition_on("abc");
    partition_on("abe");
    partition_on("bde");
    partitions[0].nodes[0][0] = 'f'; /* on its way */
    silence('e', 29);
    CU_ASSERT(strstr(decide(true), "unreachable") == NULL);
    silence('e', 30);
    CU_ASSERT_STRING_EQUAL(decide(true), "move p1 from e to c, because e is unreachable");
    map.transfer.phase = TRANSFER_COPYING;
    begin();
    CU_ASSERT_STRING_EQUAL(decide(true),
                           "move p2 from e to a, because e is unreachable; waiting for the current move of p1");
    CU_ASSERT_FALSE(decision.due);
    arrive(1);
    (void)decide(true);
    CU_ASSERT(decision.due);
    outages.items[outages.count++] = (struct outage){.group = 3, .cause = 3};
    CU_ASSERT(strstr(decide(true), "p2") == NULL);
}

static void a_partition_gets_its_number_of_replicas(void)
{
    members("---");
    partition_on("a");
    CU_ASSERT_STRING_EQUAL(decide(true), "replicate p0 to b, c, because it wants 3 replicas");
    members("-----");
    partition_on("bde");
    partitions[0].node_count = 0; /* it was on all members */
    CU_ASSERT_STRING_EQUAL(decide(true), "remove p0 from a, c, because it wants 3 replicas");
    members("---");
    partition_on("abc");
    silence('c', 99);
    CU_ASSERT_STRING_EQUAL(decide(true), ""); /* no other member could have it */
    partitions[0].nodes[2][0] = 'x';
    CU_ASSERT_STRING_EQUAL(decide(true), "leave p0 on a, b: it wants 3 replicas, but only 2 can be placed");
    partitions[0].automatic = false;
    CU_ASSERT_STRING_EQUAL(decide(true), "");
}

static void a_target_is_steady_and_has_room(void)
{
    members("-----");
    partition_on("abc")->size_bytes = GIB;
    cluster.members[0].draining = true;
    view.members[3].steady_us = SECOND;
    (void)rooms_note(&rooms, 5, GIB / 2);
    CU_ASSERT_STRING_EQUAL(decide(true), "");
    (void)rooms_note(&rooms, 5, 2 * GIB);
    CU_ASSERT_STRING_EQUAL(decide(true), "move p0 from a to e, because a is draining");
}

static void replicas_leave_a_sick_member_only_for_a_sound_one(void)
{
    members("-----");
    partition_on("abc");
    view.members[0].standing = view.members[3].standing = STANDING_ASIDE;
    CU_ASSERT_STRING_EQUAL(decide(true), "");
    view.members[0].aside_us = 99 * SECOND;
    CU_ASSERT_STRING_EQUAL(decide(true), "move p0 from a to e, because a is degraded");
    view.members[4].standing = STANDING_RETURNED;
    CU_ASSERT_STRING_EQUAL(decide(true), "move p0 from a to e, because a is degraded");
    view.members[4].standing = STANDING_ASIDE;
    CU_ASSERT_STRING_EQUAL(decide(true), "");
    partition_on("a");
    partitions[1].voters = 1;
    CU_ASSERT_STRING_EQUAL(decide(true), "move p1 from a to b, because a is degraded");
}

static void a_returned_member_gets_a_replica_for_its_zone_but_not_for_the_load(void)
{
    members("xxyz");
    partition_on("abc");
    view.members[3].standing = STANDING_ASIDE;
    CU_ASSERT_STRING_EQUAL(decide(true), "");
    view.members[3].standing = STANDING_RETURNED;
    CU_ASSERT_STRING_EQUAL(decide(true), "move p0 from a to d, to spread it across zones");

    members("----");
    for (size_t i = 0; i < 4; i++) {
        partition_on("abc");
    }
    CU_ASSERT_STRING_EQUAL(decide(true), "move p0 from a to d, to even out the load");
    view.members[3].standing = STANDING_RETURNED;
    CU_ASSERT_STRING_EQUAL(decide(true), "");
}

static void a_repair_takes_a_returned_member_after_a_sound_one_and_before_a_sick_one(void)
{
    members("-----");
    partition_on("abc");
    cluster.members[2].draining = true;
    view.members[3].standing = STANDING_RETURNED;
    CU_ASSERT_STRING_EQUAL(decide(true), "move p0 from c to e, because c is draining");
    view.members[3].standing = STANDING_SENDS_AWAY;
    view.members[4].standing = STANDING_RETURNED;
    CU_ASSERT_STRING_EQUAL(decide(true), "move p0 from c to e, because c is draining");

    members("xyzzx");
    partition_on("abc");
    cluster.members[2].draining = true;
    view.members[3].standing = STANDING_RETURNED;
    CU_ASSERT_STRING_EQUAL(decide(true), "move p0 from c to d, because c is draining");
}

static void a_move_for_the_zones_spares_the_leader(void)
{
    members("xxyz");
    partition_on("abc")->leader = cluster.members[0].id;
    CU_ASSERT_STRING_EQUAL(decide(true), "move p0 from b to d, to spread it across zones");
}

static void zones_count_more_than_load(void)
{
    members("xxyyz");
    for (size_t i = 0; i < 6; i++) {
        partition_on("abc");
    }
    CU_ASSERT_STRING_EQUAL(decide(true), "move p0 from a to e, to spread it across zones");
    CU_ASSERT(settle() > 0);
    for (size_t i = 0; i < 5; i++) {
        CU_ASSERT_EQUAL(replicas_on(i), i == 4 ? 6 : 3);
    }
}

static void a_long_plan_is_cut(void)
{
    members("--------------------");
    for (size_t i = 0; i < ARRAY_COUNT(partitions); i++) {
        partition_on("abc");
    }
    (void)decide(true);
    CU_ASSERT(decision.plan.count == BALANCE_MOVES_MAX && decision.plan.more);
    CU_ASSERT_EQUAL(settle(), 102);
}

/* ---- outlook.h ------------------------------------------------------------------------------------------ */

static struct outlook outlook;

/* As the member d sees it. absent: the members that are not connected. */
static const char *unsettled_after(const struct configuration *committed, const char *absent)
{
    bool connected[MEMBERS_MAX];
    const struct groups_view all = groups();
    for (size_t i = 0; i < cluster.count; i++) {
        connected[i] = strchr(absent, cluster.members[i].name[0]) == NULL;
    }
    outlook_make(&cluster, committed, connected, 4, &all, &outlook);
    return outlook.unsettled;
}

static const char *unsettled(const char *absent)
{
    return unsettled_after(&cluster, absent);
}

static void the_loss_of_each_zone_is_judged(void)
{
    members("zyxx");
    partition_on("bcd");
    (void)unsettled("");
    CU_ASSERT_EQUAL_FATAL(outlook.zone_count, 3);
    CU_ASSERT_STRING_EQUAL(outlook.zones[0].name, "x");
    CU_ASSERT_STRING_EQUAL(outlook.zones[0].needed_by, "p0");
    CU_ASSERT_STRING_EQUAL(outlook.zones[1].needed_by, "");
    CU_ASSERT_STRING_EQUAL(outlook.zones[2].needed_by, "");
    (void)unsettled("a");
    CU_ASSERT_STRING_EQUAL(outlook.zones[1].needed_by, "group 0");
    CU_ASSERT_STRING_EQUAL(outlook.zones[2].needed_by, "");
}

static const char *joining(const char *absent)
{
    (void)unsettled(absent);
    return outlook.joining;
}

static void a_node_joins_by_catching_up_and_filling_vacancies(void)
{
    members("----");
    struct group_report *report = partition_on("abd");
    CU_ASSERT_STRING_EQUAL(joining(""), "");
    CU_ASSERT_STRING_EQUAL(joining("a"), "");
    report->flags[2] = REPLICA_VOTES | REPLICA_VOTED;
    CU_ASSERT_STRING_EQUAL(joining(""), "p0: this node has not caught up");
    CU_ASSERT_STRING_EQUAL(outlook.lagging, "p0: this node votes, but has not caught up");
    report->flags[2] = REPLICA_READY | REPLICA_VOTES;
    CU_ASSERT_STRING_EQUAL(joining(""), "p0: it lacks a voter, and this node does not vote yet");
    CU_ASSERT_STRING_EQUAL(outlook.lagging, "");
    report->term = 0;
    CU_ASSERT_STRING_EQUAL(joining(""), "p0: its leader has not reported yet");
    outages.items[outages.count++] = (struct outage){.group = report->group, .cause = report->group};
    CU_ASSERT_STRING_EQUAL(joining(""), "");

    members("----");
    report = partition_on("abc");
    CU_ASSERT_STRING_EQUAL(joining("c"), "");
    report->ids[2] = 99; /* a former member, perhaps this node before it lost its disk */
    CU_ASSERT_STRING_EQUAL(joining(""), "p0: it lacks a voter, and this node does not vote yet");
    cluster.members[2].voter_incoming = cluster.members[2].voter_outgoing = false;
    CU_ASSERT_STRING_EQUAL(joining("bc"), "group 0: it lacks a voter, and this node does not vote yet");
    cluster.members[3].draining = true;
    CU_ASSERT_STRING_EQUAL(joining(""), "");
}

static void the_next_machine_waits_for_all_voters(void)
{
    members("-----");
    struct group_report *report = partition_on("bce");
    CU_ASSERT_STRING_EQUAL(unsettled(""), "");
    CU_ASSERT_STRING_EQUAL(unsettled("a"), "group 0: a votes, but is unreachable or lagging");
    CU_ASSERT_STRING_EQUAL(unsettled("e"), "p0: e votes, but is unreachable or lagging");
    partitions[0].nodes[2][0] = 'd';
    CU_ASSERT_STRING_EQUAL(unsettled(""), "p0: this node has not caught up");
    report->count = 2;
    CU_ASSERT_STRING_EQUAL(unsettled(""), "p0: it has too few voters");
    report->ids[0] = 99;
    CU_ASSERT_STRING_EQUAL(unsettled(""), "p0: a former member still votes");
    report->term = 0;
    CU_ASSERT_STRING_EQUAL(unsettled(""), "p0: it has no leader");
}

/* A group grows from the voter a to three. It stops without a until the end of the change is committed. */
static void the_next_machine_waits_for_the_end_of_a_change(void)
{
    members("----");
    struct group_report *report = partition_on("abc");
    struct configuration joint = cluster;
    joint.members[1].voter_outgoing = joint.members[2].voter_outgoing = false;
    CU_ASSERT_STRING_EQUAL(unsettled_after(&joint, ""), "group 0: its voters are changing");
    CU_ASSERT_STRING_EQUAL(unsettled(""), "");
    for (size_t i = 0; i < report->count; i++) {
        report->flags[i] = (uint8_t)(REPLICA_READY | group_report_vote_flags(&cluster.members[i], &joint));
    }
    CU_ASSERT_STRING_EQUAL(unsettled(""), "p0: its voters are changing");

    struct configuration before = joint;
    before.members[1].voter_incoming = before.members[2].voter_incoming = false;
    cluster = joint;
    CU_ASSERT_STRING_EQUAL(unsettled_after(&before, ""), "group 0: its voters are changing");
    CU_ASSERT_STRING_EQUAL(unsettled_after(&joint, ""), "group 0: its voters are changing");
}

static void a_lone_voter_is_too_few_for_three_members(void)
{
    members("----");
    for (size_t i = 1; i < cluster.count; i++) {
        cluster.members[i].voter_incoming = cluster.members[i].voter_outgoing = false;
    }
    CU_ASSERT_STRING_EQUAL(unsettled("bc"), "group 0: it has too few voters");
    cluster.policy.voters = 1;
    CU_ASSERT_STRING_EQUAL(unsettled("bc"), "");
}

/* The number of outages after a node that is connected to these members has added to them. */
static size_t count_unreached(const char *names)
{
    bool connected[MEMBERS_MAX];
    struct outages all = outages;
    for (size_t i = 0; i < cluster.count; i++) {
        connected[i] = strchr(names, cluster.members[i].name[0]) != NULL;
    }
    outages_add_unreached(&all, reports, map.count, &cluster, connected);
    return all.count;
}

static void a_group_is_reached_through_a_majority_of_its_voters(void)
{
    members("-----");
    struct group_report *report = partition_on("abcd");
    report->flags[3] = REPLICA_READY;
    CU_ASSERT_EQUAL(count_unreached("e"), 0); /* the report of a lone group is not kept up to date */
    partition_on("e");
    CU_ASSERT_EQUAL(count_unreached("ace"), 0);
    CU_ASSERT_EQUAL(count_unreached("ade"), 1);
    report->ids[0] = 99;
    CU_ASSERT_EQUAL(count_unreached("acde"), 1);
    outages.items[outages.count++] = (struct outage){.group = report->group, .cause = report->group};
    CU_ASSERT_EQUAL(count_unreached("d"), 2);
    reports[1].term = 0;
    CU_ASSERT_EQUAL(count_unreached("d"), 1);
}

static bool fits_load(void)
{
    char reason[PILOT_REASON_MAX];
    return balance_fits_load(&map, &cluster, &rooms, reason);
}

/* Member a has the restored node's empty partitions, and a disk that is too small for its share of them. */
static void partitions_that_await_a_backup_go_where_they_will_fit(void)
{
    members("-------");
    for (size_t i = 0; i < 6; i++) {
        partition_on("a");
        partitions[i].awaited_revision = 7;
        partitions[i].awaited_bytes = GIB;
    }
    CU_ASSERT_FALSE(fits_load());
    CU_ASSERT_STRING_EQUAL(decide(true), "");
    for (size_t i = 0; i < cluster.count; i++) {
        (void)rooms_note(&rooms, i + 1, (i == 0 ? 0 : 4 * GIB) + BALANCE_LOAD_LOG_BYTES);
    }
    CU_ASSERT_FALSE(fits_load());
    for (size_t moves = 0; decide(true)[0] != '\0'; moves++) { /* no move waits for the one before */
        CU_ASSERT_FATAL(moves < 100 && decision.is_free);
        begin();
    }
    CU_ASSERT_EQUAL(replicas_on(0), 0);
    CU_ASSERT_TRUE(fits_load());
    partitions[0].awaits_replica = true;
    CU_ASSERT_FALSE(fits_load());
}

static bool restored_accepts_writes(void)
{
    const struct groups_view all = groups();
    partitions[0].awaits_replica = true;
    bool is_changed = balance_restored(&cluster, &all, &map);
    CU_ASSERT_EQUAL(is_changed, !partitions[0].awaits_replica);
    return is_changed;
}

static void a_restored_partition_waits_for_voters_in_its_group_and_in_group_0(void)
{
    members("---");
    struct group_report *report = partition_on("ab");
    CU_ASSERT_TRUE(restored_accepts_writes());
    report->flags[1] = REPLICA_VOTES | REPLICA_READY; /* the change is not committed */
    CU_ASSERT_FALSE(restored_accepts_writes());
    arrive(0);
    cluster.count = 1;
    CU_ASSERT_FALSE(restored_accepts_writes());
    cluster.policy.voters = 1;
    CU_ASSERT_TRUE(restored_accepts_writes());
    cluster.policy.voters = 3;
    partitions[0].voters = 1;
    CU_ASSERT_TRUE(restored_accepts_writes());
}

/* The outage of the report's group. `seen` has a letter for each member: heard, by others, missing or replaced. */
static struct outage judged(const struct group_report *report, const char *seen)
{
    static const char letters[] = "homr";
    enum presence presence[MEMBERS_MAX];
    struct outages all = {.count = 1, .items = {{.group = report->group, .cause = report->group}}};
    for (size_t i = 0; i < cluster.count; i++) {
        presence[i] = (enum presence)(strchr(letters, seen[i]) - letters);
    }
    outages_judge(&all, report, 1, &cluster, presence);
    return all.items[0];
}

static void an_outage_is_lost_or_doubtful_by_its_voters(void)
{
    members("----");
    struct group_report *report = partition_on("abc");
    CU_ASSERT_EQUAL(judged(report, "hmmm").missing, 6);
    CU_ASSERT_FALSE(judged(report, "hmrr").is_lost);
    CU_ASSERT_TRUE(judged(report, "hrrh").is_lost);
    CU_ASSERT_TRUE(judged(report, "homh").is_doubtful);
    CU_ASSERT_FALSE(judged(report, "ommh").is_doubtful);
    CU_ASSERT_FALSE(judged(report, "hhho").is_doubtful);
    report->ids[0] = 99; /* no longer a member */
    CU_ASSERT_TRUE(judged(report, "hhrh").is_lost);
    report->count = 0; /* no voter is known */
    CU_ASSERT_FALSE(judged(report, "rrrr").is_lost);
}

SUITE("balance", TEST(an_outage_is_lost_or_doubtful_by_its_voters),
      TEST(partitions_that_await_a_backup_go_where_they_will_fit),
      TEST(a_restored_partition_waits_for_voters_in_its_group_and_in_group_0),
      TEST(new_members_get_their_share_by_the_fewest_moves), TEST(large_and_busy_partitions_weigh_more),
      TEST(noise_moves_nothing), TEST(a_move_waits_for_the_one_before_but_not_for_ever),
      TEST(repairs_come_first_and_wait_only_for_repairs), TEST(a_partition_gets_its_number_of_replicas),
      TEST(a_target_is_steady_and_has_room), TEST(replicas_leave_a_sick_member_only_for_a_sound_one),
      TEST(zones_count_more_than_load), TEST(a_move_for_the_zones_spares_the_leader),
      TEST(a_repair_takes_a_returned_member_after_a_sound_one_and_before_a_sick_one),
      TEST(a_returned_member_gets_a_replica_for_its_zone_but_not_for_the_load), TEST(a_long_plan_is_cut),
      TEST(the_loss_of_each_zone_is_judged), TEST(the_next_machine_waits_for_all_voters),
      TEST(the_next_machine_waits_for_the_end_of_a_change), TEST(a_lone_voter_is_too_few_for_three_members),
      TEST(a_node_joins_by_catching_up_and_filling_vacancies),
      TEST(a_group_is_reached_through_a_majority_of_its_voters))
