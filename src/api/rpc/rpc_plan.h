/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_plan.h: answers Plan (holdfast.proto) with the planners that `holdfastctl cluster plan` uses (api/plan). A pure
 * function. */
#ifndef HOLDFAST_API_RPC_PLAN_H
#define HOLDFAST_API_RPC_PLAN_H

#include "partition.h"
#include "rpc_answer.h"

/*
 * in       an encoded PlanRequest
 * map      of the cluster; version 0: it has no partitions
 * out      the response; free it with mem_free
 *
 * ERR_MALFORMED, ERR_TOO_LARGE. ERR_INVALID: `problem` says what is wrong with the request.
 */
MUST_USE enum err rpc_plan(struct view in, const struct response_header *header, const struct partition_map *map,
                           uint8_t **out, size_t *size, struct problem *problem);

#endif
