/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_gather.h: joins the writes of a commit to the write-ahead log (WAL), and those of a checkpoint to the database
 * file.
 *
 * SQLite writes each page with a call of its own, and the header of its frame with another. For the time of a commit or
 * checkpoint this module replaces the methods of the file, and passes adjacent bytes on in large writes. It works with
 * any VFS. The writes end at multiples of WRITEBACK_BYTES in the file. The kernel then caches each of them as one large
 * page, which takes much less of its time than many small ones.
 *
 * The sync of a file that has grown also commits the file system's journal, which takes several more operations of the
 * disk. So a small commit that extends the WAL can fill it with zeros up to the next such multiple. The following
 * commits overwrite them. SQLite takes zeros for the end of the WAL.
 *
 * Invariants
 *  1. The write of the commit frame's page returns only when all frames are in the file. So SQLite learns of a full
 *     disk from a write, before it syncs and before it shows the transaction to readers.
 *  2. Bytes reach the file in the order in which SQLite wrote them, and before any other use of the file.
 *  3. SQLite learns of a failed write before it counts the frames of a checkpoint as copied. A complete checkpoint ends
 *     by truncating the file, and that call returns the error. One that a reader limits ends without such a call.
 *     SQLite finds that reader by a lock that fails, before it writes. Then nothing is joined. A commit of another
 *     process would make the checkpoint incomplete, too. So the checkpoint must hold the write lock, or fail to get it.
 *  4. Zeros are only written after the end of the file. If that fails, the commit still succeeds: its frames are
 *     complete, so a restart would find it.
 */
#ifndef HOLDFAST_STORE_WRITE_GATHER_H
#define HOLDFAST_STORE_WRITE_GATHER_H

#include "base.h"

#include <sqlite3.h>

/* A zeroed struct is ready for use. */
struct write_gather {
    sqlite3_io_methods methods; /* first member: the file's pointer to it also leads to this struct */
    const sqlite3_io_methods *original;
    sqlite3_file *file; /* NULL: writes go to the file directly */
    struct buffer held;
    sqlite3_int64 offset;             /* where the bytes of `held` belong in the file */
    bool last_frame;                  /* the header of the commit frame has come */
    bool zeros_ahead;                 /* as in write_gather_commit_begin */
    size_t commit_bytes;              /* that SQLite has written in this commit */
    const void *dropped;              /* as in write_gather_drop; NULL: none */
    int unreported, unreported_errno; /* the last write of a checkpoint failed, and SQLite does not know yet */

    /* Set by the owner, or NULL: sees the header of each frame before it is written. An error fails the commit. */
    enum err (*on_frame)(void *context, const uint8_t *frame_header);
    void *context;
};

/* Call before COMMIT. The struct must stay in its place until write_gather_commit_end.
 * zeros_ahead: a small commit that extends the WAL adds zeros for the next ones. */
void write_gather_commit_begin(struct write_gather *g, sqlite3 *handle, bool zeros_ahead);
/* Call after COMMIT. Frames of a failed commit are dropped. */
void write_gather_commit_end(struct write_gather *g, bool committed);

/* Call before a checkpoint that is not PASSIVE. The struct must stay in its place until write_gather_checkpoint_end. */
void write_gather_checkpoint_begin(struct write_gather *g, sqlite3 *handle);
/* False after a lock has failed (invariant 3). The next two functions need true. */
bool write_gather_is_joining(const struct write_gather *g);
/* The next write of the checkpoint, which must be that of this page, does not reach the file. */
void write_gather_drop(struct write_gather *g, const void *page);
/* Syncs what an incomplete checkpoint has written. Returns SQLite's result, also that of a failed last write. */
int write_gather_sync(struct write_gather *g);
/* rc: the checkpoint's result. */
void write_gather_checkpoint_end(struct write_gather *g, int rc);

void write_gather_free(struct write_gather *g);

#endif
