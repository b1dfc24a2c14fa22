/* SPDX-License-Identifier: Apache-2.0 */
/*
 * socket.c: see socket.h.
 */
#include "socket.h"

#include "config.h" /* address_split */
#include "text.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define HOST_TEXT_MAX 255

/* A client may be idle for long: probe after a minute, give up after three more. */
#define CLIENT_KEEPALIVE_IDLE_S     60
#define CLIENT_KEEPALIVE_INTERVAL_S 30
#define CLIENT_KEEPALIVE_COUNT      6
#define CLIENT_USER_TIMEOUT_MS      120000 /* for bytes that the other end's kernel does not acknowledge */

#define PEER_KEEPALIVE_IDLE_S     1
#define PEER_KEEPALIVE_INTERVAL_S 1
#define PEER_KEEPALIVE_COUNT      3

/* Connections that died in the backlog, skipped by one socket_accept. */
#define ACCEPT_ABORTED_MAX 64

/* ---- addresses as text ------------------------------------------------------------------------- */

void socket_address_text(const struct socket_address *address, char *out, size_t out_size)
{
    char host[INET6_ADDRSTRLEN] = "";
    if (address->any.sa_family == AF_INET && inet_ntop(AF_INET, &address->v4.sin_addr, host, sizeof(host)) != NULL) {
        (void)snprintf(out, out_size, "%s:%u", host, ntohs(address->v4.sin_port));
    } else if (address->any.sa_family == AF_INET6 &&
               inet_ntop(AF_INET6, &address->v6.sin6_addr, host, sizeof(host)) != NULL) {
        (void)snprintf(out, out_size, "[%s]:%u", host, ntohs(address->v6.sin6_port));
    } else {
        (void)snprintf(out, out_size, "?");
    }
}

static bool address_of_end(int fd, bool is_local, struct socket_address *out)
{
    struct socket_address address = {.size = sizeof(struct sockaddr_in6)};
    int failed = is_local ? getsockname(fd, &address.any, &address.size) : getpeername(fd, &address.any, &address.size);
    if (failed != 0) {
        return false;
    }
    if (address.any.sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&address.v6.sin6_addr)) {
        struct socket_address mapped = address;
        memset(&address, 0, sizeof(address));
        address.size = sizeof(address.v4);
        address.v4.sin_family = AF_INET;
        address.v4.sin_port = mapped.v6.sin6_port;
        memcpy(&address.v4.sin_addr, &mapped.v6.sin6_addr.s6_addr[12], sizeof(address.v4.sin_addr));
    } else if (address.any.sa_family != AF_INET && address.any.sa_family != AF_INET6) {
        return false;
    }
    *out = address;
    return true;
}

bool socket_remote_address(int fd, struct socket_address *out)
{
    return address_of_end(fd, false, out);
}

void socket_local_text(int fd, char *out, size_t out_size)
{
    struct socket_address address = {0};
    (void)address_of_end(fd, true, &address);
    socket_address_text(&address, out, out_size);
}

bool socket_address_equal(const struct socket_address *a, const struct socket_address *b)
{
    if (a->any.sa_family != b->any.sa_family) {
        return false;
    }
    switch (a->any.sa_family) {
    case AF_INET:
        return a->v4.sin_port == b->v4.sin_port && a->v4.sin_addr.s_addr == b->v4.sin_addr.s_addr;
    case AF_INET6:
        return a->v6.sin6_port == b->v6.sin6_port &&
               memcmp(&a->v6.sin6_addr, &b->v6.sin6_addr, sizeof(a->v6.sin6_addr)) == 0;
    default:
        return false;
    }
}

/* False: it is no Unix socket. */
static bool local_path(int fd, struct sockaddr_un *out)
{
    socklen_t size = sizeof(*out);
    *out = (struct sockaddr_un){0};
    return getsockname(fd, (struct sockaddr *)out, &size) == 0 && out->sun_family == AF_UNIX;
}

