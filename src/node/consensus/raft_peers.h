/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_peers.h: the other nodes as a replica sees them: which are connected, and what each last said about itself.
 * Group 0 chooses the slot of each node (cluster/duty_peers.h). The data groups hear of the connections from group 0.
 */
#ifndef HOLDFAST_RAFT_PEERS_H
#define HOLDFAST_RAFT_PEERS_H

#include "node/node_actors.h"

/* The last handshake of the node in a slot. */
struct heard_peer {
    bool heard;        /* it is connected ... */
    uint64_t since_us; /* ... since then; only group 0 notes that, and only when the handshake is complete */
    struct peer_hello hello;
};

struct raft_peers {
    const struct node_actors *to; /* borrowed */
    struct actor *batcher;        /* gets the messages without entries; NULL: they go to the peer actors too */
    size_t count, capacity;
    struct heard_peer *heard;           /* in the order of the peer actors, up to the last one that was ever used */
    struct configuration configuration; /* the members of the cluster, as group 0 last announced them */
    struct standings standings;         /* of the members, as group 0 knows them */
    struct node_view view;
};

/* `to` is borrowed. All of its actors must exist already. */
void raft_peers_init(struct raft_peers *p, const struct node_actors *to);
void raft_peers_free(struct raft_peers *p);
/* The entry of a slot. It is valid until the next call. */
struct heard_peer *raft_peers_at(struct raft_peers *p, size_t slot);
/* A connection broke. False: its slot belongs to another node by now. */
bool raft_peers_down(struct raft_peers *p, const struct raft_peer_down *down);
/* Whether any other node is connected. */
bool raft_peers_any(const struct raft_peers *p);
/* The handshake of another member; NULL: it is not connected. */
const struct peer_hello *raft_peers_hello(const struct raft_peers *p, uint64_t member_id);
/* UINT64_MAX: the member is not connected, or the time is not known. */
uint64_t raft_peers_connected_since_us(const struct raft_peers *p, uint64_t member_id);
/* The member in p->view. One that is not there has only zeros. */
struct member_view raft_peers_view_of(const struct raft_peers *p, uint64_t member_id);
/* Whether the member has stepped aside (sickness.h). */
bool raft_peers_is_degraded(const struct raft_peers *p, uint64_t member_id);
/* Takes what the message owns. Without a connection the message is dropped, because Raft sends again what is not
 * answered. */
void raft_peers_send(struct raft_peers *p, struct raft_message *message);
/* Like raft_peers_send, but the receiver is this group of the other node. */
void raft_peers_send_to(struct raft_peers *p, uint32_t group, struct raft_message *message);

#endif
