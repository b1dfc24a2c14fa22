/* SPDX-License-Identifier: Apache-2.0 */
/* scenarios_fleet.c: see scenarios.h. Machines that come and go. In a set of machines, bit i is machine i. */
#include "scenarios.h"
#include "whole.h"

#include <stdio.h>

#define TIMEOUT_MS UINT64_C(500)
#define QUIET_MS   (6 * TIMEOUT_MS) /* duty_bootstrap_quiet_us */
#define WAIT_MS    90000

static size_t count_of(unsigned set)
{
    return (size_t)__builtin_popcount(set);
}

static void load_lightly(struct cluster *c)
{
    c->load.slots = 1;
    c->load.think_us_max = 1000000;
}

static const struct configuration *members_of(const struct cluster *c, size_t group)
{
    return group == 0 ? &c->checks.settled : &c->groups->items[group - 1].checks.settled;
}

static unsigned voters_of(const struct cluster *c, size_t group)
{
    unsigned voters = 0;
    for (size_t i = 0; i < c->node_count; i++) {
        voters |= (unsigned)configuration_is_voter(members_of(c, group), stage_id(c, i)) << i;
    }
    return voters;
}

static void pause_autopilot(struct cluster *c, bool paused)
{
    stage_wait(c, stage_leads_another, SIZE_MAX, WAIT_MS, "there is a leader");
    if (!c->failed) {
        members_ask(
            c, cluster_leader(c),
            &(struct member_request){.action = MEMBER_POLICY, .set_paused = true, .policy = {.paused = paused}});
    }
    stage_pass(c, 200);
}

/* ---- first start from DNS ----------------------------------------------------------------------------- */

static void expect_three(struct cluster *c)
{
    load_lightly(c);
    for (size_t i = 0; i < c->node_count; i++) {
        struct config *config = &c->machines[i].config;
        config->bootstrap = false;
        config->join_count = 0;
        config->expect = 3;
        (void)snprintf(config->discovery_dns, sizeof(config->discovery_dns), "all");
    }
}

/* As the discovery actor does it. */
static void answer(struct cluster *c, size_t node, unsigned named)
{
    if (c->machines[node].state != MACHINE_RUNNING) {
        return;
    }
    struct raft_seeds *seeds = MSG_NEW(struct raft_seeds, RAFT_SEEDS, NULL);
    for (size_t i = 0; i < c->node_count; i++) {
        if ((named >> i & 1) != 0) {
            (void)snprintf(seeds->addresses[seeds->count++], sizeof(seeds->addresses[0]), "n%zu:2380", i + 1);
        }
    }
    ACTOR_SEND(c->machines[node].actors->raft, seeds);
}

static void answer_all(struct cluster *c, unsigned named)
{
    for (size_t i = 0; i < c->node_count; i++) {
        answer(c, i, named);
    }
}

/* The answers differ and change, and each names the last machine. RULE_ONE_CLUSTER judges. */
static void dns_answers_differ(struct cluster *c)
{
    unsigned all = (1U << c->node_count) - 1, last = 1U << (c->node_count - 1);
    stage_start(c, 0, c->node_count);
    for (size_t round = 0; round < 6 && !c->failed; round++) {
        unsigned side = (unsigned)random_below(&c->random, all + 1);
        for (size_t i = 0; i < c->node_count; i++) {
            answer(c, i, ((side >> i & 1) != 0 ? side : all & ~side) | last);
        }
        stage_pass(c, random_below(&c->random, 2 * QUIET_MS));
    }
    answer_all(c, all);
    stage_wait(c, stage_members_are, c->node_count, WAIT_MS, "all machines are members of one cluster");
    stage_wait(c, stage_voters_are, 3, WAIT_MS, "three of them vote");
}

/* DNS names a machine that does not answer. It may have the data of a cluster, so three empty ones create none. */
static void dns_names_a_silent_machine(struct cluster *c)
{
    stage_start(c, 0, 3);
    answer_all(c, 0xf);
    stage_pass(c, 4 * QUIET_MS);
    stage_expect(c, c->checks.settled.count == 0, "no cluster is created while a named machine is silent");
    stage_start(c, 3, 1);
    answer(c, 3, 0xf);
    stage_wait(c, stage_members_are, 4, WAIT_MS, "all four create the cluster");
}

/* ---- removal ------------------------------------------------------------------------------------------ */

#define REMOVE_AFTER_S 8

static void remove_soon(struct cluster *c)
{
    load_lightly(c);
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.remove_after_s = REMOVE_AFTER_S;
    }
}

static bool is_member(const struct cluster *c, size_t node)
{
    return members_has(c, node);
}

