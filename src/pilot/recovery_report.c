/* SPDX-License-Identifier: Apache-2.0 */
/* recovery_report.c: the encodings of recovery_plan.h, which travel between nodes from FEATURE_LEVEL_0_6 on. */
#include "recovery_plan.h"

void recovery_order_encode(const struct recovery_order *o, struct buffer *out)
{
    buffer_u8(out, (uint8_t)o->kind);
    buffer_u32(out, o->group);
    buffer_u64(out, o->map_version);
    buffer_u8(out, (uint8_t)o->gone_count);
    for (size_t i = 0; i < o->gone_count; i++) {
        buffer_u64(out, o->gone[i]);
    }
    buffer_u64(out, o->term);
    buffer_u64(out, o->last_index);
    buffer_u64(out, o->last_term);
    buffer_u64(out, (uint64_t)o->certain);
    buffer_u8(out, o->lacks_ledger);
    buffer_u64(out, (uint64_t)o->jump_revision);
    buffer_u64(out, (uint64_t)o->now_ms);
}

enum err recovery_order_decode(struct view encoded, struct recovery_order *out)
{
    struct reader in = {.data = encoded.data, .size = encoded.size};
    uint8_t kind = reader_u8(&in);
    out->kind = (enum order_kind)kind;
    out->group = reader_u32(&in);
    out->map_version = reader_u64(&in);
    out->gone_count = reader_u8(&in);
    if (kind > ORDER_REMOVE || out->gone_count > MEMBERS_MAX) {
        return ERR_MALFORMED;
    }
    for (size_t i = 0; i < out->gone_count; i++) {
        out->gone[i] = reader_u64(&in);
    }
    out->term = reader_u64(&in);
    out->last_index = reader_u64(&in);
    out->last_term = reader_u64(&in);
    out->certain = (int64_t)reader_u64(&in);
    out->lacks_ledger = reader_u8(&in) != 0;
    out->jump_revision = (int64_t)reader_u64(&in);
    out->now_ms = (int64_t)reader_u64(&in);
    return in.failed || in.size > 0 ? ERR_MALFORMED : OK;
}

void replica_report_free(struct replica_report *r)
{
    group_state_free(&r->state);
    bytes_free(&r->map);
}

void replica_report_encode(const struct replica_report *r, struct buffer *out)
{
    struct buffer part = {0};
    buffer_u8(out, (uint8_t)r->finding);
    buffer_u64(out, r->member_id);
    buffer_u8(out, r->is_leader);
    buffer_u8(out, r->may_vote);
    buffer_u8(out, r->has_table);
    buffer_u64(out, r->term);
    buffer_u64(out, r->last_index);
    buffer_u64(out, r->last_term);
    buffer_u64(out, r->commit_index);
    buffer_u64(out, r->commit_term);
    if (r->configuration.count > 0) {
        configuration_encode(&r->configuration, &part);
    }
    buffer_view(out, view_of(part.data, part.size));
    buffer_u64(out, r->connected);
    buffer_u64(out, r->replaced);
    buffer_u64(out, r->applied_index);
    buffer_u64(out, (uint64_t)r->past.revision);
    buffer_u64(out, (uint64_t)r->past.marked_revision);
    buffer_u64(out, (uint64_t)r->past.marked_ms);
    buffer_u64(out, (uint64_t)r->applied_revision);
    buffer_view(out, bytes_view(&r->map));
    group_state_encode(&r->state, out);
    buffer_free(&part);
}

enum err replica_report_decode(struct view encoded, struct replica_report *out)
{
    struct reader in = {.data = encoded.data, .size = encoded.size};
    uint8_t finding = reader_u8(&in);
    *out = (struct replica_report){.finding = (enum report_finding)finding};
    out->member_id = reader_u64(&in);
    out->is_leader = reader_u8(&in) != 0;
    out->may_vote = reader_u8(&in) != 0;
    out->has_table = reader_u8(&in) != 0;
    out->term = reader_u64(&in);
    out->last_index = reader_u64(&in);
    out->last_term = reader_u64(&in);
    out->commit_index = reader_u64(&in);
    out->commit_term = reader_u64(&in);
    struct view members = reader_view(&in);
    out->connected = reader_u64(&in);
    out->replaced = reader_u64(&in);
    out->applied_index = reader_u64(&in);
    out->past.revision = (int64_t)reader_u64(&in);
    out->past.marked_revision = (int64_t)reader_u64(&in);
    out->past.marked_ms = (int64_t)reader_u64(&in);
    out->applied_revision = (int64_t)reader_u64(&in);
    out->map = bytes_copy(reader_view(&in));
    if (in.failed || finding > REPORT_TOO_OLD ||
        (members.size > 0 && configuration_decode(members, &out->configuration) != OK)) {
        return ERR_MALFORMED;
    }
    return group_state_decode(view_of(in.data, in.size), &out->state);
}
