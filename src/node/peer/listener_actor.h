/* SPDX-License-Identifier: Apache-2.0 */
/* listener_actor.h: the listener accepts the connections of clients and of other nodes.
 *
 * In    connections at the client port, the peer port and the metrics port
 *       from raft: LISTENER_IDENTITY, LISTENER_PEERS, LISTENER_STATE
 *       from certificates: LISTENER_CERTIFICATES
 * Out   to the client actors, one after another: CLIENT_SOCKET
 *       to the peer actor that talks to the calling node: PEER_SOCKET, after the handshake
 *       to raft: RAFT_STRANGER, a node that no peer actor talks to yet; RAFT_RIVAL */
#ifndef HOLDFAST_LISTENER_ACTOR_H
#define HOLDFAST_LISTENER_ACTOR_H

#include "net/tls_context.h"
#include "node/node_actors.h"
#include "peer_certificate.h"

#define LISTENER_SOCKETS_MAX (3 * CONFIG_LISTEN_MAX)

enum listener_use { LISTEN_CLIENTS, LISTEN_METRICS, LISTEN_PEERS };

struct listener_sockets {
    size_t count;
    struct listener_socket {
        int fd;
        enum listener_use use;
        bool plain; /* it speaks plain text, also with client_tls */
        bool stays; /* only loopback protects it, so it must not follow a name to another address */
        /* As in the configuration. The port follows a name in it (name_follower.h). */
        char address[MEMBER_ADDRESS_MAX + 1];
    } items[LISTENER_SOCKETS_MAX];
};

struct listener_actor_settings {
    struct listener_sockets sockets; /* moved in */
    enum tls_mode tls_mode;          /* of the peer port */
    struct peer_certificate_rules rules;
    struct tls_context tls; /* copied */
    struct peer_hello hello;
    struct configuration configuration;
    struct credits *connections; /* limits client connections; the client actor gives a credit back when one ends */
    const struct node_actors *actors;
    uint64_t hello_timeout_us; /* for a peer's whole handshake; 0: as long as the dialling node may wait */
};
struct actor *listener_actor_create(const struct listener_actor_settings *settings);

#endif
