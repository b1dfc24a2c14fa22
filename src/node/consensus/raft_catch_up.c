/* SPDX-License-Identifier: Apache-2.0 */
/* raft_catch_up.c: see raft_catch_up.h. */
#include "raft_state.h"

/* Times are in election timeouts. */
#define STALLED_TIMEOUTS    3  /* without progress, or without a report */
#define HANDOVER_TIMEOUTS   10 /* the log stays for so long while no node is in charge */
#define PATIENCE_TIMEOUTS   60 /* enough for a reboot of the receiver */
#define LOG_LINE_TIMEOUTS   10
#define PAUSE_DOUBLINGS_MAX 3 /* of the pause after a failed snapshot */

#define RATE_SAMPLES         4 /* about so many count for the smoothed rates */
#define ASSUMED_LEFT_S       5 /* of a transfer whose rate is not known yet */
#define BUDGET_KEEP_TIMES    4 /* the budget of a small store, in raft.log_keep_bytes */
#define BUDGET_DOUBLINGS_MAX 3 /* after attempts that exhausted it */

/* Invariant: `shown.sender` is the node in charge, or 0 if there is none. */
struct laggard {
    struct catch_up shown;
    uint64_t index;                     /* it needs the entries after this one; 0: no log is kept for it */
    uint64_t store_bytes;               /* of its snapshot */
    uint64_t saved_bytes, saved_budget; /* of the sender's saved pages; budget 0: unknown */
    uint64_t moved_us;                  /* its last progress if this node is in charge, and otherwise the last report */
    uint64_t send_at_us;                /* no snapshot starts earlier */
    uint64_t limit;                     /* bytes a second that clients may write; 0: no limit */

    /* If this node is in charge. */
    uint64_t position; /* CATCH_UP_LOG: its index at the last look; 0: none */
    bool has_rate;
    uint64_t sampled_us, sampled_done_bytes, sampled_total_bytes;
    uint64_t growth_per_second; /* of shown.total_bytes */
    uint64_t began_us, logged_us;
};

static uint64_t timeouts_us(const struct raft_actor *a, uint64_t count)
{
    return count * a->config.raft.election_timeout_ms * 1000;
}

static bool is_silent_for(const struct raft_actor *a, const struct laggard *l, uint64_t timeouts)
{
    return a->now_us - l->moved_us >= timeouts_us(a, timeouts);
}

static bool is_own(const struct raft_actor *a, const struct laggard *l)
{
    return l->shown.sender == a->own.member_id;
}

static bool is_transfer(enum catch_up_phase phase)
{
    return phase == CATCH_UP_SNAPSHOT || phase == CATCH_UP_VERIFYING;
}

/* A member whose log has not advanced yet may be dead. Then it is not catching up. */
static bool is_visible(const struct laggard *l)
{
    return l->shown.sender != 0 && (l->shown.attempt > 0 || l->shown.done_bytes > 0);
}

static struct laggard *find(const struct raft_actor *a, uint64_t member)
{
    for (size_t i = 0; i < a->catch_up.count; i++) {
        if (a->catch_up.laggards[i].shown.member == member) {
            return &a->catch_up.laggards[i];
        }
    }
    return NULL;
}

static struct laggard *find_or_add(struct raft_actor *a, uint64_t member)
{
    struct raft_catch_up *c = &a->catch_up;
    struct laggard *l = find(a, member);
    if (l == NULL) {
        ARRAY_RESERVE(c->laggards, c->capacity, c->count + 1);
        l = &c->laggards[c->count++];
        *l = (struct laggard){.shown = {.group = a->to.group, .member = member},
                              .moved_us = a->now_us,
                              .began_us = a->now_us,
                              .logged_us = a->now_us};
    }
    return l;
}

/* ---- progress ----------------------------------------------------------------------------------------- */

/* This node takes charge. */
static void begin_phase(struct raft_actor *a, struct laggard *l, enum catch_up_phase phase, uint64_t done_bytes,
                        uint64_t total_bytes)
{
    l->shown.sender = a->own.member_id;
    l->shown.phase = phase;
    l->shown.done_bytes = l->sampled_done_bytes = done_bytes;
    l->shown.total_bytes = l->sampled_total_bytes = total_bytes;
    l->shown.bytes_per_second = 0;
    l->shown.left_s = CATCH_UP_UNKNOWN_S;
    l->has_rate = false;
    l->position = 0;
    l->saved_bytes = l->saved_budget = 0;
    l->sampled_us = a->now_us;
    raft_checks_hurry(&a->checks);
}

