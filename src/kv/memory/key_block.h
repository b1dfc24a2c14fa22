/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_block.h: all rows of `current` in one range of keys, packed. A row takes about 15 bytes plus the part of its key
 * that differs from the range's last key. Rows are searched one by one, so the owner splits a block that is too large.
 *
 * Invariants
 *  1. Rows ascend by key, and each key is in the range.
 *  2. `last` never changes, because the keys are stored relative to it.
 */
#ifndef HOLDFAST_KV_KEY_BLOCK_H
#define HOLDFAST_KV_KEY_BLOCK_H

#include "base.h"
#include "arena.h"
#include "kv_table.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define KEY_BLOCK_ROWS 32 /* of a new block; it may grow to twice as many */
#else                     /* the simulator: many blocks */
#define KEY_BLOCK_ROWS 2
#endif
#define KEY_BLOCK_BYTES 4096 /* likewise, for long keys */

/* To make one, set `last` in a zeroed struct and call key_block_prepend. To end it, free `data`. */
struct key_block {
    struct view last;  /* inclusive, and borrowed; empty: the range has no end */
    struct bytes data; /* the first key of the range, then the rows */
    uint32_t first_size, count;
};

/* Rows on their way into a block. Zero-initialised is empty; free `bytes` afterwards. */
struct key_rows {
    struct buffer bytes;
    uint32_t count;
};

/* A place before a row. Valid until the block changes. */
struct key_block_cursor {
    const struct key_block *block;
    const uint8_t *at;
};

/* Copies the row. Keys must ascend. */
void key_rows_add(struct key_rows *rows, const struct kv_current *row);

/* Borrowed until the block changes. */
struct view key_block_first(const struct key_block *b);
/* Lets the range begin at `first`, and copies `rows` in front of its own. They must be all rows of the part that is
 * new. */
void key_block_prepend(struct key_block *b, struct view first, const struct key_rows *rows);
/* key: in the range. False: it has no row. out->key is `key`. */
bool key_block_find(const struct key_block *b, struct view key, struct kv_current *out);
/* The place before the first row at or after the key, which is in the range. */
struct key_block_cursor key_block_seek(const struct key_block *b, struct view key);
/* Unpacks up to `most` rows, fewer if their keys are long, and returns their number. 0: the block has no more. The keys
 * replace the contents of `keys`. */
size_t key_block_take(struct key_block_cursor *c, size_t most, struct kv_current *rows, struct buffer *keys);
/* Adds or replaces a row in the range. */
void key_block_set(struct key_block *b, const struct kv_current *row);

bool key_block_is_too_large(const struct key_block *b);
/* Moves the first half of the rows, with their part of the range, to *left. Its `last` comes from the arena. */
void key_block_split(struct key_block *b, struct key_block *left, struct arena *arena);

/* Asserts the invariants. */
void key_block_check(const struct key_block *b);

#endif
