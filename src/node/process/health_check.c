/* SPDX-License-Identifier: Apache-2.0 */
/*
 * health_check.c: see health_check.h. If the client port requires certificates, the check shows the node's own. The
 * port may refuse that one, for example because it is made only for a server. Such a refusal also shows that the node
 * is alive.
 */
#include "health_check.h"

#include "net/socket.h"
#include "net/tls.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PATIENCE_MS 10000 /* for each step */
#define REQUEST_MAX 64
#define HEALTHY     "HTTP/1.1 200"

static bool wait_for(int fd, short events)
{
    struct pollfd ready = {.fd = fd, .events = events};
    errno = ETIMEDOUT;
    return poll(&ready, 1, PATIENCE_MS) == 1;
}

/* The address of all interfaces is dialled as 127.0.0.1, because a container may listen on "::" and have no ::1.
 * -1: *why says why. */
static int dial(const char *address, const char **why)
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
    enum err error = address_split(address, host, sizeof(host), &port);
    ASSERT(error == OK); /* config_load has checked it */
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
        } else if (!wait_for(fd, POLLOUT) || socket_connect_finish(fd, &number) != SOCKET_CONNECTED) {
            *why = errno_text(number != 0 ? number : ETIMEDOUT);
            (void)close(fd);
            fd = -1;
        }
    }
    freeaddrinfo(found);
    return fd;
}

/* NULL: the node is alive. Else why not, which may be a text in `verdict`. */
static const char *ask(struct tls *tls, int fd, const char *path, struct problem *verdict)
{
    char request[REQUEST_MAX];
    (void)snprintf(request, sizeof(request), "GET %s HTTP/1.0\r\n\r\n", path);
    char answer[TLS_READ_BYTES + sizeof(HEALTHY)];
    size_t sent = 0, got = 0;
    while (got < strlen(HEALTHY)) {
        size_t done = 0;
        enum err broken = tls_write(tls, fd, &request[sent], strlen(request) - sent, &done);
        UNUSED(broken); /* the read reports it */
        sent += done;
        if (!wait_for(fd, tls_is_blocked(tls) ? POLLIN | POLLOUT : POLLIN)) {
            return "no answer in time";
        }
        done = 0;
        enum err error = tls_read(tls, fd, answer + got, TLS_READ_BYTES, &done);
        if (error == ERR_PROTOCOL && tls != NULL) {
            return tls_was_answered(tls) ? NULL : "it does not speak TLS";
        }
        if (error != OK) {
            return "it has closed the connection";
        }
        got += done;
    }
    if (memcmp(answer, HEALTHY, strlen(HEALTHY)) == 0) {
        return NULL;
    }
    problem_set(verdict, "%s fails", path);
    return verdict->text;
}

bool health_check(const struct config *config, const char *path, struct problem *said)
{
    const struct config_tls *port = &config->client_tls;
    bool has_metrics_port = config->listen_metrics[0] != '\0';
    const char *list = has_metrics_port ? config->listen_metrics : config->listen_client;
    struct listen_address address = {.text = ""};
    (void)config_listen_next(&list, &address);
    struct tls_context context = {0};
    if (has_metrics_port ? address.https : !address.plain && port->mode == TLS_REQUIRE) {
        /* The node goes on with its old certificate while the files are invalid. Then the check shows none. */
        struct tls_files own = {.paths = {port->cert_file, port->key_file}}, none = {0};
        bool made = (port->client_certificates == TLS_REQUIRE && tls_files_read(&own, said) == OK &&
                     tls_context_create(&own, TLS_FOR_PROBING, NULL, &context, said) == OK) ||
                    tls_context_create(&none, TLS_FOR_PROBING, NULL, &context, said) == OK;
        tls_files_free(&own);
        if (!made) {
            return false;
        }
    }
    struct problem verdict;
    const char *why = NULL;
    int fd = dial(address.text, &why);
    if (fd >= 0) {
        struct tls *tls = context.ssl != NULL ? tls_connect(&context, NULL) : NULL;
        why = ask(tls, fd, path, &verdict);
        tls_free(&tls);
        (void)close(fd);
    }
    tls_context_free(&context);
    problem_set(said, "%s: %s", address.text, why != NULL ? why : "alive");
    return why == NULL;
}
