/* SPDX-License-Identifier: Apache-2.0 */
/* amount.c: see amount.h. */
#include "base/amount.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static void append(struct amount *a, const char *format, ...) PRINTF_LIKE(2, 3);

static void append(struct amount *a, const char *format, ...)
{
    size_t used = strlen(a->text);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(a->text + used, sizeof(a->text) - used, format, arguments);
    va_end(arguments);
}

struct amount amount_of_bytes(uint64_t bytes)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    struct amount out = {""};
    double value = (double)bytes;
    size_t unit = 0;
    for (; value >= 1024 && unit + 1 < ARRAY_COUNT(units); unit++) {
        value /= 1024;
    }
    append(&out, "%.*f %s", unit > 0 ? 1 : 0, value, units[unit]);
    return out;
}

struct amount amount_of_ms(uint64_t ms)
{
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"days", 86400000}, {"h", 3600000}, {"min", 60000}, {"s", 1000}};
    struct amount out = {""};
    size_t i = 0;
    while (i + 1 < ARRAY_COUNT(units) && ms < 2 * units[i].ms) {
        i++;
    }
    append(&out, "%" PRIu64 " %s", ms / units[i].ms, units[i].name);
    return out;
}

struct amount amount_of_progress(uint64_t done_bytes, uint64_t total_bytes, uint64_t bytes_per_second, int64_t left_s)
{
    struct amount out = amount_of_bytes(done_bytes);
    if (total_bytes > 0) {
        double percent = 100 * (double)MIN(done_bytes, total_bytes) / (double)total_bytes;
        append(&out, " of %s (%d %%)", amount_of_bytes(total_bytes).text, (int)percent);
    }
    if (bytes_per_second > 0) {
        append(&out, ", %s/s", amount_of_bytes(bytes_per_second).text);
    }
    if (left_s >= 120) {
        append(&out, ", %" PRId64 " min left", left_s / 60);
    } else if (left_s >= 0) {
        append(&out, ", %" PRId64 " s left", left_s);
    }
    return out;
}
