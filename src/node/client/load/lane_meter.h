/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lane_meter.h: measures how fast the store completes the steps of one lane (turns.h), and detects overload
 * (docs/decisions/0173-admission-control.md).
 *
 * A step that has been sent cannot be recalled. So the lane's *window* allows only as much work in flight as the store
 * completes in a fraction of a request's timeout. The rest waits in the lane, where rejecting it is cheap and safe.
 *
 * A long queue is no overload: it may be a burst, or many clients that each wait for their response. The lane is
 * *overloaded* only when steps keep missing their deadlines although the store makes progress. Then the window shrinks,
 * and the lane rejects new steps instead of queuing them for long.
 *
 * Clients that retry at once can keep a lane overloaded after the cause has gone. So from time to time the lane
 * queues all steps again, until they miss their deadlines.
 */
#ifndef HOLDFAST_CLIENT_LANE_METER_H
#define HOLDFAST_CLIENT_LANE_METER_H

#include "base.h"

#define METER_PERIOD_US     UINT64_C(500000)
#define METER_CONGESTED_US  UINT64_C(250000)
#define METER_REJECT_MAX_US UINT64_C(60000000)

/* The lane adds to these counts. Costs are in the units of turns.h. */
struct meter_period {
    uint64_t done_cost;
    uint64_t done;       /* steps that got a reply, in time or not */
    uint64_t missed;     /* steps that ran out of time, or whose client gave up */
    uint64_t rejected;   /* on arrival */
    uint64_t fastest_us; /* the lowest latency; 0: none */
    bool had_queue;
};

/* A zeroed struct is an idle lane. Invariant: only an overloaded lane rejects. */
struct lane_meter {
    struct meter_period period;
    uint64_t period_end_us;
    uint64_t cost_per_second;           /* smoothed over the past periods */
    uint64_t usual_per_second;          /* the same over about eight seconds */
    uint64_t base_us;                   /* the latency of a step that does not wait behind others */
    uint64_t recent_us;                 /* the lowest latency of the last period, which a stall does not raise */
    unsigned bad_periods, calm_periods; /* in a row */
    bool is_overloaded;
    uint64_t rejects_until_us; /* 0: new steps are queued */
};

/* Ends the periods before now_us. */
void lane_meter_advance(struct lane_meter *m, uint64_t now_us);
/* Ends an overload, because the store has another leader. The old one may have been the only cause. */
void lane_meter_forgive(struct lane_meter *m);
/* The cost that may be in flight when a step with this timeout is sent. burst: what an idle lane admits at once. */
uint64_t lane_meter_window(const struct lane_meter *m, uint64_t burst, uint64_t timeout_us);
/* The least window for a step that has waited for so long; 0: none. */
uint64_t lane_meter_overdue_window(const struct lane_meter *m, uint64_t waited_us, uint64_t timeout_us);
/* The cost that the store completes in this time. */
uint64_t lane_meter_cost_within(const struct lane_meter *m, uint64_t span_us);

/* Whether all steps wait in the store. Then a burst would only make its queue longer. */
static inline bool lane_meter_is_congested(const struct lane_meter *m, uint64_t timeout_us)
{
    return m->is_overloaded || m->recent_us > MIN(2 * m->base_us + METER_CONGESTED_US, timeout_us / 3);
}

#endif
