/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http1_strict.h: checks that a request's lines and framing follow RFC 9112 before the parser sees them.
 *
 * Each version of llhttp accepts some malformed requests. A proxy in front of the node may read them differently, and
 * then the two disagree about where a request ends ("request smuggling"). After this check there is only one way to
 * read a request.
 *
 * In: the bytes that a client sent, and the size of the body that the header announces. Out: how many of the bytes the
 * parser may have.
 *
 * Not here: what the fields mean (http1.c), and which characters a field name may have (the parser).
 */
#ifndef HOLDFAST_HTTP1_STRICT_H
#define HOLDFAST_HTTP1_STRICT_H

#include "base.h"

#define HTTP1_CHUNK_LINE_MAX 1024        /* a chunk's size and its extensions */
#define HTTP1_TRAILERS_MAX   (16 * 1024) /* all fields after a chunked body */
#define HTTP1_BODY_CHUNKED   UINT64_MAX

enum http1_place {
    HTTP1_AT_START, /* before a request: empty lines are allowed */
    HTTP1_AT_REQUEST_LINE,
    HTTP1_AT_FIELD, /* first byte of a line of the header or the trailers */
    HTTP1_AT_NAME,
    HTTP1_AT_VALUE,
    HTTP1_AT_BODY, /* body of a known size */
    HTTP1_AT_CHUNK_SIZE,
    HTTP1_AT_CHUNK_BLANK, /* after the size; only an extension may follow */
    HTTP1_AT_CHUNK_EXTENSION,
    HTTP1_AT_CHUNK_DATA,
    HTTP1_AT_CHUNK_END, /* the line end after the data */
    HTTP1_AT_HEADER_END,
};

/* Whether llhttp accepts more than plain bytes depends on its version, so http1.c handles the others itself. */
enum http1_bytes {
    HTTP1_BYTES_PLAIN,
    HTTP1_BYTES_LINE_FEED,  /* one, without a carriage return */
    HTTP1_BYTES_RAW_TARGET, /* non-ASCII bytes in the target, which curl sends in a query */
    HTTP1_BYTES_EXTENSION,  /* between a chunk's size and the end of that line */
};

/* Zero-initialised: before a request. */
struct http1_strict {
    enum http1_place place;
    bool carriage_return; /* the last byte was one; a line feed must follow */
    bool bare_line_feed;  /* a line of the header ended without a carriage return */
    bool broken;          /* the next byte violates the grammar, so nothing more is read */
    bool in_trailers;
    uint8_t spaces;     /* in the request line */
    uint32_t line_size; /* of the version, a chunk's line, or the trailers */
    uint64_t left;      /* remaining bytes of the body or the chunk */
};

/*
 * How many bytes at the front of `in` the parser may have now. The count ends after the header (http1_strict_body must
 * follow) and after the request. 0: the first byte violates the grammar.
 * All of these bytes are of the same `kind`.
 */
size_t http1_strict_take(struct http1_strict *s, struct view in, enum http1_bytes *kind);

/* The parser has read the header. size: of the body; HTTP1_BODY_CHUNKED: it is sent in chunks. */
void http1_strict_body(struct http1_strict *s, uint64_t size);

#endif
