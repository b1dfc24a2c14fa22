/* SPDX-License-Identifier: Apache-2.0 */
/* db_insert.c: see db_insert.h. */
#include "db_insert.h"

#include <string.h>

static void add(struct buffer *sql, const char *text)
{
    buffer_append(sql, text, strlen(text));
}

static enum err prepare(struct db *db, const char *table, int columns, bool replaces, int rows, sqlite3_stmt **out)
{
    struct buffer sql = {0};
    /* Without FAIL, SQLite would copy pages so that it could undo the statement. */
    add(&sql, replaces ? "REPLACE INTO " : "INSERT OR FAIL INTO ");
    add(&sql, table);
    for (int row = 0; row < rows; row++) {
        add(&sql, row == 0 ? " VALUES(?" : ",(?");
        for (int column = 1; column < columns; column++) {
            add(&sql, ",?");
        }
        add(&sql, ")");
    }
    buffer_u8(&sql, 0);
    enum err error = db_prepare(db, (const char *)sql.data, out);
    buffer_free(&sql);
    return error;
}

enum err db_insert_prepare(struct db *db, const char *table, int columns, bool replaces, struct db_insert *out)
{
    *out = (struct db_insert){0};
    enum err error = prepare(db, table, columns, replaces, 1, &out->one);
    if (error == OK && !replaces) {
        error = prepare(db, table, columns, false, DB_INSERT_ROWS, &out->many);
    }
    out->columns = error == OK ? columns : 0;
    return error;
}

sqlite3_stmt *db_insert_next(struct db_insert *insert, size_t rows_left, int *before)
{
    if (insert->bound == 0) {
        insert->chosen = rows_left >= DB_INSERT_ROWS ? insert->many : insert->one;
    }
    ASSERT(insert->chosen == insert->one || (size_t)insert->bound + rows_left >= DB_INSERT_ROWS);
    *before = insert->bound * insert->columns;
    return insert->chosen;
}

enum err db_insert_bound(struct db *db, struct db_insert *insert)
{
    if (insert->chosen == insert->many && ++insert->bound < DB_INSERT_ROWS) {
        return OK;
    }
    insert->bound = 0;
    return db_run(db, insert->chosen);
}

void db_insert_abandon(struct db_insert *insert)
{
    insert->bound = 0;
}
