/* SPDX-License-Identifier: Apache-2.0 */
/*
 * live_history.h: the backup of a cluster with partitions has only the newest value of each key. For an export to etcd,
 * this module reads the history from the running cluster and adds it. Other backups stay as they are.
 *
 *  1. A watch from revision 1 is cancelled with the compacted revision C.
 *  2. A watch from C gives all changes up to the backup's revision.
 *  3. A range at C gives the keys that were written before C.
 *
 * A watch cannot pass a revision whose events exceed watch.response_bytes_max. C is then the revision after the last
 * such one, and a note on stderr says so.
 */
#ifndef HOLDFAST_CLI_LIVE_HISTORY_H
#define HOLDFAST_CLI_LIVE_HISTORY_H

#include "cli/arguments.h"
#include "restore.h"

/* After an error, only close the backup. ERR_COMPACTED, ERR_CLOSED: a newer backup may succeed. ERR_CLUSTER_MISMATCH,
 * ERR_CORRUPT, ERR_IO. */
MUST_USE enum err live_history_add(const struct cli_arguments *arguments, struct backup *backup,
                                   struct problem *problem);

#endif
