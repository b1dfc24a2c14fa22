/* SPDX-License-Identifier: Apache-2.0 */
/* size_count.c: see size_count.h. */
#include "size_count.h"

#include "kv/history.h"
#include "kv/memory/merge.h"
#include "look_ahead.h"
#include "sizes.h"

#include <string.h>

#define SLICE_ROWS_MAX   UINT64_C(64) /* entries wait for a slice, and its rows lie on different pages */
#define ANSWER_ROWS_MAX  8192         /* each may need a read from the disk, and the call has a deadline */
#define ANSWER_BYTES_MAX ((size_t)128 << 10)

struct size_count {
    const struct query *query;
    struct buffer key; /* the position */
    uint64_t next_change;
    uint64_t rows, slice_end; /* rows that were looked at, and that number at the end of this slice */
    struct buffer sizes;      /* the complete ones, encoded */
    struct folder_size open;  /* the last one */
    struct buffer open_name;
};

static struct view position(const struct size_count *c)
{
    return view_of(c->key.data, c->key.size);
}

static void move_to(struct size_count *c, struct view key, uint64_t change)
{
    c->key.size = 0;
    buffer_append(&c->key, key.data, key.size);
    c->next_change = change;
}

struct size_count *size_count_create(const struct query *query)
{
    struct size_count *c = mem_zalloc(sizeof(*c));
    c->query = query;
    move_to(c, query->key, query->next_change);
    return c;
}

void size_count_free(struct size_count **count)
{
    struct size_count *c = *count;
    *count = NULL;
    buffer_free(&c->key);
    buffer_free(&c->sizes);
    buffer_free(&c->open_name);
    mem_free(c);
}

static struct view without_prefix(const struct size_count *c, struct view key)
{
    size_t skipped = MIN(c->query->prefix_size, key.size);
    return view_of(key.data + skipped, key.size - skipped);
}

static void close_size(struct size_count *c)
{
    if (c->open.keys + c->open.history_rows > 0) {
        folder_size_encode(&c->open, &c->sizes);
    }
}

static void open_size_of(struct size_count *c, struct view key)
{
    struct view rest = without_prefix(c, key), separator = c->query->body;
    const uint8_t *found = memmem(rest.data, rest.size, separator.data, separator.size);
    struct view name = found != NULL ? view_of(key.data, (size_t)(found - key.data) + separator.size) : key;
    if (!view_equal(name, c->open.name)) {
        close_size(c);
        c->open_name.size = 0;
        buffer_append(&c->open_name, name.data, name.size);
        c->open = (struct folder_size){.name = view_of(c->open_name.data, name.size), .folder = found != NULL};
    }
}

static void add_row(struct folder_size *size, bool live, uint64_t bytes)
{
    if (live) {
        size->keys++;
        size->live_bytes += bytes;
    } else {
        size->history_rows++;
        size->history_bytes += bytes;
    }
}

/* Counts at least one version of the key, and moves the position. */
static enum err count_key(struct size_count *c, struct kv *kv, const struct newest *newest)
{
    struct view key = newest->current.key;
    bool resumed = c->next_change != 0 && view_equal(key, position(c));
    bool live = !resumed && !newest->current.deleted;
    uint64_t change = resumed ? c->next_change : newest->current.change;
    open_size_of(c, key);
    bool lacks_tombstone = !resumed && newest->ended_by != NULL; /* a large deletion writes that row later */
    do {
        struct kv_row_size row = {0};
        enum err error = history_row_size(kv, key, change, &row);
        if (error == OK) {
            add_row(&c->open, live, key.size + row.value_size);
        } else if (error != ERR_NOT_FOUND) {
            return error;
        }
        if (lacks_tombstone) {
            add_row(&c->open, false, key.size);
        }
        live = lacks_tombstone = false;
        change = row.previous_change;
        c->rows++;
        move_to(c, key, change);
    } while (change != 0 && c->rows < c->slice_end);
    if (change == 0) {
        buffer_u8(&c->key, 0); /* the least key after it */
    }
    return OK;
}

static bool is_full(const struct size_count *c)
{
    return c->rows >= ANSWER_ROWS_MAX || c->sizes.size >= ANSWER_BYTES_MAX;
}

/* ERR_NOT_FOUND: the range has no further key. */
static enum err count_slice(struct size_count *c, struct kv *kv, struct key_range range)
{
    struct merge merge;
    enum err error = merge_begin(&merge, kv, range, position(c));
    while (error == OK && c->rows < c->slice_end && !is_full(c)) {
        struct newest newest;
        error = merge_next(&merge, &newest);
        if (error == OK) {
            error = count_key(c, kv, &newest);
        }
    }
    merge_end(&merge);
    if (error == ERR_COLD && c->next_change == 0) {
        range.start = position(c);
        look_ahead_range(kv, range, true, SLICE_ROWS_MAX);
    }
    return error;
}

static void answer(struct size_count *c, bool more, struct result *result)
{
    struct buffer next = {0}, message = {0};
    if (more) {
        struct view rest = without_prefix(c, position(c));
        buffer_u64(&next, c->next_change);
        buffer_append(&next, rest.data, rest.size);
    }
    close_size(c);
    buffer_view(&message, view_of(next.data, next.size));
    buffer_append(&message, c->sizes.data, c->sizes.size);
    result_set_message(result, view_of(message.data, message.size));
    buffer_free(&message);
    buffer_free(&next);
}

enum err size_count_step(struct size_count *c, struct kv *kv, uint64_t rows_max, struct result *result, bool *done)
{
    struct key_range range = key_range_of(c->query->key, c->query->range_end);
    *done = true;
    if (range.single || range.start.size == 0 || c->query->body.size == 0) {
        result->error = ERR_INVALID;
        return OK;
    }
    /* The group may give keys away between two slices. */
    if (!ranges_have(kv, position(c), view_of(NULL, 0))) {
        if (c->rows > 0) {
            answer(c, true, result);
        } else {
            result->error = ERR_MOVED;
        }
        return OK;
    }
    struct view group_end = kv_served(kv).to;
    bool goes_on_elsewhere = group_end.size > 0 && (range.unbounded || view_compare(group_end, range.end) < 0);
    if (goes_on_elsewhere) {
        range = (struct key_range){.start = range.start, .end = group_end};
    }
    c->slice_end = c->rows + MIN(rows_max, SLICE_ROWS_MAX);
    enum err error = count_slice(c, kv, range);
    if (error == ERR_NOT_FOUND) {
        move_to(c, range.end, 0);
        answer(c, goes_on_elsewhere, result);
        return OK;
    }
    *done = error == OK && is_full(c);
    if (*done) {
        answer(c, true, result);
    }
    return error;
}
