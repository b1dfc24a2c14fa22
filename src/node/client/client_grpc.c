/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_grpc.c: gRPC over HTTP/2. A stream's header becomes a call, its bytes become messages, and the call's answer
 * becomes frames.
 *
 * In: callbacks of the HTTP/2 engine. Out: call_admit, call_dispatch, call_half_close, call_close, and frames. Requests
 * over HTTP/2 that are not gRPC go to http/client_web.c.
 *
 * Invariants
 *  1. A call lives as long as its stream: the stream's `closed` frees it, and finish and fail do not.
 *  2. If a client does not read the answers on a stream, it can send at most one more window of requests: the window
 *     opens again when the answers have drained. The same holds while the call is paused.
 */
#include "client_grpc.h"

#include "access/access.h"
#include "call/calls.h"
#include "connection/send_away.h"
#include "rpc/client_methods.h"
#include "http/client_web.h"

#include "api/rpc/rpc_txn.h"
#include "net/grpc_inflate.h"

#include <stdio.h>
#include <string.h>

#define STREAM_QUEUED_BYTES_MAX (256 * 1024) /* queued answers; above this the stream's requests wait */

/* How much a compressed message of a watch or keepalive stream may grow. Its charge ends at once, so nothing else would
 * limit the work that one window of such messages causes. */
#define STREAM_INFLATION_MAX ((size_t)64)

static const struct http2_header status_200 = {
    .name = ":status", .value = {(const uint8_t *)"200", 3}, .no_copy = true};

/* The error of a request that send_away.h refuses. Only logs show it: the client gets REFUSED_STREAM, and retries. */
static const char shed_text[] = "holdfast: the client is asked to retry at another node";

/* ---- answers -------------------------------------------------------------------------------------- */

/* Send a gRPC error that has no message before it: a single header frame. more: an additional field; NULL: none. */
static void refuse_stream(struct http2_stream *s, struct view content_type, struct rpc_error error,
                          const struct http2_header *more)
{
    char text[GRPC_MESSAGE_MAX];
    size_t size = grpc_message_encode(error.text, text);
    struct http2_header headers[] = {
        status_200,
        {.name = "content-type", .value = content_type, .no_copy = true},
        {.name = "grpc-status", .value = view_of_text(grpc_code_text((enum grpc_code)error.code)), .no_copy = true},
        {.name = "grpc-message", .value = view_of(text, size)},
        {.name = NULL}, /* place for `more` */
    };
    size_t count = ARRAY_COUNT(headers) - 1;
    if (more != NULL) {
        headers[count++] = *more;
    }
    http2_respond(s, headers, count, true);
}

static void grpc_begin(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    const struct http2_header headers[] = {
        status_200,
        {.name = "content-type", .value = call->content_type, .no_copy = true},
    };
    http2_respond(call->stream, headers, ARRAY_COUNT(headers), false);
    if (call_is_in_parts(call)) {
        http2_in_pieces(call->stream);
    }
    connection_touch(call->connection);
}

static void grpc_begin_message(struct client_actor *a, struct client_call *call, uint64_t size)
{
    grpc_begin(a, call);
    struct http2_chunk *prefix = http2_chunk_create(GRPC_PREFIX_BYTES);
    grpc_prefix_write(prefix->data, size);
    http2_write(call->stream, &prefix);
}

static uint8_t *grpc_reserve(struct client_actor *a, struct client_call *call, size_t size)
{
    UNUSED(a);
    ASSERT(call->chunk == NULL);
    if (call->output == OUTPUT_IN_MESSAGE) {
        call->chunk = http2_chunk_create(size);
        return call->chunk->data;
    }
    call->chunk = http2_chunk_create(GRPC_PREFIX_BYTES + size);
    grpc_prefix_write(call->chunk->data, size);
    return call->chunk->data + GRPC_PREFIX_BYTES;
}

static void grpc_commit(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    http2_write(call->stream, &call->chunk);
    connection_touch(call->connection);
}

