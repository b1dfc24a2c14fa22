/* SPDX-License-Identifier: Apache-2.0 */
/* test_load_table.c: a table of limited size finds the heavy names among very many light ones. */
#include "api/load_table.h"
#include "suite.h"

#include <stdio.h>
#include <string.h>

static const struct load one_call = {.calls = 1};

/* The heavy name comes when all rows have high counts, and has only a little more than its share. */
static void a_late_heavy_name_gets_a_row(void)
{
    struct load_table t = {0};
    char name[16];
    for (unsigned i = 0; i < 20000; i++) {
        (void)snprintf(name, sizeof(name), "%u", i < 10000 ? i % LOAD_ROWS_MAX : i);
        (void)load_table_add(&t, LOAD_ROWS_MAX, view_of_text(i >= 10000 && i % 25 == 0 ? "heavy" : name), &one_call);
    }
    load_table_sort(&t);
    CU_ASSERT_EQUAL(t.count, LOAD_ROWS_MAX);
    CU_ASSERT_TRUE(view_equal(load_row_name(&t.rows[0]), view_of_text("heavy")));
    CU_ASSERT_TRUE(t.rows[0].load.calls >= 395 && t.rows[0].load.calls <= 400);
    CU_ASSERT_EQUAL(t.rows[1].load.calls, 1); /* a name does not inherit the figures of another one */
    load_table_free(&t);
}

static void long_names_stay_marked_in_a_merge(void)
{
    struct load_table t = {0}, sum = {0};
    char name[LOAD_NAME_MAX + 2];
    memset(name, 'x', sizeof(name));
    CU_ASSERT_FALSE(load_table_add(&sum, LOAD_ROWS_MAX, view_of(name, LOAD_NAME_MAX), &one_call)->is_cut);
    (void)load_table_add(&t, LOAD_ROWS_MAX, view_of(name, sizeof(name)), &one_call);
    load_table_merge(&sum, LOAD_ROWS_MAX, &t);
    CU_ASSERT_EQUAL_FATAL(sum.count, 1);
    CU_ASSERT_TRUE(sum.rows[0].is_cut);
    CU_ASSERT_EQUAL(sum.rows[0].load.calls, 2);
    load_table_free(&t);
    load_table_free(&sum);
}

SUITE("api load table", TEST(a_late_heavy_name_gets_a_row), TEST(long_names_stay_marked_in_a_merge))
