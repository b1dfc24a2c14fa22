/* SPDX-License-Identifier: Apache-2.0 */
/* test_duty_port.c: when clients may use a node: while it is a member. After a start it must first have heard from the
 * cluster, because it may have been removed while it was off. */
#include "../consensus/raft_harness.h"

static void start(struct raft_harness *h, size_t members)
{
    raft_harness_create(h, members, members);
    harness_started(h->actor, h->now_us);
    raft_harness_round(h);
}

static void a_node_without_a_cluster_answers_probes(void)
{
    struct raft_harness h;
    start(&h, 0);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_PROBES);
    raft_harness_run(&h, 10 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_PROBES);
    raft_harness_destroy(&h);
}

static void a_member_serves_once_another_welcomes_it(void)
{
    struct raft_harness h;
    start(&h, 3);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_PROBES);
    raft_harness_up(&h, 2);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_SERVES);
    raft_harness_down(&h, 2);
    raft_harness_run(&h, 10 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_SERVES); /* without a majority it still answers serializable reads */
    raft_harness_destroy(&h);
}

static void a_member_that_hears_nobody_serves_after_an_election_timeout(void)
{
    struct raft_harness h;
    start(&h, 3);
    raft_harness_run(&h, HARNESS_ELECTION - HARNESS_STEP);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_PROBES);
    raft_harness_run(&h, 3 * HARNESS_STEP);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_SERVES);
    raft_harness_destroy(&h);
}

static void the_only_member_serves_at_once(void)
{
    struct raft_harness h;
    raft_harness_create(&h, 1, 1);
    harness_started(h.actor, h.now_us);
    h.raft->config.member_count = 1;
    h.raft->config.join_count = 0;
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_SERVES);
    raft_harness_destroy(&h);
}

/* One of the nodes that its configuration file names may be a rival. */
static void the_only_voter_first_dials_the_nodes_that_it_lists(void)
{
    struct raft_harness h;
    start(&h, 1);
    raft_harness_run(&h, HARNESS_ELECTION - HARNESS_STEP);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_PROBES);
    raft_harness_run(&h, 3 * HARNESS_STEP);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_SERVES);
    raft_harness_destroy(&h);
}

/* The node was removed while it was off. Its log does not say so, but the first member that it calls does. */
static void who_is_turned_away_as_removed_closes(void)
{
    struct raft_harness h;
    start(&h, 3);
    struct msg *m = MSG_NEW(struct msg, RAFT_REMOVED, NULL);
    actor_send_base(h.actor, &m);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_CLOSED);
    raft_harness_run(&h, 10 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_CLOSED);
    struct raft_status status;
    raft_status(h.raft->core, &status);
    CU_ASSERT_TRUE(status.removed);
    CU_ASSERT_EQUAL(status.role, RAFT_FOLLOWER); /* nor does it stand for election */
    raft_harness_destroy(&h);
}

/* n2 sends the entry that removes this node. It counts when it is committed. */
static void who_is_removed_by_the_log_closes(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_SERVES);
    struct configuration c = *raft_harness_members(&h);
    memmove(&c.members[0], &c.members[1], 2 * sizeof(c.members[0]));
    c.count = 2;
    c.removed_count = 1;
    c.removed[0] = HARNESS_ID(1);
    struct buffer data = {0};
    configuration_encode(&c, &data);
    const struct entry e = {.index = 2, .term = 3, .type = ENTRY_CONFIG, .data = view_of(data.data, data.size)};
    struct entries *block = entries_create(1, data.size);
    entries_add(block, &e);
    buffer_free(&data);
    raft_harness_led_by(&h, 2, 3, 1, block, 1, 1);
    raft_harness_run(&h, 2 * HARNESS_STEP);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_SERVES);
    raft_harness_led_by(&h, 2, 3, 2, NULL, 2, 3);
    raft_harness_run(&h, 2 * HARNESS_STEP);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_CLOSED);
    raft_harness_destroy(&h);
}

SUITE("node raft port", TEST(a_node_without_a_cluster_answers_probes), TEST(a_member_serves_once_another_welcomes_it),
      TEST(a_member_that_hears_nobody_serves_after_an_election_timeout), TEST(the_only_member_serves_at_once),
      TEST(the_only_voter_first_dials_the_nodes_that_it_lists), TEST(who_is_turned_away_as_removed_closes),
      TEST(who_is_removed_by_the_log_closes))
