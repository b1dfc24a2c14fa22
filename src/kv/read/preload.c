/* SPDX-License-Identifier: Apache-2.0 */
/* preload.c: see preload.h. */
#include "preload.h"

#include <stdlib.h>

void preload_begin(struct preload *p, const struct scan *from, uint64_t keys_max, size_t value_size)
{
    ASSERT(keys_max > 0);
    *p = (struct preload){.keys_left = keys_max, .value_size = value_size};
    scan_begin_behind(&p->keys, from);
}

void preload_free(struct preload *p)
{
    scan_free(&p->keys);
    mem_free(p->changes);
    *p = (struct preload){0};
}

static enum err note_key(void *context, struct kv *kv, struct scan_row *row, bool *go_on)
{
    struct preload *p = context;
    bool fits = overlay_has_room(&kv->overlay, row->pair.key.size + p->count * p->value_size, p->value_size);
    if (fits && !row->past && row->newest.ended_by == NULL) {
        const struct overlay_node *node = overlay_find(&kv->overlay, row->pair.key);
        if (node == NULL || !node->value_known) {
            ARRAY_RESERVE(p->changes, p->capacity, p->count + 1);
            p->changes[p->count++] = row->newest.current.change;
        }
        if (node == NULL) {
            overlay_cache(&kv->overlay, &row->newest.current, NULL);
        }
    }
    p->keys_left = fits ? p->keys_left - 1 : 0;
    *go_on = p->keys_left > 0 && p->count < PRELOAD_ROUND_ROWS;
    return OK;
}

static int compare_changes(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

/* Reads the row of this change. *row is the row that was read last, or zeroed. A step to the next row saves a
 * search. */
static enum err read_row(struct kv_reader *reader, uint64_t change, struct kv_history *row)
{
    if (row->change != 0 && (change == row->change + 1 || change == change_id(change_revision(row->change) + 1, 0))) {
        enum err error = kv_reader_history_next(reader, row);
        if (error != OK || row->change == change) {
            return error;
        }
    }
    kv_reader_history_end(reader);
    enum err error = kv_reader_history_start(reader, change);
    if (error != OK) {
        return error;
    }
    return kv_reader_history_next(reader, row);
}

/* A value that does not fit ends the work: the guess was wrong, and the range would read such values again. */
static enum err load_values(struct preload *p, struct kv *kv, uint64_t *budget)
{
    struct kv_history row = {0};
    enum err error = OK;
    for (; !p->done && *budget > 0 && p->loaded < p->count; --*budget) {
        kv->history_disk_reads++;
        error = read_row(kv->reader, p->changes[p->loaded++], &row);
        p->done = error != OK || !overlay_has_room(&kv->overlay, 0, row.value.size);
        struct overlay_node *node = p->done ? NULL : overlay_find(&kv->overlay, row.key);
        if (node != NULL && node->clean && !node->value_known && node->change == row.change) {
            overlay_cache_value(&kv->overlay, node, row.value);
        }
    }
    kv_reader_history_end(kv->reader);
    return error == ERR_NOT_FOUND ? OK : error;
}

enum err preload_slice(struct preload *p, struct kv *kv, uint64_t *budget)
{
    if (!p->keys.done) {
        enum err error = scan_slice(&p->keys, kv, budget, note_key, p);
        if (error != OK || !p->keys.done) {
            return error;
        }
        if (p->count > 1) {
            qsort(p->changes, p->count, sizeof(*p->changes), compare_changes);
        }
    }
    enum err error = load_values(p, kv, budget);
    if (!p->done && p->loaded == p->count) {
        p->loaded = p->count = 0;
        p->done = !p->keys.stopped || p->keys_left == 0;
        if (!p->done) {
            scan_go_on(&p->keys);
        }
    }
    return error;
}
