/* SPDX-License-Identifier: Apache-2.0 */
/*
 * two_phase_code.c: encodes and decodes the commands of two_phase.h, their answers, and the record of a decision. The
 * log and kv.db have them, so a change of the encoding needs a new operation.
 *
 *   part         u8 kind, from, to, body           (a view is a u32 size and its bytes, a number is little-endian)
 *                With PART_HAS_RECEIPT in the kind, the name of a receipt follows.
 *   checks       u64 changes, compares, ops
 *   participant  u32 group, u32 first sub number, u64 number
 *   PREPARE      u64 commit id, u32 decider, part  its answer: u64 number, checks
 *   DECIDE       u32 count, each participant, u32 first sub number, part, checks
 *   decision     u64 commit id, u8 state; if committed: i64 revision, path, u32 count, each participant
 *   FINISH       u64 number, u8 committed; if committed: i64 revision, u32 first sub number, path
 */
#include "two_phase.h"

#include <string.h>

#define PART_HAS_RECEIPT 0x80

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
    ERR_NOT_A_NUMBER,
    ERR_NUMBER_OVERFLOW,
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

static enum err decode_end(const struct reader *r, bool malformed)
{
    if (r->failed) {
        return ERR_TRUNCATED;
    }
    return malformed || r->size > 0 ? ERR_MALFORMED : OK;
}

static void part_encode(const struct two_phase_part *p, struct buffer *out)
{
    bool has_receipt = receipt_is_wanted(&p->receipt);
    buffer_u8(out, (uint8_t)(p->kind | (has_receipt ? PART_HAS_RECEIPT : 0)));
    buffer_view(out, p->from);
    buffer_view(out, p->to);
    buffer_view(out, p->body);
    if (has_receipt) {
        receipt_name_encode(&p->receipt, out);
    }
}

static void part_decode(struct reader *r, struct two_phase_part *out, bool *malformed)
{
    uint8_t kind = reader_u8(r);
    bool has_receipt = kind == (TWO_PHASE_TXN | PART_HAS_RECEIPT);
    kind = has_receipt ? TWO_PHASE_TXN : kind;
    *malformed = *malformed || kind > TWO_PHASE_WIDE_LEASE;
    out->kind = kind <= TWO_PHASE_WIDE_LEASE ? (enum two_phase_kind)kind : TWO_PHASE_TXN;
    out->from = reader_view(r);
    out->to = reader_view(r);
    out->body = reader_view(r);
    out->receipt = has_receipt ? receipt_name_decode(r) : (struct receipt_name){0};
    *malformed = *malformed || has_receipt != receipt_is_wanted(&out->receipt);
}

static void checks_encode(const struct two_phase_checks *f, struct buffer *out)
{
    buffer_u64(out, f->changes);
    buffer_view(out, f->compares);
    buffer_view(out, f->ops);
}

static void checks_decode(struct reader *r, struct two_phase_checks *out)
{
    out->changes = reader_u64(r);
    out->compares = reader_view(r);
    out->ops = reader_view(r);
}

static void participants_encode(const struct two_phase_participant *participants, size_t count, struct buffer *out)
{
    ASSERT(count >= 1);
    ASSERT(count <= TWO_PHASE_GROUPS_MAX);
    buffer_u32(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        buffer_u32(out, participants[i].group);
        buffer_u32(out, participants[i].first_sub);
        buffer_u64(out, participants[i].number);
    }
}

static size_t participants_decode(struct reader *r, struct two_phase_participant *out, bool *malformed)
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
    buffer_u64(out, t->commit_id);
    buffer_u32(out, t->decider);
    part_encode(&t->part, out);
}

enum err two_phase_prepare_decode(struct view in, struct two_phase_prepare *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    bool malformed = false;
    out->commit_id = reader_u64(&r);
    out->decider = reader_u32(&r);
    part_decode(&r, &out->part, &malformed);
    return decode_end(&r, malformed);
}

void two_phase_prepared_encode(uint64_t number, const struct two_phase_checks *checks, struct buffer *out)
{
    buffer_u64(out, number);
    checks_encode(checks, out);
}

enum err two_phase_prepared_decode(struct view in, uint64_t *number, struct two_phase_checks *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    *number = reader_u64(&r);
    checks_decode(&r, out);
    return decode_end(&r, false);
}

void two_phase_decide_encode(const struct two_phase_decide *d, struct buffer *out)
{
    participants_encode(d->participants, d->participant_count, out);
    buffer_u32(out, d->first_sub);
    part_encode(&d->part, out);
    checks_encode(&d->checks, out);
}

enum err two_phase_decide_decode(struct view in, struct two_phase_decide *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    bool malformed = false;
    out->participant_count = participants_decode(&r, out->participants, &malformed);
    out->first_sub = reader_u32(&r);
    part_decode(&r, &out->part, &malformed);
    checks_decode(&r, &out->checks);
    return decode_end(&r, malformed);
}

void two_phase_decision_encode(const struct two_phase_decision *d, struct buffer *out)
{
    buffer_u64(out, d->commit_id);
    buffer_u8(out, (uint8_t)d->state);
    if (d->state == TWO_PHASE_COMMITTED) {
        buffer_u64(out, (uint64_t)d->revision);
        buffer_view(out, d->path);
        participants_encode(d->participants, d->participant_count, out);
    }
}

enum err two_phase_decision_decode(struct view in, struct two_phase_decision *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    out->commit_id = reader_u64(&r);
    uint8_t state = reader_u8(&r);
    bool malformed = state > TWO_PHASE_OVER;
    out->state = malformed ? TWO_PHASE_ABORTED : (enum two_phase_outcome)state;
    out->revision = 0;
    out->path = view_of(NULL, 0);
    out->participant_count = 0;
    if (out->state == TWO_PHASE_COMMITTED) {
        out->revision = (int64_t)reader_u64(&r);
        out->path = reader_view(&r);
        out->participant_count = participants_decode(&r, out->participants, &malformed);
    }
    return decode_end(&r, malformed);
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
    return decode_end(&r, committed > 1);
}

void two_phase_finish_of(const struct two_phase_decision *d, uint32_t group, uint64_t number,
                         struct two_phase_finish *out)
{
    *out = (struct two_phase_finish){.number = number};
    for (size_t i = 0; d->state == TWO_PHASE_COMMITTED && i < d->participant_count; i++) {
        if (d->participants[i].group == group && d->participants[i].number == number) {
            out->committed = true;
            out->revision = d->revision;
            out->first_sub = d->participants[i].first_sub;
            out->path = d->path;
        }
    }
}

static void join(struct buffer *into, struct view checks)
{
    size_t had = into->size;
    if (had < checks.size) {
        memset(buffer_extend(into, checks.size - had), 0, checks.size - had);
    }
    for (size_t i = 0; i < checks.size; i++) {
        into->data[i] = checks.data[i] > into->data[i] ? checks.data[i] : into->data[i];
    }
}

void two_phase_checks_join(struct buffer *compares, struct buffer *ops, const struct two_phase_checks *checks)
{
    join(compares, checks->compares);
    join(ops, checks->ops);
}
