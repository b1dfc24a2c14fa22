/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read_only.h: reads a database as of one moment. The database belongs to another process, and perhaps to another user.
 *
 * A plain read-only connection creates a missing -wal and -shm. That fails without the right to write, or leaves files
 * that the node may not open. So the way of opening depends on the files that exist:
 *
 *   -wal and -shm   with locks, and without writing to the -shm
 *   only -wal       a copy: without locks, and with the index of the WAL in memory
 *   no -wal         without locks
 */
#ifndef HOLDFAST_FILES_READ_ONLY_H
#define HOLDFAST_FILES_READ_ONLY_H

#include "store/sqlite/db.h"

#include <time.h>

struct read_only {
    sqlite3 *handle; /* in a read transaction; NULL: closed */
    char *path;
    int64_t format;
    bool locked;
    struct timespec written; /* the file's time of modification before it was opened */
};

/* ERR_NOT_FOUND, ERR_IO; then the struct is closed. */
MUST_USE enum err read_only_open(struct read_only *file, const char *path, int application_id, struct problem *problem);
void read_only_close(struct read_only *file);
/* Whether a node has started and has written to a file that was read without locks. The rows that were read may then be
 * wrong. */
bool read_only_is_spoiled(const struct read_only *file);
/* Prepares *statement, after finalizing the one before, and steps it once. Returns SQLITE_ROW, SQLITE_DONE or an
 * error. */
int read_only_ask(const struct read_only *file, const char *sql, sqlite3_stmt **statement);

#endif
