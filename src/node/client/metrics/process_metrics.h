/* SPDX-License-Identifier: Apache-2.0 */
/*
 * process_metrics.h: what the kernel knows about this process.
 */
#ifndef HOLDFAST_PROCESS_METRICS_H
#define HOLDFAST_PROCESS_METRICS_H

#include "api/metrics.h"

/* Read the values from /proc, whose files are in memory and do not block. Unknown values are -1. */
void process_metrics_read(struct process_metrics *out);
/* Only CPU time and memory. This is cheap, whereas counting descriptors takes longer the more clients there are. */
void process_metrics_read_usage(struct process_metrics *out);

#endif
