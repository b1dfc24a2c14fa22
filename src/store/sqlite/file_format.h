/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_format.h: what code outside of this folder may ask about SQLite's file format (sqlite.org/fileformat2.html):
 * what a file is, and how much space a row takes.
 */
#ifndef HOLDFAST_STORE_FILE_FORMAT_H
#define HOLDFAST_STORE_FILE_FORMAT_H

#include "base.h"

#define DB_PAGE_BYTES     4096
#define FILE_HEADER_BYTES 100
#define FILE_HEADER_MAGIC "SQLite format 3" /* with its NUL */

struct file_header {
    uint32_t page_bytes, page_count;
    uint32_t reserved_bytes; /* at the end of each page, for an extension of SQLite */
    uint32_t application_id, user_version;
    bool uses_wal, is_read_only, is_utf16;
    uint32_t first_trunk; /* of the free list; 0: it is empty */
    uint32_t last_root;   /* 0: the file has no pointer map */
};

/* Whether a file that begins with these bytes is an SQLite database. */
bool file_header_has_magic(struct view start);
/* The fields may have any value, because the header has no checksum. */
struct file_header file_header_read(const uint8_t bytes[FILE_HEADER_BYTES]);

/* ---- the size of rows. The page size is an argument because the simulator plans with tiny pages. ---- */

#define ROW_CELL_BYTES 18 /* at most, besides the record: pointer, size, row id and first overflow page */

static inline size_t row_integer_bytes(uint64_t n)
{
    size_t bytes = n < 2 ? 0 : (size_t)(64 - __builtin_clzll(n)) / 8 + 1;
    if (bytes <= 4) {
        return bytes;
    }
    return bytes <= 6 ? 6 : 8; /* SQLite has no integers of 5 or 7 bytes */
}

/* The space for cells in an empty leaf. */
static inline size_t row_leaf_bytes(size_t page_bytes)
{
    return page_bytes - 8;
}

/* The part of a record that stays in its B-tree page. The rest fills overflow pages (section 1.6). */
static inline size_t row_local_bytes(size_t page_bytes, bool is_index, uint64_t record_bytes)
{
    size_t most = is_index ? (page_bytes - 12) * 64 / 255 - 23 : page_bytes - 35;
    size_t least = (page_bytes - 12) * 32 / 255 - 23;
    size_t local = record_bytes <= most ? record_bytes : least + (record_bytes - least) % (page_bytes - 4);
    return local <= most ? local : least;
}

#endif
