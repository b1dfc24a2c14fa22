/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot_command.h: snapshot save, as a step of another command. */
#ifndef HOLDFAST_CLI_SNAPSHOT_COMMAND_H
#define HOLDFAST_CLI_SNAPSHOT_COMMAND_H

#include "cli/arguments.h"

/* Saves a backup of the running cluster. It prints only progress and errors. */
enum cli_exit snapshot_fetch(const struct cli_arguments *arguments, const char *path);

#endif
