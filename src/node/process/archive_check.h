/* SPDX-License-Identifier: Apache-2.0 */
/*
 * archive_check.h: keeps a node without data from creating an empty cluster beside an archive. If all machines are
 * replaced at once, clients would otherwise see a healthy cluster without keys.
 *
 * The daemon runs `holdfastctl backup list`. Until that finds the archive empty, config->joins_only is set. The node
 * does not wait long for the answer, because it needs none to join a cluster. If the archive cannot be read, as before
 * a share is mounted, the node asks again until it has an answer or a cluster.
 *
 * Only the main thread calls these functions.
 */
#ifndef HOLDFAST_NODE_ARCHIVE_CHECK_H
#define HOLDFAST_NODE_ARCHIVE_CHECK_H

#include "config.h"

#include <signal.h>

#define ARCHIVE_CHECK_EVERY_S 1
#define ARCHIVE_REASON_SIZE   512

/* Zeroed: no answer is needed. A child runs only while the check is open. */
struct archive_check {
    bool is_open;
    const char *config_path;
    pid_t child;       /* 0: none runs */
    int errors_fd;     /* of the child */
    uint64_t until_us; /* the end of the child's time, or else of the pause */
    uint64_t pause_us;
    bool has_warned;                  /* it was logged that the archive cannot be read */
    char reason[ARCHIVE_REASON_SIZE]; /* why the last child had no answer */
};

/*
 * Call it for a node that belongs to no cluster, before threads start.
 *
 * config_path  borrowed until archive_check_end
 * stopping     blocked signals that end the wait
 *
 * ERR_NO_CLUSTER: there are backups, and no cluster to join, so the node must end. ERR_STOPPED: a signal came.
 */
MUST_USE enum err archive_check_begin(struct archive_check *check, struct config *config, const char *config_path,
                                      const sigset_t *stopping, struct problem *problem);
/* Call it every ARCHIVE_CHECK_EVERY_S while the check is open. True: it has cleared config->joins_only. */
MUST_USE bool archive_check_continue(struct archive_check *check, struct config *config);
/* Closes the check, and kills its child. Harmless if it is closed. */
void archive_check_end(struct archive_check *check);

#endif
