/* SPDX-License-Identifier: Apache-2.0 */
/* partition_commands.h: the functions of partition_change.c that the `cluster` commands use. */
#ifndef HOLDFAST_CLI_PARTITION_COMMANDS_H
#define HOLDFAST_CLI_PARTITION_COMMANDS_H

#include "api/rpc/rpc_partitions.h"
#include "cli/cli.h"
#include "config.h"

#include <signal.h>

/* For `cluster plan` and `cluster apply`. The file has partitions. Errors are printed. */

/* Appends the steps that make the partitions as declared, each as a numbered line. */
enum cli_exit partitions_plan(const struct cli_arguments *arguments, const struct config *declared,
                              struct buffer *lines);
/* Carries them out, and prints each. It fails when *stop becomes true. */
enum cli_exit partitions_apply(const struct cli_arguments *arguments, const struct config *declared,
                               const volatile sig_atomic_t *stop);

#endif
