/* SPDX-License-Identifier: Apache-2.0 */
/*
 * change_code.c: encodes and decodes the commands of change.h, their answers, and the record of a decision. The log and
 * kv.db have them, so a change of the encoding needs a new operation.
 *
 *   part      u8 kind, from, to, body           (a view is a u32 size and its bytes, a number is little-endian)
 *   facts     u64 changes, compares, ops
 *   taken     u32 group, u32 first sub number, u64 number
 *   TAKE      u64 change, u32 decider, part     its answer: u64 number, facts
 *   DECIDE    u32 count, taken each, u32 first sub number, part, facts
 *   decision  u64 change, u8 state; if committed: i64 revision, path, u32 count, taken each
 *   OUTCOME   u64 number, u8 committed; if committed: i64 revision, u32 first sub number, path
 */
#include "change.h"

#include <string.h>

/* The refusals of operations, in the order of their codes. Only append to it: log entries have the codes. */
static const enum err refusals[] = {
    OK,
    ERR_KEY_EMPTY,
    ERR_VALUE_PROVIDED,
    ERR_LEASE_PROVIDED,
    ERR_KEY_NOT_FOUND,
    ERR_COMPACTED,
    ERR_LEASE_NOT_FOUND,
    ERR_LEASE_UNKNOWN_HERE,
    ERR_INVALID_SORT,
};

uint8_t change_refusal_code(enum err error)
{
    for (size_t i = 0; i < ARRAY_COUNT(refusals); i++) {
        if (refusals[i] == error) {
            return (uint8_t)i;
        }
    }
    ASSERT(error == OK);
    return 0;
}

enum err change_refusal_error(uint8_t code)
{
    return code < ARRAY_COUNT(refusals) ? refusals[code] : ERR_MALFORMED;
}

/* ---- pieces ------------------------------------------------------------------------------------------ */

static enum err finish(const struct reader *r, bool malformed)
{
    if (r->failed) {
        return ERR_TRUNCATED;
    }
    return malformed || r->size > 0 ? ERR_MALFORMED : OK;
}

static void part_encode(const struct change_part *p, struct buffer *out)
{
    buffer_u8(out, (uint8_t)p->kind);
    buffer_view(out, p->from);
    buffer_view(out, p->to);
    buffer_view(out, p->body);
}

static void part_decode(struct reader *r, struct change_part *out, bool *malformed)
{
    uint8_t kind = reader_u8(r);
    *malformed = *malformed || kind > CHANGE_WIDE_LEASE;
    out->kind = kind <= CHANGE_WIDE_LEASE ? (enum change_kind)kind : CHANGE_TXN;
    out->from = reader_view(r);
    out->to = reader_view(r);
    out->body = reader_view(r);
}

static void facts_encode(const struct change_facts *f, struct buffer *out)
{
    buffer_u64(out, f->changes);
    buffer_view(out, f->compares);
    buffer_view(out, f->ops);
}

static void facts_decode(struct reader *r, struct change_facts *out)
{
    out->changes = reader_u64(r);
    out->compares = reader_view(r);
    out->ops = reader_view(r);
}

static void taken_encode(const struct change_taken *taken, size_t count, struct buffer *out)
{
    ASSERT(count >= 1);
    ASSERT(count <= CHANGE_GROUPS_MAX);
    buffer_u32(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        buffer_u32(out, taken[i].group);
        buffer_u32(out, taken[i].first_sub);
        buffer_u64(out, taken[i].number);
    }
}

static size_t taken_decode(struct reader *r, struct change_taken *out, bool *malformed)
{
    size_t count = reader_u32(r);
    if (count < 1 || count > CHANGE_GROUPS_MAX) {
        *malformed = true;
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        out[i].group = reader_u32(r);
        out[i].first_sub = reader_u32(r);
        out[i].number = reader_u64(r);
    }
    return count;
}

/* ---- commands and answers ------------------------------------------------------------------------------ */

void change_take_encode(const struct change_take *t, struct buffer *out)
{
    buffer_u64(out, t->change);
    buffer_u32(out, t->decider);
    part_encode(&t->part, out);
}

