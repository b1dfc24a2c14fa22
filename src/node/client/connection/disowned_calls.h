/* SPDX-License-Identifier: Apache-2.0 */
/*
 * disowned_calls.h: remembers the calls that a node has disowned with a GOAWAY (send_away.h), and recognizes one that
 * its client sends again. gRPC does not mark a repeated call. It has the same path, the same first message and the same
 * deadline as before.
 *
 * A new call without a deadline that equals a disowned one cannot be told from it, and is taken to be the same.
 */
#ifndef HOLDFAST_CLIENT_DISOWNED_CALLS_H
#define HOLDFAST_CLIENT_DISOWNED_CALLS_H

#include "net/http2.h"

#define DISOWNED_CALLS_MAX 4096
#define DISOWNED_KEEP_US   UINT64_C(5000000)

struct fingerprint {
    uint64_t path;       /* a hash */
    uint64_t body;       /* a hash of the beginning of the first message; 0: that has not arrived, and matches any */
    uint64_t timeout_us; /* UINT64_MAX: none */
    uint64_t arrived_us;
};

struct disowned_call {
    struct fingerprint fingerprint;
    uint64_t address;    /* a hash */
    uint64_t noticed_us; /* when the client was told to open a new connection */
    uint64_t disowned_us;
};

/* A ring in the order of disowned_us. Zero-initialised is empty. */
struct disowned_calls {
    uint64_t added;
    struct disowned_call items[DISOWNED_CALLS_MAX];
};

/* The connection on which a call has arrived. */
struct call_arrival {
    uint64_t address;
    uint64_t opened_us;
    uint64_t greeted_us;      /* when the node sent its SETTINGS */
    uint64_t acknowledged_us; /* when the client's acknowledgement of them arrived; 0: not yet */
};

/* body: as much as has arrived. An invalid timeout counts as 0. */
struct fingerprint fingerprint_of(const struct http2_stream *s, struct view body, uint64_t arrived_us);

/* Whether `count` calls can be added without forgetting one before DISOWNED_KEEP_US are over. */
bool disowned_calls_have_room(const struct disowned_calls *all, size_t count, uint64_t now_us);
void disowned_calls_add(struct disowned_calls *all, const struct disowned_call *call);
/* Whether this may be a disowned call that has come back. */
bool disowned_calls_match(const struct disowned_calls *all, const struct fingerprint *call,
                          const struct call_arrival *arrival);

#endif
