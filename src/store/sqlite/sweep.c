/* SPDX-License-Identifier: Apache-2.0 */
/* sweep.c: see sweep.h. */
#include "sweep.h"

#include "vfs_shim.h"

#include <string.h>

#define STRAY_RUN_MAX 8 /* more adjacent stray pages are a large value, whose rest is loaded in blocks */

_Static_assert(DB_PAGE_BYTES % PAGE_CACHE_ALIGNMENT == 0, "pages are read with direct I/O");

static struct page_cache *cache_of(struct sweep *s)
{
    if (s->cache.file == NULL) {
        s->cache = page_cache_of(s->db->shim->database);
    }
    return &s->cache;
}

static enum err error_of_read(int rc)
{
    if (rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ) { /* on_read may have the missing pages */
        return OK;
    }
    return rc == SQLITE_IOERR_CORRUPTFS ? ERR_CORRUPT : ERR_IO;
}

static enum err finish_read(struct sweep *s, int rc, uint64_t offset, uint64_t size, uint8_t *pages)
{
    ASSERT(s->error == OK);
    s->error = error_of_read(rc);
    if (s->error == OK) {
        s->error = s->on_read(s->context, offset, size, pages);
    }
    return s->error;
}

/* ---- blocks ---------------------------------------------------------------------------------------- */

static struct sweep_block *block_for(struct sweep *s, uint64_t offset)
{
    return &s->blocks[offset / FROZEN_BLOCK_BYTES % FROZEN_BLOCKS_KEPT];
}

static bool block_has(const struct sweep_block *b, uint64_t offset, uint64_t size)
{
    return offset >= b->offset && offset + size <= b->offset + b->size;
}

static uint8_t *block_data(const struct sweep_block *b)
{
    return (uint8_t *)b->memory + (PAGE_CACHE_ALIGNMENT - (uintptr_t)b->memory % PAGE_CACHE_ALIGNMENT);
}

static enum err load_block(struct sweep *s, struct sweep_block *b, uint64_t offset, uint64_t size)
{
    ASSERT(offset % FROZEN_BLOCK_BYTES + size <= FROZEN_BLOCK_BYTES);
    struct page_cache *cache = cache_of(s);
    b->memory = b->memory != NULL ? b->memory : mem_alloc(FROZEN_BLOCK_BYTES + PAGE_CACHE_ALIGNMENT);
    b->offset = offset;
    b->size = size;
    s->read_bytes += size;
    bool bypasses = s->reads_disk || (!s->fills_cache && !page_cache_has(cache, offset, size));
    int rc = bypasses ? page_cache_read_disk(cache, block_data(b), (int)size, offset)
                      : cache->file->pMethods->xRead(cache->file, block_data(b), (int)size, (sqlite3_int64)offset);
    if (bypasses && s->fills_cache) {
        page_cache_fetch(cache, offset, size);
    }
    return finish_read(s, rc, offset, size, block_data(b));
}

enum err sweep_load(struct sweep *s, uint64_t offset, uint64_t size)
{
    ASSERT(offset % DB_PAGE_BYTES == 0 && size % DB_PAGE_BYTES == 0);
    uint64_t end = MIN(offset + size, s->bytes);
    for (uint64_t at = offset; s->error == OK && at < end;) {
        uint64_t piece = MIN(end - at, FROZEN_BLOCK_BYTES - at % FROZEN_BLOCK_BYTES);
        struct sweep_block *b = block_for(s, at);
        if (!block_has(b, at, piece) && load_block(s, b, at, piece) != OK) {
            break;
        }
        at += piece;
    }
    return s->error;
}

void sweep_insist_on_disk(struct sweep *s)
{
    s->reads_disk = true;
    for (size_t i = 0; i < FROZEN_BLOCKS_KEPT; i++) {
        s->blocks[i].size = 0;
    }
}

/* ---- stray pages ----------------------------------------------------------------------------------- */

/* Evicts the oldest range of the ring, and puts this one in its place. */
static void evict_later(struct sweep *s, uint64_t offset, uint64_t size)
{
    size_t i = s->fetched_next;
    if (s->fetched[i].size > 0) {
        page_cache_drop(&s->cache, s->fetched[i].offset, s->fetched[i].size);
    }
    s->fetched[i].offset = offset;
    s->fetched[i].size = s->fills_cache ? 0 : size;
    s->fetched_next = (i + 1) % SWEEP_FETCHED_MAX;
}

