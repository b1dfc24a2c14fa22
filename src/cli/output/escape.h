/* SPDX-License-Identifier: Apache-2.0 */
/*
 * escape.h: keeps text from clients, such as keys, values and names, from steering a terminal or adding a line. The
 * characters that go_quote_is_needed objects to are written as \xNN, byte by byte. Unlike go_quote, this adds no
 * quotes, so it fits into a sentence.
 */
#ifndef HOLDFAST_CLI_ESCAPE_H
#define HOLDFAST_CLI_ESCAPE_H

#include "base.h"

#include <stdio.h>

#define ESCAPE_LINE_MAX 2047

enum escape_lines { ESCAPE_ONE_LINE, ESCAPE_KEEP_LINES /* tabs and line ends stay */ };

bool escape_is_needed(struct view text, enum escape_lines lines);
void escape_append(struct view text, enum escape_lines lines, struct buffer *out);
void escape_print(FILE *out, struct view text, enum escape_lines lines);

/* For an argument of printf. A longer text is cut off. */
struct escaped_line {
    char text[ESCAPE_LINE_MAX + 1];
};
struct escaped_line escape_line(const char *text);

/* A JSON string with its quotes, which has those characters as \uNNNN. Bytes that are no UTF-8 become U+FFFD. */
void escape_print_json(FILE *out, struct view text);

/* At most so many bytes of the beginning, and no part of a character. */
struct view escape_cut(struct view text, size_t size_max);

#endif
