/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sweep.h: reads a database that does not change from start to end, without displacing the hot set from the kernel's
 * page cache.
 *
 * The caller *loads* large blocks in ascending order, and the last few stay in memory. A block that is not cached
 * bypasses the cache. SQLite then finds most pages in these blocks. All others are *stray* pages, which are read
 * through the cache. Overflow pages are evicted soon, unless they were cached before. The others stay, because they are
 * few and needed again.
 */
#ifndef HOLDFAST_STORE_SWEEP_H
#define HOLDFAST_STORE_SWEEP_H

#include "frozen_file.h"
#include "page_cache.h"

#define SWEEP_FETCHED_MAX (8 * FROZEN_BLOCK_PAGES + 64) /* a leaf has at most 8 rows with overflow pages */

/* A part of one aligned block of the file. */
struct sweep_block {
    uint64_t offset, size;
    void *memory; /* NULL: never used */
};

/* Set the fields of the first paragraph, and zero the rest. */
struct sweep {
    struct db *db;    /* borrowed; the sweep reads the file of its base VFS */
    uint64_t bytes;   /* of the database */
    bool fills_cache; /* the file is small, and will be read again in no order */
    /* Called with the pages of each read, which it may change. */
    enum err (*on_read)(void *context, uint64_t offset, uint64_t size, uint8_t *pages);
    void *context;

    enum err error;      /* the first one, which all later calls return */
    uint64_t read_bytes; /* so far, without the stray pages that were cached */
    bool reads_disk;
    struct page_cache cache;
    struct sweep_block blocks[FROZEN_BLOCKS_KEPT];
    uint64_t stray_end; /* of the last stray page ... */
    uint32_t stray_run; /* ... and how many adjacent ones came just before it */
    struct {
        uint64_t offset, size;
    } fetched[SWEEP_FETCHED_MAX]; /* a ring of the ranges to evict */
    size_t fetched_next;
};

/* From now on, blocks come from the disk even if they are cached. */
void sweep_insist_on_disk(struct sweep *s);

/* Errors of all functions: ERR_IO, ERR_CORRUPT if the disk cannot read a sector, and those of on_read. */

/* Reads whole pages into memory, unless they are there. Bytes beyond the end of the database are ignored. */
MUST_USE enum err sweep_load(struct sweep *s, uint64_t offset, uint64_t size);
/* Copies bytes from within one page. */
MUST_USE enum err sweep_read(struct sweep *s, uint64_t offset, void *out, size_t size);
/* Copies a page without calling on_read, which may therefore use it. If the page is in memory, on_read may have
 * changed it. */
MUST_USE enum err sweep_peek(struct sweep *s, uint64_t offset, uint8_t page[DB_PAGE_BYTES]);
/* Starts to read these overflow pages, and does not wait. The range may be a wrong guess. */
void sweep_expect(struct sweep *s, uint64_t offset, uint64_t size);
/* Call it before the connection is closed. */
void sweep_free(struct sweep *s);

#endif