static void grpc_finish(struct client_actor *a, struct client_call *call)
{
    call_begin(a, call);
    http2_finish(call->stream, grpc_code_text(GRPC_OK), (struct view){0});
    connection_touch(call->connection);
}

static void grpc_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    if (error.text == shed_text) {
        http2_reset(call->stream, HTTP2_REFUSED_STREAM);
    } else if (call->output != OUTPUT_NOTHING) {
        char text[GRPC_MESSAGE_MAX];
        size_t size = grpc_message_encode(error.text, text);
        http2_finish(call->stream, grpc_code_text((enum grpc_code)error.code), view_of(text, size));
    } else {
        struct http2_header leader = {.name = RPC_LEADER_FIELD};
        bool named = call_leader_hint(a, error, &leader.value);
        refuse_stream(call->stream, call->content_type, error, named ? &leader : NULL);
    }
    connection_touch(call->connection);
}

/* Asks the engine to report when the output of the stream has drained. The ops may wait for that. So may this file,
 * which then lets the client send more. */
static void arm_drained(struct client_call *call)
{
    size_t mark = 0;
    if (call->drain_wanted) {
        mark = (size_t)call->drain_mark;
    }
    bool opens = call->unread > 0 && !call->paused;
    if (opens && mark < STREAM_QUEUED_BYTES_MAX) {
        mark = STREAM_QUEUED_BYTES_MAX;
    }
    if (call->drain_wanted || opens) {
        http2_want_drained(call->stream, mark);
        connection_touch(call->connection);
    }
}

static void grpc_want_drained(struct client_actor *a, struct client_call *call, uint64_t mark)
{
    UNUSED(a);
    UNUSED(mark); /* the mark is in the call */
    arm_drained(call);
}

const struct call_transport grpc_transport = {
    .begin = grpc_begin,
    .reserve = grpc_reserve,
    .commit = grpc_commit,
    .begin_message = grpc_begin_message,
    .finish = grpc_finish,
    .fail = grpc_fail,
    .want_drained = grpc_want_drained,
    .resume = arm_drained,
    .client_keeps_deadline = true,
};

/* ---- shedding ------------------------------------------------------------------------------------- */

static bool txn_lacks_leader(struct client_actor *a, struct view message)
{
    struct txn_request txn;
    if (rpc_txn_decode(message, a->config.client_txn_ops_max, a->config.request_bytes_max, &txn) != OK) {
        return false;
    }
    bool lacks = !(txn.read_only && txn.serializable) && calls_keys_lack_leader(a, txn.first_key, (struct view){0});
    bytes_free(&txn.body);
    return lacks;
}

/* Whether the request certainly needs a leader that this node does not know. */
static bool lacks_leader(struct client_actor *a, const struct client_call *call, struct view message)
{
    struct query q;
    struct command c;
    size_t size_max = a->config.request_bytes_max;
    switch (call->method->kind) {
    case METHOD_RANGE:
    case METHOD_RANGE_STREAM:
        return rpc_range_decode(message, &q) == OK && !q.serializable && call->max_staleness_us == 0 &&
               calls_keys_lack_leader(a, q.key, q.range_end);
    case METHOD_PUT:
        return rpc_put_decode(message, size_max, &c) == OK && calls_keys_lack_leader(a, c.key, (struct view){0});
    case METHOD_DELETE_RANGE:
        return rpc_delete_range_decode(message, size_max, &c) == OK && calls_keys_lack_leader(a, c.key, c.range_end);
    case METHOD_TXN:
        return txn_lacks_leader(a, message);
    case METHOD_COMPACT:
    case METHOD_WATCH:
    case METHOD_LEASE_GRANT:
    case METHOD_LEASE_REVOKE:
    case METHOD_LEASE_KEEPALIVE:
    case METHOD_LEASE_TIME_TO_LIVE:
    case METHOD_LEASE_LEASES:
    case METHOD_LOCK:
    case METHOD_UNLOCK:
    case METHOD_CAMPAIGN:
        return a->state.leader_id == 0;
    default:
        return call->ops->needs_leader && a->state.leader_id == 0;
    }
}

