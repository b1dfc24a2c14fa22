/* SPDX-License-Identifier: Apache-2.0 */
/* key_cache.c: see key_cache.h. */
#include "key_cache.h"

#define PREFETCH_BYTES_MAX 512 /* of a block */
#define GROWTH_SHARE       8   /* this part of the limit is left for new keys in the ranges that the cache has */

/* The untouched end of an arena does not count. Otherwise one new chunk could take all the room of a small cache. */
static size_t used_bytes(const struct arena *a)
{
    return a->bytes - (a->size - a->used);
}

size_t key_cache_bytes(const struct key_cache *c)
{
    return c->bytes + used_bytes(&c->blocks) + used_bytes(&c->index.pages);
}

/* The block at the cursor; the tail comes last. NULL: none. */
static struct key_block *block_at(const struct key_cache *c, struct key_index_cursor at)
{
    struct view last;
    struct key_block *b = key_index_get(&at, &last);
    return b != NULL ? b : c->tail;
}

/* The first block that does not end before the key. */
static struct key_block *block_from(const struct key_cache *c, struct view key)
{
    return block_at(c, key_index_seek(&c->index, key));
}

static bool reaches(struct view key, const struct key_block *b)
{
    return b != NULL && view_compare(key, key_block_first(b)) >= 0;
}

void key_cache_clear(struct key_cache *c)
{
    for (struct key_index_cursor at = key_index_seek(&c->index, view_of(NULL, 0)); at.leaf != NULL;
         key_index_next(&at)) {
        bytes_free(&block_at(c, at)->data);
    }
    if (c->tail != NULL) {
        bytes_free(&c->tail->data);
    }
    key_index_free(&c->index);
    arena_free(&c->blocks);
    *c = (struct key_cache){.bytes_max = c->bytes_max, .misses = c->misses};
}

/* Call it after a change to the block, which had size_before. Returns false if the cache became too large, and is empty
 * now. */
static bool block_changed(struct key_cache *c, struct key_block *b, size_t size_before)
{
    if (key_block_is_too_large(b)) {
        struct key_block *left = arena_alloc(&c->blocks, sizeof(*left));
        key_block_split(b, left, &c->blocks);
        key_index_insert(&c->index, left->last, left);
        c->bytes += left->data.size;
    }
    c->bytes = c->bytes + b->data.size - size_before;
    if (key_cache_bytes(c) > c->bytes_max) {
        key_cache_clear(c);
        return false;
    }
    return true;
}

static struct key_block *block_add(struct key_cache *c, struct view last)
{
    struct key_block *b = arena_alloc(&c->blocks, sizeof(*b));
    *b = (struct key_block){.last = arena_copy(&c->blocks, last)};
    if (last.size == 0) {
        c->tail = b;
    } else {
        key_index_insert(&c->index, b->last, b);
    }
    return b;
}

static bool has_room(const struct key_cache *c)
{
    return key_cache_bytes(c) < c->bytes_max - c->bytes_max / GROWTH_SHARE;
}

/* Reads the rows for a block that begins at *first, and moves *first behind them. If they reach the next block, that
 * one takes them, so that small gaps do not become small blocks. ERR_NOT_FOUND: nothing more is to be read. */
static enum err load_block(struct key_cache *c, struct kv_reader *reader, struct buffer *first, struct key_block *next)
{
    struct key_rows rows = {0};
    struct key_block *b = NULL;
    enum err error = OK;
    while (error == OK && b == NULL) {
        struct kv_current row;
        error = kv_reader_scan_next(reader, &row);
        if (error == ERR_NOT_FOUND || (error == OK && reaches(row.key, next))) {
            b = next != NULL ? next : block_add(c, view_of(NULL, 0));
            error = ERR_NOT_FOUND;
        } else if (error == OK) {
            key_rows_add(&rows, &row);
            b = rows.count == KEY_BLOCK_ROWS || rows.bytes.size >= KEY_BLOCK_BYTES ? block_add(c, row.key) : NULL;
        }
    }
    if (b != NULL) {
        size_t size_before = b->data.size;
        key_block_prepend(b, view_of(first->data, first->size), &rows);
        buffer_key_after(first, b->last);
        error = block_changed(c, b, size_before) ? error : ERR_NOT_FOUND;
    }
    buffer_free(&rows.bytes);
    return error;
}

