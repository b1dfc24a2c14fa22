/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_actor.h: a peer actor exchanges Raft messages with one other node.
 *
 * In    from raft: PEER_TARGET, the node to talk to; PEER_SEND; PEER_IDENTITY
 *       from listener or raft: PEER_SOCKET, a connection that the other node opened
 *       from certificates: PEER_CERTIFICATES
 * Out   to raft: RAFT_RECEIVED, RAFT_PEER_UP, RAFT_PEER_DOWN, RAFT_REMOVED, RAFT_RENEW, RAFT_RIVAL
 *
 * Read peer.h first: it has the state, the invariants and the list of files.
 */
#ifndef HOLDFAST_PEER_ACTOR_H
#define HOLDFAST_PEER_ACTOR_H

#include "config.h"
#include "node/node_actors.h"
#include "peer_certificate.h"

/* A peer that takes no byte for this many election timeouts, and at least for the minimum, is disconnected. */
#define PEER_STALL_TIMEOUTS 4
#define PEER_STALL_MIN_MS   1000
static inline uint64_t peer_stall_us(uint64_t election_timeout_ms)
{
    uint64_t stall_ms = PEER_STALL_TIMEOUTS * election_timeout_ms;
    return (MAX(stall_ms, PEER_STALL_MIN_MS)) * 1000;
}

/* Encoded bytes that wait for the socket, in addition to the core's window. Beyond it the connection is closed. */
#define PEER_UNSENT_BYTES_MAX ((uint64_t)32 << 20)

/* A handshake has up to two steps: TLS, and HELLO with its answer. On a busy machine each can take seconds. */
#define PEER_HANDSHAKE_STEP_MAX_US UINT64_C(8000000)

struct peer_actor_settings {
    size_t peer_index;                    /* own place in actors->peers */
    char name[MEMBER_NAME_MAX + 1];       /* the member this actor talks to; "": see struct peer_target */
    char address[MEMBER_ADDRESS_MAX + 1]; /* host:port, resolved at every dial; "": no target yet */
    /* Dials alternate between `address` and this one. "": there is no other address. */
    char alternate[MEMBER_ADDRESS_MAX + 1];
    struct peer_hello hello;                   /* this node's; PEER_IDENTITY updates it */
    const struct configuration *configuration; /* copied; NULL: no members are known before PEER_IDENTITY */
    struct member_starts starts;               /* of other members, as stored in raft.db */
    enum tls_mode tls_mode;
    struct peer_certificate_rules rules;
    uint32_t heartbeat_ms, election_timeout_ms;
    uint64_t window_bytes;    /* what the core keeps in flight to one peer; limits the output buffer */
    uint64_t seed;            /* for the random part of pauses between dials */
    const char *name_servers; /* "address:port,..."; borrowed; NULL: the system's */
    const struct node_actors *actors;
};
struct actor *peer_actor_create(const struct peer_actor_settings *settings);

#endif
