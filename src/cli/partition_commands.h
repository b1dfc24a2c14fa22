/* SPDX-License-Identifier: Apache-2.0 */
/* partition_commands.h: what the commands that show partitions share with those that change them (partition_change.c). */
#ifndef HOLDFAST_CLI_PARTITION_COMMANDS_H
#define HOLDFAST_CLI_PARTITION_COMMANDS_H

#include "api/rpc_partitions.h"
#include "cli.h"

/* The answer of the first endpoint that answers. Errors are printed. */
enum cli_exit partitions_ask(struct cli_session *session, Holdfast__V1__GetPartitionsResponse **out);
void partitions_release(Holdfast__V1__GetPartitionsResponse *response);

#endif
