/* SPDX-License-Identifier: Apache-2.0 */
/*
 * two_phase_code.c: encodes and decodes the commands of two_phase.h, their answers, and the record of a decision. The log and
 * kv.db have them, so a change of the encoding needs a new operation.
 *
 *   part      u8 kind, from, to, body           (a view is a u32 size and its bytes, a number is little-endian)
 *   facts     u64 changes, compares, ops
 *   taken     u32 group, u32 first sub number, u64 number
 *   PREPARE      u64 change, u32 decider, part     its answer: u64 number, facts
 *   DECIDE    u32 count, taken each, u32 first sub number, part, facts
 *   decision  u64 change, u8 state; if committed: i64 revision, path, u32 count, taken each
 *   FINISH   u64 number, u8 committed; if committed: i64 revision, u32 first sub number, path
 */
#include "two_phase.h"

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

uint8_t two_phase_refusal_code(enum err error)
{
    for (size_t i = 0; i < ARRAY_COUNT(refusals); i++) {
        if (refusals[i] == error) {
            return (uint8_t)i;
        }
    }
    ASSERT(error == OK);
    return 0;
}

enum err two_phase_refusal_error(uint8_t code)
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

static void part_encode(const struct two_phase_part *p, struct buffer *out)
{
    buffer_u8(out, (uint8_t)p->kind);
    buffer_view(out, p->from);
    buffer_view(out, p->to);
    buffer_view(out, p->body);
}

static void part_decode(struct reader *r, struct two_phase_part *out, bool *malformed)
{
    uint8_t kind = reader_u8(r);
    *malformed = *malformed || kind > TWO_PHASE_WIDE_LEASE;
    out->kind = kind <= TWO_PHASE_WIDE_LEASE ? (enum two_phase_kind)kind : TWO_PHASE_TXN;
    out->from = reader_view(r);
    out->to = reader_view(r);
    out->body = reader_view(r);
}

static void facts_encode(const struct two_phase_checks *f, struct buffer *out)
{
    buffer_u64(out, f->changes);
    buffer_view(out, f->compares);
    buffer_view(out, f->ops);
}

static void facts_decode(struct reader *r, struct two_phase_checks *out)
{
    out->changes = reader_u64(r);
    out->compares = reader_view(r);
    out->ops = reader_view(r);
}

static void taken_encode(const struct two_phase_participant *taken, size_t count, struct buffer *out)
{
    ASSERT(count >= 1);
    ASSERT(count <= TWO_PHASE_GROUPS_MAX);
    buffer_u32(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        buffer_u32(out, taken[i].group);
        buffer_u32(out, taken[i].first_sub);
        buffer_u64(out, taken[i].number);
    }
}

static size_t taken_decode(struct reader *r, struct two_phase_participant *out, bool *malformed)
{
    size_t count = reader_u32(r);
    if (count < 1 || count > TWO_PHASE_GROUPS_MAX) {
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

void two_phase_prepare_encode(const struct two_phase_prepare *t, struct buffer *out)
{
    buffer_u64(out, t->change);
    buffer_u32(out, t->decider);
    part_encode(&t->part, out);
}

enum err two_phase_prepare_decode(struct view in, struct two_phase_prepare *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    bool malformed = false;
    out->change = reader_u64(&r);
    out->decider = reader_u32(&r);
    part_decode(&r, &out->part, &malformed);
    return finish(&r, malformed);
}

void two_phase_prepared_encode(uint64_t number, const struct two_phase_checks *facts, struct buffer *out)
{
    buffer_u64(out, number);
    facts_encode(facts, out);
}

enum err two_phase_prepared_decode(struct view in, uint64_t *number, struct two_phase_checks *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    *number = reader_u64(&r);
    facts_decode(&r, out);
    return finish(&r, false);
}

void two_phase_decide_encode(const struct two_phase_decide *d, struct buffer *out)
{
    taken_encode(d->taken, d->taken_count, out);
    buffer_u32(out, d->first_sub);
    part_encode(&d->part, out);
    facts_encode(&d->facts, out);
}

enum err two_phase_decide_decode(struct view in, struct two_phase_decide *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    bool malformed = false;
    out->taken_count = taken_decode(&r, out->taken, &malformed);
    out->first_sub = reader_u32(&r);
    part_decode(&r, &out->part, &malformed);
    facts_decode(&r, &out->facts);
    return finish(&r, malformed);
}

void two_phase_decision_encode(const struct two_phase_decision *d, struct buffer *out)
{
    buffer_u64(out, d->change);
    buffer_u8(out, (uint8_t)d->state);
    if (d->state == TWO_PHASE_COMMITTED) {
        buffer_u64(out, (uint64_t)d->revision);
        buffer_view(out, d->path);
        taken_encode(d->taken, d->taken_count, out);
    }
}

enum err two_phase_decision_decode(struct view in, struct two_phase_decision *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    out->change = reader_u64(&r);
    uint8_t state = reader_u8(&r);
    bool malformed = state > TWO_PHASE_OVER;
    out->state = malformed ? TWO_PHASE_ABORTED : (enum two_phase_outcome)state;
    out->revision = 0;
    out->path = view_of(NULL, 0);
    out->taken_count = 0;
    if (out->state == TWO_PHASE_COMMITTED) {
        out->revision = (int64_t)reader_u64(&r);
        out->path = reader_view(&r);
        out->taken_count = taken_decode(&r, out->taken, &malformed);
    }
    return finish(&r, malformed);
}

void two_phase_finish_encode(const struct two_phase_finish *o, struct buffer *out)
{
    buffer_u64(out, o->number);
    buffer_u8(out, o->committed ? 1 : 0);
    if (o->committed) {
        buffer_u64(out, (uint64_t)o->revision);
        buffer_u32(out, o->first_sub);
        buffer_view(out, o->path);
    }
}

enum err two_phase_finish_decode(struct view in, struct two_phase_finish *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    *out = (struct two_phase_finish){.number = reader_u64(&r)};
    uint8_t committed = reader_u8(&r);
    out->committed = committed == 1;
    if (out->committed) {
        out->revision = (int64_t)reader_u64(&r);
        out->first_sub = reader_u32(&r);
        out->path = reader_view(&r);
    }
    return finish(&r, committed > 1);
}

void two_phase_finish_of(const struct two_phase_decision *d, uint32_t group, uint64_t number,
                         struct two_phase_finish *out)
{
    *out = (struct two_phase_finish){.number = number};
    for (size_t i = 0; d->state == TWO_PHASE_COMMITTED && i < d->taken_count; i++) {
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

void two_phase_checks_join(struct buffer *compares, struct buffer *ops, const struct two_phase_checks *facts)
{
    join(compares, facts->compares);
    join(ops, facts->ops);
}
