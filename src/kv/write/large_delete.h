/* SPDX-License-Identifier: Apache-2.0 */
/*
 * large_delete.h: deletes very many keys with one entry, without delaying the entries after it or holding the keys in
 * memory.
 *
 * A range delete of a few keys writes a tombstone for each of them at once (write.c). For half a million keys that
 * would delay every other write and read for seconds. So a large deletion takes effect as a whole. From the moment it
 * is applied, each key of its range whose state is older than the deletion counts as deleted (`newest.ended_by`). The
 * keys are collected afterwards in slices, between other entries. Of each key only the change of its last state is
 * kept. That list goes to kv.db in the batch and transaction of the entry, and the writer looks the keys up again.
 *
 *     entry 7   delete [a, b)     revision 12; no reader sees keys of the range that are older than 12
 *     entry 8   put x             applied at once, although the keys of [a, b) are not collected yet
 *     ...       slices            the tombstones get the changes 12.0, 12.1, ... in key order
 *     ...       complete          the client of entry 7 receives the count; the batch may be sealed
 *
 * The tombstones are numbered in key order, so every node assigns the same numbers. A put of a deleted key must refer
 * to its tombstone as the previous change. If the key is not collected yet, that number is unknown. The put's row then
 * refers to the state before the deletion, and the slice that reaches the key corrects the link. Until then,
 * large_delete_hides tells readers of history about the missing tombstone.
 *
 * A lease with very many keys ends in the same way. The deletion then covers the keys of the range whose state has the
 * lease. A transaction makes one deletion for each range. It counts the keys first, because its next operation
 * continues their numbers.
 *
 * Invariants
 *  1. Deletions are listed in the order of their changes. A state is ended by the first one that covers it and is
 *     newer.
 *  2. While a deletion is incomplete, no batch is sealed. If a key that it ended and has not collected was written
 *     since, the key is in `rewritten`.
 *  3. A deletion is kept until kv.db has its tombstones. After that, memory holds no state that it ended.
 */
#ifndef HOLDFAST_KV_LARGE_DELETE_H
#define HOLDFAST_KV_LARGE_DELETE_H

#include "kv/state.h"

/* A write deletes at most LARGE_DELETE_KEYS keys one by one. A deletion copies one in LARGE_DELETE_SAMPLE of its keys,
 * to find the others. */
#ifndef HOLDFAST_SMALL_BOUNDS
#define LARGE_DELETE_KEYS   4096
#define LARGE_DELETE_SAMPLE 1024
#else /* the simulator */
#define LARGE_DELETE_KEYS   2
#define LARGE_DELETE_SAMPLE 2
#endif

/* large_deletes_detach looks up at most this many keys. For a larger lease, completing the deletions costs less. */
#define LARGE_DELETE_LOOKUPS_MAX (32 * (size_t)LARGE_DELETE_KEYS)

/* Large deletions may use this much memory before it counts as changes that wait for kv.db (kv_is_full). Otherwise a
 * deletion would stop the entries after it just because it is large. A key takes 16 bytes. */
#define LARGE_DELETE_BYTES_FREE ((size_t)32 * 1024 * 1024)

struct large_delete {
    struct key_range range;  /* its views point into `start` and `end` */
    struct bytes start, end; /* encoded as in an entry */
    int64_t lease;           /* if not 0, only keys whose state has this lease */
    struct lease *holder;    /* that lease, with the keys that are not collected yet (lease_table_hold) */
    uint64_t first_change;   /* of the first key; the others follow */
    uint64_t expected;       /* the number of keys; 0: unknown until it is complete */
    bool complete, sealed;

    uint64_t *previous_changes; /* of the collected keys, in key order */
    size_t count, capacity;
    struct bytes *samples; /* the keys at the places 0, LARGE_DELETE_SAMPLE, ... */
    size_t sample_count, sample_capacity;
    struct buffer resume;       /* the keys before this one are collected */
    struct key_index rewritten; /* of struct rewritten_key; invariant 2 */
    struct arena rewritten_items;

