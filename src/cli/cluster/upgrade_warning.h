/* SPDX-License-Identifier: Apache-2.0 */
/*
 * upgrade_warning.h: after an upgrade, members can go back to the old release until the cluster uses something new.
 * Commands that ask for something new warn of that first.
 */
#ifndef HOLDFAST_CLI_UPGRADE_WARNING_H
#define HOLDFAST_CLI_UPGRADE_WARNING_H

#include "cli/arguments.h"

/* Before a request that needs this feature level: say on stderr if it ends the way back from an upgrade. */
void cli_warn_of_upgrade(const struct cli_arguments *arguments, unsigned level);
/* Before a request that may need the level. condition: the beginning of the sentence, as "if ..., ". */
void cli_warn_of_upgrade_if(const struct cli_arguments *arguments, unsigned level, const char *condition);

#endif
