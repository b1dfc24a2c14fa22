/* SPDX-License-Identifier: Apache-2.0 */
/*
 * block_pool.h: small blocks of memory that one thread keeps for reuse.
 *
 * nghttp2 allocates several blocks for each request, and frees those of many requests at once. glibc keeps only seven
 * blocks of a size at hand. It would merge the others, and split them again for the next requests.
 *
 * Each block comes from mem_alloc, so mem_realloc and mem_free also accept it.
 */
#ifndef HOLDFAST_BLOCK_POOL_H
#define HOLDFAST_BLOCK_POOL_H

#include "base.h"

#define BLOCK_POOL_STEP_BYTES 16
#define BLOCK_POOL_SIZES      20  /* blocks of up to 312 bytes are kept */
#define BLOCK_POOL_KEPT_MAX   512 /* of each size: 1.6 MiB for all sizes */

/* A zeroed struct is an empty pool. */
struct block_pool {
    struct kept_block *first[BLOCK_POOL_SIZES];
    uint32_t count[BLOCK_POOL_SIZES];
};

/* A block of at least this size, with any contents. */
void *block_pool_take(struct block_pool *pool, size_t size);
/* Keeps or frees the block. NULL is allowed. */
void block_pool_give(struct block_pool *pool, void *block);
/* Frees the blocks that the pool keeps. */
void block_pool_free(struct block_pool *pool);

#endif
