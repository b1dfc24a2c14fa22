/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_connection.h: one client's connection: its socket, the protocol that its first bytes chose, the engine for
 * that protocol, and the output that waits for the socket. client_actor.c and client_grpc.c handle the requests.
 *
 * Invariants
 *  1. A client that does not read uses a limited amount of memory. While bytes wait for its socket, nothing is read
 *     from it, and at most CONNECTION_OUTPUT_BYTES (and one frame) are prepared. When CONNECTIONS_WAITING_BYTES wait
 *     for all clients of this actor together, the limit is CONNECTION_OUTPUT_LEAST_BYTES.
 *  2. A closed connection (fd < 0) stays in memory until the end of the flush, so that pointers to it remain valid
 *     during the round.
 *  3. A connection is closed if its client takes too long to send its first bytes, the rest of a header or the rest of
 *     an HTTP/1.1 request (CONNECTION_REQUEST_US), or reads less than CONNECTION_STALL_BYTES in CONNECTION_STALL_US. It
 *     is also closed if nothing is in progress and nothing arrived for idle_timeout_us.
 *  4. The connection's entry in the heap of deadlines is never later than the earliest of these times, and usually
 *     earlier. The times are checked when it expires, so that requests and answers need not change the heap.
 *  5. The first byte decides between TLS and plain text. With TLS, the engines see no byte before the handshake is
 *     complete. A handshake may take CONNECTION_HANDSHAKE_US.
 */
#ifndef HOLDFAST_CLIENT_CONNECTION_H
#define HOLDFAST_CLIENT_CONNECTION_H

#include "actor.h"
#include "base/deadlines.h"
#include "node/spare_memory.h"
#include "node/client/load/party.h"

#include "net/http1.h"
#include "net/http2.h"
#include "net/socket.h"
#include "net/tls.h"
#include "node/service/certificates_actor.h"
#include "node_metrics.h"

#include <sys/queue.h>

#define CONNECTION_INPUT_BYTES  (64 * 1024)  /* one read */
#define CONNECTION_OUTPUT_BYTES (256 * 1024) /* prepared at a time */

#define CONNECTION_OUTPUT_LEAST_BYTES (4 * 1024)
#define CONNECTIONS_WAITING_BYTES     ((uint64_t)64 * 1024 * 1024)
/* An idle connection was measured at 13.5 KiB, nearly all of it nghttp2's. Added to that are the least output of a
 * blocked connection, and one frame. */
#define CONNECTION_BYTES (14 * 1024 + CONNECTION_OUTPUT_LEAST_BYTES + 16 * 1024)
/* One flush writes to a connection at most this often, so that it cannot hold up the others. */
#define CONNECTION_ROUNDS_MAX 8

/* Read ahead while an HTTP/1.1 answer takes long, to notice when the client disconnects. */
#define CONNECTION_WAITING_BYTES_MAX (64 * 1024)
#define CONNECTION_KEEP_BYTES        (16 * 1024) /* capacity of the output buffer that is kept when it is empty */

/* A connection stays open this long after its GOAWAY. A request that crosses the GOAWAY must not cause a reset, because
 * the client could not tell whether it was carried out. Idle clients delay a node's stop by this time. */
#define CONNECTION_DRAINED_US UINT64_C(200000)
/* HTTP/1.1 has no GOAWAY. Before a stop, a client that was heard within this time gets as long for one more request. */
#define CONNECTION_PARTING_US   UINT64_C(1000000)
#define CONNECTION_LINGER_US    UINT64_C(2000000)  /* for a client to read an answer that it did not expect */
#define CONNECTION_REQUEST_US   UINT64_C(30000000) /* to send the rest of a request */
#define CONNECTION_HANDSHAKE_US UINT64_C(10000000)
/* A degraded node lingers for longer, because TCP may need several retransmissions to deliver its GOAWAY. */
#define CONNECTION_LINGER_DEGRADED_US UINT64_C(10000000)
/* In this time a client must read this many of the bytes that wait for it, or all of them. */
#define CONNECTION_STALL_US    UINT64_C(60000000)
#define CONNECTION_STALL_BYTES (16 * 1024)
/* Time limit for a stalled connection above CONNECTION_SHARE_BYTES, while less than a quarter of the bytes in flight is
 * free. */
#define CONNECTION_STALL_SCARCE_US UINT64_C(5000000)
#define CONNECTION_SHARE_BYTES     ((uint64_t)64 * 1024) /* any connection may hold this much while credits are left */

