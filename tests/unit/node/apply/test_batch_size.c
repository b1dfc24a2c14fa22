/* SPDX-License-Identifier: Apache-2.0 */
/* test_batch_size.c: how long a change waits for kv.db. (src/node/apply/batch_size.h) */
#include "node/apply/batch_size.h"

#include "suite.h"

/* The manual promises this to those who read kv.db with sqlite3. */
static void a_batch_is_on_disk_within_three_seconds(void)
{
    for (uint64_t took_us = 0; took_us <= 1500000; took_us += 10000) {
        CU_ASSERT(batch_age_us(took_us, 5) + took_us <= 3000000);
        CU_ASSERT(batch_age_us(took_us, BATCH_BUSY_PAGES) + took_us <= 3000000);
    }
}

SUITE("node: size of batches", TEST(a_batch_is_on_disk_within_three_seconds))
