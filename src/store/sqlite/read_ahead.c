/* SPDX-License-Identifier: Apache-2.0 */
/* read_ahead.c: see read_ahead.h. */
#include "read_ahead.h"

#include <string.h>

#define GAP_BYTES_MAX (20 << 10) /* within a series: the headers of frames, and a few frames of other tables */

static bool holds(const struct read_ahead *r, int size, sqlite3_int64 offset)
{
    return offset >= r->offset && offset + size <= r->offset + (sqlite3_int64)r->held.size;
}

/* Holds nothing afterwards if the read fails, for example at the end of the file. */
static void fetch(struct read_ahead *r, size_t size, sqlite3_int64 offset)
{
    r->held.size = 0;
    r->offset = offset;
    if (r->file->pMethods->xRead(r->file, buffer_extend(&r->held, size), (int)size, offset) != SQLITE_OK) {
        r->held.size = 0;
        r->series_start = offset;
    }
}

int read_ahead_read(struct read_ahead *r, void *out, int size, sqlite3_int64 offset)
{
    if (r->series_end == 0 || offset < r->series_end || offset > r->series_end + GAP_BYTES_MAX) {
        r->series_start = offset;
    }
    size_t series_bytes = (size_t)(offset - r->series_start);
    r->series_end = offset + size;
    if (!holds(r, size, offset) && series_bytes > 2 * (size_t)size) {
        fetch(r, MIN(series_bytes, READ_AHEAD_BYTES_MAX), offset);
    }
    if (!holds(r, size, offset)) {
        return r->file->pMethods->xRead(r->file, out, size, offset);
    }
    memcpy(out, r->held.data + (offset - r->offset), (size_t)size);
    return SQLITE_OK;
}

void read_ahead_begin(struct read_ahead *r, sqlite3_file *wal)
{
    ASSERT(r->file == NULL);
    ASSERT(r->held.size == 0); /* invariant 1 */
    r->file = wal;
    r->series_end = 0;
}

void read_ahead_end(struct read_ahead *r)
{
    r->file = NULL;
    r->held.size = 0;
}

void read_ahead_free(struct read_ahead *r)
{
    read_ahead_end(r);
    buffer_free(&r->held);
}
