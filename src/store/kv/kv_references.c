/* SPDX-License-Identifier: Apache-2.0 */
/* kv_references.c: see kv_references.h. */
#include "kv_references.h"

#define RUN_CHANGES 64
#define VARINT_BITS 7
#define VARINT_MORE (1U << VARINT_BITS)

static void varint_write(struct buffer *out, uint64_t number)
{
    for (; number >= VARINT_MORE; number >>= VARINT_BITS) {
        buffer_u8(out, (uint8_t)(number | VARINT_MORE));
    }
    buffer_u8(out, (uint8_t)number);
}

static uint64_t varint_read(const uint8_t **at)
{
    uint64_t number = 0;
    for (unsigned shift = 0;; shift += VARINT_BITS) {
        uint8_t byte = *(*at)++;
        number |= (uint64_t)(byte % VARINT_MORE) << shift;
        if (byte < VARINT_MORE) {
            return number;
        }
    }
}

static void remember(struct kv_references *r, uint64_t change)
{
    ASSERT(change > r->last_change);
    if (r->change_count++ % RUN_CHANGES == 0) {
        ARRAY_RESERVE(r->runs, r->run_capacity, r->run_count + 1);
        r->runs[r->run_count++] = (struct kv_change_run){.change_before = r->last_change, .offset = r->distances.size};
    }
    varint_write(&r->distances, (change >> CHANGE_SUB_BITS) - (r->last_change >> CHANGE_SUB_BITS));
    varint_write(&r->distances, change & CHANGE_SUB_MAX);
    r->last_change = change;
}

static bool has_seen(const struct kv_references *r, uint64_t change)
{
    if (change == 0 || change > r->last_change) {
        return false;
    }
    size_t low = 0, high = r->run_count;
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (r->runs[middle].change_before < change) {
            low = middle;
        } else {
            high = middle;
        }
    }
    const uint8_t *at = r->distances.data + r->runs[low].offset;
    uint64_t found = r->runs[low].change_before;
    while (found < change) {
        uint64_t revision = (found >> CHANGE_SUB_BITS) + varint_read(&at);
        found = revision << CHANGE_SUB_BITS | varint_read(&at);
    }
    return found == change;
}

static uint64_t hash_of(struct view key, uint64_t number)
{
    const uint64_t words[] = {checksum64(key), number};
    return checksum64(view_of(words, sizeof(words)));
}

void kv_references_add_target(struct kv_references *r, struct view key, uint64_t number)
{
    r->balance += hash_of(key, number);
}

void kv_references_add_source(struct kv_references *r, struct view key, uint64_t number)
{
    r->balance -= hash_of(key, number);
}

/* Compaction keeps the newest row at or below its revision, unless that is an earlier deletion (kv_compact.h). */
bool kv_references_need_previous(const struct kv_history *row, int64_t compact_revision)
{
    bool follows_put = row->deleted || row->version > 1;
    return row->previous_change != 0 && change_revision(row->change) > compact_revision &&
           (follows_put || change_revision(row->previous_change) >= compact_revision);
}

void kv_references_add_history(struct kv_references *r, const struct kv_history *row, int64_t compact_revision)
{
    kv_references_add_target(r, row->key, row->change);
    if (kv_references_need_previous(row, compact_revision) || has_seen(r, row->previous_change)) {
        kv_references_add_source(r, row->key, row->previous_change);
    }
    /* A file without checksums may have any number there. */
    if (change_revision(row->change) <= compact_revision && row->change > r->last_change) {
        remember(r, row->change);
    }
}

void kv_references_free(struct kv_references *r)
{
    buffer_free(&r->distances);
    mem_free(r->runs);
    *r = (struct kv_references){0};
}
