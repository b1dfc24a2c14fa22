/* SPDX-License-Identifier: Apache-2.0 */
/*
 * checkpoint_slices.h: divides a large checkpoint into slices, so that commits can run between them.
 *
 * SQLite copies all pages of the write-ahead log (WAL) in one call. For each page it reads the newest frame, and then
 * writes it to the database file. This module replaces the methods of the WAL during that call. When the slice is full,
 * it lets a read fail. SQLite then counts nothing as copied, as after a crash during a checkpoint. The next slice is
 * another call, which begins at the first page again. It neither reads nor writes the frames that earlier slices have
 * copied. The call that reaches the last page completes the checkpoint as usual, with its sync.
 *
 * Invariants
 *  1. The database file has the page of each frame in `copied`, or a newer version. SQLite never returns to an older
 *     frame of a page. The owner calls checkpoint_slices_forget when a slice has failed.
 *  2. `copied` belongs to the WAL with this `header`. The checkpoint of another program may let the WAL restart between
 *     two slices, and each restart changes the header.
 *  3. A frame is skipped only if the write that follows its read is dropped, too.
 */
#ifndef HOLDFAST_STORE_CHECKPOINT_SLICES_H
#define HOLDFAST_STORE_CHECKPOINT_SLICES_H

#include "write_gather.h"

#define DB_WAL_HEADER_BYTES 32

/* The result of a checkpoint that has ended because its slice was full. */
#define CHECKPOINT_SLICE_FULL SQLITE_INTERRUPT

/* A zeroed struct is ready for use. */
struct checkpoint_slices {
    sqlite3_io_methods methods; /* first member: the file's pointer to it also leads to this struct */
    const sqlite3_io_methods *original;
    sqlite3_file *file; /* NULL: no slice is under way */
    struct write_gather *gather;
    uint64_t pages_left;  /* in this slice */
    bool header_compared; /* in this slice */
    struct buffer copied; /* a bit for each frame */
    uint8_t header[DB_WAL_HEADER_BYTES];
};

/*
 * Call before the checkpoint, after write_gather_checkpoint_begin and read_ahead_begin. The struct must stay in its
 * place until checkpoint_slices_end. Does nothing if `wal` is NULL. A checkpoint that a reader limits is not divided.
 */
void checkpoint_slices_begin(struct checkpoint_slices *s, sqlite3_file *wal, struct write_gather *gather,
                             uint64_t pages_max);
void checkpoint_slices_end(struct checkpoint_slices *s);

/* Whether slices have copied a part of the WAL. */
bool checkpoint_slices_begun(const struct checkpoint_slices *s);
/* The next slice copies all frames again. Frees the memory. */
void checkpoint_slices_forget(struct checkpoint_slices *s);

#endif
