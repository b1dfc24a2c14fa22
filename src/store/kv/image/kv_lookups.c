/* SPDX-License-Identifier: Apache-2.0 */
/* kv_lookups.c: see kv_lookups.h. */
#include "kv_lookups.h"

#include <stdlib.h>

void kv_lookups_add(struct kv_lookups *l, uint64_t change)
{
    ASSERT(!l->is_running && change != 0);
    ARRAY_RESERVE(l->changes, l->capacity, l->count + 1);
    l->changes[l->count++] = change;
}

bool kv_lookups_are_due(const struct kv_lookups *l)
{
    return l->is_running || l->count >= KV_LOOKUPS_MAX;
}

static enum err begin(struct kv_lookups *l)
{
    qsort(l->changes, l->count, sizeof(*l->changes), db_compare_u64);
    l->is_running = true;
    l->at = 0;
    l->last_change = 0;
    enum err error = table_leaves_open(l->db, l->table, &l->leaves);
    if (error == OK) {
        table_leaves_select(l->leaves, l->changes, l->count);
    }
    return error;
}

static size_t count_below(const struct kv_lookups *l, uint64_t change)
{
    size_t low = 0, high = l->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (l->changes[middle] < change) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static enum err next_leaf(struct kv_lookups *l)
{
    struct table_leaf leaf = {0};
    enum err error = table_leaves_next(l->leaves, &leaf);
    l->at = count_below(l, leaf.first_row_id);
    l->last_change = leaf.last_row_id;
    if (error == ERR_NOT_FOUND) {
        kv_lookups_clear(l);
    }
    return error;
}

enum err kv_lookups_next(struct kv_lookups *l, uint64_t *change, struct view *key)
{
    *change = 0;
    if (!l->is_running) {
        return l->count > 0 ? begin(l) : ERR_NOT_FOUND;
    }
    if (l->at == l->count || l->changes[l->at] > l->last_change) {
        return next_leaf(l);
    }
    bool row = false;
    uint64_t wanted = l->changes[l->at++];
    enum err error = db_prepare_once(l->db, "SELECT key FROM history WHERE change = ?1", &l->find);
    if (error != OK) {
        return error;
    }
    db_bind_u64(l->find, 1, wanted);
    error = db_step(l->db, l->find, &row);
    if (error == OK && row) {
        struct view found = db_column_view(l->find, 0);
        l->key.size = 0;
        buffer_append(&l->key, found.data, found.size);
        *key = view_of(l->key.data, l->key.size);
        *change = wanted;
    }
    db_done(l->find);
    return error;
}

void kv_lookups_clear(struct kv_lookups *l)
{
    table_leaves_close(&l->leaves);
    buffer_free(&l->key);
    mem_free(l->changes);
    l->changes = NULL;
    l->count = l->capacity = 0;
    l->is_running = false;
}
