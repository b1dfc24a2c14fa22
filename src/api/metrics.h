/* SPDX-License-Identifier: Apache-2.0 */
/*
 * metrics.h: writes a node's metrics as Prometheus text (exposition format 0.0.4). A metric that means the same as one
 * of etcd has that one's name, so that etcd's dashboards and alerts work. All others begin with holdfast_.
 */
#ifndef HOLDFAST_API_METRICS_H
#define HOLDFAST_API_METRICS_H

#include "base.h"
#include "node_metrics.h"

#define METRICS_TYPE "text/plain; version=0.0.4; charset=utf-8"

/* Measurements of the process by the kernel. Negative numbers are unknown and not written. */
struct process_metrics {
    double cpu_s, start_s; /* start: seconds since 1970 */
    int64_t resident_bytes, virtual_bytes, open_fds, max_fds;
};

/* What the client actor adds: the keys and partitions of the whole cluster, and what the caller may see. */
struct metrics_keys {
    bool known; /* the number of keys is known */
    uint64_t count;
    uint64_t partitions; /* 0: the cluster has no map */
    uint64_t partitions_without_leader, partitions_held;
    bool hides_clients; /* the names in certificates are those of users, which this caller may not know */
};

/* The disk space that should be free: a quarter of the largest replica for the log and the saved pages of a snapshot,
 * and four times store.low_space_bytes. */
uint64_t metrics_wanted_bytes(const struct node_metrics *metrics);

/* Append all metrics. member_id: of this node. */
void metrics_write(const struct node_metrics *metrics, const struct metrics_keys *keys,
                   const struct process_metrics *process, uint64_t member_id, struct buffer *out);

#endif
