/* SPDX-License-Identifier: Apache-2.0 */
/* own_address.c: see own_address.h. */
#include "own_address.h"

#include "actor.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>

bool own_address_parse(const char *address, struct socket_address *out)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port = 0;
    if (address_split(address, host, sizeof(host), &port) != OK || getaddrinfo(host, NULL, &hints, &found) != 0) {
        return false;
    }
    ASSERT(found->ai_addrlen <= sizeof(out->v6));
    *out = (struct socket_address){.size = found->ai_addrlen};
    memcpy(&out->v6, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    return true;
}

static bool needs_no_interface(const struct socket_address *address)
{
    if (address->any.sa_family == AF_INET) {
        uint32_t ip = ntohl(address->v4.sin_addr.s_addr);
        return ip == INADDR_ANY || ip >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
    }
    const struct in6_addr *ip = &address->v6.sin6_addr;
    return IN6_IS_ADDR_UNSPECIFIED(ip) || IN6_IS_ADDR_LOOPBACK(ip);
}

static bool has_ip(const struct ifaddrs *interface, const struct socket_address *address)
{
    struct socket_address own = {0};
    if (interface->ifa_addr == NULL || interface->ifa_addr->sa_family != address->any.sa_family) {
        return false;
    }
    memcpy(&own.v6, interface->ifa_addr, address->size);
    return address->any.sa_family == AF_INET ? own.v4.sin_addr.s_addr == address->v4.sin_addr.s_addr
                                             : IN6_ARE_ADDR_EQUAL(&own.v6.sin6_addr, &address->v6.sin6_addr);
}

bool own_address_exists(const struct socket_address *address)
{
    struct ifaddrs *interfaces = NULL;
    if (needs_no_interface(address) || getifaddrs(&interfaces) != 0) {
        return true;
    }
    bool found = false;
    for (const struct ifaddrs *at = interfaces; at != NULL && !found; at = at->ifa_next) {
        found = has_ip(at, address);
    }
    freeifaddrs(interfaces);
    return found;
}

/* The first IP address on which the node listens, or which it has chosen for other nodes, that the machine lacks.
 * False: none. */
static bool find_lost(const struct config *c, struct listen_address *out)
{
    const char *lists[] = {c->listen_peer, c->listen_client, c->unlisted ? c->members[0].peer : ""};
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++) {
        while (config_listen_next(&lists[i], out)) {
            struct socket_address address;
            if (own_address_parse(out->text, &address) && !own_address_exists(&address)) {
                return true;
            }
        }
    }
    return false;
}

void own_address_check(const struct config *running, const char *config_path)
{
    struct listen_address lost, still_lost;
    if (!find_lost(running, &lost)) {
        return;
    }
    struct problem problem = {""};
    struct config *next = mem_zalloc(sizeof(*next));
    bool helps = config_load(config_path, next, &problem) == OK && strcmp(next->node, running->node) == 0 &&
                 !find_lost(next, &still_lost);
    config_free(next);
    mem_free(next);
    if (helps) {
        char detail[sizeof(lost.text) + sizeof("lost=")];
        (void)snprintf(detail, sizeof(detail), "lost=%s", lost.text);
        actor_start_again(LOG_WARNING, "this machine has another address", detail);
    }
}
