/* SPDX-License-Identifier: Apache-2.0 */
/* test_pace.c: a busy leader gathers the messages that no client waits for, and never for longer than one interval. */
#include "cluster.h"
#include "raft/raft_internal.h"
#include "suite.h"

#define PACE_US  4000
#define REQUESTS 20 /* more than a member has tokens */

static bool put(struct cluster *c)
{
    CU_ASSERT_EQUAL(cluster_propose(c, 1, "x"), OK);
    cluster_settle(c);
    return cluster_status(c, 1).last_applied == cluster_status(c, 1).last_log_index;
}

static bool get(struct cluster *c, uint64_t id)
{
    size_t at = cluster_read(c, id);
    cluster_settle(c);
    const struct cluster_read *read = &cluster_node(c, id)->reads[at];
    return read->answered && cluster_status(c, id).last_applied >= read->index;
}

/* Node 1 leads, and has used up all tokens. The first members form its quorums. */
static struct cluster *busy(size_t count, uint64_t pace_us)
{
    struct cluster *c = cluster_create(count, 11);
    c->pace_us = pace_us;
    cluster_start_all(c);
    cluster_elect(c, 1);
    for (int i = 0; i < REQUESTS; i++) {
        CU_ASSERT_TRUE(put(c));
        CU_ASSERT_TRUE(get(c, 1));
    }
    return c;
}

static size_t messages_of_put_and_get(struct cluster *c)
{
    size_t before = c->sent_count;
    CU_ASSERT_TRUE(put(c));
    CU_ASSERT_TRUE(get(c, 1));
    return c->sent_count - before;
}

static void a_request_takes_one_round_trip_to_a_bare_quorum(void)
{
    for (size_t count = 3; count <= 5; count += 2) {
        struct cluster *c = busy(count, PACE_US);
        CU_ASSERT_EQUAL(messages_of_put_and_get(c), 4 * (count / 2));
        CU_ASSERT_FALSE(cluster_is_converged(c));
        cluster_run(c, PACE_US);
        CU_ASSERT_TRUE(cluster_is_converged(c));
        cluster_destroy(&c);
    }
}

static void pace_0_sends_everything_at_once(void)
{
    struct cluster *c = busy(3, 0);
    CU_ASSERT_TRUE(messages_of_put_and_get(c) >= 10);
    CU_ASSERT_TRUE(cluster_is_converged(c));
    cluster_destroy(&c);
}

static void nothing_waits_under_a_light_load(void)
{
    struct cluster *c = busy(3, PACE_US);
    for (int i = 0; i < REQUESTS; i++) {
        cluster_run(c, 3 * PACE_US);
        CU_ASSERT_TRUE(put(c));
        CU_ASSERT_TRUE(cluster_is_converged(c));
    }
    cluster_destroy(&c);
}

static void a_silent_member_costs_one_interval_once(void)
{
    struct cluster *c = busy(3, PACE_US);
    cluster_isolate(c, 2, true);
    CU_ASSERT_FALSE(put(c));
    size_t read = cluster_read(c, 1);
    cluster_run(c, PACE_US);
    CU_ASSERT_EQUAL(cluster_status(c, 1).commit_index, cluster_status(c, 1).last_log_index);
    CU_ASSERT_TRUE(cluster_node(c, 1)->reads[read].answered);
    for (int i = 0; i < REQUESTS; i++) {
        CU_ASSERT_TRUE(put(c));
        CU_ASSERT_TRUE(get(c, 1));
    }
    cluster_destroy(&c);
}

/* Node 2 still confirms reads first. That must not make writes wait for it. */
static void a_hanging_disk_costs_one_interval_once(void)
{
    struct cluster *c = busy(3, PACE_US);
    cluster_disk_hold(c, 2, true);
    CU_ASSERT_FALSE(put(c));
    cluster_run(c, PACE_US);
    for (int i = 0; i < REQUESTS; i++) {
        CU_ASSERT_TRUE(get(c, 1));
        CU_ASSERT_TRUE(put(c));
    }
    cluster_destroy(&c);
}

static void a_spare_member_gets_only_late_rounds_of_the_sequencer(void)
{
    struct cluster *c = busy(3, PACE_US);
    cluster_step(c, 1, &(struct raft_event){.type = RAFT_EVENT_PARTITIONED});
    cluster_run(c, 3 * PACE_US); /* brings tokens */
    size_t before = c->sent_count;
    CU_ASSERT_TRUE(get(c, 1));
    CU_ASSERT_EQUAL(c->sent_count - before, 2);
    cluster_isolate(c, 2, true);
    size_t read = cluster_read(c, 1);
    cluster_run(c, PACE_US);
    CU_ASSERT_TRUE(cluster_node(c, 1)->reads[read].answered);
    CU_ASSERT_TRUE(get(c, 1));
    cluster_destroy(&c);
}

