/* SPDX-License-Identifier: Apache-2.0 */
/* test_read_points.c: the questions of a node that reads, and what happens to them when the leader changes. */
#include "suite.h"

#include "partition/read_points.h"

#define RETRY_US 100

static uint64_t ask(struct read_points *r, uint64_t now_us)
{
    uint64_t number = 0;
    CU_ASSERT_TRUE_FATAL(read_points_ask(r, now_us, RETRY_US, &number));
    return number;
}

static void reads_share_questions(void)
{
    struct read_points r;
    struct read_point batch;
    uint64_t number = 0;
    read_points_init(&r, 1);
    read_points_leader(&r, 3);
    CU_ASSERT_FALSE(read_points_ask(&r, 10, RETRY_US, &number));
    uint64_t first = read_points_join(&r);
    CU_ASSERT_EQUAL(read_points_join(&r), first);
    CU_ASSERT_EQUAL(ask(&r, 10), first);
    uint64_t second = read_points_join(&r); /* too late for the first question */
    CU_ASSERT(second > first);
    CU_ASSERT_EQUAL(ask(&r, 20), second);
    read_points_answer(&r, 3, second, 7, 70);
    CU_ASSERT_FALSE(read_points_take(&r, 6, &batch)); /* the index is not committed yet */
    CU_ASSERT_TRUE_FATAL(read_points_take(&r, 7, &batch));
    CU_ASSERT_EQUAL(batch.number, second);
    CU_ASSERT_EQUAL(batch.index, 7);
    CU_ASSERT_EQUAL(batch.revision, 70);
    CU_ASSERT_EQUAL(batch.closed_us, 20);
    CU_ASSERT_TRUE(read_points_waits(&r));
    CU_ASSERT_FALSE(read_points_ask(&r, 109, RETRY_US, &number));
    CU_ASSERT_EQUAL(ask(&r, 110), first); /* the question or the answer was lost */
    read_points_answer(&r, 3, first, 5, 50);
    CU_ASSERT_FALSE(read_points_waits(&r));
    CU_ASSERT_TRUE(read_points_take(&r, 7, &batch));
    CU_ASSERT_FALSE(read_points_take(&r, 7, &batch));
}

/* The leader named entry 9 and was replaced before it committed it. Its successor does not have that entry, and no client
 * writes. The read asks the successor. */
static void trap_8_an_index_that_never_comes(void)
{
    struct read_points r;
    struct read_point batch;
    read_points_init(&r, 1);
    read_points_leader(&r, 3);
    uint64_t number = read_points_join(&r);
    (void)ask(&r, 10);
    read_points_answer(&r, 3, number, 9, 90);
    read_points_leader(&r, 4);
    CU_ASSERT_EQUAL(ask(&r, 11), number);
    read_points_answer(&r, 3, number, 9, 90); /* repeated by the old leader */
    CU_ASSERT_TRUE(read_points_waits(&r));
    read_points_answer(&r, 4, number, 8, 95);
    CU_ASSERT_TRUE_FATAL(read_points_take(&r, 8, &batch));
    CU_ASSERT_EQUAL(batch.revision, 95);
}

/* An answer to a question from before a restart is too old for the reads after it. */
static void numbers_differ_after_a_restart(void)
{
    struct read_points before;
    struct read_points after;
    read_points_init(&before, 1);
    read_points_init(&after, 2);
    CU_ASSERT_NOT_EQUAL(read_points_join(&before), read_points_join(&after));
}

static void questions_are_limited(void)
{
    struct read_points r;
    struct read_point batch;
    uint64_t number = 0;
    read_points_init(&r, 1);
    read_points_leader(&r, 1);
    for (size_t i = 0; i < READ_POINTS_MAX; i++) {
        (void)read_points_join(&r);
        (void)ask(&r, 10);
    }
    uint64_t waiting = read_points_join(&r);
    CU_ASSERT_FALSE(read_points_ask(&r, 10, RETRY_US, &number));
    read_points_answer(&r, 1, r.items[0].number, 1, 1);
    CU_ASSERT_TRUE(read_points_take(&r, 1, &batch));
    CU_ASSERT_EQUAL(ask(&r, 10), waiting);
}

SUITE("partition: reads", TEST(reads_share_questions), TEST(trap_8_an_index_that_never_comes),
      TEST(numbers_differ_after_a_restart), TEST(questions_are_limited))
