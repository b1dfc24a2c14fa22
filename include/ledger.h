/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ledger.h: a group's record of the revisions that it shares with other groups, its *partners*. After a quorum loss,
 * the ledgers show whether a surviving replica lacks its part of a transaction that another group has (recovery.h).
 *
 * A decider records each commit with all its participants, and a participant records it with the decider. The end of a
 * lease is not recorded, because a recovery repeats it instead of undoing it.
 *
 * The size does not depend on the number of commits. They are kept as a few intervals, which are exact for the newest
 * commits and get coarser with age. So an answer may be too early, but never too late.
 */
#ifndef HOLDFAST_LEDGER_H
#define HOLDFAST_LEDGER_H

#include "base.h"

#define LEDGER_INTERVALS_MAX 16
/* The partner under which a group records that it has given or received keys, because it is not told by whom. */
#define LEDGER_OTHER_SIDE UINT32_MAX

/*
 * Zero-initialised, with `group` set, has no revisions.
 *
 * Invariants
 *  1. The intervals ascend, and do not overlap.
 *  2. Each commit is within one, and both ends of each interval are commits.
 */
struct ledger_partner {
    uint32_t group;
    /* A split or merge has brought rows here that may depend on the partner's changes up to this revision. */
    int64_t moved_revision;
    size_t count;
    struct ledger_interval {
        int64_t first, last;
    } intervals[LEDGER_INTERVALS_MAX];
};

/* Zero-initialised is empty. */
struct ledger {
    struct ledger_partner *partners;
    size_t count, capacity;
};

/* Records a commit, which is later than all recorded ones. */
void ledger_partner_add(struct ledger_partner *p, int64_t revision);
/* The newest commit; 0: there is none. */
int64_t ledger_partner_last(const struct ledger_partner *p);
/* The newest shared revision of either kind. */
int64_t ledger_partner_newest(const struct ledger_partner *p);
/* The highest revision, at least `after`, up to which there is certainly no commit later than `after`. INT64_MAX: there
 * is no later commit at all. */
int64_t ledger_partner_free_until(const struct ledger_partner *p, int64_t after);
/* Whether this revision is known to be a commit. */
bool ledger_partner_has(const struct ledger_partner *p, int64_t revision);

/* Decoding sets in->failed if the input is malformed. */
void ledger_partner_encode(const struct ledger_partner *p, struct buffer *out);
void ledger_partner_decode(struct reader *in, struct ledger_partner *out);

/* NULL: nothing is shared with the group. */
const struct ledger_partner *ledger_find(const struct ledger *l, uint32_t group);
/* Adds the partner if it is new. The pointer is valid until the next call. */
struct ledger_partner *ledger_partner_of(struct ledger *l, uint32_t group);
void ledger_free(struct ledger *l);

#endif
