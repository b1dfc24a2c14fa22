/* SPDX-License-Identifier: Apache-2.0 */
/* read_points.c: see read_points.h. */
#include "read_points.h"

#include <string.h>

#define COUNTER_BITS 32 /* of a batch's number; the upper bits are random */

void read_points_init(struct read_points *r, uint64_t seed)
{
    memset(r, 0, sizeof(*r));
    r->open = (random_next(&seed) | 1) << COUNTER_BITS;
}

uint64_t read_points_join(struct read_points *r)
{
    r->has_reads = true;
    return r->open;
}

void read_points_leader(struct read_points *r, uint64_t term)
{
    if (term == r->term) {
        return;
    }
    r->term = term;
    for (size_t i = 0; i < r->count; i++) {
        r->items[i].answered = false;
        r->items[i].asked_us = 0;
    }
}

static void close_batch(struct read_points *r, uint64_t now_us)
{
    r->items[r->count++] = (struct read_point){.number = r->open, .closed_us = now_us};
    r->open++;
    r->has_reads = false;
}

bool read_points_ask(struct read_points *r, uint64_t now_us, uint64_t retry_us, uint64_t *number)
{
    if (r->has_reads && r->count < READ_POINTS_MAX) {
        close_batch(r, now_us);
    }
    for (size_t i = 0; i < r->count; i++) {
        struct read_point *batch = &r->items[i];
        if (!batch->answered && (batch->asked_us == 0 || now_us >= batch->asked_us + retry_us)) {
            batch->asked_us = now_us;
            *number = batch->number;
            return true;
        }
    }
    return false;
}

bool read_points_waits(const struct read_points *r)
{
    for (size_t i = 0; i < r->count; i++) {
        if (!r->items[i].answered) {
            return true;
        }
    }
    return false;
}

bool read_points_answer(struct read_points *r, uint64_t term, uint64_t number, uint64_t index, int64_t revision)
{
    for (size_t i = 0; i < r->count && term == r->term; i++) {
        struct read_point *batch = &r->items[i];
        if (batch->number == number && !batch->answered) {
            batch->answered = true;
            batch->index = index;
            batch->revision = revision;
            return true;
        }
    }
    return false;
}

bool read_points_take(struct read_points *r, uint64_t commit_index, struct read_point *out)
{
    for (size_t i = 0; i < r->count; i++) {
        if (r->items[i].answered && r->items[i].index <= commit_index) {
            *out = r->items[i];
            r->count--;
            memmove(&r->items[i], &r->items[i + 1], (r->count - i) * sizeof(r->items[0]));
            return true;
        }
    }
    return false;
}
