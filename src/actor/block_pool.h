/* SPDX-License-Identifier: Apache-2.0 */
/*
 * block_pool.h: small blocks of memory that the threads of actors keep for reuse.
 *
 * A request needs about fourteen small blocks, and a thread frees those of many requests at once. glibc keeps only
 * seven blocks of a size at hand. It would merge the others, and split them again for the next requests. The receiver
 * of a message would also take the lock of the sender's heap for that.
 *
 * Here each thread has a list of free blocks for each size. Some threads free more blocks of a size than they take,
 * and others fewer. So a thread puts a full list on a *shelf*, and any thread with an empty list takes it from there.
 *
 * Each block comes from malloc, so realloc and free also accept it.
 */
#ifndef HOLDFAST_BLOCK_POOL_H
#define HOLDFAST_BLOCK_POOL_H

#include "base.h"

#define BLOCK_POOL_STEP_BYTES  16
#define BLOCK_POOL_SIZES       32 /* blocks of up to 504 bytes are kept */
#define BLOCK_POOL_LIST_BLOCKS 64 /* in a full list: a thread keeps at most 0.5 MiB */
#define BLOCK_POOL_SHELF_LISTS 8  /* of each size: the shelf has at most 4 MiB */

/* For mem_use_pool. Its functions use the lists of the calling thread. */
extern const struct mem_pool block_pool;

/* Frees the blocks that the calling thread keeps, and those on the shelf. */
void block_pool_empty(void);

#endif
