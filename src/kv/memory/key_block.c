/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_block.c: see key_block.h. Numbers take seven bits in each byte, low bits first. A row is:
 *
 *   shared     how many bytes its key has in common with the beginning of `last`
 *   the size of the rest of the key, and the size of the state
 *   the rest of the key
 *   the state: revision, order in the revision, revision - create_revision, version, lease, 2 * depth + deleted
 *
 * A greater key shares at least as much with `last`. So rows are ordered by `shared`, and then by the rest.
 */
#include "key_block.h"

#include <string.h>

#define NUMBER_BYTES_MAX 10
#define HEAD_BYTES_MAX   (3 * NUMBER_BYTES_MAX)
#define STATE_BYTES_MAX  (6 * NUMBER_BYTES_MAX)

struct packed_row {
    size_t shared;
    struct view rest, state;
};

static uint8_t *number_put(uint8_t *at, uint64_t number)
{
    for (; number >= 0x80; number >>= 7) {
        *at++ = (uint8_t)(number | 0x80);
    }
    *at = (uint8_t)number;
    return at + 1;
}

static inline uint64_t number_take(const uint8_t **at)
{
    uint64_t number = 0;
    unsigned shift = 0;
    for (; **at >= 0x80; shift += 7) {
        number |= (uint64_t)(*(*at)++ & 0x7f) << shift;
    }
    return number | (uint64_t)(*(*at)++) << shift;
}

static struct view state_pack(const struct kv_current *row, uint8_t room[STATE_BYTES_MAX])
{
    uint64_t revision = (uint64_t)change_revision(row->change);
    uint8_t *at = number_put(room, revision);
    at = number_put(at, row->change & CHANGE_SUB_MAX);
    at = number_put(at, revision - (uint64_t)row->create_revision);
    at = number_put(at, (uint64_t)row->version);
    at = number_put(at, (uint64_t)row->lease);
    at = number_put(at, 2 * row->depth + (row->deleted ? 1 : 0));
    return view_of(room, (size_t)(at - room));
}

static void state_unpack(const uint8_t *at, struct kv_current *out)
{
    uint64_t revision = number_take(&at);
    out->change = change_id((int64_t)revision, (uint32_t)number_take(&at));
    out->create_revision = (int64_t)(revision - number_take(&at));
    out->version = (int64_t)number_take(&at);
    out->lease = (int64_t)number_take(&at);
    uint64_t both = number_take(&at);
    out->depth = both / 2;
    out->deleted = both % 2 != 0;
}

static struct packed_row row_of(struct view key, struct view state, struct view last)
{
    size_t shared = view_shared(key, last);
    return (struct packed_row){.shared = shared, .rest = view_of(key.data + shared, key.size - shared), .state = state};
}

static struct view head_pack(const struct packed_row *row, uint8_t room[HEAD_BYTES_MAX])
{
    const uint8_t *end = number_put(number_put(number_put(room, row->shared), row->rest.size), row->state.size);
    return view_of(room, (size_t)(end - room));
}

static void row_put(uint8_t *at, struct view head, const struct packed_row *row)
{
    (void)view_put(&at, head);
    (void)view_put(&at, row->rest);
    (void)view_put(&at, row->state);
}

static void row_append(struct buffer *to, struct packed_row row)
{
    uint8_t room[HEAD_BYTES_MAX];
    struct view head = head_pack(&row, room);
    row_put(buffer_extend(to, head.size + row.rest.size + row.state.size), head, &row);
}

static inline struct packed_row row_take(const uint8_t **at)
{
    struct packed_row row = {.shared = number_take(at)};
    row.rest.size = number_take(at);
    row.state.size = number_take(at);
    row.rest.data = *at;
    row.state.data = *at + row.rest.size;
    *at += row.rest.size + row.state.size;
    return row;
}

static void key_append(const struct key_block *b, const struct packed_row *row, struct buffer *to)
{
    buffer_append(to, b->last.data, row->shared);
    buffer_append(to, row->rest.data, row->rest.size);
}

/* The whole key of a row, in `room`. */
static struct view key_of(const struct key_block *b, const struct packed_row *row, struct buffer *room)
{
    room->size = 0;
    key_append(b, row, room);
    return view_of(room->data, room->size);
}

static inline int row_order(const struct packed_row *a, const struct packed_row *b)
{
    if (a->shared != b->shared) {
        return a->shared < b->shared ? -1 : 1;
    }
    if (a->rest.size > 0 && b->rest.size > 0 && a->rest.data[0] != b->rest.data[0]) { /* saves most calls */
        return a->rest.data[0] - b->rest.data[0];
    }
    return view_compare(a->rest, b->rest);
}

/* The bytes of the row with this key. If there is none: no bytes, at the place where it belongs. */
static struct view search(const struct key_block *b, const struct packed_row *wanted)
{
    const uint8_t *at = b->data.data + b->first_size;
    for (uint32_t i = 0; i < b->count; i++) {
        const uint8_t *start = at;
        const struct packed_row row = row_take(&at);
        int order = row_order(&row, wanted);
        if (order >= 0) {
            return view_of(start, order == 0 ? (size_t)(at - start) : 0);
        }
    }
    return view_of(at, 0);
}

