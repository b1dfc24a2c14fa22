/* SPDX-License-Identifier: Apache-2.0 */
/*
 * large_delete.h: deletes very many keys with one entry, without delaying the entries after it.
 *
 * A range delete of a few keys writes a tombstone for each of them at once (write.c). For half a million keys that
 * would delay every other write and read for seconds. So a large deletion takes effect as a whole. From the moment it
 * is applied, each key of its range whose state is older than the deletion counts as deleted (`newest.ended_by`). The
 * keys are collected afterwards in slices, between other entries. Their tombstones go to kv.db as one list, in the
 * batch and transaction of the entry.
 *
 *     entry 7   delete [a, b)     revision 12; no reader sees keys of the range that are older than 12
 *     entry 8   put x             applied at once, although the keys of [a, b) are not collected yet
 *     ...       slices            the tombstones get the changes 12.0, 12.1, ... in key order
 *     ...       complete          the client of entry 7 receives the count; the batch may be sealed
 *
 * The tombstones are numbered in key order, so every node assigns the same numbers. A put of a key that was deleted
 * this way must refer to its tombstone as the previous change, so it completes the deletion first.
 *
 * A lease with very many keys ends in the same way. The deletion then covers the keys of the range whose state has the
 * lease.
 *
 * Invariants
 *  1. Deletions are listed in the order of their changes. A state is ended by the first one that covers it and is
 *     newer.
 *  2. While a deletion is incomplete, no key that it ended has been written since, and no batch is sealed.
 *  3. A deletion is kept until kv.db has its tombstones. After that, memory holds no state that it ended.
 */
#ifndef HOLDFAST_KV_LARGE_DELETE_H
#define HOLDFAST_KV_LARGE_DELETE_H

#include "kv/state.h"

/* A deletion of more keys than this is collected in slices. */
#ifndef HOLDFAST_SMALL_BOUNDS
#define LARGE_DELETE_KEYS 4096
#else /* the simulator */
#define LARGE_DELETE_KEYS 2
#endif

/* Large deletions may use this much memory before it counts as changes that wait for kv.db (kv_is_full). Otherwise a
 * deletion would stop the entries after it just because it is large. */
#define LARGE_DELETE_BYTES_FREE ((size_t)128 * 1024 * 1024)

struct deleted_key {
    const uint8_t *key; /* in the deletion's arena */
    size_t key_size;
    uint64_t previous_change;
};

struct large_delete {
    struct large_delete *next; /* a newer one */
    struct key_range range;    /* its memory is in `keys` */
    int64_t lease;             /* if not 0, only keys whose state has this lease */
    uint64_t first_change;     /* of the first key; the others follow */
    bool complete, sealed;
    bool recorded; /* its changes are recorded for watchers while they are collected */

    struct arena keys;
    struct deleted_key *items; /* in key order */
    size_t count, capacity;
    size_t named_count;           /* for a lease: its keys are in `items` from the beginning */
    struct kv_deleted_keys *rows; /* the same keys for kv.db, until the batch is sealed */
    struct buffer resume;         /* the key to continue from; empty: the first one */

    struct result *answer; /* receives the count and the pairs; NULL: not wanted */
    bool answer_owned;     /* kv_take_answer returns it */
    bool prev_kv;
    uint64_t request_id; /* of the request that waits for the answer */
};

uint64_t large_delete_keys(const struct kv *kv);

/*
 * Deletes the live keys of a range as of `first_change`. The caller has checked that one revision has enough sub
 * numbers for all of them.
 *
 * range   not a single key
 * answer  gets the count, and with prev_kv the pairs, when the deletion is complete; may be NULL. Borrowed.
 */
struct large_delete *large_delete_begin(struct kv *kv, struct key_range range, uint64_t first_change,
                                        struct result *answer, bool prev_kv);
/* As large_delete_begin, for the keys of a lease that has ended, in key order. They are copied. */
struct large_delete *large_delete_begin_lease(struct kv *kv, int64_t lease, const struct view *keys, size_t count,
                                              uint64_t first_change);
/* Leaves the completion to kv_work. Watchers of the range will read its changes from kv.db. */
void large_delete_leave(struct kv *kv, const struct large_delete *d);
/* Collects about this many more keys. */
MUST_USE enum err large_delete_step(struct kv *kv, struct large_delete *d, uint64_t keys_max);
/* Completes all large deletions now. */
MUST_USE enum err large_deletes_finish(struct kv *kv);
/* If the newest deletion writes to *result, kv_take_answer returns that result later, and *result becomes NULL. */
void large_delete_promise(struct kv *kv, struct result **result, uint64_t request_id);

/* Marks a state that a large deletion has ended. Call it for every state that was read from memory or kv.db. */
void large_delete_resolve(const struct kv *kv, struct newest *newest);
/* Whether the state was ended only after this change. */
bool large_delete_is_later(const struct newest *newest, uint64_t at_most);
/* Makes the tombstone the newest change of a state that was ended; completes the deletion if necessary. Not during a
 * merge. The caller writes the key next. */
MUST_USE enum err large_delete_settle(struct kv *kv, struct view key, struct newest *newest);
/* The change of the key's tombstone; the deletion must be complete. */
uint64_t large_delete_change(const struct large_delete *d, struct view key);
/* Finds the history row with this change, if a large deletion wrote it and kv.db does not have it yet. Borrowed. */
bool large_delete_row(const struct kv *kv, uint64_t change, struct kv_history *out);

/* Adds the tombstones to the batch that is being sealed. All deletions must be complete. */
void large_deletes_seal(struct kv *kv, struct kv_batch *batch);
/* kv.db has the tombstones of the sealed batch. */
void large_deletes_flushed(struct kv *kv);
/* The number of tombstones in the open batch. */
uint64_t large_deletes_open_count(const struct kv *kv);
size_t large_deletes_bytes(const struct kv *kv);
void large_deletes_free(struct kv *kv);

#endif
