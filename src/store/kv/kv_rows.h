/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_rows.h: reads and writes the rows of kv.db together with their checksums (docs/decisions/0140-damage.md).
 *
 * From KV_FORMAT_CHECKSUMS on, the last column of a row is the checksum of all columns before it. Each of these gives
 * one word of 64 bits: a number as it is, bytes as their checksum64. The row's checksum is checksum32 of the words,
 * little-endian.
 *
 * Rows of `history` and `current` from before that format have NULL there, while meta.lacks_checksums is set
 * (kv_backfill.h). After that, NULL is damage.
 *
 * If a key in SQLite's tree is damaged, a search for it ends beside it and would report that the row does not exist. So
 * a cursor that finds no exact match checks the rows on both sides of the gap.
 *
 * All functions report damage with db_damaged. A file may be upgraded to that format while a cursor or inserter exists.
 */
#ifndef HOLDFAST_STORE_KV_ROWS_H
#define HOLDFAST_STORE_KV_ROWS_H

#include "store/db_insert.h"
#include "kv_table.h"

#define KV_FORMAT_CHECKSUMS (DB_FORMAT_0_1 + FEATURE_LEVEL_0_3)

enum kv_table { TABLE_HISTORY, TABLE_CURRENT, TABLE_LEASES, TABLE_SYSTEM, TABLE_META };

/* One column of a row, in the table's order. The first one orders the rows. */
union kv_cell {
    uint64_t number;
    struct view bytes;
};
#define KV_CELLS_MAX 13

/* Adds the SQL function checksum(column, ...) to the connection. Returns a result code of SQLite. */
int kv_rows_add_function(sqlite3 *handle);
/* Checks that each table has as many columns as the file's format says. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err kv_rows_check_columns(struct db *db);

/* ---- reading --------------------------------------------------------------------------------------- */

/* Set `db` and `table`, and zero the rest. The statements belong to the connection. */
struct kv_cursor {
    struct db *db;
    enum kv_table table;
    union kv_cell cells[KV_CELLS_MAX]; /* the row; its bytes are valid until the next call */
    bool ignores_row_before;           /* set by a salvage: damage in the row before a gap is no error */
    bool has_checksum;                 /* the row has one */

    sqlite3_stmt *from, *before, *lacks;
    bool at_start;
    uint64_t last_number;          /* the start of the search, and then the first column of the last row ... */
    struct buffer start, last_key; /* ... or these, if that column has bytes */
};

/* The next call of kv_cursor_next returns the first row at or after `start`, which is copied. */
MUST_USE enum err kv_cursor_seek(struct kv_cursor *c, union kv_cell start);
/* ERR_NOT_FOUND at the end; ERR_CORRUPT, ERR_IO. After a damaged row the next call goes on, unless the connection has
 * failed. */
MUST_USE enum err kv_cursor_next(struct kv_cursor *c);
/* Seeks and reads exactly this row. Errors as kv_cursor_next. */
MUST_USE enum err kv_cursor_find(struct kv_cursor *c, union kv_cell key);
/* Between searches: starts to read the row from the disk, and does not wait. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err kv_cursor_prefetch(struct kv_cursor *c, union kv_cell key);
/* Call it after each search, also after an error. */
void kv_cursor_end(struct kv_cursor *c);
void kv_cursor_free(struct kv_cursor *c);

/* An entry of the index of leases has no checksum, so this compares it with its row. c: of TABLE_CURRENT. ERR_CORRUPT,
 * ERR_IO. */
MUST_USE enum err kv_rows_check_indexed(struct kv_cursor *c, struct view key, int64_t lease);

/* The cursor's row. */
struct kv_history kv_cursor_history(const struct kv_cursor *c);
struct kv_current kv_cursor_current(const struct kv_cursor *c);

/* ---- writing --------------------------------------------------------------------------------------- */

/* Set `db` and `table`, and zero the rest. */
struct kv_inserter {
    struct db *db;
    enum kv_table table;
    struct db_insert plain, checked; /* for a file without and with checksums */
    sqlite3_stmt *tail_insert;
    size_t room; /* for kv_tails_cut */
};

/* Writes a row in place of one with the same first column; in `history` that is an error. rows_left and the life of the
 * bytes are as in db_insert.h. */
MUST_USE enum err kv_insert(struct kv_inserter *in, const union kv_cell *cells, size_t rows_left);
MUST_USE enum err kv_insert_history(struct kv_inserter *in, const struct kv_history *row, size_t rows_left);
MUST_USE enum err kv_insert_current(struct kv_inserter *in, const struct kv_current *row);

/* Deletes rows of `history` with their tails. Set `db` and `condition`, and zero the rest. */
struct kv_deleter {
    struct db *db;
    const char *condition; /* on the column `change`, with parameters */
    sqlite3_stmt *plain, *tails, *rows;
};
/* Calls `bind` for each statement. */
MUST_USE enum err kv_delete_history(struct kv_deleter *d, void (*bind)(sqlite3_stmt *s, const void *context),
                                    const void *context);

#endif
