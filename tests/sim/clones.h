/* SPDX-License-Identifier: Apache-2.0 */
/*
 * clones.h: copies of machines that run beside their originals, at other addresses
 * (docs/decisions/0052-cloned-machines.md). A copy passes every check of names and certificates. It either boots from
 * the copied disk, or resumes a memory snapshot and keeps the boot id. It may reboot, and its original may be off
 * or restart, before or while it runs.
 *
 * A clone dials all members, but has no actors of its own: the run fails as soon as a node accepts its connection,
 * before anything that it could send matters. The run also fails if a node takes a real member for a clone.
 */
#ifndef HOLDFAST_SIM_CLONES_H
#define HOLDFAST_SIM_CLONES_H

#include "net.h"

struct cluster;

struct clones {
    uint64_t random;
    uint64_t count; /* copies taken */
    bool draws;
    struct net_clone of[NET_NODES_MAX];
};

/* From now on the connections of real members wait for a verdict, too. Call it once, before any clone starts. */
void clones_enable(struct cluster *c);
/* Replaces the machine's copy, which does not run yet. False: the node does not run, or has no cluster. */
bool clone_take(struct cluster *c, size_t node);
/* resumes: from the memory snapshot; otherwise it boots, or reboots if it runs. */
void clone_start(struct cluster *c, size_t node, bool resumes);
/* One seed of four has clones at random times, until clones_end. */
void clones_draw(struct cluster *c);
/* Switches all clones off. */
void clones_end(struct cluster *c);

#endif
