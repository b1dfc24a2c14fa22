/* SPDX-License-Identifier: Apache-2.0 */
/* checkpoint_slices.c: see checkpoint_slices.h. */
#include "checkpoint_slices.h"

#include <limits.h>
#include <string.h>

#define FIRST_PAGE_AT (WAL_HEADER_BYTES + WAL_FRAME_HEADER_BYTES) /* the offset in the WAL */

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

/* Invariant 2. SQLite holds the write lock by now, so the WAL cannot restart during this slice. */
static int compare_header(struct checkpoint_slices *s)
{
    uint8_t header[sizeof(s->header)];
    int rc = s->wal->pMethods->xRead(s->wal, header, sizeof(header), 0);
    if (rc == SQLITE_OK && memcmp(header, s->header, sizeof(header)) != 0) {
        memcpy(s->header, header, sizeof(header));
        s->copied.size = 0;
    }
    s->header_compared = true;
    return rc;
}

int checkpoint_slices_on_read(struct checkpoint_slices *s, const sqlite3_file *file, const void *out, int size,
                              sqlite3_int64 offset)
{
    if (s->wal == NULL) {
        return SQLITE_OK;
    }
    if (s->disabled || s->page != NULL) {
        s->disabled = true;
        return CHECKPOINT_SLICE_ENDED;
    }
    if (file != s->wal || size != DB_PAGE_BYTES || offset % WAL_FRAME_BYTES != FIRST_PAGE_AT) {
        return SQLITE_OK;
    }
    int rc = s->header_compared ? SQLITE_OK : compare_header(s);
    if (rc != SQLITE_OK) {
        return rc;
    }
    s->frame = (size_t)(offset / WAL_FRAME_BYTES);
    bool skips = is_copied(s, s->frame);
    if (!skips && s->pages_left == 0) {
        return CHECKPOINT_SLICE_ENDED;
    }
    s->page = out;
    return skips ? CHECKPOINT_SLICE_SKIP : SQLITE_OK;
}

int checkpoint_slices_on_write(struct checkpoint_slices *s, const sqlite3_file *file, const void *data, int size)
{
    if (s->wal == NULL) {
        return SQLITE_OK;
    }
    if (s->disabled || data != s->page || size != DB_PAGE_BYTES || file == s->wal) {
        s->disabled = true;
        return CHECKPOINT_SLICE_ENDED;
    }
    s->page = NULL;
    if (is_copied(s, s->frame)) {
        return CHECKPOINT_SLICE_SKIP;
    }
    ASSERT(s->pages_left > 0);
    s->pages_left--;
    set_copied(s, s->frame);
    return SQLITE_OK;
}

void checkpoint_slices_on_failed_lock(struct checkpoint_slices *s)
{
    s->disabled = s->disabled || s->page != NULL; /* invariant 3 */
    if (!s->disabled) {
        checkpoint_slices_end(s);
    }
}

void checkpoint_slices_begin(struct checkpoint_slices *s, sqlite3_file *wal, uint64_t pages_max)
{
    ASSERT(s->wal == NULL);
    ASSERT(pages_max > 0);
    s->wal = s->disabled ? NULL : wal;
    s->header_compared = false;
    s->pages_left = pages_max;
}

void checkpoint_slices_end(struct checkpoint_slices *s)
{
    s->wal = NULL;
    s->page = NULL;
}

bool checkpoint_slices_begun(const struct checkpoint_slices *s)
{
    return s->copied.size > 0;
}

void checkpoint_slices_forget(struct checkpoint_slices *s)
{
    ASSERT(s->wal == NULL);
    buffer_free(&s->copied);
}
