/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_figures.h: the messages of holdfast.v1.Cluster/WatchStatus (holdfast.proto): the cluster as a node knows it, and
 * a few of the node's metrics. Pure functions.
 */
#ifndef HOLDFAST_API_RPC_FIGURES_H
#define HOLDFAST_API_RPC_FIGURES_H

#include "base.h"
#include "node_metrics.h"

/* ERR_MALFORMED */
MUST_USE enum err rpc_figures_decode(struct view in);

/* Encode a WatchStatusResponse. cluster: an encoded GetClusterResponse. Free the result with mem_free. */
uint8_t *rpc_figures_encode(struct view cluster, const struct node_metrics *metrics, const char *user, uint64_t now_us,
                            size_t *size);

#endif
