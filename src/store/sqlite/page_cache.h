/* SPDX-License-Identifier: Apache-2.0 */
/*
 * page_cache.h: the kernel's page cache for one file that SQLite has open.
 *
 * Nothing here can change what a read returns, only how long it takes. Real files need read_hook_install.
 */
#ifndef HOLDFAST_STORE_PAGE_CACHE_H
#define HOLDFAST_STORE_PAGE_CACHE_H

#include "base.h"

#include <sqlite3.h>

/* The result of page_cache_try_read for bytes that only the disk has. Unlike an I/O error, this code ends a SELECT
 * without ending its transaction. */
#define PAGE_CACHE_MISS SQLITE_INTERRUPT

struct page_cache {
    sqlite3_file *file; /* borrowed */
    int fd;             /* -1: not a real file */
    bool lacks_nowait, lacks_cachestat, lacks_direct;
};

/* file: of the base VFS (vfs_shim.h). */
struct page_cache page_cache_of(sqlite3_file *file);

/* Like xRead, but returns PAGE_CACHE_MISS instead of waiting for the disk. Some kernels then start the read. */
int page_cache_try_read(struct page_cache *c, void *out, int size, uint64_t offset);
/* Whether some of these bytes are known to be missing, and whether all are known to be cached. Neither starts a read,
 * and bytes that are being read may count either way. Both are false if a sandbox forbids the question. */
bool page_cache_lacks(struct page_cache *c, uint64_t offset, uint64_t size);
bool page_cache_has(struct page_cache *c, uint64_t offset, uint64_t size);
/* Starts to read these bytes into the cache, and does not wait. */
void page_cache_fetch(struct page_cache *c, uint64_t offset, uint64_t size);
/* Evicts these bytes, unless they are dirty. */
void page_cache_drop(struct page_cache *c, uint64_t offset, uint64_t size);

#define PAGE_CACHE_ALIGNMENT 4096

/* Like xRead, but reads the disk and leaves the cache as it is. Without direct I/O, it evicts the bytes and reads them
 * through the cache. out, size and offset: multiples of PAGE_CACHE_ALIGNMENT. No other thread may use this file. */
int page_cache_read_disk(struct page_cache *c, void *out, int size, uint64_t offset);

/* A VFS without real files can model a page cache by implementing these file controls. */
enum page_cache_control { PAGE_CACHE_CONTROL_LACKS = 0x68660001, PAGE_CACHE_CONTROL_FETCH, PAGE_CACHE_CONTROL_DROP };

struct page_cache_range {
    uint64_t offset, size;
    bool lacks; /* the result of PAGE_CACHE_CONTROL_LACKS */
};

#endif
