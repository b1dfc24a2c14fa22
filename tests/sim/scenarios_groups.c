/* SPDX-License-Identifier: Apache-2.0 */
/* scenarios_groups.c: see scenarios.h. Nodes that run several Raft groups. */
#include "scenarios.h"
#include "whole.h"

#define GROUPS 3 /* beside group 0 */

static void prepare_groups(struct cluster *c)
{
    groups_use(c, GROUPS);
}

static uint64_t committed(const struct cluster *c, size_t group)
{
    return c->groups->items[group].checks.model.count;
}

/* Each group has committed so many entries. */
static bool all_have(const struct cluster *c, size_t count)
{
    for (size_t i = 0; i < GROUPS; i++) {
        if (committed(c, i) < count) {
            return false;
        }
    }
    return true;
}

/* All groups begin, elect leaders of their own, and serve their clients. */
static void groups_begin(struct cluster *c)
{
    stage_start(c, 0, 3);
    stage_settle(c, 3);
    stage_wait(c, all_have, 100, 20000, "every group has committed 100 entries");
}

/* ---- members ----------------------------------------------------------------------------------------- */

static void prepare_slow(struct cluster *c)
{
    groups_use(c, GROUPS);
    c->load.slots = 1;
    c->load.think_us_max = 1000000;
}

static const struct checks *checks_of(const struct cluster *c, size_t group)
{
    return group == 0 ? &c->checks : &c->groups->items[group - 1].checks;
}

static bool are_placed(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    for (size_t group = 0; group < c->groups->map.count; group++) {
        if (stage_leader_of(c, group) == SIZE_MAX) {
            return false;
        }
    }
    return placements_reached(c);
}

static void wait_placed(struct cluster *c)
{
    stage_wait(c, are_placed, 0, 30000, "each group has a leader and the members of its partition");
}

static void begin(struct cluster *c, size_t nodes)
{
    stage_start(c, 0, nodes);
    wait_placed(c);
    stage_pass(c, 500);
}

static void move(struct cluster *c, uint32_t group, uint32_t voters, unsigned nodes)
{
    placements_move(c, group, voters, nodes);
    stage_pass(c, 100);
    wait_placed(c);
}

/* The voters of the group; bit i is machine i. */
static unsigned voters_of(const struct cluster *c, size_t group)
{
    unsigned voters = 0;
    for (size_t i = 0; i < c->node_count; i++) {
        voters |= (unsigned)configuration_is_voter(&checks_of(c, group)->settled, stage_id(c, i)) << i;
    }
    return voters;
}

static bool all_have_voters(const struct cluster *c, size_t voters)
{
    bool all = are_placed(c, 0);
    for (size_t group = 0; group <= c->groups->count; group++) {
        all = all && voters_of(c, group) == voters;
    }
    return all;
}

/* Two nodes join, one loses its disk, one loses its tables, and one is removed. */
static void groups_follow_the_members(struct cluster *c)
{
    begin(c, 3);
    stage_start(c, 3, 2);
    stage_wait(c, all_have_voters, 0x1f, 30000, "the new nodes vote in all groups");
    stage_crash(c, 1);
    cluster_wipe_node(c, 1);
    members_lost_disk(c, 1);
    stage_start(c, 1, 1);
    stage_wait(c, all_have_voters, 0x1f, 30000, "the emptied node votes in all groups again");
    stage_crash(c, 2);
    (void)loss_happens(c, 2, LOSS_TABLE);
    stage_start(c, 2, 1);
    stage_pass(c, 5000);
    stage_ask(c, 3, MEMBER_REMOVE, stage_id(c, 0));
    stage_wait(c, all_have_voters, 0x1e, 30000, "the removed node has left all groups");
}

static bool was_replaced(const struct cluster *c, size_t node)
{
    return are_placed(c, 0) && (voters_of(c, 1) >> node & 1) == 0;
}

/* A group with three voters on four nodes replaces a dead one, although group 0 has no standby. */
static void a_group_heals_itself(struct cluster *c)
{
    begin(c, 5);
    move(c, 1, 3, 0x0f);
    size_t dead = stage_leader_of(c, 1) % c->node_count;
    stage_crash(c, dead);
    stage_wait(c, was_replaced, dead, 30000, "the dead voter is replaced");
    stage_expect(c, voters_of(c, 1) == (0x0fU & ~(1U << dead)), "the other nodes of the partition vote");
}

/* Of the first three nodes, exactly these lead. */
static bool are_spread(const struct cluster *c, size_t nodes)
{
    size_t leading = 0;
    for (size_t group = 0; group <= c->groups->count; group++) {
        leading |= stage_leader_of(c, group) != SIZE_MAX ? (size_t)1 << stage_leader_of(c, group) : 0;
    }
    return (leading & 7) == nodes;
}

