/* SPDX-License-Identifier: Apache-2.0 */
/* raft_apply_lag.c: see raft_apply_lag.h. */
#include "raft_state.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define BACKLOG_MIN_BYTES (UINT64_C(1) << 20) /* so that a short pause under light load throttles nothing */
#else                                         /* the simulator: small loads */
#define BACKLOG_MIN_BYTES (UINT64_C(32) << 10)
#endif
#define SAMPLE_MIN_US      UINT64_C(800000) /* a little less than the default interval of reports */
#define STALLED_SAMPLES    5                /* a full overlay stops apply until its batch is written */
#define DRAIN_S            4                /* the limit aims to clear the backlog in this time */
#define LIMIT_MIN_PARTS    2                /* ... but leaves clients this part of the member's rate */
#define RATE_PAST_S        2                /* the weight of earlier samples */
#define HOPELESS_S         30               /* rule 3 */
#define RISE_PERCENT       130
#define UNUSED_LIMIT_TIMES 3              /* of the rate */
#define BACKLOG_STEP_US    UINT64_C(5000) /* a smaller change of the backlog is no news */
#define SECOND_US          UINT64_C(1000000)
#define LOG_LINE_PAUSE_US  UINT64_C(60000000)

struct apply_sample {
    uint64_t member;
    uint64_t at_us;
    uint64_t applied_index;
    uint64_t available_index;  /* committed, and in the member's log */
    uint64_t bytes_per_second; /* applied */
    uint64_t limit;
    uint64_t pause_until_us;
};

static bool is_recent(const struct raft_actor *a, const struct apply_sample *s)
{
    uint64_t interval_us = MAX(SAMPLE_MIN_US, UINT64_C(1000) * a->config.raft.election_timeout_ms);
    return a->now_us - s->at_us < STALLED_SAMPLES * interval_us;
}

/* Rule 2. */
static bool may_limit(const struct raft_actor *a, const struct apply_sample *s)
{
    return is_recent(a, s) && raft_actor_hello(a, s->member) != NULL && !raft_peers_is_degraded(&a->peers, s->member) &&
           !raft_catch_up_is_laggard(a, s->member);
}

static void forget_old_samples(struct raft_actor *a)
{
    struct raft_apply_lag *lag = &a->apply_lag;
    for (size_t i = lag->count; i-- > 0;) {
        if (a->seen.role != RAFT_LEADER || !is_recent(a, &lag->samples[i])) {
            lag->samples[i] = lag->samples[--lag->count];
        }
    }
}

static uint64_t available_index(const struct raft_actor *a, uint64_t member)
{
    struct raft_status status;
    struct raft_progress p;
    raft_status(a->core, &status);
    if (member == a->own.member_id) {
        return status.commit_index;
    }
    return raft_progress_of(a->core, member, &p) ? MIN(p.match_index, status.commit_index) : 0;
}

static uint64_t bytes_between(const struct raft_actor *a, uint64_t after, uint64_t through)
{
    return after < through ? raft_bytes_after(a->core, after) - raft_bytes_after(a->core, through) : 0;
}

/* A member applies in bulk after each batch, so its rate is a moving average. */
static uint64_t rate_of(const struct raft_actor *a, const struct apply_sample *before, const struct apply_sample *now)
{
    ASSERT(before->member == now->member && before->at_us < now->at_us);
    uint64_t bytes = bytes_between(a, before->applied_index, now->applied_index);
    uint64_t past_s = before->bytes_per_second != 0 ? RATE_PAST_S : 0;
    uint64_t span_us = past_s * SECOND_US + now->at_us - before->at_us;
    return (before->bytes_per_second * past_s + bytes) * SECOND_US / span_us;
}

/* After the lag, the limit rises in steps until no write waits for it. Lifting it at once would restore the backlog. */
static uint64_t limit_for(const struct raft_actor *a, const struct apply_sample *before, const struct apply_sample *now)
{
    uint64_t backlog_bytes = bytes_between(a, now->applied_index, now->available_index);
    uint64_t rate = now->bytes_per_second + 1;
    if (backlog_bytes / rate >= HOPELESS_S) {
        return UINT64_MAX;
    }
    if (now->applied_index < before->available_index && backlog_bytes >= BACKLOG_MIN_BYTES) {
        return rate - MIN(backlog_bytes / DRAIN_S, rate / LIMIT_MIN_PARTS);
    }
    bool was_binding =
        before->limit / UNUSED_LIMIT_TIMES < rate && a->throttle.delayed_us + RATE_PAST_S * SECOND_US >= before->at_us;
    return was_binding ? MAX(before->limit * RISE_PERCENT / 100, rate) : UINT64_MAX;
}

