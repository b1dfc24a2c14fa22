/* SPDX-License-Identifier: Apache-2.0 */
/*
 * intent.h: makes sure that a command changes only the cluster that the user means. It runs before every command whose
 * row in commands.c is not marked USAGE_READS, and rejects the command if:
 *
 *  1. Two sources name different clusters, and the command line does not choose: etcdctl's variables and holdfastctl's
 *     own settings, or a variable and a configuration file.
 *  2. The endpoints belong to different clusters.
 *  3. The command destroys data, and would fail over from an endpoint that is not a member of the cluster that answers.
 *  4. --file is the configuration of another cluster.
 *
 * Afterwards, sessions check the cluster ID of each new connection (session.h), so a command cannot begin in one
 * cluster and continue in another.
 */
#ifndef HOLDFAST_CLI_INTENT_H
#define HOLDFAST_CLI_INTENT_H

#include "cli/arguments.h"

/*
 * Any result but CLI_OK has been explained on stderr, and the command must not run.
 *
 * arguments  with their credentials loaded
 * pin        zeroed; becomes arguments->pin if the command changes anything
 */
enum cli_exit intent_check(struct cli_arguments *arguments, struct cli_pin *pin);

#endif
