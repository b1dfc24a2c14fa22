/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call_leader.c: calls whose client requires a leader, while this node knows none.
 *
 * etcd's client takes "no leader" as final, and gives its watchers up. But the clients of a dead
 * leader arrive at the other nodes just while these elect the next one. So such a call waits, before any of its
 * messages is read. An ordinary call is refused when the node has known no leader for one election timeout. A
 * long-lived call ends after three, also if it began earlier. It gets more time because an election that needs a
 * restarted voter takes two.
 *
 * Plain HTTP clients such as EventSource cannot require a leader, and would miss changes at an isolated node forever.
 * So their long-lived calls end when they have been *stalled* for longer than an election with a split vote takes. Each
 * call has that time for itself, so that a new one can still read history, and its client does not retry in a loop.
 */
#include "call_parts.h"

#define LEADERLESS_ELECTION_TIMEOUTS 3 /* as long as etcd waits before it ends streams that require a leader */
#define STALLED_ELECTION_TIMEOUTS    5

uint64_t calls_leaderless_until_us(const struct client_actor *a, bool long_lived)
{
    uint64_t timeout_us = a->config.raft.election_timeout_ms * UINT64_C(1000);
    return a->leaderless_since_us + (long_lived ? LEADERLESS_ELECTION_TIMEOUTS * timeout_us : timeout_us);
}

static bool serves_without_leader(const struct client_state *state)
{
    return state->leader_id == 0 && state->port == PORT_SERVES;
}

static void resume_with_leader(struct client_actor *a, struct client_call *call)
{
    if (call->life != CALL_WAITS_FOR_LEADER) {
        return;
    }
    call_check_slow(call);
    call->life = CALL_OPEN;
    if (!call_is_listed(call)) {
        call_unlist(call);
    }
    call_resume(a, call);
}

static void end_leaderless(struct client_actor *a, struct client_call *call)
{
    if (call->has_leader && a->now_us >= calls_leaderless_until_us(a, call->long_lived)) {
        call_fail_with(a, call, ERR_NO_LEADER);
    }
}

void calls_leaderless(void *self, struct deadline *d)
{
    struct client_actor *a = self;
    ASSERT(a->state.leader_id == 0);
    calls_each_long_lived(a, end_leaderless);
    bool only_streams_left = a->now_us >= calls_leaderless_until_us(a, false);
    uint64_t next_us = calls_leaderless_until_us(a, only_streams_left);
    if (next_us > a->now_us) {
        deadlines_set(&a->deadlines, d, next_us);
    }
}

static void replace_bytes(struct bytes *b, struct view with)
{
    bytes_free(b);
    *b = bytes_copy(with);
}

static bool is_unbounded(struct view range_end)
{
    return range_end.size == 1 && range_end.data[0] == 0;
}

void call_follow_keys(struct client_call *call, struct view key, struct view range_end)
{
    if (!call->ends_if_stalled) {
        return;
    }
    struct buffer successor = {0};
    if (range_end.size == 0) {
        buffer_append(&successor, key.data, key.size);
        buffer_u8(&successor, 0);
        range_end = view_of(successor.data, successor.size);
    }
    if (call->followed_key.size == 0 || view_compare(key, bytes_view(&call->followed_key)) < 0) {
        replace_bytes(&call->followed_key, key);
    }
    struct view end = bytes_view(&call->followed_end);
    if (!is_unbounded(end) && (is_unbounded(range_end) || view_compare(range_end, end) > 0)) {
        replace_bytes(&call->followed_end, range_end);
    }
    buffer_free(&successor);
}

static void check_stall(struct client_actor *a, struct client_call *call)
{
    bool is_stalled = call->ends_if_stalled &&
                      calls_keys_lack_leader(a, bytes_view(&call->followed_key), bytes_view(&call->followed_end));
    call->stalled_checks = is_stalled ? call->stalled_checks + 1 : 0;
    if (call->stalled_checks >= STALLED_ELECTION_TIMEOUTS) {
        call_fail_with(a, call, ERR_NO_LEADER);
    }
}

static void arm_stall_check(struct client_actor *a)
{
    if ((serves_without_leader(&a->state) || a->state.outages.count > 0) && !deadline_is_set(&a->stall_check)) {
        uint64_t timeout_us = MAX(a->config.raft.election_timeout_ms, 1) * UINT64_C(1000);
        deadlines_set(&a->deadlines, &a->stall_check, a->now_us + timeout_us);
    }
}

void calls_check_stalls(void *self, struct deadline *d)
{
    UNUSED(d);
    calls_each_long_lived(self, check_stall);
    arm_stall_check(self);
}

void calls_take_state(struct client_actor *a, const struct client_state *state)
{
    struct msg base = a->state.base;
    uint64_t leader_before = a->state.leader_id;
    bool served_without_leader = serves_without_leader(&a->state);
    bool did_without_leader = calls_do_without_leader(a);
    bool disk_hung = a->state.disk_hangs;
    a->state = *state;
    a->state.base = base;
    calls_fail_in_outage(a);
    calls_follow_outages(a);
    arm_stall_check(a);
    if (!did_without_leader && calls_do_without_leader(a)) {
        calls_go_without_leader(a, NULL);
    } else if (!disk_hung && a->state.disk_hangs) {
        access_disk_hangs(a);
    }
    for (size_t i = 0; i < LANES && a->state.leader_id != 0 && a->state.leader_id != leader_before; i++) {
        lane_meter_forgive(&a->turns.lanes[i].meter);
    }
    if (leader_before == 0 && a->state.leader_id != 0) {
        deadlines_clear(&a->deadlines, &a->leaderless);
        calls_each_long_lived(a, resume_with_leader);
    } else if (!served_without_leader && serves_without_leader(&a->state)) {
        a->leaderless_since_us = a->now_us;
        deadlines_set(&a->deadlines, &a->leaderless, calls_leaderless_until_us(a, false));
    }
}
