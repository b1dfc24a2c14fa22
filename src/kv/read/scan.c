/* SPDX-License-Identifier: Apache-2.0 */
/* scan.c: see scan.h. */
#include "scan.h"

#include "kv/history.h"
#include "kv/write/large_delete.h"
#include "kv/memory/merge.h"
#include "kv/write/write.h"

static bool is_empty_range(const struct key_range *range)
{
    return !range->single && !range->unbounded && view_compare(range->start, range->end) >= 0;
}

void scan_begin(struct scan *s, struct key_range range, uint64_t at_most)
{
    *s = (struct scan){.range = range, .at_most = at_most, .done = is_empty_range(&range)};
}

void scan_begin_behind(struct scan *s, const struct scan *other)
{
    struct view from = scan_position(other);
    scan_begin(s, other->range, other->at_most);
    buffer_append(&s->resume, from.data, from.size);
}

void scan_free(struct scan *s)
{
    buffer_free(&s->resume);
}

void scan_go_on(struct scan *s)
{
    ASSERT(s->stopped);
    ASSERT(!s->range.single);
    s->stopped = s->done = false;
}

struct view scan_position(const struct scan *s)
{
    return s->resume.size > 0 ? view_of(s->resume.data, s->resume.size) : s->range.start;
}

static void find_node(struct kv *kv, struct scan_row *row)
{
    if (row->newest.node == NULL && !row->single) {
        /* clean: the merge found it only in kv.db */
        row->newest.node = overlay_find(&kv->overlay, row->pair.key);
    }
}

enum err scan_value(struct kv *kv, struct scan_row *row)
{
    if (row->past) {
        return OK; /* the history row had the value */
    }
    find_node(kv, row);
    enum err error = newest_value(kv, &row->newest, row->pair.key, &row->pair.value);
    row->rows_read += 1 + row->pair.value.size / SCAN_ROW_BYTES;
    return error;
}

enum err scan_value_size(struct kv *kv, struct scan_row *row, size_t *size)
{
    if (row->past) {
        *size = row->pair.value.size;
        return OK;
    }
    find_node(kv, row);
    row->rows_read++;
    const struct overlay_node *node = row->newest.node;
    if (node != NULL && node->value_known) {
        *size = node->value_size;
        return OK;
    }
    enum err error = OK;
    if (!overlay_has_room(&kv->overlay, row->pair.key.size, *size)) {
        error = kv_reader_value_size(kv->reader, row->newest.current.change, size);
        if (error != OK || !overlay_has_room(&kv->overlay, row->pair.key.size, *size)) {
            return error;
        }
    }
    error = scan_value(kv, row); /* the size takes the same page, which may not be in memory when the value is sent */
    if (error == OK) {
        *size = row->pair.value.size;
        scan_keep(kv, row, true);
    }
    return error;
}

void scan_keep(struct kv *kv, struct scan_row *row, bool value_read)
{
    if (row->past || row->newest.ended_by != NULL) { /* the cache holds newest states */
        return;
    }
    if (!row->single && !(value_read && overlay_has_room(&kv->overlay, row->pair.key.size, row->pair.value.size))) {
        return; /* a scan would replace everything in the cache */
    }
    struct overlay_node *node = row->newest.node;
    bool is_new = node == NULL || (node->clean && !node->value_known && value_read);
    if (!is_new || (row->single && !overlay_admits(&kv->overlay))) {
        return;
    }
    if (node == NULL) {
        struct kv_current current = row->newest.current;
        current.key = row->pair.key;
        overlay_cache(&kv->overlay, &current, value_read ? &row->pair.value : NULL);
    } else {
        overlay_cache_value(&kv->overlay, node, row->pair.value);
    }
}

