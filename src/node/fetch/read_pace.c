/* SPDX-License-Identifier: Apache-2.0 */
/* read_pace.c: see read_pace.h. */
#include "read_pace.h"

#define STALL_US_MIN    10000
#define CYCLE_READS_MIN 32 /* fewer could be a queue that drains after one slow read */
#define CYCLES_ALIKE    4
#define ALIKE_FRACTION  8      /* two numbers are alike if they differ by at most an eighth */
#define RECENT_US       500000 /* after so long without a stall, earlier cycles no longer count */

static const struct pacer_limits limits = {
    .credit_us = 10000, /* such a burst and the paced reads of 100 ms together stay within the limit */
    .debt_us = 100000,  /* reads that could not wait delay the others by at most this long */
};

static void read_pace_check(const struct read_pace *p)
{
    ASSERT(p->alike < CYCLES_ALIKE);
    ASSERT(p->alike == 0 || p->last_us > 0);
    ASSERT(p->ends_us == 0 || p->gap_ns > 0);
}

uint64_t read_pace_due_us(const struct read_pace *p, uint64_t now_us)
{
    return now_us < p->ends_us ? MAX(now_us, pacer_due_us(&p->pacer)) : now_us;
}

void read_pace_started(struct read_pace *p, uint64_t now_us)
{
    if (now_us >= p->ends_us) {
        p->cycle_reads++;
        return;
    }
    pacer_charge_ns(&p->pacer, p->gap_ns, limits, now_us);
}

static bool are_alike(uint64_t a, uint64_t b)
{
    return MAX(a, b) - MIN(a, b) <= MAX(a, b) / ALIKE_FRACTION;
}

/* Returns whether enough cycles have been like this one. */
static bool note_cycle(struct read_pace *p, uint64_t length_us, uint64_t reads)
{
    p->alike = are_alike(length_us, p->last_us) && are_alike(reads, p->last_reads) ? p->alike + 1 : 1;
    p->last_us = length_us;
    p->last_reads = reads;
    if (p->alike < CYCLES_ALIKE) {
        return false;
    }
    p->alike = 0;
    return true;
}

bool read_pace_waited(struct read_pace *p, uint64_t began_us, uint64_t now_us)
{
    if (now_us < began_us + STALL_US_MIN || now_us < p->ends_us) {
        return false;
    }
    ASSERT(p->cycle_began_us < now_us);
    const uint64_t length_us = now_us - p->cycle_began_us;
    const uint64_t reads = p->cycle_reads;
    p->cycle_began_us = now_us;
    p->cycle_reads = 0;

    /* A list pauses between its pages, so its cycles need not follow each other directly. */
    if (length_us > RECENT_US) {
        p->alike = 0;
        return false;
    }
    bool is_cycle = reads >= CYCLE_READS_MIN && now_us - began_us >= length_us / 2;
    bool has_limit = is_cycle && note_cycle(p, length_us, reads);
    if (has_limit) {
        p->gap_ns = length_us * 1000 * 100 / READ_PACE_PERCENT / reads + 1;
        p->pacer = (struct pacer){.due_ns = now_us * 1000};
        p->ends_us = now_us + READ_PACE_LIFE_US;
    }
    read_pace_check(p);
    return has_limit;
}

void read_pace_end(struct read_pace *p)
{
    p->ends_us = 0;
}
