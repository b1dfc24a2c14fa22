/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pending_writes.h: the writes that the leader of a group has appended, and that a read need not wait for yet.
 *
 * A read at the present revision must include all writes of its group, so it would wait for the disks to commit them.
 * But a read only has to include what a client may have seen before the read began. So it can leave a write out, and
 * use the revision before it, if both of these hold:
 *  1. No member had committed the write when the read began. The leader knows that only if it had no successor
 *     then, because a successor commits the writes that it inherits without asking the sequencer. So the leader needs
 *     a quorum of its own group to confirm it, unless it appended the write after the read had arrived.
 *  2. No other group has been told its revision or a later one. Otherwise a client may know a greater revision than the
 *     read would have.
 */
#ifndef HOLDFAST_PENDING_WRITES_H
#define HOLDFAST_PENDING_WRITES_H

#include "base.h"

/* A place in the log of a group. The entries up to `index` have all writes of the group up to `revision`. */
struct log_point {
    uint64_t index;
    int64_t revision;
};

/* Zero-initialise it. Invariant: indexes rise, and revisions do not fall. */
struct pending_writes {
    struct log_point *items; /* the point just before each block of writes */
    size_t first, count, capacity;
};

/* Also for a leader that is replaced. The struct can be used again. */
void pending_writes_free(struct pending_writes *w);
/* A block of writes was appended after this point. */
void pending_writes_add(struct pending_writes *w, struct log_point before);
/* The log is committed up to this index. */
void pending_writes_committed(struct pending_writes *w, uint64_t index);
/* The earliest point for a read that has at least the index and the revision of `least`, which are those of conditions
 * 1 and 2. present: the end of the log, and the sequencer's present revision. */
struct log_point pending_writes_read_point(const struct pending_writes *w, struct log_point least,
                                           struct log_point present);

#endif
