/* SPDX-License-Identifier: Apache-2.0 */
/*
 * grpc_link.h: a gRPC connection to a client actor, with real bytes over a pair of sockets. nghttp2 plays the client. The
 * link carries one unary call at a time, and connects again when the node has ended the connection.
 *
 * A request is on its way until grpc_link_deliver. So it can cross the node's GOAWAY.
 *
 * All functions must be called inside the actor.
 */
#ifndef HOLDFAST_SIM_GRPC_LINK_H
#define HOLDFAST_SIM_GRPC_LINK_H

#include "http2_client.h"

#include "node/client/call/call_transport.h"

/* Zero it, and set `actor` and `ops`. */
struct grpc_link {
    struct client_actor *actor;
    const struct actor_ops *ops; /* the actor's own handlers */
    struct http2_client *client; /* NULL: there is no connection */
    int fd;
    int32_t stream; /* of the call; 0: there is none */
    struct buffer on_its_way;
};

enum grpc_link_outcome {
    GRPC_LINK_WAITS,
    GRPC_LINK_ANSWERED,
    GRPC_LINK_DISOWNED, /* by GOAWAY or REFUSED_STREAM */
    GRPC_LINK_BROKEN,   /* the connection ended without an answer */
};

/* token: "" for none. The arguments are copied. */
void grpc_link_call(struct grpc_link *link, const char *path, const char *token, uint64_t timeout_us,
                    struct view request);
/* The node reads what is on its way, if anything. */
void grpc_link_deliver(struct grpc_link *link);
/* The node has decided to end the connection. */
bool grpc_link_is_ending(const struct grpc_link *link);
/* Reads what the node has sent. Unless the outcome is GRPC_LINK_WAITS, the call is over. *answer: only for
 * GRPC_LINK_ANSWERED; borrowed until the next function of the link. */
enum grpc_link_outcome grpc_link_read(struct grpc_link *link, const struct http2_client_answer **answer);
void grpc_link_close(struct grpc_link *link);

#endif
