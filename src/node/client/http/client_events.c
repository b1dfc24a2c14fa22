/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_events.c: changes over plain HTTP, as they happen. GET /watch/KEY returns a stream of server-sent events
 * (EventSource in a browser). GET /kv/KEY?wait returns one answer as soon as something has changed.
 *
 * In: HTTP requests, and ops->watch. Out: one watch per call (client_watch.h), and events as text.
 *
 * The `id:` of an event is a revision. It is sent only with the last event of that revision. A client that reconnects
 * with Last-Event-ID then misses no event: if the connection broke in the middle of a revision, all events of that
 * revision are sent again. The first `id:` is sent at the start, before any event, so a client that loses its
 * connection before the first change misses nothing either.
 *
 * Invariants
 *  1. The watch actor's credit limits what is queued for a client that does not read: each response is acknowledged
 *     when its bytes have been sent (call_watch_sent).
 */
#include "node/client/access/access.h"
#include "node/client/rpc/client_watch.h"
#include "client_web.h"

#include "api/rpc/rpc_watch.h"
#include "api/web/web_rest.h"
#include "api/web/web_routes.h"

#include <stdio.h>

#define NUMBER_MAX       24
#define TEXT_PIECE_BYTES ((size_t)64 << 10) /* the events of a large revision are written in pieces of this size */

struct events_carrier {
    struct web_carrier base;
    struct rest_request request;
    struct call_watches watches;
    int64_t start_revision;
    bool begun;
    struct buffer text;
};

static struct events_carrier *carrier_of(const struct client_call *call)
{
    return call->carrier;
}

static void events_release(struct client_call *call)
{
    struct events_carrier *carrier = call->carrier;
    rest_request_free(&carrier->request);
    buffer_free(&carrier->text);
    mem_free(carrier);
    call->carrier = NULL;
}

static struct need need_of(struct client_call *call)
{
    const struct rest_request *r = &carrier_of(call)->request;
    return (struct need){.kind = NEED_KEYS,
                         .key = view_of(r->key.data, r->key.size),
                         .range_end = view_of(r->range_end.data, r->range_end.size)};
}

static void events_watch(struct client_actor *a, struct client_call *call)
{
    struct events_carrier *carrier = carrier_of(call);
    const struct need need = need_of(call);
    const struct watch_call watch = {.kind = WATCH_CALL_CREATE,
                                     .key = need.key,
                                     .range_end = need.range_end,
                                     .start_revision = carrier->start_revision};
    if (access_require(a, call, &need, events_watch)) {
        call_watch(a, call, &carrier->watches, &watch);
    }
}

static void events_rights_changed(struct client_actor *a, struct client_call *call)
{
    const struct need need = need_of(call);
    if (carrier_of(call)->watches.stream != 0) {
        access_require_still(a, call, &need);
    }
}

static void events_closed(struct client_actor *a, struct client_call *call)
{
    if (call->carrier != NULL) { /* NULL: the request was not admitted */
        call_watch_close(a, &carrier_of(call)->watches);
    }
}

static void events_drained(struct client_actor *a, struct client_call *call)
{
    call_watch_drained(a, call, &carrier_of(call)->watches);
}

static void answer_text(struct client_actor *a, struct client_call *call, int status, const char *text)
{
    char line[REST_PROBLEM_MAX];
    (void)snprintf(line, sizeof line, "%s\n", text);
    struct web_answer answer = web_text(status, line);
    web_answer_call(a, call, &answer);
}

/* Ends the call with an error for which HTTP has a more exact status than the mapping of gRPC's codes. */
static void answer_error(struct client_actor *a, struct client_call *call, int status, struct rpc_error error)
{
    call_end_failed(a, call, error);
    answer_text(a, call, status, error.text);
}

/* ---- server-sent events ----------------------------------------------------------------------------- */

static void write_id(struct buffer *out, int64_t revision)
{
    json_write_raw(out, "id: ");
    json_write_i64(out, revision);
    json_write_raw(out, "\n");
}

