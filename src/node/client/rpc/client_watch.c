/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_watch.c: the streams of the Watch service, and the acknowledgements that keep slow clients from filling
 * memory.
 *
 * In: WatchRequests of clients, CLIENT_WATCH from the watch actor. Out: WATCH_CREATE, WATCH_CANCEL, WATCH_PROGRESS,
 * WATCH_STREAM_CLOSED, WATCH_ACK; WatchResponses.
 *
 * A batch from the watch actor has each event once. An event is encoded here when it is first needed, and copied into
 * the frame of every stream that gets it. So 10,000 watchers of one key cost 10,000 copies but only one encoding. Only
 * the events of a very large batch are encoded for each stream, because their copies would take too much memory.
 *
 * The watch actor charges each stream for what it was sent, until this file acknowledges it:
 *  1. When WATCH_ACK_BYTES are not acknowledged, the length of the stream's output queue is remembered.
 *  2. When that much has drained, the sum is acknowledged.
 * So a client that reads costs one acknowledgement per few KiB, and a client that does not read gets no more than its
 * credit.
 */
#include "client_watch.h"

#include "node/client/access/access.h"
#include "client_methods.h"

#include "api/rpc/rpc_auth.h"
#include "api/rpc/rpc_watch.h"
#include "auth/watched.h"

#include <string.h>

#define FRAMES_BYTES        64        /* the most bytes that framing adds to one response */
#define ENCODED_BYTES_KEPT  (4 << 20) /* memory for encoded events that is kept while unused */
#define MOVING_WATCHERS_MAX 100       /* of a stream that a full node sends to another one */

/* Where the encoding of an event of the current batch is. */
struct encoded {
    size_t at, size; /* size 0: not encoded yet */
};

struct client_watches {
    struct buffer bytes;
    struct encoded *plain, *with_previous; /* for each event of the batch */
    size_t plain_capacity, with_previous_capacity;
    const struct watch_batch *batch;
    bool is_large; /* `bytes` has only the event that was encoded last */
    struct watch_acked *acks;
    size_t ack_count, ack_capacity;
};

static struct client_watches *watches_of(struct client_actor *a)
{
    if (a->watches == NULL) {
        a->watches = mem_zalloc(sizeof(*a->watches));
    }
    return a->watches;
}

/* ---- requests ------------------------------------------------------------------------------------- */

static void send_request(struct client_actor *a, uint64_t stream, enum watch_kind kind, int64_t watch_id)
{
    struct watch_request *m = MSG_NEW(struct watch_request, kind, NULL);
    m->group = GROUP_DEFAULT;
    m->stream = stream;
    m->watch_id = watch_id;
    ACTOR_SEND(a->watch, m);
}

static void send_create(struct client_actor *a, const struct client_call *call, const struct call_watches *w,
                        const struct watch_call *request)
{
    struct watch_create *m = MSG_NEW(struct watch_create, WATCH_CREATE, release_watch_create);
    m->group = GROUP_DEFAULT;
    m->stream = w->stream;
    /* Earlier requests without an answer may add watchers, too. */
    m->held = call->party != NULL ? call->party->watchers + w->requests - 1 : 0;
    m->lacks_memory = m->held > SPARE_WATCHERS_ALWAYS_ALLOWED &&
                      !spare_memory_take(&a->shared.spare, m->held * SPARE_WATCHER_BYTES,
                                         SPARE_WATCHER_BYTES + request->key.size + request->range_end.size);
    m->watch_id = request->watch_id;
    m->key = bytes_copy(request->key);
    m->range_end = bytes_copy(request->range_end);
    m->start_revision = request->start_revision;
    m->options = request->options;
    ACTOR_SEND(a->watch, m);
}

void call_watch(struct client_actor *a, struct client_call *call, struct call_watches *w,
                const struct watch_call *request)
{
    w->requests++;
    w->stream = call_stream_number(a, call);
    switch (request->kind) {
    case WATCH_CALL_CREATE:
        call_follow_keys(call, request->key, request->range_end);
        send_create(a, call, w, request);
        break;
    case WATCH_CALL_CANCEL:
        send_request(a, w->stream, WATCH_CANCEL, request->watch_id);
        break;
    case WATCH_CALL_PROGRESS:
        send_request(a, w->stream, WATCH_PROGRESS, 0);
        break;
    case WATCH_CALL_NONE:
        ASSERT(request->kind != WATCH_CALL_NONE);
        break;
    }
}

