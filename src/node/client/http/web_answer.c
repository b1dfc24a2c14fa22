/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_answer.c: see web_answer.h.
 */
#include "web_answer.h"

#include "api/web/web_policy.h"

#include <stdio.h>
#include <string.h>

/* Response headers that a web page's script may read. */
#define EXPOSED_HEADERS                                                                             \
    "etag, x-holdfast-revision, x-holdfast-create-revision, x-holdfast-version, x-holdfast-lease, " \
    "x-holdfast-count, x-holdfast-more, x-holdfast-deleted, x-holdfast-ttl, link, retry-after"

#define RETRY_AFTER_S "1"

static const struct http_fields *fields_of(const struct client_connection *c, const struct http2_stream *s)
{
    return s != NULL ? s->fields : http1_fields(c->http1);
}

struct view web_host_of(const struct client_connection *c, const struct http2_stream *s)
{
    return s != NULL && s->authority[0] != 0 ? view_of_text(s->authority) : http_fields_get(fields_of(c, s), "host");
}

bool web_is_from_console(const struct client_connection *c, const struct http2_stream *s, struct view origin)
{
    const struct client_actor *a = client_actor_of(c);
    bool secure =
        c->tls != NULL || view_equal(http_fields_get(fields_of(c, s), "x-forwarded-proto"), view_of_text("https"));
    return web_origin_is_console(&a->config, &a->state.configuration, origin, web_host_of(c, s), secure);
}

/* Windows PowerShell and PowerShell 7 also begin their User-Agent with "Mozilla/". */
static bool has_browser_agent(const struct http_fields *fields)
{
    static const char powershell[] = "PowerShell/";
    struct view agent = http_fields_get(fields, "user-agent");
    return web_path_take(&agent, "Mozilla/") && memmem(agent.data, agent.size, powershell, strlen(powershell)) == NULL;
}

static bool has_proxy_fields(const struct http_fields *fields)
{
    static const char *const names[] = {"x-forwarded-proto", "x-forwarded-for", "x-forwarded-host", "forwarded", "via"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (http_fields_has(fields, names[i])) {
            return true;
        }
    }
    return false;
}

/*
 * Runtimes that implement fetch() send Accept-Language, as the standard demands. Their User-Agent proves nothing,
 * because some browsers let a page set it. So they are recognized by fields that no page can set or remove:
 *  - Node.js (undici) sends Sec-Fetch-Mode alone. A browser adds Sec-Fetch-Site, or Origin in a preflight.
 *  - Node.js 26 omits that field over plain HTTP, but begins with "host" and "connection" in lower case. A browser
 *    capitalizes them, and a proxy such as HAProxy, which lowers all names, does not pass Connection on. A proxy may
 *    itself be built on undici, so this does not count for a forwarded request.
 *  - Deno accepts only gzip and Brotli. A browser lists deflate or identity.
 */
static bool has_runtime_fields(const struct http_fields *fields)
{
    struct view encodings = http_fields_get(fields, "accept-encoding");
    bool begins_like_undici = view_equal(http_fields_name_at(fields, 0), view_of_text("host")) &&
                              view_equal(http_fields_name_at(fields, 1), view_of_text("connection")) &&
                              !has_proxy_fields(fields);
    return http_fields_has(fields, "sec-fetch-mode") || begins_like_undici ||
           view_equal(encodings, view_of_text("gzip,br")) || view_equal(encodings, view_of_text("gzip, br"));
}

/* A page can omit Origin and Referer, and Sec-Fetch-* is not sent over plain HTTP to another host. What remains is
 * Accept-Language, which a page can change but not remove. */
bool web_is_from_browser(const struct http_fields *fields)
{
    if (http_fields_has(fields, "origin") || http_fields_has(fields, "referer") ||
        http_fields_has(fields, "sec-fetch-site") || has_browser_agent(fields)) {
        return true;
    }
    return http_fields_has(fields, "accept-language") && !has_runtime_fields(fields);
}

