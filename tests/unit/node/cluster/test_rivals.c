/* SPDX-License-Identifier: Apache-2.0 */
/* test_rivals.c: which of two clusters with one member list may serve (rivals.h). */
#include "suite.h"

#include "node/cluster/rivals.h"

#include <stdio.h>

#define LISTED 5

struct side {
    uint64_t cluster_id;
    size_t nodes;
    bool dormant, is_sole_voter, is_successor;
};

/* What a node of `own` decides when it reaches all nodes of both sides. */
static enum yield judge(struct side own, struct side other)
{
    static struct configuration configuration;
    static struct rivals met;
    configuration = (struct configuration){.removed_count = own.is_successor ? 1 : 0, .removed = {other.cluster_id}};
    met = (struct rivals){0};
    for (size_t i = 0; i < other.nodes; i++) {
        char name[32];
        (void)snprintf(name, sizeof(name), "n%zu", i);
        const struct rival rival = {.cluster_id = other.cluster_id,
                                    .dormant = other.dormant,
                                    .is_sole_voter = other.is_sole_voter && i == 0,
                                    .is_successor = other.is_successor};
        rivals_note(&met, name, rival, own.dormant, 10);
    }
    const struct rivals_own facts = {own.dormant, false, &configuration, LISTED, own.nodes};
    return rivals_judge(&met, &facts).yield;
}

static void one_side_always_yields(void)
{
    for (unsigned traits = 0; traits < 32; traits++) {
        for (size_t a = 1; a < LISTED; a++) {
            for (size_t b = 1; a + b <= LISTED; b++) {
                const struct side one = {1, a, (traits & 1) != 0, (traits & 2) != 0, (traits & 4) != 0};
                const struct side other = {2, b, (traits & 8) != 0, (traits & 16) != 0, false};
                CU_ASSERT_TRUE(judge(one, other) != YIELD_NOT || judge(other, one) != YIELD_NOT);
            }
        }
    }
}

static void a_mistake_on_one_node_does_not_stop_the_cluster(void)
{
    const struct side running = {.cluster_id = 1, .nodes = 3};
    const struct side restored = {2, 1, .dormant = true, .is_sole_voter = true, .is_successor = true};
    const struct side foreign_disk = {.cluster_id = 2, .nodes = 1};
    CU_ASSERT_EQUAL(judge(running, restored), YIELD_NOT);
    CU_ASSERT_EQUAL(judge(restored, running), YIELD_AS_DORMANT);
    CU_ASSERT_EQUAL(judge(running, foreign_disk), YIELD_NOT);
    CU_ASSERT_EQUAL(judge(foreign_disk, running), YIELD_AS_EQUAL);
}

static void a_majority_never_hides_the_writes_of_a_restored_node(void)
{
    const struct side majority = {.cluster_id = 1, .nodes = 4};
    struct side restored = {2, 1, .is_sole_voter = true, .is_successor = true};
    CU_ASSERT_EQUAL(judge(majority, restored), YIELD_TO_SUCCESSOR);
    CU_ASSERT_EQUAL(judge(restored, majority), YIELD_NOT);
    restored.is_successor = false; /* both come from one snapshot */
    CU_ASSERT_EQUAL(judge(majority, restored), YIELD_AS_EQUAL);
    CU_ASSERT_EQUAL(judge(restored, majority), YIELD_AS_EQUAL);
}

static void a_former_member_with_its_own_cluster_stops_nobody(void)
{
    static struct configuration members = {.count = 2, .members = {{.name = "n1"}, {.name = "n2"}}};
    static const struct {
        const char *node;
        bool knows_caller;
        enum yield yield;
    } cases[] = {{"n3", false, YIELD_NOT}, {"n3", true, YIELD_AS_EQUAL}, {"n2", false, YIELD_AS_EQUAL}};
    const struct rivals_own own = {.configuration = &members, .listed_count = 3, .connected_count = 1};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        static struct rivals met;
        const struct rival rival = {.cluster_id = 2, .is_sole_voter = true, .knows_caller = cases[i].knows_caller};
        met = (struct rivals){0};
        rivals_note(&met, cases[i].node, rival, false, 10);
        CU_ASSERT_EQUAL(rivals_judge(&met, &own).yield, cases[i].yield);
    }
}

static void a_rival_with_newer_writes_is_remembered_while_it_is_down(void)
{
    static struct rivals met;
    rivals_note(&met, "n2", (struct rival){.cluster_id = 2}, false, 10);
    rivals_note(&met, "n3", (struct rival){.cluster_id = 3, .is_successor = true}, false, 10);
    rivals_note(&met, "n2", (struct rival){.cluster_id = 2}, false, 20);
    CU_ASSERT_EQUAL(rivals_expire(&met, 10), 20);
    CU_ASSERT_EQUAL(met.count, 2);
    CU_ASSERT_EQUAL(rivals_expire(&met, 20), UINT64_MAX);
    CU_ASSERT_EQUAL_FATAL(met.count, 1);
    CU_ASSERT_STRING_EQUAL(met.items[0].node, "n3");
    rivals_forget(&met, "n3");
    CU_ASSERT_EQUAL(met.count, 0);
    rivals_note(&met, "n2", (struct rival){.cluster_id = 2, .dormant = true}, true, 30);
    rivals_note(&met, "n3", (struct rival){.cluster_id = 3}, true, 30);
    CU_ASSERT_EQUAL(rivals_expire(&met, 30), UINT64_MAX);
    CU_ASSERT_EQUAL_FATAL(met.count, 1);
    CU_ASSERT_STRING_EQUAL(met.items[0].node, "n3");
}

SUITE("node rivals", TEST(one_side_always_yields), TEST(a_mistake_on_one_node_does_not_stop_the_cluster),
      TEST(a_majority_never_hides_the_writes_of_a_restored_node),
      TEST(a_former_member_with_its_own_cluster_stops_nobody),
      TEST(a_rival_with_newer_writes_is_remembered_while_it_is_down))