/* Logs a sample's limit if a write has waited since it was taken. */
static void log_limit(struct raft_actor *a, const struct apply_sample *s)
{
    if (s->limit == UINT64_MAX || a->throttle.delayed_us < s->at_us || !may_limit(a, s) ||
        a->now_us < a->apply_lag.log_at_us) {
        return;
    }
    a->apply_lag.log_at_us = a->now_us + LOG_LINE_PAUSE_US;
    log_event(LOG_NOTICE, "writes throttled",
              "%smember=%016" PRIx64 " name=%s bytes_per_second=%" PRIu64 " reason=\"it applies the log too slowly\"",
              a->label, s->member, raft_actor_member_name(a, s->member), s->limit);
}

static void replace_sample(struct raft_actor *a, struct apply_sample *last, struct apply_sample now)
{
    if (now.applied_index < last->applied_index) { /* a restart or a repair */
        *last = now;
        return;
    }
    if (now.at_us - last->at_us < SAMPLE_MIN_US || now.applied_index == last->applied_index) {
        return;
    }
    now.bytes_per_second = rate_of(a, last, &now);
    now.limit = limit_for(a, last, &now);
    now.pause_until_us = last->pause_until_us;
    log_limit(a, last);
    *last = now;
}

void raft_apply_lag_on_report(struct raft_actor *a, uint64_t member, uint64_t applied_index)
{
    struct raft_apply_lag *lag = &a->apply_lag;
    forget_old_samples(a);
    if (a->seen.role != RAFT_LEADER || raft_configuration(a->core)->count == 1) {
        return;
    }
    const struct apply_sample now = {.member = member,
                                     .at_us = a->now_us,
                                     .applied_index = applied_index,
                                     .available_index = available_index(a, member),
                                     .limit = UINT64_MAX};
    for (size_t i = 0; i < lag->count; i++) {
        if (lag->samples[i].member == member) {
            replace_sample(a, &lag->samples[i], now);
            return;
        }
    }
    ARRAY_RESERVE(lag->samples, lag->capacity, lag->count + 1);
    lag->samples[lag->count++] = now;
}

void raft_apply_lag_on_backlog(struct raft_actor *a, uint64_t member, uint64_t backlog_us)
{
    struct raft_apply_lag *lag = &a->apply_lag;
    for (size_t i = 0; i < lag->count; i++) {
        if (lag->samples[i].member == member) {
            bool pauses = backlog_us != 0 && backlog_us <= raft_throttle_longest_us(a); /* rule 4 */
            lag->samples[i].pause_until_us = pauses ? a->now_us + backlog_us : 0;
        }
    }
}

void raft_apply_lag_on_own_backlog(struct raft_actor *a, uint64_t until_us)
{
    uint64_t backlog_us = until_us - MIN(until_us, a->now_us);
    uint64_t told_us = a->apply_lag.told_until_us - MIN(a->apply_lag.told_until_us, a->now_us);
    if (MAX(backlog_us, told_us) - MIN(backlog_us, told_us) < BACKLOG_STEP_US) {
        return;
    }
    a->apply_lag.told_until_us = until_us;
    struct raft_status status;
    raft_status(a->core, &status);
    if (status.role == RAFT_LEADER) {
        raft_apply_lag_on_backlog(a, a->own.member_id, backlog_us);
    } else if (status.leader != 0 && status.feature_level >= FEATURE_LEVEL_0_3) {
        struct raft_message m = {
            .type = RAFT_CHECK, .from = a->own.member_id, .to = status.leader, .backlog_us = backlog_us};
        raft_peers_send(&a->peers, &m);
    }
}

uint64_t raft_apply_lag_pause_until_us(const struct raft_actor *a)
{
    uint64_t until_us = 0;
    for (size_t i = 0; i < a->apply_lag.count; i++) {
        const struct apply_sample *s = &a->apply_lag.samples[i];
        if (s->pause_until_us > MAX(until_us, a->now_us) && may_limit(a, s)) {
            until_us = s->pause_until_us;
        }
    }
    return until_us;
}

uint64_t raft_apply_lag_limit(const struct raft_actor *a)
{
    uint64_t limit = UINT64_MAX;
    for (size_t i = 0; i < a->apply_lag.count; i++) {
        const struct apply_sample *s = &a->apply_lag.samples[i];
        if (s->limit < limit && may_limit(a, s)) {
            limit = s->limit;
        }
    }
    ASSERT(limit > 0);
    return limit;
}

void raft_apply_lag_free(struct raft_apply_lag *lag)
{
    mem_free(lag->samples);
}
