/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_sick.c: see scenarios.h. Whole nodes with the default timeouts, of which one is slow, full or half connected.
 *
 * Most scenarios pair a *setting* with a *fault*, and check the same. From NOTICE_MS after the fault began, no call fails,
 * the 90th percentile of calls and events is at most twice the calm one, and the 99th is at most 100 ms. After the fault the
 * node returns by itself. The others check when nothing must happen.
 */
#include "scenarios.h"
#include "whole.h"

#include "node/cluster/duties_state.h"
#include "node/consensus/raft_state.h"

#include <string.h>

#define NOTICE_MS     10000
#define MEASURE_MS    4000
#define RETURN_MS     60000
#define STALL_MS      15000
#define SILENT_MS     2500 /* enough to notice a hung node */
#define P99_US_MAX    100000
#define SLOW_SYNC_US  300000
#define SLOW_LINK_US  100000 /* each way */
#define LOSS_PARTS    100000
#define PARTITIONS    3
#define IDLE_THINK_US 2000000

/* ---- looking ------------------------------------------------------------------------------------------- */

static const struct cluster_duties *duties_of(const struct cluster *c, size_t node)
{
    const struct raft_actor *raft = runner_private_of(c->machines[node].actors->raft);
    return raft->duties;
}

static bool is_aside(const struct cluster *c, size_t node)
{
    return c->machines[node].state == MACHINE_RUNNING && standing_is_aside(duties_of(c, node)->sickness.state.standing);
}

static bool is_back(const struct cluster *c, size_t node)
{
    return !is_aside(c, node);
}

static bool sends_away(const struct cluster *c, size_t node)
{
    return port_facts(port_of(c, node, 0)).sends_away;
}

static bool keeps_clients(const struct cluster *c, size_t node)
{
    return !sends_away(c, node);
}

static size_t aside_count(const struct cluster *c)
{
    size_t count = 0;
    for (size_t i = 0; i < c->node_count; i++) {
        count += is_aside(c, i);
    }
    return count;
}

static bool leads_any(const struct cluster *c, size_t node)
{
    bool leads = cluster_leader(c) == node;
    for (size_t i = 0; i < c->whole->map.count; i++) {
        leads = leads || stage_leader_of(c, c->whole->map.items[i].group) == node;
    }
    return leads;
}

static bool has_no_vote(const struct cluster *c, size_t node)
{
    bool votes = configuration_is_voter(&c->checks.settled, stage_id(c, node));
    for (size_t i = 0; i < c->whole->map.count; i++) {
        uint32_t group = c->whole->map.items[i].group;
        votes = votes || (group != GROUP_DEFAULT &&
                          configuration_is_voter(&c->groups->items[group - 1].checks.settled, stage_id(c, node)));
    }
    return !votes;
}

/* Lets time pass, and expects all the while that at most so many nodes have stepped aside. */
static void pass_with_few_aside(struct cluster *c, uint64_t ms, size_t most, const char *what)
{
    for (uint64_t passed = 0; passed < ms && !c->failed; passed += 100) {
        stage_pass(c, 100);
        stage_expect(c, aside_count(c) <= most, what);
    }
}

/* ---- faults -------------------------------------------------------------------------------------------- */

static void slow_disk(struct cluster *c, size_t node, uint64_t sync_us)
{
    disk_set_faults(c->disk, node + 1, &(struct disk_faults){.sync_us_min = sync_us, .sync_us_max = sync_us});
}

static void bad_links(struct cluster *c, size_t node, uint64_t delay_us, uint32_t loss_parts)
{
    for (size_t i = 0; i < c->node_count; i++) {
        net_set_link_delay(c->net, node, i, delay_us);
        net_set_link_delay(c->net, i, node, delay_us);
        net_set_link_loss(c->net, node, i, loss_parts);
        net_set_link_loss(c->net, i, node, loss_parts);
    }
}

static void heal(struct cluster *c)
{
    stage_calm(c);
    for (size_t i = 0; i < c->node_count && !c->failed; i++) {
        if (c->machines[i].state == MACHINE_RUNNING) {
            stage_set_room(c, i, STAGE_ROOM_BYTES);
        }
    }
}

