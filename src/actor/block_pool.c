/* SPDX-License-Identifier: Apache-2.0 */
/*
 * block_pool.c: see block_pool.h.
 *
 * Invariants
 *  1. The blocks of size number n have at least 8 + 16 n bytes. These are the sizes that glibc uses.
 *  2. A list on the shelf is full. No thread reads it before it has taken it from there.
 */
#include "block_pool.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdlib.h>

#define SMALLEST_BYTES 8
#define LARGEST_BYTES  (SMALLEST_BYTES + (BLOCK_POOL_SIZES - 1) * BLOCK_POOL_STEP_BYTES)

/* An array, and not links in the blocks: a block is often in the cache of another processor, and reading a link would
 * wait for it. */
struct block_list {
    size_t count;
    void *blocks[BLOCK_POOL_LIST_BLOCKS];
};

static _Thread_local struct block_list *lists[BLOCK_POOL_SIZES];                     /* NULL: as an empty list */
static _Atomic(struct block_list *) shelf[BLOCK_POOL_SIZES][BLOCK_POOL_SHELF_LISTS]; /* NULL: a free place */

/* Relaxed: the answer only saves an exchange that would fail. */
static bool is_free(_Atomic(struct block_list *) *place)
{
    return atomic_load_explicit(place, memory_order_relaxed) == NULL;
}

/* NULL: the shelf has no list of this size. */
static struct block_list *shelf_take(size_t size_number)
{
    struct block_list *list = NULL;
    for (size_t i = 0; i < BLOCK_POOL_SHELF_LISTS && list == NULL; i++) {
        if (!is_free(&shelf[size_number][i])) {
            /* acquire: pairs with the release in shelf_put. */
            list = atomic_exchange_explicit(&shelf[size_number][i], NULL, memory_order_acquire);
        }
    }
    return list;
}

/* False: there is no free place. */
static bool shelf_put(size_t size_number, struct block_list *list)
{
    ASSERT(list->count == BLOCK_POOL_LIST_BLOCKS);
    for (size_t i = 0; i < BLOCK_POOL_SHELF_LISTS; i++) {
        struct block_list *none = NULL;
        /* release: the list, and this thread's last use of each block, come before the use by the next thread. */
        if (is_free(&shelf[size_number][i]) &&
            atomic_compare_exchange_strong_explicit(&shelf[size_number][i], &none, list, memory_order_release,
                                                    memory_order_relaxed)) {
            return true;
        }
    }
    return false;
}

/* The thread has no block of this size. */
static RARE void *take_elsewhere(size_t size_number)
{
    struct block_list *list = shelf_take(size_number);
    if (list == NULL) {
        return malloc(SMALLEST_BYTES + size_number * BLOCK_POOL_STEP_BYTES);
    }
    free(lists[size_number]);
    lists[size_number] = list;
    return list->blocks[--list->count];
}

static void *take(size_t size)
{
    if (size > LARGEST_BYTES) {
        return malloc(size);
    }
    size_t size_number = (size + BLOCK_POOL_STEP_BYTES - 1 - SMALLEST_BYTES) / BLOCK_POOL_STEP_BYTES;
    struct block_list *list = lists[size_number];
    if (list == NULL || list->count == 0) {
        return take_elsewhere(size_number);
    }
    return list->blocks[--list->count];
}

/* The thread has no list of this size, or a full one. */
static RARE void give_to_new_list(size_t size_number, void *block)
{
    struct block_list **own = &lists[size_number];
    if (*own != NULL && !shelf_put(size_number, *own)) {
        free(block);
        return;
    }
    *own = malloc(sizeof(**own));
    if (*own == NULL) {
        free(block);
        return;
    }
    (*own)->count = 1;
    (*own)->blocks[0] = block;
}

static void give(void *block)
{
    size_t size = malloc_usable_size(block);
    size_t size_number = (size - SMALLEST_BYTES) / BLOCK_POOL_STEP_BYTES;
    if (size < SMALLEST_BYTES || size_number >= BLOCK_POOL_SIZES) {
        free(block);
        return;
    }
    struct block_list *list = lists[size_number];
    if (list == NULL || list->count == BLOCK_POOL_LIST_BLOCKS) {
        give_to_new_list(size_number, block);
        return;
    }
    ASSERT(list->count == 0 || list->blocks[list->count - 1] != block); /* it must not be freed twice */
    list->blocks[list->count++] = block;
}

const struct mem_pool block_pool = {.take = take, .give = give};

static void free_list(struct block_list *list)
{
    for (size_t i = 0; list != NULL && i < list->count; i++) {
        free(list->blocks[i]);
    }
    free(list);
}

void block_pool_empty(void)
{
    for (size_t size_number = 0; size_number < BLOCK_POOL_SIZES; size_number++) {
        free_list(lists[size_number]);
        lists[size_number] = NULL;
        for (size_t i = 0; i < BLOCK_POOL_SHELF_LISTS; i++) {
            free_list(shelf_take(size_number));
        }
    }
}
