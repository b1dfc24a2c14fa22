/* SPDX-License-Identifier: Apache-2.0 */
/* files_options.h: the options that `export` and `import` share. import_command.c has their rows. */
#ifndef HOLDFAST_CLI_FILES_OPTIONS_H
#define HOLDFAST_CLI_FILES_OPTIONS_H

#include "cli/options.h"

struct files_options {
    bool prunes;
};

#endif