/* No leader lasts for the whole time, and the standby goes all the same. It returns under its id. */
static void a_silent_standby_goes_and_returns(struct cluster *c)
{
    stage_start(c, 0, 4);
    stage_settle(c, 4);
    uint64_t id = stage_id(c, 3);
    stage_crash(c, 3);
    stage_pass(c, REMOVE_AFTER_S * UINT64_C(1000) / 4);
    stage_expect(c, members_has(c, 3), "the standby stays for a while");
    for (size_t i = 0; i < 8 && members_has(c, 3) && !c->failed; i++) {
        size_t leader = cluster_leader(c);
        cluster_move_leader(c, leader % 3, (leader + 1) % 3);
        stage_pass(c, REMOVE_AFTER_S * UINT64_C(1000) / 3);
    }
    stage_expect(c, c->checks.settled.count == 3, "the silent standby is removed although the leaders change");
    stage_start(c, 3, 1);
    stage_wait(c, is_member, 3, 20000, "the removed standby has joined again");
    stage_expect(c, stage_id(c, 3) == id, "it has kept its id");
}

static void declare_and_remove_at_once(struct cluster *c)
{
    load_lightly(c);
    c->plan.declared = true;
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.admit_declared = true;
        c->machines[i].config.remove_after_s = 1;
    }
}

/* A node that was announced starts again to take its id. It is not removed meanwhile, or it would have to be announced again. */
static void an_announced_node_is_slow_to_take_its_id(struct cluster *c)
{
    const struct member_request add = {.action = MEMBER_ADD, .id = 0x4444, .learner = true, .peer = "n4:2380"};
    stage_start(c, 0, 4);
    members_ask(c, stage_settle(c, 3), &add);
    stage_wait(c, stage_members_are, 4, WAIT_MS, "the node is admitted");
    stage_crash(c, 3);
    stage_pass(c, 3000);
    stage_start(c, 3, 1);
    c->restarts = true;
    stage_wait(c, is_member, 3, 20000, "the node is a member under the id that it was given");
    stage_expect(c, stage_id(c, 3) == add.id, "it has that id");
}

static void remove_soon_with_a_group(struct cluster *c)
{
    remove_soon(c);
    groups_use(c, 2);
}

static bool are_placed(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    bool led = true;
    for (size_t group = 0; group <= c->groups->count; group++) {
        led = led && stage_leader_of(c, group) != SIZE_MAX;
    }
    return led && placements_reached(c);
}

static bool votes_in_group_1(const struct cluster *c, size_t voters)
{
    return voters_of(c, 1) == voters && are_placed(c, 0);
}

/* n4 votes only in a group that does not heal, and n5 is named for another one. Neither is removed. */
static void needed_members_stay(struct cluster *c)
{
    stage_start(c, 0, 5);
    stage_settle(c, 5);
    stage_wait(c, are_placed, 0, WAIT_MS, "the groups run");
    placements_move(c, 1, 3, 0x0b);
    stage_wait(c, votes_in_group_1, 0x0b, WAIT_MS, "n4 votes in group 1");
    placements_move(c, 1, 3, 0);
    stage_pass(c, 500);
    stage_crash(c, 4);
    placements_move(c, 2, 3, 0x17);
    stage_pass(c, 500);
    stage_crash(c, 3);
    stage_pass(c, 2 * REMOVE_AFTER_S * UINT64_C(1000));
    stage_expect(c, members_has(c, 3), "a silent member that votes in a partition stays");
    stage_expect(c, members_has(c, 4), "a silent member that a partition names stays");
}

/* ---- zones -------------------------------------------------------------------------------------------- */

/* Zone z0 has n1 and n2, z1 has n3 and n4, z2 has n5 and n6. Group 1 has automatic replicas, and group 2 has them on all members. */
static void three_zones(struct cluster *c)
{
    load_lightly(c);
    groups_use(c, 2);
    placements_use_automatic(c, false);
    c->groups->map.items[1].automatic = false;
    for (size_t i = 0; i < c->node_count; i++) {
        struct config *config = &c->machines[i].config;
        struct config_member *own = &config->members[config->node_index];
        (void)snprintf(own->zone, sizeof(own->zone), "z%zu", i / 2);
    }
}

static bool is_spread(const struct cluster *c, size_t group)
{
    unsigned voters = voters_of(c, group);
    return count_of(voters & 0x03) == 1 && count_of(voters & 0x0c) == 1 && count_of(voters & 0x30) == 1;
}

