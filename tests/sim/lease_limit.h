/* SPDX-License-Identifier: Apache-2.0 */
/* lease_limit.h: sets kv_limits.lease_revision_keys of a running store. kv/state.h and cluster.h cannot share a file. */
#ifndef HOLDFAST_SIM_LEASE_LIMIT_H
#define HOLDFAST_SIM_LEASE_LIMIT_H

#include "kv.h"

void lease_limit_lower(struct kv *kv, uint64_t keys);

#endif
