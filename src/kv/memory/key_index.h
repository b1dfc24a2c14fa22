/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_index.h: keys in byte order, each with an item: those of a batch, or those of the key cache's blocks. Keys are
 * only added, and the whole index is dropped at once. So a B+-tree without deletion, on an arena, is enough. An
 * insertion or seek needs about log2(n) comparisons, and neighbours are adjacent in a leaf for scans.
 *
 * Invariants
 *  1. Keys are unique and ascending over the chain of leaves.
 *  2. Every page but the root holds at least one entry; all leaves are at the same depth.
 *  3. Entry i of an inner page holds the least key of child i at the time of the split that made it. The key of entry 0
 *     is never compared.
 *  4. Each key of a page begins with the page's prefix, and its head holds the bytes that follow (key_index.c).
 */
#ifndef HOLDFAST_KV_KEY_INDEX_H
#define HOLDFAST_KV_KEY_INDEX_H

#include "base.h"
#include "arena.h"
#include "kv.h"

struct key_index_page;

/* Zero-initialised is empty. */
struct key_index {
    struct arena pages;
    struct key_index_page *root;
    uint32_t height; /* pages from root to leaf; 0 when empty */
    size_t count;
};

/* A position between two keys. Valid until the next insertion. */
struct key_index_cursor {
    const struct key_index_page *leaf; /* NULL: at the end */
    uint32_t at;
};

/* Keys that are about to be looked up. The functions *_prefetch take each step of the search for all of them in turn.
 * Then the processor waits for their memory once, not once for each key. */
struct key_set {
    struct view keys[KV_PREFETCH_MAX];
    size_t count;
};

/* Adds a key that is not in the index yet. The key's bytes and the item are borrowed until key_index_free. */
void key_index_insert(struct key_index *x, struct view key, void *item);
/* The first entry at or after the key. */
struct key_index_cursor key_index_seek(const struct key_index *x, struct view key);
/* The item at the cursor, its key in *key; NULL at the end. */
void *key_index_get(const struct key_index_cursor *c, struct view *key);
void key_index_next(struct key_index_cursor *c);
/* Moves the cursor past up to `most` items, prefetches them and their keys, and returns their number. 0: the end. */
size_t key_index_take(struct key_index_cursor *c, size_t most, void *items[KV_PREFETCH_MAX], size_t item_size);
/* Prefetches the pages of these keys. items[i]: the item that key_index_seek finds, or NULL if it is not in the key's
 * leaf. */
void key_index_prefetch(const struct key_index *x, const struct key_set *set, void *items[KV_PREFETCH_MAX]);
/* Drops all entries; the index is empty again. */
void key_index_free(struct key_index *x);
/* Asserts the invariants over the whole tree. */
void key_index_check(const struct key_index *x);

#endif
