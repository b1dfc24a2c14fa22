/* SPDX-License-Identifier: Apache-2.0 */
/*
 * partition_request.h: an operator's request to change the partitions, and the map that it leads to. The node that gets
 * the request proposes this map. holdfastctl uses the same function for its plans.
 */
#ifndef HOLDFAST_PARTITION_REQUEST_H
#define HOLDFAST_PARTITION_REQUEST_H

#include "partition.h"

#define PARTITION_FIRST_NAME "main" /* of all keys, in a cluster that began without partitions */

/* The numbers are those of holdfast.proto. */
enum partition_action { PARTITION_SPLIT = 1, PARTITION_MERGE, PARTITION_MOVE, PARTITION_RENAME, PARTITION_CANCEL };

struct partition_request {
    enum partition_action action;
    /* Only the name is set, which for a split is that of the new partition or "". With `place`, the voters and nodes
     * are set too. The bounds are never used. */
    struct partition partition;
    bool place; /* split: otherwise the new partition has the voters and nodes of the old one */
    bool lower; /* split: the new partition gets the keys before `at` */
    uint8_t at[PARTITION_BOUND_MAX];
    size_t at_size;
    char other[PARTITION_NAME_MAX + 1]; /* merge: the neighbour that gets the keys; rename: the new name */
};

/* NULL: no partition has the name. */
const struct partition *partition_map_named(const struct partition_map *m, const char *name);
/* Turns the map, which has partitions, into its next version. A move of the partition in group 0 begins a transfer, as
 * a split does. The new group has no founders yet. After ERR_INVALID the map is unchanged, and `problem`
 * (PARTITION_PROBLEM_MAX bytes) says why. */
MUST_USE enum err partition_request_apply(const struct partition_request *r, struct partition_map *m, char *problem);

#endif
