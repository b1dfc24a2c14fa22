/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_actor.h: the log actor owns raft.db, which holds the Raft log, the term, the vote and the node's identity.
 *
 * In    from raft: entries to persist, ranges to read, the index up to which the log may be trimmed, identity changes
 *       from apply: LOG_AWAIT
 *       from space: whether the disk is short of space
 *       from groups: questions about groups that begin to run on this node
 * Out   to raft: RAFT_DURABLE after each commit, RAFT_LOG_ENTRIES
 *       to apply: APPLY_LOGGED
 *       to supervisor: SUPERVISOR_PROBED
 */
#ifndef HOLDFAST_LOG_ACTOR_H
#define HOLDFAST_LOG_ACTOR_H

#include "node/node_actors.h"

/* db moves in. */
struct actor *log_actor_create(struct log_db *db, const struct node_actors *actors);

#endif
