/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write.h: the changes of one entry. An entry that changes keys gets one revision, and each change gets the next sub
 * number in it. Puts, range deletes, transactions and the end of a lease are all made of these steps.
 *
 * Invariants
 *  1. All refusals come before the first step, so a refused entry changes nothing. A step can fail only because of the
 *     disk, which ends the process.
 *  2. The state between two steps is complete: a read at the new revision sees every change so far.
 *  3. There are at most WRITE_CHANGES_MAX changes; the caller checks that before it begins.
 */
#ifndef HOLDFAST_KV_WRITE_H
#define HOLDFAST_KV_WRITE_H

#include "delete_plan.h"

#define WRITE_CHANGES_MAX CHANGE_SUB_MAX

struct write {
    struct kv *kv;
    int64_t revision;         /* of the changes */
    uint64_t count;           /* changes so far; also the next one's sub number */
    uint64_t deleted;         /* keys that this write has deleted so far */
    uint64_t deleted_bytes;   /* the size of those that have a tombstone in memory */
    struct delete_plan *plan; /* of a transaction; NULL: none */
};

struct write write_begin(struct kv *kv);
/* Moves the store to the new revision if there was a change. */
void write_end(struct write *w);

/* A put, from a command or a transaction. */
struct put {
    struct view key, value; /* borrowed */
    int64_t lease;          /* exists, or 0 */
    uint16_t flags;         /* enum command_flag */
};

/* Checks the fields alone: ERR_KEY_EMPTY, ERR_VALUE_PROVIDED, ERR_LEASE_PROVIDED. */
enum err put_refusal(const struct put *p);

/*
 * Puts one key. With ignore_value or ignore_lease the caller has checked that the key exists. If an earlier step of the
 * same write has deleted it, there is nothing to keep: no value, no lease.
 *
 * newest  the key's newest state from newest_of, with no change since
 * answer  gets the pair before, if the flags ask for it; may be NULL
 */
MUST_USE enum err write_put(struct write *w, const struct put *p, struct newest *newest, struct result *answer);

/*
 * Deletes the live keys of a range, in key order.
 *
 * prev_kv  answer gets the pairs before
 * answer   ->count: how many were deleted; may be NULL
 * refusal  ERR_TOO_MANY_OPS when one revision has not enough sub numbers, with nothing deleted. NULL: the caller has
 *          checked that
 *
 * If refusal is not NULL, the deletion is the entry's only change, and the deletion of very many keys is answered
 * later (large_delete.h). The answer is then not complete yet.
 */
MUST_USE enum err write_delete_range(struct write *w, struct key_range range, bool prev_kv, struct result *answer,
                                     enum err *refusal);

/* Deletes the keys of a lease, which the caller removes next. The digest gets each key. */
MUST_USE enum err write_delete_lease(struct write *w, struct lease *lease, const struct view *keys, size_t count);

/* Counts the live keys of a range in the current state; may stop when there are more than `most`. range: not a single
 * key. */
MUST_USE enum err write_count_keys(struct kv *kv, struct key_range range, uint64_t most, uint64_t *out);

/* A cheap upper bound of the same count. Deleted keys that kv.db still has, and keys that it does not have yet, are
 * included. */
MUST_USE enum err write_count_bound(struct kv *kv, struct key_range range, uint64_t most, uint64_t *out);

bool is_alive(const struct kv_current *c);

#endif