static void wait_spread(struct cluster *c, uint64_t ms)
{
    stage_wait(c, is_spread, 0, ms, "the cluster has a voter in each zone");
    stage_wait(c, is_spread, 1, ms, "the automatic partition has a voter in each zone");
    stage_wait(c, is_spread, 2, ms, "the other partition has a voter in each zone");
}

static bool none_votes(const struct cluster *c, size_t machines)
{
    return ((voters_of(c, 0) | voters_of(c, 1) | voters_of(c, 2)) & machines) == 0;
}

static void each_zone_fails_and_returns(struct cluster *c)
{
    stage_start(c, 0, 6);
    stage_settle(c, 6);
    for (size_t zone = 0; zone < 3; zone++) {
        wait_spread(c, WAIT_MS);
        stage_wait(c, are_placed, 0, WAIT_MS, "no replica is moving");
        stage_crash(c, 2 * zone);
        stage_crash(c, 2 * zone + 1);
        stage_wait(c, none_votes, (size_t)3 << 2 * zone, WAIT_MS, "the other zones have all votes");
        stage_start(c, 2 * zone, 2);
    }
    wait_spread(c, WAIT_MS);
}

/* Cuts z0 off until the other zones have all votes. */
static void cut_first_zone_for_a_while(struct cluster *c)
{
    for (size_t other = 2; other < 6; other++) {
        stage_cut(c, 0, other);
        stage_cut(c, 1, other);
    }
    stage_wait(c, none_votes, 0x03, WAIT_MS, "the other zones have all votes");
    stage_pass(c, 8000); /* the leaders spread over the nodes that are left */
    stage_calm(c);
}

/* The nodes of a zone that is cut off step aside. They return 10 s after the cut has ended, and are not asked to lead
 * for another minute. The votes must not wait for that minute, because the cluster cannot lose another zone without
 * them. When the link flaps, the votes come and go, but the leaders stay. */
static void a_zone_is_cut_off_and_returns(struct cluster *c)
{
    stage_start(c, 0, 6);
    stage_settle(c, 6);
    wait_spread(c, WAIT_MS);
    stage_wait(c, are_placed, 0, WAIT_MS, "no replica is moving");
    cut_first_zone_for_a_while(c);
    size_t leaders[3];
    for (size_t group = 0; group < ARRAY_COUNT(leaders); group++) {
        leaders[group] = stage_leader_of(c, group);
    }
    wait_spread(c, 15000);
    cut_first_zone_for_a_while(c);
    wait_spread(c, 30000);
    for (size_t group = 0; group < ARRAY_COUNT(leaders); group++) {
        stage_expect(c, stage_leader_of(c, group) == leaders[group], "no leader changes for a zone that flaps");
    }
}

static void move_leader(struct cluster *c, size_t group, size_t to)
{
    const struct group_links *running = &c->machines[stage_leader_of(c, group) % 3].running;
    struct raft_change_members *m = MSG_NEW(struct raft_change_members, RAFT_CHANGE_MEMBERS, NULL);
    m->group = (uint32_t)group;
    m->deadline_us = UINT64_MAX;
    m->request = (struct member_request){.action = MEMBER_TRANSFER, .id = stage_id(c, to)};
    ACTOR_SEND(running->items[group_links_find(running, m->group)].raft, m);
    stage_pass(c, TIMEOUT_MS);
}

static bool modest_leads_nothing(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    return stage_leader_of(c, 0) < 2 && stage_leader_of(c, 1) < 2 && stage_leader_of(c, 2) < 2;
}

static void modest_third(struct cluster *c)
{
    load_lightly(c);
    groups_use(c, 2);
    c->machines[2].config.members[2].leader_priority = 0;
}

/* Neither an election nor the spreading of leaders leaves a group with n3. */
static void priority_0_hands_over(struct cluster *c)
{
    stage_start(c, 0, 3);
    stage_wait(c, are_placed, 0, WAIT_MS, "the groups run");
    for (size_t group = 0; group < 3 && !c->failed; group++) {
        stage_wait(c, modest_leads_nothing, 0, 10000, "the member with priority 0 leads no group");
        move_leader(c, group, 2);
        stage_expect(c, stage_leader_of(c, group) == 2, "an operator can make it the leader for a moment");
    }
    stage_wait(c, modest_leads_nothing, 0, 10000, "the member with priority 0 leads no group");
    stage_pass(c, 3000);
    for (size_t i = 0; i < 100; i++) {
        stage_pass(c, 100);
        stage_expect(c, stage_leader_of(c, 1) != 2 && stage_leader_of(c, 2) != 2,
                     "the spreading of leaders leaves it out");
    }
}

