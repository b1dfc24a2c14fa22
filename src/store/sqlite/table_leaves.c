/* SPDX-License-Identifier: Apache-2.0 */
/* table_leaves.c: see table_leaves.h. Pages count from 1. */
#include "table_leaves.h"

#include "btree_page.h"
#include "sweep.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

enum { SERIAL_INT48 = 5, SERIAL_INT64 = 6, SERIAL_ONE = 9, SERIAL_BLOB = 12 };

#define DEPTH_UNKNOWN       UINT32_MAX
#define INDEX_ROW_BYTES_MAX (UINT64_C(64) << 20)
#define EXPECTED_PAGES_MAX  8 /* of one row; further ones are less likely to be adjacent */
#define EXPECTED_GAP_PAGES  8 /* reading such a gap is cheaper than a second read */

struct tree_page {
    uint32_t number, depth;
    size_t ids_at, ids_end; /* the selected rows that would be below it */
};

struct table_leaves {
    sqlite3_file *file;
    struct sweep *sweep;     /* NULL: `cache` reads ahead */
    struct page_cache cache; /* of `file` */
    uint32_t page_count;
    uint64_t child_count; /* ends a cycle */
    const uint64_t *ids;  /* NULL: all rows */
    uint64_t first_id;
    bool reads_values;

    /* First the tree is walked. All leaves have the same depth, so only the first one is read for that. */
    struct tree_page *stack;
    size_t stack_count, stack_capacity;
    uint32_t leaf_depth;
    bool is_index;

    uint8_t *is_leaf;                  /* a bit for each page */
    uint32_t done_count, loaded_count; /* of pages, from the start of the file */
    uint64_t *expected;                /* overflow pages of one block's leaves */
    size_t expected_count, expected_capacity;
    struct buffer first_row; /* of an index leaf */
    uint8_t data[BTREE_BUFFER_BYTES];
    struct btree_page page; /* in `data` */
};

static uint64_t offset_of(uint32_t number)
{
    return (uint64_t)(number - 1) * DB_PAGE_BYTES;
}

static enum err read_page(struct table_leaves *t, uint32_t number)
{
    if (number == 0 || number > t->page_count) {
        return ERR_MALFORMED;
    }
    int rc = t->file->pMethods->xRead(t->file, t->data, DB_PAGE_BYTES, (sqlite3_int64)offset_of(number));
    return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ ? OK : ERR_IO;
}

/* Fills t->page. ERR_MALFORMED: it is no page of this tree. */
static enum err read_tree_page(struct table_leaves *t, uint32_t number, bool is_root)
{
    enum err error = read_page(t, number);
    if (error == OK) {
        error = btree_page_read(t->data, number, &t->page);
    }
    t->is_index = is_root ? t->page.is_index : t->is_index;
    return error == OK && t->page.is_index != t->is_index ? ERR_MALFORMED : error;
}

/* ---- the inner pages ------------------------------------------------------------------------------- */

static void push(struct table_leaves *t, struct tree_page page)
{
    ARRAY_RESERVE(t->stack, t->stack_capacity, t->stack_count + 1);
    t->stack[t->stack_count++] = page;
    t->child_count++;
}

static enum err push_children(struct table_leaves *t, const struct tree_page *parent)
{
    if (t->page.is_leaf || t->child_count > t->page_count) {
        return ERR_MALFORMED;
    }
    ASSERT(t->ids != NULL || parent->ids_end == 0);
    struct tree_page child = {.depth = parent->depth + 1, .ids_end = parent->ids_at};
    for (size_t i = 0; i <= t->page.cell_count; i++) {
        struct btree_cell cell = {.child = t->page.right_child, .row_id = UINT64_MAX};
        if (i < t->page.cell_count && btree_cell_read(&t->page, i, &cell) != OK) {
            return ERR_MALFORMED;
        }
        child.number = cell.child;
        child.ids_at = child.ids_end;
        while (child.ids_end < parent->ids_end && t->ids[child.ids_end] <= cell.row_id) {
            child.ids_end++;
        }
        if (t->ids != NULL ? child.ids_at < child.ids_end : cell.row_id >= t->first_id) {
            push(t, child);
        }
    }
    return OK;
}

static bool is_leaf(const struct table_leaves *t, uint32_t number)
{
    return (t->is_leaf[number / CHAR_BIT] >> number % CHAR_BIT & 1) != 0;
}

/* Walks the tree up to and including the next inner page. */
static enum err walk(struct table_leaves *t)
{
    while (t->stack_count > 0) {
        const struct tree_page p = t->stack[--t->stack_count];
        if (p.number == 0 || p.number > t->page_count || is_leaf(t, p.number)) {
            return ERR_MALFORMED;
        }
        if (p.depth != t->leaf_depth) {
            enum err error = read_tree_page(t, p.number, p.depth == 0);
            if (error != OK) {
                return error;
            }
            if (t->leaf_depth != DEPTH_UNKNOWN || !t->page.is_leaf) {
                return push_children(t, &p);
            }
            t->leaf_depth = p.depth;
        }
        t->is_leaf[p.number / CHAR_BIT] |= (uint8_t)(1U << p.number % CHAR_BIT);
    }
    return OK;
}