/* Send the text that was written since the last call. Returns its size. */
static size_t send_text(struct client_call *call)
{
    struct events_carrier *carrier = carrier_of(call);
    size_t size = carrier->text.size;
    web_write(call, view_of(carrier->text.data, size));
    carrier->text.size = 0;
    return size;
}

/* Returns the size of the text. */
static size_t send_events(struct client_call *call, const struct watch_batch *batch,
                          const struct watch_response *response)
{
    struct buffer *out = &carrier_of(call)->text;
    size_t sent = 0;
    const uint32_t *refs = batch->refs + response->ref_first;
    for (size_t i = 0; i < response->ref_count; i++) {
        const struct event *event = &batch->events.items[refs[i]];
        struct key_value pair = event_pair(&batch->events, refs[i]);
        bool last = i + 1 == response->ref_count ||
                    change_revision(batch->events.items[refs[i + 1]].change) != change_revision(event->change);
        json_write_raw(out, event->deleted ? "event: delete\n" : "event: put\n");
        if (last) {
            write_id(out, change_revision(event->change));
        }
        json_write_raw(out, "data: ");
        rest_write_event(&pair, event->deleted, out);
        json_write_raw(out, "\n\n");
        if (out->size >= TEXT_PIECE_BYTES || i + 1 == response->ref_count) {
            sent += send_text(call);
        }
    }
    return sent;
}

static void stream_open(struct client_call *call)
{
    struct events_carrier *carrier = carrier_of(call);
    struct web_answer answer = {.status = 200, .content_type = "text/event-stream"};
    web_add_header(&answer, "cache-control", view_of_text("no-store"));
    carrier->begun = true;
    web_begin(call, &answer);
    json_write_raw(&carrier->text, "retry: 1000\n");
}

static void stream_begin(struct client_actor *a, struct client_call *call, const struct watch_response *response)
{
    struct events_carrier *carrier = carrier_of(call);
    stream_open(call);
    if (carrier->request.revision > 0) {
        write_id(&carrier->text, carrier->request.revision - 1);
    } else if (response->revision > 0) {
        write_id(&carrier->text, response->revision);
    }
    json_write_raw(&carrier->text, "\n");
    (void)send_text(call);
    call_keep_alive(a, call);
}

/* The server has ended the watch: tell the client why, and end the stream. */
static void stream_canceled(struct client_actor *a, struct client_call *call, const struct watch_response *response)
{
    struct events_carrier *carrier = carrier_of(call);
    if (response->compact_revision > 0) {
        /* the browser reconnects and continues after the gap, which this event reports */
        json_write_raw(&carrier->text, "event: compacted\n");
        write_id(&carrier->text, response->compact_revision - 1);
        json_write_raw(&carrier->text, "data: {\"compact_revision\":");
        json_write_i64(&carrier->text, response->compact_revision);
    } else {
        json_write_raw(&carrier->text, "event: canceled\ndata: {\"reason\":");
        json_write_string(&carrier->text, view_of_text(response->cancel_reason != NULL ? response->cancel_reason : ""));
    }
    json_write_raw(&carrier->text, "}\n\n");
    (void)send_text(call);
    call_finish(a, call);
}

static void stream_watch(struct client_actor *a, struct client_call *call, const struct client_watch *m,
                         const struct watch_response *response)
{
    struct events_carrier *carrier = carrier_of(call);
    if (!call_watch_taken(&carrier->watches, response)) {
        return;
    }
    switch (response->kind) {
    case WATCH_RESPONSE_CREATED:
        stream_begin(a, call, response);
        break;
    case WATCH_RESPONSE_EVENTS:
        call_watch_sent(a, call, &carrier->watches, response, send_events(call, m->batch, response));
        call_keep_alive(a, call);
        break;
    case WATCH_RESPONSE_REFUSED:
        answer_error(a, call, 503, (struct rpc_error){GRPC_UNAVAILABLE, response->cancel_reason});
        break;
    case WATCH_RESPONSE_CANCELED:
        stream_canceled(a, call, response);
        break;
    case WATCH_RESPONSE_PROGRESS:
    case WATCH_RESPONSE_TAKEN:
        call_watch_done(a, &carrier->watches, response);
        break;
    }
}

