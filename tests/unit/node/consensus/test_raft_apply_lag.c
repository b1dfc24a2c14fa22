/* SPDX-License-Identifier: Apache-2.0 */
/* test_raft_apply_lag.c: which members limit writes, and for how long. scenarios_load.c has the closed loop. */
#include "raft_harness.h"

#define ENTRIES     40
#define LARGE_BYTES (100 << 10)
#define SLOW_NODE   2

static void report_after_a_second(struct raft_harness *h, uint64_t applied_index)
{
    raft_harness_run(h, HARNESS_SECOND);
    raft_apply_lag_on_report(h->raft, HARNESS_ID(SLOW_NODE), applied_index);
}

static bool is_limited(const struct raft_harness *h)
{
    return raft_apply_lag_limit(h->raft) != UINT64_MAX;
}

static void propose(struct raft_harness *h, uint64_t number, size_t entry_bytes)
{
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    m->request_id = REQUEST_ID(0, number);
    m->deadline_us = UINT64_MAX;
    m->command = (struct bytes){.data = mem_zalloc(entry_bytes), .size = entry_bytes};
    m->command.data[0] = COMMAND_PUT;
    ACTOR_SEND(h->actor, m);
    raft_harness_run(h, HARNESS_STEP);
}

/* The leader commits all entries at once, and the slow node applies five per second. */
static void lag_behind(struct raft_harness *h, size_t entry_bytes, bool has_entries)
{
    raft_harness_lead(h, 3, 3);
    harness_other(h, SLOW_NODE)->silent = !has_entries;
    for (uint64_t i = 1; i <= ENTRIES; i++) {
        propose(h, i, entry_bytes);
    }
    CU_ASSERT_EQUAL(h->command_count, ENTRIES);
    report_after_a_second(h, 5);
    CU_ASSERT_FALSE(is_limited(h));
    report_after_a_second(h, 10);
}

static void writes_stay_below_the_rate_of_a_lagging_member(void)
{
    struct raft_harness h;
    lag_behind(&h, LARGE_BYTES, true);
    CU_ASSERT(raft_apply_lag_limit(h.raft) < 5 * LARGE_BYTES);
    report_after_a_second(&h, h.commands[ENTRIES - 1].index);
    CU_ASSERT_FALSE(is_limited(&h));
    raft_harness_destroy(&h);
}

static void a_small_backlog_limits_nothing(void)
{
    struct raft_harness h;
    lag_behind(&h, 256, true);
    CU_ASSERT_FALSE(is_limited(&h));
    raft_harness_destroy(&h);
}

static void missing_entries_are_no_backlog(void)
{
    struct raft_harness h;
    lag_behind(&h, LARGE_BYTES, false);
    CU_ASSERT_FALSE(is_limited(&h));
    raft_harness_destroy(&h);
}

static void a_stalled_member_limits_nothing(void)
{
    struct raft_harness h;
    lag_behind(&h, LARGE_BYTES, true);
    for (int i = 0; i < 6; i++) {
        report_after_a_second(&h, 10);
    }
    CU_ASSERT_FALSE(is_limited(&h));
    raft_harness_destroy(&h);
}

static void a_restarted_member_limits_nothing(void)
{
    struct raft_harness h;
    lag_behind(&h, LARGE_BYTES, true);
    report_after_a_second(&h, 3);
    CU_ASSERT_FALSE(is_limited(&h));
    raft_harness_destroy(&h);
}

static void a_nearly_dead_member_limits_nothing(void)
{
    struct raft_harness h;
    lag_behind(&h, LARGE_BYTES, true);
    for (uint64_t index = 11; index <= 15; index++) {
        raft_harness_run(&h, 2 * HARNESS_SECOND);
        report_after_a_second(&h, index);
    }
    CU_ASSERT_FALSE(is_limited(&h));
    raft_harness_destroy(&h);
}

