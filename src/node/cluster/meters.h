/* SPDX-License-Identifier: Apache-2.0 */
/*
 * meters.h: turns single measurements of a link or a disk into the figures of sickness.h. The caller passes the time.
 *
 * A busy machine makes many measurements too long, but hardly ever all. So the figures are the *shortest* recent times.
 * A lossy link has a short round trip too. It shows in the share of round trips that take a TCP timeout longer.
 */
#ifndef HOLDFAST_METERS_H
#define HOLDFAST_METERS_H

#include "sickness.h"

#define METER_SLICE_US UINT64_C(500000)
#define METER_SLICES   16 /* a link's figures cover this many slices of time */
#define METER_RECENT   6  /* and the shortest times this many */
_Static_assert(LINK_FIGURES_SPAN_US / METER_SLICES == METER_SLICE_US, "the slices cover the span");

/* The greatest value of the last two to four seconds. Zero-initialised is 0. */
struct recent_peak {
    uint64_t span; /* the number of the span of time that `newer` belongs to */
    uint64_t older, newer;
};

void recent_peak_add(struct recent_peak *peak, uint64_t value, uint64_t now_us);
uint64_t recent_peak_of(const struct recent_peak *peak, uint64_t now_us);

/* Zero-initialised has no measurement. Invariant: waits_since_us <= asked_us. */
struct link_meter {
    uint64_t asked_us;       /* when this node last sent a ping */
    uint64_t waits_since_us; /* when it sent the first ping since the last answer; 0: it waits for none */
    bool has_reconnected;    /* since the last answer */
    struct link_slice {
        uint64_t number; /* of the slice of time; 0: unused */
        uint32_t count, delayed, least_us;
        uint32_t usual_us; /* the round trip that the delays were measured against */
    } slices[METER_SLICES];

    uint64_t other_excused_us; /* what the other end has last said about its load */
    uint64_t bytes, bytes_us;  /* that the other end had sent at that time; bytes_us 0: not known */
    struct recent_peak bytes_per_second;
};

/* Whether the next ping should be sent. One ping at a time is under way, unless it seems lost. */
bool link_meter_is_due(const struct link_meter *m, uint64_t every_us, uint64_t now_us);
void link_meter_asked(struct link_meter *m, uint64_t now_us);
/* The answer to the ping of asked_us has come. own_late_us: how late this node's timers have recently been. */
void link_meter_answered(struct link_meter *m, uint64_t asked_us, uint64_t own_late_us, uint64_t now_us);
/* The link has a new connection. It is silent until it answers, but the time without a connection is no delay. Earlier
 * round trips still count, or a link that is lossy enough to break connections would look healthy after each break. */
void link_meter_reconnected(struct link_meter *m);
/* The other end says that it has sent so many bytes on this link since its start. */
void link_meter_count_bytes(struct link_meter *m, uint64_t sent_bytes, uint64_t now_us);
/* The part of a round trip that the load at this end may explain. The other end adds its own. */
uint64_t link_meter_own_excuse_us(const struct link_meter *m, uint64_t own_late_us, uint64_t now_us);
/* The figures, without the id. The link is silent if a ping has been without an answer for silence_us. */
struct link_figures link_meter_read(const struct link_meter *m, uint64_t own_late_us, uint64_t silence_us,
                                    uint64_t now_us);

/* The fastest write in each of the last slices of time that had writes. An idle disk keeps its figure. */
struct disk_meter {
    uint64_t number;                 /* of the newest slice */
    uint64_t least_us[METER_RECENT]; /* the newest first; 0: unused */
};

void disk_meter_add(struct disk_meter *m, uint64_t write_us, uint64_t now_us);
/* 0: there was no write yet. */
uint64_t disk_meter_read(const struct disk_meter *m);

#endif