static struct sockaddr_un address_of_path(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    _Static_assert(sizeof(address.sun_path) == CONFIG_SOCKET_PATH_MAX + 1, "address_socket_path checks the length");
    text_copy(address.sun_path, sizeof(address.sun_path), path);
    return address;
}

void socket_remote_text(int fd, char *out, size_t out_size)
{
    struct socket_address address;
    struct sockaddr_un own;
    struct ucred process;
    socklen_t size = sizeof(process);
    if (socket_remote_address(fd, &address)) {
        socket_address_text(&address, out, out_size);
    } else if (local_path(fd, &own) && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &process, &size) == 0) {
        (void)snprintf(out, out_size, "unix:%d", (int)process.pid);
    } else {
        (void)snprintf(out, out_size, "?");
    }
}

struct view socket_remote_host(const char *remote)
{
    const char *port = strrchr(remote, ':');
    return view_of(remote, port != NULL ? (size_t)(port - remote) : 0);
}

/* ---- listening --------------------------------------------------------------------------------- */

/* Option values are ints. On failure the system's default remains, which is slower but correct. */
static void set_option(int fd, int level, int option, int value)
{
    (void)setsockopt(fd, level, option, &value, sizeof(value));
}

static int listen_on(const struct addrinfo *at)
{
    int fd = socket(at->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -1;
    }
    /* A restart must not wait for connections of the previous process in TIME_WAIT. */
    set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    if (at->ai_family == AF_INET6) {
        set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
    }
    if (bind(fd, at->ai_addr, at->ai_addrlen) != 0 || listen(fd, SOCKET_LISTEN_BACKLOG) != 0) {
        int error_number = errno;
        (void)close(fd);
        errno = error_number;
        return -1;
    }
    return fd;
}

static enum err refuse_listening(const char *address, int error_number, struct problem *problem)
{
    problem_set(problem, "cannot listen on '%s': %s%s", address, errno_text(error_number),
                error_number == EADDRINUSE ? "; is another holdfastd running?" : "");
    return ERR_ADDRESS;
}

/* The permissions of a Unix socket. Its owner may use it. So may its group, if that may write the folder and could
 * therefore replace the socket anyway. */
static mode_t mode_of_socket(const char *path)
{
    struct sockaddr_un copy = address_of_path(path);
    struct stat folder;
    bool shared = stat(dirname(copy.sun_path), &folder) == 0 && (folder.st_mode & (S_IWGRP | S_ISVTX)) == S_IWGRP &&
                  (folder.st_gid == getegid() || (folder.st_mode & S_ISGID) != 0);
    return S_IRUSR | S_IWUSR | (shared ? S_IRGRP | S_IWGRP : 0);
}

static enum err listen_on_path(const char *path, int *out, struct problem *problem)
{
    struct stat file;
    int fd = -1;
    if (lstat(path, &file) == 0 && !S_ISSOCK(file.st_mode)) {
        return refuse_listening(path, EEXIST, problem);
    }
    if (socket_connect_path(path, &fd) == OK) {
        (void)close(fd);
    } else if (errno == ECONNREFUSED) { /* left by a process that was killed */
        (void)unlink(path);
    }
    struct sockaddr_un address = address_of_path(path);
    const struct addrinfo at = {
        .ai_family = AF_UNIX, .ai_addr = (struct sockaddr *)&address, .ai_addrlen = sizeof(address)};
    mode_t mask = umask(~mode_of_socket(path)); /* no other thread runs yet */
    fd = listen_on(&at);
    (void)umask(mask);
    if (fd < 0) {
        return refuse_listening(path, errno, problem);
    }
    *out = fd;
    return OK;
}

void socket_unlisten(int listening_fd)
{
    struct sockaddr_un own;
    if (local_path(listening_fd, &own)) {
        (void)unlink(own.sun_path);
    }
    (void)close(listening_fd);
}

