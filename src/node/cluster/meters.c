/* SPDX-License-Identifier: Apache-2.0 */
/* meters.c: see meters.h. */
#include "meters.h"

#include <string.h>

#define PEAK_SPAN_US UINT64_C(2000000)

/* TCP sends a lost packet again after at least 200 ms. A round trip that takes nearly so much longer is *delayed*. A
 * longer delay counts as several, but a single stall must not make a link look lossy. */
#define DELAYED_US         UINT64_C(150000)
#define DELAYED_WEIGHT_MAX 4
/* The share of delayed round trips is taken of at least so many, so that a few of them prove nothing. */
#define ROUND_TRIPS_MIN 60
#define ASK_AGAIN_US    UINT64_C(250000)
/* A ping waits behind the other messages of its link. For each megabyte a second, it may take so much longer. */
#define EXCUSED_US_PER_MEGABYTE UINT64_C(25000)
#define SECOND_US               UINT64_C(1000000)

void recent_peak_add(struct recent_peak *peak, uint64_t value, uint64_t now_us)
{
    uint64_t span = now_us / PEAK_SPAN_US;
    if (span != peak->span) {
        *peak = (struct recent_peak){.span = span, .older = span == peak->span + 1 ? peak->newer : 0};
    }
    peak->newer = MAX(peak->newer, value);
}

uint64_t recent_peak_of(const struct recent_peak *peak, uint64_t now_us)
{
    struct recent_peak present = *peak;
    recent_peak_add(&present, 0, now_us);
    return MAX(present.older, present.newer);
}

static uint64_t slice_of(uint64_t now_us)
{
    return now_us / METER_SLICE_US + 1;
}

/* ---- links -------------------------------------------------------------------------------------------- */

/* Whether the slice is among the last so many up to now. */
static bool is_among(const struct link_slice *s, uint64_t slices, uint64_t now_us)
{
    return s->number != 0 && s->number + slices > slice_of(now_us);
}

/* 0: these slices have no round trip. */
static uint32_t least_of(const struct link_meter *m, uint64_t slices, uint64_t now_us)
{
    uint32_t least_us = 0;
    for (const struct link_slice *s = m->slices; s < m->slices + METER_SLICES; s++) {
        if (is_among(s, slices, now_us) && (least_us == 0 || s->least_us < least_us)) {
            least_us = s->least_us;
        }
    }
    return least_us;
}

/* 0: not known. */
static uint32_t round_trip_us(const struct link_meter *m, uint64_t now_us)
{
    uint32_t recent_us = least_of(m, METER_RECENT, now_us);
    return recent_us != 0 ? recent_us : least_of(m, METER_SLICES, now_us);
}

/* When a link becomes slow, its first long round trips look delayed. They no longer count once they are the usual
 * ones. */
static uint32_t delayed_permille(const struct link_meter *m, uint64_t now_us)
{
    uint64_t usual_us = round_trip_us(m, now_us), count = 0, delayed = 0;
    for (const struct link_slice *s = m->slices; s < m->slices + METER_SLICES; s++) {
        if (is_among(s, METER_SLICES, now_us)) {
            count += s->count;
            delayed += s->usual_us + DELAYED_US > usual_us ? s->delayed : 0;
        }
    }
    return (uint32_t)MIN(1000 * delayed / MAX(count, ROUND_TRIPS_MIN), 1000);
}

bool link_meter_is_due(const struct link_meter *m, uint64_t every_us, uint64_t now_us)
{
    if (m->waits_since_us == 0) {
        return m->asked_us == 0 || now_us / every_us != m->asked_us / every_us;
    }
    return now_us - m->asked_us >= ASK_AGAIN_US + round_trip_us(m, now_us);
}

void link_meter_asked(struct link_meter *m, uint64_t now_us)
{
    m->asked_us = now_us;
    if (m->waits_since_us == 0) {
        m->waits_since_us = now_us;
    }
}

uint64_t link_meter_own_excuse_us(const struct link_meter *m, uint64_t own_late_us, uint64_t now_us)
{
    return own_late_us + recent_peak_of(&m->bytes_per_second, now_us) * EXCUSED_US_PER_MEGABYTE / 1000000;
}

