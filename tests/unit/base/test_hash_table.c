/* SPDX-License-Identifier: Apache-2.0 */
/* The hash table finds what was added and not removed, grows by one bucket at a time, and can be emptied during a walk. */
#include "suite.h"

#include "base/hash_table.h"

#define ITEMS 1000

struct item {
    struct hash_link link;
    uint64_t hash;
    bool present;
};

static uint64_t hash_of(const struct hash_link *link)
{
    return ((const struct item *)link)->hash;
}

static bool is_found(const struct hash_table *t, const struct item *item)
{
    const struct hash_link *link = hash_table_chain(t, item->hash);
    while (link != NULL && link != &item->link) {
        link = link->next;
    }
    return link != NULL;
}

static void a_zeroed_table_is_empty(void)
{
    struct hash_table t = {0};
    struct hash_cursor cursor = {0};
    CU_ASSERT_PTR_NULL(hash_table_chain(&t, 7));
    CU_ASSERT_PTR_NULL(hash_table_next(&t, &cursor));
    hash_table_check(&t, hash_of);
    hash_table_free(&t, mem_free);
}

/* Every fourth item has the same hash. */
static void random_changes_agree_with_a_model(void)
{
    static struct item items[ITEMS];
    struct hash_table t = {0};
    uint64_t seed = 1;
    for (size_t i = 0; i < ITEMS; i++) {
        items[i] = (struct item){.hash = i % 4 == 0 ? UINT64_MAX : random_next(&seed)};
    }
    for (size_t step = 0; step < 5000; step++) {
        struct item *item = &items[random_below(&seed, ITEMS)];
        CU_ASSERT_EQUAL_FATAL(is_found(&t, item), item->present);
        if (item->present) {
            hash_table_remove(&t, &item->link, hash_of);
        } else {
            hash_table_add(&t, &item->link, hash_of);
        }
        item->present = !item->present;
        hash_table_check(&t, hash_of);
    }
    hash_table_free(&t, NULL);
}

static void an_insertion_adds_at_most_one_bucket(void)
{
    struct hash_table t = {0};
    uint64_t seed = 2;
    for (size_t i = 0; i < ITEMS; i++) {
        size_t before = t.round + t.split;
        struct item *item = mem_zalloc(sizeof(*item));
        item->hash = random_next(&seed);
        hash_table_add(&t, &item->link, hash_of);
        CU_ASSERT_TRUE(i == 0 || t.round + t.split <= before + 1);
        CU_ASSERT_TRUE(t.count <= t.round + t.split);
    }
    hash_table_free(&t, mem_free);
    CU_ASSERT_EQUAL(t.count, 0);
}

static void a_walk_may_free_the_item_that_it_visits(void)
{
    struct hash_table t = {0};
    struct hash_cursor cursor = {0};
    size_t visited = 0;
    for (size_t i = 0; i < ITEMS; i++) {
        struct item *item = mem_zalloc(sizeof(*item));
        item->hash = i / 3;
        hash_table_add(&t, &item->link, hash_of);
    }
    for (struct item *item; (item = hash_table_next(&t, &cursor)) != NULL; visited++) {
        hash_table_remove(&t, &item->link, hash_of);
        mem_free(item);
    }
    CU_ASSERT_EQUAL(visited, ITEMS);
    CU_ASSERT_EQUAL(t.count, 0);
    hash_table_free(&t, NULL);
}

SUITE("hash_table", TEST(a_zeroed_table_is_empty), TEST(random_changes_agree_with_a_model),
      TEST(an_insertion_adds_at_most_one_bucket), TEST(a_walk_may_free_the_item_that_it_visits))