static uint64_t smoothed(const struct laggard *l, uint64_t rate, uint64_t before, uint64_t now, uint64_t passed_us)
{
    uint64_t sample = (now - MIN(before, now)) * 1000000 / passed_us;
    return l->has_rate ? (rate * (RATE_SAMPLES - 1) + sample) / RATE_SAMPLES : sample;
}

static void sample_rates(const struct raft_actor *a, struct laggard *l)
{
    struct catch_up *s = &l->shown;
    uint64_t passed_us = a->now_us - l->sampled_us;
    if (passed_us < timeouts_us(a, 1) || (!l->has_rate && s->done_bytes == l->sampled_done_bytes)) {
        return;
    }
    ASSERT(s->done_bytes <= s->total_bytes);
    s->bytes_per_second = smoothed(l, s->bytes_per_second, l->sampled_done_bytes, s->done_bytes, passed_us);
    l->growth_per_second = smoothed(l, l->growth_per_second, l->sampled_total_bytes, s->total_bytes, passed_us);
    l->has_rate = true;
    l->sampled_us = a->now_us;
    l->sampled_done_bytes = s->done_bytes;
    l->sampled_total_bytes = s->total_bytes;
    s->left_s = CATCH_UP_UNKNOWN_S;
    if (s->bytes_per_second > l->growth_per_second && !s->stalled) {
        uint64_t left_s = (s->total_bytes - s->done_bytes) / (s->bytes_per_second - l->growth_per_second) + 1;
        s->left_s = (uint32_t)MIN(left_s, CATCH_UP_UNKNOWN_S);
    }
}

static void log_progress(const struct raft_actor *a, struct laggard *l)
{
    const struct catch_up *s = &l->shown;
    if (!is_visible(l) || a->now_us - l->logged_us < timeouts_us(a, LOG_LINE_TIMEOUTS)) {
        return;
    }
    l->logged_us = a->now_us;
    const char *name = s->member == a->own.member_id ? a->own.name : raft_actor_member_name(a, s->member);
    log_event(LOG_INFO, "member catching up",
              "%smember=%016" PRIx64 " name=%s phase=%s done_bytes=%" PRIu64 " total_bytes=%" PRIu64
              " bytes_per_second=%" PRIu64 " left_s=%" PRId64 " stalled=%s",
              a->label, s->member, name, catch_up_phase_text(s->phase), s->done_bytes, s->total_bytes,
              s->bytes_per_second, s->left_s == CATCH_UP_UNKNOWN_S ? -1 : (int64_t)s->left_s,
              s->stalled ? "true" : "false");
}

static void follow_transfer(struct raft_actor *a, struct laggard *l, const struct snapshot_send *send)
{
    if (!send->ready) {
        return;
    }
    enum catch_up_phase phase = send->verified_bytes > 0 ? CATCH_UP_VERIFYING : CATCH_UP_SNAPSHOT;
    uint64_t done_bytes =
        MIN(phase == CATCH_UP_VERIFYING ? send->verified_bytes : send->acknowledged, send->total_bytes);
    if (l->shown.phase != phase || l->shown.total_bytes != send->total_bytes) {
        begin_phase(a, l, phase, done_bytes, send->total_bytes);
    }
    l->shown.done_bytes = done_bytes;
    l->index = send->index;
    l->store_bytes = send->total_bytes;
    l->saved_bytes = send->saved_bytes;
    l->saved_budget = a->catch_up.knows_room ? space_for_saved_pages(a->catch_up.room_bytes, send->saved_bytes) : 0;
    l->moved_us = send->moved_us;
    if (is_silent_for(a, l, PATIENCE_TIMEOUTS)) {
        raft_snapshots_give_up(&a->snapshots, send->member, CATCH_UP_STALLED);
    }
}

static void follow_log(struct raft_actor *a, struct laggard *l, const struct raft_progress *p)
{
    uint64_t index = MAX(l->index, p->match_index); /* a new connection resets match_index */
    if (index == 0) {
        return;
    }
    uint64_t lag_bytes = raft_bytes_after(a->core, index);
    if (l->shown.phase != CATCH_UP_LOG) {
        begin_phase(a, l, CATCH_UP_LOG, 0, lag_bytes);
    }
    if (l->position != 0 && index > l->position) {
        l->shown.done_bytes += raft_bytes_after(a->core, l->position) - lag_bytes;
        l->index = index;
        l->moved_us = a->now_us;
    }
    l->position = index;
    l->shown.total_bytes = l->shown.done_bytes + lag_bytes;
}

