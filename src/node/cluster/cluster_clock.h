/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_clock.h: the *cluster's clock*, which gives revisions and backups their time of day (docs/decisions/0160). It
 * is not cluster time, which counts only while there is a leader.
 *
 * Each clock is kept as an *offset*: this node's steady clock plus the offset is the time since 1970. The rules:
 *
 *  1. The cluster's clock is the median of the members' clocks that this node knows.
 *  2. If two clocks are in the middle, that one counts which is nearer to the cluster's clock so far. So if one of
 *     two clocks jumps, the other one counts. A node that has just started compares with another member's result,
 *     or else with the newest time that the store has for a revision (a *mark*, src/kv/times.h).
 *  3. A node that knows its leader's result takes that, so that all nodes agree.
 *  4. Without a majority of the voters, the clock goes on by the steady clock.
 *
 * After a start, the clock is *settled* once a majority of the voters is known. If two clocks in the middle then
 * differ, it waits up to CLOCK_TIE_US for further members.
 *
 * Invariants
 *  1. `members` has each id at most once.
 *  2. A settled clock stays settled.
 */
#ifndef HOLDFAST_NODE_CLUSTER_CLOCK_H
#define HOLDFAST_NODE_CLUSTER_CLOCK_H

#include "membership.h"
#include "stamp.h"

#define CLOCK_TOLERANCE_US (STAMP_TOLERANCE_MS * INT64_C(1000))
#define CLOCK_TIE_US       UINT64_C(2000000)

/* A member reads its clock at some moment between question and answer. So only a range of offsets is known. */
struct clock_range {
    int64_t least_us, most_us;
};

struct member_clock {
    uint64_t id;
    struct clock_range own;
    bool settled;
    struct clock_range cluster; /* the cluster's clock as that member has computed it; valid only if `settled` */
};

/* Zero-initialised: nothing is known. */
struct cluster_clock {
    int64_t own_offset_us; /* of this machine's clock; 0: not known */
    int64_t offset_us;     /* of the cluster's clock, as this node has computed it */
    bool settled;
    /* The end of the wait for further members when two clocks in the middle differ. 0: that has not happened. */
    uint64_t tie_ends_us;
    size_t count;
    struct member_clock members[MEMBERS_MAX];
};

/* The state of the node, apart from the clocks. */
struct clock_view {
    const struct configuration *configuration; /* borrowed */
    uint64_t own_id, leader_id;
    int64_t marked_ms; /* the time of the newest mark; 0: there is none */
    uint64_t now_us;
};

/* Copies the clock, in place of an earlier one of that member. It is dropped if MEMBERS_MAX others are known. */
void cluster_clock_note(struct cluster_clock *c, const struct member_clock *member);
void cluster_clock_forget(struct cluster_clock *c, uint64_t id);
/* NULL: it is not known. */
const struct member_clock *cluster_clock_find(const struct cluster_clock *c, uint64_t id);

/* Applies the rules; own_offset_us must be known. Returns by how much the settled clock has jumped; 0: not by more than
 * the tolerance. */
int64_t cluster_clock_decide(struct cluster_clock *c, const struct clock_view *view);

/* The time since 1970, at least 1. */
static inline int64_t cluster_clock_ms(const struct cluster_clock *c, uint64_t now_us)
{
    return MAX(((int64_t)now_us + c->offset_us) / 1000, INT64_C(1));
}

#endif
