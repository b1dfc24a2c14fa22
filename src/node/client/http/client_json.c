/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_json.c: etcd's JSON gateway. POST /v3/... with a JSON object calls an RPC. The answer is a JSON object, or for
 * a stream one line per message. The RPC's ops see only protobuf messages; api/json/json.h converts them.
 *
 * In: HTTP requests. Out: call_admit, call_dispatch, call_half_close, and answers through web_answer.h.
 *
 * The objects of a request stream are processed as they arrive. The body of any other request is collected first, so
 * that a second object in it is found before the first is carried out.
 *
 * Invariants
 *  1. Bytes of a request are charged to the bytes in flight before they are kept.
 */
#include "client_web.h"
#include "write_headers.h"

#include "node/client/rpc/client_methods.h"
#include "api/web/web_routes.h"

#include <stdio.h>
#include <string.h>

/* A body may exceed the largest message in base64 by this much, for names, braces and blanks. */
#define JSON_BODY_SLACK         (64 * 1024)
#define STREAM_QUEUED_BYTES_MAX ((uint64_t)1 << 20) /* unread answers to one stream of requests */

struct json_carrier {
    struct web_carrier base;
    const struct method *method;
    size_t body_bytes_max;     /* of one request object */
    struct json_stream stream; /* of requests */
    struct buffer body;        /* of a unary request */
    uint64_t charged;
    bool begun;                /* the answer's header was sent */
    bool unreadable;           /* the call fails because its JSON is invalid */
    bool too_large;            /* ... or too large */
    struct json_pieces pieces; /* of a message that is sent in pieces */
    struct buffer message;
    struct buffer text;
};

/* ---- answers -------------------------------------------------------------------------------------- */

static struct web_answer json_answer(int status)
{
    struct web_answer answer = {.status = status, .content_type = WEB_JSON};
    web_add_header(&answer, "grpc-metadata-content-type", view_of_text("application/grpc"));
    return answer;
}

static bool is_stream(const struct client_call *call)
{
    return call->method->server_streams;
}

static void json_begin(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    struct json_carrier *carrier = call->carrier;
    if (is_stream(call)) {
        struct web_answer answer = json_answer(200);
        carrier->begun = true;
        web_begin(call, &answer);
    }
}

static void write_text(struct client_call *call)
{
    struct json_carrier *carrier = call->carrier;
    web_write(call, view_of(carrier->text.data, carrier->text.size));
    carrier->text.size = 0;
}

static void json_begin_message(struct client_actor *a, struct client_call *call, uint64_t size)
{
    struct json_carrier *carrier = call->carrier;
    struct web_answer answer = json_answer(200);
    UNUSED(a);
    UNUSED(size); /* of the protobuf message; the size of the text is not known yet */
    carrier->begun = true;
    web_begin(call, &answer);
    json_pieces_begin(&carrier->pieces, carrier->method->response, &carrier->text);
}

static uint8_t *json_reserve(struct client_actor *a, struct client_call *call, size_t size)
{
    UNUSED(a);
    struct json_carrier *carrier = call->carrier;
    carrier->message.size = 0;
    return buffer_extend(&carrier->message, size);
}

static void json_commit(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    struct json_carrier *carrier = call->carrier;
    if (call->output == OUTPUT_IN_MESSAGE) {
        struct view piece = view_of(carrier->message.data, carrier->message.size);
        enum err written = json_pieces_add(&carrier->pieces, piece, &carrier->text);
        ASSERT(written == OK);
        write_text(call);
        return;
    }
    carrier->text.size = 0;
    if (is_stream(call)) {
        json_write_raw(&carrier->text, "{\"result\":");
    }
    /* Messages of this node are well formed. A request that came as JSON cannot make the answer nest too deep. */
    enum err error = json_from_proto(carrier->method->response, view_of(carrier->message.data, carrier->message.size),
                                     &carrier->text);
    ASSERT(error == OK);
    if (is_stream(call)) {
        json_write_raw(&carrier->text, "}\n");
        /* Nothing is charged for these buffers, and the stream may stay idle for days. */
        buffer_free(&carrier->message);
        write_text(call);
        buffer_free(&carrier->text);
    }
}

/* Charges the call for the JSON text, which is kept in addition to the protobuf message. False: there are no credits
 * for it, and the answer may be withheld. */
static bool json_ready(struct client_actor *a, struct client_call *call)
{
    const struct json_carrier *carrier = call->carrier;
    return is_stream(call) || call->output == OUTPUT_IN_MESSAGE || call_charge_answer(a, call, carrier->text.size) ||
           !call->may_withhold;
}

