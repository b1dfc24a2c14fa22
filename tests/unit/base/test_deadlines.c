/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_deadlines.c: the heap of deadlines always has the earliest one first, after any sequence of changes.
 */
#include "base.h"
#include "suite.h"

#include "base/deadlines.h"

static void first_is_the_earliest(void)
{
    struct deadlines heap = {0};
    struct deadline a = {0}, b = a, c = a;
    CU_ASSERT_PTR_NULL(deadlines_first(&heap));
    deadlines_clear(&heap, &a); /* harmless */
    deadlines_set(&heap, &a, 30);
    deadlines_set(&heap, &b, 10);
    deadlines_set(&heap, &c, 20);
    CU_ASSERT_PTR_EQUAL(deadlines_first(&heap), &b);
    deadlines_set(&heap, &b, 40); /* later */
    CU_ASSERT_PTR_EQUAL(deadlines_first(&heap), &c);
    deadlines_set(&heap, &a, 5); /* earlier */
    CU_ASSERT_PTR_EQUAL(deadlines_first(&heap), &a);
    deadlines_clear(&heap, &a);
    deadlines_clear(&heap, &a); /* a second time does nothing */
    CU_ASSERT_PTR_EQUAL(deadlines_first(&heap), &c);
    deadlines_clear(&heap, &c);
    deadlines_clear(&heap, &b);
    CU_ASSERT_PTR_NULL(deadlines_first(&heap));
    deadlines_free(&heap);
}

static void agrees_with_a_search(void)
{
    enum { COUNT = 200 };
    static struct deadline items[COUNT];
    struct deadlines heap = {0};
    uint64_t seed = 11;
    for (size_t i = 0; i < COUNT; i++) {
        items[i] = (struct deadline){0};
    }
    for (int step = 0; step < 20000; step++) {
        struct deadline *d = &items[random_below(&seed, COUNT)];
        if (random_below(&seed, 3) == 0) {
            deadlines_clear(&heap, d);
        } else {
            deadlines_set(&heap, d, random_below(&seed, 1000));
        }
        deadlines_check(&heap);
        uint64_t least = UINT64_MAX;
        for (size_t i = 0; i < COUNT; i++) {
            if (deadline_is_set(&items[i]) && items[i].at_us < least) {
                least = items[i].at_us;
            }
        }
        const struct deadline *first = deadlines_first(&heap);
        CU_ASSERT_EQUAL(first != NULL ? first->at_us : UINT64_MAX, least);
    }
    for (size_t i = 0; i < COUNT; i++) {
        deadlines_clear(&heap, &items[i]);
    }
    deadlines_free(&heap);
}

SUITE("deadlines", TEST(first_is_the_earliest), TEST(agrees_with_a_search))
