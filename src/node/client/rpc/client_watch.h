/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_watch.h: watches for calls of the client actor: the Watch service, and calls that wait for a key (locks,
 * elections, plain HTTP).
 *
 * Such a call has a `struct call_watches`, sends requests with the functions below, and gets responses through
 * ops->watch. It must acknowledge every response: with call_watch_sent if it sent something to its client, otherwise
 * with call_watch_done. Without that, the watch actor treats the call as slow and stops sending.
 */
#ifndef HOLDFAST_CLIENT_WATCH_H
#define HOLDFAST_CLIENT_WATCH_H

#include "node/client/call/call_ops.h"

#include "watch.h"

/* Requests of a stream that the watch actor has not answered. Further ones wait, and the node stops reading the
 * stream. */
#define WATCH_REQUESTS_MAX 4096

/* The watches of one call. Ready when zero-initialised. */
struct call_watches {
    uint64_t stream;  /* the call's stream number; 0: no request yet */
    size_t requests;  /* requests without an answer */
    uint64_t unacked; /* cost of responses that no acknowledgement covers yet */
    uint64_t acking;  /* cost that is acknowledged when the output queued at that time has drained */
    uint64_t since;   /* bytes sent since then */
};

struct watch_call;

/* Send a request, whose kind is not NONE. */
void call_watch(struct client_actor *a, struct client_call *call, struct call_watches *w,
                const struct watch_call *request);
/* Call it first in ops->watch: it counts answered requests. False: the response has nothing for the call. */
MUST_USE bool call_watch_taken(struct call_watches *w, const struct watch_response *response);
/* The response was sent to the client as `bytes` bytes. ops->drained must call call_watch_drained. */
void call_watch_sent(struct client_actor *a, struct client_call *call, struct call_watches *w,
                     const struct watch_response *response, size_t bytes);
void call_watch_drained(struct client_actor *a, struct client_call *call, struct call_watches *w);
/* The response was processed without sending anything. */
void call_watch_done(struct client_actor *a, struct call_watches *w, const struct watch_response *response);
/* Call it in ops->closed: ends the watches. */
void call_watch_close(struct client_actor *a, struct call_watches *w);

/* ---- for client_actor.c -------------------------------------------------------------------------- */

/* Pass the responses of CLIENT_WATCH to their calls. */
void watches_take(struct client_actor *a, const struct client_watch *m);
/* At the end of a round: send the acknowledgements. */
void watches_flush(struct client_actor *a);
void watches_free(struct client_actor *a);

#endif
