/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_rest.c: /kv/...: keys as files. This file reads and writes (rpc/key_write.h), and passes lists and waits
 * on. The result is sent as bytes or JSON (api/web/web_rest.h). A read of a key that expires takes a second step, which
 * asks for the time that is left.
 *
 * A client may have stored anything in a value, and a browser must not run it. So the content type is
 * application/octet-stream unless the request asks for text or JSON, `nosniff` forbids the browser to guess another
 * one, and a content security policy puts the page into a sandbox.
 *
 * Invariants
 *  1. Bytes of a body are charged to the bytes in flight before they are kept. A body is at most as large as a request
 *     may be.
 */
#include "client_web.h"
#include "rest_answer.h"
#include "write_headers.h"

#include "api/web/web_routes.h"
#include "node/client/rpc/key_write.h"
#include "shared_lease.h"

#include <stdio.h>

struct rest_carrier {
    struct web_carrier base;
    struct rest_request request;
    struct buffer body;
    struct key_write write;
    struct result *read; /* a copy of the key that was read, while the call asks for its time; otherwise NULL */
};

static void add_pair(struct web_answer *answer, struct rest_numbers *numbers, const struct key_value *kv)
{
    rest_add_etag(answer, numbers, kv->mod_revision);
    rest_add_number(answer, numbers, "x-holdfast-create-revision", kv->create_revision);
    rest_add_number(answer, numbers, "x-holdfast-version", kv->version);
    if (kv->lease != 0) {
        rest_add_number(answer, numbers, "x-holdfast-lease", kv->lease);
    }
}

/* left_s: -1 if the key does not expire. */
static void finish(struct client_actor *a, struct client_call *call, struct web_answer *answer,
                   struct rest_numbers *numbers, int64_t revision, int64_t left_s)
{
    if (left_s >= 0) {
        rest_add_number(answer, numbers, "x-holdfast-ttl", left_s);
    }
    rest_add_number(answer, numbers, "x-holdfast-revision", revision);
    call_end(a, call);
    web_answer_call(a, call, answer);
}

/* ---- reads ---------------------------------------------------------------------------------------- */

static void answer_value(struct client_actor *a, struct client_call *call, const struct result *result, int64_t left_s)
{
    const struct rest_carrier *carrier = call->carrier;
    const struct key_value *kv = result->kv_count > 0 ? &result->kvs[0] : NULL;
    int status = rest_conditions(&carrier->request, kv);
    struct rest_numbers numbers = {0};
    struct web_answer answer = {.status = 200, .content_type = carrier->request.content_type};
    if (status == 412) {
        answer = web_text(412, "the condition does not hold\n");
    } else if (kv == NULL) {
        answer = web_text(404, "key not found\n");
    } else if (status == 304) {
        answer = (struct web_answer){.status = 304};
    } else {
        answer.body = kv->value;
        web_add_header(&answer, "content-security-policy", view_of_text(WEB_SANDBOX));
    }
    if (kv != NULL) {
        add_pair(&answer, &numbers, kv);
        web_add_header(&answer, "cache-control", view_of_text("no-cache"));
    }
    finish(a, call, &answer, &numbers, result->revision, left_s);
}

static void read_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct rest_carrier *carrier = call->carrier;
    const struct rest_request *r = &carrier->request;
    if (carrier->read != NULL) {
        struct result *read = carrier->read;
        carrier->read = NULL; /* the answer may free the carrier */
        answer_value(a, call, read, key_write_left_s(result));
        result_free(&read);
        return;
    }
    const struct key_value *kv = result->kv_count > 0 ? &result->kvs[0] : NULL;
    if (kv != NULL && !call_charge_answer(a, call, kv->value.size)) {
        call_fail_with(a, call, ERR_OVERLOAD);
    } else if (kv == NULL || !shared_lease_has_id(kv->lease) || r->revision != 0) {
        answer_value(a, call, result, -1);
    } else {
        carrier->read = result_create();
        carrier->read->revision = result->revision;
        result_add(carrier->read, kv, false);
        bool needs_no_leader = r->serializable || r->max_staleness_ms > 0;
        key_write_ask_time(a, call, kv->lease, needs_no_leader);
    }
}

static void read_now(struct client_actor *a, struct client_call *call)
{
    const struct rest_carrier *carrier = call->carrier;
    const struct rest_request *r = &carrier->request;
    const struct query query = {
        .key = view_of(r->key.data, r->key.size), .revision = r->revision, .serializable = r->serializable};
    call->max_staleness_us = (uint64_t)r->max_staleness_ms * 1000;
    call_query(a, call, &query);
}

