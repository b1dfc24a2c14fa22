/* SPDX-License-Identifier: Apache-2.0 */
/*
 * db_insert.h: inserts a known number of rows, several with each statement. SQLite then opens the table and searches
 * its end once for all of them.
 *
 * For each row: call db_insert_next, bind the columns, and call db_insert_bound. Do not stop before the last row,
 * unless db_insert_bound fails or db_insert_abandon follows. Bound bytes must stay valid until the last row.
 */
#ifndef HOLDFAST_STORE_DB_INSERT_H
#define HOLDFAST_STORE_DB_INSERT_H

#include "store/sqlite/db.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define DB_INSERT_ROWS 8
#else /* the simulator: small batches */
#define DB_INSERT_ROWS 3
#endif

struct db_insert {
    sqlite3_stmt *one, *many;
    sqlite3_stmt *chosen; /* one of the two */
    int columns;          /* 0: not prepared */
    int bound;            /* rows in `chosen` that are not yet inserted */
};

/*
 * table     the name of the table, perhaps with the names of its columns, as in "log(id, term)"
 * replaces  a row takes the place of one with its key. Such rows are inserted one by one, so rows_left must be 1
 */
MUST_USE enum err db_insert_prepare(struct db *db, const char *table, int columns, bool replaces,
                                    struct db_insert *out);

/* The statement for the next row, whose columns are its parameters from *before + 1 on. rows_left includes this row. */
sqlite3_stmt *db_insert_next(struct db_insert *insert, size_t rows_left, int *before);

/* Errors are those of db_run. Some rows may be inserted then, so the transaction must not be committed. */
MUST_USE enum err db_insert_bound(struct db *db, struct db_insert *insert);

/* Stops before the last row, and drops the rows that are bound but not yet inserted. */
void db_insert_abandon(struct db_insert *insert);

#endif
