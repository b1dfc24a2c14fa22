/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dry_run.h: proposes a write only after its reads have been tried (txn_cost.h). So a write that would read too many
 * keys, or whose response this node could not hold, is rejected before it changes anything.
 */
#ifndef HOLDFAST_CLIENT_DRY_RUN_H
#define HOLDFAST_CLIENT_DRY_RUN_H

#include "node/client/call/call_ops.h"

/* As call_propose, for COMMAND_TXN and COMMAND_DELETE_RANGE. The call must have no state. Its ops get the reply to the
 * write, and the call then holds credits for a response of the size that the dry run has found. */
void dry_run_then_propose(struct client_actor *a, struct client_call *call, const struct command *command);

#endif
