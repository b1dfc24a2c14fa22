/* SPDX-License-Identifier: Apache-2.0 */
/* Shows which moment each form of a time means, also on the days on which clocks are changed. wall_time.h. */
#include "suite.h"

#include "cli/output/wall_time.h"

#include <stdlib.h>

/* Zones as rules, so that the tests need no files of zones. */
#define BERLIN    "CET-1CEST,M3.5.0,M10.5.0/3"
#define SAO_PAULO "<-03>3"
#define ST_JOHNS  "NST3:30NDT,M3.2.0,M11.1.0"

#define NOW "2026-12-28T14:00:00Z"

static int64_t moment(const char *utc)
{
    int64_t ms = 0;
    struct problem problem = {""};
    CU_ASSERT_TRUE(wall_time_parse(utc, INT64_C(4000000000000), &ms, &problem));
    return ms;
}

static void each_form_has_its_moment(void)
{
    static const struct {
        const char *now, *text, *meant;
    } cases[] = {
        {NOW, "14:05", "2026-12-28T13:05:00Z"},
        {NOW, " 9:05:30 ", "2026-12-28T08:05:30Z"},
        {NOW, "15:00", NOW},
        {NOW, "15:00:01", "2026-12-27T14:00:01Z"},
        {NOW, "14:05 UTC", "2026-12-27T14:05:00Z"},
        {NOW, "14:05 cet", "2026-12-28T13:05:00Z"},
        {NOW, "today 14:05", "2026-12-28T13:05:00Z"},
        {NOW, "Yesterday 14:05", "2026-12-27T13:05:00Z"},
        {NOW, "2026-07-01 14:05", "2026-07-01T12:05:00Z"},
        {NOW, "2026-07-01 14:05:30 UTC", "2026-07-01T14:05:30Z"},
        {NOW, "2024-02-29T14:05:30-03:30", "2024-02-29T17:35:30Z"},
        {NOW, "1 second ago", "2026-12-28T13:59:59Z"},
        {NOW, "10 minutes ago", "2026-12-28T13:50:00Z"},
        {NOW, "10m ago", "2026-12-28T13:50:00Z"},
        {NOW, "2 hours ago", "2026-12-28T12:00:00Z"},
        {NOW, "3 days ago", "2026-12-25T14:00:00Z"},
        {NOW, "2 weeks ago", "2026-12-14T14:00:00Z"},
        {"2026-12-31T23:30:00Z", "0:10", "2026-12-31T23:10:00Z"}, /* the local date is another one */
        {"2026-03-29T10:00:00Z", "yesterday 14:05", "2026-03-28T13:05:00Z"},
        {"2026-03-29T00:30:00Z", "02:30", "2026-03-28T01:30:00Z"}, /* before the hour that is left out */
        {"2026-10-25T01:10:00Z", "02:30", "2026-10-25T00:30:00Z"}, /* the second 02:30 is still to come */
        {NOW, "2026-10-25 02:30 CEST", "2026-10-25T00:30:00Z"},
        {NOW, "2026-10-25 02:30 CET", "2026-10-25T01:30:00Z"},
        /* date, in several locales and with its options; git */
        {NOW, "Mon Dec 28 14:05:30 CET 2026", "2026-12-28T13:05:30Z"},
        {NOW, "Tue Dec  1 14:05:30 UTC 2026\n", "2026-12-01T14:05:30Z"},
        {NOW, "Mon Dec 28 02:05:30 PM CET 2026", "2026-12-28T13:05:30Z"},
        {NOW, "Mon 28 Dec 2026 12:05:30 AM CET", "2026-12-27T23:05:30Z"},
        {NOW, "Mon 28 Dec 12:05:30 GMT 2026", "2026-12-28T12:05:30Z"},
        {NOW, "Mon Dec 28 09:05:30 -03 2026", "2026-12-28T12:05:30Z"},
        {NOW, "Sun Oct 25 02:30:00 CEST 2026", "2026-10-25T00:30:00Z"},
        {NOW, "Sun Oct 25 02:30:00 CET 2026", "2026-10-25T01:30:00Z"},
        {NOW, "Sun Nov  1 01:30:00 EDT 2026", "2026-11-01T05:30:00Z"},
        {NOW, "Mon, 28 Dec 2026 14:05:30 +0530", "2026-12-28T08:35:30Z"},
        {NOW, "2026-12-28T14:05:30,123999999+01:00", "2026-12-28T13:05:30.123Z"},
        {NOW, "2026-12-28T14+01:00", "2026-12-28T13:00:00Z"},
        {NOW, "2026-12-28 14:05:30.123456789+01:00", "2026-12-28T13:05:30.123Z"},
        {NOW, "Mon Dec 28 14:05:30 2026 +0200", "2026-12-28T12:05:30Z"},
        /* the journal, and logs */
        {NOW, "Dec 28 14:05:30", "2026-12-28T13:05:30Z"},
        {NOW, "Jul 01 14:05:30.250999", "2026-07-01T12:05:30.25Z"},
        {"2027-01-02T00:00:00Z", "Dec 31 14:05:30", "2026-12-31T13:05:30Z"},
        {"2026-12-31T23:30:00Z", "Jan 01 00:10:00", "2026-12-31T23:10:00Z"},
        {NOW, "Mon 2026-12-28 14:05:30 CET", "2026-12-28T13:05:30Z"},
        {NOW, "2026-12-28T14:05:30+0100", "2026-12-28T13:05:30Z"},
        {NOW, "1000000000.123999", "2001-09-09T01:46:40.123Z"},
        {NOW, "2026/12/28 14:05:30", "2026-12-28T13:05:30Z"},
        {NOW, "20261228T130530Z", "2026-12-28T13:05:30Z"},
        /* typed */
        {NOW, "@1000000000", "2001-09-09T01:46:40Z"},
        {NOW, "@86400.5", "1970-01-02T00:00:00.5Z"},
        {NOW, "14:05 UTC+1", "2026-12-28T13:05:00Z"},
        {NOW, "14:05 GMT+5:30", "2026-12-28T08:35:00Z"},
        {NOW, "8:05 -5", "2026-12-28T13:05:00Z"},
        {NOW, "8:05 EST", "2026-12-28T13:05:00Z"},
        {NOW, "2026-07-01 14:05 JST", "2026-07-01T05:05:00Z"},
        {NOW, "2:05 pm", "2026-12-28T13:05:00Z"},
        {NOW, "yesterday at 12pm", "2026-12-27T11:00:00Z"},
        {NOW, "2026-12-28", "2026-12-27T23:00:00Z"},
        {NOW, "2026-12-28 UTC-2", "2026-12-28T02:00:00Z"},
        {NOW, "July 1, 2026", "2026-06-30T22:00:00Z"},
        {NOW, "now", NOW},
        {NOW, "1h30m ago", "2026-12-28T12:30:00Z"},
        {NOW, "1 day, 2 hours and 5 secs ago", "2026-12-27T11:59:55Z"},
        {NOW, "1.5h ago", "2026-12-28T12:30:00Z"},
        {NOW, "an hour ago", "2026-12-28T13:00:00Z"},
        {NOW, "10 ms ago", "2026-12-28T13:59:59.99Z"},
        {NOW, "-1h 30min", "2026-12-28T12:30:00Z"},
    };
    (void)setenv("TZ", BERLIN, 1);
    CU_ASSERT_EQUAL(moment("2001-09-09T01:46:40.1239Z"), INT64_C(1000000000123));
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        int64_t ms = 0;
        struct problem problem = {""};
        if (!wall_time_parse(cases[i].text, moment(cases[i].now), &ms, &problem) || ms != moment(cases[i].meant)) {
            printf("\n%s: %s %s", cases[i].text, wall_time_text(ms).text, problem.text);
            CU_FAIL("another moment");
        }
    }
    (void)unsetenv("TZ");
}

