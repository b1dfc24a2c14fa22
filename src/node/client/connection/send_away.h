/* SPDX-License-Identifier: Apache-2.0 */
/*
 * send_away.h: client shedding. A degraded node (sickness.h) moves etcd's Go client to its other endpoints, and advises
 * holdfastctl to prefer them (net/grpc.h). It serves every other client as a healthy node does, because it cannot tell
 * whether that client would retry. docs/decisions/0191-sending-clients-away.md has the reasons.
 *
 * The node has four tools:
 *  - It *refuses* a request with REFUSED_STREAM. The Go client retries at its next endpoint: a write once, and a read
 *    many times.
 *  - It *dismisses* a connection with a GOAWAY that lets all requests finish. The client reconnects at once.
 *  - It *holds* that new connection by delaying its SETTINGS. Meanwhile the client uses its other endpoints.
 *  - It *defers* a request, which then has no effect until the node decides to serve or refuse it.
 *
 * While the node can serve, it needs evidence that the client has other endpoints. It refuses a read, the *probe*, and
 * checks whether the retry arrives on the same connection. If several probes go elsewhere, it dismisses the connection
 * and holds the next one for a second. Then it serves what has waited, and probes again. Only if the client leaves
 * again does a long hold follow.
 *
 * If the node's links lose packets, a request that it accepts can take seconds. So each connection begins with a round
 * of probes, during which requests are deferred. They are refused if the client leaves, and otherwise served. The
 * connection is also dismissed if it stalls during that round. These GOAWAYs disown the requests that are stuck in
 * transit, so that the client retries them.
 *
 * A request that the node cannot serve, because it is cut off from the leader, is refused and its connection dismissed.
 * If the retry arrives here too, it waits for a leader like any other request.
 *
 * A new connection is anonymous, so each dismissal leaves a *ticket* for one hold at the client's address. A connection
 * that finds no ticket shows that another client shares the address and may have taken one. That ends all holds of the
 * address. While the node sheds clients, the listener gives all connections of an address to one client actor.
 *
 * Invariants
 *  1. A write that the node can serve is refused or disowned only if packets are lost, and only once its connection
 *     is dismissed. So its single retry cannot use the same connection.
 *  2. A client's first hold lasts at most a second, and a held connection has been sent no byte of HTTP/2.
 *  3. A client behind a load balancer is not probed, and its requests are not deferred once they have arrived.
 *     While the node can serve, it is held only after a new connection has stalled, for 200 ms.
 */
#ifndef HOLDFAST_CLIENT_SEND_AWAY_H
#define HOLDFAST_CLIENT_SEND_AWAY_H

#include "sickness.h"

#define SHED_MESSAGE_BYTES_MAX (192 * 1024) /* gRPC does not retry a request that has sent more than 256 KiB */

struct client_connection;
struct connection_shared;
struct http2_stream;

/* Starts, updates or stops shedding. `why` is copied; NULL or SICK_NOT releases all holds and frees the state.
 * is_lossy: the node's links lose packets.
 * True: the connections of Go clients were dismissed, so their streams should move too. */
bool send_away_set(struct connection_shared *shared, const struct sickness *why, bool is_lossy);
void send_away_check(const struct connection_shared *shared);
/* Ends the connection's hold or probe, if it has one. */
void send_away_release(struct client_connection *c);
/* Whether new requests must have no effect yet. When that ends, shared->deferral_has_ended is set. Then they are
 * refused if the connection is going away, and otherwise served. */
bool send_away_is_deferring(const struct client_connection *c);

/* The functions below need c->shared->away. */

/* Ends all holds and drops all evidence. For when a member goes down: it may have been a client's other endpoint. */
void send_away_forget(struct connection_shared *shared);

/* A request of etcd's Go client that has had no effect yet. All is borrowed. */
struct shed_request {
    const struct http2_stream *stream;
    struct view message;
    const struct configuration *members; /* only if is_read or is_deferred */
    bool is_read;
    bool is_deferred;  /* its header arrived while send_away_is_deferring */
    bool lacks_leader; /* it needs a leader, and this node knows none */
};

/* True: the caller must refuse the request. */
bool send_away_refuses(struct client_connection *c, const struct shed_request *request);
/* True: a deferred request whose message has arrived must be served at once. */
bool send_away_exempts(const struct client_connection *c, const struct shed_request *request);
/* The HTTP/2 engine has processed input. is_greeting: it included the client's first SETTINGS. */
void send_away_on_input(struct client_connection *c, bool is_greeting);
/* Whether the engine's output must not be sent yet. */
bool send_away_holds(const struct client_connection *c);

#endif