/* Reads one key as of the scan's revision, into *alive and row->pair. */
static enum err look(struct scan *s, struct kv *kv, struct scan_row *row, struct view key, bool *alive)
{
    const struct kv_current *c = &row->newest.current;
    row->past = c->change > s->at_most;
    *alive = is_alive(c) || large_delete_is_later(&row->newest, s->at_most);
    row->pair = (struct key_value){
        .key = key,
        .create_revision = c->create_revision,
        .mod_revision = change_revision(c->change),
        .version = c->version,
        .lease = c->lease,
    };
    if (row->past) {
        struct kv_history was = {0};
        enum err error = history_find(kv, key, c->change, s->at_most, &was, &row->rows_read);
        if (error != OK) {
            return error;
        }
        *alive = was.change != 0 && !was.deleted;
        row->rows_read += was.value.size / SCAN_ROW_BYTES;
        row->pair.value = was.value;
        row->pair.create_revision = was.create_revision;
        row->pair.mod_revision = change_revision(was.change);
        row->pair.version = was.version;
        row->pair.lease = was.lease;
    }
    return OK;
}

enum err scan_key(struct kv *kv, struct view key, uint64_t at_most, struct scan_row *row)
{
    struct scan at = {.at_most = at_most};
    bool alive = false;
    *row = (struct scan_row){.single = true};
    enum err error = newest_of(kv, key, &row->newest);
    if (error == OK) {
        error = look(&at, kv, row, key, &alive);
    }
    ASSERT(alive || error != OK);
    return error;
}

/* The row of a key and that of its value count as one key. */
static void spend(struct scan *s, const struct scan_row *row, uint64_t *budget)
{
    s->keys_read += MAX(row->rows_read, UINT64_C(2)) - 1;
    *budget -= MIN(row->rows_read, *budget);
}

static enum err single(struct scan *s, struct kv *kv, uint64_t *budget, scan_visit_fn *visit, void *context)
{
    struct scan_row row = {.single = true};
    bool alive = false;
    bool go_on = true;
    enum err error = newest_of(kv, s->range.start, &row.newest);
    if (error == OK) {
        error = look(s, kv, &row, s->range.start, &alive);
    }
    if (error == OK && alive) {
        error = visit(context, kv, &row, &go_on);
    }
    if (error == OK) {
        spend(s, &row, budget);
    }
    s->stopped = !go_on;
    s->done = error != ERR_COLD;
    return error;
}

/* The successor of a key is the key with a zero byte appended. */
static void note_position(struct scan *s, const struct scan_row *row)
{
    s->resume.size = 0;
    buffer_append(&s->resume, row->newest.current.key.data, row->newest.current.key.size);
    if (!row->again) {
        buffer_u8(&s->resume, 0);
    }
}

enum err scan_slice(struct scan *s, struct kv *kv, uint64_t *budget, scan_visit_fn *visit, void *context)
{
    struct merge m;
    struct scan_row row = {0};
    bool go_on = true;
    if (s->done || *budget == 0) {
        return OK;
    }
    if (s->range.single) {
        return single(s, kv, budget, visit, context);
    }
    enum err error = merge_begin_cached(&m, kv, s->range, scan_position(s));
    while (error == OK && go_on && *budget > 0) {
        row = (struct scan_row){0};
        error = merge_next(&m, &row.newest);
        if (error != OK) {
            break;
        }
        bool alive = false;
        row.rows_read = 1 + row.newest.current.key.size / SCAN_ROW_BYTES;
        error = look(s, kv, &row, row.newest.current.key, &alive);
        if (error == OK && alive) {
            error = visit(context, kv, &row, &go_on);
        }
        if (error == ERR_COLD && s->skips_cold && !kv_reader_has_enough_misses(kv->reader)) {
            error = OK;
        } else if (error != OK) {
            row.again = true;
            note_position(s, &row);
            break;
        }
        spend(s, &row, budget);
        if (!go_on || *budget == 0 || merge_may_read(&m)) {
            note_position(s, &row);
        }
    }
    merge_end(&m);
    if (error == ERR_NOT_FOUND) {
        s->done = true;
        error = OK;
    }
    if (!go_on) {
        s->done = true;
        s->stopped = true;
    }
    return error;
}