/* ---- automatic replicas ------------------------------------------------------------------------------- */

#define PARTITIONS 4

static void four_automatic(struct cluster *c)
{
    load_lightly(c);
    groups_use(c, PARTITIONS);
    placements_use_automatic(c, false);
}

static uint64_t map_version(const struct cluster *c)
{
    uint64_t version = 0;
    for (size_t i = 0; i < c->node_count; i++) {
        version = MAX(c->machines[i].map_version, version);
    }
    return version;
}

static bool is_even(const struct cluster *c, size_t machines)
{
    size_t least = SIZE_MAX, most = 0;
    for (size_t node = 0; node < c->node_count; node++) {
        size_t votes = 0;
        for (size_t group = 1; group <= PARTITIONS; group++) {
            votes += voters_of(c, group) >> node & 1;
        }
        if ((machines >> node & 1) == 0 && votes > 0) {
            return false;
        }
        least = (machines >> node & 1) != 0 ? MIN(votes, least) : least;
        most = MAX(votes, most);
    }
    return most <= least + 1 && are_placed(c, 0);
}

/* Also fails the run if two groups have an extra replica at a time. */
static void wait_even(struct cluster *c, unsigned machines)
{
    for (uint64_t ms = 0; ms < WAIT_MS && !c->failed && !is_even(c, machines); ms += 10) {
        size_t moving = 0;
        for (size_t group = 1; group <= PARTITIONS; group++) {
            moving += members_of(c, group)->count > 3;
        }
        stage_expect(c, moving <= 1, "one replica moves at a time");
        stage_pass(c, 10);
    }
    stage_expect(c, is_even(c, machines), "the replicas become even");
}

static void replicas_follow_the_machines(struct cluster *c)
{
    stage_start(c, 0, 3);
    stage_wait(c, is_even, 0x07, WAIT_MS, "three machines have all replicas");
    pause_autopilot(c, true);
    uint64_t version = map_version(c);
    stage_start(c, 3, 4);
    stage_pass(c, 10000);
    stage_expect(c, placements_planned(c) == 6, "the plan has six moves");
    stage_expect(c, map_version(c) == version, "nothing moves during the pause");
    pause_autopilot(c, false);
    wait_even(c, 0x7f);
    stage_pass(c, 15000);
    stage_expect(c, map_version(c) == version + 6, "six moves are all, and none is undone");
    stage_crash(c, 6);
    stage_wait(c, is_even, 0x3f, WAIT_MS, "the others have the replicas of a dead machine");
}

static bool has_moved(const struct cluster *c, size_t version)
{
    return map_version(c) > version;
}

/* The target of the first move dies before it has its replica. */
static void the_target_of_a_move_dies(struct cluster *c)
{
    stage_start(c, 0, 3);
    stage_wait(c, is_even, 0x07, WAIT_MS, "three machines have all replicas");
    stage_start(c, 3, 1);
    stage_wait(c, has_moved, map_version(c), WAIT_MS, "a move to n4 begins");
    uint64_t version = map_version(c);
    stage_crash(c, 3);
    stage_start(c, 4, 1);
    stage_wait(c, has_moved, version, 15000, "another move begins although the first one cannot go on");
    stage_start(c, 3, 1);
    stage_wait(c, is_even, 0x1f, WAIT_MS, "the replicas become even");
}

static bool has_four_replicas(const struct cluster *c, size_t group)
{
    return members_of(c, group)->count == 4;
}

static void delay_copies(struct cluster *c, struct actor *to, const struct msg *m)
{
    if (m->kind == SNAPSHOT_FROZEN && ((const struct snapshot_frozen *)m)->frozen.slot < KV_SNAPSHOT_SLOTS) {
        runner_pause_actor(to, runner_exact_us(c->runner) + UINT64_C(15000000));
    }
}

/* The new replica of group 1 takes long, and the leader of that group leads all others, too. */
static void a_slow_copy_keeps_its_leader(struct cluster *c)
{
    stage_start(c, 0, 3);
    stage_wait(c, is_even, 0x07, WAIT_MS, "three machines have all replicas");
    stage_start(c, 3, 1);
    stage_wait(c, has_moved, map_version(c), WAIT_MS, "a move to n4 begins");
    c->scenario_state.sent = delay_copies;
    stage_wait(c, has_four_replicas, 1, WAIT_MS, "n4 has a replica");
    stage_pass(c, 2000);
    size_t leader = stage_leader_of(c, 1);
    for (size_t group = 2; group <= PARTITIONS && !c->failed; group++) {
        move_leader(c, group, leader);
    }
    stage_pass(c, 10000);
    stage_expect(c, stage_leader_of(c, 1) == leader, "the group keeps its leader until the copy is complete");
    stage_wait(c, is_even, 0x0f, WAIT_MS, "the replicas become even");
}

