/* SPDX-License-Identifier: Apache-2.0 */
/*
 * result.c: the state machine's answer. Pairs are copied into chunks of bytes. A chunk never moves and never grows, so
 * the views in `kvs` stay valid while pairs are added. (The array of pairs itself may move.)
 *
 * Invariants
 *  1. used <= size in each chunk. The newest chunk is the first of the list.
 *  2. While kv_capacity is 1, `kvs` lies in the first chunk that was made. Most results have one pair, and so save an
 *     allocation.
 */
#include "command.h"

#include <string.h>

#define RESULT_CHUNK_BYTES_FIRST 128
#define RESULT_CHUNK_BYTES_MAX   (1024 * 1024)

struct result_chunk {
    struct result_chunk *older;
    size_t used, size;
    _Alignas(struct key_value) uint8_t bytes[];
};

struct result *result_create(void)
{
    return mem_zalloc(sizeof(struct result));
}

/* Room for `size` bytes that does not move until result_free. */
static void *reserve(struct result *r, size_t size)
{
    struct result_chunk *chunk = r->chunks;
    if (chunk == NULL || chunk->size - chunk->used < size) {
        size_t chunk_size = chunk == NULL ? RESULT_CHUNK_BYTES_FIRST : chunk->size * 2;
        if (chunk_size > RESULT_CHUNK_BYTES_MAX) {
            chunk_size = RESULT_CHUNK_BYTES_MAX;
        }
        if (chunk_size < size) {
            chunk_size = size;
        }
        chunk = mem_alloc(sizeof(*chunk) + chunk_size);
        *chunk = (struct result_chunk){.older = r->chunks, .size = chunk_size};
        r->chunks = chunk;
    }
    uint8_t *start = chunk->bytes + chunk->used;
    chunk->used += size;
    return start;
}

/* Makes room for one more pair in `kvs`, and returns room for its `size` bytes. */
static uint8_t *reserve_pair(struct result *r, size_t size)
{
    if (r->kv_capacity == 0) {
        r->kvs = reserve(r, sizeof(r->kvs[0]) + size);
        r->kv_capacity = 1;
        return (uint8_t *)(r->kvs + 1);
    }
    if (r->kv_capacity == 1 && r->kv_count == 1) {
        r->kvs = mem_dup(r->kvs, sizeof(r->kvs[0]));
    }
    ARRAY_RESERVE(r->kvs, r->kv_capacity, r->kv_count + 1);
    return reserve(r, size);
}

void result_add(struct result *r, const struct key_value *kv, bool keys_only)
{
    struct view value = keys_only ? view_of(NULL, 0) : kv->value;
    ASSERT(kv->key.size <= SIZE_MAX / 4);
    ASSERT(value.size <= SIZE_MAX / 4);
    uint8_t *to = reserve_pair(r, kv->key.size + value.size);
    struct key_value *added = &r->kvs[r->kv_count++];
    *added = *kv;
    added->key = view_put(&to, kv->key);
    added->value = view_put(&to, value);
    r->bytes += kv->key.size + value.size;
}

void result_set_message(struct result *r, struct view message)
{
    result_add(r, &(struct key_value){.value = message}, false);
}

struct view result_message(const struct result *r)
{
    return r != NULL && r->kv_count > 0 ? r->kvs[0].value : view_of(NULL, 0);
}

void result_add_lease(struct result *r, const struct lease_info *lease)
{
    ARRAY_RESERVE(r->leases, r->lease_capacity, r->lease_count + 1);
    r->leases[r->lease_count++] = *lease;
}

/* The answer to a txn is a tree. Its results are freed from a list, without recursion. */
void result_free(struct result **r)
{
    struct result *first = *r;
    *r = NULL;
    while (first != NULL) {
        struct result *freed = first;
        first = freed->next;
        for (size_t i = 0; i < freed->response_count; i++) {
            struct result *inner = freed->responses[i].result;
            if (inner != NULL) {
                inner->next = first;
                first = inner;
            }
        }
        while (freed->chunks != NULL) {
            struct result_chunk *chunk = freed->chunks;
            freed->chunks = chunk->older;
            mem_free(chunk);
        }
        if (freed->kv_capacity > 1) {
            mem_free(freed->kvs);
        }
        mem_free(freed->leases);
        mem_free(freed->responses);
        mem_free(freed);
    }
}
