/* SPDX-License-Identifier: Apache-2.0 */
/* lease_limit.c: see lease_limit.h. */
#include "lease_limit.h"

#include "kv/state.h"

void lease_limit_lower(struct kv *kv, uint64_t keys)
{
    kv->limits.lease_revision_keys = keys;
}
