/* SPDX-License-Identifier: Apache-2.0 */
/* test_early_commit.c: a follower counts its own disk and the leader's. For every read, the cluster in tests/lib
 * asserts that its index is not below what any node had committed when it was asked. */
#include "cluster.h"
#include "feature.h"
#include "raft/raft_internal.h"
#include "suite.h"

#define ROUND_TRIP_US 1000

static struct cluster *led_by_1(size_t count)
{
    struct cluster *c = cluster_create(count, 1);
    cluster_start_all(c);
    cluster_elect(c, 1);
    cluster_run(c, 2 * CLUSTER_HEARTBEAT_US);
    c->network_held = true;
    return c;
}

static void deliver_all(struct cluster *c, uint64_t from, uint64_t to)
{
    while (cluster_deliver(c, from, to, 0)) {
        cluster_settle(c);
    }
}

/* Node 2 forwards a write. Only it hears of the entry, and its answers stay on their way. Returns the index. */
static uint64_t write_of_2(struct cluster *c)
{
    cluster_step(
        c, 1, &(struct raft_event){.type = RAFT_EVENT_PEER_SERVES, .peer = 2, .writer_round_trip_us = ROUND_TRIP_US});
    CU_ASSERT_EQUAL(cluster_propose(c, 1, "x"), OK);
    cluster_settle(c);
    deliver_all(c, 1, 2);
    return cluster_status(c, 1).last_log_index;
}

static bool has_committed(struct cluster *c, uint64_t id, uint64_t index)
{
    return cluster_status(c, id).commit_index >= index;
}

static void a_follower_commits_before_the_leader(void)
{
    struct cluster *c = led_by_1(3);
    uint64_t index = write_of_2(c);
    CU_ASSERT(has_committed(c, 2, index) && !has_committed(c, 1, index));
    deliver_all(c, 2, 1);
    CU_ASSERT_TRUE(has_committed(c, 1, index));
    CU_ASSERT_EQUAL(cluster_count_flights(c, 1, 2, 0), 0); /* the offer has taken the place of a message */
    cluster_destroy(&c);
}

static void both_disks_must_have_the_entry(void)
{
    for (uint64_t slow = 1; slow <= 2; slow++) {
        struct cluster *c = led_by_1(3);
        cluster_disk_hold(c, slow, true);
        uint64_t index = write_of_2(c);
        CU_ASSERT_FALSE(has_committed(c, 2, index));
        cluster_disk_hold(c, slow, false);
        cluster_settle(c);
        deliver_all(c, 1, 2);
        CU_ASSERT_TRUE(has_committed(c, 2, index));
        cluster_destroy(&c);
    }
}

static void expect_no_early_commit(struct cluster *c)
{
    uint64_t index = write_of_2(c);
    CU_ASSERT_FALSE(has_committed(c, 2, index));
    cluster_destroy(&c);
}

static void two_of_five_voters_are_no_quorum(void)
{
    expect_no_early_commit(led_by_1(5));
}

static void nothing_is_offered_while_the_members_change(void)
{
    struct cluster *c = led_by_1(3);
    CU_ASSERT_EQUAL(cluster_change(c, 1, (uint64_t[]){1, 2, 0}, (uint64_t[]){3, 0}), OK);
    expect_no_early_commit(c);
}

/* The next leader has not said that its own disk has the entry. */
static void an_offer_ends_with_its_term(void)
{
    struct cluster *c = led_by_1(3);
    cluster_disk_hold(c, 2, true);
    uint64_t index = write_of_2(c);
    uint64_t term = cluster_status(c, 1).current_term;
    struct raft_message heartbeat = {.type = RAFT_APPEND_ENTRIES,
                                     .from = 3,
                                     .to = 2,
                                     .term = term + 1,
                                     .prev_log_index = index,
                                     .prev_log_term = term};
    cluster_receive(c, &heartbeat);
    cluster_disk_hold(c, 2, false);
    cluster_settle(c);
    CU_ASSERT_EQUAL(cluster_status(c, 2).durable_index, index);
    CU_ASSERT_FALSE(has_committed(c, 2, index));
    cluster_destroy(&c);
}

