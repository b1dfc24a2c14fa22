/* SPDX-License-Identifier: Apache-2.0 */
/*
 * margin.h: the one rule behind every verdict on health: how many more voters a Raft group can lose and still have a
 * majority. A group's *margin* is 1 if three of three voters work, 0 if two of them work, and -1 if one works.
 *
 * Callers differ only in how they know that a voter works:
 *   outlook.h            it is connected to this node and has caught up. /health, the metrics, `cluster status`, the
 *                        console and `doctor` show this verdict.
 *   holdfastctl doctor   also looks at group 0 by the leader's view.
 *   holdfastctl status   it has answered the command. This needs no user and no leader's report, and works with etcd.
 *   autopilot, members   it is alive, or has also caught up. They refuse a change that leaves no majority.
 */
#ifndef HOLDFAST_MARGIN_H
#define HOLDFAST_MARGIN_H

#include "base.h"

/* Zero-initialised has no voters, and so no majority. Invariant: working <= voters. */
struct margin {
    size_t voters;
    size_t working;
};

static inline void margin_add_voter(struct margin *m, bool works)
{
    m->voters++;
    m->working += works;
}

/* How many more of the working voters may fail. Negative: so many are missing from a majority. */
static inline int margin_failures(struct margin m)
{
    ASSERT(m.working <= m.voters);
    size_t majority = m.voters / 2 + 1;
    return (int)m.working - (int)majority;
}

static inline bool margin_has_majority(struct margin m)
{
    return margin_failures(m) >= 0;
}

static inline bool margin_survives_a_failure(struct margin m)
{
    return margin_failures(m) >= 1;
}

#endif
