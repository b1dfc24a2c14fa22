/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_times.c: the leader of group 0 gives revisions a time of day (src/kv/times.h). It appends a mark as soon as the
 * cluster has a revision without one, but at most one in MARK_INTERVAL_US. So an idle cluster gets no marks.
 *
 * The time is that of the cluster's clock (cluster_clock.h). A mark also says whether that clock has jumped since the
 * mark before. Every node keeps count of the jumps, because it may lead next.
 */
#include "duties_state.h"

#define MARK_INTERVAL_US UINT64_C(1000000)

/* ---- jumps ----------------------------------------------------------------------------------------- */

void duty_times_note_jump(struct cluster_duties *d, int64_t jump_ms)
{
    d->times.jumped_ms += jump_ms;
    d->times.saw_jump = true;
}

/* Sets jumped_ms from the difference between the cluster's clock and the newest applied mark. A mark with an earlier
 * time is usually one that this node applies late, which is no jump. But if this node has seen a jump, the mark may
 * have been made before it. */
void duty_times_compare_mark(struct cluster_duties *d)
{
    struct duty_times *t = &d->times;
    int64_t age_ms = t->applied_mark == 0 ? 0 : duties_clock_ms(d) - t->applied_ms;
    bool is_present = MAX(age_ms, -age_ms) <= STAMP_TOLERANCE_MS;
    bool is_late = age_ms > 0 && !t->saw_jump;
    t->jumped_ms = is_present || is_late ? 0 : age_ms;
    t->saw_jump = t->saw_jump && !is_present;
}

void duty_times_take(struct cluster_duties *d, const struct raft_times *applied)
{
    struct duty_times *t = &d->times;
    if (applied->marked_revision == t->applied_mark) {
        return;
    }
    t->applied_mark = applied->marked_revision;
    t->applied_ms = applied->marked_ms;
    bool is_own = t->term == d->replica.seen->current_term && t->appended_mark != 0;
    if (is_own && t->applied_mark == t->appended_mark) {
        t->jumped_ms -= t->appended_jump_ms;
        t->appended_jump_ms = 0;
        t->saw_jump = t->jumped_ms != 0;
    } else if (!is_own && d->clocks.clock.settled) {
        duty_times_compare_mark(d);
    }
}

static uint16_t jump_flag(const struct duty_times *t)
{
    static const uint16_t flags[] = {[JUMP_FORWARD] = COMMAND_JUMPED_FORWARD, [JUMP_BACK] = COMMAND_JUMPED_BACK};
    return flags[stamp_jump_of_step(t->jumped_ms - t->appended_jump_ms)];
}

/* ---- marks ----------------------------------------------------------------------------------------- */

/* The revision that a linearizable read would name, or an earlier one. 0: the sequencer has not begun yet. */
static int64_t present_revision(const struct cluster_duties *d)
{
    const struct sequencer *s = &d->sequencer;
    if (!d->replica.revisions->on) {
        return d->replica.revisions->applied_revision;
    }
    return s->counts ? s->revision : 0;
}

/* Whether this node may append marks. A new leader first applies those that its log has already. */
static bool may_mark(const struct raft_status *status, struct duty_times *t)
{
    if (status->role != RAFT_LEADER) {
        return false;
    }
    if (t->term != status->current_term) {
        t->term = status->current_term;
        t->appended_mark = t->appended_jump_ms = 0;
        t->start_index = status->last_log_index;
    }
    return status->last_applied >= t->start_index;
}

void duty_times_flush(struct cluster_duties *d, uint64_t now_us)
{
    struct duty_times *t = &d->times;
    int64_t revision = present_revision(d);
    /* `seen` is from the previous round, so it only avoids needless work; may_mark checks the present status.
     * A mark that was appended in an earlier term may be lost. */
    int64_t marked =
        t->term == d->replica.seen->current_term ? MAX(t->applied_mark, t->appended_mark) : t->applied_mark;
    bool wanted = d->replica.seen->role == RAFT_LEADER && d->clocks.clock.settled && revision > marked;
    t->waits = wanted && now_us < t->next_us;
    if (!wanted || t->waits) {
        return;
    }
    struct raft_status status;
    raft_status(d->replica.core, &status);
    if (!may_mark(&status, t)) {
        return;
    }
    const struct command mark = {.op = COMMAND_TIME,
                                 .flags = COMMAND_FORM_0_4 | jump_flag(t),
                                 .revision = revision,
                                 .time_ms = duties_clock_ms(d),
                                 .cluster_time_us = status.cluster_time_us};
    t->next_us = now_us + MARK_INTERVAL_US;
    t->waits = raft_proposals_append_own(d->replica.actor, &mark, now_us) != OK;
    if (!t->waits) {
        t->appended_mark = revision;
        t->appended_jump_ms = t->jumped_ms;
    }
}
