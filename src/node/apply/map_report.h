/* SPDX-License-Identifier: Apache-2.0 */
/*
 * map_report.h: the apply actor of group 0 tells the node which partitions the cluster has. The map of partitions is in
 * the state machine, because each change of it is an entry of the log.
 *
 * It goes to the groups actor (GROUPS_MAP), which runs the groups, and to raft (RAFT_MAP), which proposes the first
 * map.
 */
#ifndef HOLDFAST_MAP_REPORT_H
#define HOLDFAST_MAP_REPORT_H

#include "kv.h"
#include "node/node_actors.h"

/* Remembers what was told already. Zero-initialised: nothing was. */
struct map_report {
    const struct partition_map *listed; /* in the configuration; NULL: none, or this is not group 0 */
    bool splits;                        /* the configuration has kv.split_bytes, so the map need not be as listed */
    bool told_keys;                     /* raft was told that the store has keys but no map */
    uint64_t version;                   /* of the map that was told last */
};

/* Tells the groups actor and raft what is new. Call it at the start and after entries were applied. */
void map_report_look(struct map_report *m, const struct kv *kv, const struct node_actors *links);

#endif