/* ---- the rows of a leaf ---------------------------------------------------------------------------- */

/* Fills t->first_row, and overwrites t->page. */
static enum err read_whole_row(struct table_leaves *t, const struct btree_cell *cell)
{
    static const uint8_t padding[3 * BTREE_VARINT_BYTES_MAX] = {0}; /* for a corrupt header */
    enum err error = cell->row_bytes <= INDEX_ROW_BYTES_MAX ? OK : ERR_MALFORMED;
    t->first_row.size = 0;
    buffer_append(&t->first_row, cell->local.data, cell->local.size);
    for (uint32_t next = cell->overflow_page; error == OK && t->first_row.size < cell->row_bytes;) {
        error = read_page(t, next);
        next = btree_number(t->data, BTREE_PAGE_NUMBER_BYTES);
        buffer_append(&t->first_row, t->data + BTREE_PAGE_NUMBER_BYTES, BTREE_OVERFLOW_BYTES);
    }
    buffer_append(&t->first_row, padding, sizeof(padding));
    return error;
}

static enum err decode_first_key(const struct table_leaves *t, uint64_t size, struct table_leaf *out)
{
    const uint8_t *row = t->first_row.data, *types = row;
    uint64_t at = btree_varint(&types), type = btree_varint(&types);
    if (type < SERIAL_BLOB) {
        uint64_t bytes = type < SERIAL_INT48 ? type : 0;
        bytes = type == SERIAL_INT48 || type == SERIAL_INT64 ? 2 * type - 4 : bytes;
        if (at > size || bytes > size - at) {
            return ERR_MALFORMED;
        }
        uint64_t number = bytes > 0 && row[at] > INT8_MAX ? UINT64_MAX : type == SERIAL_ONE;
        for (uint64_t end = at + bytes; at < end; at++) {
            number = number << CHAR_BIT | row[at];
        }
        out->first_number = (int64_t)number;
        type = btree_varint(&types);
    }
    if (type < SERIAL_BLOB || at > size || (type - SERIAL_BLOB) / 2 > size - at) {
        return ERR_MALFORMED;
    }
    out->first_key = view_of(row + at, (type - SERIAL_BLOB) / 2);
    return OK;
}

static enum err read_leaf(struct table_leaves *t, uint32_t number, struct table_leaf *out)
{
    struct btree_cell first = {0}, last = {0};
    enum err error = read_tree_page(t, number, false);
    if (error != OK) {
        return error;
    }
    if (!t->page.is_leaf || t->page.cell_count == 0) { /* only a root may be empty */
        return t->page.is_leaf && t->leaf_depth == 0 ? OK : ERR_MALFORMED;
    }
    out->row_count = t->page.cell_count;
    if (btree_cell_read(&t->page, 0, &first) != OK || btree_cell_read(&t->page, out->row_count - 1, &last) != OK) {
        return ERR_MALFORMED;
    }
    out->first_row_id = first.row_id;
    out->last_row_id = last.row_id;
    if (!t->is_index) {
        return OK;
    }
    error = read_whole_row(t, &first);
    return error == OK ? decode_first_key(t, first.row_bytes, out) : error;
}

/* ---- reading ahead --------------------------------------------------------------------------------- */

/* Notes the overflow pages of a leaf's rows, guessing that they are adjacent. skips_first: the first ones have been
 * fetched, so begin with the pages that those name. Errors are left to read_leaf. */
static void note_overflow(struct table_leaves *t, uint32_t number, bool skips_first)
{
    uint8_t next[BTREE_PAGE_NUMBER_BYTES];
    struct btree_cell cell;
    if (read_tree_page(t, number, false) != OK) {
        return;
    }
    for (size_t i = 0; i < t->page.cell_count && btree_cell_read(&t->page, i, &cell) == OK; i++) {
        if (cell.overflow_page == 0) {
            continue;
        }
        if (skips_first) {
            sqlite3_int64 offset = (sqlite3_int64)offset_of(cell.overflow_page);
            if (--cell.overflow_count == 0 || cell.overflow_page > t->page_count ||
                t->file->pMethods->xRead(t->file, next, sizeof(next), offset) != SQLITE_OK) {
                continue;
            }
            cell.overflow_page = MAX(btree_number(next, sizeof(next)), UINT32_C(1));
        }
        uint64_t pages = MIN(cell.overflow_count, (uint64_t)EXPECTED_PAGES_MAX);
        ARRAY_RESERVE(t->expected, t->expected_capacity, t->expected_count + pages);
        for (uint64_t page = cell.overflow_page; page < cell.overflow_page + pages && page <= t->page_count; page++) {
            t->expected[t->expected_count++] = page;
        }
    }
}

