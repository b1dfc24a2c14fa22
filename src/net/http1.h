/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http1.h: the server side of HTTP/1.1 without a socket. Bytes from the client go in. The owner gets one request at a
 * time through callbacks, and its answers are appended to an output buffer. A library parses the grammar. This file
 * adds the limits, the order of answers, keep-alive, and answers in pieces.
 *
 * Not here: sockets, routes, the meaning of a target, and how much of a body is kept (the owner limits that).
 * Connections are not upgraded: HTTP/2 on this port starts with its own preface (http2.h).
 *
 * Invariants
 *  1. The owner has at most one request, from `request` until its answer is complete and its body has been read.
 *     Requests that the client sends meanwhile (pipelining) wait unparsed: the caller must not feed while
 *     http1_is_busy, and limits what waits.
 *  2. A header's size is checked before it is kept. A body is passed on piece by piece and never kept here.
 *  3. After an answer that closes the connection, nothing more is parsed.
 *  4. If a request is answered before its body has arrived, the connection is kept only if at most HTTP1_DISCARD_MAX
 *     bytes remain to be discarded.
 */
#ifndef HOLDFAST_HTTP1_H
#define HOLDFAST_HTTP1_H

#include "base.h"
#include "http_fields.h"

#define HTTP1_HEADER_BYTES_MAX (16 * 1024)
#define HTTP1_TARGET_MAX       8192 /* a key of 2 KiB with every byte percent-encoded, and a query */
#define HTTP1_DISCARD_MAX      (64 * 1024)
#define HTTP1_LENGTH_UNKNOWN   UINT64_MAX

/* Everything in it is borrowed until the request is over. */
struct http1_request {
    const char *method; /* static */
    struct view target; /* path and query as the client sent them */
    const struct http_fields *fields;
    uint64_t body_size; /* 0: no body; HTTP1_LENGTH_UNKNOWN: it is sent in chunks */
    bool is_1_0;        /* the client speaks HTTP/1.0 */
};

/*
 * All callbacks run inside http1_feed. The owner may answer inside them. It must not call http1_feed, http1_feed_end or
 * http1_destroy there.
 */
struct http1_callbacks {
    /* The header is complete. The owner answers now or later. `data` and `ended` follow only until the answer is
     * complete. If the client waits for permission to send its body (RFC 9110 §10.1.1) and the owner did not answer
     * inside this callback, the client is told to continue. */
    void (*request)(void *context, const struct http1_request *request);
    /* A piece of the body, borrowed for the call. */
    void (*data)(void *context, struct view piece);
    /* The request is complete. Also called when it has no body. */
    void (*ended)(void *context);
};

struct http1;

/* `callbacks` and `out` are borrowed until http1_destroy. */
struct http1 *http1_create(const struct http1_callbacks *callbacks, void *context, struct buffer *out);
void http1_destroy(struct http1 **h);

/*
 * Process bytes from the client. *in advances past the bytes used and stops after the request that the owner now has. A
 * request that cannot be read is answered here (400, 405, 414, 417 or 431), and then nothing more is read.
 */
void http1_feed(struct http1 *h, struct view *in);

/* The client has sent its last byte. */
void http1_feed_end(struct http1 *h);

/* The owner has a complete request: do not feed. */
bool http1_is_busy(const struct http1 *h);
/* http1_feed is running. It continues by itself after an answer. */
bool http1_is_feeding(const struct http1 *h);
/* A part of a request has arrived, so a slow client may be disconnected. False for a body that may take any time
 * (http1_body_is_stream). */
bool http1_is_partial(const struct http1 *h);
/* An answer in pieces has begun and is not finished. */
bool http1_is_streaming(const struct http1 *h);
/* Nothing more will be read: close the socket once the output is sent. */
bool http1_is_over(const struct http1 *h);

/* The header fields of the current request. */
const struct http_fields *http1_fields(const struct http1 *h);
/* The body of the current request is a stream that may stay open for a long time. */
void http1_body_is_stream(struct http1 *h);

struct http1_header {
    const char *name;
    struct view value; /* must not contain a line end */
};

/* The owner's answer. Everything in it is borrowed for the call. */
struct http1_answer {
    int status;
    const char *content_type; /* NULL: none */
    const struct http1_header *headers;
    size_t header_count;
    struct view body;
    bool close; /* end the connection after this answer */
};

/* Send the whole answer to the current request. A HEAD request gets only the header. */
void http1_respond(struct http1 *h, const struct http1_answer *answer);

/*
 * Send the answer in pieces: begin (which ignores `body`), any number of writes, finish. An HTTP/1.0 client gets the
 * body without chunks, and the connection closes after it.
 */
void http1_begin(struct http1 *h, const struct http1_answer *answer);
void http1_write(struct http1 *h, struct view piece);
void http1_finish(struct http1 *h);
/* Close the connection without answering the current request. */
void http1_hang_up(struct http1 *h);
/* Break off an answer in pieces. The connection ends without the last chunk, so the client can tell that the answer is
 * incomplete. */
void http1_break(struct http1 *h);

/* The reason phrase of a status, such as "Not Found". */
const char *http1_reason(int status);

#endif
