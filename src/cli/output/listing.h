/* SPDX-License-Identifier: Apache-2.0 */
/*
 * listing.h: prints rows of fields as a table or as JSON. A command names each field once, with its name in JSON and its
 * column in the table:
 *
 *     listing_row(&l);
 *     listing_text(&l, "name", "MEMBER", member->name);
 *     listing_value(&l, "term", "TERM", "%" PRIu64, term);
 *
 * Without a name (NULL) a field is only in the table, and without a column it is only in JSON. Every row must have the
 * same columns in the same order.
 */
#ifndef HOLDFAST_CLI_LISTING_H
#define HOLDFAST_CLI_LISTING_H

#include "cli/cli.h"

struct listing {
    bool json; /* else a table */
    size_t row_count, field_count;
    bool known_in_json, known_in_table;
    struct table table; /* for table_widen and table_print_part */
};

void listing_start(struct listing *l, bool json);
void listing_row(struct listing *l);
/* Whether the fields that follow in this row have known values. JSON leaves out the others, and the table shows "-". */
void listing_known(struct listing *l, bool in_json, bool in_table);

/* An empty text is "-" in the table. */
void listing_text(struct listing *l, const char *name, const char *column, const char *text);
/* An id of a member or cluster: 16 hexadecimal digits. */
void listing_id(struct listing *l, const char *name, const char *column, uint64_t id);
/* true or false; "yes" or "no" */
void listing_flag(struct listing *l, const char *name, const char *column, bool flag);
/* A number, with its format. */
void listing_value(struct listing *l, const char *name, const char *column, const char *format, ...) PRINTF_LIKE(4, 5);

/* Print the table, or the end of the JSON array without a newline. */
void listing_end(struct listing *l);

#endif
