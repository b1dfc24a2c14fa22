/* SPDX-License-Identifier: Apache-2.0 */
/*
 * first_restore.h: with backup.restore_from, a new cluster starts from an archive instead of starting empty.
 *
 *  1. The empty nodes agree on a founder as usual (node/cluster/bootstrap.h). So a node that has only lost its disk
 *     joins the existing cluster, and never restores.
 *  2. Instead of creating the cluster, the founder puts the restore marker into its data directory and starts again
 *     (node/cluster/duty_bootstrap.c).
 *  3. The new process finds the marker, and runs `holdfastctl backup restore` before it opens any file or port. The
 *     other nodes keep waiting, because the founder is silent.
 *  4. The founder starts as the only member of the restored cluster, and the others join it.
 *
 * If step 3 fails or is interrupted, what it has left is discarded. The next start begins at step 1, because the
 * agreement may no longer hold.
 */
#ifndef HOLDFAST_NODE_FIRST_RESTORE_H
#define HOLDFAST_NODE_FIRST_RESTORE_H

#include "config.h"

#include <signal.h>

/*
 * Step 3, before the data directory is locked and before threads start. Without the setting or the marker it does
 * nothing.
 *
 * starts_again  this process was started by actor_start_again
 * stopping      blocked signals that abort the restore
 *
 * ERR_STOPPED: a signal came. After any other error, `problem` says why the node cannot start.
 */
MUST_USE enum err first_restore_run(const struct config *config, const char *config_path, bool starts_again,
                                    const sigset_t *stopping, struct problem *problem);

#endif
