/* SPDX-License-Identifier: Apache-2.0 */
/*
 * metrics_history.h: the last 24 hours of a node's main metrics, for the console's graphs. It is a plain data
 * structure; src/node/client/metrics/recorder.h feeds it.
 *
 * Time since the node's start is divided into *intervals* of five seconds. A *sample* has what changed between two
 * readings of the metrics, and belongs to the interval of the later reading. A *point* summarizes one or more
 * consecutive intervals, so that a report has a bounded size for any span. All times are those of the steady clock, so
 * a jump of the wall clock does not disturb the history.
 */
#ifndef HOLDFAST_API_METRICS_HISTORY_H
#define HOLDFAST_API_METRICS_HISTORY_H

#include "metrics.h"

#define HISTORY_INTERVAL_US UINT64_C(5000000)
#define HISTORY_SPAN_S      86400
#define HISTORY_POINTS_MAX  360
#define HISTORY_BYTES_MAX   1800000 /* all memory of one history */

/* HistoryPoint in holdfast.proto describes them. A duration is 0 if there was nothing to time. */
enum history_figure {
    /* A point has the sum of its samples. */
    HISTORY_MEASURED_MS,
    HISTORY_READS,
    HISTORY_WRITES,
    HISTORY_ERRORS,
    HISTORY_CPU_US,
    HISTORY_ELECTIONS,
    /* A point has the maximum, so that a short incident stays visible in a long span. */
    HISTORY_FIRST_PEAK,
    HISTORY_READ_P50_US = HISTORY_FIRST_PEAK,
    HISTORY_READ_P99_US,
    HISTORY_WRITE_P50_US,
    HISTORY_WRITE_P99_US,
    HISTORY_FSYNC_P99_US,
    HISTORY_STAGE_DISK_US,
    HISTORY_STAGE_COMMIT_US,
    HISTORY_STAGE_APPLY_US,
    HISTORY_MEMORY_KIB,
    HISTORY_STORE_KIB,
    HISTORY_BACKLOG_REVISIONS,
    HISTORY_FIGURES
};

struct history_point {
    uint32_t age_steps; /* 0: the newest step */
    uint64_t figures[HISTORY_FIGURES];
    uint64_t leader_id;   /* the winner of the step's last election in group 0; 0: there was none */
    uint64_t degraded_id; /* this node if it was degraded, or else another degraded member; 0: none */
    enum sickness_kind degraded_kind;
};

/* Steps without a sample have no point. */
struct history_report {
    uint32_t step_s, step_count;
    size_t count;
    struct history_point points[HISTORY_POINTS_MAX]; /* the oldest first */
};

struct metrics_history;

/* started_us: when the node's counters were zero. */
struct metrics_history *metrics_history_create(uint64_t started_us);
void metrics_history_free(struct metrics_history **history);

/* The start of the interval after the one that contains now_us. */
uint64_t metrics_history_next_interval_us(const struct metrics_history *history, uint64_t now_us);

/* Add a sample with the changes since the previous reading. Both metrics are borrowed, and were read at now_us. There
 * may be only one reading per interval. The log actor's part may be missing (node_metrics_avoid_disk). */
void metrics_history_add(struct metrics_history *history, const struct node_metrics *metrics,
                         const struct process_metrics *process, uint64_t now_us);

/* Summarize the last span_s seconds, from 1 to HISTORY_SPAN_S. The steps depend only on span_s, so the points of
 * several nodes can be compared by their age. */
void metrics_history_report(const struct metrics_history *history, uint32_t span_s, uint64_t now_us,
                            struct history_report *out);

#endif
