/* SPDX-License-Identifier: Apache-2.0 */
/*
 * balance.h: chooses the nodes of the automatic partitions (`replicas = 3`). A pure function, which the leader of group
 * 0 calls about once a second. A *move* is a new list of nodes for one partition. The leader writes it into the map,
 * and the partition's group does the rest (placement.h).
 *
 * The *weight* of a partition is its share of all bytes plus its share of all writes. The *load* of a member is the sum
 * of the weights of its replicas. Moves have these reasons, in this order:
 *
 *   repair   a node is silent or sick for heal_after_s, draining or no member, or their number is wrong
 *   zones    two replicas share a zone, and another zone has fewer
 *   load     a member would still have clearly more load than the target had before
 *
 * Rules
 *  1. One move at a time. A repair waits only for other repairs. No move waits for one that cannot go on because a node
 *     is silent or its group has no leader.
 *  2. A target has been steady for `stable_us`, and has disk space for the replica.
 *  3. A move for load never puts more replicas into one zone, and lowers the sum of the squares of all loads by a
 *     margin, alone or together with a lighter replica that then goes the other way. So replicas do not swing, also if
 *     the weights change a little.
 *  4. Nothing moves while the autopilot is paused. Only repairs begin during a split or merge.
 *  5. A partition that awaits a backup counts with its future size. While it is empty, it moves without waiting, and it
 *     leaves a member whose disk is too small for the loads that it awaits.
 */
#ifndef HOLDFAST_BALANCE_H
#define HOLDFAST_BALANCE_H

#include "placement.h"

#define BALANCE_MOVES_MAX 32
/* The disk space that a node needs during a load beside the rows, for raft.db and the write-ahead logs. */
#define BALANCE_LOAD_LOG_BYTES (UINT64_C(64) << 20)

/* A node's knowledge of all groups. All borrowed. */
struct groups_view {
    const struct partition_map *map;
    const struct group_report *reports;
    size_t report_count;
    const struct outages *outages; /* may be NULL without reports */
    const struct rooms *rooms;
};

/* The moves that lead to an even cluster, as sentences for the operator. */
struct balance_plan {
    size_t count;
    bool more; /* further moves follow */
    char moves[BALANCE_MOVES_MAX][PILOT_REASON_MAX];
};

struct balance_decision {
    struct balance_plan plan;
    bool due;               /* the first move of the plan may begin now */
    bool is_free;           /* ... and copies no data, so the next one need not wait (rule 5) */
    size_t at;              /* the place in the map of the partition that the first move changes */
    struct partition place; /* the voters and nodes that the first move gives to that partition */
};

/* Plans the moves, and decides whether the first one may begin. `cluster` is the view of the leader of group 0. The
 * caller passes false for `patient` when the last move takes too long; rule 1 then does not apply. */
void balance_decide(const struct pilot_view *cluster, const struct groups_view *groups, bool patient,
                    struct balance_decision *out);

/* Clears `awaits_replica` in `next`, a copy of the map, for the partitions that may accept writes: they and group 0
 * have several voters, or the operator has asked for only one. `cluster` is the committed configuration. True: it has
 * cleared one. */
bool balance_restored(const struct configuration *cluster, const struct groups_view *groups,
                      struct partition_map *next);
/* Whether the partitions that await a backup have nodes with room for it. If not, `reason` (PILOT_REASON_MAX bytes)
 * says what is missing. The result holds only before the load begins. */
bool balance_fits_load(const struct partition_map *map, const struct configuration *cluster, const struct rooms *rooms,
                       char *reason);

#endif