static void clients_of_a_follower_do_not_wait(void)
{
    struct cluster *c = busy(5, PACE_US);
    CU_ASSERT_TRUE(get(c, 4));
    cluster_step(c, 1, &(struct raft_event){.type = RAFT_EVENT_PEER_SERVES, .peer = 5});
    CU_ASSERT_TRUE(put(c));
    CU_ASSERT_EQUAL(cluster_status(c, 5).last_applied, cluster_status(c, 1).last_log_index);
    cluster_destroy(&c);
}

static void a_hand_over_does_not_wait(void)
{
    struct cluster *c = busy(3, PACE_US);
    CU_ASSERT_EQUAL(cluster_transfer(c, 1, 3), OK);
    cluster_settle(c);
    CU_ASSERT_EQUAL(cluster_leader(c), 3);
    cluster_destroy(&c);
}

/* How many heartbeats node 2 answers in four short intervals. */
static size_t heartbeats(struct cluster *c)
{
    size_t before = c->sent_count;
    cluster_run(c, 4 * CLUSTER_HEARTBEAT_US);
    return (c->sent_count - before) / 2;
}

static size_t heartbeats_later(struct cluster *c)
{
    cluster_run(c, 2 * CLUSTER_ELECTION_US);
    return heartbeats(c);
}

static struct cluster *idle(bool leader_lease)
{
    struct cluster *c = cluster_create(2, 11);
    c->idle_heartbeat_ms = 2 * CLUSTER_HEARTBEAT_MS;
    c->leader_lease = leader_lease;
    cluster_start_all(c);
    cluster_elect(c, 1);
    CU_ASSERT_EQUAL(heartbeats(c), 4);
    CU_ASSERT_EQUAL(heartbeats_later(c), leader_lease ? 4 : 2);
    return c;
}

static void requests_and_lost_answers_end_the_idle_interval(void)
{
    struct cluster *c = idle(false);
    CU_ASSERT_TRUE(put(c));
    CU_ASSERT_EQUAL(heartbeats(c), 4);
    CU_ASSERT_EQUAL(heartbeats_later(c), 2);
    CU_ASSERT_TRUE(get(c, 1));
    CU_ASSERT_EQUAL(heartbeats(c), 4);
    CU_ASSERT_EQUAL(heartbeats_later(c), 2);
    cluster_cut(c, 2, 1, true);
    (void)heartbeats(c);
    cluster_heal(c);
    CU_ASSERT_EQUAL(heartbeats(c), 4);
    CU_ASSERT_EQUAL(cluster_leader(c), 1);
    cluster_destroy(&c);
}

static void leases_and_partitions_keep_the_short_interval(void)
{
    struct cluster *c = idle(false);
    for (int leases = 1; leases >= 0; leases--) {
        cluster_step(c, 1,
                     &(struct raft_event){.type = RAFT_EVENT_APPLIED,
                                          .index = cluster_status(c, 1).last_applied,
                                          .has_leases = leases > 0});
        CU_ASSERT_EQUAL(heartbeats_later(c), leases > 0 ? 4 : 2);
    }
    cluster_step(c, 1, &(struct raft_event){.type = RAFT_EVENT_PARTITIONED});
    CU_ASSERT_EQUAL(heartbeats_later(c), 4);
    cluster_destroy(&c);
    c = idle(true);
    cluster_destroy(&c);
}

/* Under load the members get their last messages at different times. Heartbeats that stay apart wake the leader once for each. */
static void idle_heartbeats_leave_together(void)
{
    struct cluster *c = cluster_create(3, 11);
    c->pace_us = PACE_US;
    c->idle_heartbeat_ms = 2 * CLUSTER_HEARTBEAT_MS;
    cluster_start_all(c);
    cluster_elect(c, 1);
    for (int i = 0; i < REQUESTS; i++) {
        CU_ASSERT_TRUE(put(c));
    }
    cluster_run(c, 2 * CLUSTER_ELECTION_US);
    struct raft *leader = cluster_node(c, 1)->raft;
    CU_ASSERT_EQUAL(replication_find(leader, 2)->heartbeat_due_us, replication_find(leader, 3)->heartbeat_due_us);
    cluster_destroy(&c);
}

SUITE("raft: pace", TEST(idle_heartbeats_leave_together), TEST(requests_and_lost_answers_end_the_idle_interval),
      TEST(leases_and_partitions_keep_the_short_interval), TEST(a_request_takes_one_round_trip_to_a_bare_quorum),
      TEST(pace_0_sends_everything_at_once), TEST(nothing_waits_under_a_light_load),
      TEST(a_silent_member_costs_one_interval_once), TEST(a_hanging_disk_costs_one_interval_once),
      TEST(clients_of_a_follower_do_not_wait), TEST(a_hand_over_does_not_wait),
      TEST(a_spare_member_gets_only_late_rounds_of_the_sequencer))
