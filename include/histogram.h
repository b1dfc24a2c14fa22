/* SPDX-License-Identifier: Apache-2.0 */
/*
 * histogram.h: counts how many values fall between two powers of two. One actor owns a histogram, so it needs no
 * atomics, and an addition takes a few nanoseconds. Other actors get copies in messages.
 */
#ifndef HOLDFAST_HISTOGRAM_H
#define HOLDFAST_HISTOGRAM_H

#include "base.h"

#define HISTOGRAM_BUCKETS 20
#define HISTOGRAM_TIMES   4 /* scale of durations in microseconds: 16 us ... 8.4 s */
#define HISTOGRAM_COUNTS  0 /* scale of counts: 1 ... 524288 */

/* Zero-initialised is empty. */
struct histogram {
    uint64_t buckets[HISTOGRAM_BUCKETS]; /* values up to 2^(index + scale) that are above the bucket before */
    uint64_t count, sum;                 /* of all values, also those beyond the last bucket */
};

static inline void histogram_add(struct histogram *h, uint64_t value, unsigned scale)
{
    unsigned place = 0;
    if (value > (UINT64_C(1) << scale)) {
        place = 64 - (unsigned)__builtin_clzll(value - 1) - scale; /* the power of two at or above the value */
    }
    if (place < HISTOGRAM_BUCKETS) {
        h->buckets[place]++;
    }
    h->count++;
    h->sum += value;
}

static inline void histogram_merge(struct histogram *sum, const struct histogram *own)
{
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        sum->buckets[i] += own->buckets[i];
    }
    sum->count += own->count;
    sum->sum += own->sum;
}

static inline uint64_t histogram_bound(size_t place, unsigned scale)
{
    return UINT64_C(1) << (place + scale);
}

#endif
