/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_compact.h: removes rows from kv.db that no client may read any more.
 *
 * After a compaction at revision C, only the newest row at or below C of each key stays. If that row is a deletion from
 * before C it is removed too. (A deletion at C itself stays, for watches that start there.) So there are two kinds of
 * rows to remove:
 *   - A *superseded* row: another row at or below C has it as previous_change.
 *   - A deletion below C. Its key's row in `current` goes with it, if the deletion is still the key's newest change.
 *
 * Every row is looked at once in its life, in the order of changes. `progress` moves forward, and the rows that a
 * *window* of changes supersedes are collected. Then they are deleted in ascending order, so that adjacent rows are
 * deleted together. (Deleting each superseded row at once costs a page of WAL for nearly every row when keys are
 * written in random order.)
 *
 * Writers pay for compaction. While there is a backlog, each batch adds a *debt* that is larger than the work its own
 * rows will cause, and the next batch waits until it is paid. So the backlog shrinks under any load. Most of the debt
 * is paid inside the batch's transaction, whose rows then reuse the freed pages: each page is written once, not twice.
 * Slices between the batches pay the rest, and do all the work on an idle node.
 *
 * Only durable rows are compacted: kv.db holds all changes up to its own meta.compact_revision. A batch that is still
 * in memory can refer only to the newest row of a key, and that row is never superseded yet.
 *
 * Invariants
 *  1. At or below `progress` no row is left to remove. Progress becomes durable only after the deletions of its window,
 *     and every deletion may be repeated.
 *  2. Within a window, superseded rows are deleted first, in ascending order, and then the deletions. So a row is
 *     deleted after its previous one, and a crash in between leaves no row that cannot be found again.
 *  3. Progress stays below revision C: deletions at C are removed by the next compaction.
 *  4. There is no debt without a backlog.
 *
 * Slices are committed without a sync. The next batch syncs all of the WAL; slices that a crash loses before are
 * repeated.
 */
#ifndef HOLDFAST_STORE_KV_COMPACT_H
#define HOLDFAST_STORE_KV_COMPACT_H

#include "kv_meta.h"

enum kv_compact_phase { COMPACT_IDLE, COMPACT_LOOK, COMPACT_SUPERSEDED, COMPACT_DELETIONS, COMPACT_COMMIT };

/* Changes that are added in any order and removed in ascending order. Additions are sorted in runs, and removal merges
 * the runs, so no slice has to sort all of them. */
struct change_run {
    size_t at, end; /* of items */
};

struct change_list {
    uint64_t *items;
    size_t count, capacity;
    size_t sorted;           /* items before this one are in runs */
    struct change_run *runs; /* a heap, ordered by the next item */
    size_t run_count, run_capacity;

    /* The least changes, which have left the runs so that their pages can be read together. */
    uint64_t next[EXTENTS_IN_FLIGHT];
    size_t next_at, next_count;
};

struct kv_compact {
    struct kv_meta_row *meta; /* the writer's */
    struct kv_compact_bounds bounds;
    enum kv_compact_phase phase;
    int64_t durable;                     /* the compact_revision in the file; 0: none */
    int64_t held;                        /* rows that a read at this revision needs stay; INT64_MAX: no such read */
    int64_t wanted;                      /* the lesser of `durable` and `held` */
    int64_t target;                      /* the revision that the current pass compacts to */
    int64_t done;                        /* at or below it nothing is left to remove */
    uint64_t looked;                     /* rows up to here were read for `target` */
    uint64_t debt;                       /* in units of weight: a row weighs its bytes plus a constant */
    uint64_t window_rows, window_weight; /* of the rows that were read for this window */
    struct change_list superseded, deletions;
    struct kv_cursor rows, keys; /* of `history` and `current` */
    struct kv_deleter history_delete;
    sqlite3_stmt *current_delete, *tail_find;
};

/* The statements belong to the connection and are closed with it. */
MUST_USE enum err kv_compact_open(struct kv_compact *c, struct kv_meta_row *meta);
void kv_compact_free(struct kv_compact *c);
/* Call after a batch with this compact_revision was committed. */
void kv_compact_want(struct kv_compact *c, int64_t compact_revision);
/*
 * From now on, keep the rows that a read at this revision needs; INT64_MAX: no such read. The revision must not be
 * below c->wanted.
 */
void kv_compact_hold(struct kv_compact *c, int64_t revision);
/* Runs one slice, bounded by rows and by a few milliseconds. ERR_BUSY_FILE: nothing was done, try again. */
MUST_USE enum err kv_compact_slice(struct kv_compact *c);

/* Call before the batch's transaction. Adds its debt, and collects rows to delete. ERR_IO, ERR_CORRUPT. */
MUST_USE enum err kv_compact_charge(struct kv_compact *c, const struct kv_batch *batch);
/* Call first in that transaction. Deletes rows until the debt is paid or their pages take too much memory. */
MUST_USE enum err kv_compact_pay(struct kv_compact *c, const struct kv_batch *batch);
/* Call after that transaction, with its result. */
void kv_compact_settle(struct kv_compact *c, enum err error);

#endif
