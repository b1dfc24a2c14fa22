/* SPDX-License-Identifier: Apache-2.0 */
/*
 * shared_lease.h: a key that is put with a TTL gets a *shared lease*, together with all keys that end at nearly the
 * same time. Such a lease belongs to no client. Every user may attach keys to it, and no user can renew or revoke it.
 *
 * Its id says that it is shared, because ids pass unchanged through backups, archives and exports to etcd. That counts
 * from FEATURE_LEVEL_0_4 on. src/kv/lease/lease_sharing.h chooses the lease for a key.
 */
#ifndef HOLDFAST_SHARED_LEASE_H
#define HOLDFAST_SHARED_LEASE_H

#include "base.h"

#define SHARED_LEASE_TAG       UINT64_C(0x54544c00) /* the upper half of the id: "TTL" in ASCII */
#define SHARED_LEASE_TTL_MAX_S 315360000            /* ten years */

static inline bool shared_lease_has_id(int64_t id)
{
    return (uint64_t)id >> 32 == SHARED_LEASE_TAG;
}

#endif
