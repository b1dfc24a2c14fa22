/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_actor.h: the space actor watches the free space of the file system that holds the data directory, and the
 * memory of the process (node/spare_memory.h).
 *
 * In    time; from groups: SPACE_GROUP
 * Out   to raft: RAFT_SPACE, after each look
 *       to log and flush: LOG_SPACE and FLUSH_SPACE, when the disk becomes short of space and when it no longer is;
 *       LOG_SPACE also when disk_usage.tight changes
 */
#ifndef HOLDFAST_SPACE_ACTOR_H
#define HOLDFAST_SPACE_ACTOR_H

#include "node/node_actors.h"
#include "node/process/machine_memory.h"

/* space moves in; memory is copied. */
struct actor *space_actor_create(struct space **space, const struct machine_memory *memory,
                                 const struct node_actors *actors);

#endif