void call_watch_close(struct client_actor *a, struct call_watches *w)
{
    if (w->stream != 0) {
        send_request(a, w->stream, WATCH_STREAM_CLOSED, 0);
    }
    *w = (struct call_watches){0};
}

/* ---- acknowledging -------------------------------------------------------------------------------- */

bool call_watch_taken(struct call_watches *w, const struct watch_response *response)
{
    switch (response->kind) {
    case WATCH_RESPONSE_CREATED:
    case WATCH_RESPONSE_REFUSED:
        ASSERT(w->requests > 0);
        w->requests--;
        return true;
    case WATCH_RESPONSE_TAKEN:
        ASSERT(w->requests > 0);
        w->requests--;
        return false;
    case WATCH_RESPONSE_EVENTS:
    case WATCH_RESPONSE_PROGRESS:
    case WATCH_RESPONSE_CANCELED:
        break;
    }
    return true;
}

static void ack_add(struct client_actor *a, uint64_t stream, uint64_t cost)
{
    struct client_watches *all = watches_of(a);
    ARRAY_RESERVE(all->acks, all->ack_capacity, all->ack_count + 1);
    all->acks[all->ack_count++] = (struct watch_acked){.stream = stream, .cost = cost};
}

void call_watch_done(struct client_actor *a, struct call_watches *w, const struct watch_response *response)
{
    w->unacked += response->cost;
    if (w->unacked >= WATCH_ACK_BYTES) {
        ack_add(a, w->stream, w->unacked);
        w->unacked = 0;
    }
}

static void acking_begin(struct client_actor *a, struct client_call *call, struct call_watches *w)
{
    w->acking = w->unacked;
    w->unacked = 0;
    w->since = 0;
    call_want_drained(a, call, 0);
}

void call_watch_sent(struct client_actor *a, struct client_call *call, struct call_watches *w,
                     const struct watch_response *response, size_t bytes)
{
    if (call_queued_bytes(call) <= bytes + FRAMES_BYTES) { /* the queue has only this response */
        call->events_unsent = 0;
    }
    call->events_unsent += response->ref_count;
    w->unacked += response->cost;
    if (w->acking > 0) {
        w->since += bytes;
        call_want_drained(a, call, w->since);
    } else if (w->unacked >= WATCH_ACK_BYTES) {
        acking_begin(a, call, w);
    }
}

void call_watch_drained(struct client_actor *a, struct client_call *call, struct call_watches *w)
{
    if (w->acking == 0) {
        return;
    }
    ack_add(a, w->stream, w->acking);
    w->acking = 0;
    if (w->unacked >= WATCH_ACK_BYTES) {
        acking_begin(a, call, w);
    }
}

void watches_flush(struct client_actor *a)
{
    struct client_watches *all = a->watches;
    if (all == NULL || all->ack_count == 0) {
        return;
    }
    size_t size = all->ack_count * sizeof(all->acks[0]);
    struct watch_ack *m = msg_new(sizeof(*m) + size, WATCH_ACK, NULL);
    m->group = GROUP_DEFAULT;
    m->count = all->ack_count;
    memcpy(m->items, all->acks, size);
    all->ack_count = 0;
    ACTOR_SEND(a->watch, m);
}

/* ---- responses ------------------------------------------------------------------------------------ */

static void count_response(struct client_actor *a, struct client_call *call, const struct watch_batch *batch,
                           const struct watch_response *response)
{
    if (call->party == NULL) {
        return;
    }
    if (response->ref_count > 0) {
        call_tally_events(a, call, batch, response);
    } else if (response->kind == WATCH_RESPONSE_CREATED) {
        call_set_watchers(call, call->watchers + 1);
    } else if (response->kind == WATCH_RESPONSE_CANCELED && call->watchers > 0) {
        call_set_watchers(call, call->watchers - 1);
    }
}

/* Each stream may get one response beyond its credit, so one large value could take its size for every watcher. */
static bool has_memory(const struct client_actor *a, const struct client_call *call,
                       const struct watch_response *response)
{
    if (call->party == NULL || call_queued_bytes(call) + response->cost <= ANSWER_BYTES_UNCHARGED) {
        return true;
    }
    uint64_t held = call->party->calls[true] * response->cost;
    return held <= a->message_max || spare_memory_take(&a->shared.spare, held, response->cost);
}

