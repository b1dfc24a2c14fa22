/* SPDX-License-Identifier: Apache-2.0 */
/* log_record.c: see log_record.h. */
#include "log_record.h"

#include "command.h"

#include <endian.h>

static uint32_t checksum_of(uint32_t group, const struct entry *e)
{
    const uint64_t words[] = {htole64(group),
                              htole64(e->index),
                              htole64(e->term),
                              htole64((uint64_t)e->type),
                              htole64(e->origin),
                              htole64(e->request_id),
                              htole64(checksum64(e->data))};
    return checksum32(view_of(words, sizeof(words)));
}

struct log_record log_record_of(uint32_t group, const struct entry *e)
{
    uint8_t op = 0;
    uint32_t key_size = 0;
    if (e->type == ENTRY_COMMAND) {
        command_peek(e->data, &op, &key_size);
    }
    return (struct log_record){.fields = {log_row_id(group, e->index), e->term, (uint64_t)e->type, e->origin,
                                          e->request_id, op, key_size, checksum_of(group, e), e->data.size},
                               .data = e->data};
}

bool log_record_entry(const struct log_record *r, struct entry *out)
{
    const uint64_t *f = r->fields;
    *out = (struct entry){.index = log_row_index(f[LOG_FIELD_ID]),
                          .term = f[LOG_FIELD_TERM],
                          .type = (enum entry_type)f[LOG_FIELD_TYPE],
                          .origin = f[LOG_FIELD_ORIGIN],
                          .request_id = f[LOG_FIELD_REQUEST_ID],
                          .data = r->data};
    return f[LOG_FIELD_TYPE] <= ENTRY_TYPE_LAST && f[LOG_FIELD_CRC] == checksum_of(log_row_group(f[LOG_FIELD_ID]), out);
}

/* Writes the digits by hand, from the last byte to the first. snprintf would take longer than all other work for a
 * small entry. */
struct view log_record_write_header(const struct log_record *r, uint8_t room[LOG_HEADER_BYTES_MAX])
{
    ASSERT(r->fields[LOG_FIELD_SIZE] == r->data.size);
    ASSERT(r->data.size <= INT32_MAX); /* log_record_read_header refuses more */
    size_t at = LOG_HEADER_BYTES_MAX;
    room[--at] = ']';
    for (size_t i = LOG_FIELD_COUNT; i-- > 0;) {
        bool negative = r->fields[i] > INT64_MAX;
        uint64_t rest = negative ? 0 - r->fields[i] : r->fields[i];
        do {
            room[--at] = (uint8_t)('0' + rest % 10);
            rest /= 10;
        } while (rest > 0);
        if (negative) {
            room[--at] = '-';
        }
        room[--at] = i > 0 ? ',' : '[';
    }
    room[--at] = LOG_RECORD_VALID;
    return view_of(room + at, LOG_HEADER_BYTES_MAX - at);
}

/* Steps over the byte at *at, if it is this one. */
static bool skips(struct view bytes, size_t *at, uint8_t byte)
{
    bool there = *at < bytes.size && bytes.data[*at] == byte;
    *at += there;
    return there;
}

size_t log_record_read_header(struct view bytes, struct log_record *out)
{
    size_t at = 0;
    *out = (struct log_record){.erased = skips(bytes, &at, LOG_RECORD_ERASED)};
    if (!out->erased && !skips(bytes, &at, LOG_RECORD_VALID)) {
        return 0;
    }
    for (size_t i = 0; i < LOG_FIELD_COUNT; i++) {
        if (!skips(bytes, &at, i > 0 ? ',' : '[')) {
            return 0;
        }
        bool negative = skips(bytes, &at, '-');
        uint64_t number = 0;
        for (; at < bytes.size && bytes.data[at] >= '0' && bytes.data[at] <= '9'; at++) {
            number = number * 10 + (uint64_t)(bytes.data[at] - '0');
        }
        out->fields[i] = negative ? 0 - number : number;
    }
    return skips(bytes, &at, ']') && out->fields[LOG_FIELD_SIZE] <= INT32_MAX ? at : 0;
}
