/* SPDX-License-Identifier: Apache-2.0 */
/*
 * arena.h: memory that is allocated in pieces and freed all at once, for the values of a batch and the pages of its
 * index. So a put needs no malloc, and dropping a flushed batch needs only a few frees.
 *
 * Invariants
 *  1. An allocated piece never moves and stays valid until arena_free.
 *  2. `bytes` is the sum of all chunks, for memory limits.
 */
#ifndef HOLDFAST_KV_ARENA_H
#define HOLDFAST_KV_ARENA_H

#include "base.h"

struct arena_chunk;

/* Zero-initialised is empty. */
struct arena {
    struct arena_chunk *last; /* the chunk being filled; it links to the older ones */
    size_t used, size;        /* of the last chunk */
    size_t bytes;
};

/* Returns `size` bytes, aligned to 8, uninitialised. Never NULL. */
void *arena_alloc(struct arena *a, size_t size);
/* Returns a copy of the bytes, valid until arena_free. */
struct view arena_copy(struct arena *a, struct view from);
/* Frees everything; the arena is empty again. */
void arena_free(struct arena *a);

#endif
