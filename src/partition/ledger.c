/* SPDX-License-Identifier: Apache-2.0 */
/* ledger.c: see ledger.h. kv.db has the encoding, so a change of it or of the joining rule needs a feature level. */
#include "ledger.h"

#include <string.h>

/* How much precision is lost by joining interval `at` with the next one: their distance, relative to their age. */
static int64_t joining_cost(const struct ledger_partner *p, size_t at, int64_t now)
{
    enum { SCALE = 1 << 16 }; /* revisions have 43 bits, so the product fits */
    return SCALE * (p->intervals[at + 1].first - p->intervals[at].last) / (now - p->intervals[at].last);
}

void ledger_partner_add(struct ledger_partner *p, int64_t revision)
{
    ASSERT(revision > ledger_partner_last(p));
    if (p->count == LEDGER_INTERVALS_MAX) {
        size_t best = 0;
        for (size_t i = 1; i + 1 < p->count; i++) {
            best = joining_cost(p, i, revision) < joining_cost(p, best, revision) ? i : best;
        }
        p->intervals[best + 1].first = p->intervals[best].first;
        p->count--;
        memmove(&p->intervals[best], &p->intervals[best + 1], (p->count - best) * sizeof(p->intervals[0]));
    }
    p->intervals[p->count++] = (struct ledger_interval){.first = revision, .last = revision};
}

int64_t ledger_partner_last(const struct ledger_partner *p)
{
    return p->count > 0 ? p->intervals[p->count - 1].last : 0;
}

int64_t ledger_partner_newest(const struct ledger_partner *p)
{
    return MAX(ledger_partner_last(p), p->moved_revision);
}

int64_t ledger_partner_free_until(const struct ledger_partner *p, int64_t after)
{
    for (size_t i = 0; i < p->count; i++) {
        if (p->intervals[i].last > after) {
            return MAX(p->intervals[i].first - 1, after);
        }
    }
    return INT64_MAX;
}

bool ledger_partner_has(const struct ledger_partner *p, int64_t revision)
{
    bool has = false;
    for (size_t i = 0; i < p->count; i++) {
        has = has || p->intervals[i].first == revision || p->intervals[i].last == revision;
    }
    return has;
}

void ledger_partner_encode(const struct ledger_partner *p, struct buffer *out)
{
    buffer_u32(out, p->group);
    buffer_u64(out, (uint64_t)p->moved_revision);
    buffer_u8(out, (uint8_t)p->count);
    for (size_t i = 0; i < p->count; i++) {
        buffer_u64(out, (uint64_t)p->intervals[i].first);
        buffer_u64(out, (uint64_t)p->intervals[i].last);
    }
}

void ledger_partner_decode(struct reader *in, struct ledger_partner *out)
{
    *out = (struct ledger_partner){.group = reader_u32(in)};
    out->moved_revision = (int64_t)reader_u64(in);
    size_t count = reader_u8(in);
    in->failed = in->failed || count > LEDGER_INTERVALS_MAX;
    while (!in->failed && out->count < count) {
        struct ledger_interval next = {.first = (int64_t)reader_u64(in)};
        next.last = (int64_t)reader_u64(in);
        in->failed = in->failed || next.first <= ledger_partner_last(out) || next.last < next.first;
        out->intervals[out->count++] = next;
    }
}

const struct ledger_partner *ledger_find(const struct ledger *l, uint32_t group)
{
    for (size_t i = 0; i < l->count; i++) {
        if (l->partners[i].group == group) {
            return &l->partners[i];
        }
    }
    return NULL;
}

struct ledger_partner *ledger_partner_of(struct ledger *l, uint32_t group)
{
    const struct ledger_partner *found = ledger_find(l, group);
    if (found != NULL) {
        return &l->partners[found - l->partners];
    }
    ARRAY_RESERVE(l->partners, l->capacity, l->count + 1);
    l->partners[l->count] = (struct ledger_partner){.group = group};
    return &l->partners[l->count++];
}

void ledger_free(struct ledger *l)
{
    mem_free(l->partners);
    *l = (struct ledger){0};
}