/* A member whose fsyncs take very long never counts as caught up, but slower clients would not help it. */
static bool is_close(const struct raft_actor *a, const struct raft_progress *p)
{
    return p->caught_up || (!p->probing && !p->needs_snapshot && p->disk_age_us >= timeouts_us(a, 1) / 2 &&
                            raft_bytes_after(a->core, p->match_index) <= a->config.raft.window_bytes);
}

/* Without a hold, the entries that the member lacks may soon be trimmed. */
static bool needs_hold(const struct raft_actor *a, const struct raft_progress *p)
{
    uint64_t keep_bytes = a->config.raft.log_keep_bytes;
    return keep_bytes != 0 && raft_bytes_after(a->core, p->match_index) > keep_bytes / 2;
}

/* For the leader, while no snapshot is in flight. False: the member is no laggard any more. */
static bool follow_as_leader(struct raft_actor *a, struct laggard *l)
{
    struct raft_progress p;
    uint64_t member = l->shown.member;
    if (!raft_progress_of(a->core, member, &p)) {
        return false;
    }
    /* A short snapshot counts as a fast round, so the member may seem close before it has received any entry. */
    bool is_unfinished = l->shown.attempt > 0 && (p.lacks_table || needs_hold(a, &p));
    if (is_close(a, &p) && !is_unfinished) {
        if (is_visible(l)) {
            log_event(LOG_NOTICE, "member caught up",
                      "%smember=%016" PRIx64 " name=%s snapshots=%" PRIu32 " took_ms=%" PRIu64, a->label, member,
                      raft_actor_member_name(a, member), l->shown.attempt, (a->now_us - l->began_us) / 1000);
        }
        return false;
    }
    if (!is_own(a, l)) {
        begin_phase(a, l, CATCH_UP_WAITING, 0, 0);
    }
    if (!p.needs_snapshot && !p.probing && !p.lacks_table) {
        follow_log(a, l, &p);
    }
    bool is_gone = a->now_us - p.last_heard_us >= timeouts_us(a, PATIENCE_TIMEOUTS);
    return !is_gone;
}

/* False: forget the laggard. */
static bool follow(struct raft_actor *a, struct laggard *l, const struct raft_status *status)
{
    const struct snapshot_send *send = raft_snapshots_in_flight(&a->snapshots, l->shown.member);
    if (send != NULL) {
        follow_transfer(a, l, send);
        return true;
    }
    bool is_reported = l->shown.sender != 0 && !is_own(a, l) && !is_silent_for(a, l, STALLED_TIMEOUTS);
    if (status->role != RAFT_LEADER) {
        l->shown.sender = is_reported ? l->shown.sender : 0;
        return !is_silent_for(a, l, HANDOVER_TIMEOUTS);
    }
    if (is_reported && is_transfer(l->shown.phase)) {
        return true;
    }
    return follow_as_leader(a, l);
}

/* Members that get the log, but so slowly that it may be trimmed first. */
static void find_slow_members(struct raft_actor *a)
{
    const struct configuration *c = raft_configuration(a->core);
    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        struct raft_progress p;
        if (raft_progress_of(a->core, m->id, &p) && !p.probing && !p.needs_snapshot && !is_close(a, &p) &&
            a->now_us - p.last_heard_us < timeouts_us(a, 1) && needs_hold(a, &p)) {
            (void)find_or_add(a, m->id);
        }
    }
}

/* ---- the log and the throttle ------------------------------------------------------------------------- */

/* The throttle cannot slow down clients that do not wait for their responses. With the same budget, every further
 * attempt would fail like the first. */
static uint32_t budget_doublings(const struct catch_up *s)
{
    return s->cause == CATCH_UP_LOG_TRIMMED ? MIN(s->attempt - 1, (uint32_t)BUDGET_DOUBLINGS_MAX) : 0;
}

/* Rule 2. The other half of the space is for the saved pages of the snapshot, and for the growth of kv.db. */
static uint64_t budget_bytes(const struct raft_actor *a, const struct laggard *l, uint64_t lag_bytes,
                             uint32_t doublings)
{
    uint64_t keep_bytes = a->config.raft.log_keep_bytes;
    uint64_t bytes = MAX(l->store_bytes, BUDGET_KEEP_TIMES * keep_bytes) << doublings;
    if (l->shown.phase == CATCH_UP_WAITING && l->shown.attempt > 0 && l->store_bytes == 0) {
        bytes = UINT64_MAX; /* the size is unknown until the snapshot is ready; rule 1 limits that time */
    }
    if (a->catch_up.knows_room) {
        bytes = MIN(bytes, lag_bytes / 2 + a->catch_up.room_bytes / 2);
    }
    return MAX(bytes, keep_bytes);
}