/* Whole nodes without keys in group 0, while machines join and one of them dies. */
static void whole_automatic(struct cluster *c)
{
    whole_use(c, 3);
    placements_use_automatic(c, true);
    c->whole->think_us_max = 400000;
}

static void group_0_has_no_keys(struct cluster *c)
{
    stage_start(c, 0, 3);
    stage_pass(c, 6000);
    stage_start(c, 3, 2);
    stage_pass(c, 12000);
    stage_crash(c, 0);
    stage_pass(c, 8000);
    stage_expect(c, partition_map_of_group(&c->whole->map, GROUP_DEFAULT) == NULL && c->whole->row_count > 50,
                 "clients write although group 0 has no keys");
}

static bool group_0_is_empty(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    const struct partition_map *map = &c->whole->map;
    return map->count > 0 && partition_map_of_group(map, GROUP_DEFAULT) == NULL && map->transfer.phase == TRANSFER_NONE;
}

static void whole_fixed(struct cluster *c)
{
    whole_use(c, 2);
    c->whole->weights[WHOLE_RESHAPE] = 0;
}

/* Group 0 gives its keys away under all kinds of requests, and its leader dies meanwhile. */
static void the_keys_leave_group_0(struct cluster *c)
{
    char problem[PARTITION_PROBLEM_MAX];
    struct partition_map map;
    stage_start(c, 0, 3);
    stage_pass(c, 6000);
    partition_map_copy(&c->whole->map, &map);
    struct partition fresh = {.name = "moved", .voters = 3, .automatic = true};
    stage_expect(c, map.count > 0 && partition_map_leave_group_0(&map, &fresh, problem) == OK, "the move is accepted");
    if (!c->failed) {
        placement_found(&map.transfer.spare, &c->checks.settled, NULL);
        placements_propose(c, &map);
    }
    partition_map_free(&map);
    stage_wait(c, stage_is_in_phase, TRANSFER_COPYING + random_below(&c->random, 3), WAIT_MS, "the move is under way");
    size_t leader = cluster_leader(c) % 3;
    stage_crash(c, leader);
    stage_pass(c, 2000);
    stage_start(c, leader, 1);
    stage_wait(c, group_0_is_empty, 0, WAIT_MS, "group 0 has given all its keys away");
    stage_pass(c, 3000);
}

#define SCENARIO(name, machines, founders, heal_after_s, prepare, play)                    \
    {                                                                                      \
        name, machines, founders, 3, heal_after_s, TIMEOUT_MS, 30000, false, prepare, play \
    }
#define NAMED(play, machines, founders, heal_after_s, prepare) \
    SCENARIO(#play, machines, founders, heal_after_s, prepare, play)

const struct scenario scenarios_fleet[] = {
    SCENARIO("dns_answers_differ_among_3", 3, 1, 3, expect_three, dns_answers_differ),
    SCENARIO("dns_answers_differ_among_4", 4, 1, 3, expect_three, dns_answers_differ),
    SCENARIO("dns_answers_differ_among_7", 7, 1, 3, expect_three, dns_answers_differ),
    NAMED(dns_names_a_silent_machine, 4, 1, 3, expect_three),
    NAMED(a_silent_standby_goes_and_returns, 4, 3, 3, remove_soon),
    NAMED(an_announced_node_is_slow_to_take_its_id, 4, 3, 3, declare_and_remove_at_once),
    NAMED(needed_members_stay, 5, 3, POLICY_HEAL_NEVER, remove_soon_with_a_group),
    NAMED(each_zone_fails_and_returns, 6, 3, 3, three_zones),
    NAMED(a_zone_is_cut_off_and_returns, 6, 3, 3, three_zones),
    NAMED(priority_0_hands_over, 3, 3, 3, modest_third),
    NAMED(replicas_follow_the_machines, 7, 3, 3, four_automatic),
    NAMED(the_target_of_a_move_dies, 5, 3, POLICY_HEAL_NEVER, four_automatic),
    NAMED(a_slow_copy_keeps_its_leader, 4, 3, POLICY_HEAL_NEVER, four_automatic),
    NAMED(group_0_has_no_keys, 5, 3, 3, whole_automatic),
    NAMED(the_keys_leave_group_0, 3, 3, POLICY_HEAL_NEVER, whole_fixed),
};
const size_t scenarios_fleet_count = ARRAY_COUNT(scenarios_fleet);
