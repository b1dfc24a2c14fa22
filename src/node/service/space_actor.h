/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_actor.h: the space actor watches the free space of the file system that holds the data directory.
 *
 * In    time; from groups: SPACE_GROUP
 * Out   to raft: RAFT_SPACE, after each look
 *       to log and flush: LOG_SPACE and FLUSH_SPACE, when the disk becomes short of space and when it no longer is;
 *       LOG_SPACE also when disk_usage.tight changes
 */
#ifndef HOLDFAST_SPACE_ACTOR_H
#define HOLDFAST_SPACE_ACTOR_H

#include "node/node_actors.h"

/* space moves in. */
struct actor *space_actor_create(struct space **space, const struct node_actors *actors);

#endif