static bool may_be_shed(const struct client_connection *c, const struct http2_stream *s)
{
    return c->shared->away != NULL && c->is_go_client && !s->responded;
}

static void refuse_shed(struct client_actor *a, struct client_call *call)
{
    call_fail(a, call, (struct rpc_error){GRPC_CANCELED, shed_text});
}

/* A call is deferred as soon as its header arrives, because its message may get stuck in transit. */
static void defer(struct client_actor *a, struct client_call *call)
{
    if (call->life == CALL_OPEN && !call->long_lived && !call->method->client_streams) {
        call->life = CALL_DEFERRED;
        call->paused = true;
        LIST_INSERT_HEAD(&a->deferred, call, of_list);
    }
}

static void stop_deferring(struct client_actor *a, struct client_call *call)
{
    ASSERT(call->life == CALL_DEFERRED && !call->may_have_effect);
    LIST_REMOVE(call, of_list);
    call->life = CALL_OPEN;
    call_resume(a, call);
}

/* Only Watch and LeaseKeepAlive can be shed after an earlier message, and replaying theirs is harmless. */
static RARE void dispatch_or_shed(struct client_actor *a, struct client_call *call, struct view message)
{
    const struct shed_request request = {.stream = call->stream,
                                         .message = message,
                                         .members = &a->state.configuration,
                                         .is_read = call->method->kind == METHOD_RANGE,
                                         .is_deferred = call->life == CALL_DEFERRED,
                                         .lacks_leader = lacks_leader(a, call, message)};
    if (send_away_refuses(call->connection, &request)) {
        refuse_shed(a, call);
        return;
    }
    if (request.is_deferred && send_away_exempts(call->connection, &request)) {
        stop_deferring(a, call);
    }
    call_dispatch(a, call, message);
}

static void dispatch(struct client_actor *a, struct client_call *call, struct view message)
{
    if (may_be_shed(call->connection, call->stream)) {
        dispatch_or_shed(a, call, message);
    } else {
        call_dispatch(a, call, message);
    }
}

void client_grpc_end_deferrals(struct client_actor *a)
{
    if (!a->shared.deferral_has_ended) {
        return;
    }
    a->shared.deferral_has_ended = false;
    struct client_calls due = LIST_HEAD_INITIALIZER(due); /* the oldest first */
    struct client_call *next = NULL;
    for (struct client_call *call = LIST_FIRST(&a->deferred); call != NULL; call = next) {
        next = LIST_NEXT(call, of_list);
        if (!send_away_is_deferring(call->connection)) {
            LIST_REMOVE(call, of_list);
            LIST_INSERT_HEAD(&due, call, of_list);
        }
    }
    for (struct client_call *call; (call = LIST_FIRST(&due)) != NULL;) {
        if (http2_is_going_away(call->connection->http2) && call->reader.size <= SHED_MESSAGE_BYTES_MAX) {
            refuse_shed(a, call);
        } else {
            stop_deferring(a, call);
        }
    }
}

/* ---- requests ------------------------------------------------------------------------------------- */

static void refuse_now(struct client_connection *c, struct http2_stream *s, struct view content_type,
                       struct rpc_error error)
{
    refuse_stream(s, content_type, error, NULL);
    connection_touch(c);
}

/* The answer lists the encodings that the node accepts. */
static void refuse_encoding(struct client_connection *c, struct http2_stream *s, struct view content_type)
{
    char text[HTTP2_FIELD_MAX + 80];
    const struct http2_header taken = {
        .name = "grpc-accept-encoding", .value = view_of_text(GRPC_ENCODINGS_TAKEN), .no_copy = true};
    (void)snprintf(text, sizeof text, "grpc: Decompressor is not installed for grpc-encoding \"%s\"", s->grpc_encoding);
    refuse_stream(s, content_type, (struct rpc_error){GRPC_UNIMPLEMENTED, text}, &taken);
    connection_touch(c);
}

