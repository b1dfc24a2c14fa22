/* SPDX-License-Identifier: Apache-2.0 */
/* restore_command.h: the two ways in which snapshot restore uses a backup. */
#ifndef HOLDFAST_CLI_RESTORE_COMMAND_H
#define HOLDFAST_CLI_RESTORE_COMMAND_H

#include "cli/cli.h"

#include "restore.h"

/* Write the keys of a backup that begin with a prefix into the running cluster. */
enum cli_exit restore_keys(const struct cli_arguments *arguments, const char *path, struct view prefix);

/* Make the node's data directory from a backup, or with --plan only check it. name: of the backup, for messages. bump: see restore.h.
 * hash: of its keys, for the JSON output; may be NULL. */
enum cli_exit restore_node(const struct cli_arguments *arguments, const struct config *config, const char *path,
                           const char *name, int64_t bump, const uint32_t *hash);

/* Print the contents of the backup and the checks that it passed. */
void restore_print_backup(const char *path, const struct backup_facts *f);

#endif