    struct result *answer; /* receives the count and the pairs; NULL: not wanted. Borrowed until it is complete. */
    bool answer_owned;     /* kv_take_answer returns it */
    bool prev_kv;
    uint64_t request_id; /* of the request that waits for the answer */
};

uint64_t large_delete_keys(const struct kv *kv);

/*
 * Deletes the live keys of a range as of `first_change`, and leaves their collection to kv_work. Watchers of the range
 * will read the changes from kv.db. The caller has checked that the revision has enough sub numbers, and adds the
 * deletion to the digest.
 *
 * range     not a single key; copied
 * expected  the number of live keys; 0: unknown, so no change may follow in the same revision
 */
struct large_delete *large_delete_begin(struct kv *kv, struct key_range range, uint64_t first_change,
                                        uint64_t expected);
/* As large_delete_begin, for consecutive keys of a lease, which the caller removes next. */
void large_delete_begin_lease(struct kv *kv, struct lease *lease, const struct view *keys, size_t count,
                              uint64_t first_change);
/* Collects about this many more keys. ERR_CORRUPT: kv.db does not have the expected number. */
MUST_USE enum err large_delete_step(struct kv *kv, struct large_delete *d, uint64_t keys_max);
/* Completes all large deletions now. */
MUST_USE enum err large_deletes_finish(struct kv *kv);
/* Detaches the keys of the lease that a large deletion has ended, so that all replicas see the same keys. */
MUST_USE enum err large_deletes_detach(struct kv *kv, const struct lease *lease);
/* If the newest deletion writes to *result, kv_take_answer returns that result later, and *result becomes NULL. */
void large_delete_promise(struct kv *kv, struct result **result, uint64_t request_id);

/* Marks a state that a large deletion has ended. Call it for every state that was read from memory or kv.db. */
void large_delete_resolve(const struct kv *kv, struct newest *newest);
/* Whether the state was ended only after this change. */
bool large_delete_is_later(const struct newest *newest, uint64_t at_most);
/* Whether a large deletion at or before at_most has ended this row of history. */
bool large_delete_hides(const struct kv *kv, const struct kv_history *row, uint64_t at_most);
/* Whether kv.db may have live rows in the range that a large deletion has ended. range: not a single key. */
bool large_deletes_overlap(const struct kv *kv, struct key_range range);

/* Moves *key past the ranges of large deletions, where kv.db has no live key. False: they reach to the last key. The
 * view is borrowed until the next flush. */
bool large_deletes_skip(const struct kv *kv, struct view *key);

/* Whether the key, which the deletion has ended, has its tombstone. */
bool large_delete_has_collected(const struct large_delete *d, struct view key);
/* The change of that tombstone. ended: the state before it. */
uint64_t large_delete_change(const struct large_delete *d, const struct kv_current *ended);
/* Makes the tombstone the newest change of a state that was ended and collected. The caller writes the key next. */
void large_delete_settle(struct newest *newest);
/* The key of `node` was ended and not collected. The last row of the open batch has written it again, and refers to the
 * change `ended`. */
void large_delete_note_rewrite(struct kv *kv, struct large_delete *d, const struct overlay_node *node, uint64_t ended);
/* Finds the key's history row with this change, if a large deletion wrote it and kv.db does not have it yet. */
bool large_delete_row(const struct kv *kv, struct view key, uint64_t change, struct kv_history *out);

/* Adds the tombstones to the batch that is being sealed. All deletions must be complete. */
void large_deletes_seal(struct kv *kv, struct kv_batch *batch);
/* kv.db has the tombstones of the sealed batch. */
void large_deletes_flushed(struct kv *kv);
/* The number of tombstones in the open batch. */
uint64_t large_deletes_open_count(const struct kv *kv);
size_t large_deletes_bytes(const struct kv *kv);
void large_deletes_free(struct kv *kv);

#endif
