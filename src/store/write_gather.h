/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_gather.h: joins the writes of one commit to the write-ahead log (WAL).
 *
 * SQLite writes each frame with two calls, one for its header and one for its page. During a COMMIT this module
 * replaces the methods of the WAL's file, and passes the same bytes on in a few large writes. It works with any VFS.
 *
 * Invariants
 *  1. The write of the commit frame's page returns only when all frames are in the file. So SQLite learns of a full
 *     disk from a write, before it syncs and before it shows the transaction to readers.
 *  2. Bytes reach the file in the order in which SQLite wrote them, and before any other use of the file.
 */
#ifndef HOLDFAST_STORE_WRITE_GATHER_H
#define HOLDFAST_STORE_WRITE_GATHER_H

#include "base.h"

#include <sqlite3.h>

/* Of one write. SQLite's unix VFS uses only the low 17 bits of a count. */
#define WRITE_GATHER_BYTES_MAX ((size_t)(128 * 1024 - 1))

/* A zeroed struct is ready for use. */
struct write_gather {
    sqlite3_io_methods methods; /* first member: the file's pointer to it also leads to this struct */
    const sqlite3_io_methods *original;
    sqlite3_file *file; /* NULL: writes go to the file directly */
    struct buffer held;
    sqlite3_int64 offset; /* of `held` in the file */
    bool last_frame;      /* the header of the commit frame has come */
};

/* Call before COMMIT. The struct must stay in its place until write_gather_end. */
void write_gather_begin(struct write_gather *g, sqlite3 *handle);
/* Call after COMMIT. Frames of a failed commit are dropped. */
void write_gather_end(struct write_gather *g, bool committed);
void write_gather_free(struct write_gather *g);

#endif
