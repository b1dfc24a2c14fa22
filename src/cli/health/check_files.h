/* SPDX-License-Identifier: Apache-2.0 */
/* check_files.h: `check --file`, which checks the data directory of a stopped node. check_command.c calls it. */
#ifndef HOLDFAST_CLI_CHECK_FILES_H
#define HOLDFAST_CLI_CHECK_FILES_H

#include "cli/arguments.h"

struct check_options {
    const char *replace_group; /* NULL: not given */
};

/* Returns the exit code. */
int check_files(const struct cli_arguments *arguments);

#endif
