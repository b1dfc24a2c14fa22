/* SPDX-License-Identifier: Apache-2.0 */
/*
 * net_parts.h: shared by the files of the network: net.c has links, frames and the peer actors, net_listener.c the
 * listener for nodes that no peer actor talks to, and net_callers.c the connections that may come from clones.
 */
#ifndef HOLDFAST_SIM_NET_PARTS_H
#define HOLDFAST_SIM_NET_PARTS_H

#include "net.h"

#include "node/groups/group_links.h"

#include "net/peer_callers.h"
#include "net/peer_handshake.h"

/* An inbound connection that waits for a verdict. Its number is hello.call_id. */
struct sim_call {
    struct peer_hello hello;
    size_t node, slot;       /* the peer actor that dialed, unless it was a clone */
    struct net_clone *clone; /* NULL: a real node */
    uint64_t clone_number;
};

struct sim_peer {
    struct net *net;
    size_t node, slot;
    size_t peer;   /* the machine at its target's address; SIZE_MAX: none */
    uint64_t boot; /* power-ons of the node, counted by the simulator */
    struct peer_actor_settings settings;
    struct peer_hello own, known, out_hello;
    struct configuration configuration;
    struct actor *actor, *raft;
    struct group_links groups;
    bool up, greeting;
    bool tls, tls_unanswered; /* of the newest dial */
    uint64_t connection;      /* the newest connection that it dialed */
    uint64_t parting;         /* the connection before, which was closed in order: messages sent on it still arrive */
    struct peer_callers callers;
    struct sim_call calls[CALLERS_MAX]; /* of callers.waiting */
    bool reviews;                       /* a review of the calls is scheduled */
};

/* The listener of a node whose members change. It judges connections as listener_actor.c in src/node/peer does. */
struct sim_listener {
    struct net *net;
    size_t node;
    uint64_t boot;
    const struct node_actors *actors;
    struct peer_hello own;
    struct configuration configuration;
    struct actor *actor;
};

/* A connection on its way to a peer actor. If no peer actor takes it, it breaks. */
struct sim_socket {
    struct peer_socket base;
    struct net *net;
    size_t node, slot; /* the peer actor that dialed */
    uint64_t connection;
    bool taken;
};

struct net_link {
    bool cut, hold;
    bool cut_for_group_0;
    uint64_t cut_number;
    uint64_t last_arrival_us;
    uint64_t delay_us;
    uint32_t lost_packet_parts;
};

struct frame {
    struct frame *previous, *next; /* of all in flight, so that the end of a run frees them */
    size_t from, from_slot, to;
    uint64_t connection, to_boot;
    uint64_t member_id, boot_number; /* of the sender, as in its hello */
    unsigned waited;                 /* milliseconds until a peer actor took the connection */
    bool hello;                      /* an identity update; else a message */
    struct peer_hello hello_body;
    uint32_t group;
    struct buffer body;
};

struct net {
    uint64_t random;
    size_t node_count;
    struct runner *runner;
    struct net_faults faults;
    struct sim_peer *slots[NET_NODES_MAX][PEER_SLOTS_MAX]; /* NULL: not started */
    struct sim_listener *listeners[NET_NODES_MAX];         /* NULL: down, or the members are fixed */
    enum tls_mode tls_modes[NET_NODES_MAX];                /* of each node's newest start */
    bool closing;
    void (*wrong_verdict)(void *context, const char *text); /* NULL: inbound connections do not wait */
    void *verdict_context;
    struct net_link links[NET_NODES_MAX][NET_NODES_MAX];
    uint64_t connection_last;
    struct frame *first_frame;
    size_t frames;
    struct net_figures figures;
};

/* OK if the listener accepts the node. */
enum err net_listener_check(const struct sim_listener *l, const struct peer_greeting *hello, struct peer_refusal *why);
/* Pass a connection that p just dialed on to the raft actor of the listener's node. */
void net_listener_hand_over(const struct sim_listener *l, const struct sim_peer *p);
/* A connection breaks: node, slot << 8, connection << 16. */
void net_call_break(void *context, uint64_t argument);

/* The peer actor of `node` that talks to the node of that name; NULL: none. */
struct sim_peer *net_peer_named(const struct net *n, size_t node, const char *name);
/* OK if p would accept an inbound connection with this hello. */
enum err net_peer_check(const struct sim_peer *p, const struct peer_hello *hello, struct peer_refusal *why);
/* The same, and it becomes p's inbound connection. */
enum err net_peer_accept(struct sim_peer *p, const struct peer_hello *hello, struct peer_refusal *why);
/* The connection that p has dialed ends. why: the other node's reason; NULL: none. */
void net_peer_hung_up(struct sim_peer *p, const struct peer_refusal *why);

void net_callers_init(struct sim_peer *p);
/* Whether a connection with this hello must wait at p. */
bool net_callers_apply(const struct sim_peer *p, const struct peer_hello *hello);
void net_callers_add(struct sim_peer *p, const struct sim_call *call);
/* Whether this connection waits at p. */
bool net_callers_hold(const struct sim_peer *p, uint64_t connection);
void net_callers_drop_all(struct sim_peer *p);

#endif
