/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slow_log.h: the log line of a call whose reads or writes took long. It says which client asked, and where the time
 * went. For a write, an internal call first asks the group's raft actor for the times of its stages
 * (consensus/stage_times.h).
 */
#ifndef HOLDFAST_CLIENT_SLOW_LOG_H
#define HOLDFAST_CLIENT_SLOW_LOG_H

#include "base.h"

#define SLOW_CALL_US UINT64_C(500000)

struct client_actor;
struct client_call;

/* A call is in exactly one phase at a time. In each phase it waits for something else. */
enum call_phase {
    PHASE_CLIENT, /* for the client to send its request, or to read a part of the answer */
    PHASE_ACCESS, /* for the check of its user */
    PHASE_TURN,   /* for its turn (load/turns.h), or for a new map of partitions */
    PHASE_STORE,  /* for the reply of a group */
    PHASES,
};

/* Where the time of one call has gone, and how much work it has caused. */
struct call_costs {
    enum call_phase phase;
    bool has_steps, writes;
    uint64_t since_us;
    uint64_t spent_us[PHASES];
    uint64_t rows, bytes_in, bytes_out;
};

/* Limits how many lines one client actor writes. The next line says how many were skipped. */
struct slow_log {
    uint64_t quiet_until_us;
    uint64_t skipped;
};

static inline void call_costs_enter(struct call_costs *costs, enum call_phase phase, uint64_t now_us)
{
    costs->spent_us[costs->phase] += now_us - costs->since_us;
    costs->phase = phase;
    costs->since_us = now_us;
}

/* The call ends with this result, at least SLOW_CALL_US after its start. */
void slow_log_call(struct client_actor *a, struct client_call *call, const char *result);

#endif
