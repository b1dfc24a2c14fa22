/* SPDX-License-Identifier: Apache-2.0 */
/*
 * socket.h: TCP and Unix sockets: listen, accept, connect, read, write. Every descriptor returned here is non-blocking
 * and close-on-exec.
 *
 * Invariants
 *  1. SO_REUSEPORT is never set. With it a second daemon could silently take a share of the first one's connections. A
 *     port in use is an error that names the address.
 *  2. Only socket_listen may block. It runs before the first thread starts and may ask a name server.
 *  3. A write to a closed connection returns an error and never raises SIGPIPE.
 */
#ifndef HOLDFAST_NET_SOCKET_H
#define HOLDFAST_NET_SOCKET_H

#include "base.h"

#include <netinet/in.h>
#include <sys/socket.h>

#define SOCKET_LISTEN_BACKLOG   1024
#define SOCKET_ADDRESS_TEXT_MAX 63 /* "[v6 address]:port" */

/* One IPv4 or IPv6 address with its port. */
struct socket_address {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    };
    socklen_t size;
};

/* "1.2.3.4:80" or "[::1]:80"; "?" for other families. */
void socket_address_text(const struct socket_address *address, char *out, size_t out_size);
/* The address of the other end. An IPv4 address that is mapped into IPv6 is returned as IPv4. False: unknown. */
MUST_USE bool socket_remote_address(int fd, struct socket_address *out);
/* Address and port are equal. */
MUST_USE bool socket_address_equal(const struct socket_address *a, const struct socket_address *b);
/* socket_address_text of the other end, or "unix:PID" for a process at a Unix socket. */
void socket_remote_text(int fd, char *out, size_t out_size);
/* The IP address and port of this end of a connection, or "?". */
void socket_local_text(int fd, char *out, size_t out_size);
/* The part of such a text before the port. */
struct view socket_remote_host(const char *remote);

/*
 * Listen on "host:port" or "[v6]:port". If a host has several addresses, the first that works is used. "[::]" includes
 * IPv4.
 *
 * Or listen on a Unix socket (address_socket_path), for its owner, and for its group if that may write the folder.
 * It replaces only a socket on which no process listens.
 *
 *   out      the descriptor, for socket_unlisten
 *   problem  on error: one sentence that names the address
 *
 * ERR_ADDRESS. ERR_NOT_FOUND: the host is a name, and name servers do not answer now.
 */
MUST_USE enum err socket_listen(const char *address, int *out, struct problem *problem);
/* Close a listening socket, and remove its file if it has one. */
void socket_unlisten(int listening_fd);
/*
 * Reserve the port of `address`, or a free one for port 0. Returns the port, or 0 with errno set. The socket stays
 * open, also across exec, and never listens. socket_listen can then take its port, because both have SO_REUSEADDR.
 */
MUST_USE uint16_t socket_reserve_port(struct socket_address address);

enum socket_accepted {
    SOCKET_ACCEPTED,  /* *out is a connection */
    SOCKET_NONE,      /* no connection waits */
    SOCKET_EXHAUSTED, /* no descriptors or memory left. The socket stays readable: do not watch it for a while */
};
/* Accept one waiting connection. Connections that died while they waited are skipped. */
enum socket_accepted socket_accept(int listening_fd, int *out);

/*
 * Accept no connections for a while: those that wait are reset and new ones are refused, so that clients go to another
 * node at once. The socket keeps its port and stays readable: do not watch it meanwhile. At a Unix socket connections
 * wait instead, because it could not listen again.
 */
void socket_pause(int listening_fd);
/* Listen again. False: another process listens there, or there is no memory. */
MUST_USE bool socket_resume(int listening_fd);
/* Can the process open at least one more descriptor? `fd`: any open one. */
MUST_USE bool socket_descriptor_is_free(int fd);

/* Send small writes at once, and notice a dead client within minutes even if it sends nothing. */
void socket_tune_client(int fd);
/* For a connection that must deliver a few bytes soon although packets are lost: TCP retransmits them without
 * exponential backoff, as far as the kernel supports that. */
void socket_tune_lossy(int fd);
/* For a connection between nodes, which must end within timeout_ms when the network stops delivering. TCP_USER_TIMEOUT
 * limits unacknowledged bytes, and keepalive probes check an idle connection. */
void socket_tune_peer(int fd, uint32_t timeout_ms);

/* Start to connect without waiting. The socket is writable when that has ended. ERR_ADDRESS with errno set. */
MUST_USE enum err socket_connect_start(const struct socket_address *address, int *out);
/* As socket_connect_start, for the path of a Unix socket. */
MUST_USE enum err socket_connect_path(const char *path, int *out);

enum socket_connected {
    SOCKET_CONNECTED,
    SOCKET_CONNECTING, /* not finished: wait again */
    SOCKET_REFUSED,    /* *error_number says why */
};
/* The state of a connect that was started. A connection to itself counts as refused. */
enum socket_connected socket_connect_finish(int fd, int *error_number);

/*
 * Read or write as much as is possible now.
 *
 *   done  out: bytes read or written; 0 if it would block
 *
 * OK, or ERR_CLOSED: the stream has ended (when reading), or the connection is broken.
 */
MUST_USE enum err socket_read(int fd, void *data, size_t size, size_t *done);
MUST_USE enum err socket_write(int fd, const void *data, size_t size, size_t *done);

/* The kernel's smoothed round-trip time of a TCP connection. False: unknown. */
bool socket_round_trip_us(int fd, uint64_t *out);

#endif