/* With nothing but proxy_pass, nginx adds no field, but it speaks HTTP/1.0. */
bool web_is_proxied(const struct web_request *request)
{
    return has_proxy_fields(request->fields) || request->is_http_1_0;
}

/* ---- answers -------------------------------------------------------------------------------------- */

/* Add the headers of every answer: the browser must not guess the content type, and a page that is allowed to may read
 * the answer. */
static void add_common(const struct client_connection *c, const struct http2_stream *s, struct web_answer *answer)
{
    struct view origin = http_fields_get(fields_of(c, s), "origin");
    web_add_header(answer, "x-content-type-options", view_of_text("nosniff"));
    if (answer->status == 401) {
        /* A browser is not offered Basic, because it would remember the password and send it with the requests of any
         * page. Without Accept-Language it is a tool that imitates one, and that may wait for the offer. */
        bool browser = web_is_from_browser(fields_of(c, s)) && http_fields_has(fields_of(c, s), "accept-language");
        web_add_header(answer, "www-authenticate", view_of_text(browser ? "Bearer" : "Basic realm=\"holdfast\""));
    }
    if (answer->status == 429 && !answer->is_final) {
        web_add_header(answer, "retry-after", view_of_text(RETRY_AFTER_S));
    }
    if (origin.size == 0 || answer->status == 421) {
        return;
    }
    bool console = web_is_from_console(c, s, origin);
    /* Without this header a browser drops the answer to a request that was allowed to send a client certificate. */
    if (console || web_origin_is_listed(&client_actor_of(c)->config, origin)) {
        web_add_header(answer, "access-control-allow-credentials", view_of_text("true"));
    }
    if (console || web_origin_allowed(&client_actor_of(c)->config, origin)) {
        web_add_header(answer, "access-control-allow-origin", origin);
        web_add_header(answer, "access-control-expose-headers", view_of_text(EXPOSED_HEADERS));
        web_add_header(answer, "vary", view_of_text("origin"));
    }
}

static void stream_header(struct http2_stream *s, const struct web_answer *answer, bool end)
{
    char status[16];
    int size = snprintf(status, sizeof status, "%d", answer->status);
    ASSERT(size > 0);
    struct http2_header headers[WEB_HEADERS_MAX + 2] = {
        {.name = ":status", .value = view_of(status, (size_t)size)},
    };
    size_t count = 1;
    if (answer->content_type != NULL) {
        headers[count++] =
            (struct http2_header){.name = "content-type", .value = view_of_text(answer->content_type), .no_copy = true};
    }
    for (size_t i = 0; i < answer->header_count; i++) {
        headers[count++] = (struct http2_header){.name = answer->headers[i].name, .value = answer->headers[i].value};
    }
    http2_respond(s, headers, count, end);
}

static void stream_write(struct http2_stream *s, struct view piece)
{
    struct http2_chunk *chunk = http2_chunk_create(piece.size);
    memcpy(chunk->data, piece.data, piece.size);
    http2_write(s, &chunk);
}

static struct http1_answer http1_of(const struct client_connection *c, const struct web_answer *answer,
                                    struct http1_header headers[WEB_HEADERS_MAX])
{
    for (size_t i = 0; i < answer->header_count; i++) {
        headers[i] = (struct http1_header){answer->headers[i].name, answer->headers[i].value};
    }
    return (struct http1_answer){.status = answer->status,
                                 .content_type = answer->content_type,
                                 .headers = headers,
                                 .header_count = answer->header_count,
                                 .body = answer->body,
                                 .close = c->draining || c->parting};
}

static void answer_whole(struct client_connection *c, struct http2_stream *s, const struct web_answer *given)
{
    struct web_answer answer = *given;
    add_common(c, s, &answer);
    if (s == NULL) {
        struct http1_header headers[WEB_HEADERS_MAX];
        struct http1_answer out = http1_of(c, &answer, headers);
        http1_respond(c->http1, &out);
    } else {
        bool empty = answer.body.size == 0 || strcmp(s->method, "HEAD") == 0;
        stream_header(s, &answer, empty);
        if (!empty) {
            stream_write(s, answer.body);
            http2_finish(s, NULL, (struct view){0});
        }
    }
    connection_touch(c);
}

