/* SPDX-License-Identifier: Apache-2.0 */
/*
 * archive_load.h: loads the partitions that await a backup from the archive (cli/restore/load.h). `backup restore` uses
 * it for a store that fits on no single node, and `recover` for a partition without any replica.
 *
 * It makes no copy of the store. A first pass sorts only the keys, to find the last change of each. The values are then
 * read again in windows, which take a small part of the free space in TMPDIR.
 */
#ifndef HOLDFAST_CLI_ARCHIVE_LOAD_H
#define HOLDFAST_CLI_ARCHIVE_LOAD_H

#include "cli/arguments.h"
#include "extract.h"

struct archive_source;

/*
 * Opens the archive that the command's options name: -f, --archive, --identity-file, --s3-credentials-file and
 * --s3-ca-file. The machine need not be a node. It reads only the names of files.
 *
 * cluster_id  of the cluster whose backups are wanted
 * newest      its newest restorable point; stamp_time_ms gives the time
 * out         always set; close it also after an error
 *
 * ERR_CONFIG and the errors of config_load: no archive is configured. ERR_NOT_FOUND: it has nothing restorable of this
 * cluster. ERR_IO.
 */
MUST_USE enum err archive_source_open(const struct cli_arguments *arguments, uint64_t cluster_id,
                                      struct archive_source **out, struct point *newest, struct problem *problem);
/*
 * Reads the newest restorable point, and gives its puts and deletions to `visit`. Errors are those of extract.
 *
 * revision       of that point
 * full_revision  of the full copy with which the records begin
 */
MUST_USE enum err archive_source_scan(struct archive_source *source, extract_change_fn *visit, void *context,
                                      int64_t *revision, int64_t *full_revision, struct problem *problem);
/* Whether files exist that lead to this revision. */
bool archive_source_has(const struct archive_source *source, int64_t revision);
/*
 * Loads every awaiting partition of the running cluster as of its `awaited_revision`, and returns once they serve. Only
 * their keys change: users and leases stay, a key whose lease has ended expires at once, and watchers get `compacted`.
 * After an error or interruption, another call resumes. Errors are those of extract and load_run.
 *
 * arguments  with the credentials of a root user loaded
 */
MUST_USE enum err archive_source_load(struct archive_source *source, const struct cli_arguments *arguments,
                                      struct problem *problem);
void archive_source_close(struct archive_source **source); /* NULL is fine */

/* As archive_source_load, for the partitions that await the order's target, which must be a revision. */
MUST_USE enum err archive_load(const struct extract_order *order, const struct cli_arguments *arguments,
                               struct problem *problem);
/* As extract, but the file gets no keys. Instead, `sizes` gets the bytes that each partition of the file needs, or the
 * whole store if it has none. */
MUST_USE enum err archive_measure(const struct extract_order *order, struct extracted *out, uint64_t *key_count,
                                  uint64_t sizes[PARTITIONS_MAX], struct problem *problem);

#endif