/* Fills the gap from the key towards the next block with at most blocks_max blocks. *loaded: their number. */
static enum err load(struct key_cache *c, struct kv_reader *reader, struct view key, struct key_block *next,
                     uint64_t blocks_max, uint64_t *loaded)
{
    struct buffer first = {0};
    buffer_append(&first, key.data, key.size);
    enum err error = kv_reader_scan_start(reader, key);
    for (*loaded = 0; error == OK && *loaded < blocks_max && has_room(c); ++*loaded) {
        error = load_block(c, reader, &first, next);
    }
    kv_reader_scan_end(reader);
    buffer_free(&first);
    return error == ERR_NOT_FOUND ? OK : error;
}

enum err key_cache_read(struct key_cache *c, struct kv_reader *reader, struct view key, struct kv_current *out)
{
    struct key_block *b = block_from(c, key);
    enum err error = OK;
    c->reads_until_load -= c->reads_until_load > 0 ? 1 : 0;
    if (reaches(key, b)) {
        return key_block_find(b, key, out) ? OK : ERR_NOT_FOUND;
    }
    c->misses++;
    if (!has_room(c)) {
        if (++c->full_misses > KEY_CACHE_MISSES_PER_BLOCK * c->index.count) {
            key_cache_clear(c);
        }
    } else if (c->reads_until_load == 0 && key.size > 0) {
        uint64_t loaded = 0;
        enum on_miss before = kv_reader_on_miss(reader, MISS_IS_IGNORED); /* neighbors are not worth a disk read */
        error = load(c, reader, key, b, KEY_CACHE_LOAD_BLOCKS, &loaded);
        (void)kv_reader_on_miss(reader, before);
        c->reads_until_load = loaded * KEY_CACHE_READS_PER_BLOCK;
    }
    return error != OK && error != ERR_COLD ? error : kv_reader_current(reader, key, out);
}

enum err key_cache_block(struct key_cache *c, struct kv_reader *reader, struct view key, const struct key_block **out)
{
    struct key_block *b = block_from(c, key);
    enum err error = OK;
    if (!reaches(key, b) && key.size > 0 && key_cache_bytes(c) < c->bytes_max / 2) {
        uint64_t loaded = 0;
        error = load(c, reader, key, b, 1, &loaded);
        b = block_from(c, key);
    }
    *out = reaches(key, b) ? b : NULL;
    return error;
}

bool key_cache_update(struct key_cache *c, const struct kv_current *row)
{
    struct key_block *b = block_from(c, row->key);
    if (!reaches(row->key, b)) {
        return false;
    }
    size_t size_before = b->data.size;
    key_block_set(b, row);
    return block_changed(c, b, size_before);
}

void key_cache_prefetch(const struct key_cache *c, const struct key_set *set)
{
    void *blocks[KV_PREFETCH_MAX];
    key_index_prefetch(&c->index, set, blocks);
    for (size_t i = 0; i < set->count; i++) {
        const struct key_block *b = blocks[i];
        if (b != NULL) {
            mem_prefetch(b, sizeof(*b));
        }
    }
    for (size_t i = 0; i < set->count; i++) {
        const struct key_block *b = blocks[i];
        if (b != NULL) {
            mem_prefetch(b->last.data, 1);
            mem_prefetch(b->data.data, MIN(b->data.size, PREFETCH_BYTES_MAX));
        }
    }
}

void key_cache_check(const struct key_cache *c)
{
    struct key_index_cursor at = key_index_seek(&c->index, view_of(NULL, 0));
    struct view before = {0};
    size_t bytes = 0;
    for (const struct key_block *b = block_at(c, at); b != NULL; b = block_at(c, at)) {
        key_block_check(b);
        ASSERT(!reaches(before, b));
        before = b->last;
        bytes += b->data.size;
        if (b == c->tail) {
            break;
        }
        key_index_next(&at);
    }
    ASSERT(bytes == c->bytes);
    ASSERT(key_cache_bytes(c) <= c->bytes_max);
}