void watches_take(struct client_actor *a, const struct client_watch *m)
{
    const struct watch_batch *batch = m->batch;
    struct client_watches *all = watches_of(a);
    all->batch = NULL;
    all->bytes.size = 0;
    for (size_t i = 0; i < batch->response_count; i++) {
        const struct watch_response *response = &batch->responses[i];
        struct client_call *call = call_of_stream_number(a, response->stream);
        if (call == NULL) {
            continue; /* its client has disconnected */
        }
        if (!has_memory(a, call, response)) { /* after this status, clients resume from their last revision */
            call_fail(a, call, (struct rpc_error){GRPC_UNAVAILABLE, "holdfast: this node is low on memory"});
            continue;
        }
        count_response(a, call, batch, response);
        call->ops->watch(a, call, m, response);
    }
    all->batch = NULL;
    if (all->bytes.capacity > ENCODED_BYTES_KEPT) {
        buffer_free(&all->bytes);
    }
}

void watches_free(struct client_actor *a)
{
    struct client_watches *all = a->watches;
    if (all != NULL) {
        buffer_free(&all->bytes);
        mem_free(all->plain);
        mem_free(all->with_previous);
        mem_free(all->acks);
        mem_free(all);
        a->watches = NULL;
    }
}

static void encoding_begin(struct client_watches *all, const struct watch_batch *batch)
{
    if (all->batch == batch) {
        return;
    }
    all->batch = batch;
    all->is_large = batch->events.bytes.size + batch->previous.bytes.size + batch->events.count * WATCH_EVENT_COST >
                    ENCODED_BYTES_KEPT;
    if (all->is_large) {
        return;
    }
    ARRAY_RESERVE(all->plain, all->plain_capacity, batch->events.count);
    ARRAY_RESERVE(all->with_previous, all->with_previous_capacity, batch->events.count);
    if (batch->events.count > 0) {
        memset(all->plain, 0, batch->events.count * sizeof(all->plain[0]));
        memset(all->with_previous, 0, batch->events.count * sizeof(all->with_previous[0]));
    }
}

/* The encoding of an event of the current batch. Use it before the next call. */
static struct encoded encode(struct client_watches *all, uint32_t index, bool prev_kv)
{
    const struct watch_batch *batch = all->batch;
    uint32_t previous_index = prev_kv ? batch->previous_of[index] : WATCH_PREVIOUS_NONE;
    bool has_previous = previous_index < batch->previous.count;
    struct encoded once = {0};
    struct encoded *known = &once;
    if (all->is_large) {
        all->bytes.size = 0;
    } else {
        known = has_previous ? &all->with_previous[index] : &all->plain[index];
    }
    if (known->size == 0) {
        struct key_value pair = event_pair(&batch->events, index);
        struct key_value previous = {0};
        if (has_previous) {
            previous = event_pair(&batch->previous, previous_index);
        }
        bool deleted = batch->events.items[index].deleted;
        const struct key_value *before = has_previous ? &previous : NULL;
        known->size = rpc_watch_event_size(&pair, deleted, before);
        known->at = all->bytes.size;
        (void)rpc_watch_event_put(buffer_extend(&all->bytes, known->size), &pair, deleted, before);
    }
    return *known;
}

/* Send the events refs[0 .. count - 1] in one message. */
static size_t send_answer(struct client_actor *a, struct client_call *call, const struct watch_answer *answer,
                          const uint32_t *refs, size_t count, size_t events_size, bool prev_kv)
{
    struct client_watches *all = watches_of(a);
    size_t size = rpc_watch_answer_size(answer) + events_size;
    uint8_t *out = rpc_watch_answer_put(call_reserve(a, call, size), answer);
    for (size_t i = 0; i < count; i++) {
        struct encoded event = encode(all, refs[i], prev_kv);
        memcpy(out, all->bytes.data + event.at, event.size);
        out += event.size;
    }
    call_commit(a, call);
    return size;
}

/*
 * Send the events of a response in one message. If the client accepts fragments, and the message would reach etcd's
 * limit for requests with its overhead, send several messages below that limit, each with at least one event.
 */
