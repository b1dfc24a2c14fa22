/* SPDX-License-Identifier: Apache-2.0 */
/* listing.c: see listing.h. */
#include "listing.h"

#include <stdarg.h>
#include <string.h>

#define VALUE_TEXT_MAX 64

void listing_start(struct listing *l, bool json)
{
    memset(l, 0, sizeof(*l));
    l->json = json;
    if (json) {
        putchar('[');
    }
}

static void end_row(const struct listing *l)
{
    if (l->json && l->row_count > 0) {
        putchar('}');
    }
}

void listing_row(struct listing *l)
{
    end_row(l);
    if (l->json) {
        fputs(l->row_count > 0 ? ",{" : "{", stdout);
    }
    l->row_count++;
    l->field_count = 0;
    l->known_in_json = l->known_in_table = true;
}

void listing_known(struct listing *l, bool in_json, bool in_table)
{
    l->known_in_json = in_json;
    l->known_in_table = in_table;
}

/* Whether the field is printed as JSON. Then the comma before it has been printed. */
static bool begins_json(struct listing *l, const char *name)
{
    if (!l->json || name == NULL || !l->known_in_json) {
        return false;
    }
    if (l->field_count++ > 0) {
        putchar(',');
    }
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
    table_cell(&l->table, "%s", l->known_in_table && text[0] != '\0' ? text : "-");
}

void listing_text(struct listing *l, const char *name, const char *column, const char *text)
{
    if (begins_json(l, name)) {
        print_json_text(stdout, name, view_of_text(text));
    }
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

void listing_end(struct listing *l)
{
    end_row(l);
    if (l->json) {
        putchar(']');
    } else {
        table_print(&l->table, stdout);
    }
}
