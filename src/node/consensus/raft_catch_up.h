/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_catch_up.h: makes sure that one snapshot is enough for a member that is far behind, a *laggard*
 * (docs/decisions/0055-catching-up.md).
 *
 * One node is in charge of a laggard: the sender during a snapshot, and otherwise the leader. It measures the progress,
 * and tells all members with its report (raft_checks.h). So every replica keeps the log that the laggard needs, and a
 * new leader can take over.
 *
 * Rules
 *  1. The log stays for a laggard until it has made no progress for PATIENCE_TIMEOUTS.
 *  2. That log has a budget: the size of the store, and half of the disk space that is available for it. If the log
 *     outgrew the store in spite of rule 3, the next attempt may keep more.
 *  3. The leader throttles writes (raft_throttle.h) if the log would outgrow the budget before the snapshot ends, or
 *     the sender's saved pages their share of its disk. It also does if the laggard gets the log barely faster than
 *     it grows.
 *  4. A laggard that is stalled throttles nothing. Nor does a degraded node, unless it has needed a snapshot.
 *  5. A leader starts no snapshot while another node sends one that the leader's log can continue.
 */
#ifndef HOLDFAST_RAFT_CATCH_UP_H
#define HOLDFAST_RAFT_CATCH_UP_H

#include "catch_up.h"

struct raft_actor;
struct snapshot_send;

/* A zeroed struct has no laggards, and does not know the free disk space. */
struct raft_catch_up {
    struct laggard *laggards;
    size_t count, capacity;
    uint64_t look_at_us;
    uint64_t limit; /* bytes a second that clients may write; 0: no limit */
    bool knows_room;
    uint64_t room_bytes; /* as in struct disk_usage */
};

/* Call it at the start of each round. */
void raft_catch_up_flush(struct raft_actor *a, uint64_t now_us);
void raft_catch_up_free(struct raft_catch_up *c);

/* The laggards that this replica knows of, for operators. It may be one of them. Borrowed until the next message. */
size_t raft_catch_up_count(const struct raft_actor *a);
const struct catch_up *raft_catch_up_at(const struct raft_actor *a, size_t i);
bool raft_catch_up_is_laggard(const struct raft_actor *a, uint64_t member);

/* ---- what raft_snapshots.c asks and tells ----------------------------------------------------------- */

/* False: by rule 5, or during the pause after a failure. */
bool raft_catch_up_may_send(const struct raft_actor *a, uint64_t member);
/* This node has requested a snapshot of its table for the member. */
void raft_catch_up_on_request(struct raft_actor *a, uint64_t member);
/* The member says that the transfer in flight is not its first. */
void raft_catch_up_on_retry(struct raft_actor *a, uint64_t member);
/* The transfer is over. CATCH_UP_NO_CAUSE: the member has the snapshot, or no longer wants it. */
void raft_catch_up_on_end(struct raft_actor *a, const struct snapshot_send *send, enum catch_up_cause cause);

/* ---- the end of a report, which nodes before 0.5 ignore ---------------------------------------------- */

void raft_catch_up_encode(const struct raft_actor *a, struct buffer *out);
void raft_catch_up_on_report(struct raft_actor *a, uint64_t from, struct view in);

#endif
