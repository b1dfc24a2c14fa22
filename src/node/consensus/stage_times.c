/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stage_times.c: see stage_times.h.
 */
#include "stage_times.h"

static struct stage_mark *mark_at(struct stage_times *times, uint64_t number)
{
    return &times->marks[number % STAGE_MARKS_MAX];
}

/* Note entries that were appended since the last call, or truncated by another leader. */
static void note_log(struct stage_times *times, uint64_t last_index, uint64_t now_us)
{
    while (times->end > times->committed && mark_at(times, times->end - 1)->index > last_index) {
        times->end--;
        times->durable = MIN(times->durable, times->end);
    }
    if (last_index > times->last_index && times->end - MIN(times->applied, times->durable) < STAGE_MARKS_MAX) {
        *mark_at(times, times->end++) = (struct stage_mark){.index = last_index, .appended_us = now_us};
    }
    times->last_index = last_index;
}

void stage_times_note(struct stage_times *times, const struct raft_status *status, uint64_t now_us)
{
    if (!times->started) {
        times->started = true;
        times->last_index = status->last_log_index;
        return;
    }
    note_log(times, status->last_log_index, now_us);
    for (; times->durable < times->end; times->durable++) {
        struct stage_mark *mark = mark_at(times, times->durable);
        if (mark->index > status->durable_index) {
            break;
        }
        mark->durable_us = now_us;
        histogram_add(&times->disk_us, now_us - mark->appended_us, HISTOGRAM_TIMES);
    }
    for (; times->committed < times->end; times->committed++) {
        struct stage_mark *mark = mark_at(times, times->committed);
        if (mark->index > status->commit_index) {
            break;
        }
        mark->committed_us = now_us;
        histogram_add(&times->commit_us, now_us - mark->appended_us, HISTOGRAM_TIMES);
    }
    for (; times->applied < times->committed; times->applied++) {
        struct stage_mark *mark = mark_at(times, times->applied);
        if (mark->index > status->last_applied) {
            break;
        }
        mark->applied_us = now_us;
        histogram_add(&times->apply_us, now_us - mark->committed_us, HISTOGRAM_TIMES);
    }
    ASSERT(times->applied <= times->committed && times->committed <= times->end);
    ASSERT(times->durable <= times->end);
}

struct stage_durations stage_times_longest(const struct stage_times *times, uint64_t since_us, uint64_t now_us)
{
    struct stage_durations out = {0};
    for (uint64_t n = times->end - MIN(times->end, STAGE_MARKS_MAX); n < times->end; n++) {
        const struct stage_mark *mark = &times->marks[n % STAGE_MARKS_MAX];
        /* A mark that was truncated later has overwritten this older one. */
        bool was_truncated = n < times->applied && mark->applied_us == 0;
        if (mark->appended_us < since_us || was_truncated) {
            continue;
        }
        uint64_t durable_us = n < times->durable ? mark->durable_us : now_us;
        uint64_t committed_us = n < times->committed ? mark->committed_us : now_us;
        uint64_t applied_us = n < times->applied ? mark->applied_us : now_us;
        out.known = true;
        out.disk_us = MAX(out.disk_us, durable_us - mark->appended_us);
        out.commit_us = MAX(out.commit_us, committed_us - mark->appended_us);
        out.apply_us = MAX(out.apply_us, applied_us - committed_us);
    }
    return out;
}
