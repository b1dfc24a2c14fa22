/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bytes.c: owned bytes (struct bytes), borrowed bytes (struct view), a growing output (struct buffer) and a checked
 * input (struct reader). buffer_* writes every format of holdfast, on disk and between nodes, and reader_* reads it.
 * All numbers are little-endian.
 *
 * Invariants
 *  1. A buffer has size <= capacity. Its bytes move when it grows, so do not keep pointers into it.
 *  2. A reader never reads beyond its input. Once `failed` is set it stays set, and further values are zeros and empty
 *     views. So a decoder can read a whole record and check once.
 */
#include "base.h"

#include <endian.h>
#include <stdio.h>
#include <string.h>

#define BUFFER_CAPACITY_MIN 64
#define SHORT_TEXT_BYTES    256 /* buffer_vprintf formats a longer text twice */

struct view view_put(uint8_t **to, struct view from)
{
    uint8_t *at = *to;
    if (from.size > 0) {
        memcpy(at, from.data, from.size);
    }
    *to += from.size;
    return view_of(at, from.size);
}

struct view view_of_text(const char *text)
{
    return view_of(text, strlen(text));
}

struct bytes bytes_copy(struct view from)
{
    struct bytes copy = {.data = NULL, .size = from.size};
    if (from.size > 0) {
        copy.data = mem_dup(from.data, from.size);
    }
    return copy;
}

void bytes_free(struct bytes *b)
{
    mem_free(b->data);
    *b = (struct bytes){.data = NULL, .size = 0};
}

int view_compare(struct view a, struct view b)
{
    size_t common = MIN(a.size, b.size);
    int order = common > 0 ? memcmp(a.data, b.data, common) : 0;
    if (order != 0) {
        return order;
    }
    return (a.size > b.size) - (a.size < b.size);
}

size_t view_shared(struct view a, struct view b)
{
    size_t shared = 0;
    while (shared < a.size && shared < b.size && a.data[shared] == b.data[shared]) {
        shared++;
    }
    return shared;
}

bool view_equal(struct view a, struct view b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

/* ---- buffer ------------------------------------------------------------------------------------ */

uint8_t *buffer_extend(struct buffer *b, size_t size)
{
    ASSERT(size <= SIZE_MAX / 4);
    ASSERT(b->size <= SIZE_MAX / 4);
    size_t needed = b->size + size;
    if (needed > b->capacity || b->data == NULL) {
        size_t capacity = MAX(b->capacity, BUFFER_CAPACITY_MIN);
        while (capacity < needed) {
            capacity *= 2;
        }
        b->data = mem_realloc(b->data, capacity);
        b->capacity = capacity;
    }
    uint8_t *end = b->data + b->size;
    b->size = needed;
    return end;
}

void buffer_append(struct buffer *b, const void *data, size_t size)
{
    if (size == 0) {
        return;
    }
    memcpy(buffer_extend(b, size), data, size);
}

void buffer_vprintf(struct buffer *b, const char *format, va_list arguments)
{
    char text[SHORT_TEXT_BYTES];
    va_list again;
    va_copy(again, arguments);
    int length = vsnprintf(text, sizeof(text), format, arguments);
    ASSERT(length >= 0);
    if ((size_t)length < sizeof(text)) {
        buffer_append(b, text, (size_t)length);
    } else {
        size_t with_nul = (size_t)length + 1;
        (void)vsnprintf((char *)buffer_extend(b, with_nul), with_nul, format, again);
        b->size--;
    }
    va_end(again);
}

void buffer_printf(struct buffer *b, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    buffer_vprintf(b, format, arguments);
    va_end(arguments);
}

void buffer_consume(struct buffer *b, size_t size)
{
    ASSERT(size <= b->size);
    if (size == 0) {
        return;
    }
    b->size -= size;
    if (b->size > 0) {
        memmove(b->data, b->data + size, b->size);
    }
}

void buffer_free(struct buffer *b)
{
    mem_free(b->data);
    *b = (struct buffer){.data = NULL, .size = 0, .capacity = 0};
}

void buffer_prefix_end(struct buffer *b, struct view prefix)
{
    while (prefix.size > 0 && prefix.data[prefix.size - 1] == UINT8_MAX) {
        prefix.size--;
    }
    if (prefix.size == 0) {
        buffer_u8(b, 0);
        return;
    }
    buffer_append(b, prefix.data, prefix.size);
    b->data[b->size - 1]++;
}

void buffer_key_after(struct buffer *b, struct view key)
{
    b->size = 0;
    buffer_append(b, key.data, key.size);
    buffer_u8(b, 0);
}

void buffer_u8(struct buffer *b, uint8_t value)
{
    *buffer_extend(b, 1) = value;
}

void buffer_u16(struct buffer *b, uint16_t value)
{
    uint16_t wire = htole16(value);
    memcpy(buffer_extend(b, sizeof(wire)), &wire, sizeof(wire));
}

void buffer_u32(struct buffer *b, uint32_t value)
{
    uint32_t wire = htole32(value);
    memcpy(buffer_extend(b, sizeof(wire)), &wire, sizeof(wire));
}

void buffer_u64(struct buffer *b, uint64_t value)
{
    uint64_t wire = htole64(value);
    memcpy(buffer_extend(b, sizeof(wire)), &wire, sizeof(wire));
}

void buffer_view(struct buffer *b, struct view v)
{
    ASSERT(v.size <= UINT32_MAX);
    buffer_u32(b, (uint32_t)v.size);
    buffer_append(b, v.data, v.size);
}

/* ---- reader ------------------------------------------------------------------------------------ */

/* The next `size` bytes, or NULL with `failed` set. */
static const uint8_t *reader_take(struct reader *r, size_t size)
{
    if (r->failed || r->size < size) {
        r->failed = true;
        return NULL;
    }
    const uint8_t *at = r->data;
    if (size > 0) {
        r->data += size;
        r->size -= size;
    }
    return at;
}

uint8_t reader_u8(struct reader *r)
{
    const uint8_t *at = reader_take(r, 1);
    return at == NULL ? 0 : *at;
}

uint16_t reader_u16(struct reader *r)
{
    uint16_t wire = 0;
    const uint8_t *at = reader_take(r, sizeof(wire));
    if (at != NULL) {
        memcpy(&wire, at, sizeof(wire));
    }
    return le16toh(wire);
}

uint32_t reader_u32(struct reader *r)
{
    uint32_t wire = 0;
    const uint8_t *at = reader_take(r, sizeof(wire));
    if (at != NULL) {
        memcpy(&wire, at, sizeof(wire));
    }
    return le32toh(wire);
}

uint64_t reader_u64(struct reader *r)
{
    uint64_t wire = 0;
    const uint8_t *at = reader_take(r, sizeof(wire));
    if (at != NULL) {
        memcpy(&wire, at, sizeof(wire));
    }
    return le64toh(wire);
}

struct view reader_view(struct reader *r)
{
    uint32_t size = reader_u32(r);
    const uint8_t *at = reader_take(r, size);
    if (r->failed) {
        return view_of(NULL, 0);
    }
    return view_of(at, size);
}
