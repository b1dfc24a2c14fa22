/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read_ahead.h: joins the reads of adjacent pages from the write-ahead log (WAL).
 *
 * SQLite reads each page with a call of its own. A checkpoint reads long series of adjacent frames. So does a
 * transaction that overwrites the blocks of the log. During either, a read that continues a series also fetches the
 * following bytes, at most as many as the series has had so far.
 *
 * Invariants
 *  1. The held bytes are never older than the call of read_ahead_begin. The frames that SQLite reads in a transaction
 *     or in a checkpoint do not change after its first read. This module sees no writes. A transaction
 *     writes to the WAL only in db_spill and db_commit, which both end the reading ahead.
 *  2. A read that fails is repeated with the size that SQLite has asked for. So SQLite sees only errors of its own
 *     bytes.
 */
#ifndef HOLDFAST_STORE_READ_AHEAD_H
#define HOLDFAST_STORE_READ_AHEAD_H

#include "base.h"

#include <sqlite3.h>

#define READ_AHEAD_BYTES_MAX ((size_t)64 << 10)

/* A zeroed struct is ready for use. */
struct read_ahead {
    sqlite3_file *file; /* NULL: reads go to the file directly */
    struct buffer held;
    sqlite3_int64 offset;                   /* of the bytes of `held` in the file */
    sqlite3_int64 series_start, series_end; /* offsets of the latest series of adjacent reads */
};

/* Call after BEGIN IMMEDIATE, or before a checkpoint. Does nothing if `wal` is NULL. */
void read_ahead_begin(struct read_ahead *r, sqlite3_file *wal);
/* The xRead of r->file. */
int read_ahead_read(struct read_ahead *r, void *out, int size, sqlite3_int64 offset);
/* Call before COMMIT or ROLLBACK, or after the checkpoint. Does nothing without read_ahead_begin. */
void read_ahead_end(struct read_ahead *r);

void read_ahead_free(struct read_ahead *r);

#endif
