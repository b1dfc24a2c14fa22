/* SPDX-License-Identifier: Apache-2.0 */
/* sql_output.h: prints the answer of an SQL statement. It holds one cell in memory. Only the table cuts long cells
 * off. */
#ifndef HOLDFAST_CLI_SQL_OUTPUT_H
#define HOLDFAST_CLI_SQL_OUTPUT_H

#include "inspect.h"

#define SQL_FORMATS "table|json|csv"
enum sql_format { SQL_TABLE, SQL_JSON, SQL_CSV };

/*
 * Prints the answer of the last inspect_run. raw: CSV has text as it is, even if a spreadsheet would run it as a
 * formula. ERR_IO: the output is not complete.
 */
MUST_USE enum err sql_output_print(struct inspect *s, enum sql_format format, bool raw);

#endif
