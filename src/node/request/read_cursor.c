/* SPDX-License-Identifier: Apache-2.0 */
/* read_cursor.c: see read_cursor.h. */
#include "read_cursor.h"

#include <string.h>

struct read_cursor {
    struct query *query;
    struct kv_parts parts;
    int64_t revision;    /* in the header of the answer */
    uint64_t bytes_left; /* of those that the first part has announced; only with parts.pair_bytes */
    uint64_t pairs;      /* handed out */
    struct buffer after; /* the last key of them, and a zero byte */
    uint64_t repeated;   /* so many of the next pairs were handed out before */
    uint64_t omitted;    /* pairs before the range that is read now */
};

struct read_cursor *read_cursor_create(const struct query *query, const struct kv_parts *parts,
                                       const struct result *first)
{
    struct read_cursor *cursor = mem_zalloc(sizeof(*cursor));
    cursor->query = query_create(query);
    cursor->parts = *parts;
    cursor->parts.first_pairs_max = UINT64_MAX;
    cursor->revision = first->revision;
    cursor->bytes_left = first->whole_bytes;
    return cursor;
}

void read_cursor_free(struct read_cursor **cursor)
{
    if (*cursor != NULL) {
        mem_free((*cursor)->query);
        buffer_free(&(*cursor)->after);
        mem_free(*cursor);
        *cursor = NULL;
    }
}

bool read_cursor_is_elsewhere(enum err error)
{
    return error == ERR_MOVED || error == ERR_LEADER_CHANGED;
}

static struct view last_key(const struct read_cursor *cursor)
{
    return view_of(cursor->after.data, cursor->after.size - 1);
}

struct query *read_cursor_query(struct read_cursor *cursor, struct kv_parts *parts)
{
    struct query q = *cursor->query;
    q.revision = q.revision > 0 ? q.revision : cursor->revision;
    q.serializable = false;
    if (q.sort_target == SORT_KEY && cursor->pairs > 0) {
        cursor->omitted = cursor->pairs - 1;
        q.limit -= q.limit > 0 ? (int64_t)cursor->omitted : 0;
        if (q.sort_order == SORT_DESCEND) {
            q.range_end = view_of(cursor->after.data, cursor->after.size);
        } else {
            q.key = last_key(cursor);
        }
    }
    cursor->repeated = cursor->pairs - cursor->omitted;
    *parts = cursor->parts;
    return query_create(&q);
}

static bool remove_repeated(struct read_cursor *cursor, struct result *part)
{
    size_t count = cursor->repeated < part->kv_count ? (size_t)cursor->repeated : part->kv_count;
    cursor->repeated -= count;
    if (count > 0) {
        if (cursor->repeated == 0 && !view_equal(part->kvs[count - 1].key, last_key(cursor))) {
            return false;
        }
        part->kv_count -= count;
        memmove(part->kvs, part->kvs + count, part->kv_count * sizeof(part->kvs[0]));
    }
    return part->partial || cursor->repeated == 0;
}

static bool has_announced_size(struct read_cursor *cursor, const struct result *part)
{
    for (size_t i = 0; i < part->kv_count; i++) {
        size_t size = cursor->parts.pair_bytes(&part->kvs[i]);
        if (size > cursor->bytes_left) {
            return false;
        }
        cursor->bytes_left -= size;
    }
    return part->partial || cursor->bytes_left == 0;
}

enum err read_cursor_take(struct read_cursor *cursor, struct result *part)
{
    if (!remove_repeated(cursor, part) || (cursor->parts.pair_bytes != NULL && !has_announced_size(cursor, part))) {
        return ERR_LEADER_CHANGED;
    }
    if (part->kv_count > 0) {
        cursor->pairs += part->kv_count;
        buffer_key_after(&cursor->after, part->kvs[part->kv_count - 1].key);
    }
    part->revision = cursor->revision;
    part->count += (int64_t)cursor->omitted;
    return OK;
}
