/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read_rest.h: how far a range in parts has come, so that it can go on when its rows have left the replica that was read.
 * Keys take their history along. So the rest is another range at the same revision, wherever the keys are now.
 *
 * A range in the order of keys begins again with the last key that was handed out. Any other one begins with its first pair.
 * The pairs that come a second time are removed.
 */
#ifndef HOLDFAST_SPAN_READ_REST_H
#define HOLDFAST_SPAN_READ_REST_H

#include "kv.h"

struct read_rest;

/* All arguments are borrowed. Call read_rest_take for the first part, too. */
struct read_rest *read_rest_create(const struct query *query, const struct kv_parts *parts, const struct result *first);
void read_rest_free(struct read_rest **rest);
/* Whether a read with this error may succeed at another group or replica. */
bool read_rest_is_elsewhere(enum err error);
/* The range whose parts come from now on. Free it with mem_free. */
struct query *read_rest_query(struct read_rest *rest, struct kv_parts *parts);
/* Makes `part` the next part of the first range; it may become empty. ERR_LEADER_CHANGED: it does not fit to the earlier
 * parts, because they were read without a leader, and so not at one revision. */
MUST_USE enum err read_rest_take(struct read_rest *rest, struct result *part);

#endif
