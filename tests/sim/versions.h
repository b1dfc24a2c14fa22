/* SPDX-License-Identifier: Apache-2.0 */
/*
 * versions.h: in one run of three the machines run two versions. An operator upgrades them one by one and takes some
 * back, while other faults happen. The operator also drains members.
 *
 * The old version is the previous release. It runs the same program, but announces FEATURE_LEVEL_OLDEST
 * (include/feature.h), and refuses to start on files with a higher level; the machine then gets the new version.
 *
 * Rules that are checked here:
 *  1. A machine with the old version never has a configuration of a level that it cannot read. So it also has no such
 *     entry or snapshot.
 *  2. No leader raises the level after a member has run the old version for so long that the leader must know it.
 *  3. At the end, when all machines have the new version, the members agree on it.
 */
#ifndef HOLDFAST_SIM_VERSIONS_H
#define HOLDFAST_SIM_VERSIONS_H

#include "node/node.h"

struct cluster;

struct versions_plan {
    bool on, healed;
    uint64_t random;
    uint64_t raised_index; /* index of the last configuration with a level that was checked */
};

struct versions_figures {
    uint64_t exchanged, refused_starts, agreed, drains;
};

/* Draw from the seed whether this run mixes versions, and which machines begin with the old one. */
void versions_draw(struct cluster *c);
/* The operator begins to exchange versions (begin), and at the end upgrades every machine (heal). */
void versions_begin(struct cluster *c);
void versions_heal(struct cluster *c);
/* The machine has opened its files. True if its version would have refused them. */
void versions_starts(struct cluster *c, size_t node, const struct node_stores *stores);
/* Adapt the identity that the machine announces, and its raft actor before that starts. */
void versions_hello(const struct cluster *c, size_t node, struct peer_hello *hello);
void versions_created(const struct cluster *c, size_t node);
/* The machine's raft actor has handled a batch. */
void versions_ran(struct cluster *c, size_t node);
bool versions_settled(const struct cluster *c);

#endif