/* Refuse a request whose header is too large. Only its beginning was read. */
static void refuse_header(struct client_connection *c, struct http2_stream *s)
{
    struct view content_type;
    if (grpc_content_type(s->content_type, &content_type)) {
        refuse_now(c, s, content_type, rpc_error_large_header);
        return;
    }
    const struct http2_header headers[] = {{.name = ":status", .value = view_of_text("431"), .no_copy = true}};
    http2_respond(s, headers, ARRAY_COUNT(headers), true);
    connection_touch(c);
}

/* Parse milliseconds of up to eleven digits (three years). */
static bool parse_staleness(const char *text, uint64_t *out_us)
{
    uint64_t ms = 0;
    size_t size = strlen(text);
    for (size_t i = 0; i < size; i++) {
        if (text[i] < '0' || text[i] > '9') {
            return false;
        }
        ms = ms * 10 + (uint64_t)(text[i] - '0');
    }
    *out_us = ms * 1000;
    return size > 0 && size <= 11;
}

/* A client may send any text. A text that cannot be a version is counted as unknown. */
static void count_version(struct client_actor *a, const struct method *method, const char *version)
{
    bool streams = method->client_streams || method->server_streams;
    bool known = version[0] != 0;
    for (const char *at = version; *at != 0; at++) {
        known = known && ((*at >= '0' && *at <= '9') || (*at >= 'a' && *at <= 'z') || (*at >= 'A' && *at <= 'Z') ||
                          *at == '.' || *at == '-');
    }
    node_metrics_count_version(a->metrics.versions, known ? version : "unknown", streams ? 0 : 1, streams ? 1 : 0);
}

static void on_request(void *context, struct http2_stream *s)
{
    struct client_connection *c = context;
    struct client_actor *a = client_actor_of(c);
    struct view content_type;
    struct call_request request = {.transport = &grpc_transport, .timeout_us = UINT64_MAX};

    if (s->too_large) {
        refuse_header(c, s);
        return;
    }
    if (!grpc_content_type(s->content_type, &content_type)) {
        web_http2_request(c, s);
        return;
    }
    if (s->fields->count > 0 && !web_http2_origin_allowed(c, s)) {
        refuse_now(c, s, content_type,
                   (struct rpc_error){GRPC_PERMISSION_DENIED, "holdfast: requests from this web page are not allowed"});
        return;
    }
    if (s->grpc_timeout[0] != 0 && grpc_timeout_parse(s->grpc_timeout, &request.timeout_us) != OK) {
        http2_reset(s, HTTP2_PROTOCOL_ERROR);
        connection_touch(c);
        return;
    }
    if (s->max_staleness_ms[0] != 0 && !parse_staleness(s->max_staleness_ms, &request.max_staleness_us)) {
        refuse_now(
            c, s, content_type,
            (struct rpc_error){GRPC_INVALID_ARGUMENT, "holdfast: max-staleness-ms is not a number of milliseconds"});
        return;
    }
    bool known_service = false;
    request.method = s->cut ? NULL : method_find(view_of(s->path, s->path_size), &known_service);
    if (request.method == NULL) {
        char text[HTTP2_PATH_MAX + 64];
        grpc_unknown_text(s->path, known_service, text, sizeof text);
        refuse_now(c, s, content_type, (struct rpc_error){GRPC_UNIMPLEMENTED, text});
        return;
    }
    enum grpc_encoding encoding = grpc_encoding_of(s->grpc_encoding);
    if (encoding == GRPC_ENCODING_UNKNOWN) {
        refuse_encoding(c, s, content_type);
        return;
    }
    if (s->client_api_version[0] != 0 && http2_greeting(c->http2) == HTTP2_GREETING_EMPTY) {
        c->is_go_client = true;
    }
    /* Admission would reject such a request before its message arrives. */
    if (may_be_shed(c, s) && s->has_leader && a->state.leader_id == 0 &&
        send_away_refuses(c, &(struct shed_request){.stream = s, .lacks_leader = true})) {
        http2_reset(s, HTTP2_REFUSED_STREAM);
        return;
    }
    request.ops = ops_of_method(request.method->kind);
    request.has_leader = s->has_leader;
    request.background = s->background;
    request.fields = s->fields;
    struct rpc_error error;
    struct client_call *call = call_admit(a, c, &request, &error);
    if (call == NULL) {
        refuse_now(c, s, content_type, error);
        return;
    }
    count_version(a, call->method, s->client_api_version);
    call->stream = s;
    call->reader.takes_compressed = encoding != GRPC_ENCODING_IDENTITY;
    call->content_type = content_type;
    s->owner = call;
    if (may_be_shed(c, s) && send_away_is_deferring(c)) {
        defer(a, call);
    }
}

