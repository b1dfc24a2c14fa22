/* SPDX-License-Identifier: Apache-2.0 */
/*
 * memory.c: allocation that never fails. If memory runs out, the process ends
 * (docs/decisions/0001-memory-exhaustion-is-fatal.md). Raft is built to survive a crashed node, but not a half-applied
 * entry.
 *
 * Invariants
 *  1. No function here returns NULL; size 0 gives a valid pointer of its own.
 *  2. These functions multiply nothing. Callers compute the whole size and assert what limits it.
 */
#include "base.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define EXHAUSTED_LINE_MAX 96
/* Up to this size mem_alloc takes blocks from a cache of the thread, without a lock. calloc does not. */
#define THREAD_CACHE_BYTES_MAX 1024
#define HEAP_BLOCK_BYTES_MAX   (16 << 20)  /* a larger block is mapped on its own */
#define HEAP_BLOCK_BYTES_MIN   (256 << 10) /* that limit on the smallest machines */
#define HEAP_KEPT_BYTES_MAX    (32 << 20)  /* free at the end of a thread's heap */
#define HEAP_SHRINKING_BYTES   (64 << 10)  /* glibc looks at the end of a heap when it frees a block of this size */

static const struct mem_pool plain = {.take = malloc, .give = free};
static _Thread_local const struct mem_pool *thread_pool = &plain;

void mem_use_pool(const struct mem_pool *pool)
{
    thread_pool = pool != NULL ? pool : &plain;
}

/* Allocates nothing and does not abort: a core dump of a machine without memory would not help. */
NO_RETURN static void exhausted(size_t size)
{
    char text[EXHAUSTED_LINE_MAX];
    int length = snprintf(text, sizeof(text), "memory exhausted: ending the process bytes=%zu", size);
    log_write_stderr(LOG_ERROR, text, length < 0 ? 0 : (size_t)length);
    _exit(EXIT_CODE_FAILURE);
}

void *mem_alloc(size_t size)
{
    void *pointer = thread_pool->take(size == 0 ? 1 : size);
    if (pointer == NULL) {
        exhausted(size);
    }
    return pointer;
}

void *mem_zalloc(size_t size)
{
    if (size <= THREAD_CACHE_BYTES_MAX) {
        return memset(mem_alloc(size), 0, size);
    }
    void *pointer = calloc(1, size);
    if (pointer == NULL) {
        exhausted(size);
    }
    return pointer;
}

void *mem_realloc(void *old, size_t size)
{
    void *pointer = realloc(old, size == 0 ? 1 : size);
    if (pointer == NULL) {
        exhausted(size);
    }
    return pointer;
}

char *mem_strdup(const char *text)
{
    return mem_dup(text, strlen(text) + 1);
}

void *mem_dup(const void *data, size_t size)
{
    void *pointer = mem_alloc(size);
    if (size > 0) { /* memcpy from NULL is undefined even for 0 bytes */
        memcpy(pointer, data, size);
    }
    return pointer;
}

void mem_free(void *pointer)
{
    if (pointer != NULL) {
        thread_pool->give(pointer);
    }
}

static int kept_bytes = HEAP_KEPT_BYTES_MAX; /* set before threads start */

void mem_keep_freed(uint32_t cut_permille)
{
    kept_bytes = (int)mem_cut(HEAP_KEPT_BYTES_MAX, cut_permille);
    /* Each thread's heap keeps gaps of the size of its largest blocks. The smallest machines cannot afford those for
     * large values, so this limit falls faster than the others. */
    uint64_t block_bytes = mem_cut(mem_cut(HEAP_BLOCK_BYTES_MAX, cut_permille), cut_permille);
    (void)mallopt(M_MMAP_THRESHOLD, (int)MAX(block_bytes, HEAP_BLOCK_BYTES_MIN));
    (void)mallopt(M_TRIM_THRESHOLD, kept_bytes);
}

/* malloc_trim returns the gaps in all heaps, but the free end only of the main thread's heap. So this function also
 * frees one large block, which makes glibc trim the heap of the calling thread. */
void mem_give_back(void)
{
    (void)malloc_trim(0);
    (void)mallopt(M_TRIM_THRESHOLD, 0);
    void *volatile block = mem_alloc(HEAP_SHRINKING_BYTES); /* volatile: the compiler would remove both calls */
    mem_free(block);
    (void)mallopt(M_TRIM_THRESHOLD, kept_bytes);
}
