/* SPDX-License-Identifier: Apache-2.0 */
/* wall_time.h: times as an operator types and reads them. All numbers are milliseconds since 1970. */
#ifndef HOLDFAST_CLI_WALL_TIME_H
#define HOLDFAST_CLI_WALL_TIME_H

#include "base.h"

/*
 * Read a time in the past. Without a zone it is local time.
 *
 *   14:05   14:05:30.25   2:05 pm   the last such time: today, or else yesterday
 *   yesterday 14:05                 also "today"
 *   2026-12-28 14:05:30             also the forms of ISO 8601 and RFC 3339. A date alone is its midnight
 *   Mon Dec 28 14:05:30 CET 2026    English names, in any order. Without a year, the last such date
 *   @1798466730.25                  seconds since 1970
 *   10 minutes ago   1h30m ago      from milliseconds to weeks; also "-1h" and "now"
 *
 * A zone may follow each time of day: Z, UTC, UTC+1 (east), an offset, the name of the local zone, or a name that has
 * one meaning. Every wall_time_text is accepted. Fractions are rounded down to a millisecond.
 *
 * Return false, with a problem that quotes the text, if it is no time, or lies after now_ms or before 1970. A local
 * time that does not exist or exists twice, because clocks were changed, is refused too, and so is any local time if
 * the local zone is unknown (local_zone.h). *out_ms is greater than 0.
 */
MUST_USE bool wall_time_parse(const char *text, int64_t now_ms, int64_t *out_ms, struct problem *problem);

int64_t wall_time_now_ms(void);

struct wall_text {
    char text[64];
};

/* Local time, rounded down to a second: "2026-12-28 14:05:30 +0100 CET" or "2026-12-28 13:05:30 UTC". It is UTC if
 * the local zone is unknown. */
struct wall_text wall_time_text(int64_t ms);

#endif
