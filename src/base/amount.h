/* SPDX-License-Identifier: Apache-2.0 */
/* amount.h: formats sizes, durations and the progress of transfers for operators. */
#ifndef HOLDFAST_AMOUNT_H
#define HOLDFAST_AMOUNT_H

#include "base.h"

struct amount {
    char text[128];
};

/* "1.5 MiB" */
struct amount amount_of_bytes(uint64_t bytes);
/* "90 s", "58 min", "3 h" or "2 days", rounded down. */
struct amount amount_of_ms(uint64_t ms);
/* "1.5 MiB of 6.0 MiB (25 %), 1.5 MiB/s, 3 s left". It omits a total or rate of 0, and a negative time. */
struct amount amount_of_progress(uint64_t done_bytes, uint64_t total_bytes, uint64_t bytes_per_second, int64_t left_s);

#endif
