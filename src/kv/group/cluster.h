/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster.h: what group 0 remembers for all groups of a cluster with partitions: the partition map, the *bound* (the
 * sequencer may give out revisions up to it), and the terms of the groups' leaders. All of it is in system rows
 * (system.h). This struct has the same in a form that is quick to read.
 *
 * The bound and each term only rise. So it does no harm if an old entry about them comes late.
 */
#ifndef HOLDFAST_KV_CLUSTER_H
#define HOLDFAST_KV_CLUSTER_H

#include "kv.h"
#include "partition.h"

struct cluster {
    struct partition_map map; /* version 0: there is none */
    int64_t bound;
    struct kv_leader *leaders; /* ascending by group */
    size_t leader_count, leader_capacity;
};

/* Applies MAP, BOUND or LEADER. */
void cluster_apply(struct kv *kv, const struct command *c, enum err *refusal);
/* Reads the struct from the system rows, which are loaded. ERR_CORRUPT. */
MUST_USE enum err cluster_load(struct kv *kv);
void cluster_free(struct kv *kv);

#endif
