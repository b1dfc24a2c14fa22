/* SPDX-License-Identifier: Apache-2.0 */
/*
 * load.h: sends the keys of a backup to the partitions of a running cluster that await them (partition.h,
 * `awaited_revision`). The rows go through each partition's log, so they are replicated as they arrive.
 *
 * A partition takes its rows in the order of their changes, and remembers the last one. So an interrupted load resumes
 * there, provided that the source gives each key the same change again.
 *
 * Neither a snapshot nor an archive has its rows in a useful order, and there may be no space for a copy. So:
 *
 *  1. The source lists its keys with their sizes and *places*, which say where it finds a value again.
 *  2. Each partition's keys are cut into *steps* of one request. The steps are ordered in rounds, with one step of each
 *     partition in a round, so that all partitions work in parallel.
 *  3. That order is cut into *windows*. A window is read in the order of its places, sorted back, and sent.
 */
#ifndef HOLDFAST_CLI_LOAD_H
#define HOLDFAST_CLI_LOAD_H

#include "backup_report.h"
#include "cli/connection/session.h"
#include "command.h"
#include "partition.h"

/* What a running cluster awaits. */
struct awaited {
    struct partition_map map; /* free it, also after an error */
    int64_t revision;         /* that the first awaiting partition needs; 0: none awaits a backup */
    uint64_t cluster_id;
    struct backup_origin origin; /* only with load_awaits_restore */
};

struct load;

struct load_source {
    int64_t revision;      /* only the partitions that await this one are loaded */
    uint64_t window_bytes; /* of temporary space; 0: a window must fit in memory */
    /* Calls load_add for each key, in ascending order of changes. */
    enum err (*list)(void *context, struct load *load, struct problem *problem);
    /* *out is borrowed until the next call. */
    enum err (*read)(void *context, uint64_t place, struct key_value *out, struct problem *problem);
    void *context;
};

/* The index of the key's partition, for load_add. */
size_t load_partition_of(const struct load *load, struct view key);
/* Ignores a key that is not needed. bytes: of its key and value. ERR_DISK_FULL, ERR_IO: of a temporary file. */
MUST_USE enum err load_add(struct load *load, size_t partition, uint64_t change, size_t bytes, uint64_t place);

/*
 * Waits until the partitions are on nodes with room for them, loads them, and returns once they serve. It needs the
 * root role, reports progress on stderr, and outlasts leader changes. ERR_CLOSED: the cluster has rejected a request,
 * or has been unavailable for minutes. Other errors are those of the source, and of temporary files.
 *
 * arguments  with their credentials loaded
 */
MUST_USE enum err load_run(const struct cli_arguments *arguments, const struct load_source *source,
                           struct problem *problem);

/* ERR_CLOSED, ERR_PERMISSION_DENIED, ERR_MALFORMED. */
MUST_USE enum err load_awaited(const struct cli_arguments *arguments, struct awaited *out, struct problem *problem);

/*
 * For a restore that finds its node running: whether that cluster awaits a backup. If not, it prints why.
 *
 * config   the configuration of the node, which also says how to reach it
 * to_node  becomes a copy of `arguments` for load_run. The caller frees its credentials, whatever the result
 */
bool load_awaits_restore(const struct cli_arguments *arguments, const struct config *config,
                         struct cli_arguments *to_node, struct awaited *out);
/* Prints the plan of such a restore or, with is_done, its result. name: of the backup. */
void load_print(const struct cli_arguments *arguments, const struct awaited *awaited, const char *name, bool is_done);

/* Roughly the bytes that a key takes in kv.db. */
uint64_t load_row_bytes(size_t key_bytes, size_t value_bytes);

#endif
