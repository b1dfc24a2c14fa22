/* SPDX-License-Identifier: Apache-2.0 */
/* sizes.c: see sizes.h. */
#include "sizes.h"

void folder_size_encode(const struct folder_size *size, struct buffer *out)
{
    buffer_view(out, size->name);
    buffer_u8(out, size->folder);
    buffer_u64(out, size->keys);
    buffer_u64(out, size->live_bytes);
    buffer_u64(out, size->history_rows);
    buffer_u64(out, size->history_bytes);
}

bool folder_size_decode(struct reader *in, struct folder_size *out)
{
    out->name = reader_view(in);
    out->folder = reader_u8(in) != 0;
    out->keys = reader_u64(in);
    out->live_bytes = reader_u64(in);
    out->history_rows = reader_u64(in);
    out->history_bytes = reader_u64(in);
    return !in->failed;
}
