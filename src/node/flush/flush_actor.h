/* SPDX-License-Identifier: Apache-2.0 */
/* flush_actor.h: the flush actor owns the only connection that writes to kv.db.
 *
 * In    from apply: FLUSH_BATCH, changes to write in one transaction; FLUSH_HOLD, the revision that reads still need;
 *       FLUSH_INSTALL, a received snapshot that replaces the table (node/install.h); FLUSH_PURGE
 *       from snapshot: FLUSH_FREEZE and FLUSH_THAW, around the time in which it sends or hashes kv.db
 *       from space: FLUSH_SPACE, the room on the disk
 * Out   to apply: APPLY_FLUSHED, APPLY_FLUSH_STALLED, APPLY_COMPACTED, APPLY_INSTALLED, APPLY_PURGED
 *       to snapshot: SNAPSHOT_FROZEN
 *       to raft: RAFT_KV_DURABLE, up to which index the log may be trimmed; RAFT_CHECKSUMS */
#ifndef HOLDFAST_FLUSH_ACTOR_H
#define HOLDFAST_FLUSH_ACTOR_H

#include "node/node_actors.h"

/* writer moves in; data_dir is copied. */
struct actor *flush_actor_create(struct kv_writer *writer, const char *data_dir, const struct node_actors *actors);

#endif
