/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_web.c: requests over HTTP that are not gRPC: which of them are allowed, and which handler gets them. Start
 * with client_web.h.
 *
 * A browser lets any web page send requests to this port. So two checks come before everything else. A request with an
 * Origin that is not allowed gets 403. A browser that uses a host name which is not one of the cluster's gets 421
 * (api/web/web_policy.h, docs/decisions/0080-plain-http.md).
 */
#include "client_web.h"

#include "api/web/web_console.h"
#include "api/web/web_policy.h"

#include <stdio.h>
#include <string.h>

#define ALLOWED_METHODS "GET, HEAD, PUT, POST, DELETE, OPTIONS"
#define ALLOWED_HEADERS \
    "accept, content-type, authorization, if-match, if-none-match, last-event-id, grpc-timeout, idempotency-key"

/* ---- requests ------------------------------------------------------------------------------------- */

/* Answer a preflight request of an allowed page, or the question which methods are allowed. */
static void answer_options(const struct web_request *request)
{
    struct web_answer answer = {.status = 200};
    if (http_fields_get(request->fields, "access-control-request-method").size > 0) {
        web_add_header(&answer, "access-control-allow-methods", view_of_text(ALLOWED_METHODS));
        web_add_header(&answer, "access-control-allow-headers", view_of_text(ALLOWED_HEADERS));
        web_add_header(&answer, "access-control-max-age", view_of_text("600"));
    } else {
        web_add_header(&answer, "allow", view_of_text(ALLOWED_METHODS));
    }
    web_answer_request(request, &answer);
}

static bool is_grpc(const struct web_request *request)
{
    struct view type = request->content_type;
    bool known = false;
    return web_path_take(&type, "application/grpc") ||
           (web_method_is(request, "POST") && method_find(request->target.path, &known) != NULL);
}

/* Why a request from this page is refused. NULL: it is allowed. */
static const char *refusal_of_page(const struct client_actor *a, const struct web_request *request, struct view origin)
{
    bool console = web_is_from_console(request->connection, request->stream, origin);
    if (!console && (origin.size == 0 || !web_origin_allowed(&a->config, origin))) {
        return "403 requests from this web page are not allowed: see web.origins in the node's configuration\n";
    }
    if (console && a->config.web_console_read_only && !web_console_only_reads(request->method, request->target.path)) {
        return "403 the console is read-only: see web.console_read_only in the node's configuration\n";
    }
    return NULL;
}

/* True: the request is refused and has been answered. */
static bool is_turned_away(const struct client_actor *a, const struct web_request *request, struct view host)
{
    struct web_answer answer;
    size_t at = 0;
    struct view origin = {0};
    while (http_fields_next(request->fields, "origin", &at, &origin)) {
        const char *refusal = refusal_of_page(a, request, origin);
        if (refusal != NULL) {
            answer = web_text(403, refusal);
            web_answer_request(request, &answer);
            return true;
        }
    }
    if (is_grpc(request)) { /* before the check of the host, because gRPC clients may send any :authority */
        answer = web_text(415, "415 unsupported media type: gRPC requires HTTP/2 with application/grpc\n");
        web_answer_request(request, &answer);
        return true;
    }
    const struct client_connection *c = request->connection;
    if (a->config.web_hosts_only && c->tls == NULL && !c->metrics_port && !web_host_listed(&a->config, host) &&
        !view_equal(request->target.path, view_of_text("/livez"))) {
        answer = web_text(421, "421 this host name is not allowed: see web.hosts in the node's configuration\n");
        web_answer_request(request, &answer);
        return true;
    }
    if (!web_host_allowed(&a->config, host) && web_is_from_browser(request->fields)) {
        answer = web_text(421, "421 browsers may not use this host name: see web.hosts in the node's configuration\n");
        web_answer_request(request, &answer);
        return true;
    }
    return false;
}

static void take_request(struct client_actor *a, const struct web_request *request, struct view host)
{
    struct web_answer answer;
    if (is_turned_away(a, request, host)) {
        return;
    }
    if (web_method_is(request, "OPTIONS")) {
        answer_options(request);
        return;
    }
    if (handle_health_request(a, request)) {
        return;
    }
    if (request->connection->metrics_port) {
        answer = web_not_found();
        web_answer_request(request, &answer);
        return;
    }
    if (a->state.port != PORT_SERVES && request->stream == NULL) {
        http1_hang_up(request->connection->http1); /* a client that got an answer would not try the next node */
        connection_touch(request->connection);
        return;
    }
    if (handle_json_request(a, request) || handle_rest_request(a, request) || handle_events_request(a, request) ||
        handle_console_request(a, request) || handle_openapi_request(a, request)) {
        return;
    }
    answer = web_not_found();
    web_answer_request(request, &answer);
}