enum err change_take_decode(struct view in, struct change_take *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    bool malformed = false;
    out->change = reader_u64(&r);
    out->decider = reader_u32(&r);
    part_decode(&r, &out->part, &malformed);
    return finish(&r, malformed);
}

void change_taken_encode(uint64_t number, const struct change_facts *facts, struct buffer *out)
{
    buffer_u64(out, number);
    facts_encode(facts, out);
}

enum err change_taken_decode(struct view in, uint64_t *number, struct change_facts *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    *number = reader_u64(&r);
    facts_decode(&r, out);
    return finish(&r, false);
}

void change_decide_encode(const struct change_decide *d, struct buffer *out)
{
    taken_encode(d->taken, d->taken_count, out);
    buffer_u32(out, d->first_sub);
    part_encode(&d->part, out);
    facts_encode(&d->facts, out);
}

enum err change_decide_decode(struct view in, struct change_decide *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    bool malformed = false;
    out->taken_count = taken_decode(&r, out->taken, &malformed);
    out->first_sub = reader_u32(&r);
    part_decode(&r, &out->part, &malformed);
    facts_decode(&r, &out->facts);
    return finish(&r, malformed);
}

void change_decision_encode(const struct change_decision *d, struct buffer *out)
{
    buffer_u64(out, d->change);
    buffer_u8(out, (uint8_t)d->state);
    if (d->state == CHANGE_COMMITTED) {
        buffer_u64(out, (uint64_t)d->revision);
        buffer_view(out, d->path);
        taken_encode(d->taken, d->taken_count, out);
    }
}

enum err change_decision_decode(struct view in, struct change_decision *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    out->change = reader_u64(&r);
    uint8_t state = reader_u8(&r);
    bool malformed = state > CHANGE_OVER;
    out->state = malformed ? CHANGE_GIVEN_UP : (enum change_state)state;
    out->revision = 0;
    out->path = view_of(NULL, 0);
    out->taken_count = 0;
    if (out->state == CHANGE_COMMITTED) {
        out->revision = (int64_t)reader_u64(&r);
        out->path = reader_view(&r);
        out->taken_count = taken_decode(&r, out->taken, &malformed);
    }
    return finish(&r, malformed);
}

void change_outcome_encode(const struct change_outcome *o, struct buffer *out)
{
    buffer_u64(out, o->number);
    buffer_u8(out, o->committed ? 1 : 0);
    if (o->committed) {
        buffer_u64(out, (uint64_t)o->revision);
        buffer_u32(out, o->first_sub);
        buffer_view(out, o->path);
    }
}

enum err change_outcome_decode(struct view in, struct change_outcome *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    *out = (struct change_outcome){.number = reader_u64(&r)};
    uint8_t committed = reader_u8(&r);
    out->committed = committed == 1;
    if (out->committed) {
        out->revision = (int64_t)reader_u64(&r);
        out->first_sub = reader_u32(&r);
        out->path = reader_view(&r);
    }
    return finish(&r, committed > 1);
}

void change_outcome_of(const struct change_decision *d, uint32_t group, uint64_t number, struct change_outcome *out)
{
    *out = (struct change_outcome){.number = number};
    for (size_t i = 0; d->state == CHANGE_COMMITTED && i < d->taken_count; i++) {
        if (d->taken[i].group == group && d->taken[i].number == number) {
            out->committed = true;
            out->revision = d->revision;
            out->first_sub = d->taken[i].first_sub;
            out->path = d->path;
        }
    }
}

static void join(struct buffer *into, struct view facts)
{
    size_t had = into->size;
    if (had < facts.size) {
        memset(buffer_extend(into, facts.size - had), 0, facts.size - had);
    }
    for (size_t i = 0; i < facts.size; i++) {
        into->data[i] = facts.data[i] > into->data[i] ? facts.data[i] : into->data[i];
    }
}

void change_facts_join(struct buffer *compares, struct buffer *ops, const struct change_facts *facts)
{
    join(compares, facts->compares);
    join(ops, facts->ops);
}
