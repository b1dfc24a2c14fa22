/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backups.h: what group 0 does for the backup service. It elects the active service and keeps its report in a system
 * row (backup_report.h). It also answers the service's query for users, roles, leases and the partition map, which a
 * watch does not show. times.h defines marks.
 */
#ifndef HOLDFAST_KV_BACKUPS_H
#define HOLDFAST_KV_BACKUPS_H

#include "kv.h"

/* Zero-initialised: no service has called. */
struct backups {
    struct backup_status status;     /* as in the row */
    uint64_t cluster_id;             /* of the last applied configuration ... */
    struct membership_policy policy; /* ... and its policy */
    /* A cache for backups_read: the digest of the system rows, and the state that it is from. 0: none. */
    uint64_t rows_digest, auth_changes, map_version;
};

/*
 * Applies COMMAND_BACKUP. The result, which may be NULL, gets the encoded status as its message. Returns OK, or
 * ERR_MALFORMED or ERR_INVALID if the command is refused.
 */
enum err backups_apply(struct kv *kv, const struct command *c, struct result *result);
/* Call this when a mark was added, from FEATURE_LEVEL_0_4 on. jumped: the clock has jumped since the previous mark. */
void backups_note_clock(struct kv *kv, uint64_t cluster_time_us, bool jumped);
/*
 * Call this after COMMAND_TIME. If the new mark has a revision that is not archived, it notes since when the archive
 * lags.
 */
void backups_note_mark(struct kv *kv);
/* A configuration was applied. After `holdfastctl recover` it is that of a new cluster, which has no archive yet, and
 * whose origin is the cluster before. */
void backups_note_cluster(struct kv *kv, const struct configuration *configuration);
/* Answers QUERY_BACKUP_STATE. */
void backups_read(struct kv *kv, const struct query *q, struct result *result);
/* Reads the struct from the system rows, which are loaded. ERR_CORRUPT. */
MUST_USE enum err backups_load(struct kv *kv);

#endif
