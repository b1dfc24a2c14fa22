/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_routes.h: the paths of etcd's JSON gateway, and the RPC that each of them calls.
 */
#ifndef HOLDFAST_API_WEB_ROUTES_H
#define HOLDFAST_API_WEB_ROUTES_H

#include "base.h"
#include "api/json/json.h"
#include "api/method.h"
#include "api/rpc/rpc_error.h"

struct web_route {
    const char *path; /* after "/v3/" */
    enum method_kind method;
    const ProtobufCMessageDescriptor *request, *response;
};

/* path: after "/v3/". NULL: unknown. */
const struct web_route *web_route_find(struct view path);

/* Remove "/v3/", one of its older forms, or "/holdfast/v1/" from the front of the path. False: there is none. */
bool web_route_take_version(struct view *path);

extern const struct web_route web_routes[];
extern const size_t web_route_count;

/* The HTTP status for a gRPC code. */
int web_status_of_code(uint8_t code);
/* The same for plain HTTP. It answers 401 to missing or wrong credentials, where etcd's gateway answers 400. */
int web_status_of_error(struct rpc_error error);
/* The text of a status, as etcd's gateways write it into the errors of streams. */
const char *web_status_text(int status);

/* Append the body of an error. It has the fields that clients of all etcd versions look for. */
void web_error_body(uint8_t code, const char *message, struct buffer *out);
/* Append the last line of a stream that fails after its header was sent. */
void web_stream_error(uint8_t code, const char *message, struct buffer *out);

#endif
