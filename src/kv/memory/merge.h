/* SPDX-License-Identifier: Apache-2.0 */
/*
 * merge.h: the keys of a range in byte order with their newest state. The open batch takes precedence over the sealed
 * batch, and both over kv.db. Deleted keys are included: their newest state is the tombstone.
 *
 * Only one merge runs at a time, and the overlay must not change meanwhile: call merge_begin, merge_next ...,
 * merge_end. The open scan of kv.db keeps that file's WAL from restarting, so a slice must be short.
 */
#ifndef HOLDFAST_KV_MERGE_H
#define HOLDFAST_KV_MERGE_H

#include "stored_rows.h"

struct merge {
    struct key_index_cursor open, sealed;
    struct stored_rows stored;
    const struct kv_current *disk; /* the row of `stored` that was read ahead; NULL: none is left */
    bool disk_passed;              /* that row was returned already, or a newer state of its key was */
};

/* from: the first key wanted, at or after range.start; borrowed for the call. The range must not be a single key. */
MUST_USE enum err merge_begin(struct merge *m, struct kv *kv, struct key_range range, struct view from);
/* As merge_begin, for keys that clients may read again: it uses the key cache, and fills it. */
MUST_USE enum err merge_begin_cached(struct merge *m, struct kv *kv, struct key_range range, struct view from);
/* As merge_begin from the start of the range, for a caller that wants only the keys that are live now. It may leave out
 * those that a large deletion has ended, so a repeated deletion does not read them again. */
MUST_USE enum err merge_begin_live(struct merge *m, struct kv *kv, struct key_range range);
/* Returns the next key; ERR_NOT_FOUND at the end of the range. out->current.key is valid until the next call, even if
 * kv_reader_history is called in between. */
MUST_USE enum err merge_next(struct merge *m, struct newest *out);
/* Call it always, also after an error. */
void merge_end(struct merge *m);

/* Whether the next merge_next may read kv.db. Only then can it fail. */
static inline bool merge_may_read(const struct merge *m)
{
    return m->disk_passed && m->stored.returned == m->stored.count;
}

#endif
