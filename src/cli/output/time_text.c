/* SPDX-License-Identifier: Apache-2.0 */
/* time_text.c: see time_text.h. Each take_ function moves *at past what it has read. After a failure, *at may be
 * anywhere. */
#include "time_text.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#define DIGITS        "0123456789"
#define EPOCH_DIGITS  10 /* of the seconds since 1970, from 2001 to 2286 */
#define NUMBER_DIGITS 9
#define BILLION       INT64_C(1000000000)
#define DAY_MS        INT64_C(86400000)
#define AGO_MS_MAX    (INT64_MAX / 2) /* far before 1970; sums stop here */

#define EXPECTED                                                                                                  \
    "expected a time such as 14:05, 'yesterday 14:05:30', '2026-12-28 14:05 UTC', '1h30m ago', @SECONDS, or the " \
    "output of date -Ins"

bool time_text_is_utc(const char *zone)
{
    return strcasecmp(zone, "UTC") == 0 || strcasecmp(zone, "GMT") == 0 || strcasecmp(zone, "Z") == 0;
}

/* ---- words and numbers ------------------------------------------------------------------------------ */

static bool take_text(const char **at, const char *text)
{
    bool found = strncasecmp(*at, text, strlen(text)) == 0;
    *at += found ? strlen(text) : 0;
    return found;
}

/* Some locales put a narrow space, U+202F, before AM and PM. */
static void skip_blanks(const char **at)
{
    do {
        *at += strspn(*at, " \t\r\n,");
    } while (take_text(at, "\xe2\x80\xaf"));
}

static size_t count_letters(const char *at)
{
    size_t count = 0;
    while (isalpha((unsigned char)at[count])) {
        count++;
    }
    return count;
}

/* Takes the next word if it is one of these, which blanks separate. It does not move *at otherwise. */
static bool take_one_of(const char **at, const char *words)
{
    size_t size = count_letters(*at);
    for (; *words != '\0'; words += strspn(words, " ")) {
        size_t word_size = count_letters(words);
        if (word_size == size && strncasecmp(*at, words, size) == 0) {
            *at += size;
            return true;
        }
        words += word_size;
    }
    return false;
}

/* Takes a name, or its first three or more letters, and returns its index. It does not move *at otherwise. */
static int take_name(const char **at, const char *const *names, size_t count)
{
    size_t size = count_letters(*at);
    for (size_t i = 0; size >= 3 && i < count; i++) {
        if (strncasecmp(*at, names[i], size) == 0) {
            *at += size;
            return (int)i;
        }
    }
    return TIME_TEXT_NONE;
}

static bool take_digits(const char **at, int least, int most, int *out)
{
    int count = 0;
    ASSERT(most <= NUMBER_DIGITS);
    for (*out = 0; count < most && isdigit((unsigned char)**at); count++, ++*at) {
        *out = *out * 10 + (**at - '0');
    }
    return count >= least;
}

/* The digits after a point or comma, in billionths and rounded down; 0 if there are none. */
static int64_t take_fraction(const char **at)
{
    int64_t fraction = 0;
    if (((*at)[0] != '.' && (*at)[0] != ',') || !isdigit((unsigned char)(*at)[1])) {
        return 0;
    }
    ++*at;
    for (int64_t worth = BILLION / 10; isdigit((unsigned char)**at); worth /= 10, ++*at) {
        fraction += (**at - '0') * worth;
    }
    return fraction;
}

static bool is_end(const char *at)
{
    skip_blanks(&at);
    return *at == '\0';
}

/* ---- "1h30m ago" and "@1798466700" -------------------------------------------------------------------- */

static bool take_span(const char **at, int64_t *out_ms)
{
    static const struct {
        const char *names;
        int64_t ms;
    } units[] = {{"ms msec millisecond milliseconds", 1},
                 {"s sec secs second seconds", 1000},
                 {"m min mins minute minutes", 60000},
                 {"h hr hrs hour hours", 3600000},
                 {"d day days", DAY_MS},
                 {"w week weeks", 7 * DAY_MS}};
    int count = 1;
    if (!take_one_of(at, "a an") && !take_digits(at, 1, NUMBER_DIGITS, &count)) {
        return false;
    }
    if (**at == ',') {
        return false; /* "1,500 s" has two meanings */
    }
    int64_t fraction = take_fraction(at);
    skip_blanks(at);
    for (size_t i = 0; i < ARRAY_COUNT(units); i++) {
        if (take_one_of(at, units[i].names)) {
            *out_ms = count * units[i].ms + (fraction * units[i].ms + BILLION - 1) / BILLION;
            return true;
        }
    }
    return false;
}

/* Takes spans of time and adds them up. It does not move *at past the last whole one. */
static bool take_spans(const char **at, int64_t *out_ms)
{
    const char *start = *at;
    int64_t ms = 0;
    *out_ms = 0;
    for (const char *next = *at; take_span(&next, &ms); skip_blanks(&next)) {
        *out_ms = MIN(*out_ms + ms, AGO_MS_MAX);
        skip_blanks(&next);
        *at = next;
        (void)take_one_of(&next, "and");
    }
    return *at != start;
}