static uint64_t excused_us(const struct link_meter *m, uint64_t own_late_us, uint64_t now_us)
{
    return link_meter_own_excuse_us(m, own_late_us, now_us) + m->other_excused_us;
}

void link_meter_answered(struct link_meter *m, uint64_t asked_us, uint64_t own_late_us, uint64_t now_us)
{
    ASSERT(m->waits_since_us <= m->asked_us);
    if (m->waits_since_us == 0 || asked_us < m->waits_since_us || asked_us > m->asked_us) {
        return; /* a ping that was sent again, or one of an earlier process */
    }
    uint32_t usual_us = round_trip_us(m, now_us);
    uint64_t waited_us = now_us - m->waits_since_us;
    uint64_t delay_us = waited_us - MIN(waited_us, usual_us + excused_us(m, own_late_us, now_us));
    uint32_t took_us = (uint32_t)MAX(MIN(now_us - asked_us, UINT32_MAX), 1);
    struct link_slice *slice = &m->slices[slice_of(now_us) % METER_SLICES];
    if (slice->number != slice_of(now_us)) {
        *slice = (struct link_slice){.number = slice_of(now_us), .least_us = took_us, .usual_us = usual_us};
    }
    slice->count++;
    slice->least_us = MIN(slice->least_us, took_us);
    if (usual_us != 0 && !m->has_reconnected) {
        slice->delayed += (uint32_t)MIN(delay_us / DELAYED_US, DELAYED_WEIGHT_MAX);
    }
    m->waits_since_us = 0;
    m->has_reconnected = false;
}

void link_meter_reconnected(struct link_meter *m)
{
    struct link_meter next = {.asked_us = m->asked_us, .waits_since_us = m->waits_since_us, .has_reconnected = true};
    memcpy(next.slices, m->slices, sizeof(next.slices));
    *m = next;
}

void link_meter_count_bytes(struct link_meter *m, uint64_t sent_bytes, uint64_t now_us)
{
    bool continues = m->bytes_us != 0 && sent_bytes >= m->bytes;
    if (continues) {
        /* A short time would make a rate of a single message. */
        uint64_t passed_us = MAX(now_us - m->bytes_us, METER_SLICE_US);
        recent_peak_add(&m->bytes_per_second, MIN(sent_bytes - m->bytes, UINT32_MAX) * SECOND_US / passed_us, now_us);
    }
    if (!continues || now_us - m->bytes_us >= METER_SLICE_US) {
        m->bytes = sent_bytes;
        m->bytes_us = now_us;
    }
}

struct link_figures link_meter_read(const struct link_meter *m, uint64_t own_late_us, uint64_t silence_us,
                                    uint64_t now_us)
{
    uint64_t excuse_us = excused_us(m, own_late_us, now_us);
    struct link_figures figures = {.round_trip_us = round_trip_us(m, now_us),
                                   .delayed_permille = delayed_permille(m, now_us),
                                   .excused_us = (uint32_t)MIN(excuse_us, UINT32_MAX)};
    /* The other end's last word about its load is old by now, and would excuse its silence for too long. */
    uint64_t patience_us = silence_us + figures.round_trip_us + link_meter_own_excuse_us(m, own_late_us, now_us);
    figures.silent = m->waits_since_us != 0 && now_us - m->waits_since_us >= patience_us;
    return figures;
}

/* ---- disks -------------------------------------------------------------------------------------------- */

void disk_meter_add(struct disk_meter *m, uint64_t write_us, uint64_t now_us)
{
    write_us = MAX(write_us, 1);
    if (m->number != slice_of(now_us)) {
        m->number = slice_of(now_us);
        memmove(&m->least_us[1], &m->least_us[0], sizeof(m->least_us) - sizeof(m->least_us[0]));
        m->least_us[0] = write_us;
    }
    m->least_us[0] = MIN(m->least_us[0], write_us);
}

uint64_t disk_meter_read(const struct disk_meter *m)
{
    uint64_t least_us = m->least_us[0];
    for (size_t i = 1; i < METER_RECENT && m->least_us[i] != 0; i++) {
        least_us = MIN(least_us, m->least_us[i]);
    }
    return least_us;
}
