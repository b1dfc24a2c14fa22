/* SPDX-License-Identifier: Apache-2.0 */
/* local_port.h: the port that a socket is bound to, in host order; 0 if none. */
#ifndef HOLDFAST_TESTS_LOCAL_PORT_H
#define HOLDFAST_TESTS_LOCAL_PORT_H

#include "net/socket.h"

static inline uint16_t socket_local_port(int fd)
{
    struct socket_address address = {.size = sizeof(struct sockaddr_in6)};
    if (getsockname(fd, &address.any, &address.size) != 0) {
        return 0;
    }
    switch (address.any.sa_family) {
    case AF_INET:
        return ntohs(address.v4.sin_port);
    case AF_INET6:
        return ntohs(address.v6.sin6_port);
    default:
        return 0;
    }
}

#endif
