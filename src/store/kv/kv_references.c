/* SPDX-License-Identifier: Apache-2.0 */
/* kv_references.c: see kv_references.h. */
#include "kv_references.h"

#include <stdlib.h>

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

/* The lowest bit of a distance says that it goes backwards. */
static void write_compacted(struct kv_references *r, uint64_t change)
{
    uint64_t revision = change >> CHANGE_SUB_BITS, last = r->last_revision;
    varint_write(&r->compacted, revision >= last ? (revision - last) * 2 : (last - revision) * 2 + 1);
    varint_write(&r->compacted, change & CHANGE_SUB_MAX);
    r->last_revision = revision;
}

static uint64_t read_compacted(const uint8_t **at, uint64_t change_before)
{
    uint64_t distance = varint_read(at), last = change_before >> CHANGE_SUB_BITS;
    uint64_t revision = distance % 2 == 0 ? last + distance / 2 : last - distance / 2;
    return revision << CHANGE_SUB_BITS | varint_read(at);
}

static uint64_t hash_of_change(uint64_t change)
{
    return checksum64(view_of(&change, sizeof(change)));
}

static uint64_t hash_of_indexed(struct view key, int64_t lease)
{
    const uint64_t words[] = {checksum64(key), (uint64_t)lease};
    return checksum64(view_of(words, sizeof(words)));
}

/* Compaction keeps the newest row at or below its revision, unless that is an earlier deletion (kv_compact.h). */
bool kv_references_need_previous(const struct kv_history *row, int64_t compact_revision)
{
    bool follows_put = row->deleted || row->version > 1;
    return row->previous_change != 0 && change_revision(row->change) > compact_revision &&
           (follows_put || change_revision(row->previous_change) >= compact_revision);
}

void kv_references_add_history(struct kv_references *r, const struct kv_history *row, const struct kv_state *state)
{
    r->balance += hash_of_change(row->change);
    if (change_revision(row->change) <= state->compact_revision) {
        write_compacted(r, row->change);
    }
    if (kv_references_need_previous(row, state->compact_revision)) {
        r->balance -= hash_of_change(row->previous_change);
    } else if (row->previous_change != 0 && row->change > state->compact_progress) {
        ARRAY_RESERVE(r->uncertain, r->uncertain_capacity, r->uncertain_count + 1);
        r->uncertain[r->uncertain_count++] = row->previous_change;
    }
}

void kv_references_add_current(struct kv_references *r, const struct kv_current *row, bool is_served)
{
    r->balance -= is_served ? hash_of_change(row->change) : 0;
    r->balance -= row->lease != 0 ? hash_of_indexed(row->key, row->lease) : 0;
}

void kv_references_add_indexed(struct kv_references *r, struct view key, int64_t lease)
{
    r->balance += hash_of_indexed(key, lease);
}

bool kv_references_balance(struct kv_references *r)
{
    uint64_t balance = r->balance, change = 0;
    if (r->uncertain_count == 0 || r->compacted.size == 0) {
        return balance == 0;
    }
    qsort(r->uncertain, r->uncertain_count, sizeof(change), db_compare_u64);
    for (const uint8_t *at = r->compacted.data; at < r->compacted.data + r->compacted.size;) {
        change = read_compacted(&at, change);
        if (bsearch(&change, r->uncertain, r->uncertain_count, sizeof(change), db_compare_u64) != NULL) {
            balance -= hash_of_change(change);
        }
    }
    return balance == 0;
}

void kv_references_free(struct kv_references *r)
{
    buffer_free(&r->compacted);
    mem_free(r->uncertain);
    *r = (struct kv_references){0};
}
