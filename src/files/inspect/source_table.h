/* SPDX-License-Identifier: Apache-2.0 */
/* source_table.h: shows each source (views.h) as a virtual table of SQLite. A scan runs the source's SELECT in one file
 * after another. */
#ifndef HOLDFAST_FILES_SOURCE_TABLE_H
#define HOLDFAST_FILES_SOURCE_TABLE_H

#include "node_files.h"

struct source_context {
    struct node_files files; /* open while a statement runs */
    int64_t last_change;     /* later changes of keys are not shown */
    /*
     * A key is normally shown as text, so that all keys compare and match alike. This flag is set for a copy that other
     * programs read. They refuse text that is not UTF-8, so such a key is then a blob.
     */
    bool for_other_programs;
};

/* Creates the tables. Borrows the context as long as the connection lives. Returns a result code of SQLite. */
int source_tables_create(sqlite3 *handle, struct source_context *context);

#endif
