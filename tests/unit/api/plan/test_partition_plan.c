/* SPDX-License-Identifier: Apache-2.0 */
/* The plan of `partition plan` lists what changes between two maps, and moves only the keys whose group changes. */
#include "suite.h"

#include "api/plan/partition_plan.h"

#define PARTS_MAX 6

struct part {
    const char *name, *to; /* to "": the last one */
    uint32_t group, voters;
    const char *node;
};

static struct partition_map map_of(const struct part *parts)
{
    struct partition_map m = {.version = 1, .next_group = 99};
    const char *from = "";
    for (size_t i = 0; i < PARTS_MAX && parts[i].name != NULL; i++) {
        struct partition p = {.group = parts[i].group, .voters = parts[i].voters};
        (void)snprintf(p.name, sizeof(p.name), "%s", parts[i].name);
        if (parts[i].node != NULL) {
            (void)snprintf(p.nodes[p.node_count++], sizeof(p.nodes[0]), "%s", parts[i].node);
        }
        p.from = bytes_copy(view_of_text(from));
        p.to = bytes_copy(view_of_text(parts[i].to));
        partition_map_add(&m, &p);
        bytes_free(&p.from);
        bytes_free(&p.to);
        from = parts[i].to;
    }
    return m;
}

static void expect(const struct part *declared, const struct part *actual, const char *expected)
{
    struct partition_map to = map_of(declared), from = map_of(actual);
    char problem[PARTITION_PROBLEM_MAX];
    struct buffer text = {0};
    CU_ASSERT_EQUAL(partition_plan_make(&to, &from, &text, problem), OK);
    buffer_u8(&text, 0);
    CU_ASSERT_STRING_EQUAL((const char *)text.data, expected);
    if (strcmp((const char *)text.data, expected) != 0) {
        fprintf(stderr, "\n%s", (const char *)text.data);
    }
    buffer_free(&text);
    partition_map_free(&to);
    partition_map_free(&from);
}

static const struct part two[] = {{"a", "m", 0, 0, NULL}, {"b", "", 1, 0, NULL}, {0}};

static void equal_maps_need_nothing(void)
{
    expect(two, two, "");
}

static void a_cluster_is_partitioned(void)
{
    const struct part none[] = {{"main", "", 0, 0, NULL}, {0}};
    const struct part three[] = {{"a", "m/", 1, 1, "n1"}, {"b", "m0", 0, 0, NULL}, {"c", "", 2, 0, NULL}, {0}};
    expect(three, none,
           "1. split main: the keys before \"m/\" become a with 1 voter on n1\n"
           "2. split main: the keys from \"m0\" on become c\n"
           "3. rename main to b\n");
}

static void a_bound_moves(void)
{
    const struct part moved[] = {{"a", "k", 0, 0, NULL}, {"b", "", 1, 0, NULL}, {0}};
    expect(moved, two, "1. split a: the keys from \"k\" to \"m\" become interim-1\n2. merge interim-1 into b\n");
    expect(two, moved, "1. split b: the keys from \"k\" to \"m\" become interim-1\n2. merge interim-1 into a\n");
}

static void group_0_never_ends(void)
{
    const struct part one[] = {{"b", "", 0, 0, NULL}, {0}};
    expect(one, two, "1. merge b into a\n2. rename a to b\n");
}

static void names_and_places_change(void)
{
    const struct part other[] = {{"a", "m", 0, 0, NULL}, {"c", "", 1, 1, "n2"}, {0}};
    expect(other, two, "1. rename b to c\n2. place c with 1 voter on n2\n");
    expect(two, other, "1. rename c to b\n2. place b on the cluster's voters\n");
}

static struct partition_map random_map(uint64_t *random)
{
    static const char *const bounds[] = {"c", "f", "k", "p", "t", ""}, *const names[] = {"u", "v", "w", "x", "y", "z"};
    struct part parts[PARTS_MAX + 1] = {{0}};
    uint32_t count = 0;
    size_t first_name = (size_t)random_below(random, PARTS_MAX);
    for (size_t i = 0; i < PARTS_MAX; i++) {
        if (i + 1 == PARTS_MAX || random_below(random, 2) == 0) {
            parts[count] = (struct part){names[(first_name + count) % PARTS_MAX], bounds[i], count + 1,
                                         3 * (uint32_t)random_below(random, 2), NULL};
            count++;
        }
    }
    struct part *zero = &parts[random_below(random, count)];
    zero->group = zero->voters = 0;
    return map_of(parts);
}

static void every_plan_ends_with_the_declared_map(void)
{
    uint64_t random = 1;
    for (int i = 0; i < 500; i++) {
        struct partition_map to = random_map(&random), from = random_map(&random);
        struct buffer text = {0};
        char problem[PARTITION_PROBLEM_MAX], difference[PARTITION_DIFFERENCE_MAX];
        CU_ASSERT_EQUAL(partition_plan_make(&to, &from, &text, problem), OK);
        CU_ASSERT_FALSE(partition_map_difference(&to, &from, difference));
        buffer_free(&text);
        partition_map_free(&to);
        partition_map_free(&from);
    }
}

SUITE("partition plan", TEST(equal_maps_need_nothing), TEST(a_cluster_is_partitioned), TEST(a_bound_moves),
      TEST(group_0_never_ends), TEST(names_and_places_change), TEST(every_plan_ends_with_the_declared_map))
