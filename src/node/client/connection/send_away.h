/* SPDX-License-Identifier: Apache-2.0 */
/*
 * send_away.h: a sick node (sickness.h) moves gRPC clients that know other nodes to those, without an error. A client
 * that knows only this node still gets in. docs/decisions/0191-sending-clients-away.md has the reasons.
 *
 * The node cannot ask a client which nodes it knows, so it uses three habits of gRPC:
 *  - A client sends no call on a connection until it has the node's SETTINGS. Meanwhile it uses its other nodes. A
 *    connection whose SETTINGS the node keeps back is *held*.
 *  - After a GOAWAY a client opens a new connection, the *successor*. A *notice* is a GOAWAY that lets all calls go on.
 *  - A client repeats a call that a GOAWAY *disowns*, but only once.
 *
 * When the node begins to send clients away, open connections get a notice. Each new connection is on *trial*:
 *  1. It is held for a time that depends on its step (the table in send_away.c), and then gets SETTINGS.
 *  2. Its calls are gathered, but not carried out. If one of them is a call that was disowned before, the client has
 *     come back with it and so has no other node. The connection is then served as on a sound node.
 *  3. Otherwise it gets a notice and a PING. When the PING is answered, the node has seen all calls of the connection.
 *     It disowns them, and remembers their fingerprints.
 *  4. The successor goes on with the next step. The longer a client has not come back, the longer it is held.
 *
 * The successor is taken to be the next HTTP/2 connection from the same address. The listener gives all connections of
 * one address to one client actor meanwhile. If clients share an address, the guess can be wrong. Therefore a call is
 * recognized on any new connection of its address, and holds are short at an address from which a call has come back.
 *
 * A connection is served at once if its client might not repeat a call, and whenever a limit is reached.
 * holdfastctl is served at once too, and gets no notice. A setting tells it to prefer other nodes (net/grpc.h).
 *
 * Invariants
 *  1. A gathered call is either passed to the ordinary callbacks of the engine or disowned, never both.
 *  2. Every disowned call is remembered, and a call that matches a remembered one is not disowned.
 *  3. A held connection has been sent no byte of HTTP/2.
 *  4. There are no trials while the node does not send clients away.
 */
#ifndef HOLDFAST_CLIENT_SEND_AWAY_H
#define HOLDFAST_CLIENT_SEND_AWAY_H

#include "sickness.h"

struct client_connection;
struct connection_shared;

/* Begins, changes or ends the sending away. With SICK_NOT all connections on trial are served, and all is freed. */
void send_away_set(struct connection_shared *shared, enum sickness_kind kind);
/* Whether the client of this connection opens watches and keepalives again without an error. */
bool send_away_moves_streams(const struct client_connection *c);
void send_away_check(const struct connection_shared *shared);

/* ---- for client_connection.c ----------------------------------------------------------------- */

/* The connection has just got its HTTP/2 engine, and shared->away is set. */
void trial_begin(struct client_connection *c);

/* The functions below need c->trial. */

/* The engine has processed input. */
void trial_take_input(struct client_connection *c);
/* Whether the engine's output must stay where it is. */
bool trial_holds(const struct client_connection *c);
/* Ends the trial, and carries out the calls that are gathered. */
void trial_serve(struct client_connection *c);
/* The connection is closed, and its engine is destroyed. */
void trial_closed(struct client_connection *c);

#endif
