/* SPDX-License-Identifier: Apache-2.0 */
/*
 * archive_check.h: keeps a node without data from creating an empty cluster beside an archive. If all machines are replaced at once,
 * clients would otherwise see a healthy cluster without keys.
 *
 * The daemon cannot read an archive, because it has no HTTP client. It runs `holdfastctl backup list` instead.
 */
#ifndef HOLDFAST_NODE_ARCHIVE_CHECK_H
#define HOLDFAST_NODE_ARCHIVE_CHECK_H

#include "config.h"

#include <signal.h>

/*
 * Call it for a node that belongs to no cluster, before threads start. If the configuration has an archive that is not known
 * to be empty, it sets config->joins_only and logs why.
 *
 * stopping  blocked signals that end the wait
 *
 * ERR_NO_CLUSTER: the node has no cluster to join either, and must end. ERR_STOPPED: a signal came.
 */
MUST_USE enum err archive_check(struct config *config, const char *config_path, const sigset_t *stopping,
                                struct problem *problem);

#endif
