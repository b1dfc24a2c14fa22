/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease_expiry.h: proposes the end of expired leases while this node leads. While no other entries come, it also
 * proposes the cluster time itself, so that the log holds it. Leases and receipts (kv/receipts.h) need that.
 *
 * Each proposal names the renewal of the lease that this node saw. When it is applied, every node decides the same way
 * whether the lease has really expired (kv/lease/lease.c). So a proposal that is lost or sent twice does no harm.
 *
 * Invariants
 *  1. Nothing is proposed while this node does not lead.
 *  2. At most LEASE_EXPIRIES_MAX proposals are in progress in a term, beside those that are *stuck*: they may be
 *     waiting for a group that has no leader.
 */
#ifndef HOLDFAST_NODE_LEASE_EXPIRY_H
#define HOLDFAST_NODE_LEASE_EXPIRY_H

#include "node/message.h"

#define LEASE_EXPIRIES_MAX     512 /* proposed and not yet applied */
#define LEASE_STUCK_MAX        16384
#define LEASE_PROPOSE_AGAIN_US UINT64_C(5000000) /* expiries are proposed again if none was applied for so long */
/* How much cluster time may pass without an entry in the log while there are leases. When all nodes restart at once,
 * leases live longer by up to this time. */
#define LEASE_CLOCK_US UINT64_C(5000000)

/* Zero-initialised: this node does not lead. */
struct lease_expiry {
    bool leads;
    uint32_t group;
    uint64_t term;
    uint64_t cluster_time_us;   /* in the last APPLY_CLOCK */
    uint64_t clock_proposed_us; /* cluster time of the last COMMAND_CLOCK */
    uint64_t progress_us;       /* cluster time when an expiry was last proposed or applied */
    size_t proposed;            /* expiries in progress */
    size_t stuck;               /* so many of those may be waiting for a group that has no leader */
    struct actor *multi;        /* ends the leases of a cluster with partitions; NULL: raft does */
};

/* raft has sent the cluster time, and whether this node leads. */
void lease_expiry_clock(struct lease_expiry *k, const struct apply_clock *clock, struct kv *kv, struct actor *raft);
/* Entries were applied, so more expiries may be proposed. */
void lease_expiry_applied(struct lease_expiry *k, struct kv *kv, struct actor *raft);

#endif
