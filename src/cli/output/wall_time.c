/* SPDX-License-Identifier: Apache-2.0 */
/* wall_time.c: see wall_time.h. */
#include "wall_time.h"

#include "local_zone.h"
#include "time_text.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define DAY_S 86400
/* A date without a year is last year's only if this year's is so far ahead. A nearer one is more likely a mistake, such
 * as a time from the journal of a machine in another zone. */
#define LAST_YEAR_FROM_S (INT64_C(31) * DAY_S)

int64_t wall_time_now_ms(void)
{
    return wall_clock_us() / 1000;
}

static struct tm utc_time(int64_t s)
{
    time_t time = (time_t)s;
    struct tm utc = {0};
    (void)gmtime_r(&time, &utc);
    utc.tm_zone = "UTC";
    return utc;
}

/* UTC if the local zone is unknown. The C library would label that time with a part of the zone's name. */
static struct tm local_time(int64_t s)
{
    struct problem unknown;
    if (!local_zone_is_known(&unknown)) {
        return utc_time(s);
    }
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

/* ---- names of zones -------------------------------------------------------------------------------------- */

/* Sets of months; January is bit 0. */
#define ALL_YEAR     0xfffU
#define NORTH_WINTER 0x803U /* December to February */
#define NORTH_SUMMER 0x1f8U /* April to September */
#define SOUTH_WINTER 0x1f0U /* May to September */
#define SOUTH_SUMMER 0xc07U /* November to March */

/* Names that have one offset all over the world. Many others have several, such as CST, IST and PST. */
static const struct named_zone {
    const char *name;
    int offset_hours;
    unsigned months; /* the months in which the zone's clocks have this offset on every day */
} named_zones[] = {
    {"WET", 0, NORTH_WINTER},   {"WEST", 1, NORTH_SUMMER}, {"CET", 1, NORTH_WINTER},  {"CEST", 2, NORTH_SUMMER},
    {"EET", 2, NORTH_WINTER},   {"EEST", 3, NORTH_SUMMER}, {"EST", -5, NORTH_WINTER}, {"EDT", -4, NORTH_SUMMER},
    {"MST", -7, NORTH_WINTER},  {"MDT", -6, NORTH_SUMMER}, {"PDT", -7, NORTH_SUMMER}, {"AEST", 10, SOUTH_WINTER},
    {"AEDT", 11, SOUTH_SUMMER}, {"MSK", 3, ALL_YEAR},      {"SAST", 2, ALL_YEAR},     {"HKT", 8, ALL_YEAR},
    {"JST", 9, ALL_YEAR},       {"KST", 9, ALL_YEAR},
};

static const struct named_zone *find_zone(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(named_zones); i++) {
        if (strcasecmp(name, named_zones[i].name) == 0) {
            return &named_zones[i];
        }
    }
    return NULL;
}

static bool is_local_name(const char *name, int64_t s)
{
    return strcasecmp(name, local_time(s).tm_zone) == 0;
}

/*
 * Handles a zone that is named UTC, GMT or Z. The name may mislead: with TZ=UTC+1, programs call the local time UTC,
 * although it is an hour behind.
 */
static bool settle_utc(const char *text, struct time_text *t, int64_t near_s, struct problem *problem)
{
    int64_t local_offset_s = is_local_name(t->zone, near_s) ? local_time(near_s).tm_gmtoff : 0;
    if (t->has_offset && t->offset_s != 0 && t->offset_s != local_offset_s) {
        problem_set(problem, "\"%s\" has two zones; leave out %s or the offset", text, t->zone);
        return false;
    }
    if (!t->has_offset && local_offset_s != 0) {
        problem_set(problem,
                    "\"%s\": TZ gives the name %s to a zone that is not UTC; write Z, or an offset such as +01:00",
                    text, t->zone);
        return false;
    }
    t->has_offset = true;
    return true;
}

/* Turn the name of a zone into an offset, unless it is the local zone's. near_s: within a day of the time. */
static bool settle_zone(const char *text, struct time_text *t, int64_t near_s, struct problem *problem)
{
    if (time_text_is_utc(t->zone)) {
        return settle_utc(text, t, near_s, problem);
    }
    if (t->zone[0] == '\0' || t->has_offset || is_local_name(t->zone, near_s - DAY_S) ||
        is_local_name(t->zone, near_s + DAY_S)) {
        return true;
    }
    const struct named_zone *zone = find_zone(t->zone);
    if (zone == NULL) {
        problem_set(problem,
                    "\"%s\": %s is not the local time zone at that time, and may mean several others; write UTC, or an "
                    "offset such as +01:00",
                    text, t->zone);
        return false;
    }
    /* An operator may say CET in July, and mean the local time there. A text with a weekday comes from a program. */
    if ((zone->months & 1U << utc_time(near_s).tm_mon) == 0 && t->weekday == TIME_TEXT_NONE) {
        problem_set(problem,
                    "\"%s\": %s is %+03d:00, but daylight saving time may have put clocks there on another offset; "
                    "write the offset that you mean",
                    text, t->zone, zone->offset_hours);
        return false;
    }
    t->has_offset = true;
    t->offset_s = zone->offset_hours * 3600;
    return true;
}