enum connection_protocol { PROTOCOL_UNKNOWN, PROTOCOL_HTTP2, PROTOCOL_HTTP1 };

/* Each reason for a refused connection is logged once a minute. At most this many different reasons are logged in
 * it. */
#define CONNECTION_REASONS_MAX 16

struct client_call;
struct client_connection;

/* State that all connections of one client actor share. */
struct connection_shared {
    void *owner;                                              /* the client actor */
    void (*closed)(void *owner, struct client_connection *c); /* called before its engines are destroyed */
    /* Called when at most c->drain_mark bytes wait for an HTTP/1 socket, and never from inside another callback. */
    void (*drained)(void *owner, struct client_connection *c);
    struct actor *actor;
    struct http2_shared *http2;
    const struct http1_callbacks *http1_callbacks;
    struct deadlines *deadlines;
    void (*expired)(void *owner, struct deadline *d); /* of a connection; it calls connection_expired */
    struct credits *bytes;                            /* for bytes in flight, over all clients of the node */
    uint64_t bytes_max;                               /* the number of these credits */
    struct spare_memory spare;
    uint64_t waiting_bytes_max; /* CONNECTIONS_WAITING_BYTES, or less on a small machine */
    size_t count_with_memory;   /* `count` when a new connection last got spare memory */
    uint64_t idle_timeout_us;   /* UINT64_MAX: forever */
    uint8_t *input;             /* CONNECTION_INPUT_BYTES */
    bool probes_only;           /* the port does not accept HTTP/2: PORT_PROBES */
    struct buffer scratch;      /* output is prepared here. Usually the socket takes all of it */
    uint64_t waiting_bytes;     /* HTTP/2: the sum of waiting_bytes of all connections */
    LIST_HEAD(client_connection_list, client_connection) all, dead;
    struct client_connection *dirty;
    size_t count;
    size_t parting_count; /* of the connections with `parting` */
    struct parties parties;
    struct send_away *away;  /* send_away.h; NULL: the node does not send clients away */
    bool deferral_has_ended; /* on some connection, since the last flush (send_away.h) */
    const uint64_t *now_us;  /* the time of the actor's current handler */

    bool name_is_user; /* the setting of client_tls: a certificate's common name is a user */
    struct certificates certificates;
    struct metrics_tls tls_counts;
    /* Checksums of the reasons for refusals that were logged in this minute. */
    uint64_t reasons[CONNECTION_REASONS_MAX];
    size_t reason_count;
    uint64_t reasons_until_us;
};

struct client_connection {
    struct deadline deadline;
    bool dirty;
    bool blocked;   /* the socket takes no more: `out` waits */
    bool draining;  /* no new requests; close when those under way are answered */
    bool parting;   /* the node is about to stop: the next HTTP/1.1 response is the last one */
    bool lingering; /* all output is sent; input is discarded until the client closes */
    bool input_ended;
    /* It has an ordinary [0] or a long-lived [1] call that has taken no credit (call/call_admission.c). */
    bool has_free_call[2];
    enum tls_mode tls_mode; /* of the address that it came to */
    bool metrics_port;      /* it came to listen_metrics: HTTP/1, and only health, version and metrics */
    bool is_go_client;      /* a request has shown that etcd's Go client is at the other end, and no HTTP/2 proxy */
    bool plain;             /* its first byte has come, and it is served without TLS */
    enum connection_protocol protocol;
    int fd; /* -1: closed */
    uint32_t watched;
    char remote[SOCKET_ADDRESS_TEXT_MAX + 1]; /* the client's address: "1.2.3.4:5678" */
    struct party *address;                    /* the party of that address, without the port */
    struct party *party;                      /* of its latest call; it holds charged_bytes */
    uint64_t id, opened_us, received_bytes, calls, open_calls, watchers; /* for `holdfastctl clients` */
    /* Of the client's verified certificate: UTF-8, not empty, without control characters. NULL: there is none. */
    const char *common_name;
    struct connection_shared *shared;
    struct tls *tls; /* NULL: plain text, or no byte has come yet */
    struct http2 *http2;
    struct http1 *http1;
    struct trial *trial;          /* send_away.h; may be NULL */
    struct client_call *web_call; /* the HTTP/1 request that waits for an answer */
    bool web_long_lived;          /* web_call may wait for long: notice when the client disconnects */
    bool drain_wanted;
    size_t drain_mark;
    struct buffer in;                   /* first bytes, and bytes after an HTTP/1 request that is not answered yet */
    struct buffer out;                  /* output that the socket did not take */
    uint64_t waiting_bytes;             /* the part of shared->waiting_bytes that counts `out` */
    uint64_t held_bytes;                /* credits of shared->bytes for `out` */
    uint64_t charged_bytes;             /* all credits of shared->bytes that the connection and its calls have */
    uint64_t heard_us;                  /* when bytes arrived last */
    uint64_t input_delay_us;            /* how long input has lately waited in the socket */
    uint64_t backlog_bytes, backlog_us; /* the unread rest of what waited there at this time */
    uint64_t partial_until_us;          /* deadline for the rest of a request; UINT64_MAX: there is no incomplete one */
    uint64_t stall_until_us;            /* deadline for reading some output; UINT64_MAX: none waits */
    uint64_t linger_until_us;           /* UINT64_MAX: not lingering */
    uint64_t sent_bytes;                /* to the socket, since the connection began */
    uint64_t stall_sent_bytes;          /* sent_bytes when stall_until_us was set */
    /* As the two fields above, for the shorter limit while credits for bytes are scarce. */
    uint64_t scarce_until_us, scarce_sent_bytes;
    LIST_ENTRY(client_connection) link; /* in `all` or `dead` */
    struct client_connection *next_dirty;
};

