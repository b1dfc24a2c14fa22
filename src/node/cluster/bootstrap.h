/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bootstrap.h: decides on the first start of a node whether to create a cluster, from what the other nodes said in
 * their handshakes. A pure function.
 *
 * A node whose log is empty asks all members that its configuration lists. If one of them belongs to a cluster, the
 * node takes over the cluster's id and waits for its log. Otherwise a node may create the cluster:
 *
 *   from a list   when all listed members answer that they are empty and have the same list of names. Only the member
 *                 whose name is first in the list creates the cluster, with all listed members. A node that is listed
 *                 alone first waits for a call, because others may have joined it before it lost its disk
 *   alone         with `bootstrap = true`, when all listed members answer that they know of no cluster. If none is
 *                 listed, after a time in which any member of a cluster of this name would have called
 *   from DNS      with `expect`, see below
 *   never         with `join`, `discovery_dns` or `discovery_srv` otherwise, and with config.joins_only. Such a node
 *                 also keeps the listed members and those from DNS from creating a cluster
 *
 * From DNS:
 *  1. A node announces the digest of its answer from DNS if that names the node itself and at least `expect` nodes. It
 *     does so only when the answer has stayed the same for the time in which any member of a cluster would have called.
 *  2. When as many empty nodes announce its digest as the answer names, these are the named nodes. The first of them by
 *     name creates the cluster with all of them.
 *
 * So a named node that is silent, belongs to a cluster or has another answer prevents a new cluster. Two clusters need
 * two answers that have no node in common.
 *
 * It would not be enough to wait for any `expect` empty nodes: among seven nodes, two groups of three could each
 * create a cluster.
 *
 * A node that can do neither waits, and logs each reason once.
 */
#ifndef HOLDFAST_BOOTSTRAP_H
#define HOLDFAST_BOOTSTRAP_H

#include "config.h"
#include "node/consensus/raft_peers.h"

enum bootstrap_action {
    BOOTSTRAP_WAIT,         /* not all members have answered, or another node will create the cluster */
    BOOTSTRAP_FOUND,        /* this node creates the cluster now */
    BOOTSTRAP_JOIN,         /* a peer belongs to a cluster: take over its id and wait for its log */
    BOOTSTRAP_LISTS_DIFFER, /* a peer lists other members: wait for the operator */
    BOOTSTRAP_TWO_FOUNDERS, /* a peer also has `bootstrap = true`: wait for the operator */
    BOOTSTRAP_TWO_CLUSTERS, /* peers belong to different clusters: wait for the operator */
    BOOTSTRAP_UNJOINABLE,   /* a peer's cluster is dormant or replaced: wait for one that serves */
};

struct bootstrap_decision {
    enum bootstrap_action action;
    uint64_t cluster_id; /* only for BOOTSTRAP_JOIN */
    size_t peer_index;   /* the peer that the decision is about, or the first that has not answered; else SIZE_MAX */
    size_t heard_count;
};

/* An answer from DNS. Zero-initialised: there is none yet. */
struct bootstrap_answer {
    size_t count;
    uint64_t digest; /* of its addresses, in any order */
    bool names_own;
};

struct bootstrap_answer bootstrap_answer_of(const struct config *config, const struct raft_seeds *seeds);

/*
 * Whether an empty node should not dial the nodes of this answer yet, because DNS does not have its own hostname:
 *  1. New nodes A and B start, and call member C before their records are published.
 *  2. C looks up both names, and the DNS cache remembers that they do not exist.
 *  3. C cannot reach them, and so cannot admit them, until that expires.
 * Only with `expect` is DNS required to name every node, and only SRV records name it by its hostname.
 */
bool bootstrap_awaits_own_name(const struct config *config, const struct raft_seeds *seeds);

/*
 * Decide for an empty node.
 *
 * peers  first the members that the configuration lists, without this node and in that order; then other nodes
 * quiet  no node has called for long enough; matters only if this node is listed alone
 */
struct bootstrap_decision bootstrap_decide(const struct config *config, const struct peer_hello *own,
                                           const struct heard_peer *peers, size_t peer_count, bool quiet);

/* Decides by the rules "From DNS" above. Call it if `expect` is set and bootstrap_decide has said BOOTSTRAP_WAIT. The
 * result's heard_count is the number of other nodes that announce the same answer. */
struct bootstrap_decision bootstrap_decide_by_dns(const struct peer_hello *own, const struct heard_peer *peers,
                                                  size_t peer_count, const struct bootstrap_answer *answer);

/* The first configuration: the listed members or those from DNS, with the ids that they announced. With `bootstrap =
 * true`: this node alone. Call it only after BOOTSTRAP_FOUND. */
void bootstrap_configuration(const struct config *config, const struct peer_hello *own, const struct heard_peer *peers,
                             size_t peer_count, uint64_t cluster_id, struct configuration *out);

#endif
