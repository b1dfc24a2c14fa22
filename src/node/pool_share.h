/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pool_share.h: how much of a pool one party, which is a user or an address, may take. The pools are those of the group
 * `client` in the configuration.
 *
 * The end of each pool is a reserve. A party gets a piece of it only while it holds no more than it leaves to the
 * others. Requests, streams and watchers have their reserve beyond the configured limit, so that a single client can
 * use all of that limit. The limits of bytes and connections are those of memory and file descriptors, so they include
 * their reserve.
 */
#ifndef HOLDFAST_NODE_POOL_SHARE_H
#define HOLDFAST_NODE_POOL_SHARE_H

#include "base.h"

/* Each reserve is this fraction of its limit. */
#define POOL_RESERVE             8
#define POOL_RESERVE_CONNECTIONS 64
/* The reserve of bytes has several levels. Each kind of request below must leave a fraction of the limit free: the
 * limit divided by its constant. Up to there it may take bytes even if its party holds much. */
#define POOL_RESERVE_SMALL   16 /* a connection that holds up to CONNECTION_SHARE_BYTES */
#define POOL_RESERVE_ANSWERS 32 /* an answer that the apply actor is reading */
#define POOL_RESERVE_VITAL   64 /* all but keepalives, probes and operators' calls */
_Static_assert(POOL_RESERVE_SMALL < POOL_RESERVE_ANSWERS,
               "the small connections of one party leave room for others' answers");

static inline uint64_t pool_with_reserve(uint64_t limit)
{
    return limit + limit / POOL_RESERVE;
}

/* Whether a party that holds `held` may take `more` from a pool in which so much is left. */
static inline bool pool_allows(uint64_t left, uint64_t reserve, uint64_t held, uint64_t more)
{
    return left >= more && left - more >= MIN(reserve, held + more);
}

#endif