static size_t send_events(struct client_actor *a, struct client_call *call, struct watch_answer *answer,
                          const struct watch_batch *batch, const struct watch_response *response)
{
    struct client_watches *all = watches_of(a);
    const uint32_t *refs = batch->refs + response->ref_first;
    size_t count = response->ref_count;
    size_t bound = (size_t)a->config.request_bytes_max + GRPC_RECEIVE_OVERHEAD;
    size_t sent = 0;
    size_t events_size = 0;
    encoding_begin(all, batch);
    for (size_t i = 0; i < count; i++) {
        events_size += encode(all, refs[i], response->prev_kv).size;
    }
    if (!response->fragment || count < 2 || rpc_watch_answer_size(answer) + events_size < bound) {
        return send_answer(a, call, answer, refs, count, events_size, response->prev_kv);
    }
    answer->fragment = true;
    size_t head = rpc_watch_answer_size(answer);
    size_t at = 0;
    while (at < count) {
        size_t size = encode(all, refs[at], response->prev_kv).size;
        size_t to = at + 1;
        while (to < count) {
            size_t more = encode(all, refs[to], response->prev_kv).size;
            if (head + size + more >= bound) {
                break;
            }
            size += more;
            to++;
        }
        answer->fragment = to < count;
        sent += send_answer(a, call, answer, refs + at, to - at, size, response->prev_kv);
        at = to;
    }
    return sent;
}

/* ---- the Watch service ---------------------------------------------------------------------------- */

struct watch_state {
    struct call_watches watches;
    bool checked; /* authentication was on at the first message, so `watched` has all watchers */
    struct watched watched;
};

static struct watch_state *state_of(const struct client_actor *a, struct client_call *call)
{
    if (call->state == NULL) {
        struct watch_state *state = mem_zalloc(sizeof(*state));
        state->checked = a->auth->enabled;
        call->state = state;
    }
    return call->state;
}

static void pass_on(struct client_actor *a, struct client_call *call, const struct watch_call *request,
                    enum err refusal)
{
    struct watch_state *state = state_of(a, call);
    call_watch(a, call, &state->watches, request);
    call->paused = state->watches.requests >= WATCH_REQUESTS_MAX;
    if (state->checked && request->kind == WATCH_CALL_CREATE) {
        watched_ask(&state->watched, request->key, request->range_end, refusal);
    }
}

/* Clients match answers to requests by their order, so a refusal must not overtake earlier answers. Therefore the watch
 * actor gets an invalid request in place of the denied one, and answers it after the earlier ones. */
static void watch_denied(struct client_actor *a, struct client_call *call, enum err refusal)
{
    const struct watch_call impossible = {.kind = WATCH_CALL_CREATE, .key = view_of("", 1), .start_revision = -1};
    pass_on(a, call, &impossible, refusal);
}

/* Cancel the watcher if its user may no longer read its keys. */
static void check_again(struct client_actor *a, struct client_call *call, struct watched_range *range)
{
    const struct need need = {
        .kind = NEED_KEYS, .key = bytes_view(&range->key), .range_end = bytes_view(&range->range_end)};
    const struct watch_call cancel = {.kind = WATCH_CALL_CANCEL, .watch_id = range->id};
    if (range->refusal != OK) {
        return;
    }
    range->refusal = access_check_again(a, call, &need);
    if (range->refusal != OK) {
        call_watch(a, call, &state_of(a, call)->watches, &cancel);
    }
}

static void watch_rights_changed(struct client_actor *a, struct client_call *call)
{
    struct watch_state *state = call->state;
    /* End the whole stream if its watchers were never checked, or if the log-in has ended. A client would give a
     * cancelled watcher up for good. After the end of the stream it logs in and creates its watchers again. */
    if ((state != NULL && !state->checked) || access_login_has_ended(a, call)) {
        call_fail_with(a, call, ERR_RIGHTS_CHANGED);
        return;
    }
    for (size_t i = 0; state != NULL && i < state->watched.open_count; i++) {
        check_again(a, call, &state->watched.open[i]);
    }
}

