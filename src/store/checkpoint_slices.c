/* SPDX-License-Identifier: Apache-2.0 */
/* checkpoint_slices.c: see checkpoint_slices.h. */
#include "checkpoint_slices.h"

#include "db.h"

#include <limits.h>
#include <string.h>

#define FIRST_PAGE_AT (DB_WAL_HEADER_BYTES + DB_WAL_FRAME_BYTES - DB_PAGE_BYTES) /* the offset in the WAL */

static struct checkpoint_slices *slices_of(const sqlite3_file *file)
{
    union {
        const sqlite3_io_methods *methods;
        struct checkpoint_slices *slices;
    } pointer = {.methods = file->pMethods};
    return pointer.slices;
}

static bool is_copied(const struct checkpoint_slices *s, size_t frame)
{
    return frame / CHAR_BIT < s->copied.size && (s->copied.data[frame / CHAR_BIT] >> frame % CHAR_BIT & 1) != 0;
}

static void set_copied(struct checkpoint_slices *s, size_t frame)
{
    while (s->copied.size <= frame / CHAR_BIT) {
        buffer_u8(&s->copied, 0);
    }
    s->copied.data[frame / CHAR_BIT] |= (uint8_t)(1U << frame % CHAR_BIT);
}

/* The replaced methods may be those of read_ahead.c, which finds its state by the file's pointer to them. */
static int read_original(struct checkpoint_slices *s, void *out, int size, sqlite3_int64 offset)
{
    s->file->pMethods = s->original;
    int rc = s->original->xRead(s->file, out, size, offset);
    s->file->pMethods = &s->methods;
    return rc;
}

/* Invariant 2. SQLite holds the write lock by now, so the WAL cannot restart during this slice. */
static int compare_header(struct checkpoint_slices *s)
{
    uint8_t header[sizeof(s->header)];
    int rc = read_original(s, header, sizeof(header), 0);
    if (rc == SQLITE_OK && memcmp(header, s->header, sizeof(header)) != 0) {
        memcpy(s->header, header, sizeof(header));
        s->copied.size = 0;
    }
    s->header_compared = true;
    return rc;
}

static int read_in_slice(sqlite3_file *file, void *out, int size, sqlite3_int64 offset)
{
    struct checkpoint_slices *s = slices_of(file);
    bool is_page = size == DB_PAGE_BYTES && offset % DB_WAL_FRAME_BYTES == FIRST_PAGE_AT;
    if (!is_page || !write_gather_is_joining(s->gather)) {
        return read_original(s, out, size, offset);
    }
    int rc = s->header_compared ? SQLITE_OK : compare_header(s);
    if (rc != SQLITE_OK) {
        return rc;
    }
    size_t frame = (size_t)(offset / DB_WAL_FRAME_BYTES);
    if (is_copied(s, frame)) {
        write_gather_drop(s->gather, out); /* invariant 3 */
        return SQLITE_OK;
    }
    if (s->pages_left == 0) {
        return CHECKPOINT_SLICE_FULL;
    }
    s->pages_left--;
    set_copied(s, frame);
    return read_original(s, out, size, offset);
}

void checkpoint_slices_begin(struct checkpoint_slices *s, sqlite3_file *wal, struct write_gather *gather,
                             uint64_t pages_max)
{
    ASSERT(s->file == NULL);
    ASSERT(pages_max > 0);
    if (wal == NULL) {
        return;
    }
    s->file = wal;
    s->gather = gather;
    s->header_compared = false;
    s->pages_left = pages_max;
    s->original = wal->pMethods;
    s->methods = *s->original;
    s->methods.xRead = read_in_slice;
    wal->pMethods = &s->methods;
}

void checkpoint_slices_end(struct checkpoint_slices *s)
{
    if (s->file != NULL) {
        s->file->pMethods = s->original;
        s->file = NULL;
    }
}

bool checkpoint_slices_begun(const struct checkpoint_slices *s)
{
    return s->copied.size > 0;
}

void checkpoint_slices_forget(struct checkpoint_slices *s)
{
    ASSERT(s->file == NULL);
    buffer_free(&s->copied);
}
