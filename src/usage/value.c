/* SPDX-License-Identifier: Apache-2.0 */
/* value.c: parses the value of one option, and describes the expected values in errors. */
#include "usage/usage.h"
#include "usage/usage_internal.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

bool usage_number(const char *text, int64_t least, int64_t most, int64_t *out)
{
    char *end = NULL;
    errno = 0;
    long long value = strtoll(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0' || value < least || value > most) {
        return false;
    }
    *out = value;
    return true;
}

/* The milliseconds of the unit at *text, which moves past it. 0 if it is not a unit. */
static double take_unit(const char **text)
{
    static const struct {
        const char *name;
        double ms;
    } units[] = {{"ns", 1e-6}, {"us", 1e-3}, {"\xc2\xb5s", 1e-3}, {"ms", 1}, {"s", 1e3}, {"m", 6e4}, {"h", 3.6e6}};
    size_t size = strcspn(*text, "0123456789.");
    for (size_t i = 0; i < ARRAY_COUNT(units); i++) {
        if (strlen(units[i].name) == size && strncmp(*text, units[i].name, size) == 0) {
            *text += size;
            return units[i].ms;
        }
    }
    return 0;
}

bool usage_time(const char *text, uint64_t *out_ms)
{
    double ms = 0;
    const char *at = text;
    while (*at != '\0') {
        char number[32];
        size_t size = strspn(at, "0123456789.");
        if (size == 0 || size >= sizeof(number)) {
            return false;
        }
        memcpy(number, at, size);
        number[size] = '\0';
        char *end = NULL;
        double value = strtod(number, &end);
        if (*end != '\0' || !isdigit((unsigned char)number[size - 1])) {
            return false;
        }
        bool bare = at == text && at[size] == '\0'; /* a number without a unit: seconds */
        at += size;
        double unit = bare ? 1e3 : take_unit(&at);
        if (unit == 0) {
            return false;
        }
        ms += value * unit;
    }
    if (at == text || ms > (double)UINT32_MAX * 1e3) {
        return false;
    }
    *out_ms = (uint64_t)ms;
    return true;
}

int usage_choice(const char *text, const char *choices)
{
    size_t size = strlen(text);
    for (int place = 0;; place++) {
        size_t length = strcspn(choices, "|");
        if (length == size && memcmp(text, choices, size) == 0) {
            return place;
        }
        if (choices[length] == '\0') {
            return -1;
        }
        choices += length + 1;
    }
}

static void time_text(uint64_t ms, char *out, size_t out_size)
{
    static const struct {
        uint64_t ms;
        const char *name;
    } units[] = {{3600000, "h"}, {60000, "m"}, {1000, "s"}, {1, "ms"}};
    size_t i = 0;
    while (ms % units[i].ms != 0) {
        i++;
    }
    (void)snprintf(out, out_size, "%" PRIu64 "%s", ms / units[i].ms, units[i].name);
}

/* "simple|json|table" as "simple, json or table". */
static void choices_text(const char *choices, char *out, size_t out_size)
{
    size_t used = 0;
    out[0] = '\0';
    while (*choices != '\0' && used < out_size) {
        size_t length = strcspn(choices, "|");
        const char *rest = choices + length;
        const char *between = *rest == '\0' ? " or " : ", ";
        int written = snprintf(out + used, out_size - used, "%s%.*s", used > 0 ? between : "", (int)length, choices);
        used += written > 0 ? (size_t)written : 0;
        choices = *rest == '\0' ? rest : rest + 1;
    }
}

/* The greatest value that the option accepts: its `most`, or else the maximum of its field's type. */
static int64_t most_of(const struct usage_option *option)
{
    if (option->most != 0) {
        return option->most;
    }
    return option->kind == USAGE_NUMBER ? INT64_MAX : UINT32_MAX;
}

static bool take_number(const struct usage_option *option, const char *value, uint8_t *field, char *problem)
{
    int64_t number = 0;
    int64_t most = most_of(option);
    if (!usage_number(value, option->least, most, &number)) {
        bool digits = value[strspn(value, "-0123456789")] == '\0' && value[0] != '\0';
        const char *what = digits ? "is out of range" : "is not a whole number";
        if (option->most != 0) {
            (void)snprintf(problem, USAGE_PROBLEM_MAX, "%s; expected %" PRId64 " to %" PRId64, what, option->least,
                           most);
        } else {
            (void)snprintf(problem, USAGE_PROBLEM_MAX, "%s; expected digits only, %" PRId64 " or more", what,
                           option->least);
        }
        return false;
    }
    uint32_t count = (uint32_t)number;
    if (option->kind == USAGE_COUNT) {
        memcpy(field, &count, sizeof(count));
    } else {
        memcpy(field, &number, sizeof(number));
    }
    return true;
}

static bool take_time(const struct usage_option *option, const char *value, uint8_t *field, char *problem)
{
    uint64_t ms = 0;
    uint64_t least_ms = option->least > 0 ? (uint64_t)option->least : 1;
    uint64_t most_ms = (uint64_t)most_of(option);
    if (!usage_time(value, &ms)) {
        (void)snprintf(problem, USAGE_PROBLEM_MAX, "is not a time; expected 500ms, 5s, 2m");
        return false;
    }
    if (ms < least_ms || ms > most_ms) {
        char least[32];
        char most[32];
        time_text(least_ms, least, sizeof(least));
        time_text(most_ms, most, sizeof(most));
        (void)snprintf(problem, USAGE_PROBLEM_MAX, "is out of range; expected %s to %s", least, most);
        return false;
    }
    uint32_t narrow = (uint32_t)ms;
    memcpy(field, &narrow, sizeof(narrow));
    return true;
}

/* problem: the part of the message after the value: "is ...; expected ..." */
static bool take(const struct usage_option *option, const char *value, void *values, char *problem)
{
    uint8_t *field = (uint8_t *)values + option->offset;
    char choices[256];
    switch (option->kind) {
    case USAGE_FLAG:
        break; /* has no value */
    case USAGE_TEXT:
    case USAGE_FILE:
        (void)snprintf(problem, USAGE_PROBLEM_MAX, "is empty; expected %s", option->value);
        memcpy(field, &value, sizeof(value));
        return value[0] != '\0';
    case USAGE_NUMBER:
    case USAGE_COUNT:
        return take_number(option, value, field, problem);
    case USAGE_TIME:
        return take_time(option, value, field, problem);
    case USAGE_CHOICE: {
        char lower[64];
        size_t size = 0;
        for (; value[size] != '\0' && size + 1 < sizeof(lower); size++) {
            lower[size] = (char)tolower((unsigned char)value[size]);
        }
        lower[size] = '\0';
        int place = usage_choice(lower, option->value);
        choices_text(option->value, choices, sizeof(choices));
        (void)snprintf(problem, USAGE_PROBLEM_MAX, "is not a valid choice; expected %s", choices);
        memcpy(field, &place, sizeof(place));
        return place >= 0;
    }
    case USAGE_OTHER:
        return option->take(value, values, problem);
    }
    return false;
}

bool usage_value_take(const struct usage_option *option, const char *value, void *values, char *message)
{
    char what[USAGE_PROBLEM_MAX] = "";
    if (take(option, value, values, what)) {
        return true;
    }
    (void)snprintf(message, USAGE_MESSAGE_MAX, "\"%s\" %s", value, what);
    return false;
}
