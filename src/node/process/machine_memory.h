/* SPDX-License-Identifier: Apache-2.0 */
/* machine_memory.h: how much memory this process may use, by the machine's RAM and its control groups (v1 and v2). */
#ifndef HOLDFAST_NODE_MACHINE_MEMORY_H
#define HOLDFAST_NODE_MACHINE_MEMORY_H

#include "base.h"

#include <limits.h>

struct machine_memory {
    uint64_t bytes;           /* 0: unknown */
    char stat_path[PATH_MAX]; /* memory.stat of the control group that sets the limit; "": none does */
};

/* root: what precedes /proc and /sys; "" except in tests. Files that cannot be read set no limit. */
void machine_memory_find(const char *root, struct machine_memory *out);
/* The memory that the kernel cannot reclaim: the process's own, and the socket buffers that count against the limit. */
uint64_t machine_memory_used(const struct machine_memory *m);

#endif
