/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dialler.h: connects to the first of several endpoints that works. It does not block.
 *
 * It dials the endpoints in their order. It begins with the next one when the last has failed, or has not answered for
 * a second. The earlier attempts go on meanwhile, so each endpoint gets the whole timeout. The first connection that is
 * ready wins. No call is made before that, so the other endpoints have received none.
 *
 * A node that sends clients away (grpc_channel_is_sent_away) is passed over at once. Its connection is kept, and used
 * if all other endpoints have failed or have had their second.
 */
#ifndef HOLDFAST_CLI_DIALLER_H
#define HOLDFAST_CLI_DIALLER_H

#include "cli/arguments.h"
#include "cli/connection/grpc_channel.h"

#include <poll.h>

#define DIAL_PROBLEM_MAX 511

/* A set of endpoints has one bit for each index. */
_Static_assert(ENDPOINTS_MAX < 32, "a set of endpoints fits into uint32_t");
static inline uint32_t endpoints_one(size_t at)
{
    return UINT32_C(1) << at;
}

static inline uint32_t endpoints_all(const struct cli_arguments *arguments)
{
    return endpoints_one(arguments->endpoint_count) - 1;
}

/* All zero: it does not dial. Invariant: an endpoint that has a channel is not in `undialled`. */
struct dialler {
    const struct cli_arguments *arguments;
    size_t first;
    uint32_t undialled;                           /* a set of endpoints */
    struct grpc_channel *channels[ENDPOINTS_MAX]; /* by endpoint; NULL: no attempt is under way */
    size_t newest;                                /* the endpoint that was dialled last */
    uint64_t patience_end_ms;                     /* of that endpoint */
};

struct dial_news {
    enum {
        DIAL_WAITS,       /* poll the descriptors of dialler_to_poll, at most until due_ms */
        DIAL_FAILED,      /* one endpoint has failed; others may be left */
        DIAL_PASSES_OVER, /* the next endpoint is dialled, although this one has not failed */
        DIAL_CONNECTED,   /* the dialler has ended */
    } kind;
    uint64_t due_ms;
    size_t at;                          /* the endpoint, except for DIAL_WAITS */
    struct grpc_channel *channel;       /* DIAL_CONNECTED: the caller closes it */
    char problem[DIAL_PROBLEM_MAX + 1]; /* DIAL_FAILED, DIAL_PASSES_OVER: a sentence with the address */
};

/* Dial a set of endpoints that is not empty, from the index `first` on. arguments: borrowed until the dialler ends. */
void dialler_start(struct dialler *d, const struct cli_arguments *arguments, uint32_t endpoints, size_t first);
/* False if it has not started, has connected, or has reported the failure of each endpoint. */
bool dialler_is_active(const struct dialler *d);
/* Do the work that is due. The dialler must be active. */
void dialler_work(struct dialler *d, uint64_t now_ms, struct dial_news *out);
void dialler_to_poll(const struct dialler *d, struct pollfd out[ENDPOINTS_MAX]);
/* Give up all attempts. */
void dialler_end(struct dialler *d);

#endif
