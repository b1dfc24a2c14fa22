/* SPDX-License-Identifier: Apache-2.0 */
/* table_leaves.c: see table_leaves.h. Pages count from 1. */
#include "table_leaves.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

enum { TYPE_INDEX_INNER = 2, TYPE_TABLE_INNER = 5, TYPE_INDEX_LEAF = 10, TYPE_TABLE_LEAF = 13 };
enum { CELL_COUNT_AT = 3, RIGHT_CHILD_AT = 8, LEAF_CELLS_AT = 8, INNER_CELLS_AT = 12 };
enum { SERIAL_INT48 = 5, SERIAL_INT64 = 6, SERIAL_ONE = 9, SERIAL_BLOB = 12 };

#define VARINT_BYTES_MAX  9
#define PAGE_NUMBER_BYTES 4
#define DEPTH_UNKNOWN     UINT32_MAX

/* How much of a row stays in its leaf. */
#define TABLE_LOCAL_MAX (DB_PAGE_BYTES - 35)
#define INDEX_LOCAL_MAX ((DB_PAGE_BYTES - 12) * 64 / 255 - 23)
#define LOCAL_MIN       ((DB_PAGE_BYTES - 12) * 32 / 255 - 23)
#define OVERFLOW_BYTES  (DB_PAGE_BYTES - PAGE_NUMBER_BYTES)

#define INDEX_ROW_BYTES_MAX (UINT64_C(64) << 20)
#define EXPECTED_PAGES_MAX  8 /* of one row; further ones are less likely to be adjacent */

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
    size_t id_count;
    bool reads_values;

    /* First the tree is walked. All leaves have the same depth, so only the first one is read for that. */
    struct tree_page *stack;
    size_t stack_count, stack_capacity;
    uint32_t leaf_depth;
    bool is_index;

    uint8_t *is_leaf;                                   /* a bit for each page */
    uint32_t done_count, loaded_count;                  /* of pages, from the start of the file */
    struct buffer first_row;                            /* of an index leaf */
    uint8_t page[DB_PAGE_BYTES + 2 * VARINT_BYTES_MAX]; /* zeros at the end, for a corrupt cell there */
};

static uint32_t big_endian(const uint8_t *at, size_t size)
{
    uint32_t number = 0;
    for (size_t i = 0; i < size; i++) {
        number = number << CHAR_BIT | at[i];
    }
    return number;
}

static uint64_t read_varint(const uint8_t **at)
{
    uint64_t number = 0;
    for (int i = 1; i < VARINT_BYTES_MAX; i++) {
        uint8_t byte = *(*at)++;
        number = number << 7 | (byte & 0x7f);
        if (byte < 0x80) {
            return number;
        }
    }
    return number << CHAR_BIT | *(*at)++;
}

/* As SQLite, this ignores the high bits of a pointer. */
static const uint8_t *cell_at(const struct table_leaves *t, size_t pointer_at)
{
    ASSERT(pointer_at + 2 <= DB_PAGE_BYTES);
    return t->page + big_endian(t->page + pointer_at, 2) % DB_PAGE_BYTES;
}

static uint64_t offset_of(uint32_t number)
{
    return (uint64_t)(number - 1) * DB_PAGE_BYTES;
}

