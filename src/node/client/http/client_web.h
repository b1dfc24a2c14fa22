/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_web.h: requests of plain HTTP: where they come in, and who handles which path.
 *
 *   client_web.c     reads requests from both engines, checks Origin and Host, finds the handler
 *   web_answer.c     answers, over HTTP/1.1 or HTTP/2
 *   client_health.c  /version, /health, /livez, /readyz, /metrics
 *   client_console.c /ui/...: the files of the web console; /openapi.json
 *   client_json.c    /v3/...: etcd's JSON gateway
 *   client_rest.c    /kv/...: keys as files
 *   client_list.c    /kv/...?prefix: lists, pages and folders
 *   client_events.c  /watch/... and ?wait: changes as they happen
 */
#ifndef HOLDFAST_CLIENT_WEB_H
#define HOLDFAST_CLIENT_WEB_H

#include "web_answer.h"

#include "net/http1.h"
#include "net/http2.h"

/* ---- handlers; each answers the request or admits a call --------------------------------------------- */

/* False: the path is not the handler's, and it did nothing. */
bool handle_health_request(struct client_actor *a, const struct web_request *request);
bool handle_console_request(struct client_actor *a, const struct web_request *request);
bool handle_openapi_request(struct client_actor *a, const struct web_request *request);
bool handle_json_request(struct client_actor *a, const struct web_request *request);
bool handle_rest_request(struct client_actor *a, const struct web_request *request);
bool handle_events_request(struct client_actor *a, const struct web_request *request);

/* Content-Security-Policy of stored values: a client may have stored anything, so a browser may show it but run
 * nothing in it. */
#define WEB_SANDBOX "default-src 'none'; sandbox"

struct rest_request;
/* GET /kv/KEY?wait: answered when the key, or a key under the prefix, has changed. Takes over *parsed. */
void events_wait(struct client_actor *a, const struct web_request *request, struct rest_request *parsed);
/* GET /kv/KEY?prefix. Takes over *parsed. */
void list_start(struct client_actor *a, const struct web_request *request, struct rest_request *parsed);

/* ---- for the engines of a connection ----------------------------------------------------------------- */

extern const struct http1_callbacks client_http1_callbacks;

/* A request on HTTP/2 whose content type is not that of gRPC. If it becomes a call, s->owner is set to that, and the
 * functions below and call_close at the stream's end follow. */
void web_http2_request(struct client_connection *c, struct http2_stream *s);
/* A piece of its body; calls http2_consume. */
void web_http2_data(struct client_connection *c, struct http2_stream *s, struct view data);
void web_http2_ended(struct client_connection *c, struct http2_stream *s);
/* May the web page that this gRPC request comes from use this node? True if it does not come from a page. */
bool web_http2_origin_allowed(const struct client_connection *c, const struct http2_stream *s);
/* The connection is being closed: end the call of its HTTP/1.1 request, if there is one. */
void web_connection_closed(struct client_connection *c);

#endif
