/* SPDX-License-Identifier: Apache-2.0 */
/* ping.c: see ping.h. */
#include "ping.h"

enum { FLAG_ANSWER = 1, FLAG_DISK_FULL = 2, FLAG_DISK_HANGS = 4, FLAG_SICK = 8 };

/* No time that a node has measured is longer. A longer one could overflow when it is multiplied. */
#define TIME_MAX_US (UINT64_C(1) << 56)

static unsigned flag_if(bool is_set, unsigned flag)
{
    return is_set ? flag : 0;
}

void ping_encode(const struct ping *ping, const struct vitals *vitals, struct buffer *out)
{
    buffer_u8(out, (uint8_t)(flag_if(ping->is_answer, FLAG_ANSWER) | flag_if(vitals->disk_full, FLAG_DISK_FULL) |
                             flag_if(vitals->disk_hangs, FLAG_DISK_HANGS) | flag_if(vitals->is_sick, FLAG_SICK)));
    buffer_u64(out, ping->asked_us);
    buffer_u32(out, ping->excused_us);
    buffer_u64(out, vitals->leader);
    buffer_u64(out, vitals->led_for_us);
    buffer_u64(out, vitals->disk_write_us);
    buffer_u64(out, vitals->disk_wait_us);
    buffer_u64(out, vitals->free_bytes);
    buffer_u8(out, (uint8_t)vitals->standing);
    buffer_u8(out, (uint8_t)vitals->sickness.kind);
    buffer_u64(out, vitals->sickness.other);
    buffer_u64(out, vitals->sickness.own);
    buffer_u64(out, vitals->sickness.usual);
    buffer_u32(out, vitals->sickness.own_delayed_permille);
    buffer_u32(out, vitals->sickness.usual_delayed_permille);
    buffer_u8(out, (uint8_t)vitals->link_count);
    for (const struct link_figures *link = vitals->links; link < vitals->links + vitals->link_count; link++) {
        buffer_u64(out, link->id);
        buffer_u32(out, link->round_trip_us);
        buffer_u32(out, link->delayed_permille);
        buffer_u32(out, link->excused_us);
        buffer_u8(out, link->silent);
    }
}

bool ping_decode(struct view chunk, struct ping *ping, struct vitals *vitals)
{
    struct reader in = {.data = chunk.data, .size = chunk.size};
    uint8_t flags = reader_u8(&in);
    ping->is_answer = (flags & FLAG_ANSWER) != 0;
    vitals->disk_full = (flags & FLAG_DISK_FULL) != 0;
    vitals->disk_hangs = (flags & FLAG_DISK_HANGS) != 0;
    vitals->is_sick = (flags & FLAG_SICK) != 0;
    ping->asked_us = reader_u64(&in);
    ping->excused_us = reader_u32(&in);
    vitals->leader = reader_u64(&in);
    vitals->led_for_us = reader_u64(&in);
    vitals->disk_write_us = reader_u64(&in);
    vitals->disk_wait_us = reader_u64(&in);
    vitals->free_bytes = reader_u64(&in);
    uint8_t standing = reader_u8(&in);
    uint8_t kind = reader_u8(&in);
    vitals->sickness.other = reader_u64(&in);
    vitals->sickness.own = reader_u64(&in);
    vitals->sickness.usual = reader_u64(&in);
    vitals->sickness.own_delayed_permille = reader_u32(&in);
    vitals->sickness.usual_delayed_permille = reader_u32(&in);
    vitals->link_count = reader_u8(&in);
    if (standing > STANDING_SENDS_AWAY || kind >= SICKNESS_KINDS || vitals->link_count > MEMBERS_MAX ||
        MAX(vitals->disk_write_us, vitals->disk_wait_us) > TIME_MAX_US) {
        return false;
    }
    vitals->standing = (enum standing)standing;
    vitals->sickness.kind = (enum sickness_kind)kind;
    for (struct link_figures *link = vitals->links; link < vitals->links + vitals->link_count; link++) {
        link->id = reader_u64(&in);
        link->round_trip_us = reader_u32(&in);
        link->delayed_permille = reader_u32(&in);
        link->excused_us = reader_u32(&in);
        link->silent = reader_u8(&in) != 0;
    }
    return !in.failed;
}
