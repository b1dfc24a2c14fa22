/* SPDX-License-Identifier: Apache-2.0 */
/*
 * purge.h: removes all remains of deleted rows from a database and its WAL. It works in slices, between which the
 * writer may commit.
 *
 *  1. secure_delete is switched on, and incremental_vacuum empties the free list. Pages that become free later are
 *     zeroed by SQLite.
 *  2. Each page in use is wiped (page_wipe.h). A page that a commit writes afterwards is wiped again.
 *  3. The slice that wipes the last page also truncates the WAL. At that moment neither file has any dead data.
 *
 * SQLite has no call that rewrites a given page, so step 2 writes to the database file directly. That is safe because:
 *  - It holds the write lock, after a complete checkpoint. So the file is the current state, and no reader needs an
 *    older one.
 *  - It writes only dead bytes. A concurrent read or a power cut may leave any mix of old and new ones. Like SQLite's
 *    WAL, it relies on a write not to damage the bytes around it.
 */
#ifndef HOLDFAST_STORE_PURGE_H
#define HOLDFAST_STORE_PURGE_H

#include "db.h"

/* A zeroed struct is ready for use, also after the purge is done. */
struct purge {
    enum { PURGE_IDLE, PURGE_VACUUMS, PURGE_WIPES } stage;
    uint64_t wiped_count; /* the pages up to this one are wiped, except for those in `written` */
    uint64_t *written;
    size_t written_count, written_capacity;
};

/*
 * Starts a purge, or continues it. Call it between transactions, and not while the file is read as a frozen image.
 *
 * ERR_BUSY_FILE (a lock, or a reader that pins the WAL), ERR_DISK_FULL: try again later.
 * ERR_INVALID: the file has no pointer map, and no purge was started. ERR_IO, ERR_CORRUPT, ERR_FOREIGN_WRITE.
 */
MUST_USE enum err purge_slice(struct purge *p, struct db *db, bool *done);
/* Call it for each page that the writer commits (db_follow_writes). */
void purge_on_write(struct purge *p, struct db_page_write write);
void purge_free(struct purge *p);

#endif
