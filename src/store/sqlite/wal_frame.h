/* SPDX-License-Identifier: Apache-2.0 */
/* wal_frame.h: the layout of a write-ahead log: a header, then frames (sqlite.org/fileformat2.html, section 4.1). */
#ifndef HOLDFAST_STORE_WAL_FRAME_H
#define HOLDFAST_STORE_WAL_FRAME_H

#include "db.h"

#include <endian.h>
#include <string.h>

#define WAL_HEADER_BYTES       32
#define WAL_FRAME_HEADER_BYTES 24
#define WAL_FRAME_BYTES        (WAL_FRAME_HEADER_BYTES + DB_PAGE_BYTES)

static inline struct db_page_write wal_frame_read(const uint8_t header[WAL_FRAME_HEADER_BYTES])
{
    uint32_t words[2];
    memcpy(words, header, sizeof(words));
    return (struct db_page_write){.page = be32toh(words[0]), .page_count = be32toh(words[1])};
}

#endif
