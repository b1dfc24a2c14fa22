/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bookmarks.h: remembers the results of the last expensive counts at past revisions.
 *
 * A client reads a range in pages, all at one revision, and each page contains the count of the remaining keys. If many
 * keys were created or deleted since that revision, key_counts.h cannot tell that count. Each page would then read all
 * remaining keys. So a page leaves a bookmark where it ends, and the next page subtracts its own keys from the
 * bookmark's count.
 *
 * A bookmark never changes an answer, only its cost: the keys of a past revision do not change.
 *
 * Invariants
 *  1. A bookmark's revision is below kv->revision. A transaction that is being applied may still change the keys of
 *     that one.
 *  2. The bookmarks are in the order in which they were left, the newest first.
 */
#ifndef HOLDFAST_KV_BOOKMARKS_H
#define HOLDFAST_KV_BOOKMARKS_H

#include "kv/state.h"

#define BOOKMARKS_MAX      16
#define BOOKMARK_BYTES_MAX (64 << 10) /* of its two keys; a range with longer ones gets no bookmark */

struct bookmark {
    int64_t revision;
    struct bytes from, end; /* `end` is empty if the range has no end */
    uint64_t live;          /* the keys from `from` to `end` at the revision */
};

/* The first bookmark inside the range that has the same end and revision; NULL: none. Borrowed until the next call
 * below. */
const struct bookmark *bookmarks_find(const struct kv *kv, struct key_range range, int64_t revision);
/* The range has `live` keys from `from` on. This replaces a bookmark that lies between the start of the range and
 * `from`. */
void bookmarks_leave(struct kv *kv, struct key_range range, int64_t revision, struct view from, uint64_t live);
/* Frees all bookmarks. */
void bookmarks_forget(struct kv *kv);

#endif
