/* SPDX-License-Identifier: Apache-2.0 */
/*
 * listing.h: prints fields as JSON or as a table. All JSON of holdfastctl is printed here.
 * A command names each field once, with its name in JSON and its column in the table:
 *
 *     struct listing l = {.json = json};
 *     listing_array(&l, NULL);
 *     listing_row(&l);
 *     listing_text(&l, "name", "MEMBER", member->name);
 *     listing_value(&l, "term", "TERM", "%" PRIu64, term);
 *     listing_close(&l);
 *     listing_end(&l);
 *
 * Without a name (NULL) a field is only in the table, and without a column it is only in JSON. Every row must have the
 * same columns in the same order. Objects and arrays may be nested; a table ignores them. JSON is printed at once.
 * A field with a column must be in a row. For a single object, call listing_row without an array.
 */
#ifndef HOLDFAST_CLI_LISTING_H
#define HOLDFAST_CLI_LISTING_H

#include "cli/output/table.h"

#define LISTING_DEPTH_MAX 256 /* of objects and arrays */

struct listing {
    /* The caller sets these. All other fields start as zero. */
    bool json;          /* else a table */
    bool rows_in_lines; /* in JSON, each element of the outermost array gets a line */
    FILE *out;          /* NULL: stdout */

    bool needs_comma;
    bool unknown_in_json, unknown_in_table;
    size_t row_count, depth;
    char closers[LISTING_DEPTH_MAX]; /* the closing bracket of each open object or array */
    struct table table;              /* for table_widen and table_print_part */
};

/* Open an object or array. name: NULL at the top and inside an array. */
void listing_object(struct listing *l, const char *name);
void listing_array(struct listing *l, const char *name);
/* Open an object inside an array, which is a row of the table. */
void listing_row(struct listing *l);
/* Close the innermost object, array or row. */
void listing_close(struct listing *l);
/* Whether the fields that follow in this row have known values. JSON leaves out the others, and the table shows "-". */
void listing_known(struct listing *l, bool in_json, bool in_table);

/* An empty text is "-" in the table. */
void listing_text(struct listing *l, const char *name, const char *column, const char *text);
/* An id of a member or cluster: 16 hexadecimal digits. */
void listing_id(struct listing *l, const char *name, const char *column, uint64_t id);
/* true or false; "yes" or "no" */
void listing_flag(struct listing *l, const char *name, const char *column, bool flag);
/* A number or another JSON literal, with its format. */
void listing_value(struct listing *l, const char *name, const char *column, const char *format, ...) PRINTF_LIKE(4, 5);
/* A number of bytes; "1.5 MiB" in the table. */
void listing_size(struct listing *l, const char *name, const char *column, uint64_t bytes);
/* Only in JSON. Bytes that are not UTF-8 are printed as "NAME_base64". */
void listing_bytes(struct listing *l, const char *name, struct view bytes);
/* Only in JSON, for a caller that chooses the form itself: a string, "NAME_base64", and a literal of any length. */
void listing_string(struct listing *l, const char *name, struct view text);
void listing_base64(struct listing *l, const char *name, struct view bytes);
void listing_literal(struct listing *l, const char *name, struct view literal);
/* Only in JSON: a string inside an array. */
void listing_element(struct listing *l, const char *text);

/* Print the table. In JSON, close all that is open and end the line. */
void listing_end(struct listing *l);

/* A number with a noun whose plural ends with "s", for an argument of printf: "1 key", "2 keys". */
struct counted {
    char text[64];
};
struct counted listing_counted(uint64_t count, const char *noun);

#endif
