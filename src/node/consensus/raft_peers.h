/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_peers.h: the other nodes as the raft actor sees them: which peer actor talks to which node (peer_slots.h), what
 * each node last said about itself, and which are connected. Tells the peer actors and the listener what changes.
 *
 * Runs in the raft actor's thread. Consensus and the decision who becomes a member (member_change.h) are elsewhere.
 *
 * Invariants
 *  1. A spare peer actor is started when it gets its first target. It receives this node's identity before that.
 *  2. Seeds (`join`) are called while no member is known, and when no node has been heard for SEEDS_ELECTION_TIMEOUTS.
 *  3. heard[i] belongs to the node of slot i. When the slot gets another node, it is cleared.
 */
#ifndef HOLDFAST_RAFT_PEERS_H
#define HOLDFAST_RAFT_PEERS_H

#include "node/cluster/bootstrap.h"
#include "node/node_actors.h"
#include "node/cluster/peer_slots.h"

#define SEEDS_ELECTION_TIMEOUTS 2

struct raft_peers {
    const struct node_actors *to; /* borrowed */
    bool follows; /* another group than 0: only `heard` is used, by the places that group 0 has chosen */
    struct peer_slots slots;
    struct heard_peer heard[PEER_SLOTS_MAX];
    bool running[PEER_SLOTS_MAX];
    bool discovery_wanted;
    bool has_seeds, dirty; /* there are seeds; something has changed since the last look */
    uint64_t patience_us;
    bool lost;           /* no node has been heard for patience_us */
    uint64_t lost_at_us; /* while no node is heard: when to try all seeds again; else UINT64_MAX */
    struct peer_hello own;
    struct configuration configuration; /* as the peer actors last heard */
};

/* `to` is borrowed, and complete. */
void raft_peers_init(struct raft_peers *p, const struct config *config, const struct peer_hello *own,
                     const struct configuration *configuration, const struct node_actors *to);
/* For another group than 0, which hears of connections from group 0's raft actor. */
void raft_peers_init_follower(struct raft_peers *p, const struct peer_hello *own, const struct node_actors *to);
/* This node's identity or the committed members changed. The peer actors and the listener announce them to other nodes.
 * New members get peer actors. */
void raft_peers_identity(struct raft_peers *p, const struct peer_hello *own, const struct configuration *configuration);
/* A connection was made or broke. Returns its slot; SIZE_MAX: the slot belongs to another node by now. */
size_t raft_peers_up(struct raft_peers *p, const struct raft_peer_up *up);
size_t raft_peers_down(struct raft_peers *p, const struct raft_peer_down *down);
/* Another node is connected. */
bool raft_peers_any(const struct raft_peers *p);
/* The targets that the SRV records name now. */
void raft_peers_seeds(struct raft_peers *p, const struct raft_seeds *seeds);
/* Decide whether seeds are needed. Returns when to look again; UINT64_MAX: when something has changed. */
uint64_t raft_peers_look(struct raft_peers *p, uint64_t now_us);
/* A node called that no peer actor talks to. Takes the message. It passes the socket to a free peer actor, or closes
 * it. */
void raft_peers_stranger(struct raft_peers *p, struct peer_socket *m);
/* The slot of the member; SIZE_MAX: it has not been heard. */
size_t raft_peers_of_member(const struct raft_peers *p, uint64_t member_id);
/* Takes what the message owns. Without a connection the message is dropped, because the protocol repeats itself. */
void raft_peers_send(struct raft_peers *p, struct raft_message *message);
/* The same, to this group of the other node. */
void raft_peers_send_to(struct raft_peers *p, uint32_t group, struct raft_message *message);
/* Add the peer actors that are in use to those that the metrics visit next. */
void raft_peers_metrics(const struct raft_peers *p, struct node_metrics *metrics);
const char *raft_peers_name(const struct raft_peers *p, size_t at);

#endif
