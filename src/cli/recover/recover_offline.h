/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recover_offline.h: `recover` on a stopped node. It serves the cases that a running node cannot: the survivor has a
 * new address, or runs beside members of an earlier release.
 */
#ifndef HOLDFAST_CLI_RECOVER_OFFLINE_H
#define HOLDFAST_CLI_RECOVER_OFFLINE_H

#include "cli/arguments.h"

/* Whether the command line means this machine's node, and that node is stopped. If it runs, `arguments` are changed so
 * that they lead to it. Call it before credentials_load. */
bool recover_is_offline(struct cli_arguments *arguments);
/* Adds a hint to the error of an online `recover` that has reached no node. */
void recover_advise_offline(void);
/* Returns an enum cli_exit. */
int recover_offline(const struct cli_arguments *arguments);

#endif
