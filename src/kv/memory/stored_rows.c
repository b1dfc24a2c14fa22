/* SPDX-License-Identifier: Apache-2.0 */
/* stored_rows.c: see stored_rows.h. */
#include "stored_rows.h"

static enum err go_to(struct stored_rows *s, struct view key, bool use_cache)
{
    const struct key_block *block = NULL;
    s->cached.block = NULL;
    if (!s->range.unbounded && view_compare(key, s->range.end) >= 0) {
        return OK;
    }
    enum err error = use_cache ? key_cache_block(&s->kv->keys, s->kv->reader, key, &block) : OK;
    if (error == OK && block != NULL) {
        s->cached = key_block_seek(block, key);
    } else if (error == OK) {
        error = kv_reader_scan_start(s->kv->reader, key);
        s->reading = error == OK;
    }
    return error;
}

enum err stored_rows_begin(struct stored_rows *s, struct kv *kv, struct key_range range, struct view from,
                           bool use_cache)
{
    *s = (struct stored_rows){.kv = kv, .range = range};
    kv->scanning = true;
    return go_to(s, from, use_cache && overlay_is_tidy(&kv->overlay));
}

/* Counts the compacted tombstones among the rows. Prefetches the nodes of live keys, because the owner will ask for
 * their values. */
static void note_cached(struct stored_rows *s)
{
    struct key_set live;
    live.count = 0;
    for (const struct kv_current *row = s->rows; row < s->rows + s->count; row++) {
        s->stale += row->deleted && change_revision(row->change) < s->kv->compact_revision ? 1 : -1;
        if (!row->deleted) {
            live.keys[live.count++] = row->key;
        }
    }
    overlay_prefetch(&s->kv->overlay, &live);
}

/* Takes the next rows of the block, or goes to the key that follows its range. */
static enum err take_cached(struct stored_rows *s)
{
    struct buffer *key = &s->kv->scan_key;
    struct view last = s->cached.block->last;
    s->count = key_block_take(&s->cached, ARRAY_COUNT(s->rows), s->rows, key);
    if (s->count > 0) {
        note_cached(s);
        return OK;
    }
    if (last.size == 0) {
        s->cached.block = NULL;
        return OK;
    }
    buffer_key_after(key, last);
    return go_to(s, view_of(key->data, key->size), s->stale <= STORED_ROWS_STALE_MAX);
}

/* The key is copied, because the reader's views are valid only for a short time. */
static enum err take_read(struct stored_rows *s)
{
    struct buffer *key = &s->kv->scan_key;
    struct kv_current *row = &s->rows[0];
    enum err error = kv_reader_scan_next(s->kv->reader, row);
    if (error != OK) {
        return error == ERR_NOT_FOUND ? OK : error;
    }
    key->size = 0;
    buffer_append(key, row->key.data, row->key.size);
    row->key = view_of(key->data, key->size);
    s->count = 1;
    return OK;
}

enum err stored_rows_next(struct stored_rows *s, const struct kv_current **out)
{
    enum err error = OK;
    if (s->returned == s->count) {
        s->returned = s->count = 0;
    }
    while (error == OK && s->count == 0 && s->cached.block != NULL) { /* each turn without rows goes to a later block */
        error = take_cached(s);
    }
    if (error == OK && s->count == 0 && s->reading) {
        error = take_read(s);
    }
    *out = s->count > 0 ? &s->rows[s->returned++] : NULL;
    return error;
}

void stored_rows_end(struct stored_rows *s)
{
    s->kv->scanning = false;
    if (s->reading) {
        kv_reader_scan_end(s->kv->reader);
        s->reading = false;
    }
}
