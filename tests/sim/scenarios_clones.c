/* SPDX-License-Identifier: Apache-2.0 */
/* scenarios_clones.c: copies of machines that run beside their originals; see clones.h and scenarios.h. */
#include "scenarios.h"

static bool is_rejected_by_all(const struct cluster *c, size_t node)
{
    for (size_t i = 0; i < c->node_count; i++) {
        if (i != node && c->machines[i].state == MACHINE_RUNNING && (c->clones.of[node].rejected_by >> i & 1) == 0) {
            return false;
        }
    }
    return true;
}

static bool commits_beyond(const struct cluster *c, size_t index)
{
    return c->checks.commit_greatest > index;
}

static void prepare(struct cluster *c)
{
    c->load.think_us_max = 500000; /* the handshakes matter here, not the throughput */
    clones_enable(c);
}

/* Starts the cluster, and copies every machine. Returns the leader. */
static size_t begin(struct cluster *c)
{
    stage_start(c, 0, c->node_count);
    size_t leader = stage_settle(c, c->node_count);
    for (size_t node = 0; node < c->node_count; node++) {
        stage_expect(c, clone_take(c, node), "the machine is copied");
    }
    return leader;
}

static void start_clone(struct cluster *c, size_t node, bool resumes)
{
    if (!c->failed) {
        clone_start(c, node, resumes);
        stage_wait(c, is_rejected_by_all, node, 5000, "all other nodes report the clone");
    }
}

static void restart(struct cluster *c, size_t node)
{
    stage_crash(c, node);
    stage_pass(c, 2000);
    cluster_start_node(c, node);
    (void)stage_settle(c, c->node_count);
}

/* A boot number that a clone has left behind would show at the next start of its original. */
static void end_without_a_trace(struct cluster *c)
{
    stage_wait(c, commits_beyond, (size_t)c->checks.commit_greatest, 20000, "the cluster commits");
    clones_end(c);
    for (size_t node = 0; node < c->node_count; node++) {
        cluster_start_node(c, node);
    }
    for (size_t node = 0; node < c->node_count; node++) {
        restart(c, node);
    }
    stage_expect(c, c->figures.renewed == 0, "every node has kept its id");
}

static void all_cloned(struct cluster *c)
{
    (void)begin(c);
    for (size_t boot = 0; boot < 3 * c->node_count; boot++) {
        start_clone(c, boot % c->node_count, false);
    }
    end_without_a_trace(c);
}

static void clone_while_one_is_down(struct cluster *c)
{
    size_t leader = begin(c);
    stage_crash(c, (leader + 1) % 3);
    start_clone(c, (leader + 2) % 3, false);
    end_without_a_trace(c);
}

/* The snapshot competes with its original for new connections, and then outlives that start. */
static void leader_resumed(struct cluster *c)
{
    size_t leader = begin(c);
    start_clone(c, leader, true);
    net_reset(c->net, leader, (leader + 1) % 3);
    restart(c, (leader + 2) % 3);
    restart(c, leader);
    end_without_a_trace(c);
}

/* The clone draws a new id while its original is down, and must not get its place. */
static void older_clone(struct cluster *c)
{
    (void)begin(c);
    restart(c, 0);
    restart(c, 0);
    start_clone(c, 0, false);
    restart(c, 0);
    stage_expect(c, c->clones.of[0].hello.member_id != stage_id(c, 0), "the clone has drawn a new id");
    stage_wait(c, is_rejected_by_all, 0, 5000, "all other nodes report the clone");
    end_without_a_trace(c);
}

/* n2 forgets the clone of n1 in a restart, while n1 is down. */
static void restarts_beside_a_clone(struct cluster *c)
{
    (void)begin(c);
    start_clone(c, 0, false);
    stage_crash(c, 0);
    stage_crash(c, 1);
    cluster_start_node(c, 1);
    restart(c, 0);
    end_without_a_trace(c);
}

static bool has_timed_out_at_n1(const struct cluster *c, size_t node)
{
    return (c->clones.of[node].timed_out_at & 1) != 0;
}

/* All machines are off. Then n1 boots beside clones of both others, which would give it a quorum. */
static void clones_while_originals_are_off(struct cluster *c)
{
    (void)begin(c);
    for (size_t node = 0; node < c->node_count; node++) {
        stage_crash(c, node);
    }
    cluster_start_node(c, 0);
    for (size_t node = 1; node < c->node_count && !c->failed; node++) {
        clone_start(c, node, node == 1);
    }
    for (size_t node = 1; node < c->node_count; node++) {
        stage_wait(c, has_timed_out_at_n1, node, 40000, "n1 never accepts the clone");
    }
    for (size_t node = 1; node < c->node_count; node++) {
        cluster_start_node(c, node);
    }
    end_without_a_trace(c);
}

#define SCENARIO(name, play)                              \
    {                                                     \
        name, 3, 3, 3, 3, 200, 3000, false, prepare, play \
    }

const struct scenario scenarios_clones[] = {
    SCENARIO("all_cloned", all_cloned),
    SCENARIO("clone_while_one_is_down", clone_while_one_is_down),
    SCENARIO("clones_while_originals_are_off", clones_while_originals_are_off),
    SCENARIO("leader_resumed", leader_resumed),
    SCENARIO("older_clone", older_clone),
    SCENARIO("restarts_beside_a_clone", restarts_beside_a_clone),
};
const size_t scenarios_clones_count = ARRAY_COUNT(scenarios_clones);
