/* SPDX-License-Identifier: Apache-2.0 */
/* cli.h: what all parts of holdfastctl share: its exit codes, and where it looks for configurations. */
#ifndef HOLDFAST_CLI_CLI_H
#define HOLDFAST_CLI_CLI_H

#include "base.h"

#include <stdio.h>

#define CLI_PROGRESS_MS 5000 /* long work is reported so often */

#define CLI_CONFIG_DEFAULT "/etc/holdfast/holdfast.conf"
#define CLI_USER_CONFIG    "holdfastctl.conf" /* in ~/.config/holdfast */

/* Exit codes of holdfastctl. `exits` in commands.c says what each means. */
enum cli_exit {
    CLI_NOT_ENDED = -1, /* never returned; it makes the enum signed on every compiler, as the int that main() returns */
    CLI_OK = 0,
    CLI_FAILED = 1,
    CLI_NOT_FOUND = 2,
    CLI_UNKNOWN = 3,
    CLI_UNREACHABLE = 4,
    CLI_LOST = 5,
    CLI_USAGE = 64,
};

#endif
