/* SPDX-License-Identifier: Apache-2.0 */
/*
 * deposal.h: replaces leaders behind their backs. Every optimization that skips a round trip is at risk while a leader
 * has a successor and does not know it. The other faults rarely get there: after a silent cut, the old leader steps
 * down for lack of quorum before its followers time out.
 *
 * So this fault waits until the leader of any group has uncommitted entries, and then causes a fast election, by
 * connection resets or by a leadership transfer whose outcome the leader hears late. Nodes outside the group stay
 * connected to both leaders, so the old one may still reach the sequencer.
 */
#ifndef HOLDFAST_SIM_DEPOSAL_H
#define HOLDFAST_SIM_DEPOSAL_H

#include "cluster.h"

struct deposal {
    struct cluster *cluster;
    uint64_t random;
    uint64_t link_delay_us_max;
    bool ended;
    bool hits_data_group; /* the next fault does; otherwise it hits group 0 */
    uint32_t group;       /* once the fault has begun: its group ... */
    size_t leader;        /* ... and that group's leader */
    uint64_t until_us;    /* the fault begins then, even if the group stays idle */
};

/* Whether this seed has the fault. It then also has uneven links and disks, and fewer of the other faults. */
bool deposal_is_drawn(uint64_t seed);
/* Deposes one leader after the other until deposal_end. `d` must live as long as the run. */
void deposal_begin(struct deposal *d, struct cluster *c);
/* The caller heals the network. */
void deposal_end(struct deposal *d);

#endif
