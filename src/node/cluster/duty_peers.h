/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_peers.h: decides which peer actor talks to which node (peer_slots.h), and tells the peer actors and the listener
 * what changes. It writes the handshakes into the table of the replica (raft_peers.h).
 *
 * Invariants
 *  1. A spare peer actor is started when it gets its first target. It receives this node's identity and groups before
 *     that.
 *  2. Seeds (`join`) are called while no other member is known, and when no node has been heard for
 *     SEEDS_ELECTION_TIMEOUTS.
 *  3. heard[i] belongs to the node of slot i. When the slot gets another node, it is cleared.
 */
#ifndef HOLDFAST_DUTY_PEERS_H
#define HOLDFAST_DUTY_PEERS_H

#include "node/consensus/raft_peers.h"
#include "node/groups/group_links.h"
#include "peer_slots.h"

#define SEEDS_ELECTION_TIMEOUTS 2

struct duty_peers {
    const struct node_actors *to;     /* borrowed */
    struct raft_peers *peers;         /* borrowed */
    const struct group_links *groups; /* of this node; borrowed */
    struct peer_slots slots;
    bool running[PEER_SLOTS_MAX];
    /* `discovers`: there is a name to look up in DNS. `discovery_wanted`: what the discovery actor was told last. */
    bool discovers, discovery_wanted;
    struct raft_seeds dns;       /* its last answer; empty while none is wanted, because that would get stale */
    uint64_t applicant_until_us; /* DNS is wanted until then, for a node that asks to join; 0: there is none */
    bool has_seeds, dirty;       /* there are seeds; something has changed since the last look */
    uint64_t patience_us;
    bool lost;           /* no node has been heard for patience_us */
    uint64_t lost_at_us; /* while no node is heard: when to try all seeds again; else UINT64_MAX */
    struct peer_hello own;
};

/* `peers` and `groups` are borrowed. */
void duty_peers_init(struct duty_peers *p, struct raft_peers *peers, const struct group_links *groups,
                     const struct config *config, const struct peer_hello *own,
                     const struct configuration *configuration);
/* This node's identity or the committed members changed. The peer actors and the listener announce them to other nodes.
 * New members get peer actors. */
void duty_peers_identity(struct duty_peers *p, const struct peer_hello *own, const struct configuration *configuration);
/* A replica of this node has begun or ended. */
void duty_peers_group(const struct duty_peers *p, const struct group_actors *group);
/* A connection was made. Returns its slot; SIZE_MAX: the slot belongs to another node by now. */
size_t duty_peers_up(struct duty_peers *p, const struct raft_peer_up *up);
/* Notes that a connection broke, so that seeds may be needed again. Call it after raft_peers_down. */
void duty_peers_lost(struct duty_peers *p);
/* The addresses that DNS names now. */
void duty_peers_seeds(struct duty_peers *p, const struct raft_seeds *seeds);
/* Whether the member is disconnected, and DNS names this node but not the member. */
bool duty_peers_dns_omits(const struct duty_peers *p, const struct member *m);
/* Whether DNS names the address of a node that asks to join. It also fetches a new answer for the next call. */
bool duty_peers_dns_names(struct duty_peers *p, const char *peer, uint64_t now_us);
/* Follow a change of `join`, `discovery_dns` or `discovery_srv`. */
void duty_peers_reload(struct duty_peers *p, const struct config *before, const struct config *config);
/* Decide whether seeds are needed. Returns when to look again; UINT64_MAX: when something has changed. */
uint64_t duty_peers_look(struct duty_peers *p, uint64_t now_us);
/* A node called that no peer actor talks to. Takes the message. It passes the socket to a free peer actor, or closes
 * it. */
void duty_peers_stranger(struct duty_peers *p, struct peer_socket *m);
/* Add the peer actors that are in use to those that the metrics visit next. */
void duty_peers_metrics(const struct duty_peers *p, struct node_metrics *metrics);
const char *duty_peers_name(const struct duty_peers *p, size_t at);

#endif
