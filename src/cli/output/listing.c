/* SPDX-License-Identifier: Apache-2.0 */
/* listing.c: see listing.h. */
#include "listing.h"

#include "cli/output/escape.h"

#include <stdarg.h>

#define VALUE_TEXT_MAX 64

/* Before each field or element of JSON. */
static void separate(struct listing *l)
{
    if (l->needs_comma) {
        putchar(',');
    }
    l->needs_comma = true;
}

static void open_brackets(struct listing *l, const char *name, const char brackets[2])
{
    if (!l->json) {
        return;
    }
    ASSERT(l->depth < LISTING_DEPTH_MAX);
    separate(l);
    if (name != NULL) {
        printf("\"%s\":", name);
    }
    putchar(brackets[0]);
    l->closers[l->depth++] = brackets[1];
    l->needs_comma = false;
}

void listing_object(struct listing *l, const char *name)
{
    open_brackets(l, name, "{}");
}

void listing_array(struct listing *l, const char *name)
{
    open_brackets(l, name, "[]");
}

void listing_row(struct listing *l)
{
    listing_object(l, NULL);
    l->row_count++;
}

void listing_close(struct listing *l)
{
    if (l->json) {
        ASSERT(l->depth > 0);
        putchar(l->closers[--l->depth]);
    }
    l->needs_comma = true;
    listing_known(l, true, true);
}

void listing_known(struct listing *l, bool in_json, bool in_table)
{
    l->unknown_in_json = !in_json;
    l->unknown_in_table = !in_table;
}

/* Whether the field is printed as JSON. Then the comma before it has been printed. */
static bool begins_json(struct listing *l, const char *name)
{
    if (!l->json || name == NULL || l->unknown_in_json) {
        return false;
    }
    separate(l);
    return true;
}

static void add_cell(struct listing *l, const char *column, const char *text)
{
    if (l->json || column == NULL) {
        return;
    }
    if (l->row_count == 1) {
        table_column(&l->table, column);
    }
    table_cell(&l->table, "%s", !l->unknown_in_table && text[0] != '\0' ? text : "-");
}

void listing_bytes(struct listing *l, const char *name, struct view bytes)
{
    if (begins_json(l, name)) {
        print_json_text(stdout, name, bytes);
    }
}

void listing_element(struct listing *l, const char *text)
{
    if (begins_json(l, "")) {
        escape_print_json(stdout, view_of_text(text));
    }
}

void listing_text(struct listing *l, const char *name, const char *column, const char *text)
{
    listing_bytes(l, name, view_of_text(text));
    add_cell(l, column, text);
}

void listing_id(struct listing *l, const char *name, const char *column, uint64_t id)
{
    char text[VALUE_TEXT_MAX];
    (void)snprintf(text, sizeof(text), "%016" PRIx64, id);
    listing_text(l, name, column, text);
}

void listing_flag(struct listing *l, const char *name, const char *column, bool flag)
{
    if (begins_json(l, name)) {
        printf("\"%s\":%s", name, flag ? "true" : "false");
    }
    add_cell(l, column, flag ? "yes" : "no");
}

void listing_value(struct listing *l, const char *name, const char *column, const char *format, ...)
{
    char text[VALUE_TEXT_MAX];
    va_list values;
    va_start(values, format);
    (void)vsnprintf(text, sizeof(text), format, values);
    va_end(values);
    if (begins_json(l, name)) {
        printf("\"%s\":%s", name, text);
    }
    add_cell(l, column, text);
}

void listing_size(struct listing *l, const char *name, const char *column, uint64_t bytes)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    double amount = (double)bytes;
    size_t unit = 0;
    for (; amount >= 1024 && unit + 1 < ARRAY_COUNT(units); unit++) {
        amount /= 1024;
    }
    listing_value(l, name, NULL, "%" PRIu64, bytes);
    listing_value(l, NULL, column, "%.*f %s", unit > 0 ? 1 : 0, amount, units[unit]);
}

void listing_end(struct listing *l)
{
    while (l->depth > 0) {
        listing_close(l);
    }
    if (l->json) {
        putchar('\n');
    } else {
        table_print(&l->table, stdout);
    }
}
