/* SPDX-License-Identifier: Apache-2.0 */
/*
 * compaction_grace.h: a replica of a partition keeps compacted history for a few seconds. Only watchers that already
 * exist may use it. Reads and new watchers are refused at once. It is needed in this case:
 *
 *  1. Node A has no replica. Its watcher is served by node B, and has had no event for long.
 *  2. A client compacts. B dies before A has learned that the watcher has missed nothing.
 *  3. A begins the watcher again at node C, after its last known revision. C still has the rows, so the watcher goes
 *     on.
 *
 * The watch actor reads kv.db on its own thread. So rows may go only when it has heard that they are no longer kept.
 */
#ifndef HOLDFAST_NODE_COMPACTION_GRACE_H
#define HOLDFAST_NODE_COMPACTION_GRACE_H

#include "kv.h"

/* The history is kept for at least so many election timeouts. That is longer than the two after which a node gives up a
 * silent node that serves its watchers. */
#define COMPACTION_GRACE_TIMEOUTS 5
/* This many compactions wait at once, so that a busy group keeps the history at most a fifth longer. */
#define COMPACTION_GRACE_STEPS 6

struct grace_step {
    int64_t revision; /* a future value of `kept` */
    uint64_t due_us;
};

/* Zero-initialised apart from wait_us: the group is no partition. Invariant: held <= kept. */
struct compaction_grace {
    uint64_t wait_us;
    uint64_t map_version; /* of the keys that `kept` is about */
    int64_t kept;         /* watchers may begin again at this revision; 0: only at the compacted one */
    int64_t held;         /* flush keeps the rows from this revision on; 0: none */
    int64_t told;         /* the value of `kept` that was last sent to the watch actor */
    uint64_t told_bytes;  /* the watch actor knows `told` once it has processed so many more bytes of changes */

    struct grace_step steps[COMPACTION_GRACE_STEPS]; /* ascending */
    size_t step_count;
};

/* Call it for a new table and after each entry. True: the group serves other keys now. Their history begins at the
 * compacted revision, so `kept` moves there. */
bool compaction_grace_follow_keys(struct compaction_grace *g, const struct kv *kv);
/* The watch actor is sent `kept` with changes. unreturned_bytes: all changes that it has not processed, these
 * included. */
void compaction_grace_tell(struct compaction_grace *g, uint64_t unreturned_bytes);
/* The watch actor has processed or dropped so many bytes of changes. */
void compaction_grace_heard(struct compaction_grace *g, uint64_t bytes);
/* Moves `kept` and `held` forward when they are due. `hurry` says that a client waits until the rows are gone, and
 * `watched` that the watch actor has watchers. */
void compaction_grace_step(struct compaction_grace *g, const struct kv *kv, uint64_t now_us, bool hurry, bool watched);
/* When compaction_grace_step is due; UINT64_MAX: no compaction waits. */
uint64_t compaction_grace_deadline_us(const struct compaction_grace *g);

#endif
