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
        {"", "is no time"},
        {"17", "is no time"},
        {"24:00", "is no time"},
        {"14:60", "is no time"},
        {"14:5", "is no time"},
        {"14:05:", "is no time"},
        {"2:05 pm", "is no time"},
        {"14:05 +1", "is no time"},
        {"14:05 UTC+1", "is no time"},
        {"14:05 +01:00 UTC", "is no time"},
        {"yesterday", "is no time"},
        {"2026-12-28", "is no time"},
        {"2026-02-30 14:05", "is no time"},
        {"10 minutes", "is no time"},
        {"10 ms ago", "is no time"},
        {"2 months ago", "is no time"},
        {"-5 minutes ago", "is no time"},
        {"99999999999999999999 weeks ago", "is no time"},
        {"999999999 weeks ago", "too long ago"},
        {"1969-12-31 12:00", "too long ago"},
        {"today 15:01", "in the future; it is now 2026-12-28 15:00:00 +0100 CET"},
        {"2027-01-01 00:00", "in the future"},
        {"14:05 EST", "EST is not the local time zone"},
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

SUITE("wall time", TEST(each_form_has_its_moment), TEST(refusals_say_why),
      TEST(a_printed_time_means_the_same_in_every_zone))