/* How fast something may grow until the snapshot ends; UINT64_MAX: no limit. The first quarter of its budget is free,
 * because early estimates are rough. The last one is a reserve. */
static uint64_t growth_within(uint64_t budget, uint64_t used_bytes, uint64_t left_s)
{
    uint64_t aim_bytes = budget - budget / 4;
    return used_bytes < budget / 4 ? UINT64_MAX : (aim_bytes - MIN(used_bytes, aim_bytes)) / MAX(left_s, UINT64_C(1));
}

/* A small write can make the sender save whole pages. Further writes are assumed to cost as much as those so far. */
static uint64_t limit_for_saved_pages(const struct laggard *l, uint64_t lag_bytes, uint64_t left_s)
{
    uint64_t growth = growth_within(l->saved_budget, l->saved_bytes, left_s);
    if (l->saved_budget == 0 || l->saved_bytes == 0 || growth == UINT64_MAX) {
        return UINT64_MAX;
    }
    return (uint64_t)((double)growth * MIN((double)lag_bytes / (double)l->saved_bytes, 1.0));
}

/* Rules 3 and 4. Returns the bytes a second that clients may write; 0: no limit. */
static uint64_t limit_for(const struct raft_actor *a, const struct laggard *l, uint64_t lag_bytes)
{
    const struct catch_up *s = &l->shown;
    bool is_degraded = raft_peers_is_degraded(&a->peers, s->member);
    if (s->stalled || raft_actor_hello(a, s->member) == NULL || (is_degraded && s->attempt == 0)) {
        return 0;
    }
    bool has_rate = s->bytes_per_second != 0; /* otherwise the phase has just begun */
    if (!is_transfer(s->phase)) {
        return has_rate ? s->bytes_per_second * 3 / 4 + 1 : l->limit;
    }
    uint64_t left_bytes = s->total_bytes - MIN(s->done_bytes, s->total_bytes);
    uint64_t left_s = has_rate ? left_bytes / s->bytes_per_second : ASSUMED_LEFT_S;
    uint64_t limit = MIN(growth_within(budget_bytes(a, l, lag_bytes, 0), lag_bytes, left_s),
                         limit_for_saved_pages(l, lag_bytes, left_s));
    return limit == UINT64_MAX ? 0 : limit + 1;
}

/* Sets the laggard's limit. Returns the index after which the log must stay; UINT64_MAX: none. */
static uint64_t protect(struct raft_actor *a, struct laggard *l, const struct raft_status *status)
{
    uint64_t lag_bytes = raft_bytes_after(a->core, l->index);
    uint64_t budget = budget_bytes(a, l, lag_bytes, budget_doublings(&l->shown));
    bool holds = l->index != 0 && l->index + 1 >= status->first_log_index && lag_bytes <= budget;
    l->limit = holds && status->role == RAFT_LEADER ? limit_for(a, l, lag_bytes) : 0;
    if (status->role == RAFT_LEADER) {
        bool throttles = l->limit != 0 && a->throttle.delayed_us != 0 &&
                         a->now_us - a->throttle.delayed_us < timeouts_us(a, STALLED_TIMEOUTS);
        if (throttles && !l->shown.throttles) {
            log_event(LOG_NOTICE, "writes throttled",
                      "%smember=%016" PRIx64 " name=%s bytes_per_second=%" PRIu64 " reason=\"so that it can catch up\"",
                      a->label, l->shown.member, raft_actor_member_name(a, l->shown.member), l->limit);
        }
        l->shown.throttles = throttles;
    }
    return holds ? l->index : UINT64_MAX;
}

