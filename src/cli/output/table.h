/* SPDX-License-Identifier: Apache-2.0 */
/* table.h: prints tables with a frame. Most commands fill theirs through listing.h. */
#ifndef HOLDFAST_CLI_TABLE_H
#define HOLDFAST_CLI_TABLE_H

#include "base.h"

#include <stdio.h>

#define TABLE_COLUMNS_MAX 16

/* A table with a header row; cells are printed left-aligned in columns as wide as needed. */
struct table {
    size_t columns;
    const char *titles[TABLE_COLUMNS_MAX]; /* borrowed */
    size_t widths[TABLE_COLUMNS_MAX];
    char **cells; /* row by row */
    size_t cell_count, capacity, printed_count;
    bool titles_printed;
};
void table_start(struct table *t, size_t columns, const char *const *titles);
void table_column(struct table *t, const char *title); /* add a column, before the first row is complete */
void table_cell(struct table *t, const char *format, ...) PRINTF_LIKE(2, 3);
void table_print(struct table *t, FILE *out); /* also frees it */
/* Print the rows so far; more may follow. A column has the width of its widest cell, or of table_widen if that is
 * more. */
void table_print_part(struct table *t, FILE *out);
void table_widen(struct table *t, size_t column, size_t width);
void table_print_rule(const size_t *widths, size_t columns, FILE *out); /* the line above and below the rows */

/* The columns that the text takes in a terminal. */
size_t text_width(struct view text);

#endif