/* ---- from the clock of a zone to a moment ---------------------------------------------------------------- */

/* The midnight of the date in UTC. */
static bool find_date(const char *text, const struct time_text *t, int64_t now_s, int64_t *out_s,
                      struct problem *problem)
{
    struct tm date = {.tm_year = t->year - 1900, .tm_mon = t->month - 1, .tm_mday = t->day};
    if (t->year == TIME_TEXT_NONE) {
        struct tm latest = utc_time(now_s + LAST_YEAR_FROM_S);
        bool passed = date.tm_mon < latest.tm_mon || (date.tm_mon == latest.tm_mon && date.tm_mday <= latest.tm_mday);
        date.tm_year = latest.tm_year - (passed ? 0 : 1);
    }
    *out_s = timegm(&date);
    if (date.tm_mon != t->month - 1 || date.tm_mday != t->day) { /* timegm turns 30 February into a day of March */
        problem_set(problem, "\"%s\" is not a time; the calendar has no such day", text);
        return false;
    }
    if (t->weekday != TIME_TEXT_NONE && t->weekday != date.tm_wday) {
        problem_set(problem, "\"%s\": %d-%02d-%02d is another day of the week; correct it, or leave the weekday out",
                    text, date.tm_year + 1900, t->month, t->day);
        return false;
    }
    return true;
}

/* Find the moments at which the clock of the zone shows `shown_s`, the earlier one first. Return their number. */
static size_t find_moments(const struct time_text *t, int64_t shown_s, int64_t out_s[2])
{
    if (t->has_offset) {
        out_s[0] = shown_s - t->offset_s;
        return 1;
    }
    /* If clocks are changed on this day, the day before and the day after have the two offsets. */
    const int64_t offsets_s[] = {local_time(shown_s - DAY_S).tm_gmtoff, local_time(shown_s + DAY_S).tm_gmtoff};
    size_t count = 0;
    for (size_t i = 0; i < (offsets_s[0] == offsets_s[1] ? 1U : 2U); i++) {
        int64_t moment_s = shown_s - offsets_s[i];
        if (local_time(moment_s).tm_gmtoff == offsets_s[i] &&
            (t->zone[0] == '\0' || is_local_name(t->zone, moment_s))) {
            out_s[count++] = moment_s;
        }
    }
    return count;
}

static bool resolve(const char *text, struct time_text *t, int64_t now_s, int64_t *out_ms, struct problem *problem)
{
    int64_t date_s = 0;
    if (t->kind == TIME_DATE && !find_date(text, t, now_s, &date_s, problem)) {
        return false;
    }
    int64_t today_s = t->kind == TIME_YESTERDAY ? now_s - DAY_S : now_s;
    if (!settle_zone(text, t, t->kind == TIME_DATE ? date_s + t->clock_s : today_s, problem)) {
        return false;
    }
    struct problem unknown;
    if (!t->has_offset && !local_zone_is_known(&unknown)) {
        problem_set(problem, "\"%s\": %s, or add UTC or an offset such as +01:00 to the time", text, unknown.text);
        return false;
    }
    int64_t shown_now_s = now_s + (t->has_offset ? t->offset_s : local_time(now_s).tm_gmtoff);
    int64_t shown_s = (t->kind == TIME_DATE ? date_s : shown_now_s - shown_now_s % DAY_S) + t->clock_s;
    int64_t moments_s[2] = {0};
    size_t count = find_moments(t, shown_s, moments_s);
    bool still_to_come = count > 0 ? moments_s[0] > now_s : shown_s > shown_now_s;
    if (t->kind == TIME_YESTERDAY || (t->kind == TIME_LAST && still_to_come)) {
        count = find_moments(t, shown_s - DAY_S, moments_s);
    }
    if (count == 0 && t->zone[0] != '\0') {
        problem_set(problem,
                    "\"%s\": %s is not the local time zone at that time; write UTC, or an offset such as +01:00", text,
                    t->zone);
        return false;
    }
    if (count == 0) {
        problem_set(
            problem,
            "\"%s\" does not exist in the local time zone, because clocks were put forward; write an earlier or "
            "later time of day, or add an offset such as +01:00",
            text);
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
    struct time_text parts;
    const char *advice = time_text_read(text, &parts);
    if (advice != NULL) {
        problem_set(problem, "\"%s\" is not a time; %s", text, advice);
        return false;
    }
    int64_t ms = parts.ms;
    if (parts.kind == TIME_AGO) {
        ms = now_ms - parts.ms;
    } else if (parts.kind != TIME_EPOCH && !resolve(text, &parts, now_ms / 1000, &ms, problem)) {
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
