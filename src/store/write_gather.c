/* SPDX-License-Identifier: Apache-2.0 */
/* write_gather.c: see write_gather.h. */
#include "write_gather.h"

#include "writeback.h"

#include <errno.h>
#include <string.h>

#define FRAME_HEADER_BYTES 24
#define FRAME_COMMIT_AT    4 /* four bytes: the pages of the database in a commit frame, 0 in all others */

#define SMALL_COMMIT_BYTES (WRITEBACK_BYTES / 8)
/* The kernel caches one write as one large page, and each commit into that page would count as a write of all of it. */
#define ZEROS_BYTES (16 << 10)
_Static_assert(WRITEBACK_BYTES % ZEROS_BYTES == 0, "the zeros end with a piece");

#define VFS_WRITE_BYTES_MAX ((size_t)124 << 10) /* SQLite's unix VFS uses only the low 17 bits of a count */

static struct write_gather *gather_of(const sqlite3_file *file)
{
    union {
        const sqlite3_io_methods *methods;
        struct write_gather *gather;
    } pointer = {.methods = file->pMethods};
    return pointer.gather;
}

static int write_held(struct write_gather *g)
{
    if (g->unreported != SQLITE_OK) {
        errno = g->unreported_errno; /* for vfs_no_room */
        return g->unreported;
    }
    int rc = SQLITE_OK;
    writeback_join(view_of(g->held.data, g->held.size));
    for (size_t at = 0; rc == SQLITE_OK && at < g->held.size; at += VFS_WRITE_BYTES_MAX) {
        size_t size = MIN(g->held.size - at, VFS_WRITE_BYTES_MAX);
        rc = g->original->xWrite(g->file, g->held.data + at, (int)size, g->offset + (sqlite3_int64)at);
    }
    writeback_join(view_of(NULL, 0));
    g->offset += (sqlite3_int64)g->held.size;
    g->held.size = 0;
    return rc;
}

static void detach(struct write_gather *g)
{
    if (g->file != NULL) {
        g->file->pMethods = g->original;
        g->file = NULL;
    }
}

static int gather_write(sqlite3_file *file, const void *data, int size, sqlite3_int64 offset)
{
    struct write_gather *g = gather_of(file);
    if (offset != g->offset + (sqlite3_int64)g->held.size) {
        int rc = write_held(g);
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
    int rc = write_held(g);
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
    if (g->original->xFileSize(g->file, &size) != SQLITE_OK || size > g->offset) {
        return;
    }
    static const uint8_t zeros[ZEROS_BYTES];
    sqlite3_int64 end = g->offset + (sqlite3_int64)(WRITEBACK_BYTES - used);
    for (sqlite3_int64 at = g->offset; at < end;) {
        int count = ZEROS_BYTES - (int)(at % ZEROS_BYTES);
        if (g->original->xWrite(g->file, zeros, count, at) != SQLITE_OK) {
            return; /* invariant 4 */
        }
        at += count;
    }
}

static int frame_write(sqlite3_file *file, const void *data, int size, sqlite3_int64 offset)
{
    struct write_gather *g = gather_of(file);
    if (g->on_frame != NULL && size == FRAME_HEADER_BYTES && g->on_frame(g->context, data) != OK) {
        return SQLITE_IOERR;
    }
    int rc = gather_write(file, data, size, offset);
    if (rc != SQLITE_OK) {
        return rc;
    }
    g->commit_bytes += (size_t)size;
    if (offset == 0) { /* the header of the WAL: a sync follows, which must not be the call that finds the disk full */
        return write_held(g);
    }
    if (g->last_frame) {
        rc = write_held(g);
        if (rc == SQLITE_OK && g->zeros_ahead) {
            write_zeros_ahead(g);
        }
        detach(g);
        return rc;
    }
    g->last_frame = size == FRAME_HEADER_BYTES && memcmp((const uint8_t *)data + FRAME_COMMIT_AT, "\0\0\0", 4) != 0;
    return SQLITE_OK;
}

static int gather_read(sqlite3_file *file, void *out, int size, sqlite3_int64 offset)
{
    struct write_gather *g = gather_of(file);
    int rc = write_held(g);
    return rc != SQLITE_OK ? rc : g->original->xRead(file, out, size, offset);
}

static int gather_sync(sqlite3_file *file, int flags)
{
    struct write_gather *g = gather_of(file);
    int rc = write_held(g);
    return rc != SQLITE_OK ? rc : g->original->xSync(file, flags);
}

static int gather_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    struct write_gather *g = gather_of(file);
    int rc = write_held(g);
    return rc != SQLITE_OK ? rc : g->original->xTruncate(file, size);
}

