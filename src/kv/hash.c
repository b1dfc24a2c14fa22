/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hash.c: computes one number for the whole logical state, to compare nodes. It covers the leases, system rows, every
 * key in order, and each key's revisions from the newest back to the one that is readable at the compact revision.
 *
 * It leaves out where a row is stored, how far compaction has deleted rows, and the jump pointers (a chain whose jump
 * led to a compacted row is built differently). So two nodes with the same log have the same hash, even if their flush
 * actors are not equally far. It reads one row per revision in one call, so it is expensive: use it for tests, the
 * simulator and diagnosis.
 */
#include "history.h"
#include "kv/write/large_delete.h"
#include "kv/lease/lease.h"
#include "kv/memory/merge.h"
#include "state.h"

struct hash {
    uint64_t value;
    struct buffer scratch;
};

static void hash_mix(struct hash *h)
{
    buffer_u64(&h->scratch, h->value);
    h->value = checksum64(view_of(h->scratch.data, h->scratch.size));
    h->scratch.size = 0;
}

static enum err hash_key(struct kv *kv, struct hash *h, const struct newest *key)
{
    const struct kv_current *newest = &key->current;
    uint64_t readable = change_id(kv->compact_revision, (uint32_t)CHANGE_SUB_MAX);
    struct kv_history row = {.previous_change = newest->change};
    if (key->ended_by != NULL) {
        row.previous_change = large_delete_change(key->ended_by, newest);
    }
    /* Terminates: history_row refuses a chain that does not descend. */
    while (row.previous_change != 0) {
        enum err error = history_row_or_none(kv, newest->key, row.previous_change, &row);
        if (error != OK || row.change == 0) {
            return error;
        }
        bool last = row.change <= readable;
        if (last && row.deleted) {
            break;
        }
        buffer_view(&h->scratch, newest->key);
        buffer_u64(&h->scratch, row.change);
        buffer_u8(&h->scratch, row.deleted ? 1 : 0);
        buffer_u64(&h->scratch, (uint64_t)row.create_revision);
        buffer_u64(&h->scratch, (uint64_t)row.version);
        buffer_u64(&h->scratch, (uint64_t)row.lease);
        buffer_view(&h->scratch, row.value);
        hash_mix(h);
        if (last) {
            break;
        }
    }
    return OK;
}

enum err kv_hash(struct kv *kv, uint64_t *out)
{
    const uint8_t first = 0;
    struct hash h = {0};
    struct merge m;
    struct newest newest = {0};
    struct key_range everything = key_range_of(view_of(&first, 1), view_of(&first, 1));
    enum err error = large_deletes_finish(kv);
    if (error != OK) {
        return error;
    }

    buffer_u64(&h.scratch, (uint64_t)kv->revision);
    buffer_u64(&h.scratch, (uint64_t)kv->compact_revision);
    lease_hash(kv, &h.scratch);
    system_hash(kv, &h.scratch);
    receipts_hash(kv, &h.scratch);
    hash_mix(&h);
    error = merge_begin(&m, kv, everything, everything.start);
    while (error == OK) {
        error = merge_next(&m, &newest);
        if (error == OK && ranges_have(kv, newest.current.key, view_of(NULL, 0))) {
            error = hash_key(kv, &h, &newest);
        }
    }
    merge_end(&m);
    if (error == ERR_NOT_FOUND) {
        error = OK;
        *out = h.value;
    }
    buffer_free(&h.scratch);
    return error;
}
