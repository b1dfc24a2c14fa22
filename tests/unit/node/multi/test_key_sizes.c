/* SPDX-License-Identifier: Apache-2.0 */
/* The bound of an automatic split follows the bytes, not the number of keys. */
#include "suite.h"

#include "node/multi/key_sizes.h"

static struct key_sizes sizes;

static void add(const char *key, int64_t bytes)
{
    sizes.samples = sizes.samples != NULL ? sizes.samples : result_create();
    result_add(sizes.samples, &(struct key_value){.key = view_of_text(key), .version = bytes}, true);
}

static void expect_middle(const char *bound)
{
    CU_ASSERT(view_equal(key_sizes_middle(&sizes), view_of_text(bound)));
    key_sizes_free(&sizes);
}

static void large_keys_count_more(void)
{
    add("z", 50);
    for (char key[] = "a"; key[0] < 'k'; key[0]++) {
        add(key, 1);
    }
    add("y", 40);
    CU_ASSERT_EQUAL(key_sizes_between(&sizes, view_of_text("j"), view_of_text("z")), 41);
    expect_middle("z");
}

static void a_directory_is_preferred_if_a_quarter_is_before_it(void)
{
    add("a/1", 30);
    add("b/1", 20);
    add("b/2", 50);
    expect_middle("b");
    add("a/1", 20);
    add("b/1", 30);
    add("b/2", 50);
    expect_middle("b/2");
}

static void a_bound_reveals_no_more_of_a_key_than_it_must(void)
{
    add("sess/1f3a9c", 25);
    add("sess/7d04e2", 25);
    add("sess/7d5b11", 25);
    add("sess/7d5b86", 25);
    expect_middle("sess/7");
    add("sess/1f3a9c/user", 50); /* the name of a directory may be the secret */
    add("sess/c27e55/user", 50);
    expect_middle("sess/c");
    add("sess/1f3a9c", 30);
    add("sess/c27e55", 20);
    add("sess/c27e55/user", 50);
    expect_middle("sess/c");
    add("sess/1f3a9c", 15);
    add("sess/c27e55", 85);
    expect_middle("sess/c");
}

static void of_equally_short_bounds_the_most_even_one_wins(void)
{
    for (char key[] = "k/0-secret"; key[2] <= '9'; key[2]++) {
        add(key, 10);
    }
    expect_middle("k/5");
}

static void no_bound_divides_the_history_of_one_key(void)
{
    expect_middle("");
    add("a", 5);
    add("hot", 45);
    add("hot", 45);
    add("z", 5);
    expect_middle("");
}

SUITE("multi: sizes of keys", TEST(large_keys_count_more), TEST(a_directory_is_preferred_if_a_quarter_is_before_it),
      TEST(a_bound_reveals_no_more_of_a_key_than_it_must), TEST(of_equally_short_bounds_the_most_even_one_wins),
      TEST(no_bound_divides_the_history_of_one_key))