static void refusals_say_why(void)
{
    static const struct {
        const char *text, *why;
    } cases[] = {
        {"", "is not a time"},
        {"17", "is not a time"},
        {"24:00", "is not a time"},
        {"14:60", "is not a time"},
        {"14:5", "is not a time"},
        {"14:05:", "is not a time"},
        {"14:05 pm", "is not a time"},
        {"14:0530", "is not a time"},
        {"14:05 14:06", "is not a time"},
        {"14:05 +100", "is not a time"},
        {"14:05 CET+1", "is not a time"},
        {"14:05 +01:00 UTC", "has two zones"},
        {"Mon 14:05", "is not a time"},
        {"Dec 2026", "is not a time"},
        {"28 Dec 26 14:05", "is not a time"},
        {"2026-12-27-14:05", "is not a time"},
        {"yesterday 2026-12-27", "is not a time"},
        {"yesterday", "add the time of day"},
        {"20261227", "--rev for a revision"},
        {"@1000000000123", "not milliseconds"},
        {"@-1", "is not a time"},
        {"11/12/2026 14:05", "the year first"},
        {"1,500 s ago", "is not a time"},
        {"1h30 ago", "is not a time"},
        {"Tue Dec 28 14:05:30 CET 2026", "2026-12-28 is another day of the week"},
        {"Dec 28 15:00:01", "in the future"},
        {"Mon Dec 28 04:05:30 CST 2026", "may mean several others"},
        {"2026-07-01 14:05 CET", "CET is +01:00, but daylight saving time"},
        {"2026-07-01 14:05 EST", "EST is -05:00, but daylight saving time"},
        {"2026-10-25 04:00 CEST", "CEST is not the local time zone"},
        {"Oct 25 02:30:00", "exists twice"},
        {"2026-02-30 14:05", "is not a time"},
        {"10 minutes", "add the word ago"},
        {"2 months ago", "differ in length"},
        {"-5 minutes ago", "is not a time"},
        {"99999999999999999999 weeks ago", "is not a time"},
        {"999999999 weeks ago", "too long ago"},
        {"1969-12-31 12:00", "too long ago"},
        {"today 15:01", "in the future; it is now 2026-12-28 15:00:00 +0100 CET"},
        {"2027-01-01 00:00", "in the future"},
        {"14:05 IST", "IST is not the local time zone"},
        {"2026-03-29 02:30", "does not exist"},
        {"2026-10-25 02:30", "'2026-10-25 02:30:00 +0200 CEST' or '2026-10-25 02:30:00 +0100 CET'"},
    };
    (void)setenv("TZ", BERLIN, 1);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        int64_t ms = 0;
        struct problem problem = {""};
        if (wall_time_parse(cases[i].text, moment(NOW), &ms, &problem) || strstr(problem.text, cases[i].why) == NULL) {
            printf("\n%s: %s", cases[i].text, problem.text);
            CU_FAIL("not refused for that reason");
        }
    }
    (void)unsetenv("TZ");
}

