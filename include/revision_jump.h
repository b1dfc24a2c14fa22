/* SPDX-License-Identifier: Apache-2.0 */
/*
 * revision_jump.h: chooses the first revision of a cluster that goes back in time, so that no revision gets a second
 * meaning (docs/decisions/0251-revisions-never-repeat.md). All restores and recoveries use it.
 *
 * Two restores share nothing but the clock. So the new revision is the *clock revision*, which rises by
 * REVISION_JUMP_PER_MS since 2026. It is above every revision of a cluster that has used fewer on average since its own
 * restore, and a cluster that began at revision 1 starts 315 billion behind.
 *
 * If the data shows that its cluster had overtaken the clock revision, the jump starts from the data instead, and
 * grows with the data's age.
 */
#ifndef HOLDFAST_REVISION_JUMP_H
#define HOLDFAST_REVISION_JUMP_H

#include "base.h"

#define REVISION_JUMP_PER_MS INT64_C(10)
#define REVISION_JUMP_MIN    INT64_C(100000000000) /* every revision after a jump is higher */

/* The data that the cluster goes back to. */
struct revision_past {
    int64_t revision; /* at least its greatest revision */
    /* The cluster had marked_revision at marked_ms since 1970. Both are 0 if no time is known. */
    int64_t marked_revision, marked_ms;
};

/* Takes the newest time mark and the sequencer's bound into account. Other system rows change nothing. */
void revision_jump_note_row(struct revision_past *past, struct view name, struct view value);

/*
 * Computes the revision, which is greater than past.revision + skip.
 *
 * now_ms  this machine's clock, since 1970
 * seed    randomness, which separates two restores if that clock is evidently wrong
 *
 * ERR_INVALID: too few revisions would be left.
 */
MUST_USE enum err revision_jump(struct revision_past past, int64_t skip, int64_t now_ms, uint64_t seed, int64_t *out,
                                struct problem *problem);

/* For a store that has jumped to this revision and has not served yet: the present clock revision, if that is higher.
 * Otherwise 0, as for a revision that cannot be from a jump. */
int64_t revision_jump_again(int64_t revision, int64_t now_ms);

/* Whether a store at this revision can skip so many. ERR_INVALID: too few revisions would be left. */
MUST_USE enum err revision_jump_check(int64_t revision, int64_t skip, struct problem *problem);

#endif
