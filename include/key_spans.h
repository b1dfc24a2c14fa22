/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_spans.h: a set of keys, such as all that a user may write. With it, a group that knows no users can check the
 * keys of a lease.
 *
 * The encoding is a u32 count, then `from` and `to` of each span, each as a u32 size and its bytes. The spans ascend,
 * and do not overlap.
 */
#ifndef HOLDFAST_KEY_SPANS_H
#define HOLDFAST_KEY_SPANS_H

#include "base.h"

struct key_span {
    struct view from, to; /* `to` is not part of it; empty: up to the last key */
};

struct key_spans {
    struct key_span *items;
    size_t count;
};

/* Appends the encoding of the union. It sorts and overwrites the items. */
void key_spans_encode(struct key_span *items, size_t count, struct buffer *out);
/* Views point into the input; free `items` with mem_free. An input that is no encoding has no keys. */
struct key_spans key_spans_decode(struct view in);
/* The span that has the key. NULL: there is none. */
const struct key_span *key_spans_find(const struct key_spans *spans, struct view key);

#endif
