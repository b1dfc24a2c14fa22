/* SPDX-License-Identifier: Apache-2.0 */
/*
 * proto.h: protobuf's wire format in a few inline functions. The frequent messages (put, range and their answers) are
 * read in place and written directly into the answer's frame. All other messages use protobuf-c. Tests compare the two.
 *
 * Invariants
 *  1. A reader never passes its end, even if the bytes are malformed. After a failure it returns no more fields.
 *  2. Zero values are not written (proto3). A *_size function returns exactly what *_put writes.
 */
#ifndef HOLDFAST_API_PROTO_H
#define HOLDFAST_API_PROTO_H

#include "base.h"

#include <string.h>

enum proto_wire { PROTO_VARINT = 0, PROTO_FIXED64 = 1, PROTO_BYTES = 2, PROTO_FIXED32 = 5 };

/* ---- writing; field numbers below 16 only, so that a tag is one byte ----------------------------- */

static inline size_t proto_varint_size(uint64_t value)
{
    /* floor(log2 / 7) + 1 without a division; the tests try every length */
    unsigned log2 = 63u - (unsigned)__builtin_clzll(value | 1);
    return (log2 * 9 + 73) >> 6;
}

static inline uint8_t *proto_varint_put(uint8_t *out, uint64_t value)
{
    while (value >= 0x80) {
        *out++ = (uint8_t)(value | 0x80);
        value >>= 7;
    }
    *out++ = (uint8_t)value;
    return out;
}

static inline size_t proto_uint_size(uint64_t value)
{
    return value == 0 ? 0 : 1 + proto_varint_size(value);
}

static inline uint8_t *proto_uint_put(uint8_t *out, unsigned field, uint64_t value)
{
    if (value == 0) {
        return out;
    }
    *out++ = (uint8_t)(field << 3 | PROTO_VARINT);
    return proto_varint_put(out, value);
}

/* The size of a field whose content has `size` bytes, with its tag and length. Also used for empty embedded
 * messages. */
static inline size_t proto_embedded_size(size_t size)
{
    return 1 + proto_varint_size(size) + size;
}

static inline uint8_t *proto_embedded_put(uint8_t *out, unsigned field, size_t size)
{
    *out++ = (uint8_t)(field << 3 | PROTO_BYTES);
    return proto_varint_put(out, size);
}

static inline size_t proto_bytes_size(struct view value)
{
    return value.size == 0 ? 0 : proto_embedded_size(value.size);
}

static inline uint8_t *proto_bytes_put(uint8_t *out, unsigned field, struct view value)
{
    if (value.size == 0) {
        return out;
    }
    out = proto_embedded_put(out, field, value.size);
    memcpy(out, value.data, value.size);
    return out + value.size;
}

/* Appends a text, bytes or an embedded message, also an empty one. */
void proto_append(struct buffer *out, unsigned field, struct view content);

/* ---- reading -------------------------------------------------------------------------------------- */

struct proto_reader {
    const uint8_t *at, *end;
    bool failed;
    /* of the field read last */
    uint32_t field;
    enum proto_wire wire;
    uint64_t number;   /* PROTO_VARINT */
    struct view bytes; /* PROTO_BYTES */
};

static inline struct proto_reader proto_reader_of(struct view in)
{
    static const uint8_t nothing[1];
    const uint8_t *at = in.size > 0 ? in.data : nothing;
    return (struct proto_reader){.at = at, .end = at + in.size};
}

/* Read the next field and its value, also an unknown one. Groups are skipped. False at the end, or on malformed bytes
 * (`failed`). */
bool proto_next(struct proto_reader *r);

/* Read the next number of a packed field. The reader is one of that field's bytes (proto_reader_of). False at the end,
 * or on malformed bytes (`failed`). */
bool proto_packed_next(struct proto_reader *elements, uint64_t *out);

/* The value of the field read last. If that has another wire type, the reader fails. */
static inline uint64_t proto_number(struct proto_reader *r)
{
    if (r->wire != PROTO_VARINT) {
        r->failed = true;
        return 0;
    }
    return r->number;
}

static inline struct view proto_bytes(struct proto_reader *r)
{
    if (r->wire != PROTO_BYTES) {
        r->failed = true;
        return (struct view){0};
    }
    return r->bytes;
}

#endif