enum fault {
    DISK_LEADER,
    DISK_FOLLOWER,
    HANG_LEADER,
    HANG_FOLLOWER,
    FULL_LEADER,
    FULL_FOLLOWER,
    LINK_LEADER,
    LINK_FOLLOWER,
    LOSS_LEADER,
    CUT_BOTH_WAYS, /* between the leader and one follower, as are the next two */
    CUT_TO_LEADER,
    CUT_FROM_LEADER,
    ISOLATED,
};

/* Begins the fault, and returns the node that is sick. */
static size_t begin_fault(struct cluster *c, enum fault fault, size_t leader, size_t follower)
{
    bool hits_leader = fault == DISK_LEADER || fault == HANG_LEADER || fault == FULL_LEADER || fault == LINK_LEADER ||
                       fault == LOSS_LEADER;
    size_t sick = hits_leader ? leader : follower;
    switch (fault) {
    case DISK_LEADER:
    case DISK_FOLLOWER:
        slow_disk(c, sick, SLOW_SYNC_US);
        break;
    case HANG_LEADER:
    case HANG_FOLLOWER:
        slow_disk(c, sick, (NOTICE_MS + MEASURE_MS + 1000) * UINT64_C(1000));
        break;
    case FULL_LEADER:
    case FULL_FOLLOWER:
        stage_set_room(c, sick, 0);
        disk_set_faults(c->disk, sick + 1, &(struct disk_faults){.sync_us_min = 50, .sync_us_max = 500, .full = true});
        break;
    case LINK_LEADER:
    case LINK_FOLLOWER:
        bad_links(c, sick, SLOW_LINK_US, 0);
        break;
    case LOSS_LEADER:
        bad_links(c, sick, 0, LOSS_PARTS);
        break;
    case CUT_BOTH_WAYS:
        stage_cut(c, leader, follower);
        break;
    case CUT_TO_LEADER:
        net_cut(c->net, follower, leader, true);
        break;
    case CUT_FROM_LEADER:
        net_cut(c->net, leader, follower, true);
        break;
    case ISOLATED:
        stage_isolate(c, follower);
        break;
    }
    return sick;
}

/* ---- settings ------------------------------------------------------------------------------------------ */

static void prepare(struct cluster *c, size_t partitions)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 1, [WHOLE_READ] = 1};
    whole_use(c, partitions);
    memcpy(c->whole->weights, weights, sizeof(weights));
    c->whole->think_us_max = 150000;
    c->whole->timeout_us = 3000000;
    c->whole->spares_watchers = true;
    c->whole->steady.knows_all_nodes = true;
    for (size_t i = 0; i < c->node_count; i++) {
        struct config *config = &c->machines[i].config;
        config->raft.heartbeat_ms = 100;
        config->raft.pace_ms = 4;
        config->raft.read_lag_max_entries = 20000;
        config->raft.cache_bytes_max = 1 << 20;
        config->kv.flush_interval_ms = 500;
        config->kv.flush_changes_max = 20000;
        config->kv.overlay_bytes_max = 1 << 22;
        config->watch.ring_bytes_max = config->watch.stream_bytes_max = config->watch.bytes_max = 1 << 20;
    }
}

static void one_group(struct cluster *c)
{
    prepare(c, 0);
}

static void partitions(struct cluster *c)
{
    prepare(c, PARTITIONS);
}

/* Among five nodes, the leaders are spread, and each node reaches some partition through a relay. */
static void replicas(struct cluster *c)
{
    prepare(c, PARTITIONS);
    placements_use_automatic(c, true);
}

static void users(struct cluster *c)
{
    prepare(c, PARTITIONS);
    c->whole->weights[WHOLE_PUT] = c->whole->weights[WHOLE_READ] = 40;
    c->whole->disables_of_100 = c->whole->anonymous_one_in = 0;
    c->whole->steady.only_root = true;
    whole_use_users(c);
}

/* The first node runs the previous release. */
static void beside_0_5(struct cluster *c)
{
    prepare(c, PARTITIONS);
    c->versions = (struct versions_plan){.on = true};
    c->machines[0].has_old = true;
}

