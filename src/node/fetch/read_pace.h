/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read_pace.h: keeps the fetch actor's reads just below a disk's IOPS limit (docs/decisions/0009).
 *
 * A throttled disk serves the budget of a period at full speed, and then nothing until the period ends. Whoever needs a
 * page during that stall waits for up to 100 ms, however urgent it is. Reads that are spread evenly, at a little less
 * than the limit, never meet a stall.
 *
 * The limit is inferred from *cycles*: a burst of reads, and then a wait that is at least as long as the burst. A disk
 * that is merely slow has no bursts, and the cycles of a noisy one differ in their length and their number of reads.
 * The rate is only measured while there is no pace, so a pace cannot lower its successor. It expires, because limits
 * and other users of the disk change.
 */
#ifndef HOLDFAST_READ_PACE_H
#define HOLDFAST_READ_PACE_H

#include "base/pacer.h"

#define READ_PACE_PERCENT 90                           /* of the limit; the rest is for entries and other threads */
#define READ_PACE_LIFE_US (UINT64_C(60) * 1000 * 1000) /* the limit is then measured again */

/*
 * Zero-initialized: no pace, and nothing measured.
 * Invariants: alike < CYCLES_ALIKE; last_us > 0 if alike > 0; gap_ns > 0 if ends_us > 0.
 */
struct read_pace {
    uint64_t cycle_began_us;      /* the end of the last stall */
    uint64_t cycle_reads;         /* started since then */
    uint64_t last_us, last_reads; /* of the last cycle */
    uint32_t alike;               /* recent cycles like that one, itself included */
    uint64_t ends_us;             /* the pace applies before this time */
    uint64_t gap_ns;              /* between two reads */
    struct pacer pacer;
};

/* The earliest time for a read that can wait. It is now_us unless the read is ahead of the pace. */
uint64_t read_pace_due_us(const struct read_pace *p, uint64_t now_us);
/* A read has been started. One that was not due delays those that can wait. */
void read_pace_started(struct read_pace *p, uint64_t now_us);
/* The caller has waited for the disk from began_us until now_us. True: this has revealed a limit. */
bool read_pace_waited(struct read_pace *p, uint64_t began_us, uint64_t now_us);
/* Ends the pace early, because it is too slow for the load. The limit is then measured again. */
void read_pace_end(struct read_pace *p);

#endif