/* Two disks do not commit an entry of an earlier term (Raft §5.4.2). */
static void a_new_leader_offers_nothing(void)
{
    struct cluster *c = led_by_1(3);
    CU_ASSERT_EQUAL(cluster_propose(c, 1, "x"), OK);
    cluster_settle(c);
    deliver_all(c, 1, 2);
    cluster_crash(c, 1, 0);
    cluster_lose_all(c);
    c->now_us += 2 * CLUSTER_ELECTION_US;
    cluster_tick(c, 2);
    for (size_t vote = 0; vote < 2; vote++) {
        cluster_settle(c);
        deliver_all(c, 2, 3);
        deliver_all(c, 3, 2);
    }
    CU_ASSERT_FATAL(cluster_status(c, 2).role == RAFT_LEADER && !cluster_status(c, 2).term_committed);
    cluster_step(
        c, 2, &(struct raft_event){.type = RAFT_EVENT_PEER_SERVES, .peer = 3, .writer_round_trip_us = ROUND_TRIP_US});
    cluster_settle(c);
    CU_ASSERT_EQUAL(cluster_status(c, 2).read_index, cluster_status(c, 2).commit_index);
    cluster_destroy(&c);
}

/* Otherwise reads would wait for that disk. */
static void nothing_is_offered_to_a_slow_disk(void)
{
    struct cluster *c = led_by_1(3);
    replication_find(cluster_node(c, 1)->raft, 2)->disk_age_us = 10 * ROUND_TRIP_US;
    expect_no_early_commit(c);
}

static void reads_include_what_was_offered(void)
{
    for (uint64_t reader = 1; reader <= 3; reader += 2) {
        struct cluster *c = led_by_1(3);
        cluster_disk_hold(c, 3, true);
        uint64_t index = write_of_2(c);
        size_t read = cluster_read(c, reader);
        for (size_t i = 0; i < 2; i++) {
            deliver_all(c, 1, 3);
            deliver_all(c, 3, 1);
        }
        CU_ASSERT_FALSE(cluster_node(c, reader)->reads[read].answered);
        deliver_all(c, 2, 1);
        deliver_all(c, 1, 3);
        CU_ASSERT_TRUE(cluster_node(c, reader)->reads[read].answered);
        CU_ASSERT_EQUAL(cluster_node(c, reader)->reads[read].index, index);
        cluster_destroy(&c);
    }
}

/* The offered entries are lost with the leader. In an idle cluster the next log never reaches their index. */
static void a_read_asks_the_next_leader(void)
{
    struct cluster *c = led_by_1(3);
    cluster_cut(c, 1, 2, true);
    for (size_t i = 0; i < 3; i++) {
        (void)write_of_2(c);
    }
    size_t read = cluster_read(c, 3);
    deliver_all(c, 3, 1);
    CU_ASSERT_TRUE(cluster_deliver(c, 1, 3, RAFT_READ_INDEX_REPLY));
    cluster_crash(c, 1, 0);
    cluster_lose_all(c);
    c->network_held = false;
    cluster_run(c, 5 * CLUSTER_ELECTION_US);
    CU_ASSERT_TRUE(cluster_node(c, 3)->reads[read].answered);
    CU_ASSERT(cluster_node(c, 3)->reads[read].index <= cluster_status(c, 3).commit_index);
    cluster_destroy(&c);
}

SUITE("raft: early commit", TEST(a_follower_commits_before_the_leader), TEST(both_disks_must_have_the_entry),
      TEST(two_of_five_voters_are_no_quorum), TEST(nothing_is_offered_while_the_members_change),
      TEST(nothing_is_offered_to_a_slow_disk), TEST(an_offer_ends_with_its_term), TEST(a_new_leader_offers_nothing),
      TEST(reads_include_what_was_offered), TEST(a_read_asks_the_next_leader))
