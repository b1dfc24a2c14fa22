/* SPDX-License-Identifier: Apache-2.0 */
/*
 * silent_coordinator.h: notices changes over several groups whose coordinator is silent, while this node leads the group. The
 * multi actor then ends them. A change that is noticed too early is given up without harm, and begins again.
 *
 * After a connection has broken, a taken group waits much less. It does not matter whose connection it was: a coordinator
 * that lives also forgets its PREPARE if the node that relayed it has died.
 */
#ifndef HOLDFAST_NODE_SILENT_COORDINATOR_H
#define HOLDFAST_NODE_SILENT_COORDINATOR_H

#include "node/node_actors.h"

#define COORDINATOR_SILENT_US UINT64_C(2000000)

/* Zero-initialised: no change is known. */
struct silent_coordinator {
    uint64_t change, number; /* seen last */
    uint64_t since_us;       /* cluster time when it was seen first, or when the multi actor was told last */
};

/* raft has sent the cluster time, and whether this node leads. */
void silent_coordinator_clock(struct silent_coordinator *s, const struct apply_clock *clock, const struct kv *kv,
                              const struct node_actors *links);

#endif
