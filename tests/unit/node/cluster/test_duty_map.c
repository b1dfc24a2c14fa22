/* SPDX-License-Identifier: Apache-2.0 */
/* test_duty_map.c: the first leader of a new cluster with partitions proposes their map, with the voters of the new
 * groups. Clients may use a node only when it knows the map. */
#include "../consensus/raft_harness.h"

static struct partition_map partitions;

static void make_partitions(void)
{
    struct partition p = {.name = "a", .group = 0};
    partitions = (struct partition_map){.next_group = 2};
    p.to = bytes_copy(view_of_text("m"));
    partition_map_add(&partitions, &p);
    p = (struct partition){.name = "b", .from = p.to, .group = 1};
    partition_map_add(&partitions, &p);
    bytes_free(&p.from);
}

/* A node whose configuration has partitions. */
static void start(struct raft_harness *h, size_t members, size_t voters)
{
    make_partitions();
    raft_harness_create(h, members, voters);
    h->raft->config.partitions = &partitions;
    harness_started(h->actor, h->now_us);
    for (uint64_t node = 2; node <= members; node++) {
        raft_harness_up(h, node);
    }
    raft_harness_round(h);
}

static void finish(struct raft_harness *h)
{
    raft_harness_destroy(h);
    partition_map_free(&partitions);
}

static void lead(struct raft_harness *h)
{
    for (size_t i = 0; i < 500 && !raft_harness_leads(h); i++) {
        raft_harness_run(h, HARNESS_STEP);
    }
    CU_ASSERT_TRUE_FATAL(raft_harness_leads(h));
}

/* apply has found a map, or keys without one (version 0) */
static void tell(struct raft_harness *h, uint64_t version)
{
    struct groups_map *m = MSG_NEW(struct groups_map, RAFT_MAP, release_groups_map);
    m->map.version = version;
    ACTOR_SEND(h->actor, m);
    raft_harness_round(h);
}

static void the_first_leader_proposes_the_map(void)
{
    struct raft_harness h;
    struct command command;
    struct partition_map map;
    start(&h, 4, 3);
    lead(&h);
    raft_harness_run(&h, HARNESS_STEP);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 1);
    CU_ASSERT_EQUAL_FATAL(command_decode(bytes_view(&h.last_command), &command), OK);
    CU_ASSERT_EQUAL(command.op, COMMAND_MAP);
    CU_ASSERT_EQUAL(command.version, 0);
    CU_ASSERT_EQUAL_FATAL(partition_map_decode(command.map, &map), OK);
    CU_ASSERT_EQUAL(map.version, 1);
    CU_ASSERT_EQUAL(map.count, 2);
    CU_ASSERT_EQUAL(map.items[0].founder_count, 0); /* group 0 has begun already */
    CU_ASSERT_EQUAL_FATAL(map.items[1].founder_count, 3);
    for (size_t i = 0; i < 3; i++) {
        CU_ASSERT_EQUAL(map.items[1].founders[i], HARNESS_ID((i + 1) % 3 + 1));
    }
    partition_map_free(&map);
    finish(&h);
}

static void clients_wait_for_the_map(void)
{
    struct raft_harness h;
    start(&h, 3, 3);
    lead(&h);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_PROBES);
    tell(&h, 1);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_SERVES);
    finish(&h);
}

/* The proposal may be lost. It is repeated until apply knows a map, and then no more. */
static void the_proposal_is_repeated(void)
{
    struct raft_harness h;
    start(&h, 3, 3);
    lead(&h);
    raft_harness_run(&h, 2 * HARNESS_SECOND + HARNESS_SECOND / 2);
    CU_ASSERT_EQUAL(h.command_count, 3);
    tell(&h, 1);
    raft_harness_run(&h, 5 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.command_count, 3);
    finish(&h);
}

/* The cluster was created without partitions or from a backup. The new groups have none of its keys. */
static void keys_stay_in_group_0(void)
{
    struct raft_harness h;
    start(&h, 3, 3);
    tell(&h, 0);
    CU_ASSERT_EQUAL(h.raft->duties->port, PORT_SERVES);
    lead(&h);
    raft_harness_run(&h, 2 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.command_count, 0);
    finish(&h);
}

SUITE("raft map", TEST(the_first_leader_proposes_the_map), TEST(clients_wait_for_the_map),
      TEST(the_proposal_is_repeated), TEST(keys_stay_in_group_0))
