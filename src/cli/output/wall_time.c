/* SPDX-License-Identifier: Apache-2.0 */
/* wall_time.c: see wall_time.h. */
#include "wall_time.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define DAY_S 86400

/* A time as it was typed. */
struct typed {
    enum { DAY_LAST, DAY_TODAY, DAY_YESTERDAY, DAY_DATE } day;
    int64_t date_s; /* DAY_DATE: the midnight of that date in UTC */
    int clock_s;    /* since midnight */
    int fraction_ms;
    bool has_offset;
    int offset_s;  /* east of UTC */
    char zone[16]; /* "": no name was given */
};

int64_t wall_time_now_ms(void)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static struct tm local_time(int64_t s)
{
    time_t time = (time_t)s;
    struct tm local = {.tm_zone = ""};
    tzset();
    (void)localtime_r(&time, &local);
    return local;
}

struct wall_text wall_time_text(int64_t ms)
{
    struct wall_text out = {""};
    struct tm local = local_time(ms / 1000);
    size_t size = strftime(out.text, sizeof(out.text), "%Y-%m-%d %H:%M:%S ", &local);
    char *zone = out.text + size;
    if (local.tm_gmtoff == 0 && strcmp(local.tm_zone, "UTC") == 0) {
        (void)strftime(zone, sizeof(out.text) - size, "UTC", &local);
    } else if (isalpha((unsigned char)local.tm_zone[0])) {
        (void)strftime(zone, sizeof(out.text) - size, "%z %Z", &local);
    } else {
        (void)strftime(zone, sizeof(out.text) - size, "%z", &local); /* the name is a number, such as -03 */
    }
    return out;
}

/* ---- reading the text: each take_ function moves *at past what it has read ---------------------------- */

static void skip_blanks(const char **at)
{
    *at += strspn(*at, " \t");
}

static bool take_word(const char **at, const char *word)
{
    bool found = strncasecmp(*at, word, strlen(word)) == 0;
    *at += found ? strlen(word) : 0;
    return found;
}

static bool take_digits(const char **at, int least, int most, int *out)
{
    int count = 0;
    for (*out = 0; count < most && isdigit((unsigned char)**at); count++, ++*at) {
        *out = *out * 10 + (**at - '0');
    }
    return count >= least;
}

/* "10 minutes ago" */
static bool read_ago(const char *at, int64_t *out_ms)
{
    static const struct {
        const char *name;
        int64_t s;
    } units[] = {{"second", 1},  {"sec", 1},  {"s", 1},       {"minute", 60}, {"min", 60},         {"m", 60},
                 {"hour", 3600}, {"h", 3600}, {"day", DAY_S}, {"d", DAY_S},   {"week", 7L * DAY_S}};
    int count = 0;
    if (!take_digits(&at, 1, 9, &count)) {
        return false;
    }
    skip_blanks(&at);
    for (size_t i = 0; i < ARRAY_COUNT(units); i++) {
        if (take_word(&at, units[i].name)) {
            at += strlen(units[i].name) > 1 && tolower((unsigned char)*at) == 's'; /* "ms" is not minutes */
            *out_ms = count * units[i].s * 1000;
            skip_blanks(&at);
            bool ago = take_word(&at, "ago");
            skip_blanks(&at);
            return ago && *at == '\0';
        }
    }
    return false;
}

static bool take_date(const char **at, struct typed *t)
{
    int year = 0;
    int month = 0;
    int day = 0;
    if (!take_digits(at, 4, 4, &year) || !take_word(at, "-") || !take_digits(at, 2, 2, &month) || !take_word(at, "-") ||
        !take_digits(at, 2, 2, &day) || !(take_word(at, "T") || take_word(at, " "))) {
        return false;
    }
    struct tm date = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};
    t->day = DAY_DATE;
    t->date_s = timegm(&date);
    return date.tm_mon == month - 1 && date.tm_mday == day; /* timegm turns 30 February into a day of March */
}

static bool take_clock(const char **at, struct typed *t)
{
    int hour = 0;
    int minute = 0;
    int second = 0;
    if (!take_digits(at, 1, 2, &hour) || !take_word(at, ":") || !take_digits(at, 2, 2, &minute)) {
        return false;
    }
    bool has_second = take_word(at, ":");
    if (has_second && !take_digits(at, 2, 2, &second)) {
        return false;
    }
    if (has_second && (*at)[0] == '.' && isdigit((unsigned char)(*at)[1])) {
        ++*at;
        for (int worth_ms = 100; isdigit((unsigned char)**at); worth_ms /= 10, ++*at) {
            t->fraction_ms += (**at - '0') * worth_ms;
        }
    }
    t->clock_s = hour * 3600 + minute * 60 + second;
    return hour < 24 && minute < 60 && second < 60;
}

