/* SPDX-License-Identifier: Apache-2.0 */
/*
 * store.h: how holdfast keeps data on a disk. Only src/store and src/files use SQLite. The contracts of src/store are
 * in
 *
 *   log_db.h        raft.db: log, term, vote and identity of the node
 *   kv_table.h      kv.db: keys, revisions and leases; written in batches, read by key and by range
 *   kv_snapshot.h   copies of kv.db for backups and other nodes, and hashes to compare members
 *   kv_check.h      scans of kv.db for damage, and what becomes of a damaged file
 *   space.h         free space on the disk
 *   data_dir.h      the lock on a data directory
 *
 * This header has what they share. The files in a data directory:
 *
 *   raft.db             written by the log actor (log_db)
 *   raft.mark           what raft.db must at least contain, so that a damaged raft.db is noticed; written through the
 *                       VFS, not through SQLite
 *   group-<g>/kv-<n>.db written by the flush actor (kv_writer), read by the apply actor on its own connection
 *                       (kv_reader); the symbolic link kv.db leads operators to it
 *
 * Invariants
 *  1. Exactly one connection writes a file AND runs its checkpoints. All others are read-only (SQLite before 3.51.3 has
 *     the WAL-reset race).
 *  2. Only SQLite opens, copies or hashes a live database file or its -shm (trap 57).
 *  3. All file access goes through the default SQLite VFS, so that the simulator's in-memory disk sees all of it.
 *  4. A write or sync error on raft.db is final: the handle refuses everything after it (trap 20).
 *
 * A handle belongs to one actor. Connections are opened with SQLITE_OPEN_NOMUTEX.
 */
#ifndef HOLDFAST_STORE_H
#define HOLDFAST_STORE_H

#include "base.h"
#include "feature.h"
#include "membership.h"

/*
 * The newest formats of raft.db and kv.db (PRAGMA user_version) that this version understands. A file of holdfast 0.1
 * has DB_FORMAT_0_1. Once the cluster uses a feature level (feature.h), its files have the format DB_FORMAT_0_1 + that
 * level. So an older version refuses them with a clear message, before it meets data that it cannot read.
 */
#define DB_FORMAT_0_1 2
#define LOG_DB_FORMAT (DB_FORMAT_0_1 + FEATURE_LEVEL_NEWEST)
#define KV_DB_FORMAT  (DB_FORMAT_0_1 + FEATURE_LEVEL_NEWEST)
/* A new file has today's tables. It has the number that the previous release accepts for them until it learns its
 * cluster's level, so that a node that joins during an upgrade can still be rolled back. */
#define DB_FORMAT_OF_NEW_FILES (DB_FORMAT_0_1 + FEATURE_LEVEL_OLDEST)

#define DAMAGE_TEXT_MAX 160 /* bytes of a sentence about damage */

/* What kv.db says about itself, as it is on the disk. */
struct kv_meta {
    uint64_t generation; /* of the file: a received snapshot gets the next number */
    uint64_t applied_index, applied_term;
    int64_t revision;          /* 1 when empty */
    int64_t compact_revision;  /* 0: never compacted */
    uint64_t cluster_time_us;  /* greatest time stamp of an applied entry */
    uint64_t compact_progress; /* up to this change id, compaction has removed its rows */
    uint64_t digest;           /* of what all entries have changed (digests.h); 0: the group keeps none yet */
    bool has_checksums;        /* all rows have one */
    bool damaged;              /* the table cannot be used. Only generation and perhaps configuration describe it */
    /* From the newest CONFIG entry at or below applied_index, even if the log no longer has that entry. count 0: no
     * such entry was applied yet. */
    struct configuration configuration;
};

/* Counters of one database, for monitoring. */
struct db_figures {
    uint64_t file_bytes, used_bytes, wal_bytes;
    uint64_t commits, checkpoints;
    uint64_t checkpoint_blocked_count; /* in a row, because a reader's open transaction pins the WAL */
    uint64_t last_commit_us, longest_commit_us;
    uint64_t pinned_us; /* how long an open read transaction has pinned the WAL; 0: none does */
};

#endif
