/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_references.h: checks that no row of an unchanging table is missing, without a lookup for each row.
 *
 * Exactly one row refers to each row of `history`: the key's next revision, or else its row in `current`. Likewise each
 * key with a lease has exactly one entry in the index of leases. So one pass over each table adds a hash of each row,
 * and subtracts a hash of each reference. A row that corruption hides leaves a balance other than zero.
 *
 * A compaction that is in progress may or may not have deleted the target of a reference. Such a reference counts only
 * if the pass has seen its target. For that, it stays in memory, and so do the ids of all compacted rows.
 */
#ifndef HOLDFAST_STORE_KV_REFERENCES_H
#define HOLDFAST_STORE_KV_REFERENCES_H

#include "kv_meta.h"

/* A zeroed struct is ready for use. */
struct kv_references {
    uint64_t balance;
    /* The changes of the compacted rows, in about two bytes each: the distance of the revision from the one before,
     * and the position within it. */
    struct buffer compacted;
    uint64_t last_revision;
    uint64_t *uncertain; /* changes that compaction may have deleted */
    size_t uncertain_count, uncertain_capacity;
};

/* Whether the row that row->previous_change names must exist. */
bool kv_references_need_previous(const struct kv_history *row, int64_t compact_revision);
/* Call these for all rows, in any order. is_served: the table serves the row's key; of `history`, add only such
 * rows. */
void kv_references_add_history(struct kv_references *r, const struct kv_history *row, const struct kv_state *state);
void kv_references_add_current(struct kv_references *r, const struct kv_current *row, bool is_served);
void kv_references_add_indexed(struct kv_references *r, struct view key, int64_t lease);
/* Call it after the last row. True: none is missing. */
bool kv_references_balance(struct kv_references *r);
void kv_references_free(struct kv_references *r);

#endif
