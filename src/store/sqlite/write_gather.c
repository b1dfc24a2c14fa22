/* SPDX-License-Identifier: Apache-2.0 */
/* write_gather.c: see write_gather.h. */
#include "write_gather.h"

#include "wal_frame.h"
#include "writeback.h"

#include <errno.h>

#define SMALL_COMMIT_BYTES (WRITEBACK_BYTES / 8)
/* The kernel caches one write as one large page, and each commit into that page would count as a write of all of it. */
#define ZEROS_BYTES (16 << 10)
_Static_assert(WRITEBACK_BYTES % ZEROS_BYTES == 0, "the zeros end with a piece");

#define VFS_WRITE_BYTES_MAX ((size_t)124 << 10) /* SQLite's unix VFS uses only the low 17 bits of a count */

/* The result that SQLite gets (invariant 5). */
static int report(struct write_gather *g, int rc)
{
    if (!g->is_spilling) {
        return rc;
    }
    if (g->unreported == SQLITE_OK) {
        g->unreported = rc;
        g->unreported_errno = errno;
    }
    return SQLITE_OK;
}

int write_gather_flush(struct write_gather *g)
{
    if (g->unreported != SQLITE_OK) {
        g->held.size = 0;
        errno = g->unreported_errno; /* for vfs_no_room */
        return report(g, g->unreported);
    }
    int rc = SQLITE_OK;
    writeback_join(view_of(g->held.data, g->held.size));
    for (size_t at = 0; rc == SQLITE_OK && at < g->held.size; at += VFS_WRITE_BYTES_MAX) {
        size_t size = MIN(g->held.size - at, VFS_WRITE_BYTES_MAX);
        rc = g->file->pMethods->xWrite(g->file, g->held.data + at, (int)size, g->offset + (sqlite3_int64)at);
    }
    writeback_join(view_of(NULL, 0));
    g->offset += (sqlite3_int64)g->held.size;
    g->held.size = 0;
    return report(g, rc);
}

int write_gather_add(struct write_gather *g, const void *data, int size, sqlite3_int64 offset)
{
    if (offset != g->offset + (sqlite3_int64)g->held.size) {
        int rc = write_gather_flush(g);
        if (rc != SQLITE_OK) {
            return rc;
        }
        g->offset = offset;
    }
    size_t room = (size_t)(WRITEBACK_BYTES - g->offset % WRITEBACK_BYTES) - g->held.size;
    size_t fitting = MIN((size_t)size, room);
    buffer_append(&g->held, data, fitting);
    if (fitting == (size_t)size) {
        return SQLITE_OK;
    }
    int rc = write_gather_flush(g);
    if (rc == SQLITE_OK) {
        ASSERT((size_t)size - fitting <= WRITEBACK_BYTES); /* SQLite writes at most a page */
        buffer_append(&g->held, (const uint8_t *)data + fitting, (size_t)size - fitting);
    }
    return rc;
}

/* Follows the last write of a commit. Only the first commit in each piece of the file asks for its size. */
static void write_zeros_ahead(struct write_gather *g)
{
    ASSERT(g->held.size == 0);
    size_t used = (size_t)(g->offset % WRITEBACK_BYTES);
    if (g->commit_bytes > SMALL_COMMIT_BYTES || g->commit_bytes < used) {
        return;
    }
    sqlite3_int64 size = 0;
    if (g->file->pMethods->xFileSize(g->file, &size) != SQLITE_OK || size > g->offset) {
        return;
    }
    static const uint8_t zeros[ZEROS_BYTES];
    sqlite3_int64 end = g->offset + (sqlite3_int64)(WRITEBACK_BYTES - used);
    for (sqlite3_int64 at = g->offset; at < end;) {
        int count = ZEROS_BYTES - (int)(at % ZEROS_BYTES);
        if (g->file->pMethods->xWrite(g->file, zeros, count, at) != SQLITE_OK) {
            return; /* invariant 4 */
        }
        at += count;
    }
}

int write_gather_frame(struct write_gather *g, const void *data, int size, sqlite3_int64 offset)
{
    if (g->on_frame != NULL && size == WAL_FRAME_HEADER_BYTES && g->on_frame(g->context, wal_frame_read(data)) != OK) {
        return SQLITE_IOERR;
    }
    int rc = write_gather_add(g, data, size, offset);
    if (rc != SQLITE_OK) {
        return rc;
    }
    g->commit_bytes += (size_t)size;
    if (offset == 0) { /* the header of the WAL: a sync follows, which must not be the call that finds the disk full */
        return write_gather_flush(g);
    }
    if (g->last_frame) {
        rc = write_gather_flush(g);
        if (rc == SQLITE_OK && g->zeros_ahead) {
            write_zeros_ahead(g);
        }
        g->file = NULL;
        return rc;
    }
    g->last_frame = size == WAL_FRAME_HEADER_BYTES && wal_frame_read(data).page_count != 0;
    return SQLITE_OK;
}

void write_gather_commit_begin(struct write_gather *g, sqlite3_file *wal, bool zeros_ahead)
{
    ASSERT(g->file == NULL);
    ASSERT(wal != NULL || g->on_frame == NULL);
    g->file = wal;
    g->last_frame = false;
    g->zeros_ahead = zeros_ahead;
    g->commit_bytes = 0;
}

void write_gather_commit_end(struct write_gather *g, bool committed)
{
    ASSERT(!committed || g->held.size == 0);                     /* invariant 1 */
    ASSERT(!committed || g->commit_bytes == 0 || g->last_frame); /* or on_frame may have missed frames */
    g->held.size = 0;
    g->file = NULL;
}

void write_gather_spill_begin(struct write_gather *g, sqlite3_file *wal)
{
    write_gather_commit_begin(g, wal, false);
    g->is_spilling = true;
}

int write_gather_spill_end(struct write_gather *g, int rc)
{
    g->is_spilling = false;
    if (rc == SQLITE_OK) {
        rc = write_gather_flush(g);
    }
    g->unreported = SQLITE_OK;
    g->commit_bytes = 0;
    write_gather_commit_end(g, rc == SQLITE_OK);
    return rc;
}

void write_gather_checkpoint_begin(struct write_gather *g, sqlite3_file *database)
{
    ASSERT(g->file == NULL);
    g->file = database;
}

void write_gather_on_copied(struct write_gather *g)
{
    g->unreported = write_gather_flush(g);
    g->unreported_errno = errno;
}

void write_gather_checkpoint_end(struct write_gather *g, int rc)
{
    ASSERT(g->held.size == 0);
    ASSERT(g->unreported == SQLITE_OK || (rc != SQLITE_OK && (rc & 0xff) != SQLITE_BUSY)); /* invariant 3 */
    g->unreported = SQLITE_OK;
    g->file = NULL;
}

void write_gather_free(struct write_gather *g)
{
    buffer_free(&g->held);
}
