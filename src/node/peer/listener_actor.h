/* SPDX-License-Identifier: Apache-2.0 */
/*
 * listener_actor.h: the listener accepts the connections of clients and of other nodes.
 *
 * In    connections at the client port, the peer port and the metrics port
 *       from raft: LISTENER_IDENTITY, LISTENER_PEERS, LISTENER_STATE
 *       from certificates: LISTENER_CERTIFICATES
 * Out   to clients, in turn: CLIENT_SOCKET
 *       to the peer actor that talks to the calling node: PEER_SOCKET, after the handshake
 *       to raft: RAFT_STRANGER, a node that no peer actor talks to yet
 */
#ifndef HOLDFAST_LISTENER_ACTOR_H
#define HOLDFAST_LISTENER_ACTOR_H

#include "net/tls_context.h"
#include "node/node_actors.h"

struct listener_actor_settings {
    int client_fd, peer_fd; /* listening sockets, moved in */
    bool has_metrics_port, has_loopback_port;
    int metrics_fd, loopback_fd;              /* the same, for listen_metrics and listen_loopback */
    enum tls_mode tls_mode;                   /* of the peer port */
    char shared_name[MEMBER_ADDRESS_MAX + 1]; /* of peer_tls */
    struct tls_context tls;                   /* copied */
    struct peer_hello hello;
    struct configuration configuration;
    struct credits *connections; /* limits client connections; the client actor gives a credit back when one ends */
    const struct node_actors *actors;
};
struct actor *listener_actor_create(const struct listener_actor_settings *settings);

#endif
