/* SPDX-License-Identifier: Apache-2.0 */
/* page_audit.c: see page_audit.h. sqlite.org/fileformat2.html describes the pages, which count from 1. */
#include "page_audit.h"

#include "btree_page.h"

#include <string.h>

enum { FREE_BLOCK_BYTES_MIN = 4 }; /* its header */

_Static_assert((BTREE_LOCK_PAGE - BTREE_MAP_FIRST_PAGE) % (BTREE_MAP_ENTRIES + 1) != 0,
               "it displaces no page of the pointer map");

static uint64_t hash_of(uint32_t page, uint32_t type, uint32_t parent)
{
    const uint32_t words[] = {page, type, parent};
    return checksum64(view_of(words, sizeof(words)));
}

/* Marks bytes in `used`. False: they are outside of the content, or already in use. */
static bool claim(const struct btree_page *page, uint8_t *used, size_t at, size_t bytes, size_t *claimed)
{
    if (at < page->content_at || at + bytes > DB_PAGE_BYTES || memchr(used + at, UINT8_MAX, bytes) != NULL) {
        return false;
    }
    memset(used + at, UINT8_MAX, bytes);
    *claimed += bytes;
    return true;
}

static bool claim_free_blocks(const struct btree_page *page, uint8_t *used, size_t *claimed)
{
    for (size_t at = page->first_free_at; at != 0;) {
        if (at > DB_PAGE_BYTES - FREE_BLOCK_BYTES_MIN) {
            return false;
        }
        size_t next = btree_number(page->data + at, 2), bytes = btree_number(page->data + at + 2, 2);
        if (bytes < FREE_BLOCK_BYTES_MIN || !claim(page, used, at, bytes, claimed) ||
            (next != 0 && next < at + bytes + FREE_BLOCK_BYTES_MIN)) {
            return false;
        }
        memset(used + at + FREE_BLOCK_BYTES_MIN, 0, bytes - FREE_BLOCK_BYTES_MIN); /* later blocks begin after it */
        at = next;
    }
    return true;
}

/* used: receives the mask of page_audit_live_bytes. */
static bool add_tree_page(struct page_audit *a, const uint8_t *bytes, uint8_t used[DB_PAGE_BYTES])
{
    uint8_t data[BTREE_BUFFER_BYTES] = {0};
    struct btree_page page;
    struct btree_cell cell = {0};
    size_t claimed = 0;
    memcpy(data, bytes, DB_PAGE_BYTES);
    memset(used, 0, DB_PAGE_BYTES);
    if (btree_page_read(data, a->page_count, &page) != OK ||
        page.pointers_at + 2 * (size_t)page.cell_count > page.content_at) {
        return false;
    }
    for (size_t i = 0; i < page.cell_count; i++) {
        int64_t row_id_before = (int64_t)cell.row_id;
        if (btree_cell_read(&page, i, &cell) != OK || !claim(&page, used, cell.at, cell.bytes, &claimed) ||
            (i > 0 && !page.is_index && (int64_t)cell.row_id <= row_id_before)) {
            return false;
        }
        a->balance -= page.is_leaf ? 0 : hash_of(cell.child, BTREE_CHILD, a->page_count);
        a->balance -= cell.overflow_count == 0 ? 0 : hash_of(cell.overflow_page, BTREE_FIRST_OVERFLOW, a->page_count);
        a->overflow_balance += cell.overflow_count;
    }
    a->balance -= page.is_leaf ? 0 : hash_of(page.right_child, BTREE_CHILD, a->page_count);
    memset(used, UINT8_MAX, page.pointers_at + 2 * (size_t)page.cell_count);
    return claim_free_blocks(&page, used, &claimed) && page.content_at + claimed + page.fragment_bytes == DB_PAGE_BYTES;
}

bool page_audit_live_bytes(uint32_t number, const uint8_t page[DB_PAGE_BYTES], uint8_t mask[DB_PAGE_BYTES])
{
    struct page_audit alone = {.page_count = number};
    return add_tree_page(&alone, page, mask);
}

static bool add_mapped_page(struct page_audit *a, const uint8_t *page)
{
    const struct btree_map_entry entry = btree_map_read(a->map, a->page_count);
    if (entry.role == BTREE_FREE) {
        a->free_count++;
        return entry.parent == 0;
    }
    a->balance += hash_of(a->page_count, entry.role, entry.parent);
    if (entry.role != BTREE_FIRST_OVERFLOW && entry.role != BTREE_LATER_OVERFLOW) {
        uint8_t used[DB_PAGE_BYTES];
        return add_tree_page(a, page, used);
    }
    uint32_t next = btree_number(page, BTREE_PAGE_NUMBER_BYTES);
    a->balance -= next == 0 ? 0 : hash_of(next, BTREE_LATER_OVERFLOW, a->page_count);
    a->overflow_balance--;
    return true;
}

static void add_page(struct page_audit *a, const uint8_t page[DB_PAGE_BYTES])
{
    uint32_t number = ++a->page_count;
    if (a->has_failed || number == BTREE_LOCK_PAGE) {
        return;
    }
    if (number == 1) {
        uint8_t used[DB_PAGE_BYTES];
        const struct file_header header = file_header_read(page);
        a->last_root = header.last_root;
        a->has_failed = header.last_root == 0 || header.reserved_bytes != 0 || !add_tree_page(a, page, used);
        return;
    }
    if (btree_map_page(number) == number) {
        memcpy(a->map, page, DB_PAGE_BYTES);
    } else {
        a->has_failed = !add_mapped_page(a, page);
    }
}

void page_audit_add(struct page_audit *a, struct view pages)
{
    for (size_t at = 0; at + DB_PAGE_BYTES <= pages.size; at += DB_PAGE_BYTES) {
        add_page(a, pages.data + at);
    }
}

enum err page_audit_finish(struct page_audit *a, struct db *db, bool *is_intact)
{
    sqlite3_stmt *roots = NULL;
    int64_t page_count = 0, free_count = 0;
    uint32_t last_root = 0;
    bool row = false;
    enum err error = db_prepare(db, "SELECT rootpage FROM sqlite_schema WHERE rootpage > 0", &roots);
    while (error == OK && (error = db_step(db, roots, &row)) == OK && row) {
        uint32_t root = (uint32_t)sqlite3_column_int64(roots, 0);
        a->balance -= hash_of(root, BTREE_ROOT, 0);
        last_root = MAX(last_root, root);
    }
    db_done(roots);
    if (error == OK) {
        error = db_number(db, "PRAGMA page_count", &page_count);
    }
    if (error == OK) {
        error = db_number(db, "PRAGMA freelist_count", &free_count);
    }
    *is_intact = error == OK && !a->has_failed && a->balance == 0 && a->overflow_balance == 0 &&
                 a->last_root == last_root && a->page_count == page_count && a->free_count == (uint64_t)free_count;
    return error;
}
