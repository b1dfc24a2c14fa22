/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease_sharing.h: chooses the shared lease (shared_lease.h) for a key that is put with a TTL.
 *
 * The end of the key is rounded up to a *step*. That is the greatest power of two, in microseconds, within half a
 * percent of the TTL, but at least about half a second. Keys with the same rounded end share a lease. So about 400
 * leases serve any number of keys with one TTL. The other half of the allowed second or percent is left for the expiry.
 *
 * The keys of different groups get different leases. So a partition without a leader delays only its own keys.
 */
#ifndef HOLDFAST_KV_LEASE_SHARING_H
#define HOLDFAST_KV_LEASE_SHARING_H

#include "lease_table.h"

/* What the smallest step leaves of the allowed second, for the leader to notice a deadline and commit the expiry. */
#define LEASE_SHARING_EXPIRY_US UINT64_C(475000)

struct lease_share {
    int64_t id; /* 0: all ids that were tried belong to other leases */
    uint64_t deadline_us;
    bool exists; /* otherwise the id is free */
};

/* now_us: cluster time, not before the moment from which the TTL counts. ttl_s: 1 to SHARED_LEASE_TTL_MAX_S. */
struct lease_share lease_sharing_choose(const struct lease_table *t, uint64_t now_us, int64_t ttl_s, uint32_t group);

#endif