static void a_printed_time_means_the_same_in_every_zone(void)
{
    static const struct {
        const char *zone, *now;
    } zones[] = {{"UTC0", "2026-12-28 14:00:00 UTC"},
                 {BERLIN, "2026-12-28 15:00:00 +0100 CET"},
                 {SAO_PAULO, "2026-12-28 11:00:00 -0300"},
                 {ST_JOHNS, "2026-12-28 10:30:00 -0330 NST"}};
    for (size_t i = 0; i < ARRAY_COUNT(zones); i++) {
        (void)setenv("TZ", zones[i].zone, 1);
        CU_ASSERT_STRING_EQUAL(wall_time_text(moment(NOW) + 999).text, zones[i].now);
        for (int64_t ms = moment("2026-10-24T22:00:00Z"); ms < moment("2026-10-25T04:00:00Z"); ms += 601000) {
            (void)setenv("TZ", zones[i].zone, 1);
            struct wall_text printed = wall_time_text(ms);
            (void)setenv("TZ", BERLIN, 1);
            CU_ASSERT_EQUAL(moment(printed.text), ms);
        }
    }
    (void)unsetenv("TZ");
}

/* In TZ, UTC+1 is an hour west, and date prints its time with the name UTC. */
static void a_local_zone_that_is_only_called_utc(void)
{
    int64_t ms = 0;
    struct problem problem = {""};
    (void)setenv("TZ", "UTC+1", 1);
    CU_ASSERT_FALSE(wall_time_parse("Mon Dec 28 12:00:00 UTC 2026", moment(NOW), &ms, &problem));
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "a zone that is not UTC"));
    CU_ASSERT_EQUAL(moment(wall_time_text(moment(NOW)).text), moment(NOW));
    (void)unsetenv("TZ");
}

static void an_unknown_zone_is_not_taken_for_utc(void)
{
    static const char *const unknown[] = {"America/Bogota", ":Asia/Tokyo", "CET",         "Etc/GMT+5",
                                          "+02:00",         "UTC+0530",    "/dev/null",   "/",
                                          "CET-1CEST,M3",   "CET-1CEST",   "CET-1CEST-2", "AEST-10AEDT"};
    static const char *const known[] = {"", ":", "UTC", "Etc/UTC", "GMT", "EST5EDT", BERLIN, SAO_PAULO, ST_JOHNS};
    int64_t ms = 0;
    struct problem problem = {""};
    (void)setenv("TZDIR", "/dev/null", 1);
    for (size_t i = 0; i < ARRAY_COUNT(unknown); i++) {
        (void)setenv("TZ", unknown[i], 1);
        CU_ASSERT_FALSE(wall_time_parse("2026-12-01", moment(NOW), &ms, &problem));
        CU_ASSERT_FALSE(wall_time_parse("09:00", moment(NOW), &ms, &problem));
        CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "unknown time zone: TZ="));
        CU_ASSERT_TRUE(wall_time_parse("1h ago", moment(NOW), &ms, &problem));
        CU_ASSERT_EQUAL(moment("2026-12-28 15:00 CET"), moment(NOW));
        CU_ASSERT_STRING_EQUAL(wall_time_text(moment(NOW)).text, "2026-12-28 14:00:00 UTC");
    }
    for (size_t i = 0; i < ARRAY_COUNT(known); i++) {
        (void)setenv("TZ", known[i], 1);
        CU_ASSERT_TRUE(wall_time_parse("09:00", moment(NOW), &ms, &problem));
    }
    (void)unsetenv("TZDIR");
    (void)unsetenv("TZ");
}

SUITE("wall time", TEST(an_unknown_zone_is_not_taken_for_utc), TEST(a_local_zone_that_is_only_called_utc),
      TEST(each_form_has_its_moment), TEST(refusals_say_why), TEST(a_printed_time_means_the_same_in_every_zone))
