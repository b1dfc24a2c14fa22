/* SPDX-License-Identifier: Apache-2.0 */
/*
 * etcd_file.h: reads and writes the database of etcd 3.4 to 3.7. A snapshot is that database (bolt.h), and then its
 * SHA-256. Numbers are big-endian. etcd_fields.h has the fields of the protobuf messages. The buckets, with their keys
 * and values:
 *
 *   alarm      the key is a message with the member and the type of the alarm
 *   auth       authEnabled: one byte; authRevision: u64
 *   authRoles  name: a message with the name and the permissions
 *   authUsers  name: a message with the name, the hash of the password, the roles and the options
 *   key        revision i64, "_", sub i64, and "t" for a deletion: mvccpb.KeyValue. An empty value only raises the
 *              revision
 *   lease      id i64: a message with the id and the TTL
 *   meta       scheduledCompactRev, finishedCompactRev: as a key of `key`; consistent_index: u64; storageVersion: text,
 *              since 3.6
 *
 * The other buckets describe the members, which a restore replaces.
 */
#ifndef HOLDFAST_FILES_ETCD_FILE_H
#define HOLDFAST_FILES_ETCD_FILE_H

#include "auth.h"
#include "restore.h"

/* In the order of their names. */
enum etcd_bucket {
    ETCD_ALARM,
    ETCD_AUTH,
    ETCD_ROLES,
    ETCD_USERS,
    ETCD_CLUSTER,
    ETCD_KEY,
    ETCD_LEASE,
    ETCD_MEMBERS,
    ETCD_REMOVED,
    ETCD_META,
    ETCD_BUCKETS
};
extern const char *const etcd_bucket_names[ETCD_BUCKETS];

/*
 * Gives the contents of the first `size` bytes to the sink. *applied_index: of the last entry of etcd's log that the
 * database has.
 * auth: from auth_create; it gets the users and roles too.
 *
 * ERR_CORRUPT, ERR_IO; ERR_INVALID, ERR_TOO_LARGE: holdfast cannot hold something. `problem` says why, without the
 * path. Errors of the sink are returned.
 */
MUST_USE enum err etcd_read(int fd, uint64_t size, struct backup_sink *sink, uint64_t *applied_index, struct auth *auth,
                            struct problem *problem);

struct etcd_output {
    bool (*write)(void *context, struct view bytes); /* false: give up */
    void *context;
    int64_t revision, compact_revision; /* results */
};
/* Writes a snapshot with the contents of the backup. ERR_IO: `write` has failed. Otherwise as backup_contents. */
MUST_USE enum err etcd_write(struct backup *backup, struct etcd_output *output, struct problem *problem);

#endif
