/* SPDX-License-Identifier: Apache-2.0 */
/*
 * apply_pace.h: slows the apply actor down smoothly when kv.db is the bottleneck.
 *
 * Without it, entries would fill the overlay at full speed, and then nothing would be applied until the current batch
 * is on disk. On a slow disk that stall outlasts request timeouts and leases. So while a batch is being written, the
 * overlay's free memory is spread over twice the time that the batch is expected to take. The fuller the overlay, the
 * lower the rate. A load that kv.db keeps up with stays below that rate.
 *
 * Pacing slows only this node's clients, so the leader is told of the backlog, and slows all clients
 * (raft_apply_lag.h). No entry is held for longer than APPLY_PACE_WAIT_MAX_US. If the overlay fills up, apply stalls
 * until the batch is written.
 */
#ifndef HOLDFAST_NODE_APPLY_PACE_H
#define HOLDFAST_NODE_APPLY_PACE_H

#include "base/pacer.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define APPLY_PACE_STEP_BYTES (UINT64_C(64) << 10) /* applied without a pause */
#else                                              /* the simulator: a small overlay */
#define APPLY_PACE_STEP_BYTES (UINT64_C(4) << 10)
#endif
#define APPLY_PACE_ENTRY_BYTES 200 /* an entry takes about this much, plus twice its size */
#define APPLY_PACE_WAIT_MAX_US UINT64_C(2000000)
#define APPLY_PACE_SPAN_MAX_US UINT64_C(30000000)

/* A zeroed struct is ready for use. */
struct apply_pace {
    uint64_t batch_us; /* from sealing a batch until it is on disk */
    uint64_t unpaid_bytes;
    uint64_t step_us, step_bytes; /* the cost and size of the last step */
    struct pacer pacer;
};

/* A batch also waits for the checkpoint and compaction of the one before. Without smoothing, large and small batches
 * would alternate. */
static inline void apply_pace_on_flushed(struct apply_pace *p, uint64_t took_us)
{
    *p = (struct apply_pace){.batch_us = (p->batch_us + took_us) / 2};
}

/* When an entry that arrived at this time may be applied. */
static inline uint64_t apply_pace_due_us(const struct apply_pace *p, uint64_t arrived_us)
{
    return MIN(pacer_due_us(&p->pacer), arrived_us + APPLY_PACE_WAIT_MAX_US);
}

static inline uint64_t apply_pace_overlay_bytes(uint64_t entry_count, uint64_t entry_bytes)
{
    return APPLY_PACE_ENTRY_BYTES * entry_count + 2 * entry_bytes;
}

/* Counts an applied entry. True: call apply_pace_step. */
static inline bool apply_pace_count(struct apply_pace *p, size_t entry_bytes)
{
    p->unpaid_bytes += apply_pace_overlay_bytes(1, entry_bytes);
    return p->unpaid_bytes >= APPLY_PACE_STEP_BYTES;
}

/* sealed_us: when the current batch was sealed. Unused time counts for an eighth of the span, so a burst passes. */
static inline void apply_pace_step(struct apply_pace *p, uint64_t free_bytes, uint64_t sealed_us, uint64_t now_us)
{
    ASSERT(p->unpaid_bytes >= APPLY_PACE_STEP_BYTES);
    uint64_t expected_us = MAX(p->batch_us, now_us - MIN(sealed_us, now_us));
    uint64_t span_us = MIN(2 * expected_us, APPLY_PACE_SPAN_MAX_US);
    uint64_t cost_us = span_us * p->unpaid_bytes / (free_bytes + p->unpaid_bytes);
    const struct pacer_limits limits = {.credit_us = span_us / 8, .debt_us = APPLY_PACE_WAIT_MAX_US};
    pacer_charge_ns(&p->pacer, cost_us * 1000, limits, now_us);
    p->step_us = cost_us;
    p->step_bytes = p->unpaid_bytes;
    p->unpaid_bytes = 0;
}

/* When entries of this total size will all be applied, if the rate stays. 0: the pace holds none back. */
static inline uint64_t apply_pace_drained_us(const struct apply_pace *p, uint64_t entry_count, uint64_t entry_bytes,
                                             uint64_t now_us)
{
    if (entry_count == 0 || pacer_due_us(&p->pacer) <= now_us) {
        return 0;
    }
    return pacer_due_us(&p->pacer) + apply_pace_overlay_bytes(entry_count, entry_bytes) * p->step_us / p->step_bytes;
}

#endif
