/* SPDX-License-Identifier: Apache-2.0 */
/* kv_tails.c: see kv_tails.h. */
#include "kv_tails.h"

#include "store/sqlite/db.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define PAGE_BYTES ((size_t)DB_PAGE_BYTES)
#define ROOM_MIN   (PAGE_BYTES / 4) /* less is not worth the second search that a read of the value needs */
#else                               /* the simulator: short values get tails */
#define PAGE_BYTES ((size_t)256)
#define ROOM_MIN   ((size_t)8)
#endif
#define TAIL_BYTES_MAX (PAGE_BYTES / 3 - 20) /* longer tails would leave gaps in their own pages */

/* These numbers are from SQLite's file format, for a leaf page of a table. */
#define LEAF_BYTES      (PAGE_BYTES - 8)
#define LOCAL_BYTES_MAX (PAGE_BYTES - 35)
#define LOCAL_BYTES_MIN ((PAGE_BYTES - 12) * 32 / 255 - 23)
#define OVERFLOW_BYTES  (PAGE_BYTES - 4)
#define CELL_BYTES      18 /* at most, besides the record: pointer, size, row id and first overflow page */
#define RECORD_BYTES    19 /* about: the types of the columns, and the checksum */

static size_t number_bytes(uint64_t n)
{
    size_t bytes = n < 2 ? 0 : (size_t)(64 - __builtin_clzll(n)) / 8 + 1;
    if (bytes <= 4) {
        return bytes;
    }
    return bytes <= 6 ? 6 : 8; /* SQLite has no integers of 5 or 7 bytes */
}

/* The part of the row that stays in the leaf. The rest fills overflow pages. */
static size_t local_bytes(const struct kv_history *row)
{
    size_t bytes = RECORD_BYTES + row->key.size + row->value.size + number_bytes((uint64_t)row->create_revision) +
                   number_bytes((uint64_t)row->version) + number_bytes((uint64_t)row->lease) +
                   number_bytes(row->previous_change) + number_bytes(row->jump_change);
    size_t local = bytes <= LOCAL_BYTES_MAX ? bytes : LOCAL_BYTES_MIN + (bytes - LOCAL_BYTES_MIN) % OVERFLOW_BYTES;
    return local <= LOCAL_BYTES_MAX ? local : LOCAL_BYTES_MIN;
}

size_t kv_tails_cut(size_t *room, const struct kv_history *row)
{
    size_t bytes = CELL_BYTES + local_bytes(row);
    if (bytes <= *room) {
        *room -= bytes;
        return 0;
    }
    size_t tail = bytes - *room;
    bool cuts = *room >= ROOM_MIN && tail <= TAIL_BYTES_MAX && tail < row->value.size;
    *room = cuts ? 0 : LEAF_BYTES - bytes;
    return cuts ? tail : 0;
}
