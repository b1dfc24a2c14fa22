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
    struct read_cursor *rest = mem_zalloc(sizeof(*rest));
    rest->query = query_create(query);
    rest->parts = *parts;
    rest->parts.first_pairs_max = UINT64_MAX;
    rest->revision = first->revision;
    rest->bytes_left = first->whole_bytes;
    return rest;
}

void read_cursor_free(struct read_cursor **rest)
{
    if (*rest != NULL) {
        mem_free((*rest)->query);
        buffer_free(&(*rest)->after);
        mem_free(*rest);
        *rest = NULL;
    }
}

bool read_cursor_is_elsewhere(enum err error)
{
    return error == ERR_MOVED || error == ERR_LEADER_CHANGED;
}

static struct view last_key(const struct read_cursor *rest)
{
    return view_of(rest->after.data, rest->after.size - 1);
}

struct query *read_cursor_query(struct read_cursor *rest, struct kv_parts *parts)
{
    struct query q = *rest->query;
    q.revision = q.revision > 0 ? q.revision : rest->revision;
    q.serializable = false;
    if (q.sort_target == SORT_KEY && rest->pairs > 0) {
        rest->omitted = rest->pairs - 1;
        q.limit -= q.limit > 0 ? (int64_t)rest->omitted : 0;
        if (q.sort_order == SORT_DESCEND) {
            q.range_end = view_of(rest->after.data, rest->after.size);
        } else {
            q.key = last_key(rest);
        }
    }
    rest->repeated = rest->pairs - rest->omitted;
    *parts = rest->parts;
    return query_create(&q);
}

static bool remove_repeated(struct read_cursor *rest, struct result *part)
{
    size_t count = rest->repeated < part->kv_count ? (size_t)rest->repeated : part->kv_count;
    rest->repeated -= count;
    if (count > 0) {
        if (rest->repeated == 0 && !view_equal(part->kvs[count - 1].key, last_key(rest))) {
            return false;
        }
        part->kv_count -= count;
        memmove(part->kvs, part->kvs + count, part->kv_count * sizeof(part->kvs[0]));
    }
    return part->partial || rest->repeated == 0;
}

static bool has_announced_size(struct read_cursor *rest, const struct result *part)
{
    for (size_t i = 0; i < part->kv_count; i++) {
        size_t size = rest->parts.pair_bytes(&part->kvs[i]);
        if (size > rest->bytes_left) {
            return false;
        }
        rest->bytes_left -= size;
    }
    return part->partial || rest->bytes_left == 0;
}

enum err read_cursor_take(struct read_cursor *rest, struct result *part)
{
    if (!remove_repeated(rest, part) || (rest->parts.pair_bytes != NULL && !has_announced_size(rest, part))) {
        return ERR_LEADER_CHANGED;
    }
    if (part->kv_count > 0) {
        rest->pairs += part->kv_count;
        buffer_key_after(&rest->after, part->kvs[part->kv_count - 1].key);
    }
    part->revision = rest->revision;
    part->count += (int64_t)rest->omitted;
    return OK;
}
