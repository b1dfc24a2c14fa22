/* SPDX-License-Identifier: Apache-2.0 */
/*
 * times.h: the times of revisions (docs/decisions/0160). A *mark* says that the cluster had a revision at a time of
 * day. The leader of group 0 appends one about once a second while revisions are made. So a revision has the time of
 * the first mark that is not below it. The time of the revisions up to the oldest mark is unknown.
 *
 * A mark holds its time as a stamp (stamp.h). From FEATURE_LEVEL_0_4 on, a jump of the clock begins a new *era*, the
 * part of a stamp above its time. Below that level all marks are in era 0, so after a clock was ahead they follow each
 * other by a millisecond until the true time has caught up.
 *
 * Each mark is a system row. struct times has a copy of them in a form that is quick to search.
 *
 * Invariants
 *  1. Revisions and stamps both grow from mark to mark.
 *  2. There are at most TIME_MARKS_MAX marks. Only the oldest ones are removed, so no revision ever gets another time.
 */
#ifndef HOLDFAST_KV_TIMES_H
#define HOLDFAST_KV_TIMES_H

#include "kv.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define TIME_MARKS_MAX 200000 /* two days of writes without a pause */
#else
#define TIME_MARKS_MAX 8
#endif

struct time_mark {
    int64_t revision, stamp;
};

/* Zero-initialised is empty. */
struct times {
    struct time_mark *marks;
    size_t first, count, capacity; /* a queue: items first .. first + count - 1 */
};

/*
 * Applies COMMAND_TIME, which adds a mark. It has no effect unless its revision is after that of the newest mark.
 * Returns OK, or ERR_INVALID if the command is refused.
 */
enum err times_apply(struct kv *kv, const struct command *c);
/*
 * Removes the marks that no revision from compact_revision on needs. They stay if the backup service needs them, or if
 * the clock has jumped recently. One call removes a limited number, and later calls remove the rest.
 */
void times_trim(struct kv *kv);
/* The stamp of the first mark whose revision is greater than this one; 0: there is none. */
int64_t times_after(const struct kv *kv, int64_t revision);
/* Whether marks after this revision may have been removed. */
bool times_may_lack(const struct kv *kv, int64_t revision);
/* Answers QUERY_TIMES. */
void times_read(const struct kv *kv, const struct query *q, struct result *result);
/* Reads the struct from the system rows, which are loaded. ERR_CORRUPT. */
MUST_USE enum err times_load(struct kv *kv);
void times_free(struct kv *kv);

#endif
