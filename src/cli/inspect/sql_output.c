/* SPDX-License-Identifier: Apache-2.0 */
/* sql_output.c: see sql_output.h. */
#include "sql_output.h"

#include "base/go_quote.h"
#include "cli/output/kv_output.h"
#include "text.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define COLUMN_WIDTH_MAX 100 /* a wider cell does not widen the other rows */
#define CELL_BYTES_MAX   300 /* of a value that the table shows */

struct printer {
    struct inspect *answer;
    size_t columns;
    size_t *widths;
    struct buffer text; /* of the present cell */
    bool escapes;       /* control characters must not reach the output */
    bool raw;
    struct listing json;
};

typedef void cell_fn(struct printer *p, size_t column, struct inspect_cell cell);

static void each_title(struct printer *p, cell_fn *visit)
{
    for (size_t i = 0; i < p->columns; i++) {
        visit(p, i, (struct inspect_cell){CELL_TEXT, view_of_text(inspect_column_name(p->answer, i))});
    }
}

static enum err each_cell(struct printer *p, cell_fn *visit)
{
    struct inspect_cell cell;
    enum err error = OK;
    for (size_t i = 0; (error = inspect_next_cell(p->answer, &cell)) == OK; i++) {
        visit(p, i % p->columns, cell);
    }
    return error == ERR_NOT_FOUND ? OK : error;
}

static bool is_binary(struct inspect_cell cell)
{
    return cell.kind == CELL_BLOB || !utf8_valid(cell.bytes);
}

static bool has_byte(struct view text, int byte)
{
    return text.size > 0 && memchr(text.data, byte, text.size) != NULL;
}

/* The cell as it is printed: as it is, quoted, or in hexadecimal. The result is valid until the next call. */
static struct view text_of(struct printer *p, struct inspect_cell cell)
{
    static const uint8_t digits[] = "0123456789ABCDEF";
    p->text.size = 0;
    bool is_text = !is_binary(cell) && !has_byte(cell.bytes, 0);
    if (p->escapes ? cell.kind != CELL_BLOB : is_text && !p->raw && escape_is_needed(cell.bytes, ESCAPE_KEEP_LINES)) {
        go_quote_if_needed(cell.bytes, &p->text);
    } else if (!is_text) {
        buffer_append(&p->text, "x'", 2);
        for (size_t i = 0; i < cell.bytes.size; i++) {
            buffer_u8(&p->text, digits[cell.bytes.data[i] >> 4]);
            buffer_u8(&p->text, digits[cell.bytes.data[i] & 15]);
        }
        buffer_u8(&p->text, '\'');
    } else {
        return cell.bytes;
    }
    return view_of(p->text.data, p->text.size);
}

/* ---- table ------------------------------------------------------------------------------------------ */

/* As text_of, but only the beginning of a long cell. */
static struct view shown_of(struct printer *p, struct inspect_cell cell)
{
    if (cell.bytes.size <= CELL_BYTES_MAX) {
        return text_of(p, cell);
    }
    char rest[48];
    (void)snprintf(rest, sizeof(rest), "... (%zu bytes)", cell.bytes.size);
    cell.bytes = escape_cut(cell.bytes, CELL_BYTES_MAX);
    struct view beginning = text_of(p, cell);
    ASSERT(beginning.data == p->text.data);
    buffer_append(&p->text, rest, strlen(rest));
    return view_of(p->text.data, p->text.size);
}

static size_t width_of(struct view text)
{
    size_t width = text_width(text);
    return MIN(width, COLUMN_WIDTH_MAX);
}

static void measure(struct printer *p, size_t column, struct inspect_cell cell)
{
    p->widths[column] = MAX(p->widths[column], width_of(shown_of(p, cell)));
}

static void print_padded(struct printer *p, size_t column, struct inspect_cell cell)
{
    struct view text = shown_of(p, cell);
    fputs("| ", stdout);
    print_bytes(text);
    printf("%*s %s", (int)(p->widths[column] - width_of(text)), "", column + 1 == p->columns ? "|\n" : "");
}

static enum err print_table(struct printer *p)
{
    each_title(p, measure);
    enum err error = each_cell(p, measure);
    if (error == OK) {
        table_print_rule(p->widths, p->columns, stdout);
        each_title(p, print_padded);
        table_print_rule(p->widths, p->columns, stdout);
        error = each_cell(p, print_padded);
        table_print_rule(p->widths, p->columns, stdout);
    }
    return error;
}

