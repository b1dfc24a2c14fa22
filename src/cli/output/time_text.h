/* SPDX-License-Identifier: Apache-2.0 */
/* time_text.h: splits the text of a time into its parts. It knows no clock and no time zone; wall_time.h lists the
 * forms. */
#ifndef HOLDFAST_CLI_TIME_TEXT_H
#define HOLDFAST_CLI_TIME_TEXT_H

#include "base.h"

#define TIME_TEXT_NONE (-1) /* a number that the text does not have */

struct time_text {
    enum {
        TIME_AGO,       /* `ms` before now */
        TIME_EPOCH,     /* `ms` after 1970 began */
        TIME_LAST,      /* a time of day alone: the last such time */
        TIME_TODAY,     /* a time of day with "today" */
        TIME_YESTERDAY, /* a time of day after "yesterday" */
        TIME_DATE,      /* month and day, perhaps with more. The day may not exist in that month */
    } kind;
    int64_t ms;
    int year, month, day; /* January is 1 */
    int weekday;          /* Sunday is 0 */
    int clock_s;          /* since midnight; 0 for a date alone */
    int fraction_ms;      /* rounded down */
    bool has_offset;
    int offset_s;  /* east of UTC */
    char zone[16]; /* "": no name was given. After an offset it is only a comment */
};

/* Returns NULL, or what the operator should write instead. */
MUST_USE const char *time_text_read(const char *text, struct time_text *out);
/* Whether this name of a zone means UTC. */
bool time_text_is_utc(const char *zone);

#endif