static enum err read_page(struct table_leaves *t, uint32_t number)
{
    if (number == 0 || number > t->page_count) {
        return ERR_MALFORMED;
    }
    int rc = t->file->pMethods->xRead(t->file, t->page, DB_PAGE_BYTES, (sqlite3_int64)offset_of(number));
    return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ ? OK : ERR_IO;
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
    size_t end = INNER_CELLS_AT + 2 * (size_t)big_endian(t->page + CELL_COUNT_AT, 2);
    if (t->page[0] != (t->is_index ? TYPE_INDEX_INNER : TYPE_TABLE_INNER) || end > DB_PAGE_BYTES ||
        t->child_count > t->page_count) {
        return ERR_MALFORMED;
    }
    struct tree_page child = {.depth = parent->depth + 1, .ids_end = parent->ids_at};
    for (size_t at = INNER_CELLS_AT; at <= end; at += 2) {
        const uint8_t *cell = at < end ? cell_at(t, at) : t->page + RIGHT_CHILD_AT;
        child.number = big_endian(cell, PAGE_NUMBER_BYTES);
        cell += PAGE_NUMBER_BYTES;
        uint64_t last_row_id = at < end ? read_varint(&cell) : UINT64_MAX;
        child.ids_at = child.ids_end;
        while (child.ids_end < parent->ids_end && t->ids[child.ids_end] <= last_row_id) {
            child.ids_end++;
        }
        if (t->ids == NULL || child.ids_at < child.ids_end) {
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
            enum err error = read_page(t, p.number);
            if (error != OK) {
                return error;
            }
            if (p.depth == 0) {
                t->is_index = t->page[0] == TYPE_INDEX_INNER || t->page[0] == TYPE_INDEX_LEAF;
            }
            if (t->leaf_depth != DEPTH_UNKNOWN || (t->page[0] != TYPE_TABLE_LEAF && t->page[0] != TYPE_INDEX_LEAF)) {
                return push_children(t, &p);
            }
            t->leaf_depth = p.depth;
        }
        t->is_leaf[p.number / CHAR_BIT] |= (uint8_t)(1U << p.number % CHAR_BIT);
    }
    return OK;
}

/* ---- the rows of a leaf ---------------------------------------------------------------------------- */

struct cell {
    uint64_t row_id, size;
    struct view local;
    uint32_t overflow_page; /* the first one; 0: none */
};

/* The number of rows in t->page. ERR_MALFORMED: it is no leaf of this tree. */
static enum err count_rows(const struct table_leaves *t, uint32_t *out)
{
    *out = big_endian(t->page + CELL_COUNT_AT, 2);
    bool fits = t->page[0] == (t->is_index ? TYPE_INDEX_LEAF : TYPE_TABLE_LEAF) && (*out > 0 || t->leaf_depth == 0) &&
                LEAF_CELLS_AT + 2 * *out <= DB_PAGE_BYTES;
    return fits ? OK : ERR_MALFORMED;
}

static enum err read_cell(const struct table_leaves *t, size_t index, struct cell *out)
{
    const uint8_t *at = cell_at(t, LEAF_CELLS_AT + 2 * index);
    out->size = read_varint(&at);
    out->row_id = t->is_index ? 0 : read_varint(&at);
    uint64_t local_max = t->is_index ? INDEX_LOCAL_MAX : TABLE_LOCAL_MAX;
    bool overflows = out->size > local_max;
    uint64_t local = overflows ? LOCAL_MIN + (out->size - LOCAL_MIN) % OVERFLOW_BYTES : out->size;
    local = local <= local_max ? local : LOCAL_MIN;
    if ((uint64_t)(at - t->page) + local + (overflows ? PAGE_NUMBER_BYTES : 0) > DB_PAGE_BYTES) {
        return ERR_MALFORMED;
    }
    out->local = view_of(at, local);
    out->overflow_page = overflows ? big_endian(at + local, PAGE_NUMBER_BYTES) : 0;
    return OK;
}

/* Fills t->first_row, and overwrites t->page. */
static enum err read_whole_row(struct table_leaves *t, const struct cell *cell)
{
    static const uint8_t padding[3 * VARINT_BYTES_MAX] = {0}; /* for a corrupt header */
    enum err error = cell->size <= INDEX_ROW_BYTES_MAX ? OK : ERR_MALFORMED;
    t->first_row.size = 0;
    buffer_append(&t->first_row, cell->local.data, cell->local.size);
    for (uint32_t next = cell->overflow_page; error == OK && t->first_row.size < cell->size;) {
        error = read_page(t, next);
        next = big_endian(t->page, PAGE_NUMBER_BYTES);
        buffer_append(&t->first_row, t->page + PAGE_NUMBER_BYTES, OVERFLOW_BYTES);
    }
    buffer_append(&t->first_row, padding, sizeof(padding));
    return error;
}

