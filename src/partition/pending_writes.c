/* SPDX-License-Identifier: Apache-2.0 */
/* pending_writes.c: see pending_writes.h. */
#include "pending_writes.h"

#include <string.h>

void pending_writes_free(struct pending_writes *w)
{
    mem_free(w->items);
    *w = (struct pending_writes){0};
}

void pending_writes_add(struct pending_writes *w, struct log_point before)
{
    if (w->count > 0) {
        const struct log_point *last = &w->items[w->first + w->count - 1];
        ASSERT(last->index < before.index && last->revision <= before.revision);
    }
    QUEUE_RESERVE(w->items, w->first, w->count, w->capacity);
    w->items[w->first + w->count++] = before;
}

void pending_writes_committed(struct pending_writes *w, uint64_t index)
{
    while (w->count > 0 && w->items[w->first].index < index) {
        w->first++;
        w->count--;
    }
}

struct log_point pending_writes_read_point(const struct pending_writes *w, struct log_point least,
                                           struct log_point present)
{
    for (size_t i = w->first; i < w->first + w->count; i++) {
        const struct log_point point = w->items[i];
        ASSERT(point.index < present.index && point.revision <= present.revision);
        if (point.index >= least.index && point.revision >= least.revision) {
            return point;
        }
    }
    return present;
}
