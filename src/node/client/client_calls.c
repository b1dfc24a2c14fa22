/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_calls.c: the life of a call, between its transport and its ops: admission, deadlines, and its answer.
 * client_steps.c has the steps.
 *
 * Admission: with its header a request takes one credit of `requests`, or of `streams` if it is long-lived. Before a
 * byte of its message is kept, it takes as many credits of `bytes` as the message has. Without credits the client gets
 * "too many requests". A long answer takes credits too. Without them the answer to a read is replaced by an error, but
 * the answer to a write is sent anyway, because the write has happened. Each connection may have one health check
 * without credits, so that a busy node does not look dead. Calls without a proven user get only a share of the credits
 * (access/strangers.h).
 *
 * Time: an ordinary call ends at its client's deadline or after the request timeout, whichever is earlier. A long-lived
 * call ends only at its client's deadline. Each of its steps has the request timeout, and the rest of a message that
 * has begun must arrive soon, because the message holds credits.
 *
 * Invariants
 *  1. A call is answered at most once, and never used after call_close.
 *  2. A long-lived call is in one of a->long_lived until it is answered or closed.
 */
#include "client_actor.h"

#include "access/access.h"

#include <string.h>

#define LEADERLESS_ELECTION_TIMEOUTS 3 /* as long as etcd waits before it ends streams that require a leader */

/* ---- lists ---------------------------------------------------------------------------------------- */

static void list_add(struct client_actor *a, struct client_call *call)
{
    LIST_INSERT_HEAD(&a->long_lived[a->long_lived_current], call, of_list);
    call->listed = true;
}

static void list_remove(struct client_call *call)
{
    if (call->listed) {
        LIST_REMOVE(call, of_list);
        call->listed = false;
    }
}

void calls_each_long_lived(struct client_actor *a, void (*what)(struct client_actor *a, struct client_call *call))
{
    const struct client_calls *old = &a->long_lived[a->long_lived_current];
    a->long_lived_current ^= 1;
    ASSERT(LIST_EMPTY(&a->long_lived[a->long_lived_current]));
    for (struct client_call *call; (call = LIST_FIRST(old)) != NULL;) {
        list_remove(call);
        list_add(a, call);
        what(a, call);
    }
}

/* ---- life ----------------------------------------------------------------------------------------- */

static struct client_call *call_create(struct client_actor *a)
{
    struct client_call *call = a->pool;
    if (call != NULL) {
        a->pool = call->next_free;
        a->pool_count--;
    } else {
        call = mem_alloc(sizeof *call);
    }
    *call = (struct client_call){.step.ops = &call_step_ops,
                                 .client_until_us = UINT64_MAX,
                                 .step_until_us = UINT64_MAX,
                                 .message_until_us = UINT64_MAX};
    call->deadline.expired = call_expired;
    call->timer.expired = call_timer_expired;
    a->call_count++;
    return call;
}

/* End the call's step, timers and watches, and call ops->closed once. */
static void call_settle(struct client_actor *a, struct client_call *call)
{
    call_forget_step(a, call);
    access_forget(a, call);
    call_drop_read(call);
    deadlines_clear(&a->deadlines, &call->deadline);
    deadlines_clear(&a->deadlines, &call->timer);
    if (call->stream_number != 0) {
        (void)id_map_take(&a->numbers, call->stream_number);
    }
    list_remove(call);
    call->drain_wanted = false;
    if (!call->closed_told) {
        call->closed_told = true;
        if (call->ops->closed != NULL) {
            call->ops->closed(a, call);
        }
    }
    call->stream_number = 0; /* `closed` still needs the number to end its watches or snapshot */
}

static void count_time(struct client_actor *a, const struct client_call *call)
{
    if (call->method != NULL) {
        histogram_add(&a->metrics.handling_us[call->method->kind], a->now_us - call->started_us, HISTOGRAM_TIMES);
    }
}

static void count_sent(struct client_actor *a, const struct client_call *call, size_t size)
{
    a->metrics.sent_bytes += size;
    if (call->method != NULL) {
        a->metrics.messages_sent[call->method->kind]++;
    }
}

static void count_handled(struct client_actor *a, const struct method *method, uint8_t code)
{
    if (method != NULL && code < METRICS_CODES) {
        a->metrics.handled[method->kind][code]++;
    }
}

