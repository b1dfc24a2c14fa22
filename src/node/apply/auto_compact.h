/* SPDX-License-Identifier: Apache-2.0 */
/*
 * auto_compact.h: decides when old revisions are compacted automatically. The apply actor of every node regularly notes
 * the revision of the store, by its own clock. The actor on the leader proposes the compaction, which is an entry in
 * the log. So clocks decide only when a compaction comes, and all nodes apply the same.
 *
 * By age (keep_us): a sample is taken every tenth of keep_us, or of an hour if that is less. Once a sample is as old as
 * keep_us, its revision is compacted. So the history spans at most 1.2 times keep_us. After a restart no sample is that
 * old, and the stored times of revisions (kv_revision_ago) take their place.
 *
 * By number (keep_revisions): at each tick all but the newest revisions are compacted. Without an age, a tick is five
 * minutes.
 *
 * A compaction that was lost in a change of leader is proposed again at the next tick.
 *
 * The backup service can hold compaction at a revision that it has not archived yet. No compaction waits longer than
 * AUTO_COMPACT_HOLD_US for that, so a service that has died does not fill the disk.
 *
 * Invariants
 *  1. Nothing is proposed while this node does not lead.
 *  2. Samples are in the order of time, and all but the first are younger than keep_us.
 */
#ifndef HOLDFAST_NODE_AUTO_COMPACT_H
#define HOLDFAST_NODE_AUTO_COMPACT_H

#include "base.h"

#define AUTO_COMPACT_HOLD_US (3600 * UINT64_C(1000000))

struct auto_compact_sample {
    uint64_t at_us;
    int64_t revision;
};

/* Zero-initialised: nothing is ever compacted. */
struct auto_compact {
    uint64_t keep_us;       /* 0: not by age */
    int64_t keep_revisions; /* 0: not by number */
    uint64_t tick_us;
    uint64_t next_us;        /* the next tick; UINT64_MAX: none */
    uint64_t idle_us;        /* for how long the samples have had the same revision */
    int64_t marked_revision; /* kv_revision_ago of auto_compact_lookback_ms; the owner sets it before each step */
    /* The backup service still needs this revision; the owner sets it before each step; 0: none. */
    int64_t hold_revision;
    struct auto_compact_sample held; /* the oldest compaction that waits for hold_revision; revision 0: none */
    struct auto_compact_sample *samples;
    size_t first, count, capacity; /* a queue: items first .. first + count - 1 */
};

void auto_compact_init(struct auto_compact *k, uint64_t keep_s, uint64_t keep_revisions);
/* Change the rules, and tick at once if they differ. The samples stay, so the age of the history is still known. */
void auto_compact_set(struct auto_compact *k, uint64_t keep_s, uint64_t keep_revisions);
void auto_compact_free(struct auto_compact *k);
/* How long before the last write the history may end; 0: the next step does not need to know. */
int64_t auto_compact_lookback_ms(const struct auto_compact *k, uint64_t now_us);
/* Returns the revision up to which a compaction should be proposed, or 0. Call it at any time, and at next_us at the
 * latest. `revision` and `compact_revision` are the present ones of the store. */
int64_t auto_compact_step(struct auto_compact *k, uint64_t now_us, int64_t revision, int64_t compact_revision,
                          bool leads);

#endif