void web_answer_request(const struct web_request *request, const struct web_answer *answer)
{
    answer_whole(request->connection, request->stream, answer);
}

/* The answer to an HTTP/1.1 request is complete: free its call, and process what the client sent after the request. */
static void call_is_done(struct client_actor *a, struct client_call *call)
{
    struct client_connection *c = call->connection;
    ASSERT(c->web_call == call);
    c->web_call = NULL;
    c->web_long_lived = false;
    c->drain_wanted = false;
    call_transfer_charge(call, c->out.size);
    call_close(a, call);
    connection_go_on(c, a->now_us);
}

void web_answer_call(struct client_actor *a, struct client_call *call, const struct web_answer *answer)
{
    answer_whole(call->connection, call->stream, answer);
    if (call->stream == NULL) {
        call_is_done(a, call);
    }
}

void web_begin(struct client_call *call, const struct web_answer *given)
{
    struct client_connection *c = call->connection;
    struct web_answer answer = *given;
    if (!call_is_in_parts(call)) {
        /* It is a stream, which nginx would hold back until a buffer is full. */
        web_add_header(&answer, "x-accel-buffering", view_of_text("no"));
    }
    add_common(c, call->stream, &answer);
    if (call->stream != NULL) {
        stream_header(call->stream, &answer, false);
        if (call_is_in_parts(call)) {
            http2_in_pieces(call->stream);
        }
    } else {
        struct http1_header headers[WEB_HEADERS_MAX];
        struct http1_answer out = http1_of(c, &answer, headers);
        http1_begin(c->http1, &out);
    }
    connection_touch(c);
}

void web_write(struct client_call *call, struct view piece)
{
    struct client_connection *c = call->connection;
    if (call->stream == NULL) {
        http1_write(c->http1, piece);
    } else if (strcmp(call->stream->method, "HEAD") != 0) {
        stream_write(call->stream, piece);
    }
    connection_touch(c);
}

void web_finish(struct client_actor *a, struct client_call *call)
{
    struct client_connection *c = call->connection;
    connection_touch(c);
    if (call->stream != NULL) {
        http2_finish(call->stream, NULL, (struct view){0});
        return;
    }
    http1_finish(c->http1);
    call_is_done(a, call);
}

void web_break(struct client_actor *a, struct client_call *call)
{
    struct client_connection *c = call->connection;
    connection_touch(c);
    if (call->stream != NULL) {
        http2_reset(call->stream, HTTP2_INTERNAL_ERROR);
        return;
    }
    http1_break(c->http1);
    call_is_done(a, call);
}

void web_want_drained(struct client_actor *a, struct client_call *call, uint64_t mark)
{
    UNUSED(a);
    struct client_connection *c = call->connection;
    if (call->stream != NULL) {
        http2_want_drained(call->stream, (size_t)mark);
    } else {
        c->drain_wanted = true;
        c->drain_mark = (size_t)mark;
    }
    connection_touch(c);
}

/* ---- requests ------------------------------------------------------------------------------------- */

struct client_call *web_admit(struct client_actor *a, const struct web_request *request,
                              const struct call_request *what, struct web_carrier *carrier, struct rpc_error *error)
{
    struct client_connection *c = request->connection;
    struct call_request whole = *what;
    whole.fields = request->fields;
    whole.header_bytes = request->stream != NULL ? request->fields->text.size : 0;
    whole.http_method = request->method;
    struct client_call *call = call_admit(a, c, &whole, error);
    if (call == NULL) {
        return NULL;
    }
    call->carrier = carrier;
    call->ends_if_stalled = call->ops->follows_cluster;
    call->stream = request->stream;
    if (request->stream != NULL) {
        request->stream->owner = call;
        request->stream->keeps_fields = true;
    } else {
        ASSERT(c->web_call == NULL);
        c->web_call = call;
        c->web_long_lived = call->long_lived;
    }
    return call;
}