static void leaders_spread(struct cluster *c)
{
    begin(c, 5);
    for (uint32_t group = 1; group <= GROUPS; group++) {
        move(c, group, 3, 7);
    }
    stage_crash(c, 0);
    stage_wait(c, are_spread, 6, 20000, "the two other nodes lead");
    stage_pass(c, 3000);
    stage_start(c, 0, 1);
    stage_wait(c, are_spread, 7, 20000, "the node that is back leads a group");
}

static bool are_together(const struct cluster *c, size_t not_node)
{
    size_t leader = stage_leader_of(c, 0);
    return leader != SIZE_MAX && leader != not_node && are_placed(c, 0) && are_spread(c, (size_t)1 << leader);
}

static void leaders_follow_the_sequencer(struct cluster *c)
{
    begin(c, 3);
    stage_wait(c, are_together, SIZE_MAX, 20000, "one node leads all groups");
    size_t old = stage_leader_of(c, 0) % c->node_count;
    stage_ask(c, old, MEMBER_TRANSFER, stage_id(c, (old + 1) % 3));
    stage_wait(c, are_together, old, 20000, "the next sequencer leads all groups");
}

/* A group moves to other nodes and back. One node is off while it loses its replica. The only voter cannot be removed. */
static void replicas_leave_and_return(struct cluster *c)
{
    begin(c, 5);
    placements_probe(c, 50000);
    move(c, 1, 3, 0x07);
    stage_crash(c, 0);
    wait_placed(c);
    move(c, 1, 1, 0x10);
    stage_start(c, 0, 1);
    stage_ask(c, 1, MEMBER_REMOVE, stage_id(c, 4));
    stage_pass(c, 3000);
    stage_expect(c, members_has(c, 4), "the only voter of a group stays a member");
    stage_expect(c, c->groups->placements.dropped == 5, "each node has given up a replica");
    move(c, 1, 3, 0x07);
    stage_expect(c, voters_of(c, 1) == 0x07, "the first voters vote again");
}

/*
 *  1. n1, n2 and n3 vote in group 1. n1 is off.
 *  2. The group moves to n4, and n2 and n3 delete their logs.
 *  3. n4 is off, and the map names n1, n2 and n3 again.
 *  4. n1 starts with the old members. If n2 or n3 voted for it, it would lead without the newer entries.
 */
static void a_returned_replica_is_silent(struct cluster *c)
{
    begin(c, 5);
    move(c, 1, 3, 0x07);
    stage_crash(c, 0);
    wait_placed(c);
    move(c, 1, 1, 0x08);
    stage_crash(c, 3);
    stage_wait(c, stage_leads_another, 3, 20000, "group 0 has a leader");
    placements_move(c, 1, 3, 0x07);
    stage_start(c, 0, 1);
    stage_pass(c, 6000);
    stage_expect(c, checks_of(c, 1)->nodes[1].running && stage_leader_of(c, 1) == SIZE_MAX,
                 "the former voters run, and elect no leader");
}

static void prepare_two(struct cluster *c)
{
    whole_use(c, 2);
    c->whole->weights[WHOLE_RESHAPE] = 0;
    c->whole->think_us_max = 2000000;
}

static bool has_lost_its_vote(const struct cluster *c, size_t node)
{
    return (voters_of(c, 1) >> node & 1) == 0;
}

/* The first of these machines. */
static size_t first_of(unsigned nodes)
{
    size_t node = 0;
    while (nodes != 0 && (nodes >> node & 1) == 0) {
        node++;
    }
    return node;
}

/*
 *  1. n1 is the only voter of group 0, and is cut off. Its last report of group 1 has the voters A, B and C.
 *  2. n1 removes A. The group does not hear of that, and gives the vote of the silent B to D.
 *  3. By its report n1 could remove D, too. Then the group would have only C left.
 */
static void removals_by_an_old_report(struct cluster *c)
{
    stage_start(c, 0, 5);
    stage_settle(c, 5);
    move(c, 1, 3, 0x1e);
    move(c, 1, 3, 0);
    stage_pass(c, 2000);
    size_t leader = stage_leader_of(c, 1) % c->node_count;
    size_t silent = first_of(voters_of(c, 1) & ~(1U << leader));
    size_t standby = first_of(0x1e & ~voters_of(c, 1));
    stage_isolate(c, 0);
    stage_ask(c, 0, MEMBER_REMOVE, stage_id(c, leader));
    stage_crash(c, silent);
    stage_wait(c, has_lost_its_vote, silent, 30000, "the silent voter is replaced");
    stage_ask(c, 0, MEMBER_REMOVE, stage_id(c, standby));
    stage_pass(c, 4000);
    stage_expect(c, !members_has(c, leader) && members_has(c, standby), "only the first member is removed");
}

