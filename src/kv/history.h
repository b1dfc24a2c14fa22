/* SPDX-License-Identifier: Apache-2.0 */
/*
 * history.h: the revisions of one key as a chain of history rows, newest first. Each row has a jump pointer, so that an
 * old revision is found in O(log n) row reads (Myers, "An applicative random-access stack", 1983; docs/decisions/0030).
 * The rows of a key that changes seldom are read one by one (history.c).
 *
 * A row is in the open batch, in the sealed batch or in kv.db. These functions find it in all three.
 *
 * Invariants
 *  1. previous_change and jump_change are 0, or less than the row's change and of the same key.
 *  2. The row at depth d (1 is the oldest) jumps to the row at depth d - history_jump_width(d). It may jump less far if
 *     a row in between, or the row itself, has a far parent (overlay_is_far).
 *  3. A pointer to a change at or below the compact revision may lead to a row that compaction removed. No look-up at
 *     or above the compact revision follows such a jump. If previous_change leads to a removed row, the key was deleted
 *     at that change.
 *  4. Depth counts from where the chain in this node's file began. Nodes may differ in depths and jumps, because each
 *     compacts at its own pace. Clients cannot see that difference.
 */
#ifndef HOLDFAST_KV_HISTORY_H
#define HOLDFAST_KV_HISTORY_H

#include "state.h"

/* The row of this change, which must be a change of `key`. Views are valid until the next call of the reader.
 * ERR_CORRUPT if the row is missing or belongs to another key; the reader's errors. */
MUST_USE enum err history_row(struct kv *kv, struct view key, uint64_t change, struct kv_history *out);

/* As history_row, but out->change is 0 for change 0 and for a row that compaction removed. Such a row was a deletion
 * from before the compact revision. */
MUST_USE enum err history_row_or_none(struct kv *kv, struct view key, uint64_t change, struct kv_history *out);

/* As kv_reader_row_size, also for rows in memory. The change may come from a client. */
MUST_USE enum err history_row_size(struct kv *kv, struct view key, uint64_t change, struct kv_row_size *out);

/*
 * Finds the key's newest row at or before a change id.
 *
 * newest     the key's newest change
 * at_most    find the newest row with change <= at_most
 * out        change 0: the key has no row that old. Views are valid until the next call of the reader
 * rows_read  the number of rows read is added to it
 */
MUST_USE enum err history_find(struct kv *kv, struct view key, uint64_t newest, uint64_t at_most,
                               struct kv_history *out, uint64_t *rows_read);

/* As history_find, but tells only whether the key existed. For a key that was deleted next, it does not read the row
 * with the value. */
MUST_USE enum err history_was_alive(struct kv *kv, struct view key, uint64_t newest, uint64_t at_most, bool *out,
                                    uint64_t *rows_read);

/* Pointers for the row that is about to be written after `newest`, the key's newest state. */
struct history_link {
    uint64_t previous_change;
    struct overlay_jumps jumps; /* the first one is the row's jump_change */
};
MUST_USE enum err history_link_next(struct kv *kv, struct view key, const struct newest *newest,
                                    struct history_link *out);

/* Frees what history_find remembers of earlier walks. */
void history_forget_steps(struct kv *kv);
/* Call it when the links of this row have changed. */
void history_forget_step(struct kv *kv, uint64_t change);

#endif
