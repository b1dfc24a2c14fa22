/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stage_times.h: how long a write takes at each stage on this node. The metric holdfast_write_seconds shows that writes
 * are slow; these times show whether the disk, the quorum or applying is.
 *
 * After each batch of the raft actor, stage_times_note compares the indexes in raft_status with the last ones. An index
 * that has risen is the event, so no other part has to report anything. One sample stands for all entries of a batch.
 * Entries that were in the log when the node started are not measured.
 *
 * Invariants
 *  1. applied <= committed <= end and durable <= end: these count the marks that have reached each stage. A
 *     *mark* holds the times of one batch of entries.
 *  2. Marks are in the order of their indexes. At most STAGE_MARKS_MAX wait; further entries are not measured.
 */
#ifndef HOLDFAST_STAGE_TIMES_H
#define HOLDFAST_STAGE_TIMES_H

#include "histogram.h"
#include "raft.h"

#define STAGE_MARKS_MAX 256

struct stage_mark {
    uint64_t index, appended_us, durable_us, committed_us, applied_us;
};

/* Ready when zero-initialised. */
struct stage_times {
    struct stage_mark marks[STAGE_MARKS_MAX]; /* mark n at n % STAGE_MARKS_MAX */
    uint64_t applied, durable, committed, end;
    uint64_t last_index; /* at the last call */
    bool started;
    struct histogram disk_us;   /* from the log in memory to this node's disk */
    struct histogram commit_us; /* from the log in memory until this node knows that the entry is committed */
    struct histogram apply_us;  /* from there until it is applied on this node */
};

void stage_times_note(struct stage_times *times, const struct raft_status *status, uint64_t now_us);

struct stage_durations {
    bool known;
    uint64_t disk_us, commit_us, apply_us;
};

/* The longest time of each stage among the entries that were appended since then. A stage that is not over counts until
 * now. */
struct stage_durations stage_times_longest(const struct stage_times *times, uint64_t since_us, uint64_t now_us);

#endif
