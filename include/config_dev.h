/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_dev.h: where holdfastd --dev keeps its configuration, and how other commands find it.
 *
 * Each such node has a temporary directory, which it locks for as long as it runs. The lock tells it from the
 * directories that killed nodes have left behind, for example in a container that was started again.
 */
#ifndef HOLDFAST_CONFIG_DEV_H
#define HOLDFAST_CONFIG_DEV_H

#include "base.h"

#include <limits.h>

#define CONFIG_DEV_FILE "/holdfast.conf" /* in the node's directory */

/* The directory that contains those of the nodes: TMPDIR, or /tmp. */
const char *config_dev_parent(void);
/* Creates a node's directory, and locks it until the process exits. False: errno says why. */
MUST_USE bool config_dev_make(char directory[PATH_MAX]);
/*
 * Chooses the configuration file for a command that inspects the local node and was given none.
 *
 * path  out: default_path, unless that does not exist and this user runs a node with --dev
 *
 * ERR_CONFIG: default_path does not exist, and this user runs several such nodes.
 */
MUST_USE enum err config_dev_or_default(const char *default_path, char path[PATH_MAX], struct problem *problem);

#endif
