/* SPDX-License-Identifier: Apache-2.0 */
/* free_port.c: finds the port for a URL with port 0. The configuration then has an ordinary port. */
#include "dropin/dropin_internal.h"

#include "config.h"
#include "net/socket.h"

#include <errno.h>
#include <string.h>

uint16_t free_port_reserve(struct dropin *d, const struct setting *s)
{
    bool ipv6 = strcmp(address_all_interfaces(), "::") == 0;
    struct socket_address any = {.size = ipv6 ? sizeof(any.v6) : sizeof(any.v4)};
    any.any.sa_family = ipv6 ? AF_INET6 : AF_INET;
    uint16_t port = socket_reserve_port(any);
    if (port == 0) {
        dropin_refuse(d, s->source, "has port 0, but no port can be had: %s", strerror(errno));
    }
    return port;
}
