/* SPDX-License-Identifier: Apache-2.0 */
/* recovery_code.c: the encodings of recovery.h. The log and kv.db have them, so a change needs a feature level. */
#include "recovery.h"

void group_state_free(struct group_state *s)
{
    bytes_free(&s->from);
    bytes_free(&s->to);
    bytes_free(&s->moved_from);
    bytes_free(&s->moved_to);
    mem_free(s->owed);
    ledger_free(&s->ledger);
    *s = (struct group_state){0};
}

void closure_encode(const struct closure *c, struct buffer *out)
{
    buffer_u64(out, c->recovery_id);
    buffer_u8(out, c->is_closed);
    buffer_u8(out, c->is_forced);
    buffer_u8(out, c->lacks_ledger);
    buffer_u8(out, c->lost_writes);
    buffer_u64(out, (uint64_t)c->horizon);
    buffer_u64(out, (uint64_t)c->certain);
    buffer_u64(out, (uint64_t)c->fence);
    buffer_u64(out, (uint64_t)c->cut);
    buffer_u64(out, c->undone);
    buffer_u64(out, c->undo_to);
    buffer_u64(out, (uint64_t)c->last_cut);
    buffer_u64(out, (uint64_t)c->last_opened);
}

void closure_decode(struct reader *in, struct closure *out)
{
    out->recovery_id = reader_u64(in);
    out->is_closed = reader_u8(in) != 0;
    out->is_forced = reader_u8(in) != 0;
    out->lacks_ledger = reader_u8(in) != 0;
    out->lost_writes = reader_u8(in) != 0;
    out->horizon = (int64_t)reader_u64(in);
    out->certain = (int64_t)reader_u64(in);
    out->fence = (int64_t)reader_u64(in);
    out->cut = (int64_t)reader_u64(in);
    out->undone = reader_u64(in);
    out->undo_to = reader_u64(in);
    out->last_cut = (int64_t)reader_u64(in);
    out->last_opened = (int64_t)reader_u64(in);
}

void group_state_encode(const struct group_state *s, struct buffer *out)
{
    buffer_u32(out, s->group);
    buffer_u64(out, (uint64_t)s->revision);
    buffer_u64(out, (uint64_t)s->compact_revision);
    buffer_u8(out, s->has_ledger);
    buffer_u8(out, s->serves_none);
    buffer_view(out, bytes_view(&s->from));
    buffer_view(out, bytes_view(&s->to));
    buffer_u64(out, s->transfer_id);
    buffer_u64(out, s->transfer_dropped);
    buffer_u8(out, (uint8_t)s->transfer_role);
    buffer_u8(out, s->holds_moved);
    buffer_view(out, bytes_view(&s->moved_from));
    buffer_view(out, bytes_view(&s->moved_to));
    buffer_u64(out, s->prepared);
    buffer_u32(out, s->decider);
    closure_encode(&s->closure, out);
    buffer_u32(out, (uint32_t)s->owed_count);
    for (const struct owed_finish *o = s->owed; o < s->owed + s->owed_count; o++) {
        buffer_u32(out, o->group);
        buffer_u64(out, o->number);
        buffer_u64(out, (uint64_t)o->revision);
    }
    buffer_u32(out, (uint32_t)s->ledger.count);
    for (size_t i = 0; i < s->ledger.count; i++) {
        ledger_partner_encode(&s->ledger.partners[i], out);
    }
}

enum err group_state_decode(struct view encoded, struct group_state *out)
{
    struct reader in = {.data = encoded.data, .size = encoded.size};
    *out = (struct group_state){.group = reader_u32(&in)};
    out->revision = (int64_t)reader_u64(&in);
    out->compact_revision = (int64_t)reader_u64(&in);
    out->has_ledger = reader_u8(&in) != 0;
    out->serves_none = reader_u8(&in) != 0;
    out->from = bytes_copy(reader_view(&in));
    out->to = bytes_copy(reader_view(&in));
    out->transfer_id = reader_u64(&in);
    out->transfer_dropped = reader_u64(&in);
    uint8_t role = reader_u8(&in);
    out->transfer_role = (enum transfer_role)role;
    out->holds_moved = reader_u8(&in) != 0;
    out->moved_from = bytes_copy(reader_view(&in));
    out->moved_to = bytes_copy(reader_view(&in));
    out->prepared = reader_u64(&in);
    out->decider = reader_u32(&in);
    closure_decode(&in, &out->closure);
    for (uint32_t left = reader_u32(&in); left > 0 && !in.failed; left--) {
        struct owed_finish owed = {.group = reader_u32(&in)};
        owed.number = reader_u64(&in);
        owed.revision = (int64_t)reader_u64(&in);
        ARRAY_RESERVE(out->owed, out->owed_capacity, out->owed_count + 1);
        out->owed[out->owed_count++] = owed;
    }
    for (uint32_t left = reader_u32(&in); left > 0 && !in.failed; left--) {
        struct ledger_partner partner;
        ledger_partner_decode(&in, &partner);
        *ledger_partner_of(&out->ledger, partner.group) = partner;
    }
    return in.failed || in.size > 0 || role > TRANSFER_DROPS ? ERR_MALFORMED : OK;
}

void recovery_step_encode(const struct recovery_step *s, struct buffer *out)
{
    buffer_u8(out, (uint8_t)s->kind);
    buffer_u32(out, s->group);
    buffer_u64(out, (uint64_t)s->revision);
    buffer_u8(out, s->flag);
    buffer_view(out, s->from);
    buffer_view(out, s->to);
    buffer_view(out, s->data);
}

enum err recovery_step_decode(struct view encoded, struct recovery_step *out)
{
    struct reader in = {.data = encoded.data, .size = encoded.size};
    uint8_t kind = reader_u8(&in);
    out->kind = (enum recovery_kind)kind;
    out->group = reader_u32(&in);
    out->revision = (int64_t)reader_u64(&in);
    out->flag = reader_u8(&in) != 0;
    out->from = reader_view(&in);
    out->to = reader_view(&in);
    out->data = reader_view(&in);
    bool is_sound = !in.failed && in.size == 0 && kind <= RECOVERY_INHERIT;
    return is_sound && out->revision >= 0 && out->revision <= REVISION_MAX ? OK : ERR_MALFORMED;
}
