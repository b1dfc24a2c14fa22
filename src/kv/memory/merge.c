/* SPDX-License-Identifier: Apache-2.0 */
/* merge.c: merges three ordered sources; the newest state wins. A key that changed in both batches has one node, so the
 * two indexes never disagree. Only a row of kv.db can be older than the state in memory. */
#include "merge.h"

#include "kv/write/large_delete.h"

struct key_range key_range_of(struct view key, struct view range_end)
{
    struct key_range range = {.start = key, .end = range_end};
    range.single = range_end.size == 0;
    range.unbounded = range_end.size == 1 && range_end.data[0] == 0;
    return range;
}

static void begin_in_memory(struct merge *m, struct kv *kv, struct key_range range, struct view from)
{
    ASSERT(!range.single);
    m->open = key_index_seek(&kv->overlay.open.index, from);
    m->sealed = key_index_seek(&kv->overlay.sealed.index, from);
    m->disk = NULL;
    m->disk_passed = true;
}

enum err merge_begin(struct merge *m, struct kv *kv, struct key_range range, struct view from)
{
    begin_in_memory(m, kv, range, from);
    return stored_rows_begin(&m->stored, kv, range, from, false);
}

enum err merge_begin_cached(struct merge *m, struct kv *kv, struct key_range range, struct view from)
{
    begin_in_memory(m, kv, range, from);
    return stored_rows_begin(&m->stored, kv, range, from, true);
}

/* A key that was written after a deletion is in one of the batches for as long as that deletion is listed. */
enum err merge_begin_live(struct merge *m, struct kv *kv, struct key_range range)
{
    struct view from = range.start;
    begin_in_memory(m, kv, range, from);
    if (!large_deletes_skip(kv, &from)) {
        m->stored = (struct stored_rows){.kv = kv, .range = range};
        return OK;
    }
    return stored_rows_begin(&m->stored, kv, range, from, false);
}

enum err merge_next(struct merge *m, struct newest *out)
{
    m->stored.kv->step_rows++;
    /* Skip the row that was returned last only now, because its key was in scan_key until this call. */
    if (m->disk_passed) {
        m->disk_passed = false;
        enum err error = stored_rows_next(&m->stored, &m->disk);
        if (error != OK) {
            return error;
        }
    }
    struct view key;
    struct view open_key;
    struct view sealed_key;
    struct overlay_node *open = key_index_get(&m->open, &open_key);
    struct overlay_node *sealed = key_index_get(&m->sealed, &sealed_key);
    struct overlay_node *node = open;
    if (open == NULL || (sealed != NULL && view_compare(sealed_key, open_key) < 0)) {
        node = sealed;
    }
    bool from_disk = m->disk != NULL;
    if (node != NULL && m->disk != NULL) {
        int order = view_compare(m->disk->key, overlay_key(node));
        from_disk = order < 0;
        m->disk_passed = order <= 0;
    } else {
        m->disk_passed = m->disk != NULL;
    }
    if (!from_disk && node == NULL) {
        return ERR_NOT_FOUND;
    }
    key = from_disk ? m->disk->key : overlay_key(node);
    if (!m->stored.range.unbounded && view_compare(key, m->stored.range.end) >= 0) {
        m->disk_passed = false;
        return ERR_NOT_FOUND;
    }
    if (from_disk) {
        *out = (struct newest){.node = NULL, .current = *m->disk};
        large_delete_resolve(m->stored.kv, out);
        return OK;
    }
    if (open == node) {
        key_index_next(&m->open);
    }
    if (sealed == node) {
        key_index_next(&m->sealed);
    }
    *out = (struct newest){.node = node, .current = overlay_current(node)};
    large_delete_resolve(m->stored.kv, out);
    return OK;
}

void merge_end(struct merge *m)
{
    stored_rows_end(&m->stored);
}
