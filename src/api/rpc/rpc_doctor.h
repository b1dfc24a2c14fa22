/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_doctor.h: the messages of Examine and Diagnose (holdfast.proto). Pure functions. Free their results with
 * mem_free. */
#ifndef HOLDFAST_API_RPC_DOCTOR_H
#define HOLDFAST_API_RPC_DOCTOR_H

#include "api/metrics.h"
#include "api/plan/stored_keys.h"
#include "auth.h"
#include "config.h"
#include "rpc_answer.h"

/* cluster: an encoded GetClusterResponse. auth: NULL if the node has not loaded its users yet. Without sees_all,
 * the answer has no bounds, no names of clients, and no text of a backup problem. */
uint8_t *rpc_examine_encode(struct view cluster, const struct node_metrics *metrics,
                            const struct process_metrics *process, const struct config *config,
                            const struct stored_values *stored, const struct auth *auth, bool sees_all, size_t *size);

/* Answers an encoded DiagnoseRequest. ERR_MALFORMED. ERR_TOO_LARGE: it has more members or fields than any cluster. */
MUST_USE enum err rpc_diagnose(struct view in, const struct response_header *header, uint8_t **out, size_t *size);

#endif
