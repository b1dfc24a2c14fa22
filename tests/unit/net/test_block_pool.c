/* SPDX-License-Identifier: Apache-2.0 */
/* test_block_pool.c: blocks are reused, are large enough, and only a limited number is kept. */
#include "suite.h"

#include "net/block_pool.h"

#include <malloc.h>

/* nghttp2 also gives back blocks of any size, which it got from calloc or realloc. */
static void blocks_are_large_enough(void)
{
    struct block_pool pool = {0};
    block_pool_give(&pool, NULL);
    for (size_t size = 0; size < 600; size++) {
        block_pool_give(&pool, mem_alloc(size));
        void *block = block_pool_take(&pool, size + 1);
        CU_ASSERT_TRUE(malloc_usable_size(block) > size);
        memset(block, 0xff, size + 1);
        block_pool_give(&pool, block);
    }
    block_pool_free(&pool);
}

static void a_limited_number_is_kept_and_reused(void)
{
    struct block_pool pool = {0};
    void *blocks[2 * BLOCK_POOL_KEPT_MAX];
    for (size_t i = 0; i < ARRAY_COUNT(blocks); i++) {
        blocks[i] = block_pool_take(&pool, 100);
    }
    for (size_t i = 0; i < ARRAY_COUNT(blocks); i++) {
        block_pool_give(&pool, blocks[i]);
    }
    const uint32_t *kept = &pool.count[100 / BLOCK_POOL_STEP_BYTES];
    CU_ASSERT_EQUAL(*kept, BLOCK_POOL_KEPT_MAX);
    mem_free(block_pool_take(&pool, 100));
    CU_ASSERT_EQUAL(*kept, BLOCK_POOL_KEPT_MAX - 1);
    block_pool_free(&pool);
}

SUITE("block pool", TEST(blocks_are_large_enough), TEST(a_limited_number_is_kept_and_reused))