static void a_disconnected_member_limits_nothing(void)
{
    struct raft_harness h;
    lag_behind(&h, LARGE_BYTES, true);
    raft_harness_down(&h, SLOW_NODE);
    raft_harness_round(&h);
    CU_ASSERT_FALSE(is_limited(&h));
    raft_harness_destroy(&h);
}

static void a_degraded_member_limits_nothing(void)
{
    struct raft_harness h;
    lag_behind(&h, LARGE_BYTES, true);
    h.raft->peers.standings =
        (struct standings){.count = 1, .items = {{.id = HARNESS_ID(SLOW_NODE), .standing = STANDING_ASIDE}}};
    CU_ASSERT_FALSE(is_limited(&h));
    raft_harness_destroy(&h);
}

static void tell_backlog(struct raft_harness *h, uint64_t backlog_us)
{
    raft_harness_receive(
        h, (struct raft_message){
               .type = RAFT_CHECK, .from = HARNESS_ID(SLOW_NODE), .to = HARNESS_ID(1), .backlog_us = backlog_us});
    raft_harness_round(h);
}

/* Whether a write that comes right after this backlog has to wait. */
static bool pauses_for(struct raft_harness *h, uint64_t backlog_us)
{
    report_after_a_second(h, 1);
    tell_backlog(h, backlog_us);
    propose(h, 1, 256);
    return h->command_count == 0;
}

static void writes_pause_for_the_backlog_of_a_member(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    CU_ASSERT_TRUE(pauses_for(&h, HARNESS_SECOND / 5));
    raft_harness_run(&h, HARNESS_SECOND / 5);
    CU_ASSERT_EQUAL(h.command_count, 1);
    raft_harness_destroy(&h);
}

static void the_pause_ends_with_the_backlog(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    CU_ASSERT_TRUE(pauses_for(&h, HARNESS_SECOND / 2));
    tell_backlog(&h, 0);
    CU_ASSERT_EQUAL(h.command_count, 1);
    raft_harness_destroy(&h);
}

static void a_backlog_that_never_shrinks_pauses_writes_for_at_most_a_second(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    CU_ASSERT_TRUE(pauses_for(&h, HARNESS_SECOND / 2));
    for (int i = 0; i < 10; i++) {
        raft_harness_run(&h, HARNESS_SECOND / 10);
        tell_backlog(&h, HARNESS_SECOND / 2);
    }
    CU_ASSERT_EQUAL(h.command_count, 1);
    raft_harness_destroy(&h);
}

static void a_long_backlog_causes_no_pause(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    CU_ASSERT_FALSE(pauses_for(&h, 2 * HARNESS_SECOND));
    raft_harness_destroy(&h);
}

static void a_degraded_member_causes_no_pause(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    CU_ASSERT_TRUE(pauses_for(&h, HARNESS_SECOND / 2));
    h.raft->peers.standings =
        (struct standings){.count = 1, .items = {{.id = HARNESS_ID(SLOW_NODE), .standing = STANDING_ASIDE}}};
    CU_ASSERT_EQUAL(raft_apply_lag_pause_until_us(h.raft), 0);
    raft_harness_destroy(&h);
}

SUITE("node: apply lag", TEST(writes_pause_for_the_backlog_of_a_member), TEST(the_pause_ends_with_the_backlog),
      TEST(a_backlog_that_never_shrinks_pauses_writes_for_at_most_a_second), TEST(a_long_backlog_causes_no_pause),
      TEST(a_degraded_member_causes_no_pause), TEST(writes_stay_below_the_rate_of_a_lagging_member),
      TEST(a_small_backlog_limits_nothing), TEST(missing_entries_are_no_backlog), TEST(a_stalled_member_limits_nothing),
      TEST(a_restarted_member_limits_nothing), TEST(a_nearly_dead_member_limits_nothing),
      TEST(a_disconnected_member_limits_nothing), TEST(a_degraded_member_limits_nothing))
