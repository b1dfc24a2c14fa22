/* SPDX-License-Identifier: Apache-2.0 */
/* phrase.c: writes numbers, names and keys for the texts of findings. */
#include "doctor_internal.h"

#include "text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define NAMES_MAX 8

void phrase_add(struct phrase *p, const char *format, ...)
{
    size_t used = strlen(p->text);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(p->text + used, sizeof(p->text) - used, format, arguments);
    va_end(arguments);
}

struct phrase phrase_of_seconds(uint64_t seconds)
{
    static const struct {
        const char *name;
        uint64_t seconds;
    } units[] = {{"days", 86400}, {"hours", 3600}, {"minutes", 60}, {"s", 1}};
    struct phrase p = {0};
    size_t i = 0;
    while (i + 1 < ARRAY_COUNT(units) && seconds < 2 * units[i].seconds) {
        i++;
    }
    phrase_add(&p, "%" PRIu64 " %s", seconds / units[i].seconds, units[i].name);
    return p;
}

struct phrase phrase_of_bytes(double bytes)
{
    struct phrase p = {0};
    if (bytes < (1 << 30)) {
        phrase_add(&p, "%.0f MiB", bytes / (1 << 20));
    } else {
        phrase_add(&p, "%.1f GiB", bytes / (1 << 30));
    }
    return p;
}

struct phrase phrase_of_members(const struct doctor_member *const *members, size_t count)
{
    struct phrase p = {0};
    for (size_t i = 0; i < count && i < NAMES_MAX; i++) {
        const char *separator = i + 1 == count ? " and " : ", ";
        phrase_add(&p, "%s%s", i == 0 ? "" : separator, members[i]->name);
    }
    if (count > NAMES_MAX) {
        phrase_add(&p, " and %zu more", count - NAMES_MAX);
    }
    return p;
}

struct phrase phrase_of_aside(const char *who, const Holdfast__V1__Aside *aside)
{
    struct phrase p = {0};
    phrase_add(&p, "%s is degraded (aside) because %s. It avoids leadership and %s.", who, aside->text,
               aside->sends_away ? "sheds its clients" : "still serves its clients");
    return p;
}

char *phrase_escape(struct view bytes)
{
    struct buffer out = {0};
    for (size_t at = 0; at < bytes.size;) {
        uint32_t code = 0;
        size_t size = utf8_next(view_of(bytes.data + at, bytes.size - at), &code);
        if (size == 0 || code < 0x20 || (code >= 0x7f && code < 0xa0)) {
            char escape[sizeof("\\xff")];
            (void)snprintf(escape, sizeof(escape), "\\x%02x", bytes.data[at++]);
            buffer_append(&out, escape, strlen(escape));
        } else {
            buffer_append(&out, bytes.data + at, size);
            at += size;
        }
    }
    buffer_u8(&out, 0);
    return (char *)out.data;
}
