/* SPDX-License-Identifier: Apache-2.0 */
/* test_early_election.c: a broken connection to the leader starts an election. */
#include "cluster.h"
#include "raft/raft_internal.h"
#include "suite.h"

#define NODES 5

static void tell(struct cluster *c, uint64_t id, enum raft_event_type type, uint64_t peer)
{
    struct raft_event event = {.type = type, .peer = peer};
    cluster_step(c, id, &event);
}

/* Node 1 leads. The nodes up to `leased` have raft.leader_lease. */
static struct cluster *running(uint64_t leased)
{
    struct cluster *c = cluster_create(NODES, 1);
    c->leader_lease = true;
    cluster_start_all(c);
    for (uint64_t id = leased + 1; id <= NODES; id++) {
        cluster_node(c, id)->raft->leader_lease = false;
    }
    cluster_elect(c, 1);
    cluster_run(c, 2 * CLUSTER_ELECTION_US);
    return c;
}

static void expect_early_leader(struct cluster *c, uint64_t leader)
{
    cluster_run(c, CLUSTER_ELECTION_US / 2);
    CU_ASSERT_EQUAL(cluster_leader(c), leader);
    CU_ASSERT_TRUE(cluster_await_leader(c, 10 * CLUSTER_ELECTION_US));
    cluster_destroy(&c);
}

static void the_first_voter_takes_over(void)
{
    struct cluster *c = running(0);
    cluster_crash(c, 1, 0);
    expect_early_leader(c, 2);
}

static void a_quick_restart_does_not_stop_the_election(void)
{
    struct cluster *c = running(0);
    cluster_crash(c, 1, 0);
    cluster_start(c, 1);
    expect_early_leader(c, 2);
}

static void a_minority_does_not_depose_the_leader(void)
{
    struct cluster *c = running(0);
    for (uint64_t id = 2; id <= 3; id++) {
        cluster_cut(c, 1, id, true);
        tell(c, id, RAFT_EVENT_PEER_DOWN, 1);
    }
    expect_early_leader(c, 1);
}

static void also_with_partitions(void)
{
    struct cluster *c = running(0);
    for (uint64_t id = 1; id <= NODES; id++) {
        tell(c, id, RAFT_EVENT_PARTITIONED, 0);
    }
    cluster_crash(c, 1, 0);
    expect_early_leader(c, 2);
}

static void voters_with_leader_leases_wait(void)
{
    struct cluster *c = running(NODES);
    CU_ASSERT_TRUE(leader_lease_holds(cluster_node(c, 1)->raft));
    cluster_crash(c, 1, 0);
    expect_early_leader(c, 0);
}

static void early_voters_give_no_lease(void)
{
    struct cluster *c = running(1);
    CU_ASSERT_FALSE(leader_lease_holds(cluster_node(c, 1)->raft));
    cluster_destroy(&c);
}

/* Node 2 has promised for the lease of node 1, and starts again without raft.leader_lease. */
static void a_candidate_keeps_its_own_promise(void)
{
    struct cluster *c = running(3);
    cluster_crash(c, 2, 0);
    cluster_isolate(c, 1, true);
    cluster_start(c, 2);
    cluster_node(c, 2)->raft->leader_lease = false;
    for (uint64_t id = 2; id <= NODES; id++) {
        tell(c, id, RAFT_EVENT_PEER_DOWN, 1);
    }
    cluster_run(c, CLUSTER_ELECTION_US / 2);
    CU_ASSERT_TRUE(leader_lease_holds(cluster_node(c, 1)->raft));
    CU_ASSERT_EQUAL(cluster_leader(c), 1);
    cluster_run(c, 3 * CLUSTER_ELECTION_US);
    CU_ASSERT_TRUE(cluster_leader(c) > 1);
    cluster_destroy(&c);
}

SUITE("raft: early election", TEST(a_candidate_keeps_its_own_promise), TEST(the_first_voter_takes_over),
      TEST(a_quick_restart_does_not_stop_the_election), TEST(a_minority_does_not_depose_the_leader),
      TEST(also_with_partitions), TEST(voters_with_leader_leases_wait), TEST(early_voters_give_no_lease))
