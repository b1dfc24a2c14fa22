/* SPDX-License-Identifier: Apache-2.0 */
/*
 * batch_age.h: how old a batch may become before it goes to kv.db, if the operator has not set kv.flush_interval_ms.
 *
 * In a large store each changed key is on a page of its own, and the flush actor would write all the time. In a larger
 * batch more keys share a page. So the age follows the time that the last batch took.
 */
#ifndef HOLDFAST_APPLY_BATCH_AGE_H
#define HOLDFAST_APPLY_BATCH_AGE_H

#include "base.h"

#define BATCH_AGE_MIN_US UINT64_C(500000)
#define BATCH_AGE_MAX_US UINT64_C(3000000)
#define BATCH_AGE_FACTOR 8

/* took_us: from sealing the last batch until it was on the disk. */
static inline uint64_t batch_age_us(uint64_t took_us)
{
    uint64_t age_us = took_us * BATCH_AGE_FACTOR;
    return age_us < BATCH_AGE_MIN_US ? BATCH_AGE_MIN_US : age_us > BATCH_AGE_MAX_US ? BATCH_AGE_MAX_US : age_us;
}

#endif
