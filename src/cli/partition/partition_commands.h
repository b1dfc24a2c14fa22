/* SPDX-License-Identifier: Apache-2.0 */
/* partition_commands.h: the functions of partition_commands.c and partition_change.c that the `cluster` commands
 * use. */
#ifndef HOLDFAST_CLI_PARTITION_COMMANDS_H
#define HOLDFAST_CLI_PARTITION_COMMANDS_H

#include "api/rpc/rpc_partitions.h"
#include "cli/connection/session.h"
#include "cli/output/listing.h"
#include "config.h"

#include <signal.h>

/* For `cluster status`: add the array "groups", with a row for each Raft group. After an error it is null in JSON. */
enum cli_exit partitions_list_groups(struct cli_session *session, struct listing *l);

/* For `cluster plan` and `cluster apply`, if the file declares partitions. Errors are printed. */

/* Appends the steps that make the partitions as declared, each as a numbered line. */
enum cli_exit partitions_plan(const struct cli_arguments *arguments, const struct config *declared,
                              struct buffer *lines);
/* Carries them out, and prints each. It fails when *stop becomes true. */
enum cli_exit partitions_apply(const struct cli_arguments *arguments, const struct config *declared,
                               const volatile sig_atomic_t *stop);

#endif