/* ---- writes --------------------------------------------------------------------------------------- */

static void answer_write(struct client_actor *a, struct client_call *call)
{
    const struct rest_carrier *carrier = call->carrier;
    const struct rest_request *r = &carrier->request;
    const struct rest_outcome *outcome = &carrier->write.outcome;
    char body[80] = "";
    struct rest_numbers numbers = {0};
    struct web_answer answer = {.status = 200, .content_type = WEB_JSON};
    if (!outcome->done) {
        answer = web_text(412, "the condition does not hold\n");
    } else if (r->verb == REST_ADD) {
        (void)snprintf(body, sizeof body, "%s\n", outcome->counter);
    } else if (r->verb == REST_PUT) {
        (void)snprintf(body, sizeof body, "{\"revision\":%" PRId64 "}\n", outcome->revision);
        rest_add_etag(&answer, &numbers, outcome->revision);
    } else if (outcome->deleted > 0 || r->prefix) {
        (void)snprintf(body, sizeof body, "{\"revision\":%" PRId64 ",\"deleted\":%" PRId64 "}\n", outcome->revision,
                       outcome->deleted);
    } else {
        answer = web_text(404, "key not found\n");
    }
    if (answer.status == 200) {
        answer.body = view_of_text(body);
    }
    if (outcome->has_pair) {
        add_pair(&answer, &numbers, &outcome->pair);
    }
    if (outcome->done && r->verb == REST_DELETE) {
        rest_add_number(&answer, &numbers, "x-holdfast-deleted", outcome->deleted);
    }
    finish(a, call, &answer, &numbers, outcome->revision, carrier->write.left_s);
}

static void write_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct rest_carrier *carrier = call->carrier;
    if (key_write_reply(a, call, &carrier->write, result)) {
        answer_write(a, call);
    }
}

static void write_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    struct rest_carrier *carrier = call->carrier;
    bool complete = false;
    error = key_write_refused(a, call, &carrier->write, error, &complete);
    if (complete) {
        answer_write(a, call);
    } else if (error != OK) {
        rest_refused(a, call, error);
    }
}

static void write_now(struct client_actor *a, struct client_call *call)
{
    struct rest_carrier *carrier = call->carrier;
    carrier->write.request = &carrier->request;
    carrier->write.value = view_of(carrier->body.data, carrier->body.size);
    key_write_begin(a, call, &carrier->write);
}

static void put_data(struct client_actor *a, struct client_call *call, struct view piece)
{
    struct rest_carrier *carrier = call->carrier;
    if (carrier->body.size + piece.size > a->config.request_bytes_max) {
        rest_refused(a, call, ERR_TOO_LARGE);
    } else if (!call_charge(a, call, piece.size)) {
        call_fail_with(a, call, ERR_OVERLOAD);
    } else {
        buffer_append(&carrier->body, piece.data, piece.size);
    }
}

static void refuse_body(struct client_actor *a, struct client_call *call, struct view piece)
{
    static const struct rpc_error has_body = {GRPC_INVALID_ARGUMENT,
                                              "a POST has no body: the number to add is that of ?add=N"};
    if (piece.size > 0) {
        call_fail(a, call, has_body);
    }
}

/* ---- requests ------------------------------------------------------------------------------------- */

static void carrier_free(struct rest_carrier *carrier)
{
    rest_request_free(&carrier->request);
    buffer_free(&carrier->body);
    result_free(&carrier->read);
    mem_free(carrier);
}

static void rest_release(struct client_call *call)
{
    carrier_free(call->carrier);
    call->carrier = NULL;
}

static const struct call_ops read_ops = {.reply = read_reply, .refused = rest_refused};
static const struct call_ops write_ops = {.reply = write_reply, .refused = write_refused};
static const struct call_transport rest_transport = {
    .fail = rest_fail, .want_drained = web_want_drained, .release = rest_release};

/* The RPC under which the metrics count the request. NULL: /kv/ does not have its HTTP method. */
static const struct method *equivalent_of(const struct web_request *request)
{
    static const struct {
        const char *name;
        enum method_kind kind;
    } equivalents[] = {{"GET", METHOD_RANGE},
                       {"HEAD", METHOD_RANGE},
                       {"PUT", METHOD_PUT},
                       {"POST", METHOD_ADD},
                       {"DELETE", METHOD_DELETE_RANGE}};
    for (size_t i = 0; i < ARRAY_COUNT(equivalents); i++) {
        if (web_method_is(request, equivalents[i].name)) {
            return method_of_kind(equivalents[i].kind);
        }
    }
    return NULL;
}

