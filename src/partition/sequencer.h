/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sequencer.h: gives out the revisions of a partitioned cluster. The leader of group 0 is the sequencer. The leaders of
 * all groups ask it before they append writes and before they answer linearizable reads. So the revisions of all groups
 * have one order, and it agrees with real time: if one operation ended before another one began, the later one has the
 * greater revision if it writes, and at least the same revision if it reads.
 *
 * The library is one node's view of group 0. It uses no I/O, clock or thread: the raft actor of group 0 tells it what
 * was applied and what came from other nodes, and carries out what it asks for.
 *
 * Rules
 *  1. Every revision is at or below the bound, an entry that is committed in group 0. A new sequencer applies the first
 *     entry of its term, and then counts above the bound. So no two sequencers give out the same revision.
 *  2. The sequencer answers only if a quorum of group 0 followed it after the requests of the question had begun.
 *     Otherwise a later sequencer may have given out greater revisions before.
 *  3. The leader of a group is registered with its term in group 0. The sequencer answers only the newest registered
 *     leader. So an answer proves that no later leader has got a revision, and that the asker's log has every
 *     committed write. It does not prove that the asker still leads, or knows which of them are committed.
 *  4. There is one open question for each group. A newer one takes its place.
 */
#ifndef HOLDFAST_SEQUENCER_H
#define HOLDFAST_SEQUENCER_H

#include "base.h"

/*
 * A change of the sequencer skips the revisions up to the bound. A new bound is as far ahead as this sequencer has
 * counted, within these limits. So leader changes alone do not overtake the clock revision (revision_jump.h).
 */
#ifdef HOLDFAST_SMALL_BOUNDS
#define SEQUENCER_AHEAD_MIN 20
#define SEQUENCER_AHEAD_MAX 20
#else
#define SEQUENCER_AHEAD_MIN 4096
#define SEQUENCER_AHEAD_MAX 100000
#endif

/* From the leader of a group. */
struct sequence_question {
    uint32_t group;
    uint64_t term;      /* in which that member leads the group */
    uint64_t number;    /* later questions of one leader have greater numbers */
    uint64_t member_id; /* of the leader that asks */
    uint32_t writes;    /* this many revisions are wanted for writes; 0: only the present one */
};

struct sequence_answer {
    uint32_t group;
    uint64_t term, number, member_id; /* as in the question */
    /* The present revision: no greater one was given out before. The writes get the revisions that follow it. */
    int64_t revision;
    /* No answer to another group had or gave out a greater revision than this. 0: the sequencer did not say. */
    int64_t others_revision;
};

/* An entry that the sequencer wants to append to the log of group 0. */
struct sequencer_entry {
    bool is_bound;
    int64_t bound;  /* the new bound */
    uint32_t group; /* otherwise: this group ... */
    uint64_t term;  /* ... has a leader in this term */
};

struct sequencer_group {
    uint32_t group;
    uint64_t term;          /* of the newest leader that is registered */
    uint64_t appended_term; /* ... whose registration is in the log of this leader; 0: none */
    bool open;              /* there is a question without an answer */
    struct sequence_question question;
    bool confirmed; /* rule 2 holds for the question */
    uint64_t round; /* of ReadIndex, which confirms it; 0: none yet */
};

/* Zero-initialise it. */
struct sequencer {
    uint64_t term;           /* of group 0, in which this node leads; 0: it does not lead */
    bool counts;             /* the first entry of the term is applied */
    int64_t revision;        /* the greatest that was given out */
    int64_t first_revision;  /* `revision` when it began to count */
    int64_t bound;           /* applied */
    int64_t appended_bound;  /* in the log of this leader */
    uint32_t last_group;     /* has got the last answer */
    int64_t others_revision; /* as in that answer */
    struct sequencer_group *groups;
    size_t group_count, group_capacity;
};

void sequencer_free(struct sequencer *s);

/* On every node, when it applies such an entry of group 0, and at the start for what its files say. A lower bound or
 * term than the known one changes nothing. */
void sequencer_apply_bound(struct sequencer *s, int64_t bound);
void sequencer_apply_leader(struct sequencer *s, uint32_t group, uint64_t term);
/* The group has ended. */
void sequencer_forget(struct sequencer *s, uint32_t group);

/* This node leads group 0 in a new term. Open questions are forgotten: the leaders of the groups repeat them. */
void sequencer_lead(struct sequencer *s, uint64_t term);
/* This node does not lead group 0 any more. */
void sequencer_stop(struct sequencer *s);
/* All entries up to the first one of the term are applied. revision: that of group 0's store, which may be greater than
 * the bound if the cluster had no partitions until now. */
void sequencer_start(struct sequencer *s, int64_t revision);

/* A question came; copied. Ignored unless this node leads. confirmed: rule 2 holds for it already, as it does
 * for a question from one of the other two voters. */
void sequencer_ask(struct sequencer *s, const struct sequence_question *question, bool confirmed);

/* True if questions wait for a round of ReadIndex that has not begun. */
bool sequencer_needs_round(const struct sequencer *s);
/* A round begins now and will confirm them. Rounds have rising numbers from 1. */
void sequencer_round_begins(struct sequencer *s, uint64_t round);
/* The round, and every earlier one, is over. held: this node still led. Otherwise the questions need another round. */
void sequencer_round_ends(struct sequencer *s, uint64_t round, bool held);

/* The next entry to append; false: none. It is the same one until sequencer_appended is called. */
bool sequencer_wants_entry(const struct sequencer *s, struct sequencer_entry *out);
void sequencer_appended(struct sequencer *s, const struct sequencer_entry *entry);

/* Whether there is an answer to take. */
bool sequencer_can_answer(const struct sequencer *s);
/* Takes the next answer that may be sent; false: none. */
bool sequencer_take_answer(struct sequencer *s, struct sequence_answer *out);

#endif