uint16_t socket_reserve_port(struct socket_address address)
{
    bool ipv6 = address.any.sa_family == AF_INET6;
    ASSERT(ipv6 || address.any.sa_family == AF_INET);
    in_port_t *port = ipv6 ? &address.v6.sin6_port : &address.v4.sin_port;
    int fd = socket(address.any.sa_family, SOCK_STREAM, 0);
    if (fd < 0) {
        return 0;
    }
    if (ipv6) {
        set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
    }
    /* A named port may have connections in TIME_WAIT. A free port must not be one that another socket has reserved. */
    set_option(fd, SOL_SOCKET, SO_REUSEADDR, *port != 0);
    if (bind(fd, &address.any, address.size) != 0 || getsockname(fd, &address.any, &address.size) != 0) {
        int error_number = errno;
        (void)close(fd);
        errno = error_number;
        return 0;
    }
    set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    return ntohs(*port);
}

enum err socket_listen(const char *address, int *out, struct problem *problem)
{
    const char *path = address_socket_path(address);
    if (path != NULL) {
        return listen_on_path(path, out, problem);
    }
    enum err error = ERR_ADDRESS;
    char host[HOST_TEXT_MAX + 1];
    char service[8];
    uint16_t port = 0;
    struct addrinfo *found = NULL;
    int last_error = 0;

    if (address_split(address, host, sizeof(host), &port) != OK) {
        problem_set(problem, "cannot listen on '%s': use host:port or [v6 address]:port", address);
        goto out;
    }
    (void)snprintf(service, sizeof(service), "%u", port);
    const char *usable = strcmp(host, "::") == 0 ? address_all_interfaces() : host; /* a kernel may lack IPv6 */
    struct addrinfo hints = {
        .ai_flags = AI_PASSIVE | AI_NUMERICSERV, .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    int code = getaddrinfo(host[0] == '\0' ? NULL : usable, service, &hints, &found);
    if (code != 0) {
        problem_set(problem, "cannot listen on '%s': %s", address, gai_strerror(code));
        error = code == EAI_AGAIN ? ERR_NOT_FOUND : ERR_ADDRESS;
        goto out;
    }
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next) {
        int fd = listen_on(at);
        if (fd >= 0) {
            *out = fd;
            error = OK;
            goto out;
        }
        last_error = errno;
    }
    error = refuse_listening(address, last_error, problem);
out:
    if (found != NULL) {
        freeaddrinfo(found);
    }
    return error;
}

enum socket_accepted socket_accept(int listening_fd, int *out)
{
    for (int i = 0; i < ACCEPT_ABORTED_MAX; i++) {
        int fd = accept4(listening_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            *out = fd;
            return SOCKET_ACCEPTED;
        }
        switch (errno) {
        case EAGAIN:
            return SOCKET_NONE;
        case EMFILE:
        case ENFILE:
        case ENOBUFS:
        case ENOMEM:
            return SOCKET_EXHAUSTED;
        default: /* ECONNABORTED, EINTR, and network errors of one connection (accept(2)) */
            break;
        }
    }
    return SOCKET_NONE;
}

void socket_pause(int listening_fd)
{
    struct sockaddr_un own;
    if (!local_path(listening_fd, &own)) {
        (void)shutdown(listening_fd, SHUT_RD); /* on Linux the socket is then as before listen() */
    }
}

bool socket_resume(int listening_fd)
{
    return listen(listening_fd, SOCKET_LISTEN_BACKLOG) == 0;
}

bool socket_descriptor_is_free(int fd)
{
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (copy >= 0) {
        (void)close(copy);
    }
    return copy >= 0;
}

/* ---- options ----------------------------------------------------------------------------------- */

static void set_keepalive(int fd, int idle_s, int interval_s, int count)
{
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, idle_s);
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, interval_s);
    set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, count);
}

void socket_tune_client(int fd)
{
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, CLIENT_USER_TIMEOUT_MS);
    set_keepalive(fd, CLIENT_KEEPALIVE_IDLE_S, CLIENT_KEEPALIVE_INTERVAL_S, CLIENT_KEEPALIVE_COUNT);
}

