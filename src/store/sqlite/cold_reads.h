/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cold_reads.h: handles the reads of one connection that miss the kernel's page cache.
 *
 * SQLite asks for one page at a time. So a miss also fetches the pages that it will probably ask for next: the overflow
 * pages of large values, and during a scan the following leaves, wherever they lie in the file.
 *
 * These guesses come from the file's pointer map and inner pages, which are read without regard to the WAL and may be
 * outdated or corrupt. A wrong guess only wastes a read.
 */
#ifndef HOLDFAST_STORE_COLD_READS_H
#define HOLDFAST_STORE_COLD_READS_H

#include "extents.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define COLD_HITS_UNTIL_WARM 65536
#define COLD_NOTED_MAX       64
#else /* the simulator: connections become warm again, and reads need several rounds */
#define COLD_HITS_UNTIL_WARM 2048
#define COLD_NOTED_MAX       12
#endif
#define COLD_NOTED_BYTES_MAX (UINT64_C(2) << 20) /* so that fetched pages are still cached when they are used */

/* A zeroed struct is ready for use. The owner of the connection sets the first five fields. */
struct cold_reads {
    bool is_enabled;
    enum on_miss on_miss;
    bool is_scanning;     /* SQLite is stepping from one row to the next */
    uint32_t scan_misses; /* so far, of a scan with MISS_IS_NOTED; a longer scan reads further ahead */
    size_t misses_wanted; /* with MISS_IS_NOTED: looking ahead ends once so many extents are noted */

    struct extents noted;
    uint64_t misses; /* extents that were noted or fetched */
    uint32_t hits_until_warm;
};

/* Whether a read has missed lately, so that looking ahead is worth its CPU time. */
static inline bool cold_reads_are_likely(const struct cold_reads *c)
{
    return c->hits_until_warm > 0;
}

static inline void cold_reads_count_hit(struct cold_reads *c)
{
    c->hits_until_warm -= c->hits_until_warm > 0;
}

/* Whether further misses would no longer be noted. */
static inline bool cold_reads_are_full(const struct cold_reads *c)
{
    return c->noted.count >= COLD_NOTED_MAX || c->noted.bytes >= COLD_NOTED_BYTES_MAX;
}

#endif
