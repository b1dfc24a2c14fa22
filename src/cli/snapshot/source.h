/* SPDX-License-Identifier: Apache-2.0 */
/*
 * source.h: opens the FILE that a snapshot command reads. A file of etcd or kine is converted into a temporary backup,
 * so the commands know only one format. A process has at most one source open.
 */
#ifndef HOLDFAST_CLI_SOURCE_H
#define HOLDFAST_CLI_SOURCE_H

#include "restore.h"

#include <limits.h>

enum source_kind { SOURCE_HOLDFAST, SOURCE_ETCD, SOURCE_KINE };

struct source {
    struct backup *backup;
    char path[PATH_MAX]; /* of the file; for etcd's data directory that of its database */
    enum source_kind kind;

    /* These are set only for a file of etcd or kine. */
    uint64_t bytes;   /* without the digest */
    uint64_t members; /* of etcd's cluster */
    bool has_digest, digest_right;
    const char *checked; /* for the operator: what the file is, and the checks that it passed */
};

/*
 * Checks all of the file, and prints warnings. Call source_close in any case. After an error `backup` is NULL, and the
 * other fields have what was found until then.
 *
 * force  take etcd's database even if its log may have later writes
 *
 * As backup_open. ERR_BUSY_FILE: the other store runs. ERR_TOO_FAR_BEHIND: it needs `force`. ERR_TOO_LARGE,
 * ERR_INVALID: holdfast cannot hold something. ERR_DISK_FULL: the temporary file cannot be made.
 */
MUST_USE enum err source_open(const char *path, bool force, struct source *out, struct problem *problem);
void source_close(struct source *s); /* harmless on a zeroed struct */

#endif
