/* SPDX-License-Identifier: Apache-2.0 */
/* table_leaves.c: see table_leaves.h. Pages count from 1. */
#include "table_leaves.h"

#include <limits.h>
#include <stdio.h>

enum { TYPE_INNER = 5, TYPE_LEAF = 13 };
enum { CELL_COUNT_AT = 3, RIGHT_CHILD_AT = 8, LEAF_CELLS_AT = 8, INNER_CELLS_AT = 12 };

#define VARINT_BYTES_MAX 9
#define DEPTH_UNKNOWN    UINT32_MAX

struct tree_page {
    uint32_t number, depth;
};

struct table_leaves {
    sqlite3_file *file;
    uint32_t page_count;
    uint64_t child_count; /* ends a cycle */

    /* First the tree is walked. All leaves have the same depth, so only the first one is read for that. */
    struct tree_page *stack;
    size_t stack_count, stack_capacity;
    uint32_t leaf_depth;

    uint8_t *is_leaf;                                   /* a bit for each page */
    uint32_t done_count;                                /* of pages, from the start of the file */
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

static enum err read_page(struct table_leaves *t, uint32_t number)
{
    int rc = t->file->pMethods->xRead(t->file, t->page, DB_PAGE_BYTES, (sqlite3_int64)(number - 1) * DB_PAGE_BYTES);
    return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ ? OK : ERR_IO;
}

static void push(struct table_leaves *t, uint32_t number, uint32_t depth)
{
    ARRAY_RESERVE(t->stack, t->stack_capacity, t->stack_count + 1);
    t->stack[t->stack_count++] = (struct tree_page){.number = number, .depth = depth};
    t->child_count++;
}

static enum err push_children(struct table_leaves *t, uint32_t depth)
{
    size_t end = INNER_CELLS_AT + 2 * (size_t)big_endian(t->page + CELL_COUNT_AT, 2);
    if (t->page[0] != TYPE_INNER || end > DB_PAGE_BYTES || t->child_count > t->page_count) {
        return ERR_MALFORMED;
    }
    for (size_t at = INNER_CELLS_AT; at < end; at += 2) {
        push(t, big_endian(cell_at(t, at), 4), depth);
    }
    push(t, big_endian(t->page + RIGHT_CHILD_AT, 4), depth);
    return OK;
}

/* Walks the tree up to and including the next inner page. */
static enum err walk(struct table_leaves *t)
{
    while (t->stack_count > 0) {
        const struct tree_page p = t->stack[--t->stack_count];
        if (p.number == 0 || p.number > t->page_count) {
            return ERR_MALFORMED;
        }
        if (p.depth != t->leaf_depth) {
            enum err error = read_page(t, p.number);
            if (error != OK) {
                return error;
            }
            if (t->leaf_depth != DEPTH_UNKNOWN || t->page[0] != TYPE_LEAF) {
                return push_children(t, p.depth + 1);
            }
            t->leaf_depth = p.depth;
        }
        t->is_leaf[p.number / CHAR_BIT] |= (uint8_t)(1U << p.number % CHAR_BIT);
    }
    return OK;
}

static enum err read_leaf(struct table_leaves *t, uint32_t number, struct table_leaf *out)
{
    enum err error = read_page(t, number);
    if (error != OK) {
        return error;
    }
    const uint8_t *cell = cell_at(t, LEAF_CELLS_AT);
    (void)read_varint(&cell); /* the size of the row */
    out->first_row_id = read_varint(&cell);
    out->row_count = big_endian(t->page + CELL_COUNT_AT, 2);
    return t->page[0] == TYPE_LEAF && (out->row_count > 0 || t->leaf_depth == 0) ? OK : ERR_MALFORMED;
}

enum err table_leaves_next(struct table_leaves *t, struct table_leaf *out)
{
    *out = (struct table_leaf){0};
    if (t->stack_count > 0) {
        return walk(t);
    }
    while (t->done_count < t->page_count) {
        uint32_t number = ++t->done_count;
        if ((t->is_leaf[number / CHAR_BIT] >> number % CHAR_BIT & 1) != 0) {
            return read_leaf(t, number, out);
        }
    }
    return ERR_NOT_FOUND;
}

uint64_t table_leaves_offset(const struct table_leaves *t)
{
    return (uint64_t)t->done_count * DB_PAGE_BYTES;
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
    push(t, (uint32_t)root, 0);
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
        mem_free(freed);
    }
}
