/* SPDX-License-Identifier: Apache-2.0 */
/* grpc_link.c: see grpc_link.h. */
#include "grpc_link.h"

#include <inttypes.h>
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define LINK_ID 1 /* of the connection at the node; other connections of the simulator have 0 */

/* NULL: the node has closed it. */
static struct client_connection *node_end(const struct grpc_link *link)
{
    struct client_connection *c = LIST_FIRST(&link->actor->shared.all);
    while (c != NULL && c->id != LINK_ID) {
        c = LIST_NEXT(c, link);
    }
    return c;
}

void grpc_link_deliver(struct grpc_link *link)
{
    struct client_connection *c = node_end(link);
    if (c != NULL && link->on_its_way.size > 0) {
        ssize_t sent = write(link->fd, link->on_its_way.data, link->on_its_way.size);
        ASSERT(sent == (ssize_t)link->on_its_way.size);
        link->ops->ready(link->actor, c->fd, c, EPOLLIN, link->actor->now_us);
    }
    link->on_its_way.size = 0;
}

static void link_connect(struct grpc_link *link)
{
    struct client_actor *a = link->actor;
    int ends[2];
    bool made = socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0 && credits_take(a->connections, 1);
    ASSERT(made);
    link->fd = ends[0];
    link->client = http2_client_create();
    connection_open(&a->shared, ends[1], a->now_us)->id = LINK_ID;
    http2_client_take(link->client, &link->on_its_way);
    grpc_link_deliver(link);
}

void grpc_link_close(struct grpc_link *link)
{
    struct client_connection *c = node_end(link);
    if (c != NULL) {
        connection_close(c);
    }
    if (link->client != NULL) {
        (void)close(link->fd);
        http2_client_destroy(&link->client);
    }
    buffer_free(&link->on_its_way);
    link->stream = 0;
}

static bool takes_calls(const struct grpc_link *link)
{
    return link->client != NULL && node_end(link) != NULL && http2_client_go_away(link->client) < 0 &&
           http2_client_has_room(link->client);
}

void grpc_link_call(struct grpc_link *link, const char *path, const char *token, uint64_t timeout_us,
                    struct view request)
{
    char timeout[32];
    ASSERT(link->stream == 0);
    if (!takes_calls(link)) {
        grpc_link_close(link);
        link_connect(link);
    }
    (void)snprintf(timeout, sizeof(timeout), "%" PRIu64 "u", timeout_us);
    const struct http2_client_header headers[] = {
        {"grpc-timeout", timeout}, {token[0] != '\0' ? "token" : NULL, token}, {NULL, NULL}};
    link->stream = http2_client_unary(link->client, path, request, headers);
    http2_client_take(link->client, &link->on_its_way);
}

bool grpc_link_is_ending(const struct grpc_link *link)
{
    const struct client_connection *c = node_end(link);
    return c != NULL && c->draining;
}

/* False: the node sends no more. */
static bool take_input(struct grpc_link *link)
{
    uint8_t input[4096];
    ssize_t size = 0;
    while ((size = read(link->fd, input, sizeof(input))) > 0) {
        bool valid = http2_client_feed(link->client, view_of(input, (size_t)size));
        ASSERT(valid);
    }
    return size < 0 && node_end(link) != NULL;
}

enum grpc_link_outcome grpc_link_read(struct grpc_link *link, const struct http2_client_answer **answer)
{
    if (link->client == NULL) {
        return GRPC_LINK_WAITS;
    }
    bool is_open = take_input(link);
    if (link->stream == 0) {
        if (!is_open) {
            grpc_link_close(link);
        }
        return GRPC_LINK_WAITS;
    }
    *answer = http2_client_answer(link->client, link->stream);
    if (is_open && !(*answer)->closed) {
        return GRPC_LINK_WAITS;
    }
    link->stream = 0;
    if ((*answer)->ended) {
        return GRPC_LINK_ANSWERED;
    }
    /* nghttp2 gives this code also to the streams above the one that a GOAWAY names. */
    bool disowned = (*answer)->code == NGHTTP2_REFUSED_STREAM;
    grpc_link_close(link);
    return disowned ? GRPC_LINK_DISOWNED : GRPC_LINK_BROKEN;
}