/* ---- CSV (RFC 4180) and JSON ------------------------------------------------------------------------ */

/* Would a spreadsheet take the text for a formula? Some skip white space before it, and some accept the wide forms of
 * the signs. */
static bool is_formula(struct view text)
{
    static const uint32_t signs[] = {'=', '+', '-', '@', '\t', '\r', '\n', 0xff1d, 0xff0b, 0xff0d, 0xff20};
    while (text.size > 0 && text.data[0] == ' ') {
        text = view_of(text.data + 1, text.size - 1);
    }
    uint32_t first = 0;
    if (text.size == 0 || utf8_next(text, &first) == 0) {
        return false;
    }
    for (size_t i = 0; i < ARRAY_COUNT(signs); i++) {
        if (first == signs[i]) {
            return true;
        }
    }
    return false;
}

/*
 * Whether a formula follows a semicolon or a tab. Spreadsheets take these for separators too, unless the field has
 * quotes.
 */
static bool has_inner_formula(struct view text)
{
    for (size_t i = 0; i + 1 < text.size; i++) {
        if ((text.data[i] == ';' || text.data[i] == '\t') &&
            is_formula(view_of(text.data + i + 1, text.size - i - 1))) {
            return true;
        }
    }
    return false;
}

static void print_csv_field(struct printer *p, size_t column, struct inspect_cell cell)
{
    struct view text = text_of(p, cell);
    bool disarms = !p->raw && cell.kind == CELL_TEXT && is_formula(text);
    bool may_be_split = !p->raw && has_inner_formula(text);
    if (disarms || may_be_split || has_byte(text, '"') || has_byte(text, ',') || has_byte(text, '\n') ||
        has_byte(text, '\r') || (text.size == 0 && cell.kind != CELL_NULL)) {
        fputs(disarms ? "\"'" : "\"", stdout);
        for (size_t i = 0; i < text.size; i++) {
            if (text.data[i] == '"') {
                putchar('"');
            }
            putchar(text.data[i]);
        }
        putchar('"');
    } else {
        print_bytes(text);
    }
    putchar(column + 1 == p->columns ? '\n' : ',');
}

static void print_json_field(struct printer *p, size_t column, struct inspect_cell cell)
{
    if (column == 0) {
        listing_row(&p->json);
    }
    p->text.size = 0;
    go_quote_if_needed(view_of_text(inspect_column_name(p->answer, column)), &p->text);
    buffer_u8(&p->text, '\0');
    const char *name = (const char *)p->text.data;
    if (is_binary(cell)) {
        listing_base64(&p->json, name, cell.bytes);
    } else if (cell.kind == CELL_TEXT) {
        listing_string(&p->json, name, cell.bytes);
    } else {
        listing_literal(&p->json, name, cell.kind == CELL_NULL ? view_of_text("null") : cell.bytes);
    }
    if (column + 1 == p->columns) {
        listing_close(&p->json);
    }
}

static enum err print_json(struct printer *p)
{
    p->json = (struct listing){.json = true, .rows_in_lines = true};
    listing_array(&p->json, NULL);
    enum err error = each_cell(p, print_json_field);
    if (error != OK) {
        putchar('\n'); /* the array stays open, so that no program takes the rows for the whole answer */
        return error;
    }
    listing_end(&p->json);
    return OK;
}

enum err sql_output_print(struct inspect *s, enum sql_format format, bool raw)
{
    struct printer p = {.answer = s,
                        .columns = inspect_column_count(s),
                        .raw = raw,
                        .escapes = format == SQL_TABLE || isatty(STDOUT_FILENO)};
    enum err error = OK;
    if (p.columns == 0) {
        return OK;
    }
    p.widths = mem_zalloc(p.columns * sizeof(*p.widths));
    switch (format) {
    case SQL_TABLE:
        error = print_table(&p);
        break;
    case SQL_JSON:
        error = print_json(&p);
        break;
    case SQL_CSV:
        each_title(&p, print_csv_field);
        error = each_cell(&p, print_csv_field);
        break;
    }
    buffer_free(&p.text);
    mem_free(p.widths);
    return fflush(stdout) != 0 || ferror(stdout) ? ERR_IO : error;
}
