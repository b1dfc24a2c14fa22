/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_cache.h: a packed copy of parts of the table `current`, so that puts and scans need not read kv.db
 * (docs/decisions/0007). It has no values. It holds whole ranges of keys, so it also knows which keys do not exist.
 *
 * A key outside these ranges is read from kv.db. Some of these misses load the keys that follow. A full cache keeps
 * what it has. After many such misses it begins again, because the clients now use other keys. Scans fill at most half
 * of it.
 *
 * Invariants
 *  1. The ranges of the blocks do not overlap.
 *  2. `bytes` is the sum over the blocks. After each call key_cache_bytes is at most bytes_max.
 *  3. The owner reports each row that a batch has written, or clears the cache, before it asks for that key.
 *     It need not report that compaction has removed a tombstone, which means the same as no row.
 */
#ifndef HOLDFAST_KV_KEY_CACHE_H
#define HOLDFAST_KV_KEY_CACHE_H

#include "key_block.h"
#include "key_index.h"

/* To load a block costs about as much as three misses. These numbers limit what loading adds to the cost of the
 * misses. */
#define KEY_CACHE_READS_PER_BLOCK  4   /* while the cache fills */
#define KEY_CACHE_MISSES_PER_BLOCK 128 /* before a full cache begins again */
#define KEY_CACHE_LOAD_BLOCKS      8   /* at once */

/* To make one, set bytes_max in a zeroed struct. */
struct key_cache {
    size_t bytes_max;
    struct key_index index; /* the blocks, by their last keys */
    struct key_block *tail; /* the block whose range has no end; NULL: none */
    struct arena blocks;    /* their structs and last keys */
    size_t bytes;
    uint64_t reads_until_load, full_misses;
    uint64_t misses; /* all reads that went to kv.db */
};

/* As kv_reader_current, with its errors. out->key may be `key` itself. The reader must not be in a scan of
 * `current`. */
MUST_USE enum err key_cache_read(struct key_cache *c, struct kv_reader *reader, struct view key,
                                 struct kv_current *out);
/* For a scan: the block whose range has the key. It is loaded if there is room, and borrowed until the cache changes.
 * *out NULL: the cache lacks it. Errors and conditions are those of kv_reader_scan_start and kv_reader_scan_next,
 * without ERR_NOT_FOUND. */
MUST_USE enum err key_cache_block(struct key_cache *c, struct kv_reader *reader, struct view key,
                                  const struct key_block **out);
/* kv.db has this row now. Returns whether the cache has it, too. */
bool key_cache_update(struct key_cache *c, const struct kv_current *row);
void key_cache_prefetch(const struct key_cache *c, const struct key_set *set);
/* Frees all memory. The cache stays usable. */
void key_cache_clear(struct key_cache *c);

size_t key_cache_bytes(const struct key_cache *c);
/* Asserts invariants 1 and 2; walks everything. */
void key_cache_check(const struct key_cache *c);

#endif
