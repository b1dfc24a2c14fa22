/* SPDX-License-Identifier: Apache-2.0 */
/*
 * etcd_log.h: finds out whether etcd's log has writes that its database lacks. etcd answers a write when the log has
 * it, and commits the database later. So the database of an etcd that was killed may lack writes that clients have
 * seen.
 *
 * etcd 3.4 records its applied index only when keys, users or roles change. So later entries are usual, also after a
 * clean stop. The database lacks nothing if these entries would not change it.
 */
#ifndef HOLDFAST_FILES_ETCD_LOG_H
#define HOLDFAST_FILES_ETCD_LOG_H

#include "etcd_request.h"

#define ETCD_LOG_GRANTS_MAX 4096

struct etcd_log {
    struct etcd_state state;
    uint64_t applied_index; /* from the database */
    uint64_t missing_index; /* result: the database may lack writes from this entry on; 0: it lacks none */

    /* private to etcd_log.c */
    int64_t grants[ETCD_LOG_GRANTS_MAX]; /* leases that the database lacks, and that no entry has revoked yet */
    size_t grant_count;
    uint64_t revoke_index; /* of the last entry that took a lease from `grants` */
};

/* Reads all files of member/wal. ERR_NOT_FOUND: there are none. ERR_IO, ERR_CORRUPT. */
MUST_USE enum err etcd_log_read(const char *folder, struct etcd_log *log);
/* Reads the next file, which may be hostile. Errors as above. */
MUST_USE enum err etcd_log_read_file(int fd, struct etcd_log *log);

#endif
