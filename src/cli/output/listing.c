/* SPDX-License-Identifier: Apache-2.0 */
/* listing.c: see listing.h. */
#include "listing.h"

#include "base/amount.h"
#include "cli/output/escape.h"

#include "api/json/base64.h"
#include "text.h"

#include <stdarg.h>
#include <string.h>

#define VALUE_TEXT_MAX 64

static FILE *out_of(const struct listing *l)
{
    return l->out != NULL ? l->out : stdout;
}

/* Only the names of columns from a query may need escapes. Looking at each character would slow down a large `get`. */
static void print_name(const struct listing *l, const char *name)
{
    if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz_")] == '\0') {
        fprintf(out_of(l), "\"%s\":", name);
        return;
    }
    escape_print_json(out_of(l), view_of_text(name));
    fputc(':', out_of(l));
}

/* Before each field or element of JSON. */
static void separate(struct listing *l)
{
    if (l->needs_comma) {
        fputs(l->rows_in_lines && l->depth == 1 ? ",\n" : ",", out_of(l));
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
        print_name(l, name);
    }
    fputc(brackets[0], out_of(l));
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
        fputc(l->closers[--l->depth], out_of(l));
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

void listing_string(struct listing *l, const char *name, struct view text)
{
    if (begins_json(l, name)) {
        print_name(l, name);
        escape_print_json(out_of(l), text);
    }
}

void listing_base64(struct listing *l, const char *name, struct view bytes)
{
    if (!l->json || name == NULL) {
        return;
    }
    struct buffer whole_name = {0}, text = {0};
    buffer_printf(&whole_name, "%s_base64", name);
    buffer_u8(&whole_name, '\0');
    base64_write(&text, bytes);
    listing_string(l, (const char *)whole_name.data, view_of(text.data, text.size));
    buffer_free(&whole_name);
    buffer_free(&text);
}

void listing_bytes(struct listing *l, const char *name, struct view bytes)
{
    if (utf8_valid(bytes)) {
        listing_string(l, name, bytes);
    } else {
        listing_base64(l, name, bytes);
    }
}

void listing_literal(struct listing *l, const char *name, struct view literal)
{
    if (begins_json(l, name)) {
        print_name(l, name);
        (void)fwrite(literal.data, 1, literal.size, out_of(l));
    }
}

void listing_element(struct listing *l, const char *text)
{
    if (begins_json(l, "")) {
        escape_print_json(out_of(l), view_of_text(text));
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
    listing_literal(l, name, view_of_text(flag ? "true" : "false"));
    add_cell(l, column, flag ? "yes" : "no");
}

void listing_value(struct listing *l, const char *name, const char *column, const char *format, ...)
{
    char text[VALUE_TEXT_MAX];
    va_list values;
    va_start(values, format);
    (void)vsnprintf(text, sizeof(text), format, values);
    va_end(values);
    listing_literal(l, name, view_of_text(text));
    add_cell(l, column, text);
}

void listing_size(struct listing *l, const char *name, const char *column, uint64_t bytes)
{
    listing_value(l, name, NULL, "%" PRIu64, bytes);
    listing_value(l, NULL, column, "%s", amount_of_bytes(bytes).text);
}

void listing_end(struct listing *l)
{
    while (l->depth > 0) {
        listing_close(l);
    }
    if (l->json) {
        fputc('\n', out_of(l));
    } else {
        table_print(&l->table, out_of(l));
    }
}

struct counted listing_counted(uint64_t count, const char *noun)
{
    struct counted out;
    (void)snprintf(out.text, sizeof(out.text), "%" PRIu64 " %s%s", count, noun, count == 1 ? "" : "s");
    return out;
}
