/* SPDX-License-Identifier: Apache-2.0 */
/* scenarios_losses.c: scenarios of nodes that lose files or go back to older ones; see losses.h and scenarios.h. */
#include "scenarios.h"

#include "node/apply/apply_actor.h"

static bool all_vote(const struct cluster *c, size_t count)
{
    for (size_t i = 0; i < c->node_count; i++) {
        const struct checks_node *n = &c->checks.nodes[i];
        if (!n->running || !n->seen_any || n->seen.voting_suspended ||
            !configuration_is_voter(&c->checks.settled, n->member_id)) {
            return false;
        }
    }
    return stage_voters_are(c, count);
}

static size_t follower_of(const struct cluster *c, size_t leader)
{
    return (leader + 1) % c->node_count;
}

/* Each node in turn has this loss, also the leader, while clients continue. */
static void each_loses(struct cluster *c, enum loss loss)
{
    stage_start(c, 0, c->node_count);
    size_t leader = stage_settle(c, c->node_count);
    for (size_t round = 0; round < 2 && !c->failed; round++) {
        size_t node = round == 0 ? follower_of(c, leader) : leader;
        stage_crash(c, node);
        loss_copy(c, node);
        cluster_start_node(c, node);
        stage_wait(c, stage_all_caught_up, 0, 20000, "all nodes have all entries");
        stage_pass(c, 2000);
        stage_crash(c, node);
        stage_pass(c, 2000);
        stage_expect(c, loss_happens(c, node, loss), "the files are lost");
        cluster_start_node(c, node);
        stage_wait(c, all_vote, c->node_count, 60000, "all vote again");
        stage_wait(c, stage_all_caught_up, 0, 20000, "all nodes have all entries");
        leader = stage_settle(c, c->node_count);
    }
}

static void log_lost(struct cluster *c)
{
    each_loses(c, LOSS_LOG);
}

static void log_and_mark_lost(struct cluster *c)
{
    each_loses(c, LOSS_LOG_AND_MARK);
}

static void table_lost(struct cluster *c)
{
    each_loses(c, LOSS_TABLE);
}

static void mark_lost(struct cluster *c)
{
    each_loses(c, LOSS_MARK);
}

static void log_older(struct cluster *c)
{
    each_loses(c, LOSS_LOG_OLDER);
}

static void table_older(struct cluster *c)
{
    each_loses(c, LOSS_TABLE_OLDER);
}

static void disk_older(struct cluster *c)
{
    each_loses(c, LOSS_ALL_OLDER);
}

/* The disk is copied while the node runs, and put back before its next start. That start has a new number, so only
 * the leader knows more than the node. */
static void disk_older_of_one_start(struct cluster *c)
{
    stage_start(c, 0, 3);
    size_t leader = stage_settle(c, 3);
    size_t node = follower_of(c, leader);
    uint64_t id = stage_id(c, node);
    loss_copy(c, node);
    stage_pass(c, 2000);
    stage_crash(c, node);
    stage_expect(c, loss_happens(c, node, LOSS_ALL_OLDER), "the disk goes back");
    cluster_start_node(c, node);
    stage_pass(c, 1000);
    stage_wait(c, all_vote, 3, 60000, "all vote again");
    stage_expect(c, stage_id(c, node) != id, "the node is a new member");
}

/*
 * A lost acknowledgement, with leader n1:
 *  1. A write is acknowledged by n1 and by one follower.
 *  2. n1 is switched off. The follower's disk goes back to its state before the write.
 *  3. The third node never heard of the write. It and the follower must not elect a leader without the write.
 */
static void acknowledgement_taken_back(struct cluster *c)
{
    stage_start(c, 0, 3);
    size_t leader = stage_settle(c, 3);
    size_t follower = follower_of(c, leader);
    size_t third = follower_of(c, follower);
    stage_crash(c, follower);
    loss_copy(c, follower);
    cluster_start_node(c, follower);
    stage_wait(c, stage_all_caught_up, 0, 20000, "all nodes have all entries");
    stage_pass(c, 1000); /* all nodes have seen this start */
    stage_isolate(c, third);
    stage_pass(c, 1000);
    uint64_t committed = c->checks.commit_greatest;
    stage_pass(c, 2000);
    stage_expect(c, c->checks.commit_greatest > committed, "two of three commit");
    stage_crash(c, follower);
    stage_crash(c, leader);
    stage_expect(c, loss_happens(c, follower, LOSS_ALL_OLDER), "the disk goes back");
    net_heal_all(c->net);
    committed = c->checks.commit_greatest;
    cluster_start_node(c, follower);
    stage_pass(c, 10000);
    stage_expect(c, c->checks.commit_greatest == committed, "without the leader's disk nothing is committed");
    cluster_start_node(c, leader);
    stage_wait(c, all_vote, 3, 60000, "all vote again");
}

/* As before, but the third node restarts before it meets the follower. It must remember which starts of other nodes
 * it has seen. */
