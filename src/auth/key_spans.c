/* SPDX-License-Identifier: Apache-2.0 */
/* key_spans.c: see key_spans.h. */
#include "key_spans.h"

#include <stdlib.h>

static int compare_spans(const void *a, const void *b)
{
    return view_compare(((const struct key_span *)a)->from, ((const struct key_span *)b)->from);
}

static bool ends_before(const struct key_span *span, struct view key)
{
    return span->to.size > 0 && view_compare(span->to, key) < 0;
}

void key_spans_encode(struct key_span *items, size_t count, struct buffer *out)
{
    size_t kept = 0;
    if (count > 1) {
        qsort(items, count, sizeof(*items), compare_spans);
    }
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || ends_before(&items[kept - 1], items[i].from)) {
            items[kept++] = items[i];
        } else if (items[i].to.size == 0 || ends_before(&items[kept - 1], items[i].to)) {
            items[kept - 1].to = items[i].to;
        }
    }
    buffer_u32(out, (uint32_t)kept);
    for (size_t i = 0; i < kept; i++) {
        buffer_view(out, items[i].from);
        buffer_view(out, items[i].to);
    }
}

struct key_spans key_spans_decode(struct view in)
{
    struct reader r = {.data = in.data, .size = in.size};
    size_t count = reader_u32(&r);
    if (count == 0 || count > r.size / (2 * sizeof(uint32_t))) {
        return (struct key_spans){0};
    }
    struct key_span *items = mem_alloc(count * sizeof(*items));
    for (size_t i = 0; i < count; i++) {
        items[i].from = reader_view(&r);
        items[i].to = reader_view(&r);
    }
    return (struct key_spans){.items = items, .count = r.failed || r.size > 0 ? 0 : count};
}

const struct key_span *key_spans_find(const struct key_spans *spans, struct view key)
{
    size_t low = 0;
    size_t high = spans->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (view_compare(spans->items[middle].from, key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    const struct key_span *span = low > 0 ? &spans->items[low - 1] : NULL;
    return span != NULL && (span->to.size == 0 || view_compare(key, span->to) < 0) ? span : NULL;
}
