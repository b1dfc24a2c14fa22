/* SPDX-License-Identifier: Apache-2.0 */
/*
 * page_audit.h: checks the pages of a database in the order of the file, with constant memory. SQLite's integrity check
 * follows the trees instead, which is a random read for each page once free pages have been reused.
 *
 * In each B-tree page, cells and free blocks must cover the content exactly once, and row ids must ascend. The pointer
 * map names the type and parent of every page. A hash of each such entry is added, and a hash of each actual reference
 * is subtracted. So the balance is zero only if each page in use has exactly one reference, from that parent.
 *
 * It does not check the free list, or the order of rows in different pages.
 */
#ifndef HOLDFAST_STORE_PAGE_AUDIT_H
#define HOLDFAST_STORE_PAGE_AUDIT_H

#include "db.h"

/* A zeroed struct is ready for use. */
struct page_audit {
    uint32_t page_count; /* so far */
    uint32_t last_root;  /* as the header says */
    bool has_failed;
    uint64_t balance;
    uint64_t overflow_balance; /* pages that rows need, less those that exist */
    uint64_t free_count;
    uint8_t map[DB_PAGE_BYTES]; /* the last page of the pointer map */
};

/* Call it with all pages of the file, in order. */
void page_audit_add(struct page_audit *a, struct view pages);
/* Call it once, last. db: a connection to that file. *is_intact false proves no corruption: the file may lack a pointer
 * map. Errors are those of db_number. */
MUST_USE enum err page_audit_finish(struct page_audit *a, struct db *db, bool *is_intact);

/* Checks one B-tree page by itself. mask: 0xff for each byte that SQLite may read, else 0. False: it is corrupt. */
bool page_audit_live_bytes(uint32_t number, const uint8_t page[DB_PAGE_BYTES], uint8_t mask[DB_PAGE_BYTES]);

#endif
