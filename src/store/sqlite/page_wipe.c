/* SPDX-License-Identifier: Apache-2.0 */
/* page_wipe.c: see page_wipe.h. sqlite.org/fileformat2.html describes the pages, which count from 1. */
#include "page_wipe.h"

#include "btree_page.h"
#include "page_audit.h"

#include <stdlib.h>
#include <string.h>

static bool has_role(const struct page_wipe *w, uint32_t number)
{
    return number > 1 && number <= w->page_count && btree_map_page(number) != number && number != BTREE_LOCK_PAGE;
}

static enum err read_page(const struct page_wipe *w, uint64_t number, uint8_t *page)
{
    return w->read(w->context, (number - 1) * DB_PAGE_BYTES, page);
}

static size_t map_count(const struct page_wipe *w)
{
    return w->page_count / (BTREE_MAP_ENTRIES + 1) + 1;
}

static enum err read_header(struct page_wipe *w)
{
    uint8_t page[DB_PAGE_BYTES];
    enum err error = read_page(w, 1, page);
    if (error != OK) {
        return error;
    }
    const struct file_header header = file_header_read(page);
    w->knows_header = true;
    w->has_map = header.page_bytes == DB_PAGE_BYTES && header.reserved_bytes == 0 && header.last_root != 0;
    w->first_trunk = header.first_trunk;
    w->maps = mem_zalloc(map_count(w) * sizeof(*w->maps));
    return OK;
}

/* The role is 0 for a page that the map does not describe. */
static enum err find_entry(struct page_wipe *w, uint32_t number, struct btree_map_entry *out)
{
    *out = (struct btree_map_entry){.role = number == 1 ? BTREE_ROOT : 0};
    if (!has_role(w, number)) {
        return OK;
    }
    uint8_t **map = &w->maps[btree_map_page(number) / (BTREE_MAP_ENTRIES + 1)];
    if (*map == NULL) {
        uint8_t page[DB_PAGE_BYTES];
        enum err error = read_page(w, btree_map_page(number), page);
        if (error != OK) {
            return error;
        }
        *map = mem_dup(page, sizeof(page));
    }
    *out = btree_map_read(*map, number);
    return OK;
}

static void wipe_from(uint8_t *page, uint64_t at)
{
    if (at < DB_PAGE_BYTES) {
        memset(page + at, 0, DB_PAGE_BYTES - at);
    }
}

/* ---- free pages ------------------------------------------------------------------------------------ */

static enum err find_trunks(struct page_wipe *w)
{
    while (has_role(w, w->first_trunk) && w->trunk_count < w->page_count) { /* a corrupt list may be a cycle */
        uint8_t page[DB_PAGE_BYTES];
        enum err error = read_page(w, w->first_trunk, page);
        if (error != OK) {
            return error;
        }
        ARRAY_RESERVE(w->trunks, w->trunk_capacity, w->trunk_count + 1);
        w->trunks[w->trunk_count++] = w->first_trunk;
        w->first_trunk = btree_number(page, BTREE_PAGE_NUMBER_BYTES);
    }
    w->first_trunk = 0;
    if (w->trunk_count > 0) {
        qsort(w->trunks, w->trunk_count, sizeof(w->trunks[0]), db_compare_u64);
    }
    return OK;
}

static enum err wipe_free_page(struct page_wipe *w, uint64_t number, uint8_t *page)
{
    enum err error = w->first_trunk != 0 ? find_trunks(w) : OK;
    if (error != OK) {
        return error;
    }
    bool is_trunk =
        w->trunk_count > 0 && bsearch(&number, w->trunks, w->trunk_count, sizeof(number), db_compare_u64) != NULL;
    uint64_t leaf_count = btree_number(page + BTREE_TRUNK_LEAF_COUNT_AT, BTREE_PAGE_NUMBER_BYTES);
    wipe_from(page, is_trunk ? BTREE_TRUNK_LEAVES_AT + leaf_count * BTREE_PAGE_NUMBER_BYTES : 0);
    return OK;
}

/* ---- pages in use ---------------------------------------------------------------------------------- */

/* Only the row's cell knows where the row ends. The pointer map leads back to it. */
static enum err wipe_last_overflow_page(struct page_wipe *w, uint32_t number, struct btree_map_entry entry,
                                        uint8_t *page)
{
    uint32_t first = number, count = 1;
    for (; entry.role == BTREE_LATER_OVERFLOW && count < w->page_count; count++) {
        first = entry.parent;
        enum err error = find_entry(w, first, &entry);
        if (error != OK) {
            return error;
        }
    }
    if (entry.role != BTREE_FIRST_OVERFLOW || entry.parent == 0 || entry.parent > w->page_count) {
        return OK;
    }
    uint8_t data[BTREE_BUFFER_BYTES] = {0};
    struct btree_page parent;
    struct btree_cell cell;
    enum err error = read_page(w, entry.parent, data);
    if (error != OK || btree_page_read(data, entry.parent, &parent) != OK) {
        return error;
    }
    for (size_t i = 0; i < parent.cell_count && btree_cell_read(&parent, i, &cell) == OK; i++) {
        if (cell.overflow_page == first && cell.overflow_count == count) {
            uint64_t bytes_before = cell.local.size + (uint64_t)(count - 1) * BTREE_OVERFLOW_BYTES;
            wipe_from(page, BTREE_PAGE_NUMBER_BYTES + cell.row_bytes - bytes_before);
            break;
        }
    }
    return OK;
}

static void wipe_tree_page(uint32_t number, uint8_t *page)
{
    uint8_t mask[DB_PAGE_BYTES];
    if (page_audit_live_bytes(number, page, mask)) {
        for (size_t i = 0; i < DB_PAGE_BYTES; i++) {
            page[i] &= mask[i];
        }
    }
}

enum err page_wipe(struct page_wipe *w, uint64_t offset, uint8_t page[DB_PAGE_BYTES])
{
    ASSERT(offset % DB_PAGE_BYTES == 0 && offset / DB_PAGE_BYTES < w->page_count);
    uint32_t number = (uint32_t)(offset / DB_PAGE_BYTES) + 1;
    struct btree_map_entry entry;
    enum err error = w->knows_header ? OK : read_header(w);
    if (error != OK || !w->has_map) {
        return error;
    }
    error = find_entry(w, number, &entry);
    if (error != OK) {
        return error;
    }
    if (entry.role == BTREE_FREE && !w->skips_free_pages) {
        return wipe_free_page(w, number, page);
    }
    bool is_overflow = entry.role == BTREE_FIRST_OVERFLOW || entry.role == BTREE_LATER_OVERFLOW;
    if (is_overflow && btree_number(page, BTREE_PAGE_NUMBER_BYTES) == 0) {
        return wipe_last_overflow_page(w, number, entry, page);
    }
    if (entry.role == BTREE_ROOT || entry.role == BTREE_CHILD) {
        wipe_tree_page(number, page);
    }
    return OK;
}

void page_wipe_free(struct page_wipe *w)
{
    for (size_t i = 0; w->maps != NULL && i < map_count(w); i++) {
        mem_free(w->maps[i]);
    }
    mem_free(w->maps);
    mem_free(w->trunks);
}
