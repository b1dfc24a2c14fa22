/* SPDX-License-Identifier: Apache-2.0 */
/*
 * strangers.h: limits the calls without a proven user while authentication is on. Log-ins are such calls, and so are
 * calls whose password or token cannot be checked at once.
 *
 * Together they get a small share of the credits for requests, streams and bytes. When the share of requests or streams
 * is used up, the address with most of these calls loses its oldest one. So calls that send nothing cannot keep a
 * log-in out.
 */
#ifndef HOLDFAST_CLIENT_STRANGERS_H
#define HOLDFAST_CLIENT_STRANGERS_H

#include "base.h"

#include <sys/queue.h>

#define STRANGERS_SHARE   8   /* they get this fraction of each limit */
#define STRANGERS_ORIGINS 256 /* addresses share these queues by their checksum */
/* Up to this size a call is limited only by the number of calls. A log-in is always smaller. */
#define STRANGER_SMALL_BYTES 2048
/* If a method needs no user, a compressed message for it may have at most this size after decompression. */
#define STRANGER_INFLATED_BYTES_MAX 4096

struct stranger_queue {
    TAILQ_HEAD(stranger_calls, stranger) calls; /* the oldest first; valid while count > 0 */
    size_t count;
};

/* The place of one call in the queue of its address. */
struct stranger {
    struct stranger_queue *queue; /* NULL: the call is not limited here */
    TAILQ_ENTRY(stranger) link;
    uint64_t bytes; /* its part of strangers.bytes */
};

/* All strangers of one client actor. Zero-initialised is empty. The first index is 1 for long-lived calls. */
struct strangers {
    struct stranger_queue queues[2][STRANGERS_ORIGINS];
    size_t counts[2];
    uint64_t bytes;
};

/* origin: the checksum of the client's address. */
void strangers_add(struct strangers *all, struct stranger *s, bool long_lived, uint64_t origin);
/* The call has a proven user now, or is freed. It must have been added. */
void strangers_remove(struct strangers *all, struct stranger *s, bool long_lived);
/* The oldest call of the address that has most of this kind. There must be one. *is_own: that address is `origin`,
 * which also wins a tie. */
struct stranger *strangers_oldest_of_most(struct strangers *all, bool long_lived, uint64_t origin, bool *is_own);
/* Whether the call may hold this many bytes, if all strangers together may hold `share`. */
bool strangers_allow(const struct strangers *all, const struct stranger *s, uint64_t bytes, uint64_t share);
/* The call holds this many bytes now. */
void strangers_set_bytes(struct strangers *all, struct stranger *s, uint64_t bytes);

#endif
