/* SPDX-License-Identifier: Apache-2.0 */
/* test_idle_release.c: when an actor gives up its caches. */
#include "actor/idle_release.h"
#include "suite.h"

/* Runs rounds of this length, ten in each period. Returns the number of rests. */
static int run(struct idle_release *r, uint64_t *busy_us, uint64_t *now_us, int rounds, uint64_t round_us)
{
    int rests = 0;
    for (int i = 0; i < rounds; i++) {
        *now_us += IDLE_PERIOD_US / 10;
        rests += idle_release_is_due(r, *busy_us, *now_us);
        *busy_us += round_us;
        idle_release_note_work(r, *busy_us, *now_us);
    }
    return rests;
}

static void an_actor_rests_once_after_its_work_despite_heartbeats(void)
{
    struct idle_release r = {0};
    uint64_t busy_us = 0, now_us = 0;
    CU_ASSERT_EQUAL(run(&r, &busy_us, &now_us, 100, 1), 0);
    CU_ASSERT_EQUAL(idle_release_look_at_us(&r), UINT64_MAX);
    CU_ASSERT_EQUAL(run(&r, &busy_us, &now_us, 100, IDLE_WORK_US / 5), 0);
    CU_ASSERT_EQUAL(run(&r, &busy_us, &now_us, 10, 1), 1);
    CU_ASSERT_EQUAL(run(&r, &busy_us, &now_us, 100, 1), 0);
    CU_ASSERT_EQUAL(idle_release_look_at_us(&r), UINT64_MAX);
}

static void a_little_work_adds_up(void)
{
    struct idle_release r = {0};
    uint64_t busy_us = 0, now_us = 0;
    CU_ASSERT_EQUAL(run(&r, &busy_us, &now_us, 150, IDLE_WORK_US / 100), 1);
}

static void actors_of_one_thread_give_memory_back_together(void)
{
    struct thread_trim thread = {0};
    struct idle_release first = {0}, second = {0}, third = {0};
    CU_ASSERT_TRUE(idle_release_may_trim(&first, &thread, 0));
    CU_ASSERT_FALSE(idle_release_may_trim(&second, &thread, 1));
    CU_ASSERT_FALSE(idle_release_may_trim(&third, &thread, 2));
    CU_ASSERT_EQUAL(idle_release_look_at_us(&third), UINT64_MAX);
    CU_ASSERT_TRUE(idle_release_is_due(&second, 0, IDLE_PERIOD_US));
    CU_ASSERT_TRUE(idle_release_may_trim(&second, &thread, IDLE_PERIOD_US));
}

SUITE("actor: rest", TEST(actors_of_one_thread_give_memory_back_together),
      TEST(an_actor_rests_once_after_its_work_despite_heartbeats), TEST(a_little_work_adds_up))
