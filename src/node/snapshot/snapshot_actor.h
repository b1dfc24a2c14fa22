/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_actor.h: the snapshot actor reads kv.db as a whole: it computes its hash (table_hash.h), and it sends a copy
 * of the file to a client or to a member that lacks entries which the log no longer holds (Raft §7,
 * snapshot_outgoing.h). It also writes the snapshot that this node receives (snapshot_incoming.h), and scans kv.db for
 * damage (table_scan.h).
 *
 * In    from apply: SNAPSHOT_BEGIN, once kv.db holds all that was applied when the request came; SNAPSHOT_CANCEL;
 *       SNAPSHOT_INSTALL, a received snapshot is in use now
 *       from flush: SNAPSHOT_FROZEN
 *       from clients: SNAPSHOT_ACK
 *       from multi: SNAPSHOT_FILL
 *       from raft: SNAPSHOT_GO and SNAPSHOT_STOP for a member's copy; SNAPSHOT_CHUNK, SNAPSHOT_DISCARD and
 *       SNAPSHOT_ABANDON for a received one; SNAPSHOT_SCAN
 * Out   to clients: CLIENT_SNAPSHOT
 *       to multi: SNAPSHOT_ACK
 *       to flush: FLUSH_FREEZE, FLUSH_THAW
 *       to raft: RAFT_SNAPSHOT_READY, RAFT_SNAPSHOT_CHUNK, RAFT_CHUNK_TAKEN, RAFT_INSTALLED, RAFT_SCANNED, RAFT_HASHED
 */
#ifndef HOLDFAST_SNAPSHOT_ACTOR_H
#define HOLDFAST_SNAPSHOT_ACTOR_H

#include "config.h"
#include "node/node_actors.h"

/* config and meta, which describes the table in use, are borrowed for the call. */
struct actor *snapshot_actor_create(const struct config *config, const struct kv_meta *meta,
                                    const struct node_actors *actors);

#endif
