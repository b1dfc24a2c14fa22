/* SPDX-License-Identifier: Apache-2.0 */
/* Shows which times stamp_find answers after a clock was wrong, and which it refuses. The cases count in seconds. stamp.h. */
#include "suite.h"

#include "stamp.h"

#define START_S INT64_C(1800000000)
#define MONTH_S (30 * 86400)
#define EARLY   (-1)
#define DOUBT   (-2)

struct reading {
    int64_t time_s;
    enum clock_jump jump;
};

#define READINGS(...) (const struct reading[]){__VA_ARGS__}, ARRAY_COUNT(((const struct reading[]){__VA_ARGS__}))
#define AT(s)        \
    {                \
        s, JUMP_NONE \
    }
#define FORWARD(s)      \
    {                   \
        s, JUMP_FORWARD \
    }
#define BACK(s)      \
    {                \
        s, JUMP_BACK \
    }

static int64_t stamps[16];
static size_t count;

static int64_t ms_of(int64_t time_s)
{
    return (START_S + time_s) * 1000;
}

static void read_clock(const struct reading *readings, size_t reading_count)
{
    for (count = 0; count < reading_count; count++) {
        stamps[count] =
            stamp_next(count > 0 ? stamps[count - 1] : 0, ms_of(readings[count].time_s), readings[count].jump);
    }
}

/* The index of the last reading up to that time, or EARLY, or DOUBT. */
static int find(int64_t time_s, int64_t now_s)
{
    const struct stamp_place place = stamp_find(stamps, count, ms_of(time_s), ms_of(now_s));
    CU_ASSERT(place.answer != STAMP_FOUND || stamp_time_ms(place.stamp) == ms_of(time_s));
    CU_ASSERT(place.answer != STAMP_FOUND || place.stamp >= stamps[place.before]);
    return place.answer == STAMP_FOUND ? (int)place.before : place.answer == STAMP_TOO_EARLY ? EARLY : DOUBT;
}

static void stamps_grow_and_tell_the_time_and_the_jump(void)
{
    static const enum clock_jump jumps[] = {JUMP_NONE, JUMP_NONE, JUMP_FORWARD, JUMP_FORWARD,
                                            JUMP_BACK, JUMP_BACK, JUMP_FORWARD};
    read_clock(READINGS(FORWARD(100), AT(99), FORWARD(500), FORWARD(900), AT(110), BACK(120), FORWARD(200)));
    CU_ASSERT_EQUAL(stamps[0], ms_of(100));
    CU_ASSERT_EQUAL(stamps[1], ms_of(100) + 1);
    CU_ASSERT_EQUAL(stamp_time_ms(stamps[4]), ms_of(110));
    for (size_t i = 1; i < count; i++) {
        CU_ASSERT(stamps[i] > stamps[i - 1]);
        CU_ASSERT_EQUAL(stamp_jump(stamps[i - 1], stamps[i]), jumps[i]);
    }
}

static void absurd_clocks_stay_within_the_range(void)
{
    CU_ASSERT_EQUAL(stamp_era(stamp_next(ms_of(0), INT64_MAX, JUMP_NONE)), 0);
    int64_t stamp = ms_of(0);
    for (int i = 0; i < 500000; i++) {
        stamp = stamp_next(stamp, ms_of(0), JUMP_BACK);
    }
    CU_ASSERT(stamp <= STAMP_MAX && stamp_next(stamp, 1, JUMP_BACK) == stamp + 1);
}

static void a_right_clock_answers_every_time(void)
{
    read_clock(READINGS(AT(100), AT(101), AT(5000)));
    CU_ASSERT_EQUAL(find(99, 6000), EARLY);
    CU_ASSERT_EQUAL(find(100, 6000), 0);
    CU_ASSERT_EQUAL(find(4999, 6000), 1);
    CU_ASSERT_EQUAL(find(5500, 6000), 2);
    CU_ASSERT_EQUAL(find(7000, 6000), 2);
}

