/* SPDX-License-Identifier: Apache-2.0 */
/*
 * page_wipe.h: zeroes the *dead* bytes of a database page, which SQLite never reads. They hold remains of old rows:
 *
 *  - a free page, except for the page numbers in a trunk of the free list;
 *  - in a B-tree page, the unallocated space, the fragments, and each free block after its header;
 *  - in the last overflow page of a row, the bytes after the row.
 *
 * The pointer map gives the role of a page, so pages can be wiped in any order. A page in use that does not fit its
 * role is left unchanged, so that a wipe neither worsens nor hides corruption. So is a file without a pointer map.
 */
#ifndef HOLDFAST_STORE_PAGE_WIPE_H
#define HOLDFAST_STORE_PAGE_WIPE_H

#include "db.h"

/* Set the fields of the first paragraph, and zero the rest. Until page_wipe_free, only dead bytes of the database may
 * change. */
struct page_wipe {
    enum err (*read)(void *context, uint64_t offset, uint8_t page[DB_PAGE_BYTES]);
    void *context;
    uint32_t page_count;
    bool skips_free_pages;

    bool knows_header, has_map;
    uint8_t **maps;       /* the pages of the pointer map; NULL: not read yet */
    uint32_t first_trunk; /* 0: there is none, or `trunks` is complete */
    uint64_t *trunks;     /* sorted */
    size_t trunk_count, trunk_capacity;
};

/* Wipes `page`, a copy of the page at this offset. Errors are those of `read`. */
MUST_USE enum err page_wipe(struct page_wipe *w, uint64_t offset, uint8_t page[DB_PAGE_BYTES]);
void page_wipe_free(struct page_wipe *w);

#endif
