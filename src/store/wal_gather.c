/* SPDX-License-Identifier: Apache-2.0 */
/* wal_gather.c: see wal_gather.h. */
#include "wal_gather.h"

#include <string.h>

#define FRAME_HEADER_BYTES 24
#define FRAME_COMMIT_AT    4 /* four bytes: the pages of the database in a commit frame, 0 in all others */

static struct wal_gather *gather_of(const sqlite3_file *file)
{
    union {
        const sqlite3_io_methods *methods;
        struct wal_gather *gather;
    } pointer = {.methods = file->pMethods};
    return pointer.gather;
}

static int write_held(struct wal_gather *g)
{
    size_t size = g->held.size;
    g->held.size = 0;
    return size == 0 ? SQLITE_OK : g->original->xWrite(g->file, g->held.data, (int)size, g->offset);
}

static void detach(struct wal_gather *g)
{
    if (g->file != NULL) {
        g->file->pMethods = g->original;
        g->file = NULL;
    }
}

static int gather_write(sqlite3_file *file, const void *data, int size, sqlite3_int64 offset)
{
    struct wal_gather *g = gather_of(file);
    if (offset != g->offset + (sqlite3_int64)g->held.size || g->held.size + (size_t)size > WAL_GATHER_BYTES_MAX) {
        int rc = write_held(g);
        if (rc != SQLITE_OK) {
            return rc;
        }
        g->offset = offset;
    }
    if (offset == 0) { /* the header of the WAL: a sync follows, which must not be the call that finds the disk full */
        return g->original->xWrite(file, data, size, offset);
    }
    buffer_append(&g->held, data, (size_t)size);
    if (g->last_frame) {
        int rc = write_held(g);
        detach(g);
        return rc;
    }
    g->last_frame = size == FRAME_HEADER_BYTES && memcmp((const uint8_t *)data + FRAME_COMMIT_AT, "\0\0\0", 4) != 0;
    return SQLITE_OK;
}

static int gather_read(sqlite3_file *file, void *out, int size, sqlite3_int64 offset)
{
    struct wal_gather *g = gather_of(file);
    int rc = write_held(g);
    return rc != SQLITE_OK ? rc : g->original->xRead(file, out, size, offset);
}

static int gather_sync(sqlite3_file *file, int flags)
{
    struct wal_gather *g = gather_of(file);
    int rc = write_held(g);
    return rc != SQLITE_OK ? rc : g->original->xSync(file, flags);
}

static int gather_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    struct wal_gather *g = gather_of(file);
    int rc = write_held(g);
    return rc != SQLITE_OK ? rc : g->original->xTruncate(file, size);
}

static int gather_size(sqlite3_file *file, sqlite3_int64 *out)
{
    struct wal_gather *g = gather_of(file);
    int rc = write_held(g);
    return rc != SQLITE_OK ? rc : g->original->xFileSize(file, out);
}

void wal_gather_begin(struct wal_gather *g, sqlite3 *handle)
{
    ASSERT(g->file == NULL);
    sqlite3_file *file = NULL;
    int rc = sqlite3_file_control(handle, "main", SQLITE_FCNTL_JOURNAL_POINTER, &file);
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

void wal_gather_end(struct wal_gather *g, bool committed)
{
    ASSERT(!committed || g->held.size == 0); /* invariant 1 */
    g->held.size = 0;
    detach(g);
}

void wal_gather_free(struct wal_gather *g)
{
    buffer_free(&g->held);
}
