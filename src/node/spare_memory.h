/* SPDX-License-Identifier: Apache-2.0 */
/*
 * spare_memory.h: the memory that clients may still make the node allocate (docs/decisions/0174-memory.md).
 *
 * Each client limit fits the machine by itself, but their sum may not. So the space actor measures the process, and
 * sets a credit counter to what is left below a ceiling. Client actors take an estimate from it before they accept a
 * connection, a watcher, a large request or a large event. They return nothing, because the next measurement shows what
 * is still in use. The end of the counter is a reserve for tenants that hold little (pool_share.h).
 *
 * Writes at other nodes fill this node's replicas without asking for credits, and open connections cannot be taken back
 * then. So a connection also takes its estimate from a second counter, which leaves room for all replicas to be busy.
 */
#ifndef HOLDFAST_NODE_SPARE_MEMORY_H
#define HOLDFAST_NODE_SPARE_MEMORY_H

#include "actor.h"
#include "pool_share.h"

/* Of the machine's memory. Above the ceiling is room for the kernel, and for work that has been accepted. */
#define SPARE_CEILING_PERCENT 80
#define SPARE_RESERVE_PERCENT 10
/* Each replica copies the work that it has accepted. So each one after the first lowers the ceiling by this much, in
 * all by at most the size of the reserve. */
#define SPARE_REPLICA_BYTES (UINT64_C(4) << 20)
/* Even the smallest log cache, overlay, event ring and batches each hold one or two of the largest values. Connections
 * leave this much to each replica, in all at most this part of the memory. */
#define SPARE_BUSY_REPLICA_BYTES (UINT64_C(12) << 20)
#define SPARE_BUSY_PERCENT_MAX   40
_Static_assert(SPARE_BUSY_PERCENT_MAX + SPARE_RESERVE_PERCENT < SPARE_CEILING_PERCENT, "connections need room");

/* A node whose own data fills its memory must still serve. */
#define SPARE_BYTES_ALWAYS_ALLOWED       (UINT64_C(8) << 20) /* of all requests and responses in flight */
#define SPARE_CONNECTIONS_ALWAYS_ALLOWED 64                  /* of each client actor */
#define SPARE_WATCHERS_ALWAYS_ALLOWED    100                 /* of each tenant */
/* An address with so few connections may be a health probe or an operator, and gets that allowance on top. */
#define SPARE_PROBE_CONNECTIONS 4

/* Estimates. */
#define SPARE_CONNECTION_BYTES (UINT64_C(64) << 10)
#define SPARE_CALL_BYTES       UINT64_C(2048)
#define SPARE_WATCHER_BYTES    UINT64_C(512)

struct spare_memory {
    struct credits *credits;           /* NULL: no limit */
    struct credits *for_connections;   /* the second counter */
    const struct credits *connections; /* the open ones have taken one each */
    uint64_t reserve_bytes;
};

static inline bool spare_memory_is_low(const struct spare_memory *s)
{
    return s->credits != NULL && credits_left(s->credits) < s->reserve_bytes + s->reserve_bytes / 2;
}

/* False: a tenant that holds this much may not have more now. */
MUST_USE static inline bool spare_memory_take(const struct spare_memory *s, uint64_t held, uint64_t more)
{
    return s->credits == NULL ||
           (pool_allows(credits_left(s->credits), s->reserve_bytes, held, more) && credits_take(s->credits, more));
}

/* Likewise for a new connection from an address that has so many. */
MUST_USE static inline bool spare_memory_take_connection(const struct spare_memory *s, uint64_t count)
{
    const struct spare_memory second = {.credits = s->for_connections, .reserve_bytes = s->reserve_bytes};
    return spare_memory_take(&second, count * SPARE_CONNECTION_BYTES, SPARE_CONNECTION_BYTES) &&
           spare_memory_take(s, count * SPARE_CONNECTION_BYTES, SPARE_CONNECTION_BYTES);
}

/* Likewise for a request or response, whose bytes are copied once. in_flight: counts those of all clients. */
MUST_USE static inline bool spare_memory_take_message(const struct spare_memory *s, const struct credits *in_flight,
                                                      uint64_t held, uint64_t bytes)
{
    return credits_taken(in_flight) + bytes <= SPARE_BYTES_ALWAYS_ALLOWED ||
           spare_memory_take(s, held, SPARE_CALL_BYTES + 2 * bytes);
}

#endif