static void stream_keepalive(struct client_call *call)
{
    ASSERT(carrier_of(call)->begun);
    web_write(call, view_of_text(": still here\n\n"));
}

static void stream_finish(struct client_actor *a, struct client_call *call)
{
    web_finish(a, call);
}

static void stream_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    struct events_carrier *carrier = carrier_of(call);
    if (!carrier->begun && call->stalled_checks > 0 && error.code == GRPC_UNAVAILABLE) {
        stream_open(call); /* EventSource reconnects when a stream ends, but gives up after a 503 */
    } else if (!carrier->begun) {
        answer_text(a, call, web_status_of_error(error), error.text);
        return;
    }
    json_write_raw(&carrier->text, "event: error\ndata: {\"reason\":");
    json_write_string(&carrier->text, view_of_text(error.text));
    json_write_raw(&carrier->text, "}\n\n");
    (void)send_text(call);
    web_finish(a, call);
}

static const struct call_ops stream_ops = {
    .long_lived = true,
    .follows_cluster = true,
    .closed = events_closed,
    .rights_changed = events_rights_changed,
    .watch = stream_watch,
    .drained = events_drained,
};
static const struct call_transport stream_transport = {
    .finish = stream_finish,
    .fail = stream_fail,
    .want_drained = web_want_drained,
    .keepalive = stream_keepalive,
    .release = events_release,
};

/* ---- ?wait ------------------------------------------------------------------------------------------ */

/* Answer with the newest state of a single key. */
static void answer_newest(struct client_actor *a, struct client_call *call, const struct watch_batch *batch,
                          const struct watch_response *response)
{
    const struct events_carrier *carrier = carrier_of(call);
    uint32_t ref = batch->refs[response->ref_first + response->ref_count - 1];
    struct key_value pair = event_pair(&batch->events, ref);
    if (!call_charge_answer(a, call, pair.value.size)) {
        call_fail_with(a, call, ERR_OVERLOAD);
        return;
    }
    char revision[NUMBER_MAX];
    char tag[NUMBER_MAX];
    struct web_answer answer = {.status = 200, .content_type = carrier->request.content_type, .body = pair.value};
    if (batch->events.items[ref].deleted) {
        answer = web_text(404, "key not found\n");
    } else {
        (void)snprintf(tag, sizeof tag, "\"%" PRId64 "\"", pair.mod_revision);
        web_add_header(&answer, "etag", view_of_text(tag));
        web_add_header(&answer, "content-security-policy", view_of_text(WEB_SANDBOX));
    }
    (void)snprintf(revision, sizeof revision, "%" PRId64, pair.mod_revision);
    web_add_header(&answer, "x-holdfast-revision", view_of_text(revision));
    call_end(a, call);
    web_answer_call(a, call, &answer);
}

/* Answer with all changes under a prefix. */
static void answer_changes(struct client_actor *a, struct client_call *call, const struct watch_batch *batch,
                           const struct watch_response *response)
{
    const uint32_t *refs = batch->refs + response->ref_first;
    struct buffer text = {0};
    char revision[NUMBER_MAX];
    int64_t newest = 0;
    json_write_raw(&text, "[");
    for (size_t i = 0; i < response->ref_count; i++) {
        struct key_value pair = event_pair(&batch->events, refs[i]);
        newest = change_revision(batch->events.items[refs[i]].change);
        json_write_raw(&text, i > 0 ? ",\n" : "\n");
        rest_write_event(&pair, batch->events.items[refs[i]].deleted, &text);
    }
    json_write_raw(&text, "\n]\n");
    if (!call_charge_answer(a, call, text.size)) {
        buffer_free(&text);
        call_fail_with(a, call, ERR_OVERLOAD);
        return;
    }
    struct web_answer answer = {.status = 200, .content_type = WEB_JSON, .body = view_of(text.data, text.size)};
    (void)snprintf(revision, sizeof revision, "%" PRId64, newest);
    web_add_header(&answer, "x-holdfast-revision", view_of_text(revision));
    call_end(a, call);
    web_answer_call(a, call, &answer);
    buffer_free(&text);
}

