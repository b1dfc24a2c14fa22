/* SPDX-License-Identifier: Apache-2.0 */
/* test_lane_meter.c: the window for overdue steps. */
#include "suite.h"

#include "node/client/load/lane_meter.h"

#define SECOND_US  UINT64_C(1000000)
#define TIMEOUT_US (7 * SECOND_US)
#define STEP_COST  UINT64_C(10000)
#define CLIENTS    100

static void pass_periods(struct lane_meter *m, unsigned count, uint64_t done, uint64_t latency_us, uint64_t missed)
{
    for (unsigned i = 0; i < count; i++) {
        m->period = (struct meter_period){
            .done = done, .done_cost = done * STEP_COST, .fastest_us = latency_us, .missed = missed, .had_queue = true};
        lane_meter_advance(m, m->period_end_us);
    }
}

/* All clients were served in each period, until the writes of other nodes raised the latency. */
static struct lane_meter slowed_down(void)
{
    struct lane_meter m = {.period_end_us = METER_PERIOD_US, .base_us = 1000};
    pass_periods(&m, 40, CLIENTS, 1000, 0);
    pass_periods(&m, 6, 2, 2 * SECOND_US, 0);
    CU_ASSERT(lane_meter_window(&m, 0, TIMEOUT_US) < CLIENTS / 10 * STEP_COST);
    return m;
}

static void overdue_steps_pass_a_collapsed_window(void)
{
    const struct lane_meter m = slowed_down();
    CU_ASSERT_EQUAL(lane_meter_overdue_window(&m, SECOND_US, TIMEOUT_US), 0);
    CU_ASSERT(lane_meter_overdue_window(&m, 2 * SECOND_US, TIMEOUT_US) >= CLIENTS * STEP_COST);
}

/* With a latency of half the timeout, a step is late after a quarter. */
static void they_pass_before_they_are_late(void)
{
    struct lane_meter m = slowed_down();
    pass_periods(&m, 1, 2, TIMEOUT_US / 2, 0);
    CU_ASSERT_EQUAL(lane_meter_overdue_window(&m, SECOND_US / 2, TIMEOUT_US), 0);
    CU_ASSERT(lane_meter_overdue_window(&m, SECOND_US, TIMEOUT_US) >= CLIENTS * STEP_COST);
}

static void they_stay_queued_in_a_stall(void)
{
    struct lane_meter m = slowed_down();
    pass_periods(&m, 1, 0, 0, 0);
    CU_ASSERT_EQUAL(lane_meter_overdue_window(&m, 2 * SECOND_US, TIMEOUT_US), 0);
}

static void they_stay_queued_under_overload(void)
{
    struct lane_meter m = slowed_down();
    pass_periods(&m, 2, 2, 2 * SECOND_US, CLIENTS);
    CU_ASSERT_EQUAL(lane_meter_overdue_window(&m, 2 * SECOND_US, TIMEOUT_US), 0);
}

/* After a slow leader has handed over, healthy nodes went on rejecting requests for seconds. */
static void a_new_leader_ends_the_overload(void)
{
    struct lane_meter m = slowed_down();
    pass_periods(&m, 2, 2, 2 * SECOND_US, CLIENTS);
    CU_ASSERT_NOT_EQUAL(m.rejects_until_us, 0);
    lane_meter_forgive(&m);
    pass_periods(&m, 1, 2, 2 * SECOND_US, CLIENTS); /* the backlog */
    CU_ASSERT_EQUAL(m.rejects_until_us, 0);
    pass_periods(&m, 1, 2, 2 * SECOND_US, CLIENTS);
    CU_ASSERT_NOT_EQUAL(m.rejects_until_us, 0);
}

SUITE("node: lane meter", TEST(overdue_steps_pass_a_collapsed_window), TEST(they_pass_before_they_are_late),
      TEST(they_stay_queued_in_a_stall), TEST(they_stay_queued_under_overload), TEST(a_new_leader_ends_the_overload))
