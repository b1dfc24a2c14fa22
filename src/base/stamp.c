/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stamp.c: see stamp.h.
 *
 * stamp_find finds a time only if the clock has shown it exactly once, between two readings of one era that are not
 * *suspect*. A *gap* is the time between two readings that follow each other. Readings are suspect in two cases:
 *
 *  1. The clock jumped one way, and the other way within a day. The era between these jumps is suspect.
 *  2. The clock went back, and a gap of that size lies shortly before or after. A node that restarts cannot see that
 *     its clock has jumped, so such a gap may be the other jump. The readings between the gap and the step back are
 *     suspect.
 *
 * The present time counts as a last reading.
 */
#include "stamp.h"

#define TIME_MS_MAX    (STAMP_ERA_MS - INT64_C(1000000000)) /* leaves room for steps of 1 ms */
#define ERA_MAX        (STAMP_MAX / STAMP_ERA_MS - 1)
#define ERROR_LASTS_MS INT64_C(86400000) /* in case 1, the two jumps are less than this far apart */
#define SURE_ERROR_MS  INT64_C(3600000)  /* an era that is longer than this is never taken for a sure error */
/* In case 2, the gap is at most this many sizes of the step away from the step. */
#define ERROR_LASTS_SIZE 100

enum clock_jump stamp_jump_of_step(int64_t step_ms)
{
    if (step_ms > STAMP_TOLERANCE_MS) {
        return JUMP_FORWARD;
    }
    return step_ms < -STAMP_TOLERANCE_MS ? JUMP_BACK : JUMP_NONE;
}

int64_t stamp_next(int64_t previous, int64_t time_ms, enum clock_jump jump)
{
    ASSERT(previous >= 0 && time_ms > 0);
    time_ms = MIN(time_ms, TIME_MS_MAX);
    if (time_ms < stamp_time_ms(previous) - STAMP_TOLERANCE_MS) {
        jump = JUMP_BACK;
    }
    int64_t era = stamp_era(previous);
    if (jump != JUMP_NONE && previous != 0 && era + 2 <= ERA_MAX) {
        bool next_is_forward = era % 2 == 0;
        era += next_is_forward == (jump == JUMP_FORWARD) ? 1 : 2;
    }
    return MAX(stamp_join(era, time_ms), previous + 1);
}

/* The jump with which the era of a stamp has begun. */
static enum clock_jump jump_into(int64_t stamp)
{
    if (stamp_era(stamp) == 0) {
        return JUMP_NONE;
    }
    return stamp_era(stamp) % 2 == 1 ? JUMP_FORWARD : JUMP_BACK;
}

enum clock_jump stamp_jump(int64_t previous, int64_t next)
{
    return stamp_era(previous) == stamp_era(next) ? JUMP_NONE : jump_into(next);
}

/* ---- finding a time ------------------------------------------------------------------------------ */

struct reading {
    int64_t stamp, time_ms;
    bool suspect;
    bool is_error; /* the clock was wrong in its whole era, and right on both sides of that */
};

static int64_t gap_after(const struct reading *r)
{
    return r[1].time_ms - r[0].time_ms;
}

/* Whether the clock was surely wrong in an era that lies between two jumps in opposite directions. first, last: the
 * first and last reading of that era. */
static bool is_error(const struct reading *first, const struct reading *last)
{
    if (first[-1].is_error || last->time_ms - first->time_ms > SURE_ERROR_MS) {
        return false; /* it may as well be the right time between two errors */
    }
    /* The jumps of one error cancel each other. The sum of the two gaps is then the time without writes. */
    return gap_after(first - 1) + gap_after(last) >= -STAMP_TOLERANCE_MS;
}

/* Marks the readings that are suspect by case 1. */
static void suspect_eras(struct reading *r, size_t count)
{
    size_t first = 0; /* of the era that ends before `next` */
    for (size_t next = 1; next < count; next++) {
        enum clock_jump out = stamp_jump(r[next - 1].stamp, r[next].stamp);
        if (out == JUMP_NONE) {
            continue;
        }
        enum clock_jump in = jump_into(r[first].stamp);
        bool suspect = in != JUMP_NONE && in != out && r[next - 1].time_ms - r[first].time_ms < ERROR_LASTS_MS;
        bool error = suspect && first > 0 && is_error(&r[first], &r[next - 1]);
        for (; first < next; first++) {
            r[first].suspect = suspect;
            r[first].is_error = error;
        }
    }
}

/* Whether a gap is large enough to hide the jump that this step back has undone. A clock that is set by hand is not
 * exactly right afterwards, so the gap may be a tenth smaller than the step. */
static bool could_undo(int64_t gap_ms, int64_t step_ms)
{
    return gap_ms >= step_ms - MAX(step_ms / 10, (int64_t)STAMP_TOLERANCE_MS);
}

static void suspect_range(struct reading *first, const struct reading *last)
{
    for (; first <= last; first++) {
        first->suspect = true;
    }
}

/* The clock went back after `last`. If an earlier gap may hide the jump forward, the readings since that gap become
 * suspect. */
