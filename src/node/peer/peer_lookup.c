/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_lookup.c: finds the addresses to dial. Those from the name servers come first. They may be wrong for a while
 * after a peer has moved, and name servers may be down. So two addresses follow: the one from which the peer has
 * dialled this node, and the one that worked last. None of them is trusted: the node that answers says its name and
 * member id (peer_handshake.h). The last resort is the host of a waiting connection (peer_callers.h).
 * peer.h has the state and the invariants.
 */
#include "peer.h"

#include <string.h>

#define HOST_TEXT_MAX 255

bool peer_lookup_start(struct peer *p, const char *address)
{
    char host[HOST_TEXT_MAX + 1];
    uint16_t port = 0;
    if (address_split(address, host, sizeof(host), &port) != OK) {
        return false;
    }
    memmove(p->out.dialled, address, strlen(address) + 1);
    resolve_start(p->out.resolver, host, port);
    return true;
}

static void set_port(struct socket_address *address, uint16_t port)
{
    if (address->any.sa_family == AF_INET) {
        address->v4.sin_port = htons(port);
    } else {
        address->v6.sin6_port = htons(port);
    }
}

static bool found_has(const struct resolve_answer *found, const struct socket_address *address)
{
    for (size_t i = 0; i < found->count; i++) {
        if (socket_address_equal(&found->addresses[i], address)) {
            return true;
        }
    }
    return false;
}

static void found_add(struct resolve_answer *found, const struct socket_address *address)
{
    if (found->count < RESOLVE_ADDRESSES_MAX && !found_has(found, address)) {
        found->addresses[found->count++] = *address;
    }
}

/* The address that an inbound connection comes from, with the port of the target. */
static bool source_address(const struct peer *p, int fd, struct socket_address *out)
{
    char host[HOST_TEXT_MAX + 1];
    uint16_t port = 0;
    if (fd < 0 || !socket_remote_address(fd, out) || address_split(p->out.dialled, host, sizeof(host), &port) != OK) {
        return false;
    }
    set_port(out, port);
    return true;
}

/* After a move, name servers may give the old address for a minute. If they do not answer, the nodes must still
 * connect. */
static void add_known_addresses(struct peer *p)
{
    struct outbound *out = &p->out;
    struct socket_address from;
    if (source_address(p, p->in.fd, &from)) {
        found_add(&out->found, &from);
    }
    if (out->found.error != OK && strcmp(out->last_good_target, out->dialled) == 0) {
        found_add(&out->found, &out->last_good);
    }
}

void peer_lookup_done(struct peer *p)
{
    struct outbound *out = &p->out;
    out->resolved_count = out->found.count;
    add_known_addresses(p);
    if (out->found.error == OK) {
        if (out->names_logged != 0) {
            log_event(LOG_NOTICE, "name resolved again", "peer=%s address=%s", p->settings.name, out->dialled);
        }
        out->names_logged = 0;
    } else if (out->found.count > 0 && peer_is_news(&out->names_logged, out->found.reason)) {
        log_event(LOG_WARNING, "name cannot be resolved",
                  "peer=%s address=%s reason=\"%s\" next=\"using the last known address\"", p->settings.name,
                  out->dialled, out->found.reason);
    }
}

bool peer_lookup_confirms(struct peer *p)
{
    struct socket_address at;
    if (p->out.found.error != OK || !socket_remote_address(p->out.fd, &at)) {
        return true;
    }
    add_known_addresses(p); /* the address from which the peer dials is right too */
    return found_has(&p->out.found, &at);
}

bool peer_lookup_is_at_address(const struct peer *p)
{
    const struct outbound *out = &p->out;
    ASSERT(out->state == OUT_GREETING || out->state == OUT_UP);
    return !out->called_back && out->found_next <= out->resolved_count &&
           strcmp(out->dialled, p->settings.address) == 0;
}

bool peer_lookup_call_back(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    bool tried_both = p->settings.alternate[0] == '\0' || out->dial_count > 1;
    if (out->called_back || !tried_both) {
        return false;
    }
    size_t at = peer_callers_to_call_back(&p->callers, now_us);
    struct socket_address from;
    if (!source_address(p, at != SIZE_MAX ? p->waiting[at]->fd : p->in.fd, &from)) {
        return false;
    }
    if (out->found_next > 0 && found_has(&out->found, &from)) {
        return false; /* it has just failed */
    }
    out->called_back = true;
    out->found.count = 0;
    out->found_next = 0;
    found_add(&out->found, &from);
    return true;
}
