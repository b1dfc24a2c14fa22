/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read_cursor.h: how far a range in parts has come, so that it can go on when its rows have left the replica that was
 * read. Keys take their history along. So the rest is another range at the same revision, wherever the keys are now.
 *
 * A range in the order of keys begins again with the last key that was handed out. Any other one begins with its first
 * pair. The pairs that come a second time are removed.
 */
#ifndef HOLDFAST_NODE_READ_CURSOR_H
#define HOLDFAST_NODE_READ_CURSOR_H

#include "kv.h"

struct read_cursor;

/* All arguments are borrowed. Call read_cursor_take for the first part, too. */
struct read_cursor *read_cursor_create(const struct query *query, const struct kv_parts *parts,
                                       const struct result *first);
void read_cursor_free(struct read_cursor **cursor);
/* Whether a read with this error may succeed at another group or replica. */
bool read_cursor_is_elsewhere(enum err error);
/* The range whose parts come from now on. Free it with mem_free. */
struct query *read_cursor_query(struct read_cursor *cursor, struct kv_parts *parts);
/* Makes `part` the next part of the first range; it may become empty. ERR_LEADER_CHANGED: it does not fit to the
 * earlier parts, because they were read without a leader, and so not at one revision. */
MUST_USE enum err read_cursor_take(struct read_cursor *cursor, struct result *part);

#endif
