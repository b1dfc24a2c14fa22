/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lookup.h: finds the addresses of a host.
 *
 * It uses getaddrinfo, and not c-ares as a node does (net/resolve.h). An operator expects holdfastctl to know every
 * name that ssh or ping knows on the same machine, also those that /etc/nsswitch.conf takes from other sources than
 * DNS. getaddrinfo blocks. So a command with other work lets a child process call it, and a slow name server then
 * delays only one connection.
 */
#ifndef HOLDFAST_CLI_LOOKUP_H
#define HOLDFAST_CLI_LOOKUP_H

#include "net/socket.h"

#include <sys/types.h>

#define LOOKUP_ADDRESSES_MAX 64 /* more are ignored */
#define LOOKUP_PROBLEM_MAX   127

struct lookup_result {
    size_t count; /* 0: the look-up has failed */
    struct socket_address addresses[LOOKUP_ADDRESSES_MAX];
    char problem[LOOKUP_PROBLEM_MAX + 1]; /* why it has failed */
};

/* All zero: no look-up is running. */
struct lookup {
    pid_t child;
    int fd; /* while there is a child: it becomes readable when the look-up has ended */
    struct lookup_result result;
};

/* Fills l->result before it returns. */
void lookup_blocking(struct lookup *l, const char *host, uint16_t port);
/* Starts a child. An IP address needs none. If the process may not start one, this is lookup_blocking. */
void lookup_start(struct lookup *l, const char *host, uint16_t port);
/* Whether the look-up has ended, so that l->result is filled. It does not wait for the name server. */
bool lookup_has_ended(struct lookup *l);
/* Does nothing if no look-up is running. */
void lookup_cancel(struct lookup *l);

#endif
