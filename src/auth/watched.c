/* SPDX-License-Identifier: Apache-2.0 */
/* watched.c: see watched.h. */
#include "watched.h"

#include <string.h>

static void range_free(struct watched_range *range)
{
    bytes_free(&range->key);
    bytes_free(&range->range_end);
}

static size_t place_of(const struct watched *w, int64_t id)
{
    size_t low = 0;
    for (size_t high = w->open_count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (w->open[middle].id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct watched_range *watched_find(const struct watched *w, int64_t id)
{
    size_t at = place_of(w, id);
    return at < w->open_count && w->open[at].id == id ? &w->open[at] : NULL;
}

void watched_ask(struct watched *w, struct view key, struct view range_end, enum err refusal)
{
    QUEUE_RESERVE(w->asked, w->asked_first, w->asked_count, w->asked_capacity);
    w->asked[w->asked_first + w->asked_count++] =
        (struct watched_range){.key = bytes_copy(key), .range_end = bytes_copy(range_end), .refusal = refusal};
}

static enum err take_answer(struct watched *w, const struct watch_response *response)
{
    ASSERT(w->asked_count > 0);
    struct watched_range range = w->asked[w->asked_first++];
    w->asked_count--;
    if (response->kind == WATCH_RESPONSE_REFUSED) {
        range_free(&range);
        return range.refusal;
    }
    range.id = response->watch_id;
    size_t at = place_of(w, range.id);
    ARRAY_RESERVE(w->open, w->open_capacity, w->open_count + 1);
    memmove(&w->open[at + 1], &w->open[at], (w->open_count++ - at) * sizeof(range));
    w->open[at] = range;
    return range.refusal;
}

enum err watched_take(struct watched *w, const struct watch_response *response)
{
    if (response->kind == WATCH_RESPONSE_CREATED || response->kind == WATCH_RESPONSE_REFUSED) {
        return take_answer(w, response);
    }
    struct watched_range *range = response->kind != WATCH_RESPONSE_TAKEN ? watched_find(w, response->watch_id) : NULL;
    if (range == NULL) {
        return OK;
    }
    enum err refusal = range->refusal;
    if (response->kind == WATCH_RESPONSE_CANCELED) {
        range_free(range);
        w->open_count--;
        memmove(range, range + 1, (w->open_count - (size_t)(range - w->open)) * sizeof(*range));
    }
    return refusal;
}

void watched_free(struct watched *w)
{
    for (size_t i = 0; i < w->asked_count; i++) {
        range_free(&w->asked[w->asked_first + i]);
    }
    for (size_t i = 0; i < w->open_count; i++) {
        range_free(&w->open[i]);
    }
    mem_free(w->asked);
    mem_free(w->open);
    *w = (struct watched){0};
}
