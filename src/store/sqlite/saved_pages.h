/* SPDX-License-Identifier: Apache-2.0 */
/*
 * saved_pages.h: keeps a database readable as of one commit, without a read transaction and without a copy of the file.
 *
 * The writer *freezes* the database. From then on it appends the old version of a page to a side file before it first
 * commits a change to that page. Checkpoints go on as usual, so the WAL stays short. The frozen image is the database
 * file with the saved pages laid over it. Pages that were free at the freeze read as zeros, and are never saved, unless
 * a reader pinned the WAL then.
 *
 * The reader runs in another thread, and shares only the two files with the writer. It needs no lock:
 *
 *  1. The writer appends page P to the side file, and only then commits. A later checkpoint overwrites P.
 *  2. The reader reads P from the database, and only then looks for new records in the side file.
 *  3. So if the reader got a new or half-written P, it finds the record and uses that instead.
 *
 * A writer that cannot save a page abandons the image by truncating the side file, which the reader notices in step 2.
 * The side file is never synced, because it is useless after a restart.
 */
#ifndef HOLDFAST_STORE_SAVED_PAGES_H
#define HOLDFAST_STORE_SAVED_PAGES_H

#include "db.h"

/* ---- the writer ------------------------------------------------------------------------------------ */

struct saved_pages;

/*
 * Freezes the database as of its last commit. Call it between transactions; it runs a checkpoint. db is borrowed until
 * saved_pages_end. A file at `path` is replaced. *page_count: the size of the image. ERR_BUSY_FILE, ERR_DISK_FULL,
 * ERR_IO, ERR_CORRUPT.
 */
MUST_USE enum err saved_pages_begin(struct db *db, const char *path, struct saved_pages **out, uint32_t *page_count);
/* Call it for each page of each later commit (db_follow_writes). ERR_IO: the page could not be saved and the reader
 * could not be told, so the commit must fail. */
MUST_USE enum err saved_pages_on_write(struct saved_pages *s, struct db_page_write write);
/* Abandons the image with ERR_STOPPED, and drops the saved pages. ERR_IO: the reader could not be told. */
MUST_USE enum err saved_pages_abandon(struct saved_pages *s);
/* The image is abandoned with ERR_DISK_FULL when the side file would grow beyond this size. */
void saved_pages_set_limit(struct saved_pages *s, uint64_t bytes_max);
/* The size of the side file. */
uint64_t saved_pages_written_bytes(const struct saved_pages *s);
/* Stops saving; the side file stays. The image is valid until the next commit. NULL is fine. */
void saved_pages_end(struct saved_pages **s);

/* ---- the reader, for frozen_file.h ----------------------------------------------------------------- */

struct saved_pages_reader;

/* ERR_NOT_FOUND, ERR_IO. */
MUST_USE enum err saved_pages_open(const char *path, uint32_t page_count, struct saved_pages_reader **out);
/* Turns `count` pages that were just read from the database file into those of the image. `first` counts from 0.
 * ERR_DISK_FULL, ERR_IO, ERR_STOPPED: the image is lost. */
MUST_USE enum err saved_pages_overlay(struct saved_pages_reader *r, uint32_t first, uint32_t count, uint8_t *pages);
/* The size of the side file at the last saved_pages_overlay. */
uint64_t saved_pages_bytes(const struct saved_pages_reader *r);
/* NULL is fine. */
void saved_pages_close(struct saved_pages_reader **r);

#endif
