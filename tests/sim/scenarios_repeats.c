/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_repeats.c: see scenarios.h. The clients of whole nodes behave like gRPC and etcd's Go client (whole_use_grpc). The
 * nodes have the default timeouts, and a majority of the voters lives all the time. Rules 3 and 13 of whole.h judge the runs.
 */
#include "scenarios.h"
#include "whole.h"

#include <string.h>

#define NODES          4
#define VOTERS         3
#define STANDBY        (NODES - 1)
#define TIMEOUT_MS     1000
#define WAIT_MS        60000
#define REMOVE_AFTER_S 2
#define ROUNDS         4
#define HURRIED_US     5000 /* until a watcher goes on at another node */

static void prepare(struct cluster *c, size_t partitions)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 6, [WHOLE_TXN] = 2, [WHOLE_READ] = 1};
    whole_use(c, partitions);
    whole_use_grpc(c);
    memcpy(c->whole->weights, weights, sizeof(weights));
    c->whole->majority_lives = true;
    net_set_faults(c->net, &(struct net_faults){.delay_us_min = 100, .delay_us_max = 1500, .resets = true});
    for (size_t i = 0; i < NODES; i++) {
        c->machines[i].config.raft.heartbeat_ms = 100;
        c->machines[i].config.raft.read_lag_max_entries = 20000;
        c->machines[i].config.request_timeout_ms = 7000;
    }
}

static void one_group(struct cluster *c)
{
    prepare(c, 0);
}

static void three_partitions(struct cluster *c)
{
    prepare(c, 3);
}

static void remove_soon(struct cluster *c)
{
    one_group(c);
    c->whole->majority_lives = false; /* for the standby that is cut off, it does not */
    for (size_t i = 0; i < NODES; i++) {
        c->machines[i].config.remove_after_s = REMOVE_AFTER_S;
    }
}

static void fast_clocks(struct cluster *c)
{
    one_group(c);
    c->whole->majority_lives = false;
    for (size_t i = 0; i < NODES; i++) {
        runner_set_clock(c->runner, i + 1, 0, HISTORY_DRIFT_PARTS / 2);
    }
}

static size_t begin(struct cluster *c)
{
    stage_start(c, 0, NODES);
    return stage_settle(c, NODES);
}

/* The watchers of the dead leader turn to the other nodes while these elect the next one. A node that has just
 * restarted does not vote, so every other election takes longer than an election timeout. */
static void leaders_die_under_watches(struct cluster *c)
{
    size_t leader = begin(c);
    for (size_t round = 0; round < ROUNDS && !c->failed; round++) {
        uint64_t calm_us = c->whole->watch_us_max;
        c->whole->watch_us_max = HURRIED_US;
        stage_pass(c, calm_us / 1000);
        stage_crash(c, leader);
        stage_wait(c, stage_leads_another, leader, WAIT_MS, "another node leads");
        c->whole->watch_us_max = calm_us;
        stage_pass(c, 500);
        stage_start(c, leader, 1);
        stage_pass(c, round % 2 == 0 ? 2 * TIMEOUT_MS : 0);
        leader = stage_settle(c, NODES);
    }
    stage_expect(c, c->whole->figures.resumed > 0, "watchers have resumed");
}

/* A node ends its connections when it learns that it was removed, and then joins again (trap 51). */
static void requests_cross_a_removal(struct cluster *c)
{
    (void)begin(c);
    for (size_t round = 0; round < ROUNDS && !c->failed; round++) {
        stage_isolate(c, STANDBY);
        stage_wait(c, stage_members_are, VOTERS, WAIT_MS, "the silent standby is removed");
        net_heal_all(c->net);
        (void)stage_settle(c, NODES);
        stage_pass(c, 500);
    }
}

/* Nodes stop in order, and end connections that are idle (trap 51). */
static void requests_cross_stops_and_idle_timeouts(struct cluster *c)
{
    (void)begin(c);
    for (size_t round = 0; round < 2 * NODES && !c->failed; round++) {
        cluster_stop_node(c, round % NODES);
        stage_wait(c, stage_is_off, round % NODES, WAIT_MS, "the node has stopped");
        stage_start(c, round % NODES, 1);
        (void)stage_settle(c, NODES);
        stage_pass(c, 3 * TIMEOUT_MS);
    }
    stage_expect(c, c->whole->figures.disowned > 0, "a GOAWAY has crossed a request");
}

/* The deadline of a write passes at its node before it does at its client. The write is still carried out (trap 51). */
static void deadlines_pass_early(struct cluster *c)
{
    size_t leader = begin(c);
    for (size_t round = 0; round < ROUNDS && !c->failed; round++) {
        for (size_t node = 0; node < NODES; node++) {
            net_set_link_delay(c->net, leader, node, node == STANDBY ? c->whole->timeout_us : 0);
        }
        stage_pass(c, 3 * TIMEOUT_MS);
        net_set_link_delay(c->net, leader, STANDBY, 0);
        stage_pass(c, 3 * TIMEOUT_MS);
        leader = stage_settle(c, NODES);
    }
}

static bool knows_no_leader(const struct cluster *c, size_t node)
{
    return port_facts(port_of(c, node, 0)).leaderless_us > 0;
}

/* A standby cannot stand for election, but it forgets the leader as the voters do. */
static void a_standby_outlives_the_voters(struct cluster *c)
{
    (void)begin(c);
    c->whole->majority_lives = false;
    stage_isolate(c, STANDBY);
    stage_wait(c, knows_no_leader, STANDBY, 3 * TIMEOUT_MS, "the standby knows no leader");
}

#define SCENARIO(name, prepare, play)                                                             \
    {                                                                                             \
        name, NODES, VOTERS, VOTERS, POLICY_HEAL_NEVER, TIMEOUT_MS, 1 << 20, false, prepare, play \
    }

const struct scenario scenarios_repeats[] = {
    SCENARIO("leaders_die_under_watches", one_group, leaders_die_under_watches),
    SCENARIO("sequencers_die_under_watches", three_partitions, leaders_die_under_watches),
    SCENARIO("requests_cross_a_removal", remove_soon, requests_cross_a_removal),
    SCENARIO("requests_cross_stops_and_idle_timeouts", one_group, requests_cross_stops_and_idle_timeouts),
    SCENARIO("deadlines_pass_early", fast_clocks, deadlines_pass_early),
    SCENARIO("a_standby_outlives_the_voters", one_group, a_standby_outlives_the_voters),
};
const size_t scenarios_repeats_count = ARRAY_COUNT(scenarios_repeats);
