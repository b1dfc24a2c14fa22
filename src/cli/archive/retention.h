/* SPDX-License-Identifier: Apache-2.0 */
/*
 * retention.h: which files of a cluster's archive are no longer needed.
 *
 * Kept are the first full copy of each of the last hours, days and weeks (UTC) that have one, and the newest copy. Periods without a copy
 * do not count, so an idle cluster loses nothing. All changes since the oldest hourly or daily copy are kept, with the copies that
 * they need.
 */
#ifndef HOLDFAST_CLI_RETENTION_H
#define HOLDFAST_CLI_RETENTION_H

#include "catalog.h"

/* The time since which the changes of a cluster are kept. Gaps before it are intended. INT64_MAX: it has no complete copy. */
int64_t retention_horizon_ms(const struct catalog *c, uint64_t cluster_id, const struct config_backup *settings);
/* Returns one flag for each entry; free them with mem_free. c: of one cluster. */
bool *retention_keeps(const struct catalog *c, const struct config_backup *settings);
/* Removes the other files. It goes on after an error, and returns the last one. ERR_IO. */
MUST_USE enum err retention_prune(struct bucket *bucket, const struct config_backup *settings,
                                  const struct archive_folder *folder, struct problem *problem);

#endif
