/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stamp.h: readings of a clock that may jump. The marks of revisions and the points of an archive have such times.
 *
 * An *era* is a stretch in which the clock has not jumped. A *stamp* is one number: era * STAMP_ERA_MS + milliseconds
 * since 1970. So stamps always grow, and still tell what the clock has shown. In era 0 a stamp is simply the time.
 * Later eras need FEATURE_LEVEL_0_4. An odd era begins with a jump forward, and an even one with a jump back.
 */
#ifndef HOLDFAST_STAMP_H
#define HOLDFAST_STAMP_H

#include "base.h"

#define STAMP_ERA_MS       INT64_C(10000000000000) /* a time in the year 2286 */
#define STAMP_MAX          (INT64_C(1) << 62)
#define STAMP_TOLERANCE_MS 2000 /* a smaller step of a clock is no jump */

/* The numbers are those of TimeMark.jump in holdfast.proto. */
enum clock_jump { JUMP_NONE = 0, JUMP_FORWARD = 1, JUMP_BACK = 2 };

/* The time that the clock has shown, in milliseconds since 1970. */
static inline int64_t stamp_time_ms(int64_t stamp)
{
    return stamp % STAMP_ERA_MS;
}

static inline int64_t stamp_era(int64_t stamp)
{
    return stamp / STAMP_ERA_MS;
}

static inline int64_t stamp_join(int64_t era, int64_t time_ms)
{
    return era * STAMP_ERA_MS + time_ms;
}

/* The jump of a clock that was set by so much. A negative step goes back. */
enum clock_jump stamp_jump_of_step(int64_t step_ms);

/*
 * The stamp of the reading that follows another one. It is always greater.
 *
 * previous  0: this is the first reading
 * jump      what the caller has seen the clock do since then. A step back by more than the tolerance counts as
 *           JUMP_BACK in any case
 */
int64_t stamp_next(int64_t previous, int64_t time_ms, enum clock_jump jump);

/* The jump between two stamps that follow each other. */
enum clock_jump stamp_jump(int64_t previous, int64_t next);

enum stamp_answer {
    STAMP_FOUND,
    STAMP_TOO_EARLY, /* the time is before all readings */
    STAMP_DOUBTFUL,  /* the clock has shown the time twice, or never, or while it was wrong */
};

struct stamp_place {
    enum stamp_answer answer;
    int64_t stamp; /* STAMP_FOUND: the time, in the era that has it */
    /* Indexes of readings. STAMP_FOUND: `before` is the last one up to `stamp`. STAMP_DOUBTFUL: the time is probably
     * near one of them, or between them. */
    size_t before, after;
};

/*
 * Finds a time of day among readings. A time in the future counts as the present.
 *
 * stamps  borrowed; none is less than the one before. There is at least one
 * now_ms  the present time, by a clock that the caller trusts
 */
struct stamp_place stamp_find(const int64_t *stamps, size_t count, int64_t time_ms, int64_t now_ms);

#endif