/* Fail the call because of a message's prefix, with the errors of the gRPC framework. */
static void refuse_message(struct client_actor *a, struct client_call *call, enum grpc_read problem)
{
    char text[128];
    struct rpc_error error = {.code = GRPC_INTERNAL, .text = text};
    if (problem == GRPC_READ_COMPRESSED) {
        error.text = "grpc: compressed flag set with identity or empty encoding";
    } else if (problem == GRPC_READ_FORMAT) {
        (void)snprintf(text, sizeof text, "grpc: received unexpected payload format %u",
                       (unsigned)call->reader.prefix[0]);
    } else {
        error.code = GRPC_RESOURCE_EXHAUSTED;
        (void)snprintf(text, sizeof text, "grpc: received message larger than max (%u vs. %zu)",
                       (unsigned)call->reader.size, a->message_max);
    }
    call_fail(a, call, error);
}

struct inflating {
    struct client_actor *actor;
    struct client_call *call;
};

static bool charge_inflated(void *context, size_t bytes)
{
    const struct inflating *inflating = context;
    return call_charge(inflating->actor, inflating->call, bytes);
}

static size_t inflated_size_max(const struct client_actor *a, const struct client_call *call, size_t compressed_size)
{
    if (call_is_stranger(call)) {
        return STRANGER_INFLATED_BYTES_MAX;
    }
    if (call->method->client_streams) {
        return MIN(STRANGER_INFLATED_BYTES_MAX + STREAM_INFLATION_MAX * compressed_size, a->message_max);
    }
    return a->message_max;
}

/* The message is charged twice: with its compressed size, and with its decompressed size. */
static void dispatch_compressed(struct client_actor *a, struct client_call *call, struct view compressed)
{
    struct buffer message = {0};
    struct inflating inflating = {.actor = a, .call = call};
    size_t size_max = inflated_size_max(a, call, compressed.size);
    enum err error = grpc_inflate(grpc_encoding_of(call->stream->grpc_encoding), compressed, size_max, charge_inflated,
                                  &inflating, &message);
    if (error == ERR_TOO_LARGE) {
        char text[96];
        (void)snprintf(text, sizeof text, "grpc: received message after decompression larger than max %zu", size_max);
        call_fail(a, call, (struct rpc_error){GRPC_RESOURCE_EXHAUSTED, text});
    } else if (error == ERR_OVERLOAD) {
        call_fail_with(a, call, error);
    } else if (error != OK) {
        call_fail(a, call,
                  (struct rpc_error){GRPC_INTERNAL, "grpc: failed to decompress the received message: it is damaged"});
    } else {
        size_t charged = message.size;
        dispatch(a, call, view_of(message.data, message.size));
        if (call->method->client_streams) {
            call_refund(a, call, charged);
        }
    }
    buffer_free(&message);
}

