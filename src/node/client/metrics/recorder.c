/* SPDX-License-Identifier: Apache-2.0 */
/* recorder.c: see recorder.h. */
#include "recorder.h"

#include "node/client/call/calls.h"
#include "process_metrics.h"

#define REQUESTS_MAX 2 /* in flight: one through all actors, and one that avoids the disk */

struct recorder {
    struct metrics_history *history;
    struct deadline next_interval;
    unsigned in_flight;
};

static void interval_begins(void *self, struct deadline *d)
{
    struct client_actor *a = self;
    struct recorder *r = a->recorder;
    deadlines_set(&a->deadlines, d, metrics_history_next_interval_us(r->history, a->now_us));
    if (a->stopping || r->in_flight == REQUESTS_MAX) {
        return;
    }
    struct node_metrics *m = calls_create_metrics(a, METRICS_FOR_HISTORY);
    if (r->in_flight > 0) {
        node_metrics_avoid_disk(m);
    }
    r->in_flight++;
    node_metrics_skip(&m);
}

void recorder_start(struct client_actor *a)
{
    ASSERT(a->recorder == NULL);
    struct recorder *r = a->recorder = mem_zalloc(sizeof(*r));
    r->history = metrics_history_create(a->now_us);
    r->next_interval.expired = interval_begins;
    deadlines_set(&a->deadlines, &r->next_interval, metrics_history_next_interval_us(r->history, a->now_us));
}

void recorder_free(struct client_actor *a)
{
    if (a->recorder != NULL) {
        deadlines_clear(&a->deadlines, &a->recorder->next_interval);
        metrics_history_free(&a->recorder->history);
        mem_free(a->recorder);
        a->recorder = NULL;
    }
}

void recorder_take_metrics(struct client_actor *a, const struct node_metrics *metrics)
{
    struct recorder *r = a->recorder;
    ASSERT(r->in_flight > 0);
    r->in_flight--;
    /* A request from an earlier interval has outdated parts. The next sample covers its time. */
    if (a->now_us >= metrics_history_next_interval_us(r->history, metrics->now_us)) {
        return;
    }
    struct process_metrics process;
    process_metrics_read_usage(&process);
    metrics_history_add(r->history, metrics, &process, a->now_us);
}

void recorder_report(const struct client_actor *a, uint32_t span_s, struct history_report *out)
{
    metrics_history_report(a->recorder->history, span_s, a->now_us, out);
}
