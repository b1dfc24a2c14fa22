/* SPDX-License-Identifier: Apache-2.0 */
/*
 * retention.h: which files of a cluster's archive are no longer needed.
 *
 * Kept are the first full copy of each of the last hours, days and weeks (UTC) that have one, and the newest copy.
 * Periods without a copy do not count, so an idle cluster loses nothing. All changes since the oldest hourly or daily
 * copy are kept, with the files that they need.
 *
 * Invariant: an entry that is kept needs only entries that are kept.
 */
#ifndef HOLDFAST_CLI_RETENTION_H
#define HOLDFAST_CLI_RETENTION_H

#include "catalog.h"

/* The stamp since which changes are kept. Gaps before it are intended. INT64_MAX: there is no complete copy. */
int64_t retention_horizon(const struct catalog *c, const struct config_backup *settings);
/* Returns one flag for each entry; free them with mem_free. */
bool *retention_keeps(const struct catalog *c, const struct config_backup *settings);
/*
 * Removes the other files, the oldest ones first. A bucket may lock young files, so it is no error if only some can be
 * removed.
 * ERR_IO: the archive cannot be listed, or none of these files can be removed.
 */
MUST_USE enum err retention_prune(struct bucket *bucket, const struct config_backup *settings,
                                  const struct archive_folder *folder, struct problem *problem);
/*
 * Call this just before the full copy of `first` becomes complete. If it is the archive's only one, this removes the
 * changes that precede it. They were uploaded before the copy began, can never be restored, and would look as if an
 * older copy had been lost. Whatever cannot be removed is left to retention_prune, which reports the error.
 */
void retention_begin_at(struct bucket *bucket, const struct archive_folder *folder, struct point first);

#endif
