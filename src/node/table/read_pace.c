/* SPDX-License-Identifier: Apache-2.0 */
/* read_pace.c: see read_pace.h. */
#include "read_pace.h"

#define STALL_US_MIN    10000
#define CYCLE_READS_MIN 32 /* fewer could be a queue that drains after one slow read */
#define CYCLES_ALIKE    3
#define ALIKE_FRACTION  8 /* rates are alike if they differ by at most an eighth */

/* Idle time counts for this long. Such a burst and the paced reads of 100 ms together stay within the limit. */
#define CREDIT_NS (UINT64_C(10) * 1000 * 1000)
/* Reads that could not wait delay the others by at most this long. */
#define DEBT_NS (UINT64_C(100) * 1000 * 1000)

static void read_pace_check(const struct read_pace *p)
{
    ASSERT(p->alike < CYCLES_ALIKE);
    ASSERT(p->alike == 0 || p->cycle_rate > 0);
    ASSERT(p->ends_us == 0 || p->gap_ns > 0);
}

uint64_t read_pace_due_us(const struct read_pace *p, uint64_t now_us)
{
    return now_us < p->ends_us ? MAX(now_us, p->next_ns / 1000) : now_us;
}

void read_pace_started(struct read_pace *p, uint64_t now_us)
{
    if (now_us >= p->ends_us) {
        p->cycle_reads++;
        return;
    }
    uint64_t now_ns = now_us * 1000;
    uint64_t earliest_ns = now_ns - MIN(now_ns, CREDIT_NS);
    p->next_ns = MIN(MAX(p->next_ns, earliest_ns) + p->gap_ns, now_ns + DEBT_NS);
}

/* Returns whether enough cycles in a row have had about this rate. */
static bool note_cycle(struct read_pace *p, uint64_t rate)
{
    bool is_alike = MAX(rate, p->cycle_rate) - MIN(rate, p->cycle_rate) <= rate / ALIKE_FRACTION;
    p->cycle_rate = rate;
    p->alike = is_alike ? p->alike + 1 : 1;
    if (p->alike < CYCLES_ALIKE) {
        return false;
    }
    p->alike = 0;
    return true;
}

bool read_pace_waited(struct read_pace *p, uint64_t began_us, uint64_t now_us)
{
    ASSERT(p->cycle_began_us <= began_us && began_us <= now_us);
    uint64_t stall_us = now_us - began_us;
    if (stall_us < STALL_US_MIN || now_us < p->ends_us) {
        return false;
    }
    uint64_t cycle_us = now_us - p->cycle_began_us;
    uint64_t rate = p->cycle_reads * 1000 * 1000 / cycle_us;
    bool is_cycle = p->cycle_reads >= CYCLE_READS_MIN && stall_us >= cycle_us / 2 && rate > 0;
    p->cycle_began_us = now_us;
    p->cycle_reads = 0;

    bool has_limit = is_cycle && note_cycle(p, rate);
    if (has_limit) {
        p->gap_ns = MAX(UINT64_C(1000) * 1000 * 1000 * 100 / READ_PACE_PERCENT / rate, UINT64_C(1));
        p->next_ns = now_us * 1000;
        p->ends_us = now_us + READ_PACE_LIFE_US;
    }
    read_pace_check(p);
    return has_limit;
}
