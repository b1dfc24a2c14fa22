/* SPDX-License-Identifier: Apache-2.0 */
/*
 * resolve.h: looks up the addresses of a host name, and the hosts and ports of a service (SRV records, RFC 2782),
 * without blocking. c-ares does the work. The caller watches descriptors on request of the resolver (through a hook)
 * and reports when they are ready. So the same code runs under an actor's epoll and a test's poll.
 *
 * Each lookup opens a channel and closes it at the end, so /etc/resolv.conf and /etc/hosts are read each time. A daemon
 * that runs for a year must see changes to them.
 *
 * There is no cache. A name is looked up again for every dial, because after a fail-over an answer from a minute ago is
 * wrong. Dials are rare and their rate is limited.
 *
 * Invariants
 *  1. A resolver runs at most one lookup at a time. The answer or resolve_cancel ends it.
 *  2. When a lookup has ended, the hook has been told to forget every descriptor that it was given.
 *  3. IP addresses and names in /etc/hosts are answered before resolve_start returns.
 */
#ifndef HOLDFAST_NET_RESOLVE_H
#define HOLDFAST_NET_RESOLVE_H

#include "base.h"
#include "socket.h"

#define RESOLVE_ADDRESSES_MAX 16
#define RESOLVE_SOCKETS_MAX   16

/* The events to wait for on a descriptor. Neither readable nor writable: forget it, it is about to be closed. `fresh`:
 * it was not watched before. */
typedef void resolve_watch_fn(void *context, int fd, bool fresh, bool readable, bool writable);

struct resolve_settings {
    resolve_watch_fn *watch;
    void *context;       /* passed to the hook */
    uint32_t timeout_ms; /* for the first try of one server; c-ares doubles it */
    uint32_t tries;      /* per server */
    /* "address:port,..." of the name servers to use. NULL: those of the system. Borrowed until resolve_destroy. */
    const char *servers;
};

struct resolve_answer {
    enum err error;                                         /* OK, or ERR_ADDRESS */
    const char *reason;                                     /* a static sentence on error */
    size_t count;                                           /* > 0 if OK */
    struct socket_address addresses[RESOLVE_ADDRESSES_MAX]; /* best first (RFC 6724) */
};

#define RESOLVE_SERVICES_MAX 64
#define RESOLVE_HOST_MAX     253

/* A target of an SRV record. Its name is resolved when it is dialled. */
struct resolve_service {
    char host[RESOLVE_HOST_MAX + 1];
    uint16_t port, priority, weight;
};

struct resolve_services {
    enum err error;                                     /* OK, or ERR_ADDRESS */
    const char *reason;                                 /* a static sentence on error */
    size_t count;                                       /* > 0 if OK */
    struct resolve_service items[RESOLVE_SERVICES_MAX]; /* by priority (lowest first), weight (highest first), name */
};

struct resolver;

/* `settings` is copied. */
struct resolver *resolve_create(const struct resolve_settings *settings);
void resolve_destroy(struct resolver **r); /* cancels a lookup; NULL is allowed */

/* Start a lookup; none may be running. host: a name or an IP address, borrowed for the call. port: copied into the
 * addresses. */
void resolve_start(struct resolver *r, const char *host, uint16_t port);
/* As resolve_start, for the SRV records of "_service._proto.domain". resolve_take_services returns the answer. */
void resolve_start_services(struct resolver *r, const char *name);
/* As resolve_start_services, but the targets are all addresses of a name, with this port. Only one family is looked up,
 * so that each machine counts once. */
void resolve_start_hosts(struct resolver *r, const char *name, int family, uint16_t port);
/* End a lookup without an answer. Does nothing if none is running. */
void resolve_cancel(struct resolver *r);

/* A watched descriptor is ready. */
void resolve_ready(struct resolver *r, int fd, bool readable, bool writable);
/* Call it when the time of resolve_wait_us is over. */
void resolve_tick(struct resolver *r);
/* The longest time until resolve_tick must be called. UINT64_MAX: no lookup. */
uint64_t resolve_wait_us(struct resolver *r);

/* Take the answer. False: the lookup is still running, or there is none. */
bool resolve_take(struct resolver *r, struct resolve_answer *out);
bool resolve_take_services(struct resolver *r, struct resolve_services *out);

#endif
