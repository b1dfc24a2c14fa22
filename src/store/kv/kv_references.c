/* SPDX-License-Identifier: Apache-2.0 */
/* kv_references.c: see kv_references.h. */
#include "kv_references.h"

static uint64_t hash_of(struct view key, uint64_t number)
{
    const uint64_t words[] = {checksum64(key), number};
    return checksum64(view_of(words, sizeof(words)));
}

/* Compaction keeps the newest row at or below its revision, unless that is an earlier deletion (kv_compact.h). */
bool kv_references_need_previous(const struct kv_history *row, int64_t compact_revision)
{
    bool follows_put = row->deleted || row->version > 1;
    return row->previous_change != 0 && change_revision(row->change) > compact_revision &&
           (follows_put || change_revision(row->previous_change) >= compact_revision);
}

bool kv_references_add_history(struct kv_references *r, const struct kv_history *row, const struct kv_state *state)
{
    r->changes += hash_of(row->key, row->change);
    if (kv_references_need_previous(row, state->compact_revision)) {
        r->changes -= hash_of(row->key, row->previous_change);
        return false;
    }
    return row->previous_change != 0 && row->change > state->compact_progress;
}

void kv_references_add_found(struct kv_references *r, struct view key, uint64_t change)
{
    r->changes -= hash_of(key, change);
}

void kv_references_add_current(struct kv_references *r, const struct kv_current *row, bool is_served)
{
    r->changes -= is_served ? hash_of(row->key, row->change) : 0;
    r->leases -= row->lease != 0 ? hash_of(row->key, (uint64_t)row->lease) : 0;
}

void kv_references_add_indexed(struct kv_references *r, struct view key, int64_t lease)
{
    r->leases += hash_of(key, (uint64_t)lease);
}

bool kv_references_balance(const struct kv_references *r)
{
    return r->changes == 0 && r->leases == 0;
}
