/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_references.h: checks that no row of an unchanging table is missing, without a lookup for each row.
 *
 * Exactly one row refers to each row of `history`: the key's next revision, or else its row in `current`. Likewise each
 * key with a lease has exactly one entry in the index of leases. So one pass over each table adds a hash of each row,
 * and subtracts a hash of each reference. A row that corruption hides leaves a balance other than zero.
 *
 * Compaction may or may not have deleted the target of an old reference. Such a reference counts only if the pass has
 * seen its target. For that, the ids of the compacted rows stay in memory, at a little over two bytes each.
 */
#ifndef HOLDFAST_STORE_KV_REFERENCES_H
#define HOLDFAST_STORE_KV_REFERENCES_H

#include "kv_table.h"

/* A zeroed struct is ready for use. */
struct kv_references {
    uint64_t balance; /* 0 after all rows: none is missing */

    /* The changes of the compacted rows, in ascending order: each as its distance from the one before. */
    struct buffer distances;
    uint64_t last_change, change_count;
    struct kv_change_run {
        uint64_t change_before;
        size_t offset; /* in `distances` */
    } * runs;          /* entry points for a binary search */
    size_t run_count, run_capacity;
};

/* Whether the row that row->previous_change names must exist. */
bool kv_references_need_previous(const struct kv_history *row, int64_t compact_revision);
/* Call it for the rows of `history`, in their order. */
void kv_references_add_history(struct kv_references *r, const struct kv_history *row, int64_t compact_revision);
/* A row exists, or another one refers to it. `number` is its change or its lease. */
void kv_references_add_target(struct kv_references *r, struct view key, uint64_t number);
void kv_references_add_source(struct kv_references *r, struct view key, uint64_t number);
void kv_references_free(struct kv_references *r);

#endif
