/* SPDX-License-Identifier: Apache-2.0 */
/* metrics_history.c: see metrics_history.h. */
#include "metrics_history.h"

#include "method.h"
#include "net/grpc.h"

#include <string.h>

#define INTERVAL_S (HISTORY_INTERVAL_US / 1000000)
#define INTERVALS  (HISTORY_SPAN_S / INTERVAL_S)

/* An interval without a reading is all zero. */
struct sample {
    uint64_t leader_id, degraded_id;
    uint32_t figures[HISTORY_FIGURES]; /* they saturate */
    uint8_t degraded_kind;
};

struct requests {
    uint64_t count, errors;
    struct histogram latency_us;
};

/* The counters that a sample is made from. */
struct reading {
    uint64_t at_us, cpu_us;
    struct requests reads, writes;
    struct histogram fsync_us, stage_disk_us, stage_commit_us, stage_apply_us;
};

/* The latest term of a group in which this node knew a leader. */
struct led_term {
    uint32_t group;
    uint64_t term; /* 0: none yet */
};

/*
 * Invariants, which metrics_history_check asserts
 *  1. The latest reading belongs to the last interval that was written.
 *  2. Of the intervals below `written`, the last INTERVALS are in `samples`, each at its number modulo INTERVALS. The
 *     rest of the array is uninitialized, so that it takes no memory until it is needed.
 */
struct metrics_history {
    uint64_t started_us;
    uint64_t written;
    struct reading latest;
    size_t term_count;
    struct led_term terms[METRICS_GROUPS_MAX];
    struct sample *samples;
};

_Static_assert(sizeof(struct metrics_history) + INTERVALS * sizeof(struct sample) <= HISTORY_BYTES_MAX,
               "the history stays within its limit");

static uint64_t interval_of(const struct metrics_history *h, uint64_t now_us)
{
    ASSERT(now_us >= h->started_us);
    return (now_us - h->started_us) / HISTORY_INTERVAL_US;
}

static void metrics_history_check(const struct metrics_history *h)
{
    ASSERT(h->written == 0 || interval_of(h, h->latest.at_us) == h->written - 1);
    ASSERT(h->term_count <= METRICS_GROUPS_MAX);
}

struct metrics_history *metrics_history_create(uint64_t started_us)
{
    struct metrics_history *h = mem_zalloc(sizeof(*h));
    h->started_us = started_us;
    h->latest.at_us = started_us;
    h->samples = mem_alloc(INTERVALS * sizeof(*h->samples));
    return h;
}

void metrics_history_free(struct metrics_history **history)
{
    if (*history != NULL) {
        mem_free((*history)->samples);
        mem_free(*history);
        *history = NULL;
    }
}

uint64_t metrics_history_next_interval_us(const struct metrics_history *history, uint64_t now_us)
{
    return history->started_us + (interval_of(history, now_us) + 1) * HISTORY_INTERVAL_US;
}

/* ---- readings --------------------------------------------------------------------------------------- */

static void add_method(struct requests *sum, const struct metrics_clients *clients, enum method_kind method)
{
    for (size_t code = 0; code < METRICS_CODES; code++) {
        sum->count += clients->handled[method][code];
        sum->errors += code != GRPC_OK ? clients->handled[method][code] : 0;
    }
    histogram_merge(&sum->latency_us, &clients->handling_us[method]);
}

static bool has_log_part(const struct node_metrics *metrics)
{
    return metrics->log_db.file_bytes != 0;
}

/* A counter that is unknown now keeps its previous value. */
static struct reading reading_of(const struct node_metrics *metrics, const struct process_metrics *process,
                                 const struct reading *previous, uint64_t now_us)
{
    struct reading r = {
        .at_us = now_us,
        .cpu_us = process->cpu_s >= 0 ? (uint64_t)(process->cpu_s * 1e6) : previous->cpu_us,
        .fsync_us = has_log_part(metrics) ? metrics->log_commit_us : previous->fsync_us,
        .stage_disk_us = metrics->write_disk_us,
        .stage_commit_us = metrics->write_commit_us,
        .stage_apply_us = metrics->write_apply_us,
    };
    add_method(&r.reads, &metrics->clients, METHOD_RANGE);
    add_method(&r.reads, &metrics->clients, METHOD_RANGE_STREAM);
    add_method(&r.writes, &metrics->clients, METHOD_PUT);
    add_method(&r.writes, &metrics->clients, METHOD_DELETE_RANGE);
    add_method(&r.writes, &metrics->clients, METHOD_TXN);
    add_method(&r.writes, &metrics->clients, METHOD_ADD);
    return r;
}