/*
 *  1. The cluster shrinks from three voters to one, A. Group 1 still has its three voters, and could do without A.
 *  2. An operator removes A. Before the group hears of that, it follows step 1, and keeps only A. Its report of that
 *     change comes late.
 */
static void a_removal_meets_a_shrinking_group(struct cluster *c)
{
    begin(c, 3);
    stage_pass(c, 2000);
    stage_hold_up(c, BATCHER_REPORT, 1, 50);
    stage_policy(c, 0, 1);
    stage_wait(c, stage_voters_are, 1, 30000, "the cluster has one voter");
    size_t voter = first_of(voters_of(c, 0));
    stage_ask(c, voter, MEMBER_REMOVE, stage_id(c, voter));
    stage_pass(c, 4000);
    stage_expect(c, members_has(c, voter), "the next only voter of a group stays a member");
}

static void prepare_idle(struct cluster *c)
{
    groups_use(c, 7);
    c->load.finishing = true; /* each client reads once */
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.compaction.keep_s = c->machines[i].config.compaction.keep_revisions = 0;
    }
}

static void idle_groups_share_heartbeats(struct cluster *c)
{
    struct net_figures before, after;
    begin(c, 3);
    stage_pass(c, 10000);
    runner_set_pace(c->runner, &(struct runner_pace){.hop_us_min = 30, .hop_us_max = 30, .handle_us = 1});
    net_figures(c->net, &before);
    stage_pass(c, 10000);
    net_figures(c->net, &after);
    /* In each of 100 intervals: group 0 has 4 messages, and the other groups have 2 batches and 2 answers.
     * The simulator cuts some rounds of an actor in two, and so their batches. Without batches there are 32. */
    stage_expect(c, after.sent - before.sent < 2400, "eight groups need fewer messages than six without batches");
}

/* ---- revisions: the clients' histories and the order of revisions show the faults ---------------------- */

#define ROUNDS 6

static void prepare_busy(struct cluster *c)
{
    groups_use(c, 2);
    c->load.slots = 1;
    c->load.think_us_max = 150000;
    c->load.timeout_us_min = c->load.timeout_us_max = 4000000;
}

static void delay_from(struct cluster *c, size_t node, uint64_t delay_us)
{
    for (size_t i = 0; i < c->node_count; i++) {
        net_set_link_delay(c->net, node, i, delay_us);
    }
}

/* The messages of the sequencer arrive after those of its successor. */
static void trap_1_late_sequencer(struct cluster *c)
{
    begin(c, 3);
    for (size_t i = 0; i < ROUNDS / 2 && !c->failed; i++) {
        size_t old = stage_leader_of(c, 0);
        delay_from(c, old, 1500000);
        stage_wait(c, stage_leads_another, old, 20000, "another node is the sequencer");
        stage_pass(c, 1500);
        delay_from(c, old, 0);
        stage_pass(c, 1500);
        wait_placed(c);
    }
}

/* The other nodes stop to hear this one. It still gets their late answers, so it takes itself for a leader. */
static void depose_unnoticed(struct cluster *c, size_t node)
{
    for (uint64_t step = 1; step <= 8; step++) {
        for (size_t i = 0; i < c->node_count; i++) {
            net_set_link_delay(c->net, i, node, step * 250000);
        }
        stage_pass(c, 500);
    }
    delay_from(c, node, 2000000);
    stage_pass(c, 2500);
    for (size_t i = 0; i < c->node_count; i++) {
        delay_from(c, i, 0);
    }
    stage_pass(c, 2500);
    wait_placed(c);
}

/* Without clients of several groups, which would wait for the slow node and hold its groups. */
static void prepare_apart(struct cluster *c)
{
    prepare_busy(c);
    c->load.single_groups = true;
}

/* The deposed sequencer is the only voter of group 1, so that group could go on writing. */
static void trap_2_unconfirmed_sequencer(struct cluster *c)
{
    begin(c, 3);
    size_t old = stage_leader_of(c, 0) % c->node_count;
    move(c, 1, 1, 1U << old);
    depose_unnoticed(c, old);
    stage_expect(c, stage_leader_of(c, 0) != old, "the sequencer was deposed");
}

