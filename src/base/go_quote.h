/* SPDX-License-Identifier: Apache-2.0 */
/*
 * go_quote.h: writes bytes as a string literal of the Go language. etcdctl passes keys and values to a watch's
 * COMMAND in this form, so scripts for etcdctl expect it. Log lines and tables use it for keys and names.
 */
#ifndef HOLDFAST_GO_QUOTE_H
#define HOLDFAST_GO_QUOTE_H

#include "base.h"

/*
 * Append `bytes` in double quotes: printable UTF-8 unchanged, control characters and invalid UTF-8 as escapes.
 * Go also escapes some rare characters that it considers unprintable. Of those, this function escapes only U+0080 to
 * U+00A0, U+00AD, and marks that change the layout, such as U+202E.
 */
void go_quote(struct view bytes, struct buffer *out);
/* Whether a terminal cannot show the bytes in one line: they have control characters or layout marks, or are no
 * UTF-8. */
bool go_quote_is_needed(struct view bytes);
/* As go_quote, if that is needed. Other text is appended unchanged. */
void go_quote_if_needed(struct view bytes, struct buffer *out);

#endif
