/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_gather.h: joins the writes of a commit to the write-ahead log (WAL), and those of a checkpoint to the database
 * file.
 *
 * SQLite writes each page with a call of its own, and the header of its frame with another. During a commit or
 * checkpoint, this module passes adjacent bytes on in large writes that end at multiples of WRITEBACK_BYTES in the
 * file. The kernel then caches each of them as one large page, which takes much less of its time than many small ones.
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
 *  5. SQLite does not learn of a failed write during a spill, and later writes are dropped. The owner gets the error
 *     and rolls back. Otherwise SQLite would reset its cache at a later time, which looks like another program's write.
 */
#ifndef HOLDFAST_STORE_WRITE_GATHER_H
#define HOLDFAST_STORE_WRITE_GATHER_H

#include "db.h"

/* A zeroed struct is ready for use. */
struct write_gather {
    sqlite3_file *file; /* NULL: writes go to the file directly */
    struct buffer held;
    sqlite3_int64 offset;             /* where the bytes of `held` belong in the file */
    bool last_frame;                  /* the header of the commit frame has come */
    bool is_spilling;                 /* invariant 5 */
    bool zeros_ahead;                 /* as in write_gather_commit_begin */
    size_t commit_bytes;              /* that SQLite has written in this commit */
    int unreported, unreported_errno; /* a write of a checkpoint or spill failed, and SQLite does not know yet */

    db_page_write_fn *on_frame; /* as in db_follow_writes */
    void *context;
};

/* Call before COMMIT. zeros_ahead: a small commit that extends the WAL adds zeros for the next ones. */
void write_gather_commit_begin(struct write_gather *g, sqlite3_file *wal, bool zeros_ahead);
/* The xWrite of the WAL. */
int write_gather_frame(struct write_gather *g, const void *data, int size, sqlite3_int64 offset);
/* Call after COMMIT. Frames of a failed commit are dropped. */
void write_gather_commit_end(struct write_gather *g, bool committed);

/* Call before and after SQLite writes frames without a commit. rc: its result. Returns that, or the first failure. */
void write_gather_spill_begin(struct write_gather *g, sqlite3_file *wal);
int write_gather_spill_end(struct write_gather *g, int rc);

/* Call before a checkpoint that is not PASSIVE. */
void write_gather_checkpoint_begin(struct write_gather *g, sqlite3_file *database);
/* The xWrite of the database. */
int write_gather_add(struct write_gather *g, const void *data, int size, sqlite3_int64 offset);
/* Flushes on SQLITE_FCNTL_CKPT_DONE. SQLite ignores the result of that call, so the next flush returns it. */
void write_gather_on_copied(struct write_gather *g);
/* rc: the checkpoint's result. */
void write_gather_checkpoint_end(struct write_gather *g, int rc);

/* Call before any other use of g->file (invariant 2). Returns an SQLite result code. */
int write_gather_flush(struct write_gather *g);
void write_gather_free(struct write_gather *g);

#endif
