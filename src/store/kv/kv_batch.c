/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_batch.c: encodes the rows of a batch on their way from the apply actor to the flush actor. They are packed into
 * buffers, so that a batch of thousands of changes needs only a few allocations. A batch never leaves the process;
 * one that cannot be decoded is a bug and asserts.
 */
#include "kv_batch.h"

#include "transfer.h"

#define PIECE_BYTES_MIN     ((size_t)256)
#define PIECE_BYTES_MAX     ((size_t)256 << 10) /* unless one row is larger */
#define HISTORY_ROW_BYTES   (6 * 8 + 1 + 2 * 4) /* besides key and value */
#define HISTORY_PREVIOUS_AT ((size_t)4 * 8)     /* where transfer_row_encode puts previous_change */

struct kv_batch *kv_batch_create_first(uint64_t cluster_id, unsigned feature_level)
{
    struct kv_batch *b = mem_zalloc(sizeof(*b));
    b->applied_index = b->applied_term = 1;
    b->revision = 1;
    b->members = mem_zalloc(sizeof(*b->members));
    b->members->cluster_id = cluster_id;
    b->members->feature_level = feature_level;
    return b;
}

/*
 * The rows of history are kept in several buffers, the *pieces*. Returns the last piece, after adding one if the row
 * does not fit. A new piece holds a whole number of rows of this size, and about doubles the total room.
 */
static struct buffer *piece_for(struct kv_batch *b, size_t row_bytes)
{
    if (b->piece_count > 0) {
        struct buffer *last = &b->history[b->piece_count - 1];
        if (last->capacity - last->size >= row_bytes) {
            return last;
        }
    }
    size_t capacity = b->history_bytes + PIECE_BYTES_MIN;
    capacity = MIN(capacity, PIECE_BYTES_MAX);
    capacity = capacity < row_bytes ? row_bytes : capacity - capacity % row_bytes;
    ARRAY_RESERVE(b->history, b->piece_capacity, b->piece_count + 1);
    b->history[b->piece_count] = (struct buffer){.data = mem_alloc(capacity), .capacity = capacity};
    b->history_capacity += capacity;
    return &b->history[b->piece_count++];
}

void kv_batch_add_history(struct kv_batch *b, const struct kv_history *row)
{
    size_t row_bytes = HISTORY_ROW_BYTES + row->key.size + row->value.size;
    struct buffer *piece = piece_for(b, row_bytes);
    size_t end = piece->size + row_bytes;
    b->last_history = (struct kv_batch_place){.piece = b->piece_count - 1, .offset = piece->size};
    transfer_row_encode(row, piece);
    ASSERT(piece->size == end);
    b->history_bytes += row_bytes;
    b->history_count++;
}

void kv_batch_relink(struct kv_batch *b, struct kv_batch_place place, uint64_t previous_change)
{
    ASSERT(place.piece < b->piece_count);
    struct buffer *piece = &b->history[place.piece];
    size_t size = piece->size;
    ASSERT(place.offset + HISTORY_ROW_BYTES <= size);
    piece->size = place.offset + HISTORY_PREVIOUS_AT;
    buffer_u64(piece, previous_change);
    piece->size = size;
}

void kv_batch_add_current(struct kv_batch *b, const struct kv_current *row)
{
    buffer_u64(&b->current, row->change);
    buffer_u64(&b->current, (uint64_t)row->create_revision);
    buffer_u64(&b->current, (uint64_t)row->version);
    buffer_u64(&b->current, (uint64_t)row->lease);
    buffer_u64(&b->current, row->depth);
    buffer_u8(&b->current, row->deleted ? 1 : 0);
    buffer_view(&b->current, row->key);
    b->current_count++;
}

void kv_batch_add_lease(struct kv_batch *b, const struct kv_lease *row, bool ended)
{
    buffer_u64(&b->leases, (uint64_t)row->id);
    buffer_u64(&b->leases, (uint64_t)row->ttl_s);
    buffer_u64(&b->leases, row->deadline_us);
    buffer_u64(&b->leases, row->granted_us);
    buffer_u8(&b->leases, ended ? 1 : 0);
    b->lease_count++;
}

