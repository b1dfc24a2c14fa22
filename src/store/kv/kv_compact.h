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
 * Every row is looked at once in its life, in the order of changes, and the rows that it makes obsolete are collected.
 * A *sweep* deletes the collected rows in ascending order, so that adjacent rows are deleted together. Rows that are
 * found meanwhile join the sweep if it has not passed them yet, and otherwise wait for the next one.
 *
 * Each deletion rewrites a page, and when keys are written in random order, few dead rows share one. So the owner of a
 * busy table *defers* compaction. Dead rows may then take up a part of the table, the *slack*, and the sweep advances
 * only as far as needed to stay within it. It visits each page less often, and finds more dead rows there.
 *
 * Writers pay for compaction. While work is due, each batch adds a *debt* that is larger than the work its own rows
 * will cause, and the next batch waits until it is paid. So the backlog shrinks under any load. Most of the debt is
 * paid inside the batch's transaction. Slices between the batches pay the rest, and do all the work on an idle node.
 *
 * Only durable rows are compacted: kv.db holds all changes up to its own meta.compact_revision. A batch that is still
 * in memory can refer only to the newest row of a key, and that row is never superseded yet.
 *
 * Invariants
 *  1. At or below `progress` no row is left to remove. Progress becomes durable only after the deletions of its sweep,
 *     and every deletion may be repeated.
 *  2. Within a sweep, superseded rows are deleted first, in ascending order, and then the deletions. So a row is
 *     deleted after its previous one, and a crash in between leaves no row that cannot be found again.
 *  3. Progress stays below revision C: deletions at C are removed by the next compaction.
 *  4. There is no debt unless work is due.
 *
 * Slices are committed without a sync. The next batch syncs all of the WAL; slices that a crash loses before are
 * repeated.
 */
#ifndef HOLDFAST_STORE_KV_COMPACT_H
#define HOLDFAST_STORE_KV_COMPACT_H

#include "change_list.h"
#include "kv_meta.h"

/* Of the sweep. */
enum kv_compact_phase { COMPACT_IDLE, COMPACT_SUPERSEDED, COMPACT_DELETIONS, COMPACT_COMMIT };

/* The rows that one sweep deletes. */
struct compact_window {
    struct change_list superseded, deletions;
};

struct kv_compact {
    struct kv_meta_row *meta; /* the writer's */
    struct kv_compact_bounds bounds;
    enum kv_compact_phase phase;
    int64_t durable; /* the compact_revision in the file; 0: none */
    int64_t held;    /* rows that a read at this revision needs stay; INT64_MAX: no such read */
    int64_t wanted;  /* the lesser of `durable` and `held` */
    int64_t target;  /* the revision that rows are collected for */
    int64_t done;    /* at or below it nothing is left to remove */
    uint64_t looked; /* rows up to here were read for `target` */
    struct compact_window sweep, next;
    uint64_t sweep_end;   /* `looked` when the sweep began */
    int64_t sweep_target; /* `target` at that time */
    uint64_t debt;        /* in units of weight: a row weighs its bytes plus a constant */
    bool is_deferred;
    uint64_t slack_bytes;               /* as of the last batch */
    uint32_t memory_cut_permille;       /* of that batch */
    uint64_t sample_rows, sample_bytes; /* of the rows that were read lately */
    struct kv_cursor rows, keys;        /* of `history` and `current` */
    struct kv_deleter history_delete;
    sqlite3_stmt *current_delete, *tail_find;
    sqlite3_stmt *row_find[2]; /* the table has another name from KV_FORMAT_CHECKSUMS on */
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
/* As kv_writer_defer_compaction. */
void kv_compact_defer(struct kv_compact *c, bool defers);
/* Whether a slice would have work to do. */
bool kv_compact_is_due(const struct kv_compact *c);
/* Runs one slice, bounded by rows and by a few milliseconds. ERR_BUSY_FILE: nothing was done, try again. */
MUST_USE enum err kv_compact_slice(struct kv_compact *c);

/* Call before the batch's transaction. Adds its debt, and collects rows to delete. ERR_IO, ERR_CORRUPT. */
MUST_USE enum err kv_compact_charge(struct kv_compact *c, const struct kv_batch *batch);
/* Whether kv_compact_pay should come before the batch's own rows, and not after them. */
bool kv_compact_pays_first(const struct kv_compact *c);
/* Call in that transaction. Deletes rows until the debt is paid or their pages take too much memory. */
MUST_USE enum err kv_compact_pay(struct kv_compact *c, const struct kv_batch *batch);
/* Call after that transaction, with its result. */
void kv_compact_settle(struct kv_compact *c, enum err error);

#endif
