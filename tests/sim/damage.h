/* SPDX-License-Identifier: Apache-2.0 */
/*
 * damage.h: damages the kv.db of replicas while clients work, and lets a replica apply an entry wrongly.
 *
 * A damage is *open* until the table is replaced, or until a whole scan has found nothing. Only one is open at a time. Meanwhile
 * the checks do not read that table. All answers to clients are judged as always.
 *
 * Rules
 *  1. In every run, only a replica that the simulator has damaged calls itself damaged, and members differ only after a wrong apply.
 *  2. After a whole scan that has found nothing, the replica has the same state as the others (RULE_STATE_MACHINE_SAFETY).
 *  3. At the end no damage is open.
 */
#ifndef HOLDFAST_SIM_DAMAGE_H
#define HOLDFAST_SIM_DAMAGE_H

#include "checkers.h"
#include "disk_damage.h"

struct cluster;

struct damage_figures {
    uint64_t made, in_wal, at_leaders, in_snapshots, in_transfers;
    uint64_t repaired;
    uint64_t scans; /* complete ones, also in runs without damage */
};

struct damage {
    bool draws; /* damage happens at random */
    uint64_t random;
    bool open;
    size_t node; /* of the last one, like the next three */
    uint32_t group;
    unsigned scans;   /* that have ended since */
    bool drifts;      /* it is a wrong apply ... */
    bool drift_waits; /* ... of the next put */
    bool found;       /* the replica knows of it */
    bool ever_drifted;
    uint64_t ever[CHECKS_NODES_MAX];   /* a bit for each group */
    uint64_t unsafe[CHECKS_NODES_MAX]; /* the same: it is open, or was when the node left the cluster */
    uint64_t marked[CHECKS_NODES_MAX]; /* the same: it was damaged since it came, also if scans have found nothing */
    uint64_t copied_partly[CHECKS_NODES_MAX]; /* the same: the copy of the disk has a part of a snapshot */
    uint64_t generations[CHECKS_NODES_MAX][64];
    struct damage_figures figures;
};

/* Draws the settings of scans. */
void damage_config(const struct cluster *c, struct config *shared);
/* From now on, until damage.draws is cleared. */
void damage_begin(struct cluster *c);
/* For scenarios. tree: as in struct disk_damage. False: nothing was damaged. */
bool damage_table(struct cluster *c, size_t node, uint32_t group, enum harm harm, const char *tree);
void damage_next_put(struct cluster *c, size_t node, uint32_t group);
/* The scenario corrupts the table itself. */
void damage_open(struct cluster *c, size_t node, uint32_t group);

/* The node's disk has been copied (losses.h). */
void damage_disk_copied(struct cluster *c, size_t node);
/* Only the tables have gone back to that copy. If it caught a snapshot in transit, raft.db may by now name that file,
 * which is incomplete. The replica is then right to call it damaged. */
void damage_tables_put_back(struct cluster *c, size_t node);

/* The replica has opened its table. */
void damage_opened(struct cluster *c, size_t node, uint32_t group, const struct kv_meta *meta);
/* The node starts again, because it has found damage. */
void damage_found(struct cluster *c, size_t node, const char *detail);
/* Call it after the other checks have seen the message. */
void damage_sent(struct cluster *c, struct actor *to, const struct msg *m);
bool damage_is_in(const struct cluster *c, size_t node, uint32_t group);
/* For stage_wait. */
bool damage_is_over(const struct cluster *c, size_t unused);

#endif
