/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup.h: the private struct of an open backup, and access to its raw bytes and rows. restore.h is its public
 * interface.
 */
#ifndef HOLDFAST_FILES_BACKUP_H
#define HOLDFAST_FILES_BACKUP_H

#include "restore.h"

#include "base/sha256.h"

#include "store/sqlite/db.h"

struct backup {
    char *path; /* in full, links resolved */
    struct vfs_file *file;
    struct db db; /* opened by db_open_immutable, so it has no statements of db_open */
    sqlite3_stmt *scan, *lease, *first, *row;
    struct view prefix;           /* the scan returns only keys that begin so */
    uint8_t sha256[SHA256_BYTES]; /* of the database, as computed when the backup was checked */
    struct backup_facts facts;
};

typedef enum err backup_piece_fn(void *context, uint64_t offset, struct view bytes);

/* Reads the database in pieces, without the digest at the file's end. sha256 receives the digest of what was read,
 * unless the file is from backup_open_own. piece may be NULL; an error that it returns ends the reading. */
MUST_USE enum err backup_read_all(const struct backup *b, backup_piece_fn *piece, void *context,
                                  uint8_t sha256[SHA256_BYTES]);

/* ERR_INVALID: the file has only one group of a cluster with partitions. */
MUST_USE enum err backup_check_whole(const struct backup *b, struct problem *problem);

typedef enum err backup_row_fn(sqlite3_stmt *row, struct backup_sink *sink);
/* Calls `take` for each row, and returns its error. The parameter ?1 gets the sink's compact_revision. ERR_CORRUPT: the
 * statement has failed, and sqlite3_errmsg says why. */
MUST_USE enum err backup_each_row(sqlite3 *db, const char *sql, backup_row_fn *take, struct backup_sink *sink);

#endif