static void suspect_before(struct reading *begin, struct reading *last, int64_t step_ms)
{
    for (struct reading *r = last; r > begin && gap_after(r - 1) >= 0; r--) {
        if (last->time_ms - r->time_ms > ERROR_LASTS_SIZE * step_ms) {
            return;
        }
        if (could_undo(gap_after(r - 1), step_ms)) {
            suspect_range(r, last);
            return;
        }
    }
}

/* The clock went back before `first`. If a later gap may hide the jump that corrected it, the readings until that gap
 * become suspect. */
static void suspect_after(struct reading *first, const struct reading *end, int64_t step_ms)
{
    for (struct reading *r = first; r + 1 < end && gap_after(r) >= 0; r++) {
        if (r->time_ms - first->time_ms > ERROR_LASTS_SIZE * step_ms) {
            return;
        }
        if (could_undo(gap_after(r), step_ms)) {
            suspect_range(first, r);
            return;
        }
    }
}

/* Marks the readings that are suspect by case 2. If the era before a step back is an error, the step is its correction.
 * Then the later readings are not suspect. */
static void suspect_steps(struct reading *r, size_t count)
{
    for (size_t i = 0; i + 1 < count; i++) {
        int64_t step_ms = -gap_after(&r[i]);
        if (step_ms <= STAMP_TOLERANCE_MS) {
            continue;
        }
        suspect_before(r, &r[i], step_ms);
        if (!r[i].is_error) {
            suspect_after(&r[i + 1], r + count, step_ms);
        }
    }
}

/* Whether the clock has shown this time between a reading and the next one. A gap that leads into or out of an error
 * does not count. */
static bool has_shown(const struct reading *r, int64_t time_ms)
{
    return r[0].suspect == r[1].suspect && stamp_jump(r[0].stamp, r[1].stamp) == JUMP_NONE && r[0].time_ms <= time_ms &&
           time_ms < r[1].time_ms;
}

/* The answer for a time that no trusted reading covers. It names the nearest readings before and after that time that
 * are not suspect. */
static struct stamp_place doubt(const struct reading *r, size_t count, int64_t time_ms)
{
    struct stamp_place place = {.answer = STAMP_TOO_EARLY, .before = 0, .after = count - 1};
    int64_t before_ms = INT64_MIN, after_ms = INT64_MAX;
    for (size_t i = 0; i < count; i++) {
        if (r[i].time_ms <= time_ms) {
            place.answer = STAMP_DOUBTFUL;
        }
        if (!r[i].suspect && r[i].time_ms <= time_ms && r[i].time_ms >= before_ms) {
            before_ms = r[i].time_ms;
            place.before = i;
        }
        if (!r[i].suspect && r[i].time_ms > time_ms && r[i].time_ms < after_ms) {
            after_ms = r[i].time_ms;
            place.after = i;
        }
    }
    return (struct stamp_place){place.answer, 0, MIN(place.before, place.after), MAX(place.before, place.after)};
}

struct stamp_place stamp_find(const int64_t *stamps, size_t count, int64_t time_ms, int64_t now_ms)
{
    ASSERT(count > 0);
    struct reading *r = mem_alloc((count + 1) * sizeof(*r));
    int64_t latest_ms = 0;
    for (size_t i = 0; i < count; i++) {
        ASSERT(i == 0 || stamps[i] >= stamps[i - 1]);
        r[i] = (struct reading){.stamp = stamps[i], .time_ms = stamp_time_ms(stamps[i])};
        latest_ms = MAX(latest_ms, r[i].time_ms);
    }
    int64_t present = stamp_next(stamps[count - 1], MAX(now_ms, INT64_C(1)), JUMP_NONE);
    r[count] = (struct reading){.stamp = present, .time_ms = stamp_time_ms(present)};
    suspect_eras(r, count + 1);
    suspect_steps(r, count + 1);

    /* A time in the future counts as the present. But that does not hold while the present time is below earlier
     * readings, because the clock may then still be wrong. */
    bool caught_up = r[count].time_ms + STAMP_TOLERANCE_MS >= latest_ms;
    r[count].time_ms = caught_up ? INT64_MAX : r[count].time_ms + STAMP_TOLERANCE_MS;
    /* The span from the last reading to the present is not trusted for a time that is below an earlier reading. A clock
     * that was still behind at its last reading would make that span cover such a time. */
    bool is_in_past = caught_up && time_ms < latest_ms;
    struct stamp_place shown = {.answer = STAMP_DOUBTFUL};
    size_t times_shown = 0, times_trusted = 0;
    for (size_t i = 0; i < count; i++) {
        if (has_shown(&r[i], time_ms)) {
            if (times_shown == 0) {
                shown.before = i;
            }
            times_shown++;
            shown.after = i;
            times_trusted += !r[i].suspect && !(i == count - 1 && is_in_past);
        }
    }
    struct stamp_place place = times_trusted > 0 ? shown : doubt(r, count, time_ms);
    if (times_shown == 1 && times_trusted == 1) {
        place.answer = STAMP_FOUND;
        place.stamp = stamp_join(stamp_era(stamps[place.before]), MIN(time_ms, STAMP_ERA_MS - 1));
    }
    mem_free(r);
    return place;
}