static void on_http1_request(void *context, const struct http1_request *in)
{
    struct client_connection *c = context;
    const struct web_request request = {
        .connection = c,
        .method = in->method,
        .target = web_target_split(in->target),
        .fields = in->fields,
        .content_type = http_fields_get(in->fields, "content-type"),
        .body_size = in->body_size,
        .is_http_1_0 = in->is_1_0,
    };
    take_request(client_actor_of(c), &request, http_fields_get(in->fields, "host"));
}

static void on_http1_data(void *context, struct view piece)
{
    struct client_connection *c = context;
    struct client_call *call = c->web_call;
    struct web_carrier *carrier = call != NULL && !call_has_ended(call) ? call->carrier : NULL;
    if (carrier != NULL && carrier->data != NULL) {
        carrier->data(client_actor_of(c), call, piece);
    }
}

static void on_http1_ended(void *context)
{
    struct client_connection *c = context;
    struct client_call *call = c->web_call;
    struct web_carrier *carrier = call != NULL && !call_has_ended(call) ? call->carrier : NULL;
    if (carrier != NULL && carrier->ended != NULL) {
        carrier->ended(client_actor_of(c), call);
    }
}

const struct http1_callbacks client_http1_callbacks = {
    .request = on_http1_request, .data = on_http1_data, .ended = on_http1_ended};

/* The path of the request. One that is too long for s->path is kept among the header fields. */
static struct view stream_path(const struct http2_stream *s)
{
    struct view longer = http_fields_get(s->fields, ":path");
    return longer.size > 0 ? longer : view_of(s->path, s->path_size);
}

void web_http2_request(struct client_connection *c, struct http2_stream *s)
{
    const struct web_request request = {
        .connection = c,
        .stream = s,
        .method = s->method,
        .target = web_target_split(stream_path(s)),
        .fields = s->fields,
        .content_type = http_fields_get(s->fields, "content-type"),
        .body_size = s->ended ? 0 : HTTP1_LENGTH_UNKNOWN,
    };
    if (request.target.path.size + request.target.query.size >= HTTP1_TARGET_MAX) {
        struct web_answer answer = web_text(414, "414 URI Too Long\n");
        web_answer_request(&request, &answer);
        return;
    }
    take_request(client_actor_of(c), &request, web_host_of(c, s));
}

void web_http2_data(struct client_connection *c, struct http2_stream *s, struct view data)
{
    struct client_call *call = s->owner;
    struct web_carrier *carrier = !call_has_ended(call) ? call->carrier : NULL;
    if (carrier != NULL && carrier->data != NULL) {
        carrier->http2_body_bytes += data.size;
        carrier->data(client_actor_of(c), call, data);
    }
    http2_consume(s, data.size);
}

/* The HTTP/2 engine does not check this (RFC 9113 §8.1.1), and a truncated upload must not be stored. */
static bool has_announced_length(const struct http2_stream *s, uint64_t body_bytes)
{
    struct view value;
    for (size_t at = 0; http_fields_next(s->fields, "content-length", &at, &value);) {
        int64_t announced = 0;
        if (!web_number(value, &announced) || (uint64_t)announced != body_bytes) {
            return false;
        }
    }
    return true;
}

void web_http2_ended(struct client_connection *c, struct http2_stream *s)
{
    struct client_call *call = s->owner;
    struct web_carrier *carrier = !call_has_ended(call) ? call->carrier : NULL;
    if (carrier == NULL || carrier->ended == NULL) {
        return;
    }
    if (has_announced_length(s, carrier->http2_body_bytes)) {
        carrier->ended(client_actor_of(c), call);
    } else {
        call_fail(client_actor_of(c), call,
                  (struct rpc_error){GRPC_INVALID_ARGUMENT, "Content-Length is not the length of the body"});
    }
}

bool web_http2_origin_allowed(const struct client_connection *c, const struct http2_stream *s)
{
    return web_origin_allowed(&client_actor_of(c)->config, http_fields_get(s->fields, "origin"));
}

void web_connection_closed(struct client_connection *c)
{
    struct client_call *call = c->web_call;
    if (call != NULL) {
        c->web_call = NULL;
        call_close(client_actor_of(c), call);
    }
}