static void first_leads(struct cluster *c)
{
    prepare(c, PARTITIONS);
    c->machines[0].config.members[0].leader_priority = LEADER_PRIORITY_DEFAULT + 1;
}

static void small_window(struct cluster *c)
{
    prepare(c, PARTITIONS);
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.raft.window_bytes = c->machines[i].config.raft.append_bytes_max = 300;
    }
}

static void last_is_far(struct cluster *c)
{
    prepare(c, 0);
    c->machines[c->node_count - 1].config.members[c->node_count - 1].leader_priority = 0;
}

static bool groups_rest(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    return c->machines[0].config.partitions == NULL || (c->whole->map.count == PARTITIONS && placements_reached(c));
}

static bool has_users(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    return rights_now(&c->whole->rights)->enabled;
}

/* Starts the cluster, and returns its leader. */
static size_t begin(struct cluster *c)
{
    stage_start(c, 0, c->node_count);
    stage_settle(c, c->node_count);
    stage_wait(c, groups_rest, 0, 60000, "all groups run");
    heal(c);
    if (c->whole->steady.only_root) {
        stage_wait(c, has_users, 0, 60000, "authentication is on");
    }
    c->whole->weights[WHOLE_RIGHTS] = 0;
    stage_pass(c, 4000); /* the leaders of the partitions find their places */
    size_t leader = cluster_leader(c);
    return leader == SIZE_MAX ? 0 : leader;
}

/* A voter of the new version. One that leads a partition is the worst to lose. */
static size_t follower_of(const struct cluster *c, size_t leader)
{
    size_t follower = leader;
    for (size_t i = 0; i < c->node_count; i++) {
        bool fits =
            i != leader && !c->machines[i].runs_old && configuration_is_voter(&c->checks.settled, stage_id(c, i));
        if (fits && (follower == leader || leads_any(c, i))) {
            follower = i;
        }
    }
    return follower;
}

static void end(struct cluster *c)
{
    heal(c);
    c->whole->steady.knows_all_nodes = false;
    c->whole->think_us_max = IDLE_THINK_US / 4;
    for (size_t i = 0; i < c->node_count && !c->failed; i++) {
        if (c->machines[i].has_old) {
            c->machines[i].has_old = false;
            stage_crash(c, i);
        }
    }
}

/* ---- one sick node ------------------------------------------------------------------------------------- */

static void expect_as_calm(struct cluster *c, const struct whole_percentiles *calm)
{
    static const char *const names[MEASURES] = {"writes", "reads", "events"};
    const struct whole_percentiles now = whole_steady_measure(c, MEASURE_MS);
    for (size_t i = 0; i < MEASURES && !c->failed; i++) {
        if (now.p90_us[i] > 2 * calm->p90_us[i] || now.p99_us[i] > P99_US_MAX) {
            cluster_fail(
                c, "clients notice the sick node: %s take %" PRIu64 " and %" PRIu64 " us, when calm %" PRIu64 " us",
                names[i], now.p90_us[i], now.p99_us[i], calm->p90_us[i]);
        }
    }
}

static void play_fault(struct cluster *c, enum fault fault)
{
    size_t leader = begin(c);
    const struct whole_percentiles calm = whole_steady_measure(c, MEASURE_MS);
    size_t sick = begin_fault(c, fault, leader, follower_of(c, leader));
    if (fault == HANG_LEADER || fault == HANG_FOLLOWER) {
        c->whole->steady.knows_all_nodes = false; /* the clients of this node are served, too */
    }
    stage_pass(c, NOTICE_MS);
    expect_as_calm(c, &calm);
    bool is_slow_disk = fault == DISK_LEADER || fault == DISK_FOLLOWER;
    if (!c->failed) {
        stage_expect(c, is_aside(c, sick) && !leads_any(c, sick), "the sick node has stepped aside, and leads nothing");
        stage_expect(c, aside_count(c) == 1, "no other node has stepped aside");
        stage_expect(c, sends_away(c, sick) != is_slow_disk, "only a node with a slow disk keeps its clients");
    }
    heal(c);
    c->whole->think_us_max = IDLE_THINK_US;
    stage_wait(c, is_back, sick, RETURN_MS, "the node returns");
    end(c);
}

