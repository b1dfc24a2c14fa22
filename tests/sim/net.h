/* SPDX-License-Identifier: Apache-2.0 */
/*
 * net.h: the simulated network, and simulated peer actors in place of those in src/node/peer. Like the real ones, each
 * node dials each other node, and sends on the connection that it dialed. A handshake comes first, which
 * src/net/peer_handshake.c judges. Later changes of a node's identity follow on the same connection. Messages from an
 * earlier start of a node are dropped.
 *
 * Where members change, each node also has a listener. It passes a connection from a node that no peer actor talks to
 * on to the raft actor, which assigns a spare peer actor.
 *
 * The same file chooses between TLS and plain text, by the modes of both nodes. Nothing is encrypted here.
 *
 * Messages travel encoded. A link may delay, lose, repeat and reorder them. A cut link loses them or holds them back
 * until it heals, and after a while its connection breaks. A connection may also be reset at any time. Then the
 * messages on it are lost, and the raft actor receives PEER_DOWN.
 */
#ifndef HOLDFAST_SIM_NET_H
#define HOLDFAST_SIM_NET_H

#include "disk.h"
#include "node/node.h"
#include "runner.h"

#define NET_NODES_MAX        8
#define NET_FRAMES_MAX       100000 /* in flight; more means that the run is out of control */
#define NET_DIAL_RETRY_US    50000
#define NET_RETRANSMIT_US    200000
#define NET_REFUSED_RETRY_US 1000000
#define NET_STRANGER_WAITS   2000 /* milliseconds for which messages of an unknown node wait for a peer actor */

struct net;

struct net_faults {
    uint64_t delay_us_min, delay_us_max;
    uint32_t slow_parts; /* of a million: this message takes up to slow_us more */
    uint64_t slow_us;
    uint32_t loss_parts, repeat_parts;
    uint32_t reset_parts; /* per message: its connection breaks */
    bool resets;          /* the kernel of a crashed node always resets its connections, as after kill -9 */
    bool reorder;         /* messages may overtake each other */
};

struct net *net_create(uint64_t seed, size_t node_count, struct runner *runner);
void net_destroy(struct net **net);
void net_set_faults(struct net *n, const struct net_faults *faults);
/* Additional delay in one direction. */
void net_set_link_delay(struct net *n, size_t from, size_t to, uint64_t delay_us);
/* One direction loses so many packets of a million. TCP sends them again, and later messages wait. */
void net_set_link_loss(struct net *n, size_t from, size_t to, uint32_t parts);

/* Cut one direction. hold: messages wait until the link heals; otherwise they are lost. */
void net_cut(struct net *n, size_t from, size_t to, bool hold);
/* One direction loses the messages of group 0 until it heals. Its connection stays. */
void net_cut_group_0(struct net *n, size_t from, size_t to);
void net_heal(struct net *n, size_t from, size_t to);
void net_heal_all(struct net *n);
/* Resets the connection that `from` has dialed. That node notices at once, and its messages in flight are lost. */
void net_reset(struct net *n, size_t from, size_t to);

/* A peer actor of `node`; settings as for the real one. Machine k is called n<k+1>, and its addresses begin with
 * that name. */
struct actor *net_peer_create(struct net *n, size_t node, uint64_t boot, const struct peer_actor_settings *settings);
/* The listener of a node whose members change while it runs. It also accepts nodes that no peer actor talks to. */
struct actor *net_listener_create(struct net *n, size_t node, uint64_t boot,
                                  const struct listener_actor_settings *settings);
/* The run is over: from now on peer actors are freed without reports to raft. */
void net_close(struct net *n);
/* The process of the node has ended, and its actors are freed. */
void net_node_down(struct net *n, size_t node);

/* A copy of a machine, as the network sees it (clones.h). */
struct net_clone {
    uint64_t number; /* unique in the run; 0: there is no copy */
    bool runs;
    struct peer_hello hello;
    uint32_t rejected_by;                /* set of bits: the nodes that have called this start a clone */
    uint32_t timed_out_at;               /* set of bits: the nodes that have kept it waiting until they gave up */
    uint64_t connections[NET_NODES_MAX]; /* the newest to each node */
};

/* From now on, inbound connections of peer actors wait for src/net/peer_callers.c. */
void net_judge_callers(struct net *n, void (*wrong_verdict)(void *context, const char *text), void *context);
/* The current hello of the node. False: it has no running peer actor. */
bool net_hello_of(const struct net *n, size_t node, struct peer_hello *out);
/* The clone dials a node, unless its last connection still waits there. clone: borrowed until the run ends. */
void net_clone_dial(struct net *n, struct net_clone *clone, size_t to);
void net_clone_reboot(struct net *n, struct net_clone *clone);

enum net_connection { NET_DOWN, NET_PLAIN, NET_TLS };
/* The connection that `from` has dialed. */
enum net_connection net_connection(const struct net *n, size_t from, size_t to);

struct net_figures {
    uint64_t sent, delivered, lost, connections;
};
void net_figures(const struct net *n, struct net_figures *out);

#endif
