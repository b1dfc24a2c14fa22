/* SPDX-License-Identifier: Apache-2.0 */
/* batch_size.h: when a batch goes to kv.db, if the operator has not set kv.flush_interval_ms or kv.flush_changes_max.
 *
 * In a large store each changed key is on a page of its own, and the flush actor would write all the time. In a larger
 * batch more keys share a page. So the age follows the time and the pages of the last batch. The number of changes
 * follows those pages too, because they take memory, and room in the WAL. If the clients begin to write scattered keys,
 * the misses of the key cache end the batch early (kv_limits.batch_misses_max). */
#ifndef HOLDFAST_APPLY_BATCH_SIZE_H
#define HOLDFAST_APPLY_BATCH_SIZE_H

#include "base.h"

#define BATCH_AGE_MIN_US UINT64_C(500000)
#define BATCH_AGE_MAX_US UINT64_C(2500000)
#define BATCH_LAG_MAX_US UINT64_C(3000000) /* of kv.db: the age of a batch, plus the time to write it */
#define BATCH_AGE_FACTOR 8

/* After a batch of so many pages, the next one waits as long as it may, so that more changes share a page. */
#define BATCH_BUSY_PAGES 100

#define BATCH_CHANGES_MIN UINT64_C(20000)
#define BATCH_CHANGES_MAX UINT64_C(60000)
#define BATCH_PAGES       BATCH_CHANGES_MIN /* as many as the smallest batch writes if no two keys share a page */

/* Returns the greatest age of the next batch. took_us is the time from sealing the last batch until it was on the
 * disk. The age leaves half as much again to write the next one, but at most half of the lag: if a batch takes longer
 * than that, sealing it earlier would only make it wait for the one before. */
static inline uint64_t batch_age_us(uint64_t took_us, uint64_t pages)
{
    uint64_t wanted_us =
        pages >= BATCH_BUSY_PAGES ? BATCH_AGE_MAX_US : MAX(took_us * BATCH_AGE_FACTOR, BATCH_AGE_MIN_US);
    uint64_t write_us = MIN(took_us + took_us / 2, BATCH_LAG_MAX_US / 2);
    uint64_t most_us = MIN(BATCH_LAG_MAX_US - write_us, BATCH_AGE_MAX_US);
    return MIN(wanted_us, most_us);
}

/* Returns how many changes the next batch may have, from the changes and the written pages of the last one. */
static inline uint64_t batch_changes(uint64_t changes, uint64_t pages)
{
    uint64_t most = pages == 0 ? 0 : changes * BATCH_PAGES / pages;
    return most < BATCH_CHANGES_MIN ? BATCH_CHANGES_MIN : MIN(most, BATCH_CHANGES_MAX);
}

#endif
