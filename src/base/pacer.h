/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pacer.h: the arithmetic of all rate limits and duty cycles (docs/flow-control.md).
 *
 * A pacer knows only when the next piece of work is due. Its owner works first, then charges the time that the work
 * should have taken, and waits until pacer_due_us. So the rate may change with every charge, and no piece is too large.
 * A pacer neither reads the clock nor sleeps.
 */
#ifndef HOLDFAST_PACER_H
#define HOLDFAST_PACER_H

#include "base.h"

#define PACER_ANY_DEBT UINT64_MAX

/* A zeroed struct is due, and has its full credit. */
struct pacer {
    uint64_t due_ns; /* finer than the clock, so that many small charges add up */
};

struct pacer_limits {
    uint64_t credit_us; /* idle time counts for at most this long, which is the largest burst */
    uint64_t debt_us;   /* the longest wait after a charge; the rest is forgiven */
};

static inline uint64_t pacer_due_us(const struct pacer *p)
{
    return p->due_ns / 1000;
}

static inline void pacer_charge_ns(struct pacer *p, uint64_t cost_ns, struct pacer_limits limits, uint64_t now_us)
{
    uint64_t earliest_us = now_us - MIN(now_us, limits.credit_us);
    p->due_ns = MAX(p->due_ns, earliest_us * 1000) + cost_ns;
    if (limits.debt_us != PACER_ANY_DEBT) {
        p->due_ns = MIN(p->due_ns, (now_us + limits.debt_us) * 1000);
    }
}

/* Charges bytes, or other units, at a rate. A rate of 0 is no limit. */
static inline void pacer_charge(struct pacer *p, uint64_t units, uint64_t per_second, struct pacer_limits limits,
                                uint64_t now_us)
{
    if (per_second > 0) {
        double cost_ns = (double)units * 1e9 / (double)per_second;
        ASSERT(cost_ns < 0x1p63);
        pacer_charge_ns(p, (uint64_t)cost_ns, limits, now_us);
    }
}

/* A duty cycle: the time from the start of a slice of work to the start of the next, if the work may take `percent` of
 * all time. It needs no state, because background work earns no credit. */
static inline uint64_t pacer_cycle_us(uint64_t took_us, unsigned percent)
{
    ASSERT(percent > 0 && percent <= 100);
    return took_us * 100 / percent;
}

#endif
