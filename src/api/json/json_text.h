/* SPDX-License-Identifier: Apache-2.0 */
/*
 * json_text.h: JSON as text. It writes strings that are safe wherever a browser may insert them, and splits a stream of
 * bytes into JSON objects. The stream may arrive in pieces of any size.
 *
 * Not here: what an object means (json.h).
 *
 * Invariants
 *  1. At most one object of size_max bytes of a stream is kept. No object nested deeper than JSON_DEPTH_MAX is
 *     returned, so its reader may recurse.
 */
#ifndef HOLDFAST_API_JSON_TEXT_H
#define HOLDFAST_API_JSON_TEXT_H

#include "base.h"

#define JSON_DEPTH_MAX  64 /* of braces and brackets */
#define JSON_MARK_BYTES 3  /* of a byte-order mark */

/*
 * Append text as a JSON string with its quotes. Control characters, quotes, backslashes and the characters with a
 * meaning in HTML and JavaScript (<, >, &, U+2028, U+2029) are escaped. Bytes that are not UTF-8 become U+FFFD.
 */
void json_write_string(struct buffer *out, struct view text);

/* Append static text unchanged; append a number in decimal. */
void json_write_raw(struct buffer *out, const char *text);
void json_write_i64(struct buffer *out, int64_t number);
void json_write_u64(struct buffer *out, uint64_t number);

enum json_read {
    JSON_READ_MORE,      /* all input is used, and a started object is incomplete */
    JSON_READ_OBJECT,    /* *object is complete */
    JSON_READ_BAD,       /* the input is not an object; nothing more can be read */
    JSON_READ_TOO_DEEP,  /* nothing more can be read */
    JSON_READ_TOO_LARGE, /* nothing more can be read */
};

/* Empty: all fields zero, except size_max. */
struct json_stream {
    size_t size_max;
    struct buffer object; /* the part that has arrived */
    uint32_t depth;
    bool in_string;
    bool escaped;
    bool complete;      /* `object` was returned; the next call discards it */
    uint8_t mark_bytes; /* bytes of a byte-order mark read so far; JSON_MARK_BYTES: a mark may not come any more */
};

/* Read bytes from *in, which advances, up to the end of an object. *object is borrowed until the next call, and may
 * point into the input. Blanks between objects are ignored. */
enum json_read json_stream_next(struct json_stream *s, struct view *in, struct view *object);
/* An object has begun and is incomplete. */
bool json_stream_is_partial(const struct json_stream *s);
void json_stream_free(struct json_stream *s);

#endif
