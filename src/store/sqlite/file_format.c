/* SPDX-License-Identifier: Apache-2.0 */
/* file_format.c: see file_format.h. */
#include "file_format.h"

#include "btree_page.h"

#include <string.h>

/* Offsets in the header (section 1.3). */
enum {
    PAGE_SIZE_AT = 16,
    RESERVED_AT = 20,
    PAGE_COUNT_AT = 28,
    FIRST_TRUNK_AT = 32,
    LAST_ROOT_AT = 52,
    ENCODING_AT = 56,
    USER_VERSION_AT = 60,
    APPLICATION_ID_AT = 68,
};
enum { ENCODING_UTF16_LE = 2, ENCODING_UTF16_BE = 3, PAGE_BYTES_MAX = 65536 };

bool file_header_has_magic(struct view start)
{
    return start.size >= sizeof(FILE_HEADER_MAGIC) &&
           memcmp(start.data, FILE_HEADER_MAGIC, sizeof(FILE_HEADER_MAGIC)) == 0;
}

struct file_header file_header_read(const uint8_t bytes[FILE_HEADER_BYTES])
{
    uint32_t page_size = btree_number(bytes + PAGE_SIZE_AT, 2), encoding = btree_number(bytes + ENCODING_AT, 4);
    return (struct file_header){
        .page_bytes = page_size == 1 ? PAGE_BYTES_MAX : page_size,
        .page_count = btree_number(bytes + PAGE_COUNT_AT, 4),
        .reserved_bytes = bytes[RESERVED_AT],
        .application_id = btree_number(bytes + APPLICATION_ID_AT, 4),
        .user_version = btree_number(bytes + USER_VERSION_AT, 4),
        .uses_wal = bytes[BTREE_VERSIONS_AT] == BTREE_VERSION_WAL,
        .is_read_only = bytes[BTREE_VERSIONS_AT] > BTREE_VERSION_WAL,
        .is_utf16 = encoding == ENCODING_UTF16_LE || encoding == ENCODING_UTF16_BE,
        .first_trunk = btree_number(bytes + FIRST_TRUNK_AT, 4),
        .last_root = btree_number(bytes + LAST_ROOT_AT, 4),
    };
}
