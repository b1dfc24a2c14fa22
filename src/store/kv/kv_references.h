/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_references.h: checks that no row of an unchanging table is missing, without a lookup for each row.
 *
 * Exactly one row refers to each row of `history`: the key's next revision, or else its row in `current`. Likewise each
 * key with a lease has exactly one entry in the index of leases. So one pass over each table adds a hash of each row,
 * and subtracts a hash of each reference. A row that corruption hides leaves a balance other than zero.
 *
 * A compaction that is in progress may or may not have deleted the target of a reference. Such a reference counts only
 * if its target exists, which the caller must look up.
 */
#ifndef HOLDFAST_STORE_KV_REFERENCES_H
#define HOLDFAST_STORE_KV_REFERENCES_H

#include "kv_meta.h"

/* A zeroed struct is ready for use. */
struct kv_references {
    uint64_t changes, leases; /* the balances */
};

/* Whether the row that row->previous_change names must exist. */
bool kv_references_need_previous(const struct kv_history *row, int64_t compact_revision);
/* Call these for all rows, in any order. is_served: the table serves the row's key; of `history`, add only such
 * rows. True: the row that row->previous_change names may exist; if it does, call kv_references_add_found for it. */
MUST_USE bool kv_references_add_history(struct kv_references *r, const struct kv_history *row,
                                        const struct kv_state *state);
void kv_references_add_found(struct kv_references *r, struct view key, uint64_t change);
void kv_references_add_current(struct kv_references *r, const struct kv_current *row, bool is_served);
void kv_references_add_indexed(struct kv_references *r, struct view key, int64_t lease);
/* Call it after the last row. True: none is missing. */
bool kv_references_balance(const struct kv_references *r);

#endif
