/* SPDX-License-Identifier: Apache-2.0 */
/* btree_page.c: see btree_page.h. */
#include "btree_page.h"

#include <limits.h>

enum { BTREE_INDEX_INNER = 2, BTREE_TABLE_INNER = 5, BTREE_INDEX_LEAF = 10, BTREE_TABLE_LEAF = 13 };
enum { FIRST_FREE_AT = 1, CELL_COUNT_AT = 3, CONTENT_AT = 5, FRAGMENTS_AT = 7, RIGHT_CHILD_AT = 8 };
enum { LEAF_HEADER_BYTES = 8, INNER_HEADER_BYTES = 12, CELL_BYTES_MIN = 4 };

uint32_t btree_number(const uint8_t *at, size_t size)
{
    uint32_t number = 0;
    for (size_t i = 0; i < size; i++) {
        number = number << CHAR_BIT | at[i];
    }
    return number;
}

uint64_t btree_varint(const uint8_t **at)
{
    uint64_t number = 0;
    for (int i = 1; i < BTREE_VARINT_BYTES_MAX; i++) {
        uint8_t byte = *(*at)++;
        number = number << 7 | (byte & 0x7f);
        if (byte < 0x80) {
            return number;
        }
    }
    return number << CHAR_BIT | *(*at)++;
}

enum err btree_page_read(const uint8_t *data, uint32_t number, struct btree_page *out)
{
    size_t header_at = number == 1 ? FILE_HEADER_BYTES : 0;
    const uint8_t *header = data + header_at;
    bool is_leaf = header[0] == BTREE_INDEX_LEAF || header[0] == BTREE_TABLE_LEAF;
    if (!is_leaf && header[0] != BTREE_INDEX_INNER && header[0] != BTREE_TABLE_INNER) {
        return ERR_MALFORMED;
    }
    *out = (struct btree_page){
        .data = data,
        .is_leaf = is_leaf,
        .is_index = header[0] == BTREE_INDEX_LEAF || header[0] == BTREE_INDEX_INNER,
        .cell_count = btree_number(header + CELL_COUNT_AT, 2),
        .right_child = is_leaf ? 0 : btree_number(header + RIGHT_CHILD_AT, BTREE_PAGE_NUMBER_BYTES),
        .pointers_at = header_at + (is_leaf ? LEAF_HEADER_BYTES : INNER_HEADER_BYTES),
        .content_at = btree_number(header + CONTENT_AT, 2),
        .first_free_at = btree_number(header + FIRST_FREE_AT, 2),
        .fragment_bytes = header[FRAGMENTS_AT],
    };
    return out->pointers_at + 2 * (size_t)out->cell_count <= DB_PAGE_BYTES ? OK : ERR_MALFORMED;
}

enum err btree_cell_read(const struct btree_page *page, size_t index, struct btree_cell *out)
{
    ASSERT(index < page->cell_count);
    *out = (struct btree_cell){.at = btree_number(page->data + page->pointers_at + 2 * index, 2)};
    if (out->at >= DB_PAGE_BYTES) {
        return ERR_MALFORMED;
    }
    const uint8_t *at = page->data + out->at;
    if (!page->is_leaf) {
        out->child = btree_number(at, BTREE_PAGE_NUMBER_BYTES);
        at += BTREE_PAGE_NUMBER_BYTES;
    }
    out->row_bytes = page->is_leaf || page->is_index ? btree_varint(&at) : 0;
    out->row_id = page->is_index ? 0 : btree_varint(&at);

    size_t local = row_local_bytes(DB_PAGE_BYTES, page->is_index, out->row_bytes);
    bool overflows = local < out->row_bytes;
    size_t end = (size_t)(at - page->data) + local + (overflows ? BTREE_PAGE_NUMBER_BYTES : 0);
    out->bytes = MAX(end - out->at, (size_t)CELL_BYTES_MIN);
    if (out->at + out->bytes > DB_PAGE_BYTES) {
        return ERR_MALFORMED;
    }
    out->local = view_of(at, local);
    if (overflows) {
        out->overflow_page = btree_number(at + local, BTREE_PAGE_NUMBER_BYTES);
        out->overflow_count = (out->row_bytes - local - 1) / BTREE_OVERFLOW_BYTES + 1;
    }
    return OK;
}

uint64_t btree_map_page(uint64_t page)
{
    ASSERT(page > 0);
    return page < BTREE_MAP_FIRST_PAGE ? page : page - (page - BTREE_MAP_FIRST_PAGE) % (BTREE_MAP_ENTRIES + 1);
}

struct btree_map_entry btree_map_read(const uint8_t map[DB_PAGE_BYTES], uint64_t page)
{
    uint64_t map_page = btree_map_page(page);
    ASSERT(page > map_page);
    const uint8_t *entry = map + (page - map_page - 1) * BTREE_MAP_ENTRY_BYTES;
    return (struct btree_map_entry){.role = entry[0], .parent = btree_number(entry + 1, BTREE_PAGE_NUMBER_BYTES)};
}
