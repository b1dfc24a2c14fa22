/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inspect.h: SQL over all files of a node, which may be running (docs/inspect.md). It is for another process
 * than the node. It writes nothing into the data directory, and has files open only during a call.
 *
 * A query runs in a database in memory, whose virtual tables read the files. ATTACH would not do, because a node has up
 * to 514 files and Debian's SQLite attaches 10. A copy of all files would make one key as expensive as a backup. SQL in
 * the node itself would not work while it is stopped, and a query could use up its memory.
 *
 * An open read keeps the node from restarting a write-ahead log, so the answer is printed only after the files are
 * closed. A query shows the newest state of each file. Otherwise one partition without a majority would hide the new
 * keys of all others.
 */
#ifndef HOLDFAST_INSPECT_H
#define HOLDFAST_INSPECT_H

#include "base.h"

struct inspect;

/*
 * data_dir     borrowed until inspect_close
 * interrupted  called often during a statement; true ends it with an error
 *
 * It opens no file yet. ERR_INVALID: this SQLite cannot create the views.
 */
MUST_USE enum err inspect_open(const char *data_dir, bool (*interrupted)(void), struct inspect **out,
                               struct problem *problem);
void inspect_close(struct inspect **inspect);
/* Lines for the operator about data that the last call lacked; "": none. Borrowed until the next call. */
const char *inspect_notes(const struct inspect *s);

/* Whether the text ends with a whole statement and its semicolon. */
bool inspect_is_complete(const char *sql);
/* Runs the first statement of *sql to its end, keeps the answer, and moves *sql behind it. A large answer is kept in a
 * temporary file. ERR_INVALID: the statement has failed, or would write. ERR_IO. */
MUST_USE enum err inspect_run(struct inspect *s, const char **sql, struct problem *problem);

enum cell_kind { CELL_NULL, CELL_NUMBER, CELL_TEXT, CELL_BLOB };
struct inspect_cell {
    enum cell_kind kind;
    struct view bytes; /* a number as text. A text need not be UTF-8 */
};

/* The columns of the last answer. There are none after an empty statement. */
size_t inspect_column_count(const struct inspect *s);
const char *inspect_column_name(const struct inspect *s, size_t column);
/* The next cell of that answer, row by row; borrowed until the next call. ERR_NOT_FOUND after the last; then it begins
 * again. ERR_IO, also if it is interrupted. */
MUST_USE enum err inspect_next_cell(struct inspect *s, struct inspect_cell *out);

/* Writes all views as tables into an empty file. The keys and their history are those of *revision. ERR_INVALID,
 * ERR_IO: the caller removes the file. */
MUST_USE enum err inspect_save(struct inspect *s, const char *path, int64_t *revision, struct problem *problem);

/* True if kv.db says that authentication is on, the log has a later change of users or roles, or there is a log but no
 * readable kv.db. False for an empty node. */
bool inspect_auth_may_be_on(const char *data_dir);

#endif
