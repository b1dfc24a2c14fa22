/* SPDX-License-Identifier: Apache-2.0 */
/*
 * checkpoint_slices.h: divides a large checkpoint into slices, so that commits can run between them.
 *
 * SQLite copies all pages of the write-ahead log (WAL) in one call. When the slice is full, this module lets a read
 * fail. SQLite then counts nothing as copied, as after a crash during a checkpoint. The next slice is another call,
 * which begins at the first page again. It neither reads nor writes the frames that earlier slices have copied. The
 * call that reaches the last page completes the checkpoint as usual, with its sync.
 *
 * Skipping requires that SQLite reads one page and then writes that buffer to the database. SQLite does not promise
 * this order, so every read and write is checked. Any other order ends the slice before the call reaches the file, and
 * disables slicing for the connection.
 *
 * Invariants
 *  1. The database file has the page of each frame in `copied`, or a newer version. SQLite never returns to an older
 *     frame of a page. The owner calls checkpoint_slices_forget when a slice has failed.
 *  2. `copied` belongs to the WAL with this `header`. The checkpoint of another program may let the WAL restart between
 *     two slices, and each restart changes the header.
 *  3. A frame enters `copied` only with its write. After a skipped read, no write reaches a file before the matching
 *     one has been skipped, too.
 */
#ifndef HOLDFAST_STORE_CHECKPOINT_SLICES_H
#define HOLDFAST_STORE_CHECKPOINT_SLICES_H

#include "wal_frame.h"

#define CHECKPOINT_SLICE_ENDED SQLITE_INTERRUPT /* the result of a checkpoint that this module has ended early */
#define CHECKPOINT_SLICE_SKIP  SQLITE_DONE      /* report success to SQLite without doing the I/O */

/* A zeroed struct is ready for use. */
struct checkpoint_slices {
    sqlite3_file *wal;    /* NULL: no slice is running */
    uint64_t pages_left;  /* in this slice */
    bool header_compared; /* in this slice */
    bool disabled;        /* SQLite has used another order */
    const void *page;     /* the buffer that SQLite must write next; NULL: none */
    size_t frame;         /* of `page` */
    struct buffer copied; /* a bit for each frame */
    uint8_t header[WAL_HEADER_BYTES];
};

/* Call before a checkpoint that is not PASSIVE. Does nothing if `wal` is NULL or slicing is disabled. */
void checkpoint_slices_begin(struct checkpoint_slices *s, sqlite3_file *wal, uint64_t pages_max);
void checkpoint_slices_end(struct checkpoint_slices *s);

/* Call before each read and write of the database or WAL. SQLITE_OK: go ahead. CHECKPOINT_SLICE_SKIP, or an error for
 * SQLite. */
int checkpoint_slices_on_read(struct checkpoint_slices *s, const sqlite3_file *file, const void *out, int size,
                              sqlite3_int64 offset);
int checkpoint_slices_on_write(struct checkpoint_slices *s, const sqlite3_file *file, const void *data, int size);
/* A checkpoint that another connection limits is not divided. */
void checkpoint_slices_on_failed_lock(struct checkpoint_slices *s);

/* Whether slices have copied a part of the WAL. */
bool checkpoint_slices_begun(const struct checkpoint_slices *s);
/* The next slice copies all frames again. Frees the memory. */
void checkpoint_slices_forget(struct checkpoint_slices *s);

#endif