/* An offset, a name, both or nothing. The name after an offset is only a comment. */
static bool take_zone(const char **at, struct typed *t)
{
    bool west = take_word(at, "-");
    if (west || take_word(at, "+")) {
        int hours = 0;
        int minutes = 0;
        if (!take_digits(at, 2, 2, &hours) ||
            ((take_word(at, ":") || isdigit((unsigned char)**at)) && !take_digits(at, 2, 2, &minutes)) || hours > 23 ||
            minutes > 59) {
            return false;
        }
        t->has_offset = true;
        t->offset_s = (west ? -1 : 1) * (hours * 3600 + minutes * 60);
        skip_blanks(at);
    }
    for (size_t i = 0; i + 1 < sizeof(t->zone) && isalpha((unsigned char)**at); i++, ++*at) {
        t->zone[i] = **at;
    }
    bool utc = strcasecmp(t->zone, "UTC") == 0 || strcasecmp(t->zone, "Z") == 0;
    t->has_offset = t->has_offset || utc;
    return strcasecmp(t->zone, "AM") != 0 && strcasecmp(t->zone, "PM") != 0 && !(utc && t->offset_s != 0);
}

static bool read_typed(const char *at, struct typed *t)
{
    if (take_word(&at, "yesterday ")) {
        t->day = DAY_YESTERDAY;
    } else if (take_word(&at, "today ")) {
        t->day = DAY_TODAY;
    } else if (strspn(at, "0123456789") == 4 && !take_date(&at, t)) {
        return false;
    }
    skip_blanks(&at);
    bool good = take_clock(&at, t);
    skip_blanks(&at);
    good = good && take_zone(&at, t);
    skip_blanks(&at);
    return good && *at == '\0';
}

/* ---- from the clock of a zone to a moment ---------------------------------------------------------------- */

/* Find the moments at which the clock of the zone shows `shown_s`, the earlier one first. Return their number. */
static size_t find_moments(const struct typed *t, int64_t shown_s, int64_t out_s[2])
{
    if (t->has_offset) {
        out_s[0] = shown_s - t->offset_s;
        return 1;
    }
    /* If clocks are changed on this day, the day before and the day after have the two offsets. */
    const int64_t offsets_s[] = {local_time(shown_s - DAY_S).tm_gmtoff, local_time(shown_s + DAY_S).tm_gmtoff};
    size_t count = 0;
    for (size_t i = 0; i < (offsets_s[0] == offsets_s[1] ? 1U : 2U); i++) {
        struct tm local = local_time(shown_s - offsets_s[i]);
        if (local.tm_gmtoff == offsets_s[i] && (t->zone[0] == '\0' || strcasecmp(t->zone, local.tm_zone) == 0)) {
            out_s[count++] = shown_s - offsets_s[i];
        }
    }
    return count;
}

static bool resolve(const char *text, const struct typed *t, int64_t now_s, int64_t *out_ms, struct problem *problem)
{
    int64_t shown_now_s = now_s + (t->has_offset ? t->offset_s : local_time(now_s).tm_gmtoff);
    int64_t shown_s = (t->day == DAY_DATE ? t->date_s : shown_now_s - shown_now_s % DAY_S) + t->clock_s;
    int64_t moments_s[2] = {0};
    size_t count = find_moments(t, shown_s, moments_s);
    bool still_to_come = count > 0 ? moments_s[0] > now_s : shown_s > shown_now_s;
    if (t->day == DAY_YESTERDAY || (t->day == DAY_LAST && still_to_come)) {
        count = find_moments(t, shown_s - DAY_S, moments_s);
    }
    if (count == 0 && t->zone[0] != '\0') {
        problem_set(problem,
                    "\"%s\": %s is not the local time zone at that time; write UTC, or an offset such as +01:00", text,
                    t->zone);
        return false;
    }
    if (count == 0) {
        problem_set(problem, "\"%s\" does not exist in the local time zone, because clocks were put forward", text);
        return false;
    }
    if (count == 2 && moments_s[1] <= now_s) {
        problem_set(problem, "\"%s\" exists twice, because clocks were put back; write '%s' or '%s'", text,
                    wall_time_text(moments_s[0] * 1000).text, wall_time_text(moments_s[1] * 1000).text);
        return false;
    }
    *out_ms = moments_s[0] * 1000 + t->fraction_ms;
    return true;
}

bool wall_time_parse(const char *text, int64_t now_ms, int64_t *out_ms, struct problem *problem)
{
    struct typed typed = {0};
    int64_t ms = 0;
    skip_blanks(&text);
    if (read_ago(text, &ms)) {
        ms = now_ms - ms;
    } else if (!read_typed(text, &typed)) {
        problem_set(problem,
                    "\"%s\" is no time; expected one like 14:05, 'yesterday 14:05:30', '2026-12-28 14:05 UTC' or "
                    "'10 minutes ago'",
                    text);
        return false;
    } else if (!resolve(text, &typed, now_ms / 1000, &ms, problem)) {
        return false;
    }
    if (ms > now_ms) {
        problem_set(problem, "\"%s\" is in the future; it is now %s", text, wall_time_text(now_ms).text);
        return false;
    }
    if (ms <= 0) {
        problem_set(problem, "\"%s\" is too long ago; times begin in 1970", text);
        return false;
    }
    *out_ms = ms;
    return true;
}