void raft_catch_up_flush(struct raft_actor *a, uint64_t now_us)
{
    struct raft_catch_up *c = &a->catch_up;
    if (now_us < c->look_at_us) {
        return;
    }
    c->look_at_us = now_us + UINT64_C(1000) * a->config.raft.heartbeat_ms;
    struct raft_status status;
    raft_status(a->core, &status);
    if (status.role == RAFT_LEADER) {
        find_slow_members(a);
    }
    if (c->count == 0) {
        return;
    }
    struct raft_event hold = {.type = RAFT_EVENT_HOLD_LOG, .now_us = now_us, .index = UINT64_MAX};
    uint64_t limit = UINT64_MAX;
    for (size_t i = c->count; i-- > 0;) {
        struct laggard *l = &c->laggards[i];
        if (!follow(a, l, &status)) {
            *l = c->laggards[--c->count];
            raft_checks_hurry(&a->checks);
            continue;
        }
        if (is_own(a, l)) {
            l->index = is_silent_for(a, l, PATIENCE_TIMEOUTS) ? 0 : l->index; /* rule 1 */
            l->shown.stalled = l->shown.phase != CATCH_UP_WAITING && is_silent_for(a, l, STALLED_TIMEOUTS);
            sample_rates(a, l);
            a->checks.changed = true;
        }
        if (is_own(a, l) || l->shown.member == a->own.member_id) {
            log_progress(a, l);
        }
        uint64_t index = protect(a, l, &status);
        hold.index = MIN(hold.index, index);
        limit = l->limit != 0 ? MIN(limit, l->limit) : limit;
    }
    raft_actor_step(a, &hold);
    c->limit = limit != UINT64_MAX ? limit : 0;
}

/* ---- snapshots ---------------------------------------------------------------------------------------- */

bool raft_catch_up_may_send(const struct raft_actor *a, uint64_t member)
{
    const struct laggard *l = find(a, member);
    if (l == NULL) {
        return true;
    }
    struct raft_status status;
    raft_status(a->core, &status);
    bool is_served =
        l->shown.sender != 0 && !is_own(a, l) && is_transfer(l->shown.phase) && l->index + 1 >= status.first_log_index;
    return !is_served && a->now_us >= l->send_at_us;
}

static void log_retry(const struct raft_actor *a, const struct catch_up *s)
{
    log_event(LOG_WARNING, "snapshot retried", "%smember=%016" PRIx64 " name=%s attempt=%" PRIu32 " reason=\"%s\"",
              a->label, s->member, raft_actor_member_name(a, s->member), s->attempt, catch_up_cause_text(s->cause));
}

void raft_catch_up_on_request(struct raft_actor *a, uint64_t member)
{
    struct laggard *l = find_or_add(a, member);
    struct raft_status status;
    raft_status(a->core, &status);
    if (l->shown.attempt++ > 0) {
        if (l->shown.phase == CATCH_UP_LOG || (l->index != 0 && l->index + 1 < status.first_log_index)) {
            l->shown.cause = CATCH_UP_LOG_TRIMMED;
        } else if (l->index != 0 || l->shown.cause == CATCH_UP_NO_CAUSE) { /* no failure was reported */
            l->shown.cause = CATCH_UP_SENDER_LOST;
        }
        log_retry(a, &l->shown);
    }
    begin_phase(a, l, CATCH_UP_WAITING, 0, 0);
    l->index = status.last_applied; /* the snapshot will have at least that */
    l->moved_us = a->now_us;
    l->limit = 0;
    a->catch_up.look_at_us = 0;
}

/* After a restart, or a long time without a leader, only the receiver knows of the earlier attempt. */
void raft_catch_up_on_retry(struct raft_actor *a, uint64_t member)
{
    struct laggard *l = find(a, member);
    ASSERT(l != NULL && is_own(a, l));
    if (l->shown.attempt == 1) {
        l->shown.attempt++;
        l->shown.cause = CATCH_UP_SENDER_LOST;
        log_retry(a, &l->shown);
    }
}

void raft_catch_up_on_end(struct raft_actor *a, const struct snapshot_send *send, enum catch_up_cause cause)
{
    struct laggard *l = find(a, send->member);
    ASSERT(l != NULL && is_own(a, l));
    l->moved_us = a->now_us;
    a->catch_up.look_at_us = 0;
    if (cause == CATCH_UP_NO_CAUSE) {
        l->index = send->index;
        l->store_bytes = send->total_bytes;
        begin_phase(a, l, CATCH_UP_LOG, 0, raft_bytes_after(a->core, l->index));
        return;
    }
    l->index = 0;
    l->shown.cause = cause;
    l->send_at_us = a->now_us + timeouts_us(a, UINT64_C(1) << MIN(l->shown.attempt - 1, (uint32_t)PAUSE_DOUBLINGS_MAX));
    begin_phase(a, l, CATCH_UP_WAITING, 0, 0);
}

/* ---- reports ------------------------------------------------------------------------------------------ */