void call_close(struct client_actor *a, struct client_call *call)
{
    if (!call->answered) { /* its client is gone */
        access_ended(a, call, AUDIT_UNKNOWN);
        count_handled(a, call->method, GRPC_CANCELED);
        count_time(a, call);
    }
    call_settle(a, call);
    strangers_remove(a, call);
    access_free(call);
    buffer_free(&call->unchecked);
    grpc_reader_free(&call->reader);
    http2_chunk_free(&call->chunk);
    if (call->transport->release != NULL) {
        call->transport->release(call);
    }
    if (call->connection == NULL) {
        ASSERT(a->internal_count > 0);
        a->internal_count--;
    } else {
        if (call->free_probe) {
            call->connection->has_free_probe = false;
        } else {
            credits_give(call->long_lived ? a->streams : a->requests, 1);
        }
        connection_discharge(call->connection, call->bytes_held);
    }
    ASSERT(a->call_count > 0);
    a->call_count--;
    if (a->pool_count < CALL_POOL_MAX) {
        call->next_free = a->pool;
        a->pool = call;
        a->pool_count++;
    } else {
        mem_free(call);
    }
}

bool call_charge(struct client_actor *a, struct client_call *call, uint64_t bytes)
{
    ASSERT(call->connection != NULL);
    if (bytes > 0 &&
        (!strangers_allow(a, call, call->bytes_held + bytes) || !connection_charge(call->connection, bytes))) {
        return false;
    }
    call->bytes_held += bytes;
    strangers_count(a, call);
    return true;
}

bool call_charge_answer(struct client_actor *a, struct client_call *call, uint64_t bytes)
{
    return bytes <= ANSWER_BYTES_UNCHARGED || call_charge(a, call, bytes);
}

uint64_t call_queued_bytes(const struct client_call *call)
{
    return call->stream != NULL ? call->stream->queued_bytes : call->connection->out.size;
}

enum err call_no_room(const struct client_actor *a, uint64_t bytes)
{
    return bytes > a->config.client_bytes_in_flight_max / ANSWER_SHARE_MAX ? ERR_ANSWER_TOO_LARGE : ERR_OVERLOAD;
}

void call_transfer_charge(struct client_call *call, uint64_t waiting)
{
    struct client_connection *c = call->connection;
    if (call->stranger.queue != NULL) {
        return; /* the charge would leave the share of such calls */
    }
    uint64_t more = waiting > c->held_bytes ? waiting - c->held_bytes : 0;
    uint64_t left = MIN(more, call->bytes_held);
    call->bytes_held -= left;
    connection_hold(c, left);
}

void call_refund(struct client_actor *a, struct client_call *call, uint64_t bytes)
{
    ASSERT(bytes <= call->bytes_held);
    call->bytes_held -= bytes;
    connection_discharge(call->connection, bytes);
    strangers_count(a, call);
}

static bool take_credits(struct client_actor *a, struct client_connection *c, bool long_lived, struct rpc_error *error)
{
    struct credits *credits = long_lived ? a->streams : a->requests;
    if (!credits_take(credits, 1)) {
        *error = long_lived ? rpc_error_too_many_streams : rpc_error_of(ERR_OVERLOAD);
        return false;
    }
    if (!connection_charge(c, CALL_BYTES)) {
        credits_give(credits, 1);
        *error = rpc_error_of(ERR_OVERLOAD);
        return false;
    }
    return true;
}

/* The other open calls, for the files of the console, read nothing. */
static bool is_probe(const struct call_request *request)
{
    return request->method != NULL ? request->method->kind == METHOD_HEALTH_CHECK
                                   : request->ops->open && request->ops->reply != NULL;
}

static const struct call_transport no_transport = {0};