static int gather_size(sqlite3_file *file, sqlite3_int64 *out)
{
    struct write_gather *g = gather_of(file);
    int rc = write_held(g);
    return rc != SQLITE_OK ? rc : g->original->xFileSize(file, out);
}

static int checkpoint_write(sqlite3_file *file, const void *data, int size, sqlite3_int64 offset)
{
    struct write_gather *g = gather_of(file);
    if (g->dropped == NULL) {
        return gather_write(file, data, size, offset);
    }
    ASSERT(data == g->dropped);
    g->dropped = NULL;
    return SQLITE_OK;
}

static int checkpoint_lock(sqlite3_file *file, int first, int count, int flags)
{
    struct write_gather *g = gather_of(file);
    ASSERT(g->held.size == 0); /* no lock changes while pages are copied */
    int rc = g->original->xShmLock(file, first, count, flags);
    if (rc != SQLITE_OK) {
        detach(g); /* invariant 3 */
    }
    return rc;
}

/*
 * Writes the held bytes at the end of a checkpoint. SQLite ignores the result of SQLITE_FCNTL_CKPT_DONE, so an error is
 * kept for its next call.
 */
static int checkpoint_control(sqlite3_file *file, int operation, void *argument)
{
    struct write_gather *g = gather_of(file);
    if (operation == SQLITE_FCNTL_CKPT_DONE) {
        g->unreported = write_held(g);
        g->unreported_errno = errno;
    }
    return g->original->xFileControl(file, operation, argument);
}

/* Replaces the methods of a file of the connection. `which` is the SQLITE_FCNTL_ code that returns this file. */
static void attach(struct write_gather *g, sqlite3 *handle, int which)
{
    ASSERT(g->file == NULL);
    sqlite3_file *file = NULL;
    int rc = sqlite3_file_control(handle, "main", which, &file);
    if (rc != SQLITE_OK || file == NULL || file->pMethods == NULL) {
        return;
    }
    g->file = file;
    g->last_frame = false;
    g->original = file->pMethods;
    g->methods = *g->original;
    g->methods.xWrite = gather_write;
    g->methods.xRead = gather_read;
    g->methods.xSync = gather_sync;
    g->methods.xTruncate = gather_truncate;
    g->methods.xFileSize = gather_size;
    file->pMethods = &g->methods;
}

void write_gather_commit_begin(struct write_gather *g, sqlite3 *handle, bool zeros_ahead)
{
    g->zeros_ahead = zeros_ahead;
    g->commit_bytes = 0;
    attach(g, handle, SQLITE_FCNTL_JOURNAL_POINTER);
    ASSERT(g->file != NULL || g->on_frame == NULL);
    g->methods.xWrite = frame_write;
}

void write_gather_commit_end(struct write_gather *g, bool committed)
{
    ASSERT(!committed || g->held.size == 0); /* invariant 1 */
    g->held.size = 0;
    detach(g);
}

void write_gather_checkpoint_begin(struct write_gather *g, sqlite3 *handle)
{
    attach(g, handle, SQLITE_FCNTL_FILE_POINTER);
    g->methods.xWrite = checkpoint_write;
    g->methods.xShmLock = checkpoint_lock;
    g->methods.xFileControl = checkpoint_control;
}

bool write_gather_is_joining(const struct write_gather *g)
{
    return g->file != NULL;
}

void write_gather_drop(struct write_gather *g, const void *page)
{
    ASSERT(g->file != NULL && g->dropped == NULL);
    g->dropped = page;
}

int write_gather_sync(struct write_gather *g)
{
    ASSERT(g->file != NULL);
    return gather_sync(g->file, SQLITE_SYNC_NORMAL);
}

void write_gather_checkpoint_end(struct write_gather *g, int rc)
{
    ASSERT(g->held.size == 0);
    ASSERT(g->dropped == NULL);
    ASSERT(g->unreported == SQLITE_OK || (rc != SQLITE_OK && (rc & 0xff) != SQLITE_BUSY)); /* invariant 3 */
    g->unreported = SQLITE_OK;
    detach(g);
}

void write_gather_free(struct write_gather *g)
{
    buffer_free(&g->held);
}