static void json_finish(struct client_actor *a, struct client_call *call)
{
    struct json_carrier *carrier = call->carrier;
    if (call->output == OUTPUT_IN_MESSAGE) {
        json_pieces_end(&carrier->pieces, &carrier->text);
        write_text(call);
        web_finish(a, call);
        return;
    }
    if (is_stream(call)) {
        call_begin(a, call);
        web_finish(a, call);
        return;
    }
    struct web_answer answer = json_answer(200);
    answer.body = view_of(carrier->text.data, carrier->text.size);
    web_answer_call(a, call, &answer);
}

/* The form of errors is that of etcd's gateway. If a stream's call fails, the error has the form for streams, even if
 * no answer was sent before. If the text of the first request is invalid, it has the ordinary form. */
static void write_error(bool of_stream, struct rpc_error error, struct buffer *out)
{
    if (of_stream) {
        web_stream_error(error.code, error.text, out);
    } else {
        web_error_body(error.code, error.text, out);
    }
}

static void json_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    struct json_carrier *carrier = call->carrier;
    carrier->text.size = 0;
    if (call->output == OUTPUT_IN_MESSAGE) {
        web_break(a, call);
        return;
    }
    write_error(carrier->begun || (is_stream(call) && !carrier->unreadable), error, &carrier->text);
    if (carrier->begun) {
        web_write(call, view_of(carrier->text.data, carrier->text.size));
        web_finish(a, call);
        return;
    }
    struct web_answer answer = json_answer(web_status_of_gateway_error(error));
    answer.body = view_of(carrier->text.data, carrier->text.size);
    answer.is_final = carrier->too_large; /* its status is 429, as in etcd */
    struct view leader;
    if (call_leader_hint(a, error, &leader)) {
        web_add_header(&answer, RPC_LEADER_FIELD, leader);
    }
    web_answer_call(a, call, &answer);
}

/* The space becomes the start of the next line. An empty line would break clients that parse each line as JSON. */
static void json_keepalive(struct client_call *call)
{
    const struct json_carrier *carrier = call->carrier;
    ASSERT(is_stream(call));
    if (carrier->begun) {
        web_write(call, view_of_text(" "));
    }
}

static void carrier_free(struct json_carrier *carrier)
{
    json_stream_free(&carrier->stream);
    buffer_free(&carrier->body);
    buffer_free(&carrier->message);
    buffer_free(&carrier->text);
    mem_free(carrier);
}

static void json_release(struct client_call *call)
{
    carrier_free(call->carrier);
    call->carrier = NULL;
}

static const struct call_transport json_transport = {
    .begin = json_begin,
    .reserve = json_reserve,
    .commit = json_commit,
    .begin_message = json_begin_message,
    .ready = json_ready,
    .finish = json_finish,
    .fail = json_fail,
    .want_drained = web_want_drained,
    .keepalive = json_keepalive,
    .release = json_release,
};

/* ---- requests ------------------------------------------------------------------------------------- */

static void fail_request(struct client_actor *a, struct client_call *call, const char *problem)
{
    struct json_carrier *carrier = call->carrier;
    carrier->unreadable = true;
    call_fail(a, call, (struct rpc_error){GRPC_INVALID_ARGUMENT, problem});
}

static void fail_size(struct client_actor *a, struct client_call *call)
{
    struct json_carrier *carrier = call->carrier;
    char text[96];
    (void)snprintf(text, sizeof text, "grpc: received message larger than max (more than %zu bytes of JSON)",
                   carrier->body_bytes_max);
    carrier->too_large = true;
    call_fail(a, call, (struct rpc_error){GRPC_RESOURCE_EXHAUSTED, text});
}

/* Fails the call if `got` says that its JSON is invalid or too large. False: the call has failed. */
static bool fail_read(struct client_actor *a, struct client_call *call, enum json_read got)
{
    switch (got) {
    case JSON_READ_MORE:
    case JSON_READ_OBJECT:
        return true;
    case JSON_READ_BAD:
        fail_request(a, call, "the request is not a JSON object in UTF-8");
        return false;
    case JSON_READ_TOO_DEEP:
        fail_request(a, call, "the request is nested too deep");
        return false;
    case JSON_READ_TOO_LARGE:
        break;
    }
    fail_size(a, call);
    return false;
}

/* Converts one JSON object to protobuf, and passes it to the ops. False: the call has ended, and may have been
 * freed. */