/* Also "now", and "-1h" as journalctl takes it. */
static bool read_ago(const char *at, int64_t *out_ms)
{
    *out_ms = 0;
    if (take_one_of(&at, "now")) {
        return is_end(at);
    }
    bool minus = take_text(&at, "-");
    return take_spans(&at, out_ms) && (minus || take_one_of(&at, "ago")) && is_end(at);
}

/* Without the @, only the output of date +%s counts. Another number may be a revision, or a date. */
static bool read_epoch(const char *at, int64_t *out_ms)
{
    bool marked = take_text(&at, "@");
    size_t digits = strspn(at, DIGITS);
    if (digits == 0 || digits > EPOCH_DIGITS || (!marked && digits < EPOCH_DIGITS)) {
        return false;
    }
    int64_t seconds = 0;
    for (size_t i = 0; i < digits; i++, at++) {
        seconds = seconds * 10 + (*at - '0');
    }
    *out_ms = seconds * 1000 + take_fraction(&at) / (BILLION / 1000);
    return is_end(at);
}

/* ---- dates, times of day and zones: each part may come once ------------------------------------------- */

static bool set_once(int *field, int value)
{
    bool is_new = *field == TIME_TEXT_NONE;
    *field = value;
    return is_new;
}

static bool take_half_of_day(const char **at, int *hour)
{
    const char *word = *at;
    skip_blanks(&word);
    bool afternoon = take_one_of(&word, "pm");
    if ((!afternoon && !take_one_of(&word, "am")) || *hour < 1 || *hour > 12) {
        return false;
    }
    *hour = *hour % 12 + (afternoon ? 12 : 0);
    *at = word;
    return true;
}

/* Whether a further number of the time of day follows. After the T of ISO 8601, the colons may be missing. */
static bool take_colon(const char **at, bool after_t)
{
    return take_text(at, ":") || (after_t && isdigit((unsigned char)**at));
}

static bool take_clock(const char **at, bool after_t, struct time_text *t)
{
    int hour = 0, minute = 0, second = 0;
    if (!take_digits(at, 1, 2, &hour)) {
        return false;
    }
    bool has_minute = take_colon(at, after_t);
    if (has_minute && !take_digits(at, 2, 2, &minute)) {
        return false;
    }
    if (has_minute && take_colon(at, after_t)) {
        if (!take_digits(at, 2, 2, &second)) {
            return false;
        }
        t->fraction_ms = (int)(take_fraction(at) / (BILLION / 1000));
    }
    bool has_half = take_half_of_day(at, &hour);
    return (has_minute || has_half || after_t) && !isdigit((unsigned char)**at) && hour < 24 && minute < 60 &&
           second < 60 && set_once(&t->clock_s, hour * 3600 + minute * 60 + second);
}

/* 2026-12-28, 2026/12/28 or 20261228T, and the time of day after a T. */
static bool take_date(const char **at, struct time_text *t)
{
    int year = 0, month = 0, day = 0;
    if (!take_digits(at, 4, 4, &year)) {
        return false;
    }
    const char *separator = "";
    if (**at == '-' || **at == '/') {
        separator = **at == '-' ? "-" : "/";
    }
    int least = separator[0] != '\0' ? 1 : 2;
    if (!take_text(at, separator) || !take_digits(at, least, 2, &month) || !take_text(at, separator) ||
        !take_digits(at, least, 2, &day) || isdigit((unsigned char)**at)) {
        return false;
    }
    if (!set_once(&t->year, year) || !set_once(&t->month, month) || !set_once(&t->day, day)) {
        return false;
    }
    if (!take_text(at, "T")) {
        return separator[0] != '\0';
    }
    skip_blanks(at);
    return take_clock(at, true, t);
}

/* +1, +01, +0530 or +5:30 */
static bool take_offset(const char **at, struct time_text *t)
{
    int hours = 0, minutes = 0;
    bool west = take_text(at, "-");
    if (t->has_offset || (!west && !take_text(at, "+")) || !take_digits(at, 1, 2, &hours)) {
        return false;
    }
    if (take_colon(at, true) && !take_digits(at, 2, 2, &minutes)) {
        return false;
    }
    t->has_offset = true;
    t->offset_s = (west ? -1 : 1) * (hours * 3600 + minutes * 60);
    return hours < 24 && minutes < 60 && !isdigit((unsigned char)**at);
}

