/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_throttle.h: a leader limits the rate of writes while a member catches up (raft_catch_up.h) or applies
 * the log too slowly (raft_apply_lag.h), and while its own node is low on memory (spare_memory.h), because
 * forwarded writes have taken no credits here.
 *
 * The throttle is a gate. While it is closed, this node's proposals stay in their queue, and those of other nodes wait
 * here as if the network had delayed them. When it opens, all are appended, and it closes for as long as their bytes
 * take at the allowed rate, or as a member needs for its backlog. Reads, heartbeats, lease renewals within their grace,
 * and expiries do not pass the gate.
 *
 * Invariants
 *  1. The gate never stays closed for longer than an election timeout or an eighth of the request timeout (twice
 *     that for apply lag), and it rejects nothing. So it only slows down clients that limit their requests in flight.
 *  2. Forwarded proposals keep their order.
 */
#ifndef HOLDFAST_RAFT_THROTTLE_H
#define HOLDFAST_RAFT_THROTTLE_H

#include "base/pacer.h"
#include "raft.h"

struct raft_actor;

/* A zeroed struct is open. */
struct raft_throttle {
    struct pacer gate;     /* open when it is due */
    uint64_t opened_us;    /* when it was last open */
    uint64_t delayed_us;   /* when a write last had to wait; 0: never */
    uint64_t unpaid_bytes; /* appended since the gate last opened */
    struct raft_message *forwards;
    size_t count, capacity;
    uint64_t waiting_bytes;
};

/* Handles RAFT_FORWARD, now or later. May take the entries of the message. */
void raft_throttle_forward(struct raft_actor *a, struct raft_message *message, uint64_t now_us);
/* Appends or forwards all proposals that wait, unless the gate is closed. */
void raft_throttle_flush(struct raft_actor *a, uint64_t now_us);
/* When raft_throttle_flush must be called; UINT64_MAX: after the next message. */
uint64_t raft_throttle_deadline_us(const struct raft_actor *a, uint64_t now_us);
/* How long the gate may stay closed (invariant 1). */
uint64_t raft_throttle_longest_us(const struct raft_actor *a);
void raft_throttle_free(struct raft_throttle *t);

#endif
