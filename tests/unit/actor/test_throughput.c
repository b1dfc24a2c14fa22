/* SPDX-License-Identifier: Apache-2.0 */
/* test_throughput.c: the scheduling policy of a thread follows its load. */
#include "actor/throughput.h"
#include "suite.h"

#include <sched.h>

#define MANY (THROUGHPUT_PERIOD_US / THROUGHPUT_MESSAGE_US)

/* The tests themselves may run under any policy, and may not be allowed to change it. */
static bool set_policy(int policy)
{
    return sched_setscheduler(0, policy, &(struct sched_param){0}) == 0;
}

static void check_periods(int under_load)
{
    struct throughput t = {0};
    int usual = sched_getscheduler(0);
    CU_ASSERT_EQUAL(throughput_adapt(&t, MANY - 1, THROUGHPUT_PERIOD_US), UINT64_MAX);
    CU_ASSERT_EQUAL(sched_getscheduler(0), usual);
    uint64_t next_us = throughput_adapt(&t, 2 * MANY, 2 * THROUGHPUT_PERIOD_US);
    CU_ASSERT_EQUAL(next_us, under_load == usual ? UINT64_MAX : 3 * THROUGHPUT_PERIOD_US);
    CU_ASSERT_EQUAL(sched_getscheduler(0), under_load);
    CU_ASSERT_EQUAL(throughput_adapt(&t, 2 * MANY, 3 * THROUGHPUT_PERIOD_US), UINT64_MAX);
    CU_ASSERT_EQUAL(sched_getscheduler(0), usual);
}

static void only_a_high_load_changes_the_policy(void)
{
    check_periods(set_policy(SCHED_OTHER) ? SCHED_BATCH : sched_getscheduler(0));
}

static void the_policy_of_the_operator_stays(void)
{
    int before = sched_getscheduler(0);
    check_periods(set_policy(SCHED_BATCH) ? SCHED_BATCH : before);
    (void)set_policy(before);
}

SUITE("actor: throughput", TEST(only_a_high_load_changes_the_policy), TEST(the_policy_of_the_operator_stays))
