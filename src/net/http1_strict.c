/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http1_strict.c: see http1_strict.h. Sections are those of RFC 9112.
 */
#include "http1_strict.h"

#include "text.h"

#define CHUNK_SIZE_MAX (UINT64_MAX >> 8) /* one more digit still fits */

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t';
}

/* May this byte be inside a line? The caller has handled line ends. */
static bool is_text(uint8_t byte)
{
    return byte == '\t' || (byte >= 0x20 && byte != 0x7f);
}

static void begin_request(struct http1_strict *s)
{
    *s = (struct http1_strict){.place = HTTP1_AT_START};
}

static void begin_chunk(struct http1_strict *s)
{
    s->place = HTTP1_AT_CHUNK_SIZE;
    s->left = 0;
    s->line_size = 0;
}

/* The line feed of a line end. False: a line end is not allowed here. */
static bool end_line(struct http1_strict *s)
{
    switch (s->place) {
    case HTTP1_AT_START:
        return true;
    case HTTP1_AT_REQUEST_LINE:
        s->place = HTTP1_AT_FIELD;
        return s->spaces == 2; /* method, target, version */
    case HTTP1_AT_VALUE:
        s->place = HTTP1_AT_FIELD;
        return true;
    case HTTP1_AT_FIELD: /* the line is empty */
        if (s->in_trailers) {
            begin_request(s);
        } else {
            s->place = HTTP1_AT_HEADER_END;
        }
        return true;
    case HTTP1_AT_CHUNK_SIZE:
    case HTTP1_AT_CHUNK_EXTENSION:
        if (s->line_size == 0) {
            return false; /* the size is missing */
        }
        s->line_size = 0;
        s->in_trailers = s->left == 0;
        s->place = s->in_trailers ? HTTP1_AT_FIELD : HTTP1_AT_CHUNK_DATA;
        return true;
    case HTTP1_AT_CHUNK_END:
        begin_chunk(s);
        return true;
    case HTTP1_AT_NAME:
    case HTTP1_AT_BODY:
    case HTTP1_AT_CHUNK_BLANK:
    case HTTP1_AT_CHUNK_DATA:
    case HTTP1_AT_HEADER_END:
        break;
    }
    return false;
}

static bool take_chunk_size(struct http1_strict *s, uint8_t byte)
{
    int digit = text_hex_digit(byte);
    if (digit >= 0) {
        if (s->left > CHUNK_SIZE_MAX) {
            return false;
        }
        s->left = s->left * 16 + (uint64_t)digit;
        return true;
    }
    s->place = byte == ';' ? HTTP1_AT_CHUNK_EXTENSION : HTTP1_AT_CHUNK_BLANK;
    return s->line_size > 1 && (byte == ';' || is_blank(byte));
}

/* A byte that does not end a line. */
static bool take_text(struct http1_strict *s, uint8_t byte)
{
    static const uint8_t protocol[] = "HTTP/";
    if (!is_text(byte)) {
        return false;
    }
    switch (s->place) {
    case HTTP1_AT_START:
        s->place = HTTP1_AT_REQUEST_LINE;
        return !is_blank(byte);
    case HTTP1_AT_REQUEST_LINE:
        if (s->spaces == 2 && s->line_size < sizeof protocol - 1) {
            return byte == protocol[s->line_size++]; /* llhttp also knows RTSP */
        }
        s->spaces = (uint8_t)(s->spaces + (byte == ' '));
        return byte != '\t' && s->spaces <= 2;
    case HTTP1_AT_FIELD: /* a blank here would continue the line before (§5.2) */
        s->place = HTTP1_AT_NAME;
        return !is_blank(byte) && byte != ':';
    case HTTP1_AT_NAME: /* no blank inside the name or before the colon (§5.1) */
        if (byte == ':') {
            s->place = HTTP1_AT_VALUE;
        }
        return !is_blank(byte);
    case HTTP1_AT_VALUE:
    case HTTP1_AT_CHUNK_EXTENSION:
        return true;
    case HTTP1_AT_CHUNK_SIZE:
        return take_chunk_size(s, byte);
    case HTTP1_AT_CHUNK_BLANK:
        if (byte == ';') {
            s->place = HTTP1_AT_CHUNK_EXTENSION;
        }
        return byte == ';' || is_blank(byte);
    case HTTP1_AT_BODY:
    case HTTP1_AT_CHUNK_DATA:
    case HTTP1_AT_CHUNK_END:
    case HTTP1_AT_HEADER_END:
        break;
    }
    return false;
}