static bool dispatch(struct client_actor *a, struct client_call *call, struct view object)
{
    struct json_carrier *carrier = call->carrier;
    struct client_connection *c = call->connection;
    struct http2_stream *stream = call->stream;
    char problem[JSON_PROBLEM_MAX];
    struct buffer message = {0};
    if (json_to_proto(carrier->method->request, object, &message, problem) != OK) {
        buffer_free(&message);
        fail_request(a, call, problem);
        return false;
    }
    call_dispatch(a, call, view_of(message.data, message.size));
    buffer_free(&message);
    return (stream != NULL || c->web_call == call) && !call_has_ended(call);
}

static bool charge(struct client_actor *a, struct client_call *call, uint64_t bytes)
{
    struct json_carrier *carrier = call->carrier;
    if (!call_charge(a, call, bytes)) {
        call_fail_with(a, call, ERR_OVERLOAD);
        return false;
    }
    carrier->charged += bytes;
    return true;
}

static void unary_data(struct client_actor *a, struct client_call *call, struct view piece)
{
    struct json_carrier *carrier = call->carrier;
    if (carrier->body.size + piece.size > carrier->body_bytes_max) {
        fail_size(a, call);
    } else if (charge(a, call, piece.size)) {
        buffer_append(&carrier->body, piece.data, piece.size);
    }
}

static void dispatch_body(struct client_actor *a, struct client_call *call, struct view rest)
{
    struct json_carrier *carrier = call->carrier;
    struct view object;
    enum json_read got = json_stream_next(&carrier->stream, &rest, &object);
    if (!fail_read(a, call, got)) {
        return;
    }
    if (got == JSON_READ_MORE && json_stream_is_partial(&carrier->stream)) {
        fail_request(a, call, "the request ends in the middle of a JSON object");
        return;
    }
    if (got == JSON_READ_MORE) { /* no body means an empty request */
        (void)dispatch(a, call, view_of_text("{}"));
        return;
    }
    struct json_stream behind = {.size_max = 1};
    struct view next;
    struct view left = rest;
    bool alone = json_stream_next(&behind, &left, &next) == JSON_READ_MORE && !json_stream_is_partial(&behind);
    json_stream_free(&behind);
    if (!alone) {
        fail_request(a, call, "the request has more text after its JSON object");
        return;
    }
    (void)dispatch(a, call, object);
}

/* The call's charge for the body then covers the copy of the request that its step keeps. */
static void unary_ended(struct client_actor *a, struct client_call *call)
{
    struct json_carrier *carrier = call->carrier;
    struct buffer body = carrier->body;
    carrier->body = (struct buffer){0};
    dispatch_body(a, call, view_of(body.data, body.size));
    buffer_free(&body);
}

static void stream_data(struct client_actor *a, struct client_call *call, struct view piece)
{
    struct json_carrier *carrier = call->carrier;
    if (call_queued_bytes(call) > STREAM_QUEUED_BYTES_MAX) {
        call_fail_with(a, call, ERR_OVERLOAD); /* the client sends requests but does not read the answers */
        return;
    }
    if (!charge(a, call, piece.size)) {
        return;
    }
    for (;;) {
        struct view object;
        enum json_read got = json_stream_next(&carrier->stream, &piece, &object);
        if (!fail_read(a, call, got)) {
            return;
        }
        if (got == JSON_READ_MORE) {
            break;
        }
        if (!dispatch(a, call, object)) {
            return;
        }
    }
    uint64_t kept = carrier->stream.object.size; /* the beginning of the next request */
    call_refund(a, call, carrier->charged - kept);
    carrier->charged = kept;
}

static void stream_ended(struct client_actor *a, struct client_call *call)
{
    struct json_carrier *carrier = call->carrier;
    if (json_stream_is_partial(&carrier->stream)) {
        fail_request(a, call, "the request ends in the middle of a JSON object");
        return;
    }
    call_half_close(a, call);
}

/* ---- starting a call ------------------------------------------------------------------------------- */

static void refuse(const struct web_request *request, bool of_stream, struct rpc_error error)
{
    struct buffer body = {0};
    struct web_answer answer = json_answer(web_status_of_gateway_error(error));
    write_error(of_stream, error, &body);
    answer.body = view_of(body.data, body.size);
    web_answer_request(request, &answer);
    buffer_free(&body);
}

static void refuse_method(const struct web_request *request)
{
    struct buffer body = {0};
    struct web_answer answer = web_not_allowed("POST");
    web_error_body(GRPC_UNIMPLEMENTED, "Method Not Allowed", &body);
    answer.content_type = WEB_JSON;
    answer.body = view_of(body.data, body.size);
    web_answer_request(request, &answer);
    buffer_free(&body);
}

