/* SPDX-License-Identifier: Apache-2.0 */
/*
 * digests.h: the members of a group compare themselves by digests (docs/decisions/0140-damage.md).
 *
 * The *digest* at a log index stands for everything that the entries up to there have changed (src/kv/digest.h). Two
 * replicas whose digests differ at one index differ at all later ones.
 *
 * Members are seldom at the same index. So each keeps its digests at the last multiples of 1, 2, 4, 8 and so on.
 * Members that are n entries apart then usually share an index about 2n entries back.
 */
#ifndef HOLDFAST_DIGESTS_H
#define HOLDFAST_DIGESTS_H

#include "base.h"

#define DIGEST_LEVELS 24

struct digests {
    uint64_t index;             /* applied */
    uint64_t at[DIGEST_LEVELS]; /* at[p]: at `index` rounded down to a multiple of 2^p; 0: not known */
};

/* The greatest p for which a positive index is a multiple of 2^p. */
static inline unsigned digests_level(uint64_t index)
{
    return (unsigned)__builtin_ctzll(index | UINT64_C(1) << (DIGEST_LEVELS - 1));
}

/* Notes the digest after the entry at `index` was applied. At the start of a replica, *d is zeroed. */
static inline void digests_add(struct digests *d, uint64_t index, uint64_t digest)
{
    d->index = index;
    for (unsigned p = 0; p <= digests_level(index); p++) {
        d->at[p] = digest;
    }
}

/* 0: not known. */
static inline uint64_t digests_at(const struct digests *d, uint64_t index)
{
    unsigned p = digests_level(index);
    return d->index >> p << p == index ? d->at[p] : 0;
}

#endif