/* Applies the user's rights to a response. False: send nothing. */
static bool may_send(struct client_actor *a, struct client_call *call, const struct watch_response *response,
                     struct watch_answer *answer)
{
    struct watch_state *state = call->state;
    enum err refusal = watched_take(&state->watched, response);
    if (response->kind == WATCH_RESPONSE_CREATED) {
        check_again(a, call, watched_find(&state->watched, response->watch_id));
        return true;
    }
    if (refusal == OK) {
        return true;
    }
    if (response->kind == WATCH_RESPONSE_EVENTS || response->kind == WATCH_RESPONSE_PROGRESS) {
        call_watch_done(a, &state->watches, response);
        return false;
    }
    answer->cancel_reason = rpc_auth_watch_reason(refusal);
    return true;
}

static void watch_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct watch_call request;
    enum err error = rpc_watch_decode(message, &request);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    if (request.kind != WATCH_CALL_NONE) {
        pass_on(a, call, &request, OK);
    }
}

static void send_response(struct client_actor *a, struct client_call *call, const struct client_watch *m,
                          const struct watch_response *response)
{
    struct watch_state *state = call->state;
    struct call_watches *w = &state->watches;
    struct watch_answer answer = {
        .header = call_header(a, response->revision),
        .watch_id = response->watch_id,
        .compact_revision = response->compact_revision,
        .cancel_reason = response->cancel_reason,
    };
    size_t sent = 0;
    if (!call_watch_taken(w, response) || (state->checked && !may_send(a, call, response, &answer))) {
        return;
    }
    switch (response->kind) {
    case WATCH_RESPONSE_CREATED:
        answer.created = true;
        break;
    case WATCH_RESPONSE_REFUSED:
        answer.created = true;
        answer.canceled = true;
        break;
    case WATCH_RESPONSE_CANCELED:
        answer.canceled = true;
        break;
    case WATCH_RESPONSE_EVENTS:
    case WATCH_RESPONSE_PROGRESS:
    case WATCH_RESPONSE_TAKEN:
        break;
    }
    if (response->kind == WATCH_RESPONSE_EVENTS) {
        sent = send_events(a, call, &answer, m->batch, response);
    } else {
        sent = send_answer(a, call, &answer, NULL, 0, 0, false);
    }
    call_watch_sent(a, call, w, response, sent);
}

/*
 * A client gives up a refused watcher for good, but after the end of a stream it creates all of its watchers again at
 * its next endpoint. That helps if other clients have filled this node. A client that holds many watchers itself would
 * meet the same limit there, and go round in circles.
 */
static bool should_try_other_node(const struct client_actor *a, const struct client_call *call,
                                  const struct watch_response *response)
{
    if (response->kind != WATCH_RESPONSE_REFUSED || response->cancel_reason == NULL) {
        return false;
    }
    bool node_is_full = strcmp(response->cancel_reason, WATCH_REASON_TOO_MANY) == 0 ||
                        strcmp(response->cancel_reason, WATCH_REASON_NO_MEMORY) == 0;
    bool holds_few = call->watchers < MOVING_WATCHERS_MAX && 2 * call->connection->watchers < a->config.watchers_max;
    return node_is_full && holds_few && a->state.configuration.count > 1;
}

static void watch_response(struct client_actor *a, struct client_call *call, const struct client_watch *m,
                           const struct watch_response *response)
{
    if (should_try_other_node(a, call, response)) {
        call_fail(a, call, (struct rpc_error){GRPC_UNAVAILABLE, response->cancel_reason});
        return;
    }
    send_response(a, call, m, response);
    if (call->paused && state_of(a, call)->watches.requests <= WATCH_REQUESTS_MAX / 2) {
        call_resume(a, call);
    }
}

static void watch_drained(struct client_actor *a, struct client_call *call)
{
    call_watch_drained(a, call, &state_of(a, call)->watches);
}

static void watch_closed(struct client_actor *a, struct client_call *call)
{
    struct watch_state *state = call->state;
    if (state != NULL) {
        call_watch_close(a, &state->watches);
        watched_free(&state->watched);
        mem_free(call->state);
        call->state = NULL;
    }
}

/* A client that half-closes its stream still gets events. */
const struct call_ops client_watch_ops = {
    .long_lived = true,
    .follows_cluster = true,
    .message = watch_message,
    .denied = watch_denied,
    .rights_changed = watch_rights_changed,
    .closed = watch_closed,
    .watch = watch_response,
    .drained = watch_drained,
};
