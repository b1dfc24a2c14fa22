/* SPDX-License-Identifier: Apache-2.0 */
/* local_zone.c: see local_zone.h. */
#include "local_zone.h"

#include "text.h"

#include <errno.h>
#include <limits.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#define SYSTEM_ZONE_FILE "/etc/localtime"
#define ZONE_DIRECTORY   "/usr/share/zoneinfo"

/*
 * The grammar of TZ in tzset(3), except that daylight saving time needs its transition dates. Without them the C
 * library uses those of the United States, which is correct only for RULE_US.
 */
#define RULE_NAME    "([A-Za-z]{3,}|<[A-Za-z0-9+-]{3,}>)"
#define RULE_MINUTES "(:[0-5]?[0-9]){0,2}"
#define RULE_OFFSET  "[+-]?([01]?[0-9]|2[0-4])" RULE_MINUTES
#define RULE_CHANGE  ",(J?[0-9]{1,3}|M(0?[1-9]|1[0-2])\\.[1-5]\\.[0-6])(/[+-]?[0-9]{1,3}" RULE_MINUTES ")?"
#define RULE_SUMMER  RULE_NAME "(" RULE_OFFSET ")?" RULE_CHANGE RULE_CHANGE
#define RULE_US      "EST5EDT|CST6CDT|MST7MDT|PST8PDT|AKST9AKDT"
#define RULE         "^(" RULE_NAME RULE_OFFSET "(" RULE_SUMMER ")?|" RULE_US ")$"

/* For these names, the fallback to UTC is correct. */
static bool is_utc(const char *zone)
{
    static const char *const names[] = {"UTC", "UCT", "GMT", "Universal", "Zulu", "Z"};
    const char *in_etc = text_after(zone, "Etc/");
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (strcasecmp(in_etc != NULL ? in_etc : zone, names[i]) == 0) {
            return true;
        }
    }
    return zone[0] == '\0';
}

static bool is_rule(const char *zone)
{
    regex_t rule;
    if (regcomp(&rule, RULE, REG_EXTENDED | REG_NOSUB) != 0) {
        return false;
    }
    bool matches = regexec(&rule, zone, 0, NULL, 0) == 0;
    regfree(&rule);
    return matches;
}

/* A zone file begins with "TZif" and a version byte. Unless that is 0, a complete file ends with a newline. */
static bool is_zone_file(const char *path)
{
    char head[5];
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    bool is_valid = fread(head, sizeof(head), 1, file) == 1 && memcmp(head, "TZif", 4) == 0;
    if (is_valid && head[4] != '\0') {
        is_valid = fseek(file, -1, SEEK_END) == 0 && fgetc(file) == '\n';
    }
    (void)fclose(file);
    return is_valid;
}

static bool has_zone_file(const char *zone)
{
    char path[PATH_MAX];
    const char *directory = getenv("TZDIR");
    if (directory == NULL || directory[0] == '\0') {
        directory = ZONE_DIRECTORY;
    }
    (void)snprintf(path, sizeof(path), "%s/%s", directory, zone);
    return is_zone_file(zone[0] == '/' ? zone : path);
}

static bool system_zone_is_known(struct problem *problem)
{
    struct stat link;
    if (is_zone_file(SYSTEM_ZONE_FILE) || (lstat(SYSTEM_ZONE_FILE, &link) != 0 && errno == ENOENT)) {
        return true;
    }
    problem_set(problem, "unknown time zone: " SYSTEM_ZONE_FILE " is not a readable zone file; install tzdata");
    return false;
}

bool local_zone_is_known(struct problem *problem)
{
    const char *zone = getenv("TZ");
    if (zone != NULL && zone[0] == ':') {
        zone++;
    }
    if (zone == NULL || strcmp(zone, SYSTEM_ZONE_FILE) == 0) {
        return system_zone_is_known(problem);
    }
    if (is_utc(zone) || has_zone_file(zone) || is_rule(zone)) {
        return true;
    }
    problem_set(problem, "unknown time zone: TZ=%s has no zone file; correct TZ or install tzdata", zone);
    return false;
}