#define PLAY(fault)                             \
    static void play_##fault(struct cluster *c) \
    {                                           \
        play_fault(c, fault);                   \
    }
PLAY(DISK_LEADER)
PLAY(DISK_FOLLOWER)
PLAY(HANG_LEADER)
PLAY(HANG_FOLLOWER)
PLAY(FULL_LEADER)
PLAY(FULL_FOLLOWER)
PLAY(LINK_LEADER)
PLAY(LINK_FOLLOWER)
PLAY(LOSS_LEADER)
PLAY(CUT_BOTH_WAYS)
PLAY(CUT_TO_LEADER)
PLAY(CUT_FROM_LEADER)
PLAY(ISOLATED)

/* Two followers lose each other. With partitions each needs the other, so one of them steps aside. */
static void followers_are_cut(struct cluster *c)
{
    size_t leader = begin(c);
    const struct whole_percentiles calm = whole_steady_measure(c, MEASURE_MS);
    size_t first = follower_of(c, leader), second = (first + 1) % c->node_count;
    second = second == leader ? (second + 1) % c->node_count : second;
    stage_cut(c, first, second);
    pass_with_few_aside(c, NOTICE_MS, c->whole->map.count > 0 ? 1 : 0, "only a node that is needed steps aside");
    expect_as_calm(c, &calm);
    end(c);
}

static void a_long_cut_is_no_loss_of_files(struct cluster *c)
{
    size_t leader = begin(c);
    c->whole->think_us_max = IDLE_THINK_US;
    c->scenario_state.forbidden = "no leader can be elected";
    stage_cut(c, leader, follower_of(c, leader));
    stage_pass(c, 30000);
    end(c);
}

static void full_leader_refuses_nothing(struct cluster *c)
{
    size_t leader = begin(c);
    c->scenario_state.forbidden = "writes that need space are refused";
    stage_set_room(c, leader, 0);
    stage_wait(c, stage_leads_another, leader, NOTICE_MS, "the full node hands over");
    stage_pass(c, 1000);
    end(c);
}

static void standby_gets_the_vote(struct cluster *c)
{
    size_t sick = begin(c);
    c->whole->think_us_max = IDLE_THINK_US;
    slow_disk(c, sick, SLOW_SYNC_US);
    stage_wait(c, has_no_vote, sick, 90000, "the sick node has lost its votes");
    uint64_t changes = c->checks.voter_changes;
    stage_pass(c, 15000);
    stage_expect(c, has_no_vote(c, sick) && c->checks.voter_changes == changes, "the votes stay where they are");
    end(c);
}

/* Without writes of clients, the node still finds out that its disk is fast again. */
static void idle_node_returns(struct cluster *c)
{
    size_t sick = begin(c);
    slow_disk(c, sick, SLOW_SYNC_US);
    stage_wait(c, is_aside, sick, NOTICE_MS, "the node steps aside");
    c->whole->weights[WHOLE_PUT] = 0;
    stage_pass(c, 20000);
    stage_expect(c, is_aside(c, sick), "the idle node stays aside while its disk is slow");
    heal(c);
    stage_wait(c, is_back, sick, RETURN_MS, "the idle node returns");
    end(c);
}

/* The disk writes less than the cluster does, so its node falls behind. That ends when the load does. */
static void disk_does_not_keep_up(struct cluster *c)
{
    size_t sick = follower_of(c, begin(c));
    slow_disk(c, sick, SLOW_SYNC_US);
    stage_wait(c, sends_away, sick, NOTICE_MS, "the node that falls behind sends its clients away");
    c->whole->weights[WHOLE_PUT] = 0;
    stage_wait(c, keeps_clients, sick, RETURN_MS, "the node that has caught up takes clients again");
    stage_expect(c, is_aside(c, sick), "its disk is still slow");
    end(c);
}