/* ---- figures from two readings ---------------------------------------------------------------------- */

/* A sum over all groups falls when a replica leaves the node. */
static uint64_t growth(uint64_t before, uint64_t now)
{
    return now > before ? now - before : 0;
}

static uint64_t mean_us(const struct histogram *before, const struct histogram *now)
{
    uint64_t count = growth(before->count, now->count);
    return count > 0 ? growth(before->sum, now->sum) / count : 0;
}

/* Estimates a percentile of the new values by linear interpolation within its bucket, as Prometheus does. Beyond the
 * last bucket, it returns that bucket's bound, or the mean if that is higher. */
static uint64_t percentile_us(const struct histogram *before, const struct histogram *now, unsigned percent)
{
    uint64_t count = growth(before->count, now->count);
    if (count == 0) {
        return 0;
    }
    double rank = (double)count * percent / 100;
    uint64_t lower_us = 0;
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        uint64_t upper_us = histogram_bound(i, HISTOGRAM_TIMES);
        double in_bucket = (double)growth(before->buckets[i], now->buckets[i]);
        if (rank <= in_bucket) {
            uint64_t estimate_us = lower_us + (uint64_t)((double)(upper_us - lower_us) * rank / in_bucket);
            /* No value exceeds the sum, which makes the p99 of a single request exact. */
            return MAX(MIN(estimate_us, growth(before->sum, now->sum)), UINT64_C(1));
        }
        rank -= in_bucket;
        lower_us = upper_us;
    }
    return MAX(lower_us, mean_us(before, now));
}

static uint64_t store_bytes(const struct node_metrics *metrics)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < metrics->group_count; i++) {
        bytes += metrics->groups[i].used_bytes;
    }
    return bytes;
}

static void measure(const struct reading *before, const struct reading *now, const struct node_metrics *metrics,
                    const struct process_metrics *process, struct sample *out)
{
    const uint64_t figures[HISTORY_FIGURES] = {
        [HISTORY_MEASURED_MS] = MAX((now->at_us - before->at_us) / 1000, UINT64_C(1)),
        [HISTORY_READS] = growth(before->reads.count, now->reads.count),
        [HISTORY_WRITES] = growth(before->writes.count, now->writes.count),
        [HISTORY_ERRORS] = growth(before->reads.errors + before->writes.errors, now->reads.errors + now->writes.errors),
        [HISTORY_CPU_US] = growth(before->cpu_us, now->cpu_us),
        [HISTORY_READ_P50_US] = percentile_us(&before->reads.latency_us, &now->reads.latency_us, 50),
        [HISTORY_READ_P99_US] = percentile_us(&before->reads.latency_us, &now->reads.latency_us, 99),
        [HISTORY_WRITE_P50_US] = percentile_us(&before->writes.latency_us, &now->writes.latency_us, 50),
        [HISTORY_WRITE_P99_US] = percentile_us(&before->writes.latency_us, &now->writes.latency_us, 99),
        /* An fsync that hangs is in no histogram yet, but raft knows how long it has taken so far. */
        [HISTORY_FSYNC_P99_US] = has_log_part(metrics) ? percentile_us(&before->fsync_us, &now->fsync_us, 99)
                                                       : metrics->sickness.disk_write_us,
        [HISTORY_STAGE_DISK_US] = mean_us(&before->stage_disk_us, &now->stage_disk_us),
        [HISTORY_STAGE_COMMIT_US] = mean_us(&before->stage_commit_us, &now->stage_commit_us),
        [HISTORY_STAGE_APPLY_US] = mean_us(&before->stage_apply_us, &now->stage_apply_us),
        [HISTORY_MEMORY_KIB] = (uint64_t)MAX(process->resident_bytes, 0) / 1024,
        [HISTORY_STORE_KIB] = store_bytes(metrics) / 1024,
        [HISTORY_BACKLOG_REVISIONS] = (uint64_t)MAX(metrics->compaction_backlog, 0),
    };
    for (size_t i = 0; i < HISTORY_FIGURES; i++) {
        out->figures[i] = (uint32_t)MIN(figures[i], (uint64_t)UINT32_MAX);
    }
}

/* ---- elections and degraded members ----------------------------------------------------------------- */

static uint64_t led_term_of(const struct metrics_history *h, uint32_t group)
{
    for (size_t i = 0; i < h->term_count; i++) {
        if (h->terms[i].group == group) {
            return h->terms[i].term;
        }
    }
    return 0;
}

