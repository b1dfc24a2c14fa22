/* SPDX-License-Identifier: Apache-2.0 */
/* test_duty_majority.c: a cluster that loses its majority logs this once, with the missing voters, and once more when
 * there is a leader again. */
#include "../consensus/raft_harness.h"

static size_t lost, back, stuck;
static char missing[128];

static void keep(void *context, enum log_level level, const char *line, size_t size)
{
    UNUSED(context);
    UNUSED(level);
    char text[1024];
    (void)snprintf(text, sizeof(text), "%.*s", (int)size, line);
    lost += strstr(text, "majority lost") != NULL;
    back += strstr(text, "majority is back") != NULL;
    stuck += strstr(text, "no leader can be elected") != NULL;
    const char *names = strstr(text, "missing=\"");
    if (strstr(text, "majority lost") != NULL && names != NULL) {
        (void)sscanf(names, "missing=\"%127[^\"]", missing);
    }
}

static void listen(void)
{
    lost = back = stuck = 0;
    missing[0] = '\0';
    log_set_sink(keep, NULL);
}

static void a_leader_that_loses_its_majority(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    listen();
    raft_harness_run(&h, 5 * HARNESS_SECOND);
    harness_other(&h, 2)->silent = true;
    raft_harness_down(&h, 2);
    raft_harness_run(&h, 5 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(lost, 0); /* two of three are connected */
    harness_other(&h, 3)->silent = true;
    raft_harness_down(&h, 3);
    raft_harness_run(&h, 60 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(lost, 1);
    CU_ASSERT_STRING_EQUAL(missing, "n2, n3");
    CU_ASSERT_EQUAL(stuck, 0);
    CU_ASSERT_EQUAL(back, 0);
    harness_other(&h, 3)->silent = false;
    raft_harness_up(&h, 3);
    raft_harness_run(&h, 5 * HARNESS_SECOND);
    CU_ASSERT_TRUE(raft_harness_leads(&h));
    CU_ASSERT_EQUAL(lost, 1);
    CU_ASSERT_EQUAL(back, 1);
    log_set_sink(NULL, NULL);
    raft_harness_destroy(&h);
}

/* All voters are connected and none votes, because their files were lost. */
static void voters_without_a_vote(void)
{
    struct raft_harness h;
    raft_harness_create(&h, 3, 3);
    listen();
    harness_started(h.actor, h.now_us);
    harness_other(&h, 2)->refuses_votes = harness_other(&h, 3)->refuses_votes = true;
    raft_harness_up(&h, 2);
    raft_harness_up(&h, 3);
    raft_harness_run(&h, 60 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(lost, 0);
    CU_ASSERT_EQUAL(stuck, 1);
    harness_other(&h, 2)->refuses_votes = false; /* a disk was put back */
    raft_harness_run(&h, 10 * HARNESS_SECOND);
    CU_ASSERT_TRUE(raft_harness_leads(&h));
    CU_ASSERT_EQUAL(back, 1);
    log_set_sink(NULL, NULL);
    raft_harness_destroy(&h);
}

static void come_as(struct raft_harness *h, uint64_t node, uint64_t member_id)
{
    struct peer_hello hello = raft_harness_hello(node);
    hello.member_id = member_id;
    raft_harness_up_as(h, node, &hello);
}

/* This node lost its files and waits until the leader takes it back. The voters can lead without it, unless they lost
 * theirs, too. */
static void a_node_that_waits_to_be_taken_back(void)
{
    struct raft_harness h;
    raft_harness_create(&h, 3, 3);
    h.raft->boot->configuration.members[0].id = HARNESS_ID(11); /* as which the cluster knew it */
    listen();
    harness_started(h.actor, h.now_us);
    raft_harness_up(&h, 2);
    raft_harness_up(&h, 3);
    raft_harness_run(&h, 60 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(stuck, 0);
    come_as(&h, 2, HARNESS_ID(12));
    raft_harness_run(&h, 60 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(stuck, 1);
    log_set_sink(NULL, NULL);
    raft_harness_destroy(&h);
}

/* They refuse this node, and have a leader. */
static void voters_that_end_each_connection(void)
{
    struct raft_harness h;
    raft_harness_create(&h, 3, 3);
    listen();
    harness_started(h.actor, h.now_us);
    harness_other(&h, 2)->silent = harness_other(&h, 3)->silent = true;
    for (int i = 0; i < 60; i++) {
        raft_harness_up(&h, 2);
        raft_harness_up(&h, 3);
        raft_harness_run(&h, HARNESS_SECOND / 2);
        raft_harness_down(&h, 2);
        raft_harness_down(&h, 3);
        raft_harness_run(&h, HARNESS_SECOND / 2);
    }
    CU_ASSERT_EQUAL(lost, 1);
    CU_ASSERT_EQUAL(stuck, 0);
    log_set_sink(NULL, NULL);
    raft_harness_destroy(&h);
}

static void a_node_without_a_cluster_says_nothing(void)
{
    struct raft_harness h;
    raft_harness_create(&h, 0, 0);
    listen();
    harness_started(h.actor, h.now_us);
    raft_harness_run(&h, 60 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(lost + back + stuck, 0);
    log_set_sink(NULL, NULL);
    raft_harness_destroy(&h);
}

SUITE("node raft majority", TEST(a_leader_that_loses_its_majority), TEST(voters_without_a_vote),
      TEST(a_node_that_waits_to_be_taken_back), TEST(voters_that_end_each_connection),
      TEST(a_node_without_a_cluster_says_nothing))