/* Trap 70: a node applies entries that its disk does not have yet, and loses power. */
static void power_cuts_behind_a_disk(struct cluster *c)
{
    begin(c);
    for (size_t round = 0; round < 8 && !c->failed; round++) {
        size_t node = (size_t)random_below(&c->random, c->node_count);
        slow_disk(c, node, SLOW_SYNC_US);
        stage_pass(c, 1000 + random_below(&c->random, 1500));
        for (size_t i = 0; i < c->node_count && !c->failed; i++) {
            if (i == node || round % 4 == 3) {
                cluster_crash_node(c, i, DISK_CUT_POWER);
            }
        }
        stage_calm(c);
        for (size_t i = 0; i < c->node_count && !c->failed; i++) {
            if (stage_is_off(c, i)) {
                cluster_start_node(c, i);
            }
        }
        stage_pass(c, 2500);
    }
    end(c);
}

/* A follower is paused, as during a live migration, and recovers. Returns it. */
static size_t stall_a_follower(struct cluster *c, size_t leader)
{
    size_t stalled = follower_of(c, leader);
    runner_pause_node(c->runner, stalled + 1, runner_now_us(c->runner) + STALL_MS * UINT64_C(1000));
    stage_pass(c, STALL_MS + NOTICE_MS);
    stage_wait(c, is_back, stalled, RETURN_MS, "the node that has stalled is healthy");
    return stalled;
}

static void past_stall_excuses_no_disk(struct cluster *c)
{
    size_t stalled = stall_a_follower(c, begin(c));
    slow_disk(c, stalled, SLOW_SYNC_US);
    stage_wait(c, is_aside, stalled, NOTICE_MS, "the node notices its slow disk");
    end(c);
}

/* /readyz/settled relies on this. */
static void past_stall_excuses_no_silence(struct cluster *c)
{
    size_t leader = begin(c), stalled = stall_a_follower(c, leader), hung = 3 - leader - stalled;
    runner_pause_node(c->runner, hung + 1, runner_now_us(c->runner) + 2 * SILENT_MS * UINT64_C(1000));
    stage_pass(c, SILENT_MS);
    const struct raft_actor *raft = runner_private_of(c->machines[stalled].actors->raft);
    stage_expect(c, duty_sickness_is_silent(raft->duties, stage_id(c, hung)), "the node notices the hung voter");
    stage_pass(c, SILENT_MS);
    end(c);
}

/* ---- when nothing must happen -------------------------------------------------------------------------- */

static void expect_no_change(struct cluster *c, uint64_t ms)
{
    uint64_t term = c->checks.greatest_term;
    pass_with_few_aside(c, ms, 0, "no node steps aside");
    stage_expect(c, c->checks.greatest_term == term, "the leader stays");
}

static void all_are_slow(struct cluster *c)
{
    begin(c);
    for (size_t i = 0; i < c->node_count; i++) {
        slow_disk(c, i, 500000);
        bad_links(c, i, SLOW_LINK_US, 0);
    }
    expect_no_change(c, 40000);
    end(c);
}

static void all_lose_packets(struct cluster *c)
{
    begin(c);
    for (size_t i = 0; i < c->node_count; i++) {
        bad_links(c, i, 0, LOSS_PARTS / 5);
    }
    expect_no_change(c, 60000);
    end(c);
}

/* The leader's processor is so busy that its threads often wait. */
static void busy_is_not_sick(struct cluster *c)
{
    size_t leader = begin(c);
    for (size_t round = 0; round < 80 && !c->failed; round++) {
        runner_pause_node(c->runner, leader + 1, runner_now_us(c->runner) + 250000);
        expect_no_change(c, 300);
    }
    end(c);
}

static void far_on_purpose(struct cluster *c)
{
    begin(c);
    bad_links(c, c->node_count - 1, SLOW_LINK_US, 0);
    expect_no_change(c, 15000);
    end(c);
}

/* Trap 71: each of two nodes is sick in its own way. */
static void only_a_minority_steps_aside(struct cluster *c)
{
    size_t leader = begin(c);
    size_t far = follower_of(c, leader);
    bad_links(c, far, SLOW_LINK_US, 0);
    stage_set_room(c, leader, 0);
    pass_with_few_aside(c, 15000, 1, "only a minority steps aside");
    stage_expect(c, aside_count(c) == 1, "one of the two has stepped aside");
    end(c);
}