/* Replaces old_size bytes at `offset` with room for new_size bytes, and returns the room. */
static uint8_t *splice(struct bytes *data, size_t offset, size_t old_size, size_t new_size)
{
    size_t after = data->size - offset - old_size;
    data->size = offset + new_size + after;
    if (new_size > old_size) {
        data->data = mem_realloc(data->data, data->size);
    }
    if (new_size != old_size) {
        memmove(data->data + offset + new_size, data->data + offset + old_size, after);
    }
    if (new_size < old_size) {
        data->data = mem_realloc(data->data, data->size);
    }
    return data->data + offset;
}

/* The rows are packed as for a block without an end, so each has its whole key. */
void key_rows_add(struct key_rows *rows, const struct kv_current *row)
{
    uint8_t room[STATE_BYTES_MAX];
    row_append(&rows->bytes, (struct packed_row){.rest = row->key, .state = state_pack(row, room)});
    rows->count++;
}

struct view key_block_first(const struct key_block *b)
{
    return view_of(b->data.data, b->first_size);
}

void key_block_prepend(struct key_block *b, struct view first, const struct key_rows *rows)
{
    struct buffer front = {0};
    const uint8_t *at = rows->bytes.data;
    ASSERT(first.size > 0);
    buffer_append(&front, first.data, first.size);
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct packed_row row = row_take(&at);
        row_append(&front, row_of(row.rest, row.state, b->last));
    }
    memcpy(splice(&b->data, 0, b->first_size, front.size), front.data, front.size);
    b->first_size = (uint32_t)first.size;
    b->count += rows->count;
    buffer_free(&front);
}

bool key_block_find(const struct key_block *b, struct view key, struct kv_current *out)
{
    const struct packed_row wanted = row_of(key, view_of(NULL, 0), b->last);
    struct view found = search(b, &wanted);
    if (found.size > 0) {
        state_unpack(row_take(&found.data).state.data, out);
        out->key = key;
    }
    return found.size > 0;
}

struct key_block_cursor key_block_seek(const struct key_block *b, struct view key)
{
    const struct packed_row wanted = row_of(key, view_of(NULL, 0), b->last);
    return (struct key_block_cursor){.block = b, .at = search(b, &wanted).data};
}

size_t key_block_take(struct key_block_cursor *c, size_t most, struct kv_current *rows, struct buffer *keys)
{
    const uint8_t *end = c->block->data.data + c->block->data.size;
    size_t count = 0;
    keys->size = 0;
    for (; count < most && c->at < end && keys->size < KEY_BLOCK_BYTES; count++) {
        const struct packed_row row = row_take(&c->at);
        key_append(c->block, &row, keys);
        rows[count].key.size = row.shared + row.rest.size;
        state_unpack(row.state.data, &rows[count]);
    }
    const uint8_t *key = keys->data; /* only now it no longer moves */
    for (size_t i = 0; i < count; i++) {
        rows[i].key.data = key;
        key += rows[i].key.size;
    }
    return count;
}

void key_block_set(struct key_block *b, const struct kv_current *row)
{
    uint8_t head_room[HEAD_BYTES_MAX];
    uint8_t state_room[STATE_BYTES_MAX];
    const struct packed_row packed = row_of(row->key, state_pack(row, state_room), b->last);
    struct view head = head_pack(&packed, head_room);
    struct view old = search(b, &packed);
    size_t size = head.size + packed.rest.size + packed.state.size;
    row_put(splice(&b->data, (size_t)(old.data - b->data.data), old.size, size), head, &packed);
    b->count += old.size == 0 ? 1 : 0;
}

bool key_block_is_too_large(const struct key_block *b)
{
    return b->count > 2 * KEY_BLOCK_ROWS || (b->count > 1 && b->data.size > (size_t)2 * KEY_BLOCK_BYTES);
}

void key_block_split(struct key_block *b, struct key_block *left, struct arena *arena)
{
    struct key_rows moved = {.count = b->count / 2};
    struct buffer key = {0};
    const uint8_t *at = b->data.data + b->first_size;
    ASSERT(moved.count > 0);
    for (uint32_t i = 0; i < moved.count; i++) {
        const struct packed_row row = row_take(&at);
        row_append(&moved.bytes, (struct packed_row){.rest = key_of(b, &row, &key), .state = row.state});
    }
    *left = (struct key_block){.last = arena_copy(arena, view_of(key.data, key.size))};
    key_block_prepend(left, key_block_first(b), &moved);

    buffer_u8(&key, 0); /* the least key after left->last */
    memcpy(splice(&b->data, 0, (size_t)(at - b->data.data), key.size), key.data, key.size);
    b->first_size = (uint32_t)key.size;
    b->count -= moved.count;
    buffer_free(&moved.bytes);
    buffer_free(&key);
}

void key_block_check(const struct key_block *b)
{
    struct buffer room = {0};
    struct packed_row before = {0};
    const uint8_t *at = b->data.data + b->first_size;
    for (uint32_t i = 0; i < b->count; i++) {
        const struct packed_row row = row_take(&at);
        struct view key = key_of(b, &row, &room);
        ASSERT(i == 0 ? view_compare(key_block_first(b), key) <= 0 : row_order(&before, &row) < 0);
        ASSERT(b->last.size == 0 || view_compare(key, b->last) <= 0);
        before = row;
    }
    ASSERT(at == b->data.data + b->data.size);
    buffer_free(&room);
}
