/* SPDX-License-Identifier: Apache-2.0 */
/* trim_pace.c: see trim_pace.h. */
#include "trim_pace.h"

void trim_pace_begin(struct trim_pace *p, uint64_t now_us)
{
    p->appended = 0;
    p->behind_at_us = now_us + TRIM_PACE_BEHIND_US;
}

void trim_pace_append(struct trim_pace *p, uint64_t rows, uint64_t now_us)
{
    p->appended += rows;
    p->quiet_at_us = now_us + TRIM_PACE_QUIET_US;
}

uint64_t trim_pace_hurry_at_us(const struct trim_pace *p)
{
    return MIN(p->quiet_at_us, p->behind_at_us);
}

uint32_t trim_pace_take(struct trim_pace *p, uint64_t now_us)
{
    uint64_t rows = now_us >= trim_pace_hurry_at_us(p) ? TRIM_PACE_ROWS_MAX : p->appended + p->appended / 4;
    if (rows < TRIM_PACE_ROWS_MIN) {
        return 0;
    }
    p->appended = 0;
    return rows < TRIM_PACE_ROWS_MAX ? (uint32_t)rows : TRIM_PACE_ROWS_MAX;
}
