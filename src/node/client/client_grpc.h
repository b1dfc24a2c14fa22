/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_grpc.h: the gRPC transport, and the callbacks of the HTTP/2 engine. The engine's context is the connection.
 */
#ifndef HOLDFAST_CLIENT_GRPC_H
#define HOLDFAST_CLIENT_GRPC_H

#include "node/client/call/call_transport.h"

#include "net/http2.h"

extern const struct call_transport grpc_transport;
extern const struct http2_callbacks client_http2_callbacks;

/* Serves or refuses the calls that connection/send_away.h no longer defers. Call it before connections_flush. */
void client_grpc_end_deferrals(struct client_actor *a);

#endif
