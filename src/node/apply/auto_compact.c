/* SPDX-License-Identifier: Apache-2.0 */
/* auto_compact.c: see auto_compact.h. */
#include "auto_compact.h"

#include <string.h>

#define TICKS            10                        /* within keep_us */
#define TICK_BY_AGE_US   (360 * UINT64_C(1000000)) /* at most */
#define TICK_BY_COUNT_US (300 * UINT64_C(1000000))

void auto_compact_set(struct auto_compact *k, uint64_t keep_s, uint64_t keep_revisions)
{
    ASSERT(keep_s <= UINT64_MAX / 1000000);
    ASSERT(keep_revisions <= INT64_MAX);
    if (k->tick_us != 0 && k->keep_us == keep_s * 1000000 && k->keep_revisions == (int64_t)keep_revisions) {
        return;
    }
    k->keep_us = keep_s * 1000000;
    k->keep_revisions = (int64_t)keep_revisions;
    k->tick_us = keep_s > 0 ? MIN(k->keep_us / TICKS, TICK_BY_AGE_US) : TICK_BY_COUNT_US;
    k->next_us = keep_s > 0 || keep_revisions > 0 ? 0 : UINT64_MAX;
}

void auto_compact_init(struct auto_compact *k, uint64_t keep_s, uint64_t keep_revisions)
{
    *k = (struct auto_compact){0};
    auto_compact_set(k, keep_s, keep_revisions);
}

void auto_compact_free(struct auto_compact *k)
{
    mem_free(k->samples);
    *k = (struct auto_compact){.next_us = UINT64_MAX};
}

int64_t auto_compact_lookback_ms(const struct auto_compact *k, uint64_t now_us)
{
    bool has_old_sample = k->count > 0 && now_us - k->samples[k->first].at_us >= k->keep_us;
    if (now_us < k->next_us || k->keep_us == 0 || has_old_sample) {
        return 0;
    }
    return (int64_t)((k->keep_us - MIN(k->idle_us, k->keep_us)) / 1000) + 1;
}

/* The newest revision that is keep_us old; 0: none is. */
static int64_t by_age(struct auto_compact *k, uint64_t now_us, int64_t revision)
{
    struct auto_compact_sample last = {.revision = -1};
    if (k->count > 0) {
        last = k->samples[k->first + k->count - 1];
    }
    bool is_idle = last.revision == revision;
    /* If writes have just resumed, the lookback was too short. */
    int64_t marked = is_idle || k->idle_us == 0 ? k->marked_revision : 0;
    k->idle_us = is_idle ? k->idle_us + now_us - last.at_us : 0;
    QUEUE_RESERVE(k->samples, k->first, k->count, k->capacity);
    k->samples[k->first + k->count++] = (struct auto_compact_sample){.at_us = now_us, .revision = revision};
    while (k->count > 1 && now_us - k->samples[k->first + 1].at_us >= k->keep_us) {
        k->first++;
        k->count--;
    }
    const struct auto_compact_sample *oldest = &k->samples[k->first];
    return now_us - oldest->at_us >= k->keep_us ? oldest->revision : marked;
}

/* The newest revision that may be compacted now, if the rules want `wanted`. */
static int64_t allowed(struct auto_compact *k, uint64_t now_us, int64_t wanted, int64_t compact_revision)
{
    /* A hold on a revision that is compacted already has no effect. */
    bool holds = k->hold_revision != 0 && k->hold_revision >= compact_revision;
    if (!holds || wanted <= k->hold_revision) {
        k->held.revision = 0;
        return wanted;
    }
    if (k->held.revision <= k->hold_revision) {
        k->held = (struct auto_compact_sample){.at_us = now_us, .revision = wanted};
    }
    return now_us + k->tick_us - k->held.at_us > AUTO_COMPACT_HOLD_US ? wanted : k->hold_revision;
}

int64_t auto_compact_step(struct auto_compact *k, uint64_t now_us, int64_t revision, int64_t compact_revision,
                          bool leads)
{
    if (now_us < k->next_us) {
        return 0;
    }
    k->next_us = now_us + k->tick_us;
    int64_t target = k->keep_us > 0 ? by_age(k, now_us, revision) : 0;
    if (k->keep_revisions > 0) {
        target = MAX(target, revision - k->keep_revisions);
    }
    target = allowed(k, now_us, target, compact_revision);
    return leads && target > compact_revision ? target : 0;
}
