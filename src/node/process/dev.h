/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dev.h: holdfastd --dev, one node whose data is thrown away. It listens on loopback, except that in a container it
 * accepts clients on all interfaces.
 *
 * The process writes a configuration file into a temporary directory, and forks. The child is an ordinary node with
 * that file. The parent prints the first commands, waits, and removes the directory. So the directory also goes when
 * the node ends at an error, and it stays when the node starts itself again.
 */
#ifndef HOLDFAST_NODE_DEV_H
#define HOLDFAST_NODE_DEV_H

#include "base.h"

/*
 * Call it before the first thread starts.
 *
 * argv         of main; borrowed for the life of the process
 * config_path  out, in the child: the configuration file
 *
 * The child gets USAGE_GO_ON. The parent gets its exit code, when the node and the directory are gone.
 */
MUST_USE int dev_run(int argc, char **argv, const char **config_path);
/* Is HOLDFAST_CONTAINER set to 1, as in our container images? */
bool dev_in_container(void);

#endif