/* Chunks, and the lines around them, must have CRLF line ends, and have their own limits. */
static bool in_body(const struct http1_strict *s)
{
    return s->in_trailers || s->place >= HTTP1_AT_BODY;
}

static bool take_line_byte(struct http1_strict *s, uint8_t byte)
{
    bool after_return = s->carriage_return;
    s->carriage_return = byte == '\r';
    if (byte == '\n') {
        if (!after_return) {
            s->bare_line_feed = true;
        }
        return (after_return || !in_body(s)) && end_line(s);
    }
    if (after_return || byte == '\r') {
        return !after_return;
    }
    uint32_t size_max = s->in_trailers ? HTTP1_TRAILERS_MAX : HTTP1_CHUNK_LINE_MAX;
    if (in_body(s) && ++s->line_size > size_max) {
        return false;
    }
    return take_text(s, byte);
}

/* Body bytes at the front of a piece: how many of its `size` belong to the body or chunk. */
static size_t take_data(struct http1_strict *s, size_t size)
{
    size_t now = s->left < size ? (size_t)s->left : size;
    s->left -= now;
    if (s->left == 0) {
        if (s->place == HTTP1_AT_BODY) {
            begin_request(s);
        } else {
            s->place = HTTP1_AT_CHUNK_END;
        }
    }
    return now;
}

static enum http1_bytes kind_of_next(const struct http1_strict *s, uint8_t byte)
{
    if (byte == '\n' && !s->carriage_return && !in_body(s)) {
        return HTTP1_BYTES_LINE_FEED;
    }
    if (byte >= 0x80 && s->place == HTTP1_AT_REQUEST_LINE && s->spaces == 1) {
        return HTTP1_BYTES_RAW_TARGET;
    }
    bool ends_size = s->place == HTTP1_AT_CHUNK_SIZE && (byte == ';' || is_blank(byte));
    bool after_size = s->place == HTTP1_AT_CHUNK_BLANK || s->place == HTTP1_AT_CHUNK_EXTENSION;
    return ends_size || (after_size && is_text(byte)) ? HTTP1_BYTES_EXTENSION : HTTP1_BYTES_PLAIN;
}

size_t http1_strict_take(struct http1_strict *s, struct view in, enum http1_bytes *kind)
{
    ASSERT(in.size > 0);
    *kind = kind_of_next(s, in.data[0]);
    if (*kind == HTTP1_BYTES_LINE_FEED) {
        in.size = 1;
    }
    size_t used = 0;
    bool begun = s->place != HTTP1_AT_START;
    while (used < in.size && s->place != HTTP1_AT_HEADER_END && !s->broken) {
        if (kind_of_next(s, in.data[used]) != *kind) {
            break;
        }
        if (s->place == HTTP1_AT_BODY || s->place == HTTP1_AT_CHUNK_DATA) {
            used += take_data(s, in.size - used);
        } else if (take_line_byte(s, in.data[used])) {
            used++;
        } else {
            s->broken = true;
            break;
        }
        if (begun && s->place == HTTP1_AT_START) {
            break; /* the request is complete */
        }
        begun = s->place != HTTP1_AT_START;
    }
    return used;
}

void http1_strict_body(struct http1_strict *s, uint64_t size)
{
    ASSERT(s->place == HTTP1_AT_HEADER_END);
    if (size == HTTP1_BODY_CHUNKED) {
        begin_chunk(s);
    } else if (size == 0) {
        begin_request(s);
    } else {
        s->place = HTTP1_AT_BODY;
        s->left = size;
    }
}
