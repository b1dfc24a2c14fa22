/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http2.h: the server side of HTTP/2 without a socket. Bytes from the client go in (http2_feed), the owner answers
 * through http2_respond, http2_write and http2_finish, and bytes for the socket come out (http2_take). nghttp2 handles
 * frames, HPACK and windows. This file adds the streams as the owner sees them, a queue of output for each, and the
 * limits for hostile clients.
 *
 * Not here: sockets, clocks (callers pass `now_us`) and gRPC (grpc.h). There is no check of `:authority` or of which
 * pseudo headers came either: etcd's clients send what a strict reading of the RFC does not allow. So nghttp2's own
 * check of HTTP messages is off (docs/decisions/0040-http.md).
 *
 * Invariants
 *  1. For every stream that `request` reports, `closed` follows exactly once; after it the pointer is invalid.
 *     http2_destroy calls `closed` for all open streams.
 *  2. The owner may call http2_respond, http2_write, http2_finish and http2_reset inside callbacks, but never
 *     http2_feed, http2_take or http2_destroy.
 *  3. A stream's output leaves in the order in which it was written. Trailers are sent once, at the end.
 *  4. A window is reopened only for bytes that were consumed: that of the connection at once, or one slow stream would
 *     block all others; that of a stream when its owner calls http2_consume.
 *  5. `request` never reports a stream above the one that a GOAWAY names, or one that gets REFUSED_STREAM. gRPC sends
 *     such a request again by itself, also a write (RFC 9113 §8.7, trap 51). The owner may itself reset a stream with
 *     HTTP2_REFUSED_STREAM, but only if the request has had no effect.
 */
#ifndef HOLDFAST_HTTP2_H
#define HOLDFAST_HTTP2_H

#include "base.h"
#include "http_fields.h"

#include <sys/queue.h>

#define HTTP2_PREFACE             "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
#define HTTP2_PREFACE_BYTES       24
#define HTTP2_STREAM_WINDOW_BYTES (1 << 20)
#define HTTP2_WINDOW_BYTES        (16 << 20)
#define HTTP2_HEADER_FLOOD        8 /* a header this many times over its limit ends the connection */
#define HTTP2_PATH_MAX            255
#define HTTP2_FIELD_MAX           63   /* of the other header fields that are kept */
#define HTTP2_RESETS_BURST        2000 /* streams of a client that may be reset at once, by either side ... */
#define HTTP2_RESETS_PER_SECOND   200  /* ... and in the long run */
#define HTTP2_HEADERS_OUT_MAX     24   /* header fields of one answer */

/* Bytes that a stream has to send, in one allocation. The owner fills it and passes it on. */
struct http2_chunk {
    struct http2_chunk *next;
    size_t size;
    size_t sent;
    uint8_t data[];
};

struct http2_chunk *http2_chunk_create(size_t size);
void http2_chunk_free(struct http2_chunk **chunk);

struct http2;

/* What is kept of a request's header. Texts end with a zero byte. A longer text is cut, and `cut` is set. */
struct http2_stream {
    void *owner; /* the owner's pointer; NULL at `request` */
    struct http2 *connection;
    int32_t id;
    bool ended;      /* the client has half-closed */
    bool cut;        /* a field was longer than its place here */
    bool too_large;  /* the header exceeds header_bytes_max, and the rest of it was not read */
    bool has_leader; /* metadata hasleader: true */
    bool background; /* metadata background-read: true */
    bool responded;  /* the answer's header was sent */
    bool finished;   /* the answer is complete */
    bool in_pieces;  /* http2_in_pieces */
    char method[16];
    char path[HTTP2_PATH_MAX + 1];
    char content_type[HTTP2_FIELD_MAX + 1];
    char grpc_timeout[16];
    char grpc_encoding[HTTP2_FIELD_MAX + 1];
    char max_staleness_ms[16];          /* holdfast's own metadata */
    char client_api_version[16];        /* version of etcd's client library; omitted if longer */
    char authority[HTTP2_PATH_MAX + 1]; /* cut without setting `cut` */
    /* All ordinary fields; and a path that is too long for `path`, as ":path". They are kept after the callback
     * `request` only if it sets `keeps_fields`; otherwise this becomes NULL. */
    struct http_fields *fields;
    bool keeps_fields;

    /* for the engine only */
    uint64_t opened_us;
    size_t path_size;
    size_t header_bytes;
    struct http2_chunk *first, *last; /* the output queue */
    size_t queued_bytes;
    bool deferred; /* nghttp2 waits until it is told that there is more data */
    bool drain_wanted, drain_listed;
    size_t drain_mark;
    struct http2_stream *next_drained;
    bool with_trailers;
    const char *trailer_status;    /* static */
    char *trailer_message;         /* owned; NULL: none */
    LIST_ENTRY(http2_stream) link; /* in the open streams of its connection, or in the pool */
};

/* All callbacks run inside http2_feed, http2_take or http2_destroy. */
struct http2_callbacks {
    /* The header is complete. If `stream->ended`, there is no body. */
    void (*request)(void *context, struct http2_stream *stream);
    /* A piece of the body, borrowed for the call. */
    void (*data)(void *context, struct http2_stream *stream, struct view data);
    /* The client has half-closed the stream. Also called when the header ended it. */
    void (*ended)(void *context, struct http2_stream *stream);
    /* At most as many bytes are queued as http2_want_drained asked for. */
    void (*drained)(void *context, struct http2_stream *stream);
    /* The stream is over: answered completely, reset by either side, or lost with the connection. */
    void (*closed)(void *context, struct http2_stream *stream);
};

