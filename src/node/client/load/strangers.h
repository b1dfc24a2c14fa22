/* SPDX-License-Identifier: Apache-2.0 */
/*
 * strangers.h: limits the calls without a proven user while authentication is on. Log-ins are such calls, and so are calls
 * whose password or token cannot be checked at once.
 *
 * Together they get a small share of the credits for requests, streams and bytes. When the share of requests or streams is
 * used up, the address with most of these calls loses its oldest one. So calls that send nothing cannot keep a log-in out.
 */
#ifndef HOLDFAST_CLIENT_STRANGERS_H
#define HOLDFAST_CLIENT_STRANGERS_H

#include "base.h"

#include <sys/queue.h>

#define STRANGERS_SHARE   8   /* they get this fraction of each limit */
#define STRANGERS_ORIGINS 256 /* addresses share these queues by their checksum */
/* Up to this size a call is limited only by the number of calls. A log-in is always smaller. */
#define STRANGER_SMALL_BYTES 2048
/* The most to which a compressed message for a method that needs no user may grow. */
#define STRANGER_INFLATED_BYTES_MAX 4096

struct client_actor;
struct client_call;
struct client_connection;

struct stranger_queue {
    TAILQ_HEAD(stranger_calls, client_call) calls; /* the oldest first; valid while count > 0 */
    size_t count;
};

/* In each call. */
struct stranger {
    struct stranger_queue *queue; /* NULL: the call is not limited here */
    TAILQ_ENTRY(client_call) link;
    uint64_t bytes; /* its part of strangers.bytes */
};

/* In each client actor. Zero-initialised is empty. The first index is 1 for long-lived calls. */
struct strangers {
    struct stranger_queue queues[2][STRANGERS_ORIGINS];
    size_t counts[2];
    uint64_t bytes;
};

/* Adds an admitted call, and may end another one for it. False: there is no room. */
MUST_USE bool strangers_add(struct client_actor *a, struct client_call *call);
/* The call has a proven user now, or is freed. Harmless if it was not added. */
void strangers_remove(struct client_actor *a, struct client_call *call);
/* Whether the call may hold this many bytes. Always true if it was not added. */
bool strangers_allow(const struct client_actor *a, const struct client_call *call, uint64_t bytes);
/* Call it when call->bytes_held has changed. */
void strangers_count(struct client_actor *a, struct client_call *call);

#endif
