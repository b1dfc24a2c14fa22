/* SPDX-License-Identifier: Apache-2.0 */
/*
 * placements.h: operators move partitions while other faults happen, and probes go through the relays of the nodes.
 *
 * Rules
 *  1. A write that goes through a relay is in the log at most once. It is there if it was acknowledged, and never if the relay
 *     said that it was not carried out. Trap P42
 *  2. A relayed read as of a revision comes from a replica that has all its changes up to there.
 *  3. At the end each group has the members that its partition asks for, no other node runs a replica, and the autopilot
 *     plans no more moves.
 */
#ifndef HOLDFAST_SIM_PLACEMENTS_H
#define HOLDFAST_SIM_PLACEMENTS_H

#include "node/message.h"

struct cluster;

struct relay_probe {
    int64_t revision; /* of a read; 0: it writes */
    bool committed, refused;
};

struct placements {
    uint64_t random;
    uint64_t probe_every_us;
    struct relay_probe *probes;
    size_t probe_count, probe_capacity;
    uint64_t answered, unknown; /* probes, by hosts */
    uint64_t moved_version;     /* of the map that the last move has asked for */
    bool automatic;             /* operators also let the cluster choose the nodes */
    uint64_t dropped;           /* replicas */
};

/* Probes begin, and go on until the run ends. */
void placements_probe(struct cluster *c, uint64_t every_us);
/* So do moves. */
void placements_begin(struct cluster *c);
/* In the first map, each partition gets three automatic replicas. keyless: so does that of group 0, in a new group. */
void placements_use_automatic(struct cluster *c, bool keyless);
/* Asks the leader for this map. The request may be lost. */
void placements_propose(struct cluster *c, const struct partition_map *map);
/* Asks the leader for a map in which the group has these voters and nodes: bit i is machine i; 0: any. It may be lost. */
void placements_move(struct cluster *c, uint32_t group, uint32_t voters, unsigned nodes);

void placements_sent(struct cluster *c, size_t node, const struct msg *m);
/* True: the entry is a probe. */
bool placements_committed(struct cluster *c, const struct entry *e);

/* Whether the node is in the committed configuration of the group, which is not 0. */
bool placements_has(const struct cluster *c, uint32_t group, size_t node);
/* Whether each group survives if this node loses its files. */
bool placements_may_damage(const struct cluster *c, size_t node);
/* The number of moves that the leader plans; SIZE_MAX: there is no leader that could know. */
size_t placements_planned(const struct cluster *c);
/* Rule 3 */
bool placements_reached(const struct cluster *c);

#endif