static enum err decode_first_key(const struct table_leaves *t, uint64_t size, struct table_leaf *out)
{
    const uint8_t *row = t->first_row.data, *types = row;
    uint64_t at = read_varint(&types), type = read_varint(&types);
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
        type = read_varint(&types);
    }
    if (type < SERIAL_BLOB || at > size || (type - SERIAL_BLOB) / 2 > size - at) {
        return ERR_MALFORMED;
    }
    out->first_key = view_of(row + at, (type - SERIAL_BLOB) / 2);
    return OK;
}

static enum err read_leaf(struct table_leaves *t, uint32_t number, struct table_leaf *out)
{
    struct cell first = {0}, last = {0};
    enum err error = read_page(t, number);
    if (error == OK) {
        error = count_rows(t, &out->row_count);
    }
    if (error != OK || out->row_count == 0) {
        return error;
    }
    if (read_cell(t, 0, &first) != OK || read_cell(t, out->row_count - 1, &last) != OK) {
        return ERR_MALFORMED;
    }
    out->first_row_id = first.row_id;
    out->last_row_id = last.row_id;
    if (!t->is_index) {
        return OK;
    }
    error = read_whole_row(t, &first);
    return error == OK ? decode_first_key(t, first.size, out) : error;
}

/* ---- reading ahead --------------------------------------------------------------------------------- */

/* Overflow pages may be anywhere in the file, so those of many rows are read at once. Errors are left to read_leaf. */
static void expect_overflow(struct table_leaves *t, uint32_t number)
{
    struct cell cell;
    uint32_t row_count = 0;
    if (read_page(t, number) != OK || count_rows(t, &row_count) != OK) {
        return;
    }
    for (size_t i = 0; i < row_count && read_cell(t, i, &cell) == OK; i++) {
        if (cell.overflow_page == 0 ||
            (t->ids != NULL && bsearch(&cell.row_id, t->ids, t->id_count, sizeof(*t->ids), db_compare_u64) == NULL)) {
            continue;
        }
        uint64_t pages = MIN((cell.size - cell.local.size - 1) / OVERFLOW_BYTES + 1, (uint64_t)EXPECTED_PAGES_MAX);
        if (t->sweep != NULL) {
            sweep_expect(t->sweep, offset_of(cell.overflow_page), pages * DB_PAGE_BYTES);
        } else {
            page_cache_fetch(&t->cache, offset_of(cell.overflow_page), pages * DB_PAGE_BYTES);
        }
    }
}

/* Loads the block whose first leaf this is. A pass over all rows also needs the pages around its leaves. */
static enum err load_block(struct table_leaves *t, uint32_t first)
{
    uint32_t before = (first - 1) / SWEEP_BLOCK_PAGES * SWEEP_BLOCK_PAGES;
    uint32_t last = t->loaded_count = before + MIN((uint32_t)SWEEP_BLOCK_PAGES, t->page_count - before);
    while (!is_leaf(t, last)) {
        last--;
    }
    ASSERT(last >= first);
    uint64_t offset = offset_of(t->ids != NULL ? first : before + 1);
    uint64_t size = t->ids != NULL ? offset_of(last) + DB_PAGE_BYTES - offset : 2 * SWEEP_BLOCK_BYTES;
    if (t->sweep == NULL) {
        page_cache_fetch(&t->cache, offset, size);
    } else if (sweep_load(t->sweep, offset, size) != OK) {
        return ERR_IO;
    }
    for (uint32_t number = first; t->reads_values && !t->is_index && number <= last; number++) {
        if (is_leaf(t, number)) {
            expect_overflow(t, number);
        }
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

void table_leaves_use_sweep(struct table_leaves *t, struct sweep *sweep)
{
    t->sweep = sweep;
}

void table_leaves_select(struct table_leaves *t, const uint64_t *row_ids, size_t count, bool reads_values)
{
    ASSERT(t->child_count == 1 && t->stack_count == 1 && count > 0);
    t->ids = row_ids;
    t->id_count = t->stack[0].ids_end = count;
    t->reads_values = reads_values;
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
    t->cache =
        db->settings.image.read == NULL ? page_cache_of(t->file) : (struct page_cache){.file = t->file, .fd = -1};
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
        buffer_free(&freed->first_row);
        mem_free(freed);
    }
}