/* An election is a leader in a later term than the previous leader's. The first leader that a replica hears of does not
 * count, because it may have been elected long before this node started. */
static void note_elections(struct metrics_history *h, const struct node_metrics *metrics, struct sample *out)
{
    struct led_term terms[METRICS_GROUPS_MAX] = {0};
    for (size_t i = 0; i < metrics->group_count; i++) {
        const struct metrics_group *g = &metrics->groups[i];
        uint64_t before = led_term_of(h, g->group);
        terms[i] = (struct led_term){.group = g->group, .term = g->has_leader ? g->term : before};
        if (before != 0 && terms[i].term > before) {
            out->figures[HISTORY_ELECTIONS]++;
            out->leader_id = g->group == 0 ? metrics->raft.leader : out->leader_id;
        }
    }
    h->term_count = metrics->group_count;
    memcpy(h->terms, terms, sizeof(terms));
}

/* Each node records itself first, so together the nodes cover all degraded members. A healthy node records another one,
 * because a degraded node is likely to be restarted, and then loses its own history. */
static void note_degraded(const struct node_metrics *metrics, struct sample *out)
{
    const struct sickness_report *report = &metrics->sickness;
    if (report->aside_count == 0) {
        return;
    }
    const struct member_aside *own = sickness_report_find(report, metrics->raft.id);
    const struct member_aside *chosen = own != NULL ? own : &report->aside[0];
    out->degraded_id = chosen->id;
    out->degraded_kind = (uint8_t)chosen->sickness.kind;
}

void metrics_history_add(struct metrics_history *history, const struct node_metrics *metrics,
                         const struct process_metrics *process, uint64_t now_us)
{
    uint64_t interval = interval_of(history, now_us);
    ASSERT(interval >= history->written);
    uint64_t first = MAX(history->written, growth(INTERVALS, interval + 1));
    for (uint64_t i = first; i <= interval; i++) {
        history->samples[i % INTERVALS] = (struct sample){0};
    }
    struct sample *sample = &history->samples[interval % INTERVALS];
    const struct reading reading = reading_of(metrics, process, &history->latest, now_us);
    measure(&history->latest, &reading, metrics, process, sample);
    note_elections(history, metrics, sample);
    note_degraded(metrics, sample);
    history->latest = reading;
    history->written = interval + 1;
    metrics_history_check(history);
}

/* ---- reports ---------------------------------------------------------------------------------------- */

static void summarize(struct history_point *point, const struct sample *sample)
{
    for (size_t i = 0; i < HISTORY_FIGURES; i++) {
        uint64_t value = sample->figures[i];
        point->figures[i] = i < HISTORY_FIRST_PEAK ? point->figures[i] + value : MAX(point->figures[i], value);
    }
    if (sample->leader_id != 0) {
        point->leader_id = sample->leader_id;
    }
    if (sample->degraded_id != 0) {
        point->degraded_id = sample->degraded_id;
        point->degraded_kind = (enum sickness_kind)sample->degraded_kind;
    }
}

static uint64_t divide_up(uint64_t value, uint64_t divisor)
{
    return (value + divisor - 1) / divisor;
}

void metrics_history_report(const struct metrics_history *history, uint32_t span_s, uint64_t now_us,
                            struct history_report *out)
{
    ASSERT(span_s >= 1 && span_s <= HISTORY_SPAN_S);
    metrics_history_check(history);
    uint64_t intervals = divide_up(span_s, INTERVAL_S);
    uint64_t per_step = divide_up(intervals, HISTORY_POINTS_MAX);
    out->step_s = (uint32_t)(per_step * INTERVAL_S);
    out->step_count = (uint32_t)divide_up(intervals, per_step);
    out->count = 0;
    ASSERT(out->step_count <= HISTORY_POINTS_MAX);

    /* The current interval counts only once it has its sample. */
    uint64_t end = MAX(history->written, interval_of(history, now_us));
    uint64_t oldest = growth(INTERVALS, history->written);
    for (uint32_t age = out->step_count; age-- > 0;) {
        uint64_t from = MAX(growth((age + 1) * per_step, end), oldest);
        uint64_t to = MIN(growth(age * per_step, end), history->written);
        struct history_point point = {.age_steps = age};
        for (uint64_t i = from; i < to; i++) {
            summarize(&point, &history->samples[i % INTERVALS]);
        }
        if (point.figures[HISTORY_MEASURED_MS] != 0) {
            out->points[out->count++] = point;
        }
    }
}
