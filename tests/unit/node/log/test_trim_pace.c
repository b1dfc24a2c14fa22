/* SPDX-License-Identifier: Apache-2.0 */
/* test_trim_pace.c: deletion follows the appends, and cannot stay behind. */
#include "node/log/trim_pace.h"
#include "suite.h"

static void a_commit_deletes_a_few_more_rows_than_were_appended(void)
{
    struct trim_pace p = {0};
    trim_pace_begin(&p, 1);
    trim_pace_append(&p, 40, 1);
    CU_ASSERT_EQUAL(trim_pace_take(&p, 1), 0);
    trim_pace_append(&p, 40, 2);
    CU_ASSERT_EQUAL(trim_pace_take(&p, 2), 100);
    CU_ASSERT_EQUAL(trim_pace_take(&p, 2), 0);
    trim_pace_append(&p, 10 * TRIM_PACE_ROWS_MAX, 3);
    CU_ASSERT_EQUAL(trim_pace_take(&p, 3), TRIM_PACE_ROWS_MAX);
    CU_ASSERT_EQUAL(trim_pace_take(&p, 3 + TRIM_PACE_QUIET_US), TRIM_PACE_ROWS_MAX);
}

/* A few large entries behind many small ones would otherwise fill the disk. */
static void a_log_that_is_never_quiet_catches_up(void)
{
    struct trim_pace p = {0};
    trim_pace_begin(&p, 0);
    trim_pace_append(&p, 1, TRIM_PACE_BEHIND_US - 1);
    CU_ASSERT_EQUAL(trim_pace_take(&p, TRIM_PACE_BEHIND_US - 1), 0);
    CU_ASSERT_EQUAL(trim_pace_hurry_at_us(&p), TRIM_PACE_BEHIND_US);
    CU_ASSERT_EQUAL(trim_pace_take(&p, TRIM_PACE_BEHIND_US), TRIM_PACE_ROWS_MAX);
}

SUITE("log: pace of trimming", TEST(a_commit_deletes_a_few_more_rows_than_were_appended),
      TEST(a_log_that_is_never_quiet_catches_up))
