/* SPDX-License-Identifier: Apache-2.0 */
/*
 * frozen_file.h: reads a database that its writer has frozen (saved_pages.h), both as the bytes of a file and with SQL.
 *
 * Bytes are read in large blocks, past the kernel's page cache. The last FROZEN_KEPT_BYTES stay in memory, and the SQL
 * connection takes its pages from there. So if SQL follows the bytes closely, the file is read only once.
 *
 * Invariants
 *  1. Every read of a page gives the same bytes, or fails. So what is sent is what SQL has verified, even if the disk
 *     corrupts a page between the two reads.
 *  2. The image is not in WAL mode. It is a single file that any sqlite3 can open, also without write permission.
 *  3. Dead bytes are wiped before SQL sees a page. So a verification also covers the result of the wipe.
 *  4. After a failed read, all later ones fail with the same error: ERR_IO, ERR_CORRUPT, or that of a lost image as in
 *     saved_pages_overlay.
 */
#ifndef HOLDFAST_STORE_FROZEN_FILE_H
#define HOLDFAST_STORE_FROZEN_FILE_H

#include "db.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define FROZEN_BLOCK_PAGES 64 /* the most that cloud disks count as one I/O */
#define FROZEN_BLOCKS_KEPT 16
#else /* the simulator: small files */
#define FROZEN_BLOCK_PAGES 1
#define FROZEN_BLOCKS_KEPT 4
#endif
#define FROZEN_BLOCK_BYTES ((uint64_t)FROZEN_BLOCK_PAGES * DB_PAGE_BYTES)
#define FROZEN_KEPT_BYTES  (FROZEN_BLOCKS_KEPT * FROZEN_BLOCK_BYTES)

struct frozen_settings {
    struct db_settings db;  /* of a read-only connection to the live file */
    const char *saved_path; /* this and page_count: as in saved_pages_begin */
    uint32_t page_count;
    bool is_wiped;    /* remains of deleted rows read as zeros (page_wipe.h) */
    bool fills_cache; /* as in frozen_file_fill_cache */
};

struct frozen_file;

/* The settings are borrowed as by db_open. Errors are those of invariant 4 and of db_open. */
MUST_USE enum err frozen_file_open(const struct frozen_settings *settings, struct frozen_file **out);
/* NULL is fine. */
void frozen_file_close(struct frozen_file **f);

/* Borrowed until frozen_file_close. */
struct db *frozen_file_db(struct frozen_file *f);
/* The error of invariant 4, or else `error`. Apply it to each result of SQL, because SQLite hides that cause. */
MUST_USE enum err frozen_file_error(const struct frozen_file *f, enum err error);

MUST_USE enum err frozen_file_read(struct frozen_file *f, uint64_t offset, void *out, size_t size);
/* Reads the block at this offset only into memory. */
MUST_USE enum err frozen_file_load(struct frozen_file *f, uint64_t offset);
/* Whether reads leave their pages in the kernel's cache. That is for a small file that SQL will read in no order. */
void frozen_file_fill_cache(struct frozen_file *f, bool fills);
/* From now on, blocks come from the disk even if they are cached. */
void frozen_file_insist_on_disk(struct frozen_file *f);

/* So far, without the single pages that were cached. */
uint64_t frozen_file_read_bytes(const struct frozen_file *f);
/* The size of the writer's file of saved pages, at the last read. */
uint64_t frozen_file_saved_bytes(const struct frozen_file *f);

#endif
