/* SPDX-License-Identifier: Apache-2.0 */
/* extents.h: the parts of a database that a read needs from the disk (docs/decisions/0009). */
#ifndef HOLDFAST_EXTENTS_H
#define HOLDFAST_EXTENTS_H

#include "base.h"

#define EXTENT_BYTES_MAX (UINT32_C(128) << 10) /* cloud disks count this much as one operation */

/* The reads that a thread keeps in flight. More would lengthen the disk's queue, in which the log's writes wait too. */
#define EXTENTS_IN_FLIGHT 8

struct extent {
    uint64_t offset;
    uint32_t size;
    bool in_wal;
};

struct extents {
    struct extent *items; /* free with mem_free */
    size_t count, capacity;
    uint64_t bytes;
};

/* What a connection does when a page is not in the kernel's cache. All but MISS_WAITS fail with ERR_COLD, after which
 * the connection and its transaction remain usable. */
enum on_miss {
    MISS_WAITS,
    MISS_IS_NOTED,    /* the caller has the extents fetched, and retries */
    MISS_STARTS_READ, /* the caller is looking ahead, and will wait for the page later */
    MISS_IS_IGNORED,  /* the read was optional */
};

/* ---- loading extents into the cache, for another thread -------------------------------------------- */

/* A queue of up to EXTENTS_IN_FLIGHT reads. */
struct extent_loader;
struct extent_loader *extent_loader_create(void);
void extent_loader_destroy(struct extent_loader *l);
bool extent_loader_is_full(const struct extent_loader *l);
/* Starts a read without waiting for it. False: a read in the queue covers the extent, so none was added.
 * path: of the database; copied. */
bool extent_loader_start(struct extent_loader *l, const char *path, struct extent extent);
/* Waits for the oldest read. ERR_IO, also if the file is gone. */
MUST_USE enum err extent_loader_wait(struct extent_loader *l);

#endif
