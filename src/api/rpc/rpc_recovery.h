/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_recovery.h: the messages of holdfast.v1.Cluster/Recover (holdfast.proto). Pure functions. */
#ifndef HOLDFAST_API_RPC_RECOVERY_H
#define HOLDFAST_API_RPC_RECOVERY_H

#include "recovery_plan.h"
#include "rpc_answer.h"

/* Sets the fields that the client chooses. ERR_MALFORMED, ERR_TOO_LARGE. */
MUST_USE enum err rpc_recover_decode(struct view in, struct recovery_request *out);

/* The response without its header. Free it with mem_free. */
uint8_t *rpc_recover_encode(struct recovery_plan *plan, size_t *size);
/* Joins the header and the result of rpc_recover_encode. */
uint8_t *rpc_recover_add_header(const struct response_header *header, struct view rest, size_t *size);

#endif
