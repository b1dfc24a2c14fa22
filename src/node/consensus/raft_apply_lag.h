/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_apply_lag.h: flow control for members that store the log faster than they apply it.
 *
 * A node that applies slowly delays only its own clients, while those of other nodes keep adding entries. Its log would
 * grow without bound, and its clients would time out. So the leader samples each member's applied index, which comes
 * with its reports (raft_checks.h), and limits writes (raft_throttle.h) to less than that member's rate.
 *
 * That takes seconds, during which the slow node's clients would do all the waiting. So a member also says at once how
 * long its pace (apply/apply_pace.h) will take for the entries that it has, and the leader pauses writes for that long.
 * This message is a RAFT_CHECK without a report, which holdfast 0.5 ignores.
 *
 * Rules
 *  1. A member lags if it has not yet applied the committed entries that it had at the previous sample. Entries that it
 *     lacks do not count, because raft_catch_up.h deals with those.
 *  2. A member that is degraded, stalled, disconnected or catching up limits nothing.
 *  3. Nor does one whose backlog would take HOPELESS_S, because a nearly dead node must not stop the cluster.
 *  4. A backlog that takes longer than the throttle may stay closed causes no pause, only the limit.
 */
#ifndef HOLDFAST_RAFT_APPLY_LAG_H
#define HOLDFAST_RAFT_APPLY_LAG_H

#include "base.h"

struct raft_actor;

/* A zeroed struct is ready for use. */
struct raft_apply_lag {
    struct apply_sample *samples; /* for each member, the last one that showed progress */
    size_t count, capacity;
    uint64_t log_at_us;
    uint64_t told_until_us; /* the end of this node's backlog, as the leader knows it */
};

/* The member may be this node. */
void raft_apply_lag_on_report(struct raft_actor *a, uint64_t member, uint64_t applied_index);
/* This node's pace holds entries back until this time; 0: it holds none. Tells the leader, if that is news. */
void raft_apply_lag_on_own_backlog(struct raft_actor *a, uint64_t until_us);
/* A member's pace holds entries back for so long. */
void raft_apply_lag_on_backlog(struct raft_actor *a, uint64_t member, uint64_t backlog_us);
/* Writes should wait until this time, which may be in the past. */
uint64_t raft_apply_lag_pause_until_us(const struct raft_actor *a);
/* The bytes per second that clients may write; UINT64_MAX: no limit. */
uint64_t raft_apply_lag_limit(const struct raft_actor *a);
void raft_apply_lag_free(struct raft_apply_lag *lag);

#endif
