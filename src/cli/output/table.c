/* SPDX-License-Identifier: Apache-2.0 */
/* table.c: see table.h. */
#include "table.h"

#include "cli/output/escape.h"
#include "text.h"

#include <locale.h>
#include <stdarg.h>
#include <string.h>
#include <wchar.h>

#define CELL_TEXT_MAX 512

/* The columns that a character takes. It ignores the user's locale, because the output is always UTF-8. */
static size_t character_width(uint32_t code)
{
    static locale_t utf8;
    if (utf8 == NULL) {
        utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    }
    locale_t before = uselocale(utf8);
    int width = wcwidth((wchar_t)code);
    (void)uselocale(before);
    return width >= 0 ? (size_t)width : 1;
}

size_t text_width(struct view text)
{
    size_t width = 0;
    for (size_t at = 0; at < text.size;) {
        uint32_t code = 0;
        size_t size = utf8_next(view_of(text.data + at, text.size - at), &code);
        width += size > 1 ? character_width(code) : 1;
        at += size > 1 ? size : 1;
    }
    return width;
}

void table_start(struct table *t, size_t columns, const char *const *titles)
{
    memset(t, 0, sizeof(*t));
    for (size_t i = 0; i < columns; i++) {
        table_column(t, titles[i]);
    }
}

void table_column(struct table *t, const char *title)
{
    ASSERT(t->columns < TABLE_COLUMNS_MAX);
    t->titles[t->columns] = title;
    table_widen(t, t->columns++, strlen(title));
}

void table_widen(struct table *t, size_t column, size_t width)
{
    t->widths[column] = MAX(width, t->widths[column]);
}

void table_cell(struct table *t, const char *format, ...)
{
    char text[CELL_TEXT_MAX];
    va_list values;
    va_start(values, format);
    int size = vsnprintf(text, sizeof(text), format, values);
    va_end(values);
    struct view whole = view_of_text(text);
    bool is_cut = size >= (int)sizeof(text);
    struct buffer shown = {0};
    escape_append(is_cut ? escape_cut(whole, whole.size - 1) : whole, ESCAPE_ONE_LINE, &shown);
    buffer_append(&shown, "...", is_cut ? strlen("...") : 0);
    ARRAY_RESERVE(t->cells, t->capacity, t->cell_count + 1);
    ASSERT(t->columns > 0);
    table_widen(t, t->cell_count % t->columns, text_width(view_of(shown.data, shown.size)));
    buffer_u8(&shown, '\0');
    t->cells[t->cell_count++] = (char *)shown.data;
}

void table_print_rule(const size_t *widths, size_t columns, FILE *out)
{
    for (size_t c = 0; c < columns; c++) {
        fputs("+-", out);
        for (size_t i = 0; i <= widths[c]; i++) {
            fputc('-', out);
        }
    }
    fputs("+\n", out);
}

static void print_row(const struct table *t, FILE *out, const char *const *cells)
{
    for (size_t c = 0; c < t->columns; c++) {
        fprintf(out, "| %s%*s ", cells[c], (int)(t->widths[c] - text_width(view_of_text(cells[c]))), "");
    }
    fputs("|\n", out);
}

void table_print_part(struct table *t, FILE *out)
{
    if (t->columns == 0) {
        return;
    }
    if (!t->titles_printed) {
        table_print_rule(t->widths, t->columns, out);
        print_row(t, out, t->titles);
        table_print_rule(t->widths, t->columns, out);
        t->titles_printed = true;
    }
    for (; t->printed_count + t->columns <= t->cell_count; t->printed_count += t->columns) {
        print_row(t, out, (const char *const *)&t->cells[t->printed_count]);
    }
    (void)fflush(out);
}

void table_print(struct table *t, FILE *out)
{
    table_print_part(t, out);
    if (t->columns > 0) {
        table_print_rule(t->widths, t->columns, out);
    }
    for (size_t i = 0; i < t->cell_count; i++) {
        mem_free(t->cells[i]);
    }
    mem_free(t->cells);
    memset(t, 0, sizeof(*t));
}
