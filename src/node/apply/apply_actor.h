/* SPDX-License-Identifier: Apache-2.0 */
/*
 * apply_actor.h: the apply actor owns the state machine (kv.h). It applies committed entries, answers the requests that
 * clients of this node made with them, and answers reads.
 *
 * In    from raft: APPLY_ENTRIES, APPLY_READ, APPLY_STATUS, APPLY_CLOCK, APPLY_INSTALL, APPLY_CONDEMN
 *       from clients: APPLY_READ for serializable reads, APPLY_READ_ON, APPLY_SNAPSHOT, APPLY_SNAPSHOT_CANCEL
 *       from flush: APPLY_FLUSHED, APPLY_FLUSH_STALLED, APPLY_COMPACTED, APPLY_INSTALLED, APPLY_PURGED
 *       from fetch: APPLY_FETCHED
 *       from log: APPLY_LOGGED
 *       from snapshot: APPLY_SCANNED
 *       from watch: APPLY_WATCH
 * Out   to clients: CLIENT_REPLY, CLIENT_STATUS, CLIENT_APPLIED, CLIENT_BARRIER, CLIENT_UNKNOWN, CLIENT_READ_IS_LONG
 *       to raft: RAFT_APPLIED, RAFT_MAP, and RAFT_PROPOSE for expired leases and automatic compaction
 *       to flush: FLUSH_BATCH, FLUSH_HOLD, FLUSH_INSTALL, FLUSH_PURGE
 *       to fetch: FETCH_PAGES
 *       to log: LOG_AWAIT
 *       to watch: WATCH_CHANGES, WATCH_INSTALL
 *       to snapshot: requests for a hash or a copy of kv.db
 *
 * Read apply_actor.c first. apply_reads.h has the reads, lease_expiry.h the end of leases, auto_compact.h the
 * compaction, map_report.h the map of partitions.
 */
#ifndef HOLDFAST_APPLY_ACTOR_H
#define HOLDFAST_APPLY_ACTOR_H

#include "config.h"
#include "node/node_actors.h"

struct apply_actor;

/* kv moves in. origin: marks the log entries that hold requests of this node. config: borrowed for the call; NULL: no
 * automatic compaction and no limits on reads. */
struct actor *apply_actor_create(struct kv *kv, uint64_t origin, const struct config *config,
                                 const struct node_actors *actors);

/* The state machine inside, borrowed. For tests and the simulator, between two handlers. */
struct kv *apply_actor_kv(struct apply_actor *self);

#endif
