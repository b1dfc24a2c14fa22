/* SPDX-License-Identifier: Apache-2.0 */
/* test_block_pool.c: blocks are large enough, are reused, and pass between threads. Only a limited number is kept. */
#include "suite.h"

#include "actor/block_pool.h"

#include <malloc.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define BLOCK_BYTES  104 /* one of the pool's sizes */
#define SHELF_BLOCKS (BLOCK_POOL_SHELF_LISTS * BLOCK_POOL_LIST_BLOCKS)
#define KEPT_BLOCKS  (SHELF_BLOCKS + BLOCK_POOL_LIST_BLOCKS)
#define THREADS      4
#define ROUNDS       200

static void *blocks[2 * KEPT_BLOCKS];

/* glibc may return a larger block, which would go to another list. */
static void *block_of_exact_size(void)
{
    struct larger {
        struct larger *next;
    } *aside = NULL, *block = mem_alloc(BLOCK_BYTES);
    for (; malloc_usable_size(block) != BLOCK_BYTES; block = mem_alloc(BLOCK_BYTES)) {
        block->next = aside;
        aside = block;
    }
    while (aside != NULL) {
        struct larger *next = aside->next;
        mem_free(aside);
        aside = next;
    }
    return block;
}

static void give_new_blocks(size_t count)
{
    for (size_t i = 0; i < count; i++) {
        blocks[i] = block_of_exact_size();
    }
    for (size_t i = 0; i < count; i++) {
        block_pool.give(blocks[i]);
    }
}

/* Takes `count` blocks, and frees them. Returns how many of them were among the first `count` of `blocks`. */
static size_t take_known_blocks(size_t count)
{
    size_t known = 0;
    void *taken[KEPT_BLOCKS];
    for (size_t i = 0; i < count; i++) {
        taken[i] = block_pool.take(BLOCK_BYTES);
        for (size_t k = 0; k < count; k++) {
            known += blocks[k] == taken[i] ? 1 : 0;
        }
    }
    for (size_t i = 0; i < count; i++) {
        free(taken[i]);
    }
    return known;
}

/* The pool also gets blocks of any size, which come from calloc or realloc. */
static void blocks_are_large_enough(void)
{
    mem_use_pool(&block_pool);
    for (size_t size = 0; size < 2 * BLOCK_POOL_SIZES * BLOCK_POOL_STEP_BYTES; size++) {
        mem_free(mem_realloc(NULL, size));
        void *block = mem_alloc(size + 1);
        CU_ASSERT_TRUE_FATAL(malloc_usable_size(block) > size);
        memset(block, 0xff, size + 1);
        mem_free(block);
        const uint8_t *zeroed = block = mem_zalloc(size + 1);
        CU_ASSERT(zeroed[0] == 0 && zeroed[size] == 0);
        mem_free(block);
    }
    mem_use_pool(NULL);
    block_pool_empty();
}

static void only_the_first_blocks_are_kept(void)
{
    give_new_blocks(ARRAY_COUNT(blocks));
    CU_ASSERT_EQUAL(take_known_blocks(KEPT_BLOCKS), KEPT_BLOCKS);
    block_pool_empty();
}

static void *take_the_shelf(void *known)
{
    *(size_t *)known = take_known_blocks(SHELF_BLOCKS);
    block_pool_empty();
    return NULL;
}

static void another_thread_gets_the_full_lists(void)
{
    pthread_t thread;
    size_t known = 0;
    give_new_blocks(KEPT_BLOCKS);
    CU_ASSERT_EQUAL_FATAL(pthread_create(&thread, NULL, take_the_shelf, &known), 0);
    CU_ASSERT_EQUAL(pthread_join(thread, NULL), 0);
    CU_ASSERT_EQUAL(known, SHELF_BLOCKS);
    block_pool_empty();
}

/* Writes the address of its own count into its blocks, and counts the blocks that change while it has them. */
static void *count_changed_blocks(void *changed)
{
    void **held[3 * BLOCK_POOL_LIST_BLOCKS];
    for (int round = 0; round < ROUNDS; round++) {
        for (size_t i = 0; i < ARRAY_COUNT(held); i++) {
            held[i] = block_pool.take(BLOCK_BYTES);
            *held[i] = changed;
        }
        for (size_t i = 0; i < ARRAY_COUNT(held); i++) {
            *(size_t *)changed += *held[i] != changed ? 1 : 0;
            block_pool.give(held[i]);
        }
    }
    block_pool_empty();
    return NULL;
}

static void no_two_threads_get_the_same_block(void)
{
    pthread_t threads[THREADS];
    size_t changed[THREADS] = {0};
    for (size_t i = 0; i < THREADS; i++) {
        CU_ASSERT_EQUAL_FATAL(pthread_create(&threads[i], NULL, count_changed_blocks, &changed[i]), 0);
    }
    for (size_t i = 0; i < THREADS; i++) {
        CU_ASSERT_EQUAL(pthread_join(threads[i], NULL), 0);
        CU_ASSERT_EQUAL(changed[i], 0);
    }
}

SUITE("block pool", TEST(blocks_are_large_enough), TEST(only_the_first_blocks_are_kept),
      TEST(another_thread_gets_the_full_lists), TEST(no_two_threads_get_the_same_block))
