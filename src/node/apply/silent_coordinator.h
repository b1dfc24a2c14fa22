/* SPDX-License-Identifier: Apache-2.0 */
/*
 * silent_coordinator.h: the leader of a group notices a two-phase commit that makes no progress, and lets the multi
 * actor recover it. If the coordinator is only slow, the commit may be aborted and begins again, which does no harm.
 *
 * After a connection to any node has broken, a prepared group waits much less. Even a live coordinator abandons its
 * PREPARE if the node that relayed it has died. The same holds after a member has installed a snapshot, because that
 * node never learns the results of the entries in it.
 */
#ifndef HOLDFAST_NODE_SILENT_COORDINATOR_H
#define HOLDFAST_NODE_SILENT_COORDINATOR_H

#include "node/node_actors.h"

#define COORDINATOR_SILENT_US UINT64_C(2000000)

/* Zero-initialised: no commit is known. */
struct silent_coordinator {
    uint64_t commit_id, number; /* as seen last */
    uint64_t since_us;          /* cluster time when it was seen first, or when the multi actor was told last */
};

/* raft has sent the cluster time, and whether this node leads. */
void silent_coordinator_clock(struct silent_coordinator *s, const struct apply_clock *clock, const struct kv *kv,
                              const struct node_actors *links);

#endif
