/* SPDX-License-Identifier: Apache-2.0 */
/* recent_count.h: counts the events of the last span_us. An event is forgotten up to an eighth of the span too
 * early. */
#ifndef HOLDFAST_RECENT_COUNT_H
#define HOLDFAST_RECENT_COUNT_H

#include "base.h"

#define RECENT_PARTS 8

/* Zero-initialised is empty. All calls must name the same span, and times of a steady clock. */
struct recent_count {
    struct recent_part {
        uint64_t number, count;
    } parts[RECENT_PARTS];
};

static inline void recent_count_add(struct recent_count *c, uint64_t span_us, uint64_t now_us)
{
    uint64_t number = now_us / (span_us / RECENT_PARTS);
    struct recent_part *part = &c->parts[number % RECENT_PARTS];
    *part = (struct recent_part){.number = number, .count = part->number == number ? part->count + 1 : 1};
}

static inline uint64_t recent_count_sum(const struct recent_count *c, uint64_t span_us, uint64_t now_us)
{
    uint64_t number = now_us / (span_us / RECENT_PARTS), sum = 0;
    for (size_t i = 0; i < RECENT_PARTS; i++) {
        sum += c->parts[i].number + RECENT_PARTS > number ? c->parts[i].count : 0;
    }
    return sum;
}

#endif
