/* SPDX-License-Identifier: Apache-2.0 */
/* block_pool.c: see block_pool.h. Blocks of list n have at least 8 + 16 n bytes, which are the sizes that glibc
 * uses. */
#include "block_pool.h"

#include <malloc.h>

#define SMALLEST_BYTES 8
#define LARGEST_BYTES  (SMALLEST_BYTES + (BLOCK_POOL_SIZES - 1) * BLOCK_POOL_STEP_BYTES)

struct kept_block {
    struct kept_block *next;
};
_Static_assert(sizeof(struct kept_block) <= SMALLEST_BYTES, "each block has room for the link");

void *block_pool_take(struct block_pool *pool, size_t size)
{
    if (size > LARGEST_BYTES) {
        return mem_alloc(size);
    }
    size_t list = (size + BLOCK_POOL_STEP_BYTES - 1 - SMALLEST_BYTES) / BLOCK_POOL_STEP_BYTES;
    struct kept_block *block = pool->first[list];
    if (block == NULL) {
        return mem_alloc(SMALLEST_BYTES + list * BLOCK_POOL_STEP_BYTES);
    }
    pool->first[list] = block->next;
    pool->count[list]--;
    return block;
}

void block_pool_give(struct block_pool *pool, void *block)
{
    if (block == NULL) {
        return;
    }
    size_t size = malloc_usable_size(block);
    size_t list = size < SMALLEST_BYTES ? BLOCK_POOL_SIZES : (size - SMALLEST_BYTES) / BLOCK_POOL_STEP_BYTES;
    if (list >= BLOCK_POOL_SIZES || pool->count[list] == BLOCK_POOL_KEPT_MAX) {
        mem_free(block);
        return;
    }
    struct kept_block *kept = block;
    kept->next = pool->first[list];
    pool->first[list] = kept;
    pool->count[list]++;
}

void block_pool_free(struct block_pool *pool)
{
    for (size_t list = 0; list < BLOCK_POOL_SIZES; list++) {
        for (; pool->count[list] > 0; pool->count[list]--) {
            struct kept_block *block = pool->first[list];
            pool->first[list] = block->next;
            mem_free(block);
        }
    }
}
