/* SPDX-License-Identifier: Apache-2.0 */
/* transfer_code.c: the encodings of transfer.h. The log and kv.db have them, so a change needs a new operation. */
#include "transfer.h"

void transfer_step_encode(const struct transfer_step *s, struct buffer *out)
{
    buffer_u8(out, (uint8_t)s->kind);
    buffer_u64(out, s->id);
    buffer_u64(out, s->map_version);
    buffer_u64(out, (uint64_t)s->compact_revision);
    buffer_view(out, s->from);
    buffer_view(out, s->to);
    buffer_u64(out, s->after);
    buffer_u64(out, s->through);
    buffer_u8(out, s->last ? 1 : 0);
    buffer_view(out, s->rows);
}

enum err transfer_step_decode(struct view in, struct transfer_step *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    uint8_t kind = reader_u8(&r);
    out->kind = (enum transfer_kind)kind;
    out->id = reader_u64(&r);
    out->map_version = reader_u64(&r);
    out->compact_revision = (int64_t)reader_u64(&r);
    out->from = reader_view(&r);
    out->to = reader_view(&r);
    out->after = reader_u64(&r);
    out->through = reader_u64(&r);
    out->last = reader_u8(&r) != 0;
    out->rows = reader_view(&r);
    return r.failed || r.size > 0 || kind > TRANSFER_IMPORT_RECEIPTS ? ERR_MALFORMED : OK;
}

void transfer_state_encode(const struct transfer_state *s, struct buffer *out)
{
    buffer_u8(out, (uint8_t)s->role);
    buffer_u64(out, s->id);
    buffer_view(out, s->from);
    buffer_view(out, s->to);
    buffer_u64(out, s->imported);
    buffer_u64(out, s->dropped);
    buffer_u64(out, s->rows);
    buffer_u64(out, s->bytes);
    buffer_u64(out, (uint64_t)s->given_revision);
    buffer_u64(out, (uint64_t)s->compact_revision);
    buffer_u64(out, (uint64_t)s->wanted_compaction);
}

enum err transfer_state_decode(struct view in, struct transfer_state *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    uint8_t role = reader_u8(&r);
    out->role = (enum transfer_role)role;
    out->id = reader_u64(&r);
    out->from = reader_view(&r);
    out->to = reader_view(&r);
    out->imported = reader_u64(&r);
    out->dropped = reader_u64(&r);
    out->rows = reader_u64(&r);
    out->bytes = reader_u64(&r);
    out->given_revision = (int64_t)reader_u64(&r);
    out->compact_revision = (int64_t)reader_u64(&r);
    out->wanted_compaction = (int64_t)reader_u64(&r);
    return r.failed || r.size > 0 || role > TRANSFER_DROPS ? ERR_MALFORMED : OK;
}

void transfer_row_encode(const struct kv_history *row, struct buffer *out)
{
    buffer_u64(out, row->change);
    buffer_u64(out, (uint64_t)row->create_revision);
    buffer_u64(out, (uint64_t)row->version);
    buffer_u64(out, (uint64_t)row->lease);
    buffer_u64(out, row->previous_change);
    buffer_u64(out, row->jump_change);
    buffer_u8(out, row->deleted ? 1 : 0);
    buffer_view(out, row->key);
    buffer_view(out, row->value);
}

bool transfer_row_decode(struct reader *in, struct kv_history *out)
{
    if (in->size == 0) {
        return false;
    }
    out->change = reader_u64(in);
    out->create_revision = (int64_t)reader_u64(in);
    out->version = (int64_t)reader_u64(in);
    out->lease = (int64_t)reader_u64(in);
    out->previous_change = reader_u64(in);
    out->jump_change = reader_u64(in);
    out->deleted = reader_u8(in) != 0;
    out->key = reader_view(in);
    out->value = reader_view(in);
    return !in->failed;
}
