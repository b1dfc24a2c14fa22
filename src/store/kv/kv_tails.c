/* SPDX-License-Identifier: Apache-2.0 */
/* kv_tails.c: see kv_tails.h. */
#include "kv_tails.h"

#include "store/sqlite/file_format.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define PAGE_BYTES ((size_t)DB_PAGE_BYTES)
#define ROOM_MIN   (PAGE_BYTES / 4) /* less is not worth the second search that a read of the value needs */
#else                               /* the simulator: short values get tails */
#define PAGE_BYTES ((size_t)256)
#define ROOM_MIN   ((size_t)8)
#endif
#define TAIL_BYTES_MAX (PAGE_BYTES / 3 - 20) /* longer tails would leave gaps in their own pages */
#define RECORD_BYTES   19                    /* about: the types of the columns, and the checksum */

static size_t record_bytes(const struct kv_history *row)
{
    return RECORD_BYTES + row->key.size + row->value.size + row_integer_bytes((uint64_t)row->create_revision) +
           row_integer_bytes((uint64_t)row->version) + row_integer_bytes((uint64_t)row->lease) +
           row_integer_bytes(row->previous_change) + row_integer_bytes(row->jump_change);
}

size_t kv_tails_cut(size_t *room, const struct kv_history *row)
{
    size_t bytes = ROW_CELL_BYTES + row_local_bytes(PAGE_BYTES, false, record_bytes(row));
    if (bytes <= *room) {
        *room -= bytes;
        return 0;
    }
    size_t tail = bytes - *room;
    bool cuts = *room >= ROOM_MIN && tail <= TAIL_BYTES_MAX && tail < row->value.size;
    *room = cuts ? 0 : row_leaf_bytes(PAGE_BYTES) - bytes;
    return cuts ? tail : 0;
}