#ifndef TCP_RTO_MAX_MS
#define TCP_RTO_MAX_MS 44 /* since Linux 6.15 */
#endif
#define LOSSY_RETRANSMIT_MAX_MS 1000 /* the least that Linux accepts */

void socket_tune_lossy(int fd)
{
    set_option(fd, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, 1);
    set_option(fd, IPPROTO_TCP, TCP_RTO_MAX_MS, LOSSY_RETRANSMIT_MAX_MS);
}

void socket_tune_peer(int fd, uint32_t timeout_ms)
{
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, timeout_ms > INT32_MAX ? INT32_MAX : (int)timeout_ms);
    set_keepalive(fd, PEER_KEEPALIVE_IDLE_S, PEER_KEEPALIVE_INTERVAL_S, PEER_KEEPALIVE_COUNT);
}

/* ---- connecting -------------------------------------------------------------------------------- */

static enum err connect_to(const struct sockaddr *address, socklen_t size, int *out)
{
    int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return ERR_ADDRESS;
    }
    if (connect(fd, address, size) != 0 && errno != EINPROGRESS && errno != EINTR) {
        int error_number = errno;
        (void)close(fd);
        errno = error_number;
        return ERR_ADDRESS;
    }
    *out = fd;
    return OK;
}

enum err socket_connect_start(const struct socket_address *address, int *out)
{
    return connect_to(&address->any, address->size, out);
}

enum err socket_connect_path(const char *path, int *out)
{
    const struct sockaddr_un address = address_of_path(path);
    return connect_to((const struct sockaddr *)&address, sizeof(address), out);
}

enum socket_connected socket_connect_finish(int fd, int *error_number)
{
    int error = 0;
    socklen_t size = sizeof(error);
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) {
        error = errno;
    }
    if (error != 0) {
        *error_number = error;
        return SOCKET_REFUSED;
    }
    struct socket_address remote = {.size = sizeof(struct sockaddr_in6)};
    struct socket_address local = {.size = sizeof(struct sockaddr_in6)};
    if (getpeername(fd, &remote.any, &remote.size) != 0) {
        if (errno == ENOTCONN) {
            return SOCKET_CONNECTING;
        }
        *error_number = errno;
        return SOCKET_REFUSED;
    }
    /* A dial to a free port may connect to itself if the kernel chooses that port as the local one (TCP's simultaneous
     * open). Such a connection would keep the port from the node that wants to listen on it. */
    if (getsockname(fd, &local.any, &local.size) == 0 && local.size == remote.size &&
        memcmp(&local.any, &remote.any, local.size) == 0) {
        *error_number = ECONNREFUSED;
        return SOCKET_REFUSED;
    }
    return SOCKET_CONNECTED;
}

/* ---- bytes ------------------------------------------------------------------------------------ */

static enum err would_block(int error_number)
{
    return error_number == EAGAIN || error_number == EINTR ? OK : ERR_CLOSED;
}

enum err socket_read(int fd, void *data, size_t size, size_t *done)
{
    ASSERT(size > 0);
    ssize_t got = recv(fd, data, size, 0);
    if (got > 0) {
        *done = (size_t)got;
        return OK;
    }
    *done = 0;
    if (got == 0) {
        errno = 0; /* the other side closed the connection: there is no error to report */
        return ERR_CLOSED;
    }
    return would_block(errno);
}

enum err socket_write(int fd, const void *data, size_t size, size_t *done)
{
    ssize_t sent = send(fd, data, size, MSG_NOSIGNAL);
    if (sent >= 0) {
        *done = (size_t)sent;
        return OK;
    }
    *done = 0;
    return would_block(errno);
}

bool socket_round_trip_us(int fd, uint64_t *out)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 || info.tcpi_rtt == 0) {
        return false;
    }
    *out = info.tcpi_rtt;
    return true;
}
