/* SPDX-License-Identifier: Apache-2.0 */
/*
 * comparison.h: the reports that the members of a group send each other about their tables, and what follows from them.
 * Pure functions.
 *
 * Two things are compared: the digests at log indexes (digests.h), and in a *round* the hashes of all keys at one
 * revision. The digests show a wrong change within seconds. A round finds differences from before the digests began.
 *
 * The *jury* decides: the voters, or all members if there are fewer than three voters. A replica is wrong if a majority
 * of the jury, and at least two, agree with each other and not with it. So only one side of a difference can be wrong.
 */
#ifndef HOLDFAST_COMPARISON_H
#define HOLDFAST_COMPARISON_H

#include "damage.h"
#include "digests.h"

/* Any member may begin a round. The round with the greatest number counts. Among equal numbers, the one with the
 * greatest revision does. */
struct hash_round {
    uint64_t number; /* 0: there was none */
    int64_t revision;
};
bool hash_round_is_later(struct hash_round a, struct hash_round b);

struct check_report {
    uint64_t member; /* the sender; not encoded */
    enum condition condition;
    struct digests digests; /* all 0 while the sender lacks its table */
    struct hash_round round;
    bool hashed;           /* the sender has finished hashing its keys for `round` */
    uint64_t hash, bounds; /* as in struct kv_hash. hash 0: it could not compute one */
    struct alarm alarm;    /* in group 0: about all replicas of the sender */

    /* These differ for each receiver. */
    bool wants_answer;
    uint64_t copy_wanted; /* not 0: the number of the sender's request for a copy of the receiver's table */
    uint64_t copy_ended;  /* the receiver's request of this number is not being served any more */

    struct view laggards; /* for raft_catch_up.h; borrowed, so a stored report has none. Empty before 0.5 */
};

void check_report_encode(const struct check_report *report, struct buffer *out);
/* Ignores further bytes at the end. ERR_MALFORMED. */
MUST_USE enum err check_report_decode(struct view in, uint64_t member, struct check_report *out);

struct judgement {
    bool wrong;
    bool by_hash; /* the hashes of the round show that it is wrong, and no digest does */
    /* It differs from a member, and no majority has agreed with it at a later index. */
    bool disputed;
    uint64_t differs_index;              /* the first known index with another digest; 0: none */
    uint64_t confirmed_index;            /* the last index at which a majority has the same digest; 0: none */
    bool hashes_confirmed;               /* a majority has the same keys in the round */
    uint32_t hashes_equal, hashes_other; /* as in struct replica_check */
};

/* Judges one report by the others. `others` may include a report of the same member, which is left out. */
struct judgement comparison_judge(const struct check_report *own, const struct check_report *others, size_t count,
                                  const struct configuration *members);

#endif