static void take_data(struct client_actor *a, struct client_call *call, struct view data)
{
    struct http2_stream *s = call->stream;
    size_t size = data.size;
    while (!call_has_ended(call) && call->input != INPUT_DISPATCHED) {
        struct view message;
        enum grpc_read got = grpc_reader_next(&call->reader, &data, &message);
        if (got == GRPC_READ_MORE) {
            break;
        }
        if (got == GRPC_READ_MESSAGE) {
            size_t charged = call->reader.size;
            if (grpc_reader_is_compressed(&call->reader)) {
                dispatch_compressed(a, call, message);
            } else {
                dispatch(a, call, message);
            }
            if (call->method->client_streams) {
                call_refund(a, call, charged); /* the next message is charged separately */
            } else {
                grpc_reader_free(&call->reader); /* the step has its own copy, and may wait long */
            }
        } else if (got == GRPC_READ_SIZE && call->reader.size <= a->message_max) {
            if (call_charge(a, call, call->reader.size)) {
                grpc_reader_admit(&call->reader);
            } else {
                call_fail_with(a, call, ERR_OVERLOAD);
            }
        } else {
            refuse_message(a, call, got);
        }
    }
    if (call->long_lived && !call_has_ended(call)) {
        call_partial(a, call, !call->paused && !grpc_reader_is_empty(&call->reader));
    }
    if (call->long_lived && !call_has_ended(call) && (call->paused || s->queued_bytes > STREAM_QUEUED_BYTES_MAX)) {
        call->unread += size;
        arm_drained(call);
    } else {
        http2_consume(s, size);
    }
}

static void take_end(struct client_actor *a, struct client_call *call)
{
    if (call_has_ended(call)) {
        return;
    }
    if (!grpc_reader_is_empty(&call->reader)) {
        call_fail(a, call, rpc_error_cut_message);
    } else if (call->method->client_streams) {
        call_half_close(a, call);
    } else if (call->input != INPUT_DISPATCHED) {
        call_fail(a, call, rpc_error_no_message);
    }
}

/* A few compressed bytes can cost much time and memory. So they wait in call->unchecked until their user is proven. */
static void check_user(struct client_actor *a, struct client_call *call)
{
    if (!access_require(a, call, &(struct need){.kind = NEED_USER}, check_user)) {
        return;
    }
    struct buffer waiting = call->unchecked;
    call->unchecked = (struct buffer){0};
    call_refund(a, call, waiting.size);
    take_data(a, call, view_of(waiting.data, waiting.size));
    buffer_free(&waiting);
    if (call->stream->ended) {
        take_end(a, call);
    }
    connection_touch(call->connection);
}

static void on_data(void *context, struct http2_stream *s, struct view data)
{
    struct client_connection *c = context;
    struct client_actor *a = client_actor_of(c);
    struct client_call *call = s->owner;
    bool first = call->unchecked.size == 0;
    if (call->transport != &grpc_transport) {
        web_http2_data(c, s, data);
    } else if (call_has_ended(call) || call->trusted || !call_is_stranger(call) || !call->reader.takes_compressed) {
        take_data(a, call, data);
    } else if (!call_charge(a, call, data.size)) {
        call_fail_with(a, call, ERR_OVERLOAD);
    } else {
        buffer_append(&call->unchecked, data.data, data.size);
        if (first && data.size > 0) {
            check_user(a, call);
        }
    }
}

static void on_ended(void *context, struct http2_stream *s)
{
    struct client_connection *c = context;
    struct client_call *call = s->owner;
    if (call->transport != &grpc_transport) {
        web_http2_ended(c, s);
    } else if (call->unchecked.size == 0) {
        take_end(client_actor_of(c), call);
    }
}

static void on_drained(void *context, struct http2_stream *s)
{
    struct client_connection *c = context;
    struct client_call *call = s->owner;
    if (call->unread > 0 && !call->paused && s->queued_bytes <= STREAM_QUEUED_BYTES_MAX) {
        http2_consume(s, call->unread);
        call->unread = 0;
    }
    if (call->drain_wanted && s->queued_bytes <= call->drain_mark) {
        call_drained(client_actor_of(c), call);
    }
    arm_drained(call);
}

static void on_closed(void *context, struct http2_stream *s)
{
    struct client_connection *c = context;
    struct client_call *call = s->owner;
    s->owner = NULL;
    call_close(client_actor_of(c), call);
}

const struct http2_callbacks client_http2_callbacks = {
    .request = on_request, .data = on_data, .ended = on_ended, .drained = on_drained, .closed = on_closed};
