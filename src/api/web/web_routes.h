/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_routes.h: finds the method for a path of etcd's JSON gateway, and writes the gateway's errors.
 */
#ifndef HOLDFAST_API_WEB_ROUTES_H
#define HOLDFAST_API_WEB_ROUTES_H

#include "base.h"
#include "api/json/json.h"
#include "api/method.h"
#include "api/rpc/rpc_error.h"

/* The method at this path, which is the part after "/v3/". NULL: there is none. */
const struct method *web_route_find(struct view path);

/* Remove "/v3/", one of its older forms, or "/holdfast/v1/" from the front of the path. False: there is none. */
bool web_route_take_version(struct view *path);

/* The HTTP status for a gRPC code. */
int web_status_of_code(uint8_t code);
/* The HTTP status for an error of the gateway. It is that of the gRPC code, except for a response that is too large:
 * 429 would invite a retry. */
int web_status_of_gateway_error(struct rpc_error error);
/* The HTTP status for an error of plain HTTP. It is that of the gateway, except for missing or wrong credentials:
 * they get 401, where etcd's gateway answers 400. */
int web_status_of_error(struct rpc_error error);

/* Append the body of an error. It has the fields that clients of all etcd versions look for. */
void web_error_body(uint8_t code, const char *message, struct buffer *out);
/* Append the last line of a stream that fails after its header was sent. */
void web_stream_error(uint8_t code, const char *message, struct buffer *out);

#endif
