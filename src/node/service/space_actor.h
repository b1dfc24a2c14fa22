/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_actor.h: the space actor watches the free space of the file system that holds the data directory, and the
 * memory of the process (node/spare_memory.h).
 *
 * In    time; from groups: SPACE_GROUP
 * Out   to raft: RAFT_SPACE, after each look
 *       to log: LOG_SPACE, when disk_usage.low or disk_usage.tight changes
 *       to flush: FLUSH_SPACE, after each look while the disk is tight, and once when that ends
 */
#ifndef HOLDFAST_SPACE_ACTOR_H
#define HOLDFAST_SPACE_ACTOR_H

#include "node/node_actors.h"
#include "node/process/machine_memory.h"

/* space moves in; memory is copied. */
struct actor *space_actor_create(struct space **space, const struct machine_memory *memory,
                                 const struct node_actors *actors);

#endif
