/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_figures.h: the messages of WatchStatus and CountKeys (holdfast.proto): the cluster as a node knows it, and a few
 * of the node's metrics. Pure functions.
 */
#ifndef HOLDFAST_API_RPC_FIGURES_H
#define HOLDFAST_API_RPC_FIGURES_H

#include "api/metrics.h"
#include "rpc_kv.h"

/* For a request without fields. ERR_MALFORMED */
MUST_USE enum err rpc_figures_decode(struct view in);

/* The parts of a WatchStatusResponse; all are borrowed. */
struct status_figures {
    struct view cluster; /* an encoded GetClusterResponse */
    const struct node_metrics *metrics;
    const struct process_metrics *process;
    const char *user;
    uint64_t now_us, started_us;
};

/* Free the results with mem_free. */
uint8_t *rpc_figures_encode(const struct status_figures *figures, size_t *size);
uint8_t *rpc_figures_encode_keys(const struct response_header *header, uint64_t keys, size_t *size);

#endif
