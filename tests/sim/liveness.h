/* SPDX-License-Identifier: Apache-2.0 */
/*
 * liveness.h: members catch up while clients keep writing. The end of a run (ending.h) cannot show that, because its
 * clients only read.
 *
 * In one seed of seven the log is short and receivers write snapshots slowly. So clients write more than log_keep_bytes
 * during a transfer, and faults hit transfers in flight.
 *
 * Rules, once all faults have ended (trap 48)
 *  1. Every replica of every group catches up: it has applied what was committed half a second earlier.
 *  2. It installs a limited number of snapshots until then: one in scenarios. Seeds allow two, because the faults may
 *     have cost it the log after a snapshot that was in flight.
 */
#ifndef HOLDFAST_SIM_LIVENESS_H
#define HOLDFAST_SIM_LIVENESS_H

#include "checkers.h"

struct cluster;

/* The snapshots that a node receives, as it acknowledges them. */
struct liveness_receiver {
    uint64_t index, offset, total_bytes; /* of the latest one */
    uint64_t least_offset;               /* since a scenario has set it */
    uint64_t chunk_bytes;                /* of the largest chunk */
    uint64_t hang_us;                    /* set by a scenario: the next chunk takes this much longer */
};

struct liveness {
    uint64_t transfer_us; /* a receiver needs this long to write a snapshot of any size; 0: no time */
    struct liveness_receiver receivers[CHECKS_NODES_MAX];
};

/* Decides whether this seed checks liveness. Call it before a node runs. */
void liveness_draw(struct cluster *c);
void liveness_sent(struct cluster *c, size_t node, const struct msg *m);
/* Runs until every replica has caught up, or a rule is broken. */
void liveness_check(struct cluster *c, uint64_t snapshots_max);
/* After the faults of such a seed: checks the rules, isolates one node for a few seconds, and checks them again. */
void liveness_finish(struct cluster *c);

#endif
