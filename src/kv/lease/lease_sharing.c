/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease_sharing.c: see lease_sharing.h. The id of a shared lease follows from its deadline and its group, so the table
 * needs no further index. But a lease with that id may have another deadline: a restore starts all leases again. Then
 * further ids are tried, as in a hash table with open addressing.
 */
#include "lease_sharing.h"

#include "shared_lease.h"

#define SECOND_US     UINT64_C(1000000)
#define STEP_MIN_US   (UINT64_C(1) << 19)
#define STEPS_PER_TTL 200
#define TRIES_MAX     16
/* Large odd numbers, which keep the ids of different groups and tries far apart. */
#define GROUP_STRIDE UINT64_C(0x9e3779b1)
#define TRY_STRIDE   UINT64_C(0x85ebca6b)

_Static_assert(STEP_MIN_US + LEASE_SHARING_EXPIRY_US <= SECOND_US, "a key with a short TTL is at most a second late");

static uint64_t step_us(uint64_t ttl_us)
{
    uint64_t step = STEP_MIN_US;
    while (2 * step <= ttl_us / STEPS_PER_TTL) {
        step *= 2;
    }
    return step;
}

struct lease_share lease_sharing_choose(const struct lease_table *t, uint64_t now_us, int64_t ttl_s, uint32_t group)
{
    ASSERT(ttl_s >= 1 && ttl_s <= SHARED_LEASE_TTL_MAX_S);
    uint64_t ttl_us = (uint64_t)ttl_s * SECOND_US;
    uint64_t step = step_us(ttl_us);
    struct lease_share share = {.deadline_us = (now_us + ttl_us + step - 1) / step * step};
    ASSERT(share.deadline_us >= now_us + ttl_us);
    for (uint64_t tries = 0; tries < TRIES_MAX; tries++) {
        uint32_t lower = (uint32_t)(share.deadline_us / STEP_MIN_US + group * GROUP_STRIDE + tries * TRY_STRIDE);
        int64_t id = (int64_t)(SHARED_LEASE_TAG << 32 | lower);
        const struct lease *lease = lease_table_find(t, id);
        if (lease == NULL || lease->deadline_us == share.deadline_us) {
            share.id = id;
            share.exists = lease != NULL;
            break;
        }
    }
    return share;
}
