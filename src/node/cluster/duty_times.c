/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_times.c: the leader of group 0 gives revisions a time of day (src/kv/times.h). It appends a mark as soon as the cluster has
 * a revision without one, but at most one in MARK_INTERVAL_US. So an idle cluster gets no marks.
 *
 * Marks are appended only when the cluster uses their feature level already. Otherwise the first one would raise the level, and no
 * member could go back to the older version.
 */
#include "duties_state.h"

#define MARK_INTERVAL_US UINT64_C(1000000)

/* The revision that a linearizable read would name, or an earlier one. 0: the sequencer has not begun yet. */
static int64_t present_revision(const struct raft_actor *a)
{
    const struct sequencer *s = &a->duties->sequencer;
    return !a->revisions.on ? a->revisions.applied_revision : s->counts ? s->revision : 0;
}

/* Whether this node may append marks. A new leader first applies those that its log has already. */
static bool may_mark(const struct raft_actor *a, struct duty_times *t)
{
    struct raft_status status;
    raft_status(a->core, &status);
    if (status.role != RAFT_LEADER || status.feature_level < FEATURE_LEVEL_0_3) {
        return false;
    }
    if (t->term != status.current_term) {
        t->term = status.current_term;
        t->appended_mark = 0;
        t->start_index = status.last_log_index;
    }
    return status.last_applied >= t->start_index;
}

void duty_times_flush(struct raft_actor *a, uint64_t now_us)
{
    struct duty_times *t = &a->duties->times;
    int64_t revision = present_revision(a);
    /* a->seen is from the round before, so it serves only to save work. A mark of an earlier term may be lost. */
    int64_t marked = t->term == a->seen.current_term ? MAX(t->applied_mark, t->appended_mark) : t->applied_mark;
    bool wanted = a->seen.role == RAFT_LEADER && t->wall_offset_us != 0 && revision > marked;
    t->waits = wanted && now_us < t->next_us;
    if (!wanted || t->waits || !may_mark(a, t)) {
        return;
    }
    const struct command mark = {
        .op = COMMAND_TIME, .revision = revision, .time_ms = (int64_t)((now_us + t->wall_offset_us) / 1000)};
    t->next_us = now_us + MARK_INTERVAL_US;
    t->waits = raft_proposals_append_own(a, &mark, now_us) != OK;
    t->appended_mark = t->waits ? 0 : revision;
}