static void needed_node_returns(struct cluster *c)
{
    size_t leader = begin(c);
    size_t sick = follower_of(c, leader);
    bad_links(c, sick, SLOW_LINK_US, 0);
    stage_wait(c, is_aside, sick, NOTICE_MS, "the node steps aside");
    stage_crash(c, 3 - leader - sick);
    stage_wait(c, is_back, sick, 5000, "the node returns, because no majority is left without it");
    end(c);
}

static bool has_lost_a_member(const struct cluster *c, size_t node)
{
    return duties_of(c, node)->peers_lost > 0;
}

static bool knows_its_loss(const struct cluster *c, size_t node)
{
    return sends_away(c, node) && duties_of(c, node)->sickness.is_lossy;
}

/* A node releases the clients that it holds off when a member goes down. A lossy node's own connections break all the
 * time, which must not count. */
static void lossy_node_keeps_clients_away(struct cluster *c)
{
    size_t leader = begin(c);
    size_t sick = follower_of(c, leader);
    bad_links(c, sick, 0, 2 * LOSS_PARTS);
    stage_wait(c, knows_its_loss, sick, NOTICE_MS, "the node sends its clients away, and knows that it loses packets");
    for (size_t round = 0; round < 2 * c->node_count && !c->failed; round++) {
        if (round % c->node_count != sick) {
            net_reset(c->net, sick, round % c->node_count);
        }
        stage_pass(c, 1000);
        stage_expect(c, knows_its_loss(c, sick), "the node still sends its clients away");
        stage_expect(c, !has_lost_a_member(c, sick), "a broken connection releases no client");
    }
    size_t dead = 0;
    while (dead == sick || dead == leader) {
        dead++;
    }
    stage_crash(c, dead);
    stage_wait(c, has_lost_a_member, sick, NOTICE_MS, "a crash releases the clients");
    end(c);
}

static bool leads_nothing(const struct cluster *c, size_t node)
{
    return cluster_leader(c) != SIZE_MAX && !leads_any(c, node);
}

/* When a link gets slow, TCP may starve one of its connections. That member is the first in the configuration here. */
static void slow_leader_avoids_a_member_with_a_backlog(struct cluster *c)
{
    size_t leader = begin(c);
    const struct configuration *members = &c->checks.settled;
    uint64_t first = members->members[members->members[0].id == stage_id(c, leader) ? 1 : 0].id;
    size_t starved = 0;
    while (stage_id(c, starved) != first) {
        starved++;
    }
    bad_links(c, leader, SLOW_LINK_US, 0);
    net_set_link_delay(c->net, leader, starved, UINT64_C(4) * SLOW_LINK_US);
    stage_wait(c, leads_nothing, leader, NOTICE_MS, "the slow node hands over");
    stage_expect(c, cluster_leader(c) != starved, "the member without a backlog leads");
    end(c);
}

/* Trap 71: the node that should lead has links that come and go, more slowly from round to round. */
static void links_flap(struct cluster *c)
{
    begin(c);
    stage_wait(c, stage_leads, 0, 20000, "the node with the highest priority leads");
    c->whole->think_us_max = IDLE_THINK_US;
    size_t leader = 0;
    uint64_t changed_us = 0;
    for (uint64_t round = 0; round < 10 && !c->failed; round++) {
        if (round % 4 == 0) {
            stage_isolate(c, 0);
        } else if (round % 2 == 0) {
            bad_links(c, 0, SLOW_LINK_US, 0);
        } else {
            stage_calm(c);
        }
        for (uint64_t look = 0; look < 50 + 30 * round && !c->failed; look++) {
            stage_pass(c, 100);
            if (stage_leads_another(c, leader)) {
                uint64_t now_us = runner_now_us(c->runner);
                stage_expect(c, changed_us == 0 || now_us - changed_us >= 60000000,
                             "the leader changes once a minute at most");
                leader = cluster_leader(c);
                changed_us = now_us;
            }
        }
    }
    stage_expect(c, changed_us != 0, "the flapping node has lost the lead");
    stage_wait(c, stage_leads, 0, 300000, "the node with the highest priority leads again");
    end(c);
}

