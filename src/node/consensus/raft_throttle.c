/* SPDX-License-Identifier: Apache-2.0 */
/* raft_throttle.c: see raft_throttle.h. */
#include "raft_state.h"

#define REQUEST_TIMEOUT_PARTS 8 /* a transaction over several groups may wait at several gates */
#define APPLY_LAG_TIMES       2 /* the lagging member's clients would otherwise wait even longer */

/* Of each group. Thousands of small writes a second pass, but few large ones are copied at a time. */
#define LOW_MEMORY_BYTES_PER_SECOND (UINT64_C(4) << 20)

/* UINT64_MAX: no limit. */
static uint64_t bytes_per_second(const struct raft_actor *a)
{
    uint64_t limit = raft_apply_lag_limit(a);
    if (spare_memory_is_low(&a->links->spare)) {
        limit = MIN(limit, LOW_MEMORY_BYTES_PER_SECOND);
    }
    return a->catch_up.limit != 0 ? MIN(limit, a->catch_up.limit) : limit;
}

uint64_t raft_throttle_longest_us(const struct raft_actor *a)
{
    return UINT64_C(1000) *
           MIN(a->config.raft.election_timeout_ms, a->config.request_timeout_ms / REQUEST_TIMEOUT_PARTS);
}

static uint64_t opens_at_us(const struct raft_actor *a)
{
    const struct raft_throttle *t = &a->throttle;
    uint64_t paused_until_us = MIN(raft_apply_lag_pause_until_us(a), t->opened_us + raft_throttle_longest_us(a));
    bool is_limited = pacer_due_us(&t->gate) > a->now_us && bytes_per_second(a) != UINT64_MAX;
    return MAX(paused_until_us, is_limited ? pacer_due_us(&t->gate) : 0);
}

static bool is_closed(const struct raft_actor *a, uint64_t now_us)
{
    const struct raft_throttle *t = &a->throttle;
    return now_us < opens_at_us(a) && a->seen.role == RAFT_LEADER && !a->stopping &&
           t->waiting_bytes + a->proposals.bytes < a->config.raft.uncommitted_bytes_max / 2;
}

void raft_throttle_forward(struct raft_actor *a, struct raft_message *message, uint64_t now_us)
{
    struct raft_throttle *t = &a->throttle;
    if (message->entries == NULL || (t->count == 0 && !is_closed(a, now_us))) {
        raft_proposals_forward(a, message, now_us);
        return;
    }
    ARRAY_RESERVE(t->forwards, t->capacity, t->count + 1);
    t->forwards[t->count++] = *message;
    t->waiting_bytes += message->entries->bytes;
    message->entries = NULL;
}

/* Time in which nothing was written counts for as long as the gate may stay closed, so a short burst passes,
 * unless memory is low. */
static void close_gate(struct raft_actor *a, uint64_t now_us)
{
    struct raft_throttle *t = &a->throttle;
    uint64_t longest_us = raft_throttle_longest_us(a);
    const struct pacer_limits limits = {
        .credit_us = spare_memory_is_low(&a->links->spare) ? 0 : longest_us,
        .debt_us = longest_us * (raft_apply_lag_limit(a) != UINT64_MAX ? APPLY_LAG_TIMES : 1),
    };
    pacer_charge(&t->gate, t->unpaid_bytes, bytes_per_second(a), limits, now_us);
}

void raft_throttle_flush(struct raft_actor *a, uint64_t now_us)
{
    struct raft_throttle *t = &a->throttle;
    if (is_closed(a, now_us)) {
        t->delayed_us = t->count + a->proposals.count > 0 ? now_us : t->delayed_us;
        return;
    }
    for (size_t i = 0; i < t->count; i++) {
        raft_proposals_forward(a, &t->forwards[i], now_us);
        raft_message_free(&t->forwards[i]);
    }
    t->opened_us = now_us;
    t->count = 0;
    t->waiting_bytes = 0;
    raft_proposals_flush(a, now_us);
    if (t->unpaid_bytes > 0 && bytes_per_second(a) != UINT64_MAX) {
        close_gate(a, now_us);
    }
    t->unpaid_bytes = 0;
}

uint64_t raft_throttle_deadline_us(const struct raft_actor *a, uint64_t now_us)
{
    const struct raft_throttle *t = &a->throttle;
    bool waits = t->count > 0 || (a->proposals.count > 0 && opens_at_us(a) > now_us);
    return waits ? opens_at_us(a) : UINT64_MAX;
}

void raft_throttle_free(struct raft_throttle *t)
{
    for (size_t i = 0; i < t->count; i++) {
        raft_message_free(&t->forwards[i]);
    }
    mem_free(t->forwards);
}