static struct client_call *admit(struct client_actor *a, struct client_connection *c,
                                 const struct call_request *request, struct rpc_error *error)
{
    const struct call_ops *ops = request->ops;
    if (a->stopping || ops == NULL) {
        *error = rpc_error_of(a->stopping ? ERR_STOPPED : ERR_UNIMPLEMENTED);
        return NULL;
    }
    if (request->has_leader && a->state.leader_id == 0) {
        *error = rpc_error_of(ERR_NO_LEADER);
        return NULL;
    }
    bool free_probe = is_probe(request) && !c->has_free_probe;
    if (!free_probe && !take_credits(a, c, ops->long_lived, error)) {
        return NULL;
    }
    struct client_call *call = call_create(a);
    call->connection = c;
    call->transport = request->transport;
    call->ops = ops;
    call->method = request->method;
    call->started_us = a->now_us;
    call->long_lived = ops->long_lived;
    call->has_leader = request->has_leader;
    call->background = request->background;
    call->max_staleness_us = request->max_staleness_us;
    call->origin = c->origin;
    call->free_probe = free_probe;
    call->bytes_held = free_probe ? 0 : CALL_BYTES;
    c->has_free_probe = c->has_free_probe || free_probe;
    access_begin(a, call, request);
    if (!free_probe && access_is_stranger(a, call) && !strangers_add(a, call)) {
        call->transport = &no_transport; /* the request's transport has set up nothing yet */
        call->answered = call->closed_told = true;
        call_close(a, call);
        *error = rpc_error_of(ERR_OVERLOAD);
        return NULL;
    }
    if (request->timeout_us < UINT64_MAX - a->now_us) {
        call->client_until_us = a->now_us + request->timeout_us;
    }
    uint64_t until_us = call->client_until_us;
    if (call->long_lived) {
        list_add(a, call);
    } else if (until_us > a->now_us + a->request_timeout_us) {
        until_us = a->now_us + a->request_timeout_us;
    }
    if (until_us != UINT64_MAX) {
        deadlines_set(&a->deadlines, &call->deadline, until_us);
    }
    return call;
}

struct client_call *call_admit(struct client_actor *a, struct client_connection *c, const struct call_request *request,
                               struct rpc_error *error)
{
    if (request->method != NULL) {
        a->metrics.started[request->method->kind]++;
    }
    struct client_call *call = admit(a, c, request, error);
    if (call == NULL) {
        count_handled(a, request->method, error->code);
    }
    return call;
}

static void internal_finish(struct client_actor *a, struct client_call *call)
{
    call_close(a, call);
}

static void internal_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    UNUSED(error);
    call_close(a, call);
}

static const struct call_transport internal_transport = {.finish = internal_finish, .fail = internal_fail};

struct client_call *call_create_internal(struct client_actor *a, const struct call_ops *ops)
{
    struct client_call *call = call_create(a);
    call->transport = &internal_transport;
    call->ops = ops;
    call->long_lived = true;
    call->trusted = true;
    a->internal_count++;
    list_add(a, call);
    return call;
}

void call_free_state(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    mem_free(call->state);
    call->state = NULL;
}

void call_goes_on(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    UNUSED(call);
}

/* ---- requests ------------------------------------------------------------------------------------- */

void call_dispatch(struct client_actor *a, struct client_call *call, struct view message)
{
    ASSERT(!call->answered);
    ASSERT(!call->dispatched);
    a->metrics.received_bytes += message.size;
    if (call->method != NULL) {
        a->metrics.messages_received[call->method->kind]++;
    }
    call->dispatched = call->method == NULL || !call->method->client_streams;
    access_dispatch(a, call, message);
}

void call_resume(struct client_actor *a, struct client_call *call)
{
    call->paused = false;
    if (call->transport->resume != NULL) {
        call->transport->resume(call);
    }
    access_resume(a, call);
}

void call_arm_deadline(struct client_actor *a, struct client_call *call)
{
    uint64_t at_us = call->client_until_us;
    if (call->step_until_us < at_us) {
        at_us = call->step_until_us;
    }
    if (call->message_until_us < at_us) {
        at_us = call->message_until_us;
    }
    if (at_us != UINT64_MAX) {
        deadlines_set(&a->deadlines, &call->deadline, at_us);
    } else {
        deadlines_clear(&a->deadlines, &call->deadline);
    }
}

void call_partial(struct client_actor *a, struct client_call *call, bool partial)
{
    ASSERT(call->long_lived);
    if (partial != (call->message_until_us != UINT64_MAX)) {
        call->message_until_us = partial ? a->now_us + CALL_MESSAGE_US : UINT64_MAX;
        call_arm_deadline(a, call);
    }
}

void call_half_close(struct client_actor *a, struct client_call *call)
{
    if (access_holds_half_close(call)) {
        return;
    }
    call->half_closed = true;
    if (!call->answered && call->ops->half_closed != NULL) {
        call->ops->half_closed(a, call);
    }
}

