/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore.h: a backup becomes the data directory of a new cluster. Offline, in holdfastctl: no daemon runs on the
 * directory.
 *
 * A backup is a file that `holdfastctl snapshot save` wrote (its last 32 bytes are the SHA-256 of the others), or a
 * copy that SQLite made with VACUUM INTO.
 *
 * The restored node is the only member of a new cluster with a new random id. It starts dormant, and lists the old
 * cluster as its predecessor (rival.h). The other nodes start with empty data directories, find the restored node
 * through their configuration, join it, and receive a copy of the data.
 *
 * Invariants
 *  1. backup_open never writes to the backup or beside it.
 *  2. restore_run writes the file `restoring` first and removes it last. While that file exists the directory is no
 *     data directory: holdfastd and recover refuse it (restore_check_marker), and the next restore_run begins again.
 */
#ifndef HOLDFAST_RESTORE_H
#define HOLDFAST_RESTORE_H

#include "backup_report.h"
#include "backup_sink.h"
#include "former_members.h"
#include "log_db.h"
#include "partition.h"
#include "revision_jump.h"

/* ---- a backup file ------------------------------------------------------------------------------- */

#define BACKUP_NAMES_MAX 1023
/* A restore keeps larger files out of the page cache, because a drill or an undo may run beside a node. */
#define RESTORE_CACHED_BYTES_MAX (UINT64_C(256) << 20)

struct backup_facts {
    uint64_t bytes;           /* of the database, without the digest */
    bool own;                 /* from backup_open_own */
    bool has_digest;          /* written by `snapshot save` */
    bool has_checksums;       /* all its rows have one; not so before holdfast 0.3 */
    bool plain_copy;          /* copied from a data directory by something else than SQLite */
    int64_t revision;         /* 1 when empty */
    int64_t compact_revision; /* 0: never */
    uint64_t key_count, lease_count;
    bool partial;                            /* it is one group of a cluster with partitions */
    struct partition_map partitions;         /* the partitions that a restore creates; count 0: none */
    uint64_t cluster_id;                     /* of the cluster it comes from; 0: from a node without a cluster */
    char members[BACKUP_NAMES_MAX + 1];      /* names of that cluster's members, separated by ", " */
    char peers[FORMER_MEMBERS_TEXT_MAX + 1]; /* their addresses, as in former_members.h */
    bool has_policy; /* not so for etcd's and kine's files, and archives of holdfast 0.5 or older */
    struct membership_policy policy;
    struct revision_past past; /* without a time if the file has no time marks */
};

struct backup;

/*
 * Open a backup and check all of it: kind, format, length, digest, SQLite's structure, the checksum of every row,
 * and that no row is missing.
 *
 * path     borrowed
 * problem  on error: one sentence that says what is wrong with the file and what to do
 *
 * ERR_NOT_FOUND, ERR_IO: it cannot be read. ERR_INVALID: not a backup of holdfast. ERR_TRUNCATED, ERR_CHECKSUM,
 * ERR_CORRUPT: damaged. ERR_NEWER_FORMAT.
 */
MUST_USE enum err backup_open(const char *path, struct backup **out, struct problem *problem);
/* Opens a backup that this process has just written or received. It leaves out the checks that read all rows. */
MUST_USE enum err backup_open_own(const char *path, struct backup **out, struct problem *problem);
void backup_close(struct backup **b); /* NULL is fine */
const struct backup_facts *backup_facts(const struct backup *b);

struct backup_key {
    struct view key, value; /* borrowed until the next call */
    int64_t lease;          /* 0: none */
};
/* Scan the keys that begin with a prefix, in order. One scan at a time; prefix is borrowed until its end. */
MUST_USE enum err backup_scan_start(struct backup *b, struct view prefix);
/* ERR_NOT_FOUND at the end, ERR_CORRUPT. */
MUST_USE enum err backup_scan_next(struct backup *b, struct backup_key *out);
/* The least key that is not before `from`, borrowed until the next call. ERR_NOT_FOUND, ERR_CORRUPT, ERR_IO. */
MUST_USE enum err backup_first_key(struct backup *b, struct view from, struct key_value *out);
/* Calls `visit` for the newest row of each key, in the order of their changes, and returns its error. ERR_CORRUPT,
 * ERR_IO. */