static void only_the_time_of_an_error_is_doubtful(void)
{
    for (int sign = -1; sign <= 1; sign += 2) {
        enum clock_jump in = sign > 0 ? JUMP_FORWARD : JUMP_BACK, out = sign > 0 ? JUMP_BACK : JUMP_FORWARD;
        read_clock(READINGS(AT(0), AT(40), AT(70), AT(100), {105 + sign * 60, in}, {200 + sign * 60, JUMP_NONE},
                            {205, out}, AT(9000)));
        CU_ASSERT_EQUAL(find(30, 9500), 0);
        CU_ASSERT_EQUAL(find(102, 9500), DOUBT);
        CU_ASSERT_EQUAL(find(130, 9500), DOUBT);
        CU_ASSERT_EQUAL(find(170, 9500), DOUBT);
        CU_ASSERT_EQUAL(find(210, 9500), sign > 0 ? DOUBT : 6); /* the wrong clock has shown it, too */
        CU_ASSERT_EQUAL(find(270, 9500), 6);
        const struct stamp_place place = stamp_find(stamps, count, ms_of(130), ms_of(9500));
        CU_ASSERT(place.before == 3 && place.after == 6);
    }
}

/* The node has restarted into the wrong time, and out of it. */
static void a_step_back_shows_a_jump_that_no_node_has_seen(void)
{
    read_clock(READINGS(AT(100), AT(101), AT(MONTH_S), AT(110), AT(115)));
    CU_ASSERT_EQUAL(find(105, 120), DOUBT);
    CU_ASSERT_EQUAL(find(113, 120), 3);
    CU_ASSERT_EQUAL(find(118, 120), 4);
    read_clock(READINGS(AT(0), AT(3000), AT(3700), AT(105), AT(3710), AT(3720)));
    CU_ASSERT_EQUAL(find(3600, 3730), 1);
    CU_ASSERT_EQUAL(find(3705, 3730), DOUBT);
    CU_ASSERT_EQUAL(find(3715, 3730), 4);
}

/* The era before the step back is no error, though a jump forward has begun it: that jump is too small. */
static void an_earlier_jump_does_not_explain_a_larger_step(void)
{
    read_clock(READINGS(AT(0), FORWARD(30), AT(100), AT(105 - MONTH_S), AT(110), AT(115)));
    CU_ASSERT_EQUAL(find(103, 120), DOUBT);
    CU_ASSERT_EQUAL(find(112, 120), 4);
}

static void readings_in_the_future_hide_the_present(void)
{
    read_clock(READINGS(AT(100), AT(101), AT(MONTH_S), AT(MONTH_S + 1)));
    CU_ASSERT_EQUAL(find(100, 120), 0);
    CU_ASSERT_EQUAL(find(110, 120), DOUBT);
}

static void a_time_that_was_shown_twice_is_doubtful(void)
{
    read_clock(READINGS(AT(0), AT(5), AT(10), AT(15), AT(20), BACK(8), AT(13), AT(18), AT(23)));
    CU_ASSERT_EQUAL(find(6, 25), 1);
    CU_ASSERT_EQUAL(find(14, 25), DOUBT);
    CU_ASSERT_EQUAL(find(22, 25), 7);
}

static void a_clock_that_is_still_behind_says_nothing_of_its_future(void)
{
    read_clock(READINGS(AT(0), AT(3000), AT(3700), BACK(105)));
    CU_ASSERT_EQUAL(find(3600, 110), 1);
    CU_ASSERT_EQUAL(find(3705, 110), DOUBT);
}

SUITE("stamp", TEST(stamps_grow_and_tell_the_time_and_the_jump), TEST(absurd_clocks_stay_within_the_range),
      TEST(a_right_clock_answers_every_time), TEST(only_the_time_of_an_error_is_doubtful),
      TEST(a_step_back_shows_a_jump_that_no_node_has_seen), TEST(an_earlier_jump_does_not_explain_a_larger_step),
      TEST(readings_in_the_future_hide_the_present), TEST(a_time_that_was_shown_twice_is_doubtful),
      TEST(a_clock_that_is_still_behind_says_nothing_of_its_future))
