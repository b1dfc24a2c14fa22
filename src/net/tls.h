/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls.h: TLS on one non-blocking socket. tls_read and tls_write work as socket_read and socket_write do, and call those
 * if `t` is NULL. So the owner of a connection has the same code for plain text and for TLS.
 *
 * Invariants
 *  1. tls_read leaves no complete record behind. So there is more to read only when the socket is readable.
 *  2. tls_write counts the last byte as written only when the socket has all encrypted bytes. After a short write the
 *     owner must offer the rest again, as it would without TLS.
 *  3. tls_read runs the handshake and writes its answers. While tls_is_blocked, the owner waits until the socket is
 *     writable, and then calls tls_read or tls_write.
 *  4. At most TLS_WRITE_BYTES are encrypted ahead of the socket.
 */
#ifndef HOLDFAST_NET_TLS_H
#define HOLDFAST_NET_TLS_H

#include "tls_context.h"

#define TLS_REASON_MAX  320
#define TLS_READ_BYTES  ((size_t)64 << 10) /* the least room that tls_read needs */
#define TLS_WRITE_BYTES ((size_t)32 << 10)
/* The memory of a blocked connection: OpenSSL's state, a part of a record, and encrypted output. */
#define TLS_CONNECTION_BYTES (((size_t)48 << 10) + 2 * TLS_WRITE_BYTES)
#define TLS_SNIFF_BYTES      3

/* The answer of a client port to plain text. */
#define TLS_REQUIRED_TEXT "this port requires TLS: use https://"

struct tls;

/* Do the first bytes of a connection begin a handshake? For fewer than TLS_SNIFF_BYTES: may they? */
bool tls_sniff(struct view first);

/*
 * The accepting side. The connection keeps the context alive.
 *
 * first       bytes that were already read from the socket; copied. The next tls_read takes them, and reads nothing
 *             else. At most TLS_READ_BYTES.
 * only_http1  choose HTTP/1.1 if the client offers it beside HTTP/2
 */
struct tls *tls_accept(const struct tls_context *context, struct view first, bool only_http1);
/* The dialling side; it begins blocked. host: the name or IP address that the certificate must have; NULL: any. */
struct tls *tls_connect(const struct tls_context *context, const char *host);
/* *t may be NULL. The socket stays open. */
void tls_free(struct tls **t);

/* OK, ERR_CLOSED with errno as from socket_read, or ERR_PROTOCOL with a tls_reason. */
MUST_USE enum err tls_read(struct tls *t, int fd, void *data, size_t size, size_t *done);
/* OK or ERR_CLOSED. It takes no bytes before the handshake is complete. `size` may be 0. */
MUST_USE enum err tls_write(struct tls *t, int fd, const void *data, size_t size, size_t *done);
/* Tell the other side that no more bytes follow, if the socket takes that at once. */
void tls_end(struct tls *t, int fd);

/* Both are false for NULL. */
bool tls_is_blocked(const struct tls *t);
bool tls_in_handshake(const struct tls *t);

bool tls_was_resumed(const struct tls *t);
/* Has the other side sent anything that looks like TLS? */
bool tls_was_answered(const struct tls *t);
/* Why tls_read returned ERR_PROTOCOL, without double quotes; "": it has not. */
const char *tls_reason(const struct tls *t);

/* Of the other side's verified certificate, valid until tls_free. NULL: there is no certificate or no usable name. */
const char *tls_common_name(const struct tls *t);
/* When that certificate expires, in seconds since 1970. 0: there is none, or `t` is NULL. */
int64_t tls_expires_s(const struct tls *t);
/* Does the other side's verified certificate name this node? */
bool tls_names_node(const struct tls *t, const char *node);
/* Does it name the host of "host:port" (x509_names_host)? */
bool tls_names_host(const struct tls *t, const char *address);
/* Is it valid for that node as a host (x509_fits_node)? */
bool tls_fits_node(const struct tls *t, const char *node, const char *address);
/*
 * The port has a new context. Do its lists revoke the other side's certificate? A handshake that is under way with
 * older lists must end, too. False for NULL.
 */
bool tls_must_end(const struct tls *t, const struct tls_context *context);
/* The subject of the other side's certificate, for messages. */
void tls_subject(const struct tls *t, char *out, size_t out_size);

/* Only for tls_context_create. */
void tls_set_callbacks(struct tls_context *context);

#endif