/* ---- answers -------------------------------------------------------------------------------------- */

struct response_header call_header(const struct client_actor *a, int64_t revision)
{
    return (struct response_header){.cluster_id = a->state.cluster_id,
                                    .member_id = a->state.member_id,
                                    .raft_term = a->state.term,
                                    .revision = revision};
}

void call_begin(struct client_actor *a, struct client_call *call)
{
    if (!call->begun) {
        call->begun = true;
        call->transport->begin(a, call);
    }
}

uint8_t *call_reserve(struct client_actor *a, struct client_call *call, size_t size)
{
    if (!call->long_lived && !call->in_parts) {
        (void)call_charge_answer(a, call, size);
    }
    call_begin(a, call);
    count_sent(a, call, size);
    return call->transport->reserve(a, call, size);
}

uint8_t *call_reserve_or_fail(struct client_actor *a, struct client_call *call, size_t size)
{
    call->may_withhold = true;
    if (!call->long_lived && !call->in_parts && !call_charge_answer(a, call, size)) {
        call_fail_with(a, call, call_no_room(a, size));
        return NULL;
    }
    call_begin(a, call);
    count_sent(a, call, size);
    return call->transport->reserve(a, call, size);
}

void call_begin_message(struct client_actor *a, struct client_call *call, uint64_t size)
{
    ASSERT(call->in_parts);
    call->in_message = true;
    call->begun = true;
    call->transport->begin_message(a, call, size);
}

void call_commit(struct client_actor *a, struct client_call *call)
{
    ASSERT(!call->answered);
    call->transport->commit(a, call);
}

void call_send(struct client_actor *a, struct client_call *call, struct view message)
{
    uint8_t *room = call_reserve(a, call, message.size);
    if (message.size > 0) {
        memcpy(room, message.data, message.size);
    }
    call_commit(a, call);
}

void call_end(struct client_actor *a, struct client_call *call)
{
    ASSERT(!call->answered);
    call->answered = true;
    call_settle(a, call);
}

void call_finish(struct client_actor *a, struct client_call *call)
{
    if (call->transport->ready != NULL && !call->transport->ready(a, call)) {
        call_fail_with(a, call, call_no_room(a, call->bytes_held));
        return;
    }
    access_ended(a, call, err_text(OK));
    count_handled(a, call->method, 0);
    count_time(a, call);
    call_end(a, call);
    call->transport->finish(a, call);
}

void call_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    access_ended(a, call, error.text);
    count_handled(a, call->method, error.code);
    count_time(a, call);
    call_end(a, call);
    call->transport->fail(a, call, error);
}

void call_fail_with(struct client_actor *a, struct client_call *call, enum err error)
{
    call_fail(a, call, rpc_error_of(error));
}

bool call_leader_hint(const struct client_actor *a, struct rpc_error error, struct view *out)
{
    const struct configuration *c = &a->state.configuration;
    int at = configuration_find(c, a->state.leader_id);
    if (!rpc_error_names_leader(error) || a->state.leader_id == 0 || at < 0 || c->members[at].client[0] == 0) {
        return false;
    }
    *out = view_of_text(c->members[at].client);
    return true;
}

void call_want_drained(struct client_actor *a, struct client_call *call, uint64_t mark)
{
    ASSERT(!call->answered);
    call->drain_wanted = true;
    call->drain_mark = mark;
    call->transport->want_drained(a, call, mark);
}

void call_drained(struct client_actor *a, struct client_call *call)
{
    call->drain_wanted = false;
    if (!call->answered && call->ops->drained != NULL) {
        call->ops->drained(a, call);
    }
}

/* ---- timers, stream numbers ------------------------------------------------------------------------- */

void call_set_timer(struct client_actor *a, struct client_call *call, uint64_t at_us)
{
    ASSERT(!call->answered);
    if (at_us == UINT64_MAX) {
        deadlines_clear(&a->deadlines, &call->timer);
    } else {
        deadlines_set(&a->deadlines, &call->timer, at_us);
    }
}

uint64_t call_stream_number(struct client_actor *a, struct client_call *call)
{
    ASSERT(!call->answered);
    if (call->stream_number == 0) {
        call->stream_number = requester_next_id(&a->requester);
        id_map_add(&a->numbers, call->stream_number, call);
    }
    return call->stream_number;
}

