/* SPDX-License-Identifier: Apache-2.0 */
/* lookup.c: see lookup.h. */
#include "lookup.h"

#include "base/descriptors.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define RESULT_FD 0 /* in the child */

_Static_assert(sizeof(struct lookup_result) <= PIPE_BUF, "the child writes it at once");

static void fail(struct lookup_result *out, const char *why)
{
    out->count = 0;
    (void)snprintf(out->problem, sizeof(out->problem), "%s", why);
}

static void find_addresses(const char *host, uint16_t port, int flags, struct lookup_result *out)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags};
    struct addrinfo *found = NULL;
    char service[sizeof("65535")];
    (void)snprintf(service, sizeof(service), "%u", port);
    int code = getaddrinfo(host, service, &hints, &found);
    if (code != 0) {
        fail(out, gai_strerror(code));
        return;
    }
    for (const struct addrinfo *at = found; at != NULL && out->count < LOOKUP_ADDRESSES_MAX; at = at->ai_next) {
        if (at->ai_family == AF_INET || at->ai_family == AF_INET6) {
            struct socket_address *address = &out->addresses[out->count++];
            address->size = at->ai_addrlen;
            memcpy(&address->any, at->ai_addr, at->ai_addrlen);
        }
    }
    freeaddrinfo(found);
    if (out->count == 0) {
        fail(out, strerror(EADDRNOTAVAIL));
    }
}

/* The child closes all other files, so that it keeps no connection and no pipe of its parent open. */
NO_RETURN static void be_child(int fd, const char *host, uint16_t port, struct lookup_result *result)
{
    if (dup2(fd, RESULT_FD) < 0) {
        _exit(EXIT_CODE_FAILURE);
    }
    descriptors_close_from(RESULT_FD + 1);
    find_addresses(host, port, 0, result);
    _exit(write(RESULT_FD, result, sizeof(*result)) < 0 ? EXIT_CODE_FAILURE : EXIT_CODE_OK);
}

void lookup_blocking(struct lookup *l, const char *host, uint16_t port)
{
    ASSERT(l->child == 0);
    memset(l, 0, sizeof(*l));
    find_addresses(host, port, 0, &l->result);
}

void lookup_start(struct lookup *l, const char *host, uint16_t port)
{
    ASSERT(l->child == 0);
    memset(l, 0, sizeof(*l));
    find_addresses(host, port, AI_NUMERICHOST, &l->result);
    if (l->result.count > 0) {
        return;
    }
    int ends[2];
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) {
        lookup_blocking(l, host, port);
        return;
    }
    pid_t child = fork();
    if (child == 0) {
        be_child(ends[1], host, port, &l->result);
    }
    (void)close(ends[1]);
    if (child < 0) {
        (void)close(ends[0]);
        lookup_blocking(l, host, port);
        return;
    }
    l->child = child;
    l->fd = ends[0];
}

static void reap(struct lookup *l)
{
    while (waitpid(l->child, NULL, 0) < 0 && errno == EINTR) {}
    (void)close(l->fd);
    l->child = 0;
}

bool lookup_has_ended(struct lookup *l)
{
    if (l->child == 0) {
        return true;
    }
    ssize_t size = read(l->fd, &l->result, sizeof(l->result));
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) {
        return false;
    }
    if (size != (ssize_t)sizeof(l->result)) {
        fail(&l->result, "the look-up of its name was interrupted");
    }
    reap(l);
    return true;
}

void lookup_cancel(struct lookup *l)
{
    if (!lookup_has_ended(l)) {
        (void)kill(l->child, SIGKILL);
        reap(l);
    }
}
