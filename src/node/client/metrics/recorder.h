/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recorder.h: the first client actor of a node records the history of its metrics (api/metrics_history.h). At the start
 * of each interval it sends a request for metrics through all actors, as /metrics does. GetHistory reads the result in
 * a survey (client_survey.c).
 *
 * A hung disk blocks such a request in the log or flush actor, and that is when the history matters most. So while one
 * request is blocked, the next ones avoid those actors. If one of them is blocked too, recording pauses.
 */
#ifndef HOLDFAST_CLIENT_RECORDER_H
#define HOLDFAST_CLIENT_RECORDER_H

#include "api/metrics_history.h"
#include "node/client/call/actor_state.h"

/* Begins to record at a->now_us. */
void recorder_start(struct client_actor *a);
/* Also for an actor that does not record. */
void recorder_free(struct client_actor *a);
/* The message CLIENT_METRICS at its last stop, if it has METRICS_FOR_HISTORY as its request id; borrowed. */
void recorder_take_metrics(struct client_actor *a, const struct node_metrics *metrics);
/* As metrics_history_report. */
void recorder_report(const struct client_actor *a, uint32_t span_s, struct history_report *out);

#endif
