/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recover_archive.h: examines the archive before a recovery changes anything, because a partition that waits for an
 * unusable archive blocks backups, compaction and transfers.
 */
#ifndef HOLDFAST_CLI_RECOVER_ARCHIVE_H
#define HOLDFAST_CLI_RECOVER_ARCHIVE_H

#include "cli/backup/archive_load.h"
#include "cli/connection/session.h"
#include "holdfast.pb-c.h"

/*
 * Opens the archive. If the plan gives up replicas, it also reads all that a restore would, and sets *revision to the
 * newest one up to which the survivors lack none of its changes. Otherwise *revision is the archive's newest one.
 *
 * archive  always set; close it also after an error
 */
MUST_USE enum err recover_archive_open(struct cli_session *session, const Holdfast__V1__RecoverResponse *plan,
                                       struct archive_source **archive, int64_t *revision, struct problem *problem);

/* ERR_NOT_FOUND: the archive cannot restore a revision that this plan, which was made with it, would load. */
MUST_USE enum err recover_archive_check(const struct archive_source *archive, const Holdfast__V1__RecoverResponse *plan,
                                        struct problem *problem);

#endif
