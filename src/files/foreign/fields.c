/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fields.c: see fields.h. It does not use protobuf-c, which would allocate memory for each field of a hostile message.
 */
#include "fields.h"

#include "api/rpc/proto.h"
#include "base/go_quote.h"

#include <stdio.h>

bool fields_read(struct view message, const char *types, struct fields *out)
{
    struct proto_reader r = proto_reader_of(message);
    size_t count = strlen(types);
    ASSERT(count <= FIELDS_MAX);
    *out = (struct fields){0};
    while (proto_next(&r)) {
        if (r.field == 0 || r.field > count) {
            continue;
        }
        if (types[r.field - 1] == 'n') {
            out->numbers[r.field] = (int64_t)proto_number(&r);
        } else {
            out->bytes[r.field] = proto_bytes(&r);
        }
    }
    return !r.failed;
}

struct shown fields_show(struct view bytes)
{
    struct shown out;
    struct buffer quoted = {0};
    go_quote(view_of(bytes.data, MIN(bytes.size, SHOWN_BYTES_MAX)), &quoted);
    (void)snprintf(out.text, sizeof(out.text), "%.*s%s", (int)quoted.size, (const char *)quoted.data,
                   bytes.size > SHOWN_BYTES_MAX ? "..." : "");
    buffer_free(&quoted);
    return out;
}