/* ---- a majority is sick -------------------------------------------------------------------------------- */

static bool is_unhealthy(const struct cluster *c, size_t node)
{
    return !c->whole->health[node].healthy;
}

/* The node knows the cause, so it does not wait for a read to time out. */
static bool is_unhealthy_at_once(const struct cluster *c, size_t node)
{
    return is_unhealthy(c, node) && c->whole->health[node].latency_us < 100000;
}

static bool is_healthy(const struct cluster *c, size_t node)
{
    return c->whole->health[node].healthy;
}

static bool refuses_puts(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    const struct whole *w = c->whole;
    return w->op_count > 1 && w->ops[w->op_count - 1].error == ERR_NO_SPACE_LEFT;
}

static void majority_cannot_write(struct cluster *c)
{
    size_t leader = begin(c);
    size_t others[] = {(leader + 1) % 3, (leader + 2) % 3};
    stage_set_room(c, others[0], 0);
    stage_set_room(c, others[1], 0);
    stage_wait(c, refuses_puts, 0, 5000, "puts are refused");
    stage_wait(c, is_unhealthy, leader, 10000, "/health fails while a majority is full");
    stage_expect(c, aside_count(c) == 0, "no node steps aside");
    heal(c);
    stage_wait(c, is_healthy, leader, 10000, "/health passes again");
    slow_disk(c, others[0], 15000000);
    slow_disk(c, others[1], 15000000);
    stage_wait(c, is_unhealthy_at_once, leader, 12000, "/health fails while the disks of a majority hang");
    end(c);
}

/* Trap 49: the leader dies while every sync of the others takes seconds. One disk may be fast. */
static void election_with_slow_disks(struct cluster *c, uint64_t first_sync_us)
{
    size_t leader = begin(c);
    c->whole->weights[WHOLE_PUT] = 0;
    stage_pass(c, 2000);
    c->scenario_state.forbidden = "no leader can be elected";
    slow_disk(c, (leader + 1) % 3, first_sync_us);
    slow_disk(c, (leader + 2) % 3, 5000000);
    stage_crash(c, leader);
    stage_wait(c, stage_leads_another, leader, 150000, "the slow nodes elect a leader");
    end(c);
}

static void election_with_syncs_of_5_s(struct cluster *c)
{
    election_with_slow_disks(c, 5000000);
}

static void election_with_one_slow_voter(struct cluster *c)
{
    election_with_slow_disks(c, 500);
}

static void small_log_and_window(struct cluster *c)
{
    one_group(c);
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.raft.log_keep_bytes = 100000;
        c->machines[i].config.raft.window_bytes = c->machines[i].config.raft.append_bytes_max = 1000;
    }
}

/* It falls behind, but has not needed a snapshot yet. */
static void degraded_follower_throttles_nothing(struct cluster *c)
{
    size_t leader = begin(c), follower = follower_of(c, leader);
    bad_links(c, follower, SLOW_LINK_US, 0);
    stage_wait(c, is_aside, follower, NOTICE_MS, "the follower is degraded");
    c->scenario_state.forbidden = "writes throttled";
    c->whole->think_us_max = 10000;
    stage_pass(c, 6000);
    const struct raft_actor *raft = runner_private_of(c->machines[leader].actors->raft);
    stage_expect(c, raft_catch_up_is_laggard(raft, stage_id(c, follower)), "the follower is far behind");
    c->scenario_state.forbidden = NULL;
    end(c);
}

#define SCENARIO(name, nodes, voters, prepare, play)                        \
    {                                                                       \
        name, nodes, nodes, voters, 60, 1000, 1 << 20, false, prepare, play \
    }
#define SICK(name, nodes, prepare, fault)   SCENARIO("sick_" name, nodes, nodes, prepare, play_##fault)
#define NAMED(play, nodes, voters, prepare) SCENARIO(#play, nodes, voters, prepare, play)

