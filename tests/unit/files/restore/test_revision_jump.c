/* SPDX-License-Identifier: Apache-2.0 */
/* test_revision_jump.c: a cluster that goes back in time never hands out a revision again (revision_jump.h). */
#include "suite.h"

#include "kv_table.h"
#include "revision_jump.h"

#include <string.h>

#define NOW_MS    INT64_C(1798761600000) /* 2027-01-01 */
#define SECOND_MS INT64_C(1000)
#define HOUR_MS   (3600 * SECOND_MS)
#define YEAR_MS   (8760 * HOUR_MS)

static int64_t jump(struct revision_past past, int64_t skip, int64_t now_ms, uint64_t seed)
{
    struct problem problem = {""};
    int64_t revision = 0;
    CU_ASSERT_EQUAL(revision_jump(past, skip, now_ms, seed, &revision, &problem), OK);
    CU_ASSERT_TRUE(revision > past.revision + skip);
    return revision;
}

static struct revision_past saved(int64_t revision, int64_t time_ms)
{
    return (struct revision_past){.revision = revision, .marked_revision = revision, .marked_ms = time_ms};
}

/* Each cluster writes 5,000 revisions a second for a minute. Then any earlier snapshot is restored. */
static void restores_in_any_order_only_go_up(void)
{
    struct revision_past snapshots[200] = {saved(100, NOW_MS - YEAR_MS / 2)};
    uint64_t random = 1;
    int64_t seen = 1000000, now_ms = NOW_MS;
    for (size_t count = 1; count < ARRAY_COUNT(snapshots); count++) {
        int64_t revision = jump(snapshots[random_below(&random, count)], 0, now_ms, count);
        CU_ASSERT_TRUE(revision > seen);
        snapshots[count] = saved(revision + 5000, now_ms + SECOND_MS);
        seen = revision + INT64_C(60) * 5000;
        now_ms += 60 * SECOND_MS;
    }
    CU_ASSERT_TRUE(seen < REVISION_MAX / 20); /* restores do not use up the revisions */
}

static void a_fast_cluster_stays_ahead_of_its_lost_writes(void)
{
    int64_t first = jump(saved(100, NOW_MS), 0, NOW_MS, 1);
    const int64_t per_hour = INT64_C(3600) * 200000;
    const struct revision_past past = saved(first + per_hour, NOW_MS + HOUR_MS);
    int64_t second = jump(past, 0, NOW_MS + 25 * HOUR_MS, 1);
    CU_ASSERT_TRUE(second > first + 25 * per_hour);
    CU_ASSERT_TRUE(jump(past, 0, NOW_MS + 26 * HOUR_MS, 1) > second + per_hour);
    /* Once the clock revision has caught up with the snapshot, the lost writes are still ahead of it. */
    CU_ASSERT_TRUE(jump(saved(first + 20000, NOW_MS + SECOND_MS), 0, NOW_MS + HOUR_MS, 1) > first + per_hour);
}

static void the_same_bump_twice_gives_two_revisions(void)
{
    const int64_t bump = INT64_C(1000000000000);
    int64_t first = jump(saved(100, NOW_MS), bump, NOW_MS + HOUR_MS, 1);
    CU_ASSERT_EQUAL(jump(saved(100, NOW_MS), bump, NOW_MS + 2 * HOUR_MS, 1), first + HOUR_MS * REVISION_JUMP_PER_MS);
}

static void a_wrong_clock_still_skips_and_separates(void)
{
    const int64_t clocks_ms[] = {0, NOW_MS - HOUR_MS, NOW_MS + 100 * YEAR_MS};
    const struct revision_past past = saved(jump(saved(100, NOW_MS), 0, NOW_MS, 1), NOW_MS);
    for (size_t i = 0; i < ARRAY_COUNT(clocks_ms); i++) {
        int64_t one = jump(past, 0, clocks_ms[i], 1), other = jump(past, 0, clocks_ms[i], 2);
        CU_ASSERT_TRUE(MIN(one, other) > past.revision + INT64_C(100000000000));
        CU_ASSERT_TRUE(MAX(one, other) - MIN(one, other) > 1000000);
        CU_ASSERT_TRUE(MAX(one, other) < REVISION_MAX / 10);
    }
}

static void revisions_must_remain(void)
{
    struct problem problem = {""};
    int64_t revision = 0;
    CU_ASSERT_EQUAL(revision_jump(saved(100, NOW_MS), INT64_MAX, NOW_MS, 1, &revision, &problem), ERR_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "cannot be raised"));
    CU_ASSERT_EQUAL(revision_jump(saved(REVISION_MAX - 5, NOW_MS), 0, NOW_MS, 1, &revision, &problem), ERR_INVALID);
}

static void the_newest_mark_and_the_bound_count(void)
{
    struct revision_past past = {.revision = 30};
    revision_jump_note_row(&past, view_of_text("time/0000000000020"), view_of_text("20000000002000")); /* era 2 */
    revision_jump_note_row(&past, view_of_text("time/0000000000010"), view_of_text("1000"));
    revision_jump_note_row(&past, view_of_text("bound"), view_of_text("4126"));
    revision_jump_note_row(&past, view_of_text("takeover"), view_of_text("999999"));
    CU_ASSERT_EQUAL(past.revision, 4126);
    CU_ASSERT_EQUAL(past.marked_revision, 20);
    CU_ASSERT_EQUAL(past.marked_ms, 2000);
}

SUITE("files revision jump", TEST(restores_in_any_order_only_go_up),
      TEST(a_fast_cluster_stays_ahead_of_its_lost_writes), TEST(the_same_bump_twice_gives_two_revisions),
      TEST(a_wrong_clock_still_skips_and_separates), TEST(revisions_must_remain),
      TEST(the_newest_mark_and_the_bound_count))