/*
 * The parts that all connections of one thread share: nghttp2's settings and a pool of streams. The callbacks are
 * borrowed until http2_shared_destroy.
 */
struct http2_shared;
struct http2_limits {
    uint32_t streams_max;      /* open at the same time on one connection */
    uint32_t header_bytes_max; /* of one request, as RFC 9113 §6.5.2 counts */
};
struct http2_shared *http2_shared_create(const struct http2_callbacks *callbacks, const struct http2_limits *limits);
/* Call after the last connection was destroyed. */
void http2_shared_destroy(struct http2_shared **shared);
/* Frees what is kept for reuse. */
void http2_shared_release_idle(struct http2_shared *shared);

/* Create a connection. Every callback gets `context`. http2_take returns the SETTINGS frame first. */
struct http2 *http2_create(struct http2_shared *shared, void *context);
/* Calls `closed` for all open streams. */
void http2_destroy(struct http2 **h);

/*
 * Process all bytes in `in`, which include the client's preface.
 *
 * ERR_PROTOCOL: the connection cannot continue. Send what http2_take returns (a GOAWAY) and close it.
 */
MUST_USE enum err http2_feed(struct http2 *h, struct view in, uint64_t now_us);

/* Append output for the client to `out`, until there is none left or out->size reaches `limit`. One frame may exceed
 * the limit. True: there may be more. */
bool http2_take(struct http2 *h, struct buffer *out, size_t limit);

/* No more input or output: close the socket once everything taken is sent. */
bool http2_is_over(const struct http2 *h);

/* The number of open streams. */
size_t http2_stream_count(const struct http2 *h);
/* The client has sent part of something: it still owes its first SETTINGS or the rest of a header. */
bool http2_is_partial(const struct http2 *h);
/* Of all streams; it visits each of them. */
uint64_t http2_queued_bytes(const struct http2 *h);
/* The number of answers that wait because the client's window is closed; complete ones and answers in pieces. */
size_t http2_unread_answers(const struct http2 *h);

/* One header field of an answer. */
struct http2_header {
    const char *name; /* static, lower case */
    struct view value;
    bool no_copy; /* the value stays valid until the stream is closed; otherwise it is copied */
};

/*
 * Begin the answer.
 *
 *   headers  borrowed for the call (for the values see `no_copy`); `:status` first; at most HTTP2_HEADERS_OUT_MAX
 *   end      the answer has only a header (gRPC's "trailers-only")
 */
void http2_respond(struct http2_stream *s, const struct http2_header *headers, size_t count, bool end);

/* Send more of the body. Takes over *chunk. Call it between http2_respond (without `end`) and http2_finish. */
void http2_write(struct http2_stream *s, struct http2_chunk **chunk);

/* The body is one answer that is produced as the client reads it, not a stream of messages. http2_unread_answers counts
 * it. */
void http2_in_pieces(struct http2_stream *s);

/*
 * The body is complete.
 *
 *   grpc_status   decimal, static; sent as the trailer `grpc-status`. NULL: no trailers
 *   grpc_message  copied; omitted if empty
 */
void http2_finish(struct http2_stream *s, const char *grpc_status, struct view grpc_message);

/* Call `drained` once when at most `mark` bytes of the body wait in the stream. The callback comes from http2_take, so
 * the owner must make sure that one follows. A second call replaces the mark. */
void http2_want_drained(struct http2_stream *s, size_t mark);

/* The owner has processed `size` bytes of the body: the client may send that many more. */
void http2_consume(struct http2_stream *s, size_t size);

/* Give up the stream: send RST_STREAM with an error code of RFC 9113 §7. `closed` follows later. */
#define HTTP2_NO_ERROR          0
#define HTTP2_PROTOCOL_ERROR    1
#define HTTP2_INTERNAL_ERROR    2
#define HTTP2_REFUSED_STREAM    7
#define HTTP2_CANCEL            8
#define HTTP2_ENHANCE_YOUR_CALM 11
void http2_reset(struct http2_stream *s, uint32_t code);

/* Send GOAWAY: open streams continue. Streams that arrive from now on are ignored, and the client sends them again. */
void http2_go_away(struct http2 *h, uint32_t code);

/* ---- for an owner that sheds clients --------------------------------------------------------- */

/* Send GRPC_SETTING_SENDS_AWAY (grpc.h), if the client has said that it knows it. */
void http2_advise_other_nodes(struct http2 *h);
/* Send a GOAWAY that disowns no stream (RFC 9113 §6.8). Does nothing after another GOAWAY. */
void http2_give_notice(struct http2 *h);
/* Whether http2_give_notice or http2_go_away was called. */
bool http2_is_going_away(const struct http2 *h);
void http2_ping(struct http2 *h);
bool http2_pings_are_answered(const struct http2 *h);

/* The client's first SETTINGS frame. That of grpc-go is empty, unlike those of gRPC's C core and of proxies. */
enum http2_greeting { HTTP2_GREETING_NONE, HTTP2_GREETING_EMPTY, HTTP2_GREETING_OTHER };
enum http2_greeting http2_greeting(const struct http2 *h);

#endif