const struct scenario scenarios_sick[] = {
    SICK("leader_disk", 3, one_group, DISK_LEADER),
    SICK("follower_disk", 3, one_group, DISK_FOLLOWER),
    SICK("leader_hangs", 3, one_group, HANG_LEADER),
    SICK("follower_hangs", 3, one_group, HANG_FOLLOWER),
    SICK("follower_full", 3, one_group, FULL_FOLLOWER),
    SICK("leader_link", 3, one_group, LINK_LEADER),
    SICK("follower_link", 3, one_group, LINK_FOLLOWER),
    SICK("leader_loss", 3, one_group, LOSS_LEADER),
    SICK("cut", 3, one_group, CUT_BOTH_WAYS),
    SICK("cut_to_leader", 3, one_group, CUT_TO_LEADER),
    SICK("isolated", 3, one_group, ISOLATED),
    SICK("leader_link_of_5", 5, one_group, LINK_LEADER),
    SICK("cut_from_leader_of_5", 5, one_group, CUT_FROM_LEADER),
    SICK("partitions_leader_disk", 3, partitions, DISK_LEADER),
    SICK("partitions_leader_full", 3, partitions, FULL_LEADER),
    SICK("partitions_leader_loss", 3, partitions, LOSS_LEADER),
    SICK("partitions_cut", 3, partitions, CUT_BOTH_WAYS),
    SICK("replicas_follower_disk", 5, replicas, DISK_FOLLOWER),
    SICK("replicas_follower_full", 5, replicas, FULL_FOLLOWER),
    SICK("replicas_leader_link", 5, replicas, LINK_LEADER),
    SICK("replicas_follower_link", 5, replicas, LINK_FOLLOWER),
    SICK("replicas_cut_to_leader", 5, replicas, CUT_TO_LEADER),
    SICK("replicas_isolated", 5, replicas, ISOLATED),
    SICK("users_follower_disk", 3, users, DISK_FOLLOWER),
    SICK("users_leader_link", 3, users, LINK_LEADER),
    SICK("beside_0_5_follower_disk", 3, beside_0_5, DISK_FOLLOWER),
    SICK("beside_0_5_follower_link", 5, beside_0_5, LINK_FOLLOWER),
    SICK("beside_0_5_cut", 3, beside_0_5, CUT_BOTH_WAYS),
    SCENARIO("followers_are_cut_in_one_group", 3, 3, one_group, followers_are_cut),
    NAMED(followers_are_cut, 5, 5, replicas),
    NAMED(standby_gets_the_vote, 4, 3, replicas),
    NAMED(a_long_cut_is_no_loss_of_files, 3, 3, one_group),
    NAMED(degraded_follower_throttles_nothing, 3, 3, small_log_and_window),
    NAMED(full_leader_refuses_nothing, 3, 3, one_group),
    NAMED(idle_node_returns, 3, 3, one_group),
    NAMED(disk_does_not_keep_up, 3, 3, small_window),
    NAMED(power_cuts_behind_a_disk, 3, 3, partitions),
    NAMED(all_are_slow, 3, 3, one_group),
    NAMED(all_lose_packets, 3, 3, one_group),
    NAMED(busy_is_not_sick, 3, 3, one_group),
    NAMED(far_on_purpose, 3, 3, last_is_far),
    NAMED(only_a_minority_steps_aside, 3, 3, one_group),
    NAMED(needed_node_returns, 3, 3, one_group),
    NAMED(lossy_node_keeps_clients_away, 5, 5, one_group),
    NAMED(slow_leader_avoids_a_member_with_a_backlog, 3, 3, partitions),
    NAMED(links_flap, 3, 3, first_leads),
    NAMED(majority_cannot_write, 3, 3, one_group),
    NAMED(election_with_syncs_of_5_s, 3, 3, one_group),
    NAMED(election_with_one_slow_voter, 3, 3, one_group),
    NAMED(past_stall_excuses_no_disk, 3, 3, one_group),
    NAMED(past_stall_excuses_no_silence, 3, 3, one_group),
};
const size_t scenarios_sick_count = ARRAY_COUNT(scenarios_sick);
