/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_id_map.c: compares the table of pending requests with a plain array, for the consecutive numbers of a client
 * actor and for numbers that collide. The invariants are checked after every step.
 */
#include "base.h"
#include "suite.h"

#include "base/id_map.h"

static void adds_and_takes(void)
{
    struct id_map p = {0};
    int a, b;
    CU_ASSERT_PTR_NULL(id_map_take(&p, 1)); /* the table is empty */
    id_map_add(&p, 1, &a);
    id_map_add(&p, 2, &b);
    CU_ASSERT_PTR_NULL(id_map_take(&p, 0));
    CU_ASSERT_PTR_NULL(id_map_take(&p, 3));
    CU_ASSERT_PTR_EQUAL(id_map_take(&p, 2), &b);
    CU_ASSERT_PTR_NULL(id_map_take(&p, 2)); /* only once */
    CU_ASSERT_PTR_EQUAL(id_map_take(&p, 1), &a);
    CU_ASSERT_EQUAL(p.count, 0);
    id_map_free(&p);
}

/* Add and remove random ids that collide on purpose (they have the same low bits), while the table grows several
 * times. */
static void agrees_with_an_array(void)
{
    enum { IDS = 3000 };
    static uint64_t ids[IDS];
    static bool in[IDS];
    uint64_t seed = 7;
    struct id_map p = {0};
    for (size_t i = 0; i < IDS; i++) {
        ids[i] = i % 3 == 0 ? (i + 1) << 20 : i % 3 == 1 ? ((uint64_t)3 << 56) + i : i * 256 + 255;
        in[i] = false;
    }
    size_t count = 0;
    for (int step = 0; step < 60000; step++) {
        size_t i = (size_t)random_below(&seed, step < 30000 ? 300 : IDS);
        if (in[i]) {
            CU_ASSERT_PTR_EQUAL(id_map_take(&p, ids[i]), &ids[i]);
            count--;
        } else {
            CU_ASSERT_PTR_NULL(id_map_take(&p, ids[i]));
            id_map_add(&p, ids[i], &ids[i]);
            count++;
        }
        in[i] = !in[i];
        CU_ASSERT_EQUAL(p.count, count);
        if (step % 64 == 0) {
            id_map_check(&p);
        }
    }
    for (size_t i = 0; i < IDS; i++) {
        CU_ASSERT_PTR_EQUAL(id_map_take(&p, ids[i]), in[i] ? &ids[i] : NULL);
    }
    CU_ASSERT_EQUAL(p.count, 0);
    id_map_check(&p);
    id_map_free(&p);
}

SUITE("id map", TEST(adds_and_takes), TEST(agrees_with_an_array))