static void wait_watch(struct client_actor *a, struct client_call *call, const struct client_watch *m,
                       const struct watch_response *response)
{
    struct events_carrier *carrier = carrier_of(call);
    if (!call_watch_taken(&carrier->watches, response)) {
        return;
    }
    switch (response->kind) {
    case WATCH_RESPONSE_EVENTS:
        if (carrier->request.prefix) {
            answer_changes(a, call, m->batch, response);
        } else {
            answer_newest(a, call, m->batch, response);
        }
        break;
    case WATCH_RESPONSE_REFUSED:
    case WATCH_RESPONSE_CANCELED:
        if (response->compact_revision > 0) {
            answer_error(a, call, 410, rpc_error_of(ERR_COMPACTED));
        } else {
            const char *reason = response->cancel_reason != NULL ? response->cancel_reason : "";
            answer_error(a, call, 503, (struct rpc_error){GRPC_UNAVAILABLE, reason});
        }
        break;
    case WATCH_RESPONSE_CREATED:
    case WATCH_RESPONSE_PROGRESS:
    case WATCH_RESPONSE_TAKEN:
        call_watch_done(a, &carrier->watches, response);
        break;
    }
}

static void wait_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    answer_text(a, call, web_status_of_error(error), error.text);
}

static const struct call_ops wait_ops = {.long_lived = true,
                                         .follows_cluster = true,
                                         .closed = events_closed,
                                         .rights_changed = events_rights_changed,
                                         .watch = wait_watch,
                                         .drained = events_drained};
static const struct call_transport wait_transport = {
    .fail = wait_fail,
    .want_drained = web_want_drained,
    .release = events_release,
};

/* ---- requests ---------------------------------------------------------------------------------------- */

static void refuse(const struct web_request *request, int status, const char *text)
{
    char line[REST_PROBLEM_MAX + 8];
    (void)snprintf(line, sizeof line, "%s\n", text);
    struct web_answer answer = web_text(status, line);
    if (status == 405) {
        web_add_header(&answer, "allow", view_of_text("GET"));
    }
    web_answer_request(request, &answer);
}

/* Admits the request as a call, and begins its watch. Takes over *parsed. */
static void start(struct client_actor *a, const struct web_request *request, struct rest_request *parsed,
                  const struct call_request *what, int64_t start_revision)
{
    struct events_carrier *carrier = mem_zalloc(sizeof *carrier);
    struct rpc_error error;
    carrier->request = *parsed;
    struct client_call *call = web_admit(a, request, what, &carrier->base, &error);
    if (call == NULL) {
        rest_request_free(&carrier->request);
        mem_free(carrier);
        refuse(request, web_status_of_error(error), error.text);
        return;
    }
    carrier->start_revision = start_revision;
    events_watch(a, call);
}

void events_wait(struct client_actor *a, const struct web_request *request, struct rest_request *parsed)
{
    const struct call_request what = {.transport = &wait_transport,
                                      .ops = &wait_ops,
                                      .timeout_us = UINT64_MAX,
                                      .counted_as = method_of_kind(METHOD_WATCH)};
    int64_t from = parsed->wait_revision >= 0 ? MIN(parsed->wait_revision, INT64_MAX - 1) + 1 : 0;
    start(a, request, parsed, &what, from);
}

bool handle_events_request(struct client_actor *a, const struct web_request *request)
{
    const struct call_request what = {.transport = &stream_transport,
                                      .ops = &stream_ops,
                                      .timeout_us = UINT64_MAX,
                                      .counted_as = method_of_kind(METHOD_WATCH)};
    struct view key = request->target.path;
    char problem[REST_PROBLEM_MAX];
    struct rest_request parsed;
    if (!web_path_take(&key, "/watch/")) {
        return false;
    }
    int status = rest_parse_watch(request->method, key, request->target.query,
                                  http_fields_get(request->fields, "last-event-id"), &parsed, problem);
    if (status != 0) {
        call_count_rejected(a, what.counted_as, GRPC_INVALID_ARGUMENT);
        refuse(request, status, problem);
    } else {
        start(a, request, &parsed, &what, parsed.revision);
    }
    return true;
}
