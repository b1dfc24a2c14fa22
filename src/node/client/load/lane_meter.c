/* SPDX-License-Identifier: Apache-2.0 */
/* lane_meter.c: see lane_meter.h. */
#include "lane_meter.h"

#define SECOND_US        UINT64_C(1000000)
#define IDLE_PERIODS_MAX 16 /* after a longer pause, nothing is known about the store */
#define RATE_FALL_PARTS  8
#define USUAL_RATE_PARTS 16
#define BASE_MAX_US      (10 * SECOND_US)

#define DONE_PER_MISS_MIN 16 /* with more misses than that, a period is bad */
#define BAD_PERIODS_MAX   2  /* in a row, before overload begins; one follows any stall */
#define CALM_PERIODS_MAX  4  /* in a row, before it ends */

/* The work in flight may take this part of a step's timeout. Keepalives wait behind it, and it must drain soon after
 * an overload, so it also has a maximum. */
#define SPAN_PERCENT          40
#define SPAN_MAX_US           UINT64_C(500000)
#define CONGESTED_BURST_PARTS 8
#define OVERDUE_TIMEOUT_PARTS 4

static void lane_meter_check(const struct lane_meter *m)
{
    ASSERT(m->rejects_until_us == 0 || m->is_overloaded);
    ASSERT(m->base_us <= BASE_MAX_US);
    ASSERT(m->calm_periods <= CALM_PERIODS_MAX);
}

static void judge_period(struct lane_meter *m)
{
    const struct meter_period *p = &m->period;
    bool is_bad = p->had_queue && p->missed * DONE_PER_MISS_MIN > p->done;
    if (p->done > 0) { /* a stall says nothing about the load */
        m->bad_periods = is_bad ? m->bad_periods + 1 : 0;
    }
    m->calm_periods = is_bad || p->rejected > 0 ? 0 : MIN(m->calm_periods + 1, (unsigned)CALM_PERIODS_MAX);
    bool has_expired = m->rejects_until_us != 0 && m->period_end_us >= m->rejects_until_us;
    if (m->calm_periods == CALM_PERIODS_MAX || has_expired) {
        m->is_overloaded = has_expired;
        m->rejects_until_us = 0;
        m->bad_periods = 0;
    } else if (m->bad_periods >= BAD_PERIODS_MAX && m->rejects_until_us == 0) {
        m->is_overloaded = true;
        m->base_us /= 4; /* the estimate may include a queue in the store */
        m->rejects_until_us = m->period_end_us + METER_REJECT_MAX_US;
    }
}

static uint64_t actual_rate(const struct lane_meter *m)
{
    return m->period.done_cost * (SECOND_US / METER_PERIOD_US);
}

/* Late replies arrive in bulk, so they are no sign of a faster store. */
static uint64_t period_rate(const struct lane_meter *m)
{
    uint64_t rate = actual_rate(m);
    uint64_t normal_us = 2 * m->base_us + SPAN_MAX_US;
    return m->period.fastest_us > normal_us ? rate * normal_us / m->period.fastest_us : rate;
}

/* A smaller window means smaller batches, which cost more per step and would shrink the window further. So the rate
 * falls slowly, unless steps are slow or miss their deadlines. */
static void update_rate(struct lane_meter *m)
{
    uint64_t sample = period_rate(m);
    uint64_t parts =
        sample < m->cost_per_second && m->bad_periods == 0 && m->period.fastest_us < SPAN_MAX_US ? RATE_FALL_PARTS : 2;
    m->cost_per_second = (m->cost_per_second * (parts - 1) + sample) / parts;
    m->usual_per_second = (m->usual_per_second * (USUAL_RATE_PARTS - 1) + actual_rate(m)) / USUAL_RATE_PARTS;
}

void lane_meter_advance(struct lane_meter *m, uint64_t now_us)
{
    if (m->period_end_us == 0 || now_us >= m->period_end_us + IDLE_PERIODS_MAX * METER_PERIOD_US) {
        *m = (struct lane_meter){.period_end_us = now_us + METER_PERIOD_US, .base_us = BASE_MAX_US};
    }
    while (now_us >= m->period_end_us) {
        judge_period(m);
        update_rate(m);
        m->recent_us = m->period.fastest_us;
        /* Each faster reply lowers the estimate. It must not rise under load, or it would follow the queue,
         * unless the window has shrunk to one step. */
        if (m->is_overloaded ? m->period.done == 1 : !m->period.had_queue) {
            m->base_us = MIN(m->base_us + m->base_us / 4 + 1000, BASE_MAX_US);
        }
        m->period = (struct meter_period){0};
        m->period_end_us += METER_PERIOD_US;
    }
    lane_meter_check(m);
}

void lane_meter_forgive(struct lane_meter *m)
{
    m->is_overloaded = false;
    m->rejects_until_us = 0;
    m->bad_periods = 0;
    m->period.missed = 0;
    lane_meter_check(m);
}

/* The current period counts at once, so that a window opens within a few round trips. Behind a queue that would make it
 * oscillate. */
uint64_t lane_meter_cost_within(const struct lane_meter *m, uint64_t span_us)
{
    bool has_queue = m->is_overloaded || m->period.fastest_us > 2 * m->base_us + METER_CONGESTED_US;
    uint64_t current = has_queue ? 0 : period_rate(m);
    uint64_t per_second = MAX(m->cost_per_second, current);
    return per_second / 1000 * span_us / 1000;
}

/* On a slow disk or link, a window of less than the base latency would leave the store idle. */
uint64_t lane_meter_window(const struct lane_meter *m, uint64_t burst, uint64_t timeout_us)
{
    uint64_t span_us = MIN(timeout_us / 100 * SPAN_PERCENT, SPAN_MAX_US);
    uint64_t extra = burst;
    if (lane_meter_is_congested(m, timeout_us)) {
        extra = MIN(burst / CONGESTED_BURST_PARTS, lane_meter_cost_within(m, span_us / 2)) + 1;
    }
    return extra + lane_meter_cost_within(m, MAX(span_us, 2 * m->base_us));
}

/* A smaller window does not reduce latency that other nodes' writes cause, so it would shrink until the whole queue is
 * late. A stalled store gets nothing more, because queued steps can still be rejected safely. */
uint64_t lane_meter_overdue_window(const struct lane_meter *m, uint64_t waited_us, uint64_t timeout_us)
{
    uint64_t span_us = MIN(timeout_us / OVERDUE_TIMEOUT_PARTS, BASE_MAX_US);
    bool is_moving = m->period.done > 0 || m->recent_us > 0;
    /* At a high latency, a step that has waited for the whole span is late or nearly so (turn_is_late). */
    uint64_t overdue_us = m->recent_us > span_us + span_us / 2 ? span_us / 2 : span_us;
    return is_moving && !m->is_overloaded && waited_us >= overdue_us ? m->usual_per_second / 1000 * span_us / 1000 : 0;
}