static bool is_only_on_disk(struct sweep *s, uint64_t offset)
{
    return !block_has(block_for(s, offset), offset, DB_PAGE_BYTES) &&
           !page_cache_has(cache_of(s), offset, DB_PAGE_BYTES);
}

void sweep_expect(struct sweep *s, uint64_t offset, uint64_t size)
{
    uint64_t end = MIN(offset + size, s->bytes);
    for (uint64_t at = offset; at < end; at += DB_PAGE_BYTES) {
        uint64_t from = at;
        while (at < end && is_only_on_disk(s, at)) {
            at += DB_PAGE_BYTES;
        }
        if (at > from) {
            page_cache_fetch(&s->cache, from, at - from);
            evict_later(s, from, at - from);
            s->read_bytes += at - from;
        }
    }
}

/* It begins with a page number, whose first byte is 0 below 64 GiB. Pages of B-trees and of the pointer map begin with
 * a type, which is never 0. */
static bool is_overflow_page(const uint8_t *page)
{
    return page[0] == 0;
}

/* Returns SQLite's result. */
static int read_stray(struct sweep *s, uint64_t offset, uint8_t *page)
{
    bool is_cold = is_only_on_disk(s, offset);
    if (is_cold) { /* otherwise the kernel might read ahead */
        page_cache_fetch(&s->cache, offset, DB_PAGE_BYTES);
        s->read_bytes += DB_PAGE_BYTES;
    }
    int rc = s->cache.file->pMethods->xRead(s->cache.file, page, DB_PAGE_BYTES, (sqlite3_int64)offset);
    if (is_cold && rc == SQLITE_OK && is_overflow_page(page)) {
        evict_later(s, offset, DB_PAGE_BYTES);
    }
    return rc;
}

enum err sweep_peek(struct sweep *s, uint64_t offset, uint8_t page[DB_PAGE_BYTES])
{
    ASSERT(offset < s->bytes && offset % DB_PAGE_BYTES == 0);
    const struct sweep_block *b = block_for(s, offset);
    if (block_has(b, offset, DB_PAGE_BYTES)) {
        memcpy(page, block_data(b) + (offset - b->offset), DB_PAGE_BYTES);
        return OK;
    }
    bool is_cold = is_only_on_disk(s, offset);
    int rc = read_stray(s, offset, page);
    if (is_cold) {
        evict_later(s, offset, DB_PAGE_BYTES);
    }
    return error_of_read(rc);
}

enum err sweep_read(struct sweep *s, uint64_t offset, void *out, size_t size)
{
    uint64_t within = offset % DB_PAGE_BYTES, page_at = offset - within;
    ASSERT(offset < s->bytes && within + size <= DB_PAGE_BYTES);
    const struct sweep_block *b = block_for(s, offset);
    if (s->error == OK && !block_has(b, offset, size)) {
        s->stray_run = page_at == s->stray_end ? s->stray_run + 1 : 0;
        s->stray_end = page_at + DB_PAGE_BYTES;
        if (s->stray_run < STRAY_RUN_MAX) {
            uint8_t page[DB_PAGE_BYTES];
            if (finish_read(s, read_stray(s, page_at, page), page_at, DB_PAGE_BYTES, page) == OK) {
                memcpy(out, page + within, size);
            }
            return s->error;
        }
        s->stray_end = page_at - page_at % FROZEN_BLOCK_BYTES + FROZEN_BLOCK_BYTES;
        s->error = sweep_load(s, page_at, s->stray_end - page_at);
    }
    if (s->error == OK) {
        memcpy(out, block_data(b) + (offset - b->offset), size);
    }
    return s->error;
}

void sweep_free(struct sweep *s)
{
    for (size_t i = 0; s->db->handle != NULL && i < SWEEP_FETCHED_MAX; i++) {
        evict_later(s, 0, 0);
    }
    for (size_t i = 0; i < FROZEN_BLOCKS_KEPT; i++) {
        mem_free(s->blocks[i].memory);
    }
}
