/* SPDX-License-Identifier: Apache-2.0 */
/* call_parts.h: what the files of this folder share. */
#ifndef HOLDFAST_CLIENT_CALL_PARTS_H
#define HOLDFAST_CLIENT_CALL_PARTS_H

#include "call_guard.h"
#include "calls.h"

static inline struct client_call *call_of_request(struct request *request)
{
    return CONTAINER_OF(request, struct client_call, step.request);
}

/* Only builds for tests pay for call_check. */
static inline void call_check_slow(const struct client_call *call)
{
#ifdef HOLDFAST_CHECK_SLOW
    call_check(call);
#else
    UNUSED(call);
#endif
}

/* ---- call_life.c ----------------------------------------------------------------------------- */

/* An open call without connection, transport and ops. */
struct client_call *call_create(struct client_actor *a);
/* Put the call into the list of calls_each_long_lived, or take it out. A call must be in it exactly
 * while call_is_listed is true. */
void call_list(struct client_actor *a, struct client_call *call);
void call_unlist(struct client_call *call);
/* Sets the deadline to the earliest of those of the client, the step and the message. */
void call_arm_deadline(struct client_actor *a, struct client_call *call);

/* ---- call_admission.c ------------------------------------------------------------------------ */

/* Gives back all that a client's call was charged, just before it is freed. */
void call_release_share(struct client_actor *a, struct client_call *call);

/* ---- call_leader.c --------------------------------------------------------------------------- */

/* When calls that require a leader end, unless the node hears of one before. */
uint64_t calls_leaderless_until_us(const struct client_actor *a, bool long_lived);

/* ---- call_outage.c --------------------------------------------------------------------------- */

/* Whether the call's read or write needs a partition that is unavailable. If so, it sets call->down_group. */
bool call_meets_outage(const struct client_actor *a, struct client_call *call);

/* ---- call_step.c ----------------------------------------------------------------------------- */

extern const struct request_ops call_step_ops;
/* Begins a step that is no read or write of keys, in the state STEP_SENT. Returns its id. */
uint64_t call_step_begin(struct client_actor *a, struct client_call *call, enum step_kind kind);
/* The time after which the call no longer waits for the reply to its step. */
uint64_t call_step_until_us(const struct client_call *call);
/* Refuses the step. The error comes as a message, like that of a group, so the ops are never called while they begin a
 * step. */
void call_step_refuse(const struct client_actor *a, struct client_call *call, enum err error);
/* The step has its reply, so the ops may begin the next one. */
void call_step_done(struct client_actor *a, struct client_call *call);
/* a->state has changed. Fails the reads in flight, and the steps that wait for a turn, if their partition is down. */
void calls_fail_in_outage(struct client_actor *a);
/* The step got no reply in time. */
void call_step_timed_out(struct client_actor *a, struct client_call *call);

/* ---- call_turns.c ---------------------------------------------------------------------------- */

/* Whether the call's read or write may go to this group now. False: it waits, and calls_send_waiting sends it; or, if
 * its turn is TURN_NONE, it must be rejected. */
MUST_USE bool call_take_turn(struct client_actor *a, struct client_call *call, const struct group_actors *to);
/* Whether to reject a call before its message is read, which costs least. The method predicts its lane. */
MUST_USE bool call_header_is_rejected(struct client_actor *a, const struct client_call *call,
                                      uint64_t client_timeout_us);
/* The error when the node's timeout has passed. A call that never got its turn is told that a retry is safe. */
enum err call_timeout_error(const struct client_call *call);
/* The call gives its step up. A group may still work on it, so the party keeps the turn until the reply or the
 * deadline. */
void call_leave_turn(struct client_actor *a, struct client_call *call);
/* a->state has changed. Steps whose group has lost its leader, or is blocked, move to LANE_NO_LEADER. */
void calls_follow_outages(struct client_actor *a);

/* ---- call_tally.c ---------------------------------------------------------------------------- */

/* The read or write of a client's call has ended; also counts it in call->costs. result may be NULL.
 * Returns the weight of the answer, which is the work that is counted for it. */
uint64_t call_tally_step(struct client_actor *a, struct client_call *call, const struct result *result);

#endif