struct client_call *call_of_stream_number(struct client_actor *a, uint64_t number)
{
    return id_map_find(&a->numbers, number);
}

void calls_take_state(struct client_actor *a, const struct client_state *state)
{
    struct msg base = a->state.base;
    bool had_leader = a->state.leader_id != 0;
    bool did_without_leader = calls_do_without_leader(a);
    a->state = *state;
    a->state.base = base;
    if (!did_without_leader && calls_do_without_leader(a)) {
        calls_go_without_leader(a);
    }
    if (a->state.leader_id != 0) {
        deadlines_clear(&a->deadlines, &a->leaderless);
    } else if (had_leader) {
        deadlines_set(&a->deadlines, &a->leaderless,
                      a->now_us + (uint64_t)LEADERLESS_ELECTION_TIMEOUTS * a->config.raft.election_timeout_ms * 1000);
    }
}

/* ---- time ----------------------------------------------------------------------------------------- */

static void end_leaderless(struct client_actor *a, struct client_call *call)
{
    if (call->has_leader) {
        call_fail_with(a, call, ERR_NO_LEADER);
    }
}

void calls_leaderless(void *self, struct deadline *d)
{
    struct client_actor *a = self;
    UNUSED(d);
    calls_each_long_lived(a, end_leaderless);
}

void call_expired(void *self, struct deadline *d)
{
    struct client_actor *a = self;
    struct client_call *call = CONTAINER_OF(d, struct client_call, deadline);
    if (a->now_us >= call->client_until_us) {
        call_fail(a, call, rpc_error_deadline);
    } else if ((!call->long_lived && !call->unhurried) || a->now_us >= call->message_until_us) {
        call_fail_with(a, call, ERR_TIMEOUT);
    } else {
        call_step_timed_out(a, call);
    }
}

void call_timer_expired(void *self, struct deadline *d)
{
    struct client_actor *a = self;
    struct client_call *call = CONTAINER_OF(d, struct client_call, timer);
    call->ops->timer(a, call);
}

static void stop_one(struct client_actor *a, struct client_call *call)
{
    if (call->ops->stopping != NULL) {
        call->ops->stopping(a, call);
    } else {
        call_fail_with(a, call, ERR_STOPPED);
    }
}

void calls_stop(struct client_actor *a)
{
    calls_each_long_lived(a, stop_one);
}

static void end_internal(struct client_actor *a, struct client_call *call)
{
    if (call->connection == NULL) {
        call_fail_with(a, call, ERR_STOPPED);
    }
}

void calls_end_now(struct client_actor *a)
{
    for (size_t i = 0; i < a->requester.open.capacity; i++) {
        while (a->requester.open.slots[i].id != 0) { /* taking one may move another into this slot */
            call_fail_with(a, call_of_step(a->requester.open.slots[i].value), ERR_STOPPED);
        }
    }
    calls_each_long_lived(a, end_internal); /* calls that wait for a timer, not for a reply */
}

void calls_free(struct client_actor *a)
{
    for (size_t i = 0; i < ARRAY_COUNT(a->long_lived); i++) {
        for (struct client_call *call; (call = LIST_FIRST(&a->long_lived[i])) != NULL;) {
            ASSERT(call->connection == NULL); /* all others ended with their connections */
            call_close(a, call);
        }
    }
    calls_release_idle(a);
}

void calls_release_idle(struct client_actor *a)
{
    while (a->pool != NULL) {
        struct client_call *call = a->pool;
        a->pool = call->next_free;
        mem_free(call);
    }
    a->pool_count = 0;
}

void call_answer_encoded(struct client_actor *a, struct client_call *call, uint8_t **message, size_t size)
{
    call_send(a, call, view_of(*message, size));
    mem_free(*message);
    *message = NULL;
    call_finish(a, call);
}

void call_answer_bare(struct client_actor *a, struct client_call *call, int64_t revision)
{
    struct response_header header = call_header(a, revision);
    rpc_bare_write(&header, call_reserve(a, call, rpc_bare_size(&header)));
    call_commit(a, call);
    call_finish(a, call);
}

void call_reply_bare(struct client_actor *a, struct client_call *call, const struct result *result)
{
    call_answer_bare(a, call, result->revision);
}
