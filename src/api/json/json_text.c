/* SPDX-License-Identifier: Apache-2.0 */
/*
 * json_text.c: see json_text.h. RFC 8259.
 */
#include "json_text.h"

#include "base/go_quote.h"
#include "text.h"

#include <stdio.h>
#include <string.h>

/* ---- writing ---------------------------------------------------------------------------------------- */

void json_write_raw(struct buffer *out, const char *text)
{
    buffer_append(out, text, strlen(text));
}

void json_write_u64(struct buffer *out, uint64_t number)
{
    uint8_t text[20];
    size_t at = sizeof text;
    do {
        text[--at] = (uint8_t)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    buffer_append(out, text + at, sizeof text - at);
}

void json_write_i64(struct buffer *out, int64_t number)
{
    if (number < 0) {
        buffer_u8(out, '-');
        json_write_u64(out, 0 - (uint64_t)number);
    } else {
        json_write_u64(out, (uint64_t)number);
    }
}

/* Whether the character needs no escape. character: the bytes of `code`. Operators read such JSON, for example the
 * audit log, in a terminal, so it must have no control characters. */
static bool is_plain(uint32_t code, struct view character)
{
    if (code >= 0x7f) {
        return !go_quote_is_needed(character);
    }
    return code >= 0x20 && code != '"' && code != '\\' && code != '<' && code != '>' && code != '&';
}

static void write_escape(struct buffer *out, uint32_t code)
{
    char text[8];
    const char *names = "\"\"\\\\\bb\ff\nn\rr\tt";
    const char *name = names;
    while (*name != 0 && (uint32_t)(uint8_t)name[0] != code) {
        name += 2;
    }
    if (*name != 0) {
        buffer_u8(out, '\\');
        buffer_u8(out, (uint8_t)name[1]);
        return;
    }
    int size = snprintf(text, sizeof text, "\\u%04x", (unsigned)code);
    ASSERT(size == 6);
    buffer_append(out, text, 6);
}

void json_write_string(struct buffer *out, struct view text)
{
    buffer_u8(out, '"');
    struct view plain = view_of(text.data, 0); /* the part that needs no escapes, written in one piece */
    while (text.size > 0) {
        uint32_t code = 0;
        size_t size = utf8_next(text, &code);
        if (size > 0 && is_plain(code, view_of(text.data, size))) {
            plain.size += size;
        } else {
            if (plain.size > 0) {
                buffer_append(out, plain.data, plain.size);
            }
            if (size == 0) {
                buffer_append(out, "\xef\xbf\xbd", 3);
                size = 1;
            } else {
                write_escape(out, code);
            }
            plain = view_of(text.data + size, 0);
        }
        text.data += size;
        text.size -= size;
    }
    if (plain.size > 0) {
        buffer_append(out, plain.data, plain.size);
    }
    buffer_u8(out, '"');
}

/* ---- a stream of objects ---------------------------------------------------------------------------- */

bool json_stream_is_partial(const struct json_stream *s)
{
    return s->depth > 0;
}

void json_stream_free(struct json_stream *s)
{
    buffer_free(&s->object);
}

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\n' || byte == '\r';
}

/* Some editors put a byte-order mark at the start of a text. It may arrive in pieces. */
static bool take_mark(struct json_stream *s, uint8_t byte)
{
    static const uint8_t mark[JSON_MARK_BYTES] = {0xef, 0xbb, 0xbf};
    if (s->mark_bytes < JSON_MARK_BYTES && byte == mark[s->mark_bytes]) {
        s->mark_bytes++;
        return true;
    }
    return false;
}

enum json_read json_stream_next(struct json_stream *s, struct view *in, struct view *object)
{
    if (s->complete) {
        s->complete = false;
        buffer_free(&s->object);
    }
    while (s->depth == 0 && in->size > 0 && (is_blank(in->data[0]) || take_mark(s, in->data[0]))) {
        in->data++;
        in->size--;
    }
    if (in->size == 0) {
        return JSON_READ_MORE;
    }
    if (s->depth == 0 && in->data[0] != '{') {
        return JSON_READ_BAD;
    }
    s->mark_bytes = JSON_MARK_BYTES; /* a mark may come only at the very start */
    size_t used = 0;
    bool ended = false;
    while (used < in->size && !ended) {
        uint8_t byte = in->data[used++];
        if (s->in_string) {
            s->in_string = s->escaped || byte != '"';
            s->escaped = !s->escaped && byte == '\\';
        } else if (byte == '"') {
            s->in_string = true;
        } else if (byte == '{' || byte == '[') {
            if (++s->depth > JSON_DEPTH_MAX) {
                return JSON_READ_TOO_DEEP;
            }
        } else if (byte == '}' || byte == ']') {
            ended = --s->depth == 0;
        }
    }
    if (s->object.size + used > s->size_max) {
        return JSON_READ_TOO_LARGE;
    }
    struct view piece = view_of(in->data, used);
    in->data += used;
    in->size -= used;
    if (ended && s->object.size == 0) { /* the whole object is in this piece, so nothing is copied */
        *object = piece;
        return JSON_READ_OBJECT;
    }
    buffer_append(&s->object, piece.data, piece.size);
    if (!ended) {
        return JSON_READ_MORE;
    }
    s->complete = true;
    *object = view_of(s->object.data, s->object.size);
    return JSON_READ_OBJECT;
}
