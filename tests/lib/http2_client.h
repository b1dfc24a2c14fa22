/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http2_client.h: an HTTP/2 client in memory, for tests of the server's protocol code and of the client actor. It uses
 * a client session of nghttp2, which also checks that the server's bytes are valid HTTP/2. It has no socket: the test
 * moves the bytes. The client keeps each stream's response.
 */
#ifndef HOLDFAST_TESTS_HTTP2_CLIENT_H
#define HOLDFAST_TESTS_HTTP2_CLIENT_H

#include "base.h"

#define HTTP2_CLIENT_STREAMS_MAX 4096

struct http2_client_answer {
    char status[8];
    char content_type[64];
    char grpc_status[8];
    char grpc_message[600];
    char leader[300]; /* holdfast-leader */
    char accept_encoding[64];
    struct buffer body;
    bool header_ended; /* END_STREAM came with the first header frame ("trailers-only") */
    bool ended;        /* END_STREAM came */
    bool closed;
    uint32_t code; /* of RST_STREAM, if that closed it */
    size_t window_updates;
};

struct http2_client;
struct http2_client *http2_client_create(void);
/* Before the first byte is sent: make the flow-control windows so large that they never delay a stream. */
void http2_client_open_windows(struct http2_client *client);
void http2_client_destroy(struct http2_client **client);

struct http2_client_header {
    const char *name, *value;
};

/* Begin a request. `headers` follow the pseudo headers (a NULL name ends them; may be NULL). POST, content-type
 * application/grpc and te: trailers are set unless `bare`. end: there is no body. Returns the id of the stream. */
int32_t http2_client_request(struct http2_client *client, const char *path, const struct http2_client_header *headers,
                             bool bare, bool end);
/* False: the client has used all its HTTP2_CLIENT_STREAMS_MAX streams. */
bool http2_client_has_room(const struct http2_client *client);
/* A piece of the body; copied. */
void http2_client_data(struct http2_client *client, int32_t stream, struct view data, bool end);
void http2_client_reset(struct http2_client *client, int32_t stream, uint32_t code);
void http2_client_ping(struct http2_client *client);

/* Bytes for the server, appended to out. */
void http2_client_take(struct http2_client *client, struct buffer *out);
/* Take bytes from the server. False: nghttp2 found an error in them. */
bool http2_client_feed(struct http2_client *client, struct view in);

/* The response on a stream; valid until destroy. */
const struct http2_client_answer *http2_client_answer(struct http2_client *client, int32_t stream);
/* Error code of a received GOAWAY; -1: none. */
int64_t http2_client_go_away(const struct http2_client *client);
size_t http2_client_ping_acks(const struct http2_client *client);
/* Bytes of request bodies that wait for the flow-control window. */
size_t http2_client_unsent(const struct http2_client *client, int32_t stream);

/* A gRPC request with one message, as unary clients send it: header, prefix, message, end. */
int32_t http2_client_unary(struct http2_client *client, const char *path, struct view message,
                           const struct http2_client_header *headers);

#endif
