/* SPDX-License-Identifier: Apache-2.0 */
/* kv_tombstones.c: see kv_tombstones.h. */
#include "kv_tombstones.h"

#define FOUND_BYTES_MAX ((size_t)64 << 10) /* of keys that are read before their tombstones are written */
#define SKIPPED_MAX     16                 /* other rows of `current` in a row, before `history` is read instead */

#ifndef HOLDFAST_SMALL_BOUNDS
#define PAGES_BYTES_MAX (UINT64_C(16) << 20) /* beyond this, changed pages go to the WAL before the commit */
#else                                        /* the simulator */
#define PAGES_BYTES_MAX (UINT64_C(64) << 10)
#endif

struct progress {
    const struct kv_deleted_keys *deleted;
    size_t found, written; /* keys of the deletion */
    struct buffer keys;    /* those in between, each as by buffer_view */
    struct buffer from;    /* the next key is not before this one */
};

static void found_add(struct progress *p, struct view key)
{
    buffer_view(&p->keys, key);
    p->found++;
}

static bool wants_more(const struct progress *p)
{
    return p->found < p->deleted->count && p->keys.size < FOUND_BYTES_MAX;
}

static enum err find_in_current(struct kv_cursor *keys, struct progress *p)
{
    enum err error = kv_cursor_seek(keys, (union kv_cell){.bytes = view_of(p->from.data, p->from.size)});
    for (size_t skipped = 0; error == OK && skipped < SKIPPED_MAX && wants_more(p);) {
        error = kv_cursor_next(keys);
        if (error == OK && kv_cursor_current(keys).change == p->deleted->previous_changes[p->found]) {
            found_add(p, kv_cursor_current(keys).key);
            skipped = 0;
        } else {
            skipped++;
        }
    }
    kv_cursor_end(keys);
    return error == ERR_NOT_FOUND ? OK : error;
}

static enum err find_in_history(struct kv_cursor *rows, struct progress *p)
{
    uint64_t change = p->deleted->previous_changes[p->found];
    enum err error = kv_cursor_find(rows, (union kv_cell){change});
    if (error == OK) {
        found_add(p, kv_cursor_history(rows).key);
    }
    kv_cursor_end(rows);
    if (error == ERR_NOT_FOUND) {
        return db_damaged(rows->db, "a row of history is missing, at revision %" PRId64, change_revision(change));
    }
    return error;
}

static enum err write_found(const struct kv_tombstone_tables *t, struct progress *p)
{
    struct reader in = {.data = p->keys.data, .size = p->keys.size};
    struct kv_history row = {.deleted = true};
    enum err error = OK;
    for (; error == OK && p->written < p->found; p->written++) {
        row.change = p->deleted->first_change + p->written;
        row.previous_change = p->deleted->previous_changes[p->written];
        row.key = reader_view(&in);
        ASSERT(!in.failed);
        const struct kv_current newest = {.key = row.key, .change = row.change, .depth = 1, .deleted = true};
        error = kv_insert_history(t->history, &row, 1);
        if (error == OK) {
            error = kv_insert_current(t->current, &newest);
        }
    }
    buffer_key_after(&p->from, row.key);
    p->keys.size = 0;
    return error;
}

enum err kv_tombstones_write(const struct kv_tombstone_tables *t, const struct kv_deleted_keys *d)
{
    struct progress p = {.deleted = d};
    enum err error = OK;
    buffer_append(&p.from, d->first_key.data, d->first_key.size);
    while (error == OK && p.written < d->count) {
        error = find_in_current(t->keys, &p);
        if (error == OK && wants_more(&p)) {
            error = find_in_history(t->rows, &p);
        }
        if (error == OK) {
            error = write_found(t, &p);
        }
        if (error == OK && db_cache_bytes(t->keys->db) > PAGES_BYTES_MAX) {
            error = db_spill(t->keys->db);
        }
    }
    buffer_free(&p.keys);
    buffer_free(&p.from);
    return error;
}