/* The leader of group 1 is cut off from its followers, but not from the sequencer. It reads while they elect another one. */
static void trap_3_deposed_leader_reads(struct cluster *c)
{
    begin(c, 5);
    size_t sequencer = stage_leader_of(c, 0) % c->node_count;
    move(c, 1, 3, 0x1fU & ~(1U << sequencer));
    size_t old = stage_leader_of(c, 1) % c->node_count;
    c->load.put_of_100 = c->load.delete_of_100 = 0; /* an entry that is not committed would hold its reads back */
    for (uint64_t step = 1; step <= 9; step++) {
        for (size_t i = 0; i < c->node_count; i++) {
            net_set_link_delay(c->net, i, old, i != sequencer ? step * 250000 : 0);
            net_set_link_delay(c->net, old, i, i != sequencer && step == 9 ? 3000000 : 0);
        }
        stage_pass(c, 500);
    }
    c->load.put_of_100 = 40;
    c->load.only_reads_on = old + 1;
    stage_pass(c, 3000);
    stage_expect(c, stage_leader_of(c, 1) != old, "the leader was deposed");
}

/* A new sequencer loses power around the time at which it appends its bound. */
static void trap_7_bound_not_committed(struct cluster *c)
{
    const struct disk_faults slow = {.sync_us_min = 20000, .sync_us_max = 60000};
    begin(c, 5);
    for (size_t i = 0; i < c->node_count; i++) {
        disk_set_faults(c->disk, i + 1, &slow);
    }
    for (size_t i = 0; i < 2 * ROUNDS && !c->failed; i++) {
        size_t leader = cluster_leader(c) % c->node_count;
        stage_pass(c, 15 * i);
        cluster_crash_node(c, leader, DISK_CUT_POWER);
        stage_wait(c, stage_leads_another, leader, 20000, "another node is the sequencer");
        stage_start(c, leader, 1);
    }
}

/* Connections break while a node without a replica writes. */
static void trap_42_call_sent_twice(struct cluster *c)
{
    begin(c, 5);
    move(c, 1, 3, 0x07);
    placements_probe(c, 5000);
    net_set_faults(c->net, &(struct net_faults){
                               .delay_us_min = 100, .delay_us_max = 8000, .repeat_parts = 20000, .reset_parts = 3000});
    stage_pass(c, 8000);
    c->groups->placements.probe_every_us = 1000000;
    stage_expect(c, c->groups->placements.answered > 100 && c->groups->placements.unknown > 0,
                 "some answers arrive, and some are lost");
}

#define SCENARIO(name, machines, founders, heal_after_s, prepare)                           \
    {                                                                                       \
#name, machines, founders, machines, heal_after_s, 500, 30000, false, prepare, name \
    }

const struct scenario scenarios_groups[] = {
    SCENARIO(groups_begin, 3, 3, POLICY_HEAL_NEVER, prepare_groups),
    SCENARIO(groups_follow_the_members, 5, 3, POLICY_HEAL_NEVER, prepare_slow),
    SCENARIO(a_group_heals_itself, 5, 5, 3, prepare_slow),
    SCENARIO(leaders_follow_the_sequencer, 3, 3, POLICY_HEAL_NEVER, prepare_slow),
    SCENARIO(leaders_spread, 5, 5, POLICY_HEAL_NEVER, prepare_slow),
    SCENARIO(replicas_leave_and_return, 5, 5, POLICY_HEAL_NEVER, prepare_slow),
    SCENARIO(a_returned_replica_is_silent, 5, 5, POLICY_HEAL_NEVER, prepare_slow),
    {"removals_by_an_old_report", 5, 1, 1, 2, 500, 30000, false, prepare_two, removals_by_an_old_report},
    SCENARIO(a_removal_meets_a_shrinking_group, 3, 3, POLICY_HEAL_NEVER, prepare_two),
    SCENARIO(idle_groups_share_heartbeats, 3, 3, POLICY_HEAL_NEVER, prepare_idle),
    SCENARIO(trap_1_late_sequencer, 3, 3, POLICY_HEAL_NEVER, prepare_apart),
    SCENARIO(trap_2_unconfirmed_sequencer, 3, 3, POLICY_HEAL_NEVER, prepare_apart),
    SCENARIO(trap_3_deposed_leader_reads, 5, 5, POLICY_HEAL_NEVER, prepare_apart),
    SCENARIO(trap_7_bound_not_committed, 5, 5, POLICY_HEAL_NEVER, prepare_apart),
    SCENARIO(trap_42_call_sent_twice, 5, 5, POLICY_HEAL_NEVER, prepare_slow),
};
const size_t scenarios_groups_count = ARRAY_COUNT(scenarios_groups);