/* Each laggard has its length before it, so that a later version can add fields. */
void raft_catch_up_encode(const struct raft_actor *a, struct buffer *out)
{
    struct buffer one = {0};
    for (size_t i = 0; i < a->catch_up.count; i++) {
        const struct laggard *l = &a->catch_up.laggards[i];
        if (!is_own(a, l) || !is_visible(l)) {
            continue;
        }
        one.size = 0;
        buffer_u64(&one, l->shown.member);
        buffer_u8(&one, (uint8_t)l->shown.phase);
        buffer_u8(&one, (uint8_t)l->shown.cause);
        buffer_u8(&one, l->shown.stalled);
        buffer_u8(&one, l->shown.throttles);
        buffer_u32(&one, l->shown.attempt);
        buffer_u32(&one, l->shown.left_s);
        buffer_u64(&one, l->shown.done_bytes);
        buffer_u64(&one, l->shown.total_bytes);
        buffer_u64(&one, l->shown.bytes_per_second);
        buffer_u64(&one, l->index);
        buffer_u64(&one, l->store_bytes);
        buffer_u64(&one, l->saved_bytes);
        buffer_u64(&one, l->saved_budget);
        buffer_view(out, view_of(one.data, one.size));
    }
    buffer_free(&one);
}

static bool decode(struct view in, struct laggard *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    out->shown.member = reader_u64(&r);
    out->shown.phase = (enum catch_up_phase)reader_u8(&r);
    out->shown.cause = (enum catch_up_cause)reader_u8(&r);
    out->shown.stalled = reader_u8(&r) != 0;
    out->shown.throttles = reader_u8(&r) != 0;
    out->shown.attempt = reader_u32(&r);
    out->shown.left_s = reader_u32(&r);
    out->shown.done_bytes = reader_u64(&r);
    out->shown.total_bytes = reader_u64(&r);
    out->shown.bytes_per_second = reader_u64(&r);
    out->index = reader_u64(&r);
    out->store_bytes = reader_u64(&r);
    /* Holdfast 0.5 sends no more than this. */
    out->saved_bytes = r.size > 0 ? reader_u64(&r) : 0;
    out->saved_budget = r.size > 0 ? reader_u64(&r) : 0;
    return !r.failed && out->shown.member != 0;
}

void raft_catch_up_on_report(struct raft_actor *a, uint64_t from, struct view in)
{
    struct raft_catch_up *c = &a->catch_up;
    bool leads = a->seen.role == RAFT_LEADER;
    for (size_t i = 0; i < c->count; i++) {
        struct laggard *l = &c->laggards[i];
        if (l->shown.sender == from) { /* it is no longer in charge, unless the report says so again */
            l->shown.sender = 0;
            l->send_at_us = a->now_us + timeouts_us(a, 1); /* time to hear that the member has the snapshot */
            c->look_at_us = 0;
        }
    }
    struct reader r = {.data = in.data, .size = in.size};
    struct laggard told = {.shown = {.group = a->to.group, .sender = from}};
    while (r.size > 0 && c->count < MEMBERS_MAX && decode(reader_view(&r), &told)) {
        if (raft_snapshots_in_flight(&a->snapshots, told.shown.member) != NULL ||
            (leads && !is_transfer(told.shown.phase))) {
            continue;
        }
        struct laggard *l = find_or_add(a, told.shown.member);
        told.shown.throttles = leads ? l->shown.throttles : told.shown.throttles;
        l->shown = told.shown;
        l->index = told.index;
        l->store_bytes = told.store_bytes;
        l->saved_bytes = told.saved_bytes;
        l->saved_budget = told.saved_budget;
        l->moved_us = a->now_us;
        l->send_at_us = 0;
        c->look_at_us = 0;
    }
}

/* ---- for operators ------------------------------------------------------------------------------------ */

size_t raft_catch_up_count(const struct raft_actor *a)
{
    size_t count = 0;
    for (size_t i = 0; i < a->catch_up.count; i++) {
        count += is_visible(&a->catch_up.laggards[i]);
    }
    return count;
}

const struct catch_up *raft_catch_up_at(const struct raft_actor *a, size_t i)
{
    ASSERT(i < raft_catch_up_count(a));
    const struct laggard *l = a->catch_up.laggards;
    while (!is_visible(l) || i-- > 0) {
        l++;
    }
    return &l->shown;
}

bool raft_catch_up_is_laggard(const struct raft_actor *a, uint64_t member)
{
    const struct laggard *l = find(a, member);
    return l != NULL && is_visible(l);
}

void raft_catch_up_free(struct raft_catch_up *c)
{
    mem_free(c->laggards);
}
