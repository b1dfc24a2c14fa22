/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_hello.h: what a node says about itself when two nodes connect. Both sides send it (src/net/peer_wire.h has the
 * encoding), and the raft actor of the other node gets it.
 */
#ifndef HOLDFAST_PEER_HELLO_H
#define HOLDFAST_PEER_HELLO_H

#include "feature.h"
#include "membership.h"

#define PEER_HOST_MAX 63 /* an IP address as text */

struct peer_hello {
    char cluster[MEMBER_NAME_MAX + 1];
    char name[MEMBER_NAME_MAX + 1];
    uint64_t member_id;
    uint64_t cluster_id;  /* 0: it belongs to no cluster yet */
    uint64_t boot_id;     /* random, of this start; messages of an earlier start are dropped */
    uint64_t boot_number; /* grows with each start */
    uint64_t list_digest; /* of members and partitions in its configuration: config_members_digest */
    bool empty;           /* its log is empty, and it knows no cluster */
    /* An empty node must not join it, because its cluster is dormant or has been replaced (node/cluster/rivals.h). */
    bool unjoinable;
    bool dormant; /* not sent: a node knows it only of itself */
    /* It must not help to create a cluster from a list, because it creates one alone or may only join. */
    bool bootstrap;
    char peer[MEMBER_ADDRESS_MAX + 1];   /* host:port for other nodes */
    char client[MEMBER_ADDRESS_MAX + 1]; /* host:port for clients */
    unsigned feature_level;              /* the newest it understands (feature.h) */
    char release[RELEASE_TEXT_MAX + 1];  /* its version, for display; "": 0.1 */
    char zone[MEMBER_NAME_MAX + 1];      /* as in struct member */
    int8_t preference;
    bool unlisted;   /* its configuration has no `members`, so `peer` changes with the address of its machine */
    bool is_too_old; /* not sent: it runs a release before RELEASE_OLDEST, whose hello ends earlier */
    /* These fields tell a member from its clones (net/peer_callers.h). */
    bool rejected_as_clone; /* in a HELLO: the receiver has rejected this process as a clone before */
    bool to_seed;     /* in a HELLO: the sender does not know whom it has dialled, and may have a second connection */
    uint64_t call_id; /* in a HELLO: random, of this connection */
    /* The log index of its newest committed list of members, and its own peer address in that list ("": none). A node
     * with an older list finds it there. 0: it has no list, or runs holdfast 0.5. */
    uint64_t members_index;
    char stored_peer[MEMBER_ADDRESS_MAX + 1];
    /* The remaining fields serve the creation of a cluster from DNS (node/cluster/bootstrap.h). */
    bool expects;           /* its configuration has `expect` */
    uint64_t answer_digest; /* of the answer from DNS that it would create a cluster with; 0: none */
    uint32_t answer_number; /* grows when answer_digest or `bootstrap` changes */
};

#endif
