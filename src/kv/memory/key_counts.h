/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_counts.h: the number of live keys in each part of the key space, so that counting a range does not read every
 * key. An answer with a page of 500 keys contains the count of the whole range. Without this index each page would cost
 * as much as a read of everything.
 *
 * The key space is cut into parts of some hundred keys. The count of a part is unknown until a scan has passed through
 * it (key_counts_learn). After that, each key that is created or deleted changes the part's count (key_counts_change).
 * So the index costs nothing when a node starts, and nothing for keys that are never counted.
 *
 * A part remembers its last few counts, each with the revision since which it held. So it can tell the count at a
 * revision some time ago, or that it does not know it. In that case the caller reads the keys of this part.
 *
 * The index never changes an answer, only its cost. It holds no keys and does not scan (count.h does).
 *
 * Invariants
 *  1. The parts cover the key space without gaps. The first begins at the least possible key, one zero byte, and each
 *     part ends where the next one begins.
 *  2. A known part has its exact count for each revision from its oldest version's `since` up to now.
 *  3. `bytes` is the size of all parts, and at most KV_COUNTS_BYTES_MAX after each call.
 */
#ifndef HOLDFAST_KV_KEY_COUNTS_H
#define HOLDFAST_KV_KEY_COUNTS_H

#include "kv.h"

#if defined(HOLDFAST_SMALL_BOUNDS) || defined(HOLDFAST_CHECK_SLOW)
#define KEY_COUNTS_PART_ROWS 8 /* tests have few keys */
#define KEY_COUNTS_PART_MAX  16
#define KEY_COUNTS_SMALL     3
#define KEY_COUNTS_VERSIONS  3
#else
#define KEY_COUNTS_PART_ROWS 128 /* a scan creates parts of this many keys */
#define KEY_COUNTS_PART_MAX  512 /* the next scan splits a part that has grown beyond this */
#define KEY_COUNTS_SMALL     32  /* two neighbours with fewer live keys together are merged */
#define KEY_COUNTS_VERSIONS  8   /* counts that a part remembers */
#endif

_Static_assert(KEY_COUNTS_SMALL < KEY_COUNTS_PART_ROWS && KEY_COUNTS_PART_ROWS < KEY_COUNTS_PART_MAX,
               "a part that a scan has made is neither merged nor split at once");

struct key_counts_part;

struct key_counts {
    struct key_counts_part **parts; /* in key order */
    size_t count, capacity;
    size_t bytes;
};

void key_counts_init(struct key_counts *x);
void key_counts_free(struct key_counts *x);

/* The key was created at this revision, or deleted. */
void key_counts_change(struct key_counts *x, struct view key, int64_t revision, bool born);

/* The counts of the keys in [from, to) are unknown from now on. to with NULL data: to the last key. */
void key_counts_forget(struct key_counts *x, struct view from, struct view to);

/* The result of a scan of [from, to). */
struct key_counts_lesson {
    uint64_t rows; /* rows read: live and deleted keys. A few rows are not worth a part of their own. */
    uint64_t live; /* live keys among them, now */
    int64_t since; /* no key there was created or deleted after this revision */
};
/* to with NULL data: to the last key. Not beyond key_counts_end(x, from). */
void key_counts_learn(struct key_counts *x, struct view from, struct view to, const struct key_counts_lesson *lesson);

/*
 * Adds up the parts that lie in [from, end) and whose count at `revision` is known. It begins with a part that starts
 * at `from` and stops at the first part that does not qualify.
 *
 * end      NULL data: to the last key
 * reached  where the sum ends; NULL data: after the last key; `from` if no part qualifies. Borrowed until the next
 *          change
 */
uint64_t key_counts_sum(const struct key_counts *x, struct view from, struct view end, int64_t revision,
                        struct view *reached);

/* Where the part that holds this key ends; NULL data: it is the last part. Borrowed until the next change. */
struct view key_counts_end(const struct key_counts *x, struct view key);

/* Asserts the invariants. */
void key_counts_check(const struct key_counts *x);

#endif
