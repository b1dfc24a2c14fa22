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
