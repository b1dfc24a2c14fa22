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

void duty_times_flush(struct raft_actor *a, uint64_t now_us)
{
    struct duty_times *t = &a->duties->times;
    const struct raft_status *status = &a->seen;
    t->waits = false;
    if (status->role != RAFT_LEADER || status->feature_level < FEATURE_LEVEL_0_3 || t->wall_offset_us == 0) {
        return;
    }
    if (t->term != status->current_term) { /* the marks of an earlier term may be lost */
        t->term = status->current_term;
        t->appended_mark = 0;
        t->start_index = status->last_log_index;
    }
    int64_t revision = present_revision(a);
    if (revision <= MAX(t->applied_mark, t->appended_mark) || a->duties->rights.applied_index < t->start_index) {
        return;
    }
    t->waits = true;
    if (now_us < t->next_us) {
        return;
    }
    const struct command mark = {
        .op = COMMAND_TIME, .revision = revision, .time_ms = (int64_t)((now_us + t->wall_offset_us) / 1000)};
    t->next_us = now_us + MARK_INTERVAL_US;
    if (raft_proposals_append_own(a, &mark, now_us) == OK) {
        t->appended_mark = revision;
        t->waits = false;
    }
}