static bool take_zone(const char **at, struct time_text *t)
{
    size_t size = count_letters(*at);
    bool follows_time = t->clock_s != TIME_TEXT_NONE || t->day != TIME_TEXT_NONE;
    if (!follows_time || t->zone[0] != '\0' || size == 0 || size >= sizeof(t->zone) || take_one_of(at, "am pm")) {
        return false;
    }
    memcpy(t->zone, *at, size);
    *at += size;
    skip_blanks(at);
    if (**at != '+' && **at != '-') {
        return true;
    }
    bool counts_from_utc = time_text_is_utc(t->zone); /* UTC+1 */
    memset(t->zone, 0, sizeof(t->zone));
    return counts_from_utc && take_offset(at, t);
}

static bool take_word(const char **at, struct time_text *t)
{
    static const char *const months[] = {"January", "February", "March",     "April",   "May",      "June",
                                         "July",    "August",   "September", "October", "November", "December"};
    static const char *const weekdays[] = {"Sunday",   "Monday", "Tuesday", "Wednesday",
                                           "Thursday", "Friday", "Saturday"};
    int index = take_name(at, months, ARRAY_COUNT(months));
    if (index != TIME_TEXT_NONE) {
        return set_once(&t->month, index + 1);
    }
    index = take_name(at, weekdays, ARRAY_COUNT(weekdays));
    if (index != TIME_TEXT_NONE) {
        return set_once(&t->weekday, index);
    }
    bool yesterday = take_one_of(at, "yesterday");
    if (yesterday || take_one_of(at, "today")) {
        bool is_new = t->kind == TIME_LAST;
        t->kind = yesterday ? TIME_YESTERDAY : TIME_TODAY;
        return is_new;
    }
    return take_one_of(at, "at") || take_zone(at, t);
}

static bool take_number(const char **at, struct time_text *t)
{
    size_t digits = strspn(*at, DIGITS);
    const char *after = *at + digits;
    int number = 0;
    if (digits > 4 || (digits == 4 && (*after == '-' || *after == '/'))) {
        return take_date(at, t);
    }
    skip_blanks(&after);
    if (*after == ':' || take_one_of(&after, "am pm")) {
        return take_clock(at, false, t);
    }
    return digits != 3 && take_digits(at, 1, 4, &number) && set_once(digits == 4 ? &t->year : &t->day, number);
}

static bool take_part(const char **at, struct time_text *t)
{
    if (isdigit((unsigned char)**at)) {
        return take_number(at, t);
    }
    if (isalpha((unsigned char)**at)) {
        return take_word(at, t);
    }
    return t->clock_s != TIME_TEXT_NONE && take_offset(at, t);
}

static bool read_parts(const char *at, struct time_text *t)
{
    for (; *at != '\0'; skip_blanks(&at)) {
        if (!take_part(&at, t)) {
            return false;
        }
    }
    if (t->month == TIME_TEXT_NONE) {
        return t->clock_s != TIME_TEXT_NONE && t->year == TIME_TEXT_NONE && t->day == TIME_TEXT_NONE &&
               t->weekday == TIME_TEXT_NONE;
    }
    if (t->kind != TIME_LAST || t->day == TIME_TEXT_NONE) {
        return false;
    }
    t->kind = TIME_DATE;
    t->clock_s = MAX(t->clock_s, 0);
    return true;
}

/* ---- the whole text ----------------------------------------------------------------------------------- */

/* Advice for a text that cannot be read: what the operator should write instead. */
static const char *advice_for(const char *text)
{
    size_t digits = strspn(text, DIGITS);
    const char *at = text;
    int64_t ms = 0;
    if (take_one_of(&at, "today yesterday") && is_end(at)) {
        return "add the time of day, as in 'yesterday 14:05'";
    }
    if (digits > 0 && is_end(text + digits)) {
        return "use @SECONDS for Unix time, --rev for a revision, or a date as in 2026-12-28";
    }
    if (text[0] == '@') {
        return "@ takes Unix time in seconds, as in @1798466700.250, not milliseconds";
    }
    at = text;
    if (take_spans(&at, &ms) && is_end(at)) {
        return "add the word ago";
    }
    if (strcasestr(text, "month") != NULL || strcasestr(text, "year") != NULL) {
        return "months and years differ in length; write days, weeks or a date";
    }
    if (digits > 0 && digits <= 2 && strpbrk(text, "/.-") == text + digits) {
        return "write a date with the year first and a time with a colon, as in '2026-12-28 14:05'";
    }
    return EXPECTED;
}

const char *time_text_read(const char *text, struct time_text *out)
{
    *out = (struct time_text){.kind = TIME_LAST,
                              .year = TIME_TEXT_NONE,
                              .month = TIME_TEXT_NONE,
                              .day = TIME_TEXT_NONE,
                              .weekday = TIME_TEXT_NONE,
                              .clock_s = TIME_TEXT_NONE};
    skip_blanks(&text);
    if (read_ago(text, &out->ms)) {
        out->kind = TIME_AGO;
        return NULL;
    }
    if (read_epoch(text, &out->ms)) {
        out->kind = TIME_EPOCH;
        return NULL;
    }
    return read_parts(text, out) ? NULL : advice_for(text);
}
