/* SPDX-License-Identifier: Apache-2.0 */
/* What a recovery makes of the reports of three members, which have one group. */
#include "recovery_plan.h"
#include "suite.h"

#include <stdio.h>
#include <string.h>

#define MEMBERS 3

static struct replica_report reports[MEMBERS];
static struct recovery_plan plan;

/* All three answer, and have the same log. */
static void begin(void)
{
    struct configuration c = {.count = MEMBERS};
    for (size_t i = 0; i < MEMBERS; i++) {
        c.members[i] = (struct member){.id = i + 1, .voter_incoming = true, .voter_outgoing = true};
        (void)snprintf(c.members[i].name, sizeof(c.members[i].name), "n%zu", i + 1);
    }
    for (size_t i = 0; i < MEMBERS; i++) {
        reports[i] = (struct replica_report){.member_id = i + 1, .finding = REPORT_FOUND, .configuration = c};
        reports[i].may_vote = reports[i].has_table = true;
        reports[i].term = reports[i].last_term = reports[i].commit_term = 2;
        reports[i].last_index = reports[i].commit_index = 10;
    }
}

static void lose(size_t at)
{
    reports[at] = (struct replica_report){.member_id = at + 1, .finding = REPORT_NOT_CONNECTED};
}

static void make_plan(void)
{
    recovery_plan_add(&plan, GROUP_DEFAULT, reports, MEMBERS);
    recovery_plan_finish(&plan, &(struct partition_map){0}, 0);
}

static uint64_t best_id(void)
{
    return recovery_best_replica(reports, MEMBERS)->member_id;
}

static void the_best_replica_has_the_latest_log(void)
{
    begin();
    reports[1].last_index = 12;
    CU_ASSERT_EQUAL(best_id(), 2);
    reports[2].term = reports[2].last_term = 3;
    CU_ASSERT_EQUAL(best_id(), 3);
    reports[2].has_table = false;
    CU_ASSERT_EQUAL(best_id(), 2);
}

/* Raft Fig. 8: the leader of term 4 has committed entries of term 2, which the leader of term 3 has overwritten. */
static void committed_entries_count_more_than_a_later_term(void)
{
    begin();
    reports[0].term = reports[0].last_term = 3;
    reports[0].last_index = 11;
    reports[1].term = 4;
    reports[1].last_index = reports[1].commit_index = 12;
    CU_ASSERT_EQUAL(best_id(), 2);
}

static void a_group_with_a_quorum_needs_no_recovery(void)
{
    begin();
    lose(0);
    make_plan();
    CU_ASSERT_FALSE(plan.is_needed);
    recovery_plan_free(&plan);
}

static void the_last_replica_goes_on_without_the_others(void)
{
    begin();
    lose(0);
    lose(2);
    make_plan();
    const struct recovery_order order = recovery_plan_order(&plan, ORDER_FORCE, 0);
    CU_ASSERT_TRUE(plan.is_needed);
    CU_ASSERT_STRING_EQUAL(plan.refusal.text, "");
    CU_ASSERT_EQUAL(plan.groups[0].survivor_id, 2);
    CU_ASSERT_TRUE(order.gone_count == 2 && order.gone[0] == 1 && order.gone[1] == 3);
    recovery_plan_free(&plan);
}

static void a_member_that_another_node_reaches_is_not_given_up(void)
{
    begin();
    lose(0);
    reports[1].may_vote = false;
    reports[2].connected = 1U << 0;
    make_plan();
    CU_ASSERT_PTR_NOT_NULL(strstr(plan.refusal.text, "n1 is running"));
    recovery_plan_free(&plan);
}

static void a_member_of_an_older_release_prevents_the_recovery(void)
{
    begin();
    lose(0);
    lose(1);
    reports[1].finding = REPORT_TOO_OLD;
    make_plan();
    CU_ASSERT_PTR_NOT_NULL(strstr(plan.refusal.text, "n2 runs a release that cannot recover online"));
    recovery_plan_free(&plan);
}

SUITE("recovery_plan", TEST(the_best_replica_has_the_latest_log), TEST(committed_entries_count_more_than_a_later_term),
      TEST(a_group_with_a_quorum_needs_no_recovery), TEST(the_last_replica_goes_on_without_the_others),
      TEST(a_member_that_another_node_reaches_is_not_given_up),
      TEST(a_member_of_an_older_release_prevents_the_recovery))
