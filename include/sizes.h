/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sizes.h: QUERY_SIZES, which counts the keys with a prefix and their history, by folder.
 *
 * One query counts a limited number of rows in the group that serves its first key. It takes the keys in their order,
 * and the versions of each from the newest to the oldest. So a position is a key and a change, and means the same in
 * every group and replica. No row is counted twice, even if the keys move between two queries.
 *
 *   key, next_change   the position; next_change 0: the newest version
 *   prefix_size        so many bytes of `key` are the prefix
 *   range_end          the end of the prefix
 *   body               the separator
 *
 * The answer's message has the next position (buffer_view; empty: none), and then the sizes. That position is a change
 * u64, and the key without the prefix.
 */
#ifndef HOLDFAST_SIZES_H
#define HOLDFAST_SIZES_H

#include "base.h"

/* As the message Size in holdfast.proto. */
struct folder_size {
    struct view name;
    bool folder;
    uint64_t keys, live_bytes, history_rows, history_bytes;
};

void folder_size_encode(const struct folder_size *size, struct buffer *out);
/* Borrows the name. False: there is no further size. */
bool folder_size_decode(struct reader *in, struct folder_size *out);

#endif