static void acknowledgement_and_witness(struct cluster *c)
{
    stage_start(c, 0, 3);
    size_t leader = stage_settle(c, 3);
    size_t follower = follower_of(c, leader);
    size_t third = follower_of(c, follower);
    stage_crash(c, follower);
    loss_copy(c, follower);
    cluster_start_node(c, follower);
    stage_wait(c, stage_all_caught_up, 0, 20000, "all nodes have all entries");
    stage_pass(c, 1000);
    stage_crash(c, third);
    stage_pass(c, 2000);
    stage_crash(c, follower);
    stage_crash(c, leader);
    stage_expect(c, loss_happens(c, follower, LOSS_ALL_OLDER), "the disk goes back");
    uint64_t committed = c->checks.commit_greatest;
    cluster_start_node(c, follower);
    cluster_start_node(c, third);
    stage_pass(c, 10000);
    stage_expect(c, c->checks.commit_greatest == committed, "without the leader's disk nothing is committed");
    cluster_start_node(c, leader);
    stage_wait(c, all_vote, 3, 60000, "all vote again");
}

/* The same, but the follower loses raft.db and raft.mark. kv.db alone does not tell which later entries it
 * acknowledged. */
static void acknowledgement_forgotten(struct cluster *c)
{
    stage_start(c, 0, 3);
    size_t leader = stage_settle(c, 3);
    size_t follower = follower_of(c, leader);
    size_t third = follower_of(c, follower);
    stage_isolate(c, third);
    stage_pass(c, 3000);
    stage_crash(c, follower);
    stage_crash(c, leader);
    stage_expect(c, loss_happens(c, follower, LOSS_LOG_AND_MARK), "the log is lost");
    net_heal_all(c->net);
    uint64_t committed = c->checks.commit_greatest;
    cluster_start_node(c, follower);
    stage_pass(c, 10000);
    stage_expect(c, c->checks.commit_greatest == committed, "without the leader's disk nothing is committed");
    cluster_start_node(c, leader);
    stage_wait(c, all_vote, 3, 60000, "all vote again");
}

static uint64_t applied_index_of(const struct cluster *c, size_t node)
{
    return kv_applied_index(apply_actor_kv(runner_private_of(c->machines[node].actors->apply)));
}

/* As stage_all_caught_up, but of the logs. */
static bool all_logs_caught_up(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    for (const struct checks_node *n = c->checks.nodes; n < c->checks.nodes + c->node_count; n++) {
        if (!n->running || !n->seen_any || n->seen.last_log_index + 20 < c->checks.commit_greatest) {
            return false;
        }
    }
    return true;
}

/*
 * A node stops in order while a batch is on its way to kv.db. The later entries reach the file, too, so that they do
 * not depend on raft.db. The node then catches up, although its snapshot waits for a slow batch as well.
 *
 * Only the logs can catch up. All nodes apply at the same rate, which is below that of the writes, so a node that gets
 * ahead when it installs a snapshot stays ahead.
 */
static void stop_during_a_slow_batch(struct cluster *c)
{
    stage_start(c, 0, c->node_count);
    stage_hold_up(c, FLUSH_BATCH, 1, 3000);
    (void)stage_settle(c, c->node_count);
    for (size_t node = 0; node < c->node_count && !c->failed; node++) {
        stage_pass(c, 2000);
        uint64_t applied = applied_index_of(c, node);
        cluster_stop_node(c, node);
        stage_wait(c, stage_is_off, node, 20000, "the node has stopped");
        stage_start(c, node, 1);
        stage_expect(c, applied_index_of(c, node) >= applied, "kv.db has all that the node had applied");
        stage_wait(c, all_logs_caught_up, 0, 20000, "all logs have all entries");
        stage_pass(c, 6000);
    }
}

#define SCENARIO(name, machines, play)                                      \
    {                                                                       \
        name, machines, machines, machines, 3, 200, 3000, false, NULL, play \
    }

const struct scenario scenarios_losses[] = {
    SCENARIO("log_lost", 3, log_lost),
    SCENARIO("log_lost_of_five", 5, log_lost),
    SCENARIO("log_and_mark_lost", 3, log_and_mark_lost),
    SCENARIO("log_and_mark_lost_of_five", 5, log_and_mark_lost),
    SCENARIO("table_lost", 3, table_lost),
    SCENARIO("table_lost_of_five", 5, table_lost),
    SCENARIO("mark_lost", 3, mark_lost),
    SCENARIO("log_older", 3, log_older),
    SCENARIO("table_older", 3, table_older),
    SCENARIO("disk_older", 3, disk_older),
    SCENARIO("disk_older_of_five", 5, disk_older),
    SCENARIO("disk_older_of_one_start", 3, disk_older_of_one_start),
    SCENARIO("acknowledgement_taken_back", 3, acknowledgement_taken_back),
    SCENARIO("acknowledgement_and_witness", 3, acknowledgement_and_witness),
    SCENARIO("acknowledgement_forgotten", 3, acknowledgement_forgotten),
    SCENARIO("stop_during_a_slow_batch", 3, stop_during_a_slow_batch),
};
const size_t scenarios_losses_count = ARRAY_COUNT(scenarios_losses);