/* Takes over the descriptor. */
struct client_connection *connection_open(struct connection_shared *shared, int fd, uint64_t now_us);
/* The socket is ready. */
void connection_ready(struct client_connection *c, uint32_t events, uint64_t now_us);
/* There is output, or the state may have changed: check the connection in this flush. */
void connection_touch(struct client_connection *c);
/*
 * Charge the connection for bytes in flight of a request or an answer. False: there are not enough credits, or the
 * connection would hold more than it leaves for all others together. So the first client that does not read gets at
 * most half of the credits, the next one a quarter, and there is always something left. Up to CONNECTION_SHARE_BYTES
 * the second condition does not apply. The connection's party must also leave the reserve (node/pool_share.h), unless
 * the call is vital.
 */
bool connection_charge(struct client_connection *c, uint64_t bytes, bool vital);
/* Sets the connection's party to the proven user of its latest call. NULL: that call has no user. */
void connection_set_user(struct client_connection *c, const char *user);
/* As connection_charge, but it fails only if the pool has too little left. */
bool connection_charge_beyond_share(struct client_connection *c, uint64_t bytes);
void connection_discharge(struct client_connection *c, uint64_t bytes);
/* The connection takes over the charge for this many bytes, until the socket has taken what is in `out` now. */
void connection_hold(struct client_connection *c, uint64_t bytes);
/* The HTTP/1.1 request was answered: process what the client sent after it, now or when most of the answer has been
 * sent. */
void connection_go_on(struct client_connection *c, uint64_t now_us);
/* Its deadline has expired: check whether the client has been too slow. */
void connection_expired(struct client_connection *c, uint64_t now_us);
/* Accept no new requests, and close the connection when those in progress are answered. */
void connection_drain(struct client_connection *c);
/* Whether the node has memory for this new connection. */
MUST_USE bool connection_fits_memory(const struct client_connection *c);
/* Close a new connection, and log the reason. */
void connection_turn_away(struct client_connection *c, const char *reason, uint64_t now_us);
/* Whether an HTTP/1.1 client has closed its end. That is how it gives up, and nothing is read during its request. */
bool connection_has_hung_up(const struct client_connection *c);
/* Close the connection now. The engines call `closed` for its streams. */
void connection_close(struct client_connection *c);

/* Sets the idle timeout, also for connections that are open already. 0: there is none. */
void connections_set_idle_timeout(struct connection_shared *shared, uint32_t timeout_s);
/*
 * The node is about to stop. If it closed a keep-alive connection between two requests, the next one could already be
 * on its way. That request would fail, and the client could not tell whether it was carried out. So the HTTP/1.1
 * connections in use get "Connection: close" with their next response, and count in parting_count until they close.
 */
void connections_part(struct connection_shared *shared, uint64_t now_us);
/* shared->certificates have changed: close the connections that must not go on with them. */
void connections_close_revoked(struct connection_shared *shared, uint64_t now_us);
void connections_add_metrics(const struct connection_shared *shared, struct metrics_tls *sum, uint64_t now_us);
/* At the end of a round: send the output of all touched connections, and free the closed ones. */
void connections_flush(struct connection_shared *shared, uint64_t now_us);

#endif