/* The client's own deadline. False: the field is invalid. */
static bool find_timeout(const struct web_request *request, uint64_t *timeout_us)
{
    char text[16];
    struct view value = http_fields_get(request->fields, "grpc-timeout");
    if (value.size == 0) {
        return true;
    }
    if (value.size >= sizeof text) {
        return false;
    }
    memcpy(text, value.data, value.size);
    text[value.size] = 0;
    return grpc_timeout_parse(text, timeout_us) == OK;
}

/* Every request of the gateway is a POST, so only its RPC method shows that it changes nothing. */
static bool only_reads(const struct method *method)
{
    static const enum method_kind reads[] = {METHOD_RANGE,
                                             METHOD_WATCH,
                                             METHOD_LEASE_TIME_TO_LIVE,
                                             METHOD_LEASE_LEASES,
                                             METHOD_MEMBER_LIST,
                                             METHOD_STATUS,
                                             METHOD_HASH,
                                             METHOD_HASH_KV,
                                             METHOD_SNAPSHOT,
                                             METHOD_AUTH_STATUS,
                                             METHOD_AUTHENTICATE,
                                             METHOD_AUTH_USER_GET,
                                             METHOD_AUTH_USER_LIST,
                                             METHOD_AUTH_ROLE_GET,
                                             METHOD_AUTH_ROLE_LIST,
                                             METHOD_LEADER,
                                             METHOD_OBSERVE,
                                             METHOD_GET_CLUSTER,
                                             METHOD_WATCH_STATUS,
                                             METHOD_GET_LOAD,
                                             METHOD_GET_CLIENTS,
                                             METHOD_GET_EVENTS,
                                             METHOD_GET_PARTITIONS,
                                             METHOD_EXAMINE,
                                             METHOD_DIAGNOSE,
                                             METHOD_PLAN,
                                             METHOD_WATCH_MEMBERS,
                                             METHOD_GET_CONFIG,
                                             METHOD_GET_SIZES,
                                             METHOD_GET_TIMES,
                                             METHOD_GET_BACKUP_STATE};
    for (size_t i = 0; i < ARRAY_COUNT(reads); i++) {
        if (method->kind == reads[i]) {
            return true;
        }
    }
    return false;
}

static void start(struct client_actor *a, const struct web_request *request, const struct method *method)
{
    struct call_request what = {
        .transport = &json_transport,
        .ops = ops_of_method(method->kind),
        .method = method,
        .timeout_us = UINT64_MAX,
        .has_leader = view_equal(http_fields_get(request->fields, "grpc-metadata-hasleader"), view_of_text("true")),
    };
    struct header_problem header = write_headers_check(request, false);
    if (header.status != 0 && !only_reads(method)) {
        refuse(request, false, (struct rpc_error){GRPC_INVALID_ARGUMENT, header.text});
        return;
    }
    if (!find_timeout(request, &what.timeout_us)) {
        refuse(request, false, (struct rpc_error){GRPC_INVALID_ARGUMENT, "malformed grpc-timeout"});
        return;
    }
    struct json_carrier *carrier = mem_zalloc(sizeof *carrier);
    struct rpc_error error;
    carrier->method = method;
    carrier->body_bytes_max = a->message_max / 3 * 4 + JSON_BODY_SLACK;
    carrier->stream.size_max = carrier->body_bytes_max;
    carrier->base.data = method->client_streams ? stream_data : unary_data;
    carrier->base.ended = method->client_streams ? stream_ended : unary_ended;
    struct client_call *call = web_admit(a, request, &what, &carrier->base, &error);
    if (call == NULL) {
        carrier_free(carrier);
        refuse(request, method->server_streams, error);
        return;
    }
    if (method->server_streams && web_is_proxied(request)) { /* a direct client gets exactly what etcd sends */
        call_keep_alive(a, call);
    }
    if (method->client_streams && request->stream == NULL) {
        http1_body_is_stream(request->connection->http1);
    }
}

bool handle_json_request(struct client_actor *a, const struct web_request *request)
{
    struct view path = request->target.path;
    if (!web_route_take_version(&path)) {
        return false;
    }
    const struct method *method = web_route_find(path);
    if (method == NULL) {
        refuse(request, false, (struct rpc_error){GRPC_NOT_FOUND, "Not Found"});
    } else if (!web_method_is(request, "POST")) {
        refuse_method(request);
    } else {
        start(a, request, method);
    }
    return true;
}
