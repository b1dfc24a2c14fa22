/* SPDX-License-Identifier: Apache-2.0 */
/* btree_page.h: decodes the B-tree pages of SQLite (sqlite.org/fileformat2.html, section 1.6). They may be corrupt. */
#ifndef HOLDFAST_STORE_BTREE_PAGE_H
#define HOLDFAST_STORE_BTREE_PAGE_H

#include "file_format.h"

#define BTREE_VARINT_BYTES_MAX  9
#define BTREE_PAGE_NUMBER_BYTES 4
#define BTREE_OVERFLOW_BYTES    (DB_PAGE_BYTES - BTREE_PAGE_NUMBER_BYTES) /* of a row, in each overflow page */
/* The size of a buffer for a page. The extra bytes are for a corrupt cell at its end. */
#define BTREE_BUFFER_BYTES (DB_PAGE_BYTES + BTREE_PAGE_NUMBER_BYTES + 2 * BTREE_VARINT_BYTES_MAX)

#define BTREE_LOCK_PAGE ((1U << 30) / DB_PAGE_BYTES + 1) /* SQLite never uses it */

/* The write and read versions, a byte each in the file's header (section 1.3). */
enum { BTREE_VERSIONS_AT = 18, BTREE_VERSION_JOURNAL = 1, BTREE_VERSION_WAL = 2 };
/* Fields of a trunk page of the free list (section 1.5). */
enum { BTREE_TRUNK_LEAF_COUNT_AT = 4, BTREE_TRUNK_LEAVES_AT = 8 };

struct btree_page {
    const uint8_t *data; /* borrowed */
    bool is_leaf, is_index;
    uint32_t cell_count;
    uint32_t right_child;
    size_t pointers_at, content_at, first_free_at, fragment_bytes;
};

struct btree_cell {
    size_t at, bytes; /* its place in the page */
    uint32_t child;   /* in an inner page */
    uint64_t row_id;  /* in a table */
    uint64_t row_bytes;
    struct view local;      /* the start of the row */
    uint32_t overflow_page; /* the first one */
    uint64_t overflow_count;
};

/* A page of the pointer map has the type and the parent of each page up to the next one (section 1.8). */
enum btree_role { BTREE_ROOT = 1, BTREE_FREE, BTREE_FIRST_OVERFLOW, BTREE_LATER_OVERFLOW, BTREE_CHILD };
#define BTREE_MAP_FIRST_PAGE  2
#define BTREE_MAP_ENTRY_BYTES 5
#define BTREE_MAP_ENTRIES     (DB_PAGE_BYTES / BTREE_MAP_ENTRY_BYTES)

struct btree_map_entry {
    uint32_t role; /* an enum btree_role, unless the page is corrupt */
    uint32_t parent;
};

uint32_t btree_number(const uint8_t *at, size_t size);
/* Moves *at behind the number. */
uint64_t btree_varint(const uint8_t **at);
/* data: BTREE_BUFFER_BYTES. number: of the page, from 1. ERR_MALFORMED. */
MUST_USE enum err btree_page_read(const uint8_t *data, uint32_t number, struct btree_page *out);
/* ERR_MALFORMED: the cell does not fit into the page. */
MUST_USE enum err btree_cell_read(const struct btree_page *page, size_t index, struct btree_cell *out);
/* The page of the pointer map that describes this page. For page 1 and the map's own pages, that page. */
uint64_t btree_map_page(uint64_t page);
/* map: the contents of btree_map_page(page). */
struct btree_map_entry btree_map_read(const uint8_t map[DB_PAGE_BYTES], uint64_t page);

#endif
