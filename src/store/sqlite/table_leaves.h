/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_leaves.h: lists the leaf pages of a table or index in the order of the file.
 *
 * Once free pages have been reused, the rows of a table are scattered, and a scan by row id makes a random read for
 * each page. With this list a caller can select the rows of one leaf after the other instead. SQLite has no interface
 * for that, so this module reads the inner pages of the tree itself (sqlite.org/fileformat2.html, section 1.6).
 *
 * It reads the database file and ignores the WAL. The caller must have its own proof that it has seen all rows.
 */
#ifndef HOLDFAST_STORE_TABLE_LEAVES_H
#define HOLDFAST_STORE_TABLE_LEAVES_H

#include "db.h"

struct table_leaves;

/* In an index or a table without row ids, each leaf but the last is followed by one row in an inner page. */
struct table_leaf {
    uint64_t first_row_id, last_row_id; /* of a table with row ids */
    /* Otherwise the first row must begin with a blob, or with a number and a blob. The key is valid until the next
     * call. */
    int64_t first_number;
    struct view first_key;
    uint32_t row_count;
};

/* db is borrowed until table_leaves_close. Errors are those of db_number. */
MUST_USE enum err table_leaves_open(struct db *db, const char *table, struct table_leaves **out);
/* Either of these may be called first, for a table with row ids whose values the caller does not read. They list only
 * the leaves where these rows would be (ascending, borrowed), or where the rows from this one on would be. */
void table_leaves_select(struct table_leaves *t, const uint64_t *row_ids, size_t count);
void table_leaves_select_from(struct table_leaves *t, uint64_t row_id);
/* Reads one page. An inner page gives a row_count of 0. ERR_NOT_FOUND at the end; ERR_MALFORMED: the page does not
 * fit into the tree; ERR_IO. */
MUST_USE enum err table_leaves_next(struct table_leaves *t, struct table_leaf *out);
/* The offset in the file of the next leaf, or 0 until the inner pages are done. */
uint64_t table_leaves_offset(const struct table_leaves *t);
/* NULL is fine. */
void table_leaves_close(struct table_leaves **t);

#endif
