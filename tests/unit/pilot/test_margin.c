/* SPDX-License-Identifier: Apache-2.0 */
/* The margin of a group is the number of voters that it can lose before the Raft core finds no quorum. */
#include "margin.h"
#include "membership.h"
#include "suite.h"

#define VOTERS_TRIED 7

/* The members with the lowest ids work. */
static bool works(void *working, uint64_t id)
{
    return id <= *(const size_t *)working;
}

static bool core_has_quorum(size_t voters, size_t working)
{
    struct configuration c = {.count = voters};
    for (size_t i = 0; i < voters; i++) {
        c.members[i] = (struct member){.id = i + 1, .voter_incoming = true, .voter_outgoing = true};
    }
    return configuration_has_quorum(&c, works, &working);
}

static void the_margin_agrees_with_the_quorum_of_the_core(void)
{
    for (size_t voters = 1; voters <= VOTERS_TRIED; voters++) {
        for (size_t working = 1; working <= voters; working++) {
            struct margin m = {0};
            for (size_t i = 0; i < voters; i++) {
                margin_add_voter(&m, i < working);
            }
            CU_ASSERT_EQUAL(margin_has_majority(m), core_has_quorum(voters, working));
            CU_ASSERT_EQUAL(margin_survives_a_failure(m), core_has_quorum(voters, working - 1));
            size_t least = (size_t)((int)working - margin_failures(m));
            CU_ASSERT_TRUE(core_has_quorum(voters, least));
            CU_ASSERT_FALSE(core_has_quorum(voters, least - 1));
        }
    }
}

static void a_group_without_voters_has_no_majority(void)
{
    CU_ASSERT_FALSE(margin_has_majority((struct margin){0}));
}

SUITE("margin", TEST(the_margin_agrees_with_the_quorum_of_the_core), TEST(a_group_without_voters_has_no_majority))