typedef enum err backup_visit_fn(void *context, uint64_t change, struct view key, size_t value_bytes);
MUST_USE enum err backup_each_key(struct backup *b, backup_visit_fn *visit, void *context);
/* The pair of such a row, borrowed until the next call. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err backup_pair_at(struct backup *b, uint64_t change, struct key_value *out);
/* How long a lease lasted without a keepalive. ERR_NOT_FOUND. */
MUST_USE enum err backup_lease_ttl(struct backup *b, int64_t lease, int64_t *ttl_s);

/*
 * Gives users, leases and all changes that clients can read to the sink. Leases are ordered by their ids as unsigned
 * numbers.
 * ERR_INVALID: it is one group of a cluster with partitions. ERR_CORRUPT. Other errors of the sink are returned without
 * a `problem`.
 */
MUST_USE enum err backup_contents(struct backup *b, struct backup_sink *sink, struct problem *problem);

/* ---- restoring ----------------------------------------------------------------------------------- */

/* The node that a restore makes. All pointers are borrowed. */
struct restore_settings {
    const char *data_dir;
    const char *cluster;                /* names and addresses, as of the configuration file */
    const struct member *own;           /* id and roles are not looked at */
    struct membership_policy policy;    /* how many members should vote in the new cluster */
    int64_t revision;                   /* if it is above the backup's, all earlier ones are marked compacted */
    uint64_t now_ms;                    /* since 1970, to raise the revision of the users; 0: it stays */
    uint64_t seed;                      /* randomness for the member id */
    uint64_t cluster_id;                /* new, random, never 0 */
    const struct backup_origin *origin; /* heir_id is ignored. NULL: the backup's cluster and revision */
    bool awaits_replicas;               /* partitions that want several voters reject writes until they have them */
    /* Not NULL: no key is restored. Each partition awaits a load of so many bytes, and group 0 keeps none of them. */
    const uint64_t *awaited_bytes;
    bool may_move; /* the backup is a temporary file, which may become the table. Afterwards only its facts are valid */
};

struct restored {
    struct node_identity identity;
    struct kv_meta kv;
};

#define RESTORE_ROOM_BYTES (UINT64_C(64) << 20) /* to stay free: for raft.db, and for what the node needs to start */

/*
 * Whether a backup may be restored into this directory: it does not exist, is empty, holds what an interrupted
 * restore left, or is of a node that has never belonged to a cluster.
 * Changes no data. ERR_BUSY_FILE: a process uses it. ERR_INVALID: it is not empty. ERR_IO.
 */
MUST_USE enum err restore_look(const char *data_dir, struct problem *problem);

/*
 * Restore. Takes the directory (data_dir_take) for the life of the process.
 *
 * As restore_look; ERR_DISK_FULL, ERR_IO, ERR_CHECKSUM (the backup changed while it was copied).
 * After an error nothing is left but an empty directory, or the file `restoring` if even removing failed.
 */
MUST_USE enum err restore_run(struct backup *b, const struct restore_settings *settings, struct restored *out,
                              struct problem *problem);

/* This file exists as long as a restore into the directory is incomplete. */
#define RESTORE_MARKER "restoring"

/* Before a data directory is opened: ERR_CORRUPT if a restore into it was interrupted. */
MUST_USE enum err restore_check_marker(const char *data_dir, struct problem *problem);
/*
 * For a node that belongs to no cluster: ERR_CORRUPT if a backup was put into the directory
 * by hand. The node would found an empty cluster beside it.
 */
MUST_USE enum err restore_check_stray(const char *data_dir, struct problem *problem);

/* Why a node does not start with a table that log_db_recover refused with ERR_CLUSTER_MISMATCH, and what to do. */
void restore_explain_foreign(const char *data_dir, struct problem *problem);

#endif
