/* SPDX-License-Identifier: Apache-2.0 */
/* blocking.c: see blocking.h. */
#include "blocking.h"

#include "socket.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static bool wait_for(int fd, short events, int patience_ms)
{
    struct pollfd ready = {.fd = fd, .events = events};
    return poll(&ready, 1, patience_ms) == 1;
}

int blocking_dial(const char *address, int patience_ms, const char **why)
{
    int fd = -1;
    const char *path = address_socket_path(address);
    if (path != NULL) {
        *why = socket_connect_path(path, &fd) == OK ? NULL : errno_text(errno);
        return fd;
    }
    char host[MEMBER_ADDRESS_MAX + 1];
    char service[8];
    uint16_t port = 0;
    if (address_split(address, host, sizeof(host), &port) != OK) {
        *why = "not a host:port address";
        return -1;
    }
    (void)snprintf(service, sizeof(service), "%u", port);
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    int code = getaddrinfo(address_is_unspecified(address) ? "127.0.0.1" : host, service, &hints, &found);
    if (code != 0) {
        *why = gai_strerror(code);
        return -1;
    }
    for (const struct addrinfo *info = found; fd < 0 && info != NULL; info = info->ai_next) {
        struct socket_address to = {.size = info->ai_addrlen};
        memcpy(&to.any, info->ai_addr, info->ai_addrlen);
        int number = 0;
        if (socket_connect_start(&to, &fd) != OK) {
            *why = errno_text(errno);
            fd = -1;
        } else if (!wait_for(fd, POLLOUT, patience_ms) || socket_connect_finish(fd, &number) != SOCKET_CONNECTED) {
            *why = errno_text(number != 0 ? number : ETIMEDOUT);
            (void)close(fd);
            fd = -1;
        }
    }
    freeaddrinfo(found);
    return fd;
}

enum err blocking_exchange(struct tls *tls, int fd, struct view *request, int patience_ms, void *room, size_t *came)
{
    enum err error = OK;
    for (*came = 0; error == OK && *came == 0;) { /* only the TLS handshake causes another pass */
        size_t done = 0;
        enum err broken = tls_write(tls, fd, request->data, request->size, &done);
        UNUSED(broken); /* the read reports it */
        *request = view_of(request->data + done, request->size - done);
        if (!wait_for(fd, tls_is_blocked(tls) ? POLLIN | POLLOUT : POLLIN, patience_ms)) {
            return ERR_TIMEOUT;
        }
        error = tls_read(tls, fd, room, TLS_READ_BYTES, came);
    }
    return error;
}