void kv_batch_add_system(struct kv_batch *b, struct view name, struct view value, bool removed)
{
    buffer_u8(&b->system, removed ? 1 : 0);
    buffer_view(&b->system, name);
    buffer_view(&b->system, value);
    b->system_count++;
}

void kv_batch_free(struct kv_batch **b)
{
    struct kv_batch *batch = *b;
    *b = NULL;
    if (batch == NULL) {
        return;
    }
    mem_free(batch->members);
    while (batch->deleted != NULL) {
        struct kv_deleted_keys *d = batch->deleted;
        batch->deleted = d->next;
        bytes_free(&d->first_key);
        mem_free(d->previous_changes);
        mem_free(d);
    }
    for (size_t i = 0; i < batch->piece_count; i++) {
        buffer_free(&batch->history[i]);
    }
    mem_free(batch->history);
    buffer_free(&batch->current);
    buffer_free(&batch->leases);
    buffer_free(&batch->system);
    bytes_free(&batch->dropped.from);
    bytes_free(&batch->dropped.to);
    mem_free(batch);
}

void kv_batch_history_start(const struct kv_batch *b, struct kv_batch_cursor *at)
{
    *at = (struct kv_batch_cursor){.left = b->history_count, .next_piece = b->history};
}

bool kv_batch_history_next(struct kv_batch_cursor *at, struct kv_history *out)
{
    if (at->left == 0) {
        ASSERT(at->in.size == 0);
        return false;
    }
    if (at->in.size == 0) {
        at->in = (struct reader){.data = at->next_piece->data, .size = at->next_piece->size};
        at->next_piece++;
    }
    at->left--;
    bool decoded = transfer_row_decode(&at->in, out);
    ASSERT(decoded);
    return true;
}

void kv_batch_current_start(const struct kv_batch *b, struct kv_batch_cursor *at)
{
    at->in = (struct reader){.data = b->current.data, .size = b->current.size};
    at->left = b->current_count;
}

bool kv_batch_current_next(struct kv_batch_cursor *at, struct kv_current *out)
{
    if (at->left == 0) {
        ASSERT(at->in.size == 0);
        return false;
    }
    at->left--;
    out->change = reader_u64(&at->in);
    out->create_revision = (int64_t)reader_u64(&at->in);
    out->version = (int64_t)reader_u64(&at->in);
    out->lease = (int64_t)reader_u64(&at->in);
    out->depth = reader_u64(&at->in);
    out->deleted = reader_u8(&at->in) != 0;
    out->key = reader_view(&at->in);
    ASSERT(!at->in.failed);
    return true;
}

void kv_batch_lease_start(const struct kv_batch *b, struct kv_batch_cursor *at)
{
    at->in = (struct reader){.data = b->leases.data, .size = b->leases.size};
    at->left = b->lease_count;
}

bool kv_batch_lease_next(struct kv_batch_cursor *at, struct kv_lease *out, bool *ended)
{
    if (at->left == 0) {
        ASSERT(at->in.size == 0);
        return false;
    }
    at->left--;
    out->id = (int64_t)reader_u64(&at->in);
    out->ttl_s = (int64_t)reader_u64(&at->in);
    out->deadline_us = reader_u64(&at->in);
    out->granted_us = reader_u64(&at->in);
    *ended = reader_u8(&at->in) != 0;
    ASSERT(!at->in.failed);
    return true;
}

void kv_batch_system_start(const struct kv_batch *b, struct kv_batch_cursor *at)
{
    at->in = (struct reader){.data = b->system.data, .size = b->system.size};
    at->left = b->system_count;
}

bool kv_batch_system_next(struct kv_batch_cursor *at, struct view *name, struct view *value, bool *removed)
{
    if (at->left == 0) {
        ASSERT(at->in.size == 0);
        return false;
    }
    at->left--;
    *removed = reader_u8(&at->in) != 0;
    *name = reader_view(&at->in);
    *value = reader_view(&at->in);
    ASSERT(!at->in.failed);
    return true;
}