/* Overflow pages may be anywhere in the file, so those of many rows are read at once. */
static void fetch_overflow(struct table_leaves *t)
{
    if (t->expected_count == 0) {
        return;
    }
    qsort(t->expected, t->expected_count, sizeof(*t->expected), db_compare_u64);
    for (size_t i = 0; i < t->expected_count;) {
        uint64_t first = t->expected[i], last = first;
        while (i < t->expected_count && t->expected[i] <= last + 1 + EXPECTED_GAP_PAGES &&
               t->expected[i] < first + FROZEN_BLOCK_PAGES) {
            last = t->expected[i++];
        }
        if (t->sweep != NULL) {
            sweep_expect(t->sweep, offset_of((uint32_t)first), (last - first + 1) * DB_PAGE_BYTES);
        } else {
            page_cache_fetch(&t->cache, offset_of((uint32_t)first), (last - first + 1) * DB_PAGE_BYTES);
        }
    }
    t->expected_count = 0;
}

/* Loads the block whose first leaf this is. A pass over all rows also needs the pages around its leaves. */
static enum err load_block(struct table_leaves *t, uint32_t first)
{
    uint32_t before = (first - 1) / FROZEN_BLOCK_PAGES * FROZEN_BLOCK_PAGES;
    uint32_t last = t->loaded_count = before + MIN((uint32_t)FROZEN_BLOCK_PAGES, t->page_count - before);
    while (!is_leaf(t, last)) {
        last--;
    }
    ASSERT(last >= first);
    uint64_t offset = offset_of(t->ids != NULL ? first : before + 1);
    uint64_t size = t->ids != NULL ? offset_of(last) + DB_PAGE_BYTES - offset : 2 * FROZEN_BLOCK_BYTES;
    if (t->sweep == NULL) {
        page_cache_fetch(&t->cache, offset, size);
    } else if (sweep_load(t->sweep, offset, size) != OK) {
        return ERR_IO;
    }
    bool has_overflow = t->reads_values && !t->is_index;
    for (int round = 0; round < 2 && has_overflow; round++) {
        for (uint32_t number = first; number <= last; number++) {
            if (is_leaf(t, number)) {
                note_overflow(t, number, round > 0);
            }
        }
        has_overflow = t->expected_count > 0;
        fetch_overflow(t);
    }
    return OK;
}

/* ---- the whole ------------------------------------------------------------------------------------- */

static enum err next_leaf(struct table_leaves *t, struct table_leaf *out)
{
    if (t->done_count == t->page_count) {
        return ERR_NOT_FOUND;
    }
    uint32_t number = ++t->done_count;
    ASSERT(is_leaf(t, number));
    enum err error = number > t->loaded_count ? load_block(t, number) : OK;
    return error == OK ? read_leaf(t, number, out) : error;
}

enum err table_leaves_next(struct table_leaves *t, struct table_leaf *out)
{
    *out = (struct table_leaf){0};
    enum err error = t->stack_count > 0 ? walk(t) : next_leaf(t, out);
    while (t->stack_count == 0 && t->done_count < t->page_count && !is_leaf(t, t->done_count + 1)) {
        t->done_count++;
    }
    return error;
}

uint64_t table_leaves_offset(const struct table_leaves *t)
{
    return (uint64_t)t->done_count * DB_PAGE_BYTES;
}

void table_leaves_select(struct table_leaves *t, const uint64_t *row_ids, size_t count)
{
    ASSERT(count > 0);
    table_leaves_select_from(t, row_ids[0]);
    t->ids = row_ids;
    t->stack[0].ids_end = count;
}

void table_leaves_select_from(struct table_leaves *t, uint64_t row_id)
{
    ASSERT(t->child_count == 1 && t->stack_count == 1);
    t->first_id = row_id;
    t->reads_values = false;
}

enum err table_leaves_open(struct db *db, const char *table, struct table_leaves **out)
{
    char sql[DB_FORMATTED_SQL_MAX];
    int64_t root = 0, page_count = 0;
    (void)snprintf(sql, sizeof(sql), "SELECT rootpage FROM sqlite_schema WHERE name = '%s'", table);
    enum err error = db_number(db, sql, &root);
    if (error == OK) {
        error = db_number(db, "PRAGMA page_count", &page_count);
    }
    if (error != OK) {
        return error;
    }
    struct table_leaves *t = mem_zalloc(sizeof(*t));
    int rc = sqlite3_file_control(db->handle, "main", SQLITE_FCNTL_FILE_POINTER, &t->file);
    ASSERT(rc == SQLITE_OK);
    t->page_count = (uint32_t)page_count;
    t->leaf_depth = DEPTH_UNKNOWN;
    t->is_leaf = mem_zalloc(t->page_count / CHAR_BIT + 1);
    t->reads_values = true;
    t->sweep = db->settings.image;
    if (t->sweep == NULL) {
        t->cache = page_cache_of(t->file);
    }
    push(t, (struct tree_page){.number = (uint32_t)root});
    *out = t;
    return OK;
}

void table_leaves_close(struct table_leaves **t)
{
    struct table_leaves *freed = *t;
    *t = NULL;
    if (freed != NULL) {
        mem_free(freed->stack);
        mem_free(freed->is_leaf);
        mem_free(freed->expected);
        buffer_free(&freed->first_row);
        mem_free(freed);
    }
}