static void reject_invalid(struct client_actor *a, const struct web_request *request, int status, const char *text)
{
    const struct method *equivalent = equivalent_of(request);
    if (equivalent != NULL) {
        call_count_rejected(a, equivalent, GRPC_INVALID_ARGUMENT);
    }
    rest_refuse(request, status, text);
}

/* Takes over *parsed. */
static void start(struct client_actor *a, const struct web_request *request, struct rest_request *parsed)
{
    const enum rest_verb verb = parsed->verb;
    const struct call_request what = {.transport = &rest_transport,
                                      .ops = verb == REST_GET ? &read_ops : &write_ops,
                                      .timeout_us = UINT64_MAX,
                                      .counted_as = equivalent_of(request)};
    struct rest_carrier *carrier = mem_zalloc(sizeof *carrier);
    struct rpc_error error;
    carrier->request = *parsed;
    if (verb == REST_PUT) {
        if (request->body_size != HTTP1_LENGTH_UNKNOWN && request->body_size > a->config.request_bytes_max) {
            reject_invalid(a, request, 413, rpc_error_of(ERR_TOO_LARGE).text);
            carrier_free(carrier);
            return;
        }
        carrier->base.data = put_data;
        carrier->base.ended = write_now;
    } else if (verb == REST_ADD) {
        carrier->base.data = refuse_body;
        carrier->base.ended = write_now;
    }
    struct client_call *call = web_admit(a, request, &what, &carrier->base, &error);
    if (call == NULL) {
        rest_refuse(request, web_status_of_error(error), error.text);
        carrier_free(carrier);
    } else if (verb == REST_GET) {
        read_now(a, call);
    } else if (verb == REST_DELETE) {
        write_now(a, call);
    }
}

/* Join the values of all fields with this name into one list. */
static void join_fields(const struct http_fields *fields, const char *name, struct buffer *out)
{
    size_t at = 0;
    struct view value;
    while (http_fields_next(fields, name, &at, &value)) {
        buffer_append(out, ",", out->size > 0 ? 1 : 0);
        if (value.size > 0) {
            buffer_append(out, value.data, value.size);
        }
    }
}

/* Returns 0, or the status of the refusal. Free *out in both cases. */
static int parse(const struct web_request *request, struct view key, struct rest_request *out,
                 char problem[REST_PROBLEM_MAX])
{
    struct buffer match = {0};
    struct buffer none_match = {0};
    join_fields(request->fields, "if-match", &match);
    join_fields(request->fields, "if-none-match", &none_match);
    int status = rest_parse(request->method, key, request->target.query, view_of(match.data, match.size),
                            view_of(none_match.data, none_match.size), out, problem);
    struct header_problem header = {0};
    if (status == 0 && match.size == 0 && http_fields_has(request->fields, "if-match")) {
        header = (struct header_problem){400, "If-Match is empty: it needs an entity tag or *"};
    } else if (status == 0 && out->verb != REST_GET) {
        header = write_headers_check(request, true);
    }
    if (header.status != 0) {
        status = header.status;
        (void)snprintf(problem, REST_PROBLEM_MAX, "%s", header.text);
    }
    buffer_free(&match);
    buffer_free(&none_match);
    size_t at = 0;
    struct view field;
    while (status == 0 && out->verb != REST_GET && http_fields_next(request->fields, "idempotency-key", &at, &field)) {
        status = rest_parse_idempotency_key(field, out, problem);
    }
    return status;
}

bool handle_rest_request(struct client_actor *a, const struct web_request *request)
{
    struct view key = request->target.path;
    char problem[REST_PROBLEM_MAX];
    struct rest_request parsed = {0};
    if (!web_path_take(&key, "/kv/")) {
        return false;
    }
    int status = parse(request, key, &parsed, problem);
    if (status != 0) {
        reject_invalid(a, request, status, problem);
        rest_request_free(&parsed);
    } else if (parsed.wait) {
        events_wait(a, request, &parsed);
    } else if (parsed.verb == REST_GET && parsed.prefix) {
        list_start(a, request, &parsed);
    } else {
        start(a, request, &parsed);
    }
    return true;
}
