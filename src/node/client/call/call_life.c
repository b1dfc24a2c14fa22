/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call_life.c: a call from its creation until it is freed: its messages, its deadlines and its end.
 *
 * An ordinary call ends at its client's deadline or after the request timeout, whichever is earlier. A long-lived
 * call ends only at its client's deadline. Each of its steps has the request timeout, and the rest of a message that
 * has begun must arrive soon, because the message holds credits.
 */
#include "call_parts.h"

#define CALL_POOL_MAX     4096              /* free calls kept for reuse */
#define CLIENT_CANCELS_US UINT64_C(1000000) /* see outlasts_deadline */

static void call_expired(void *self, struct deadline *d);
static void call_timer_expired(void *self, struct deadline *d);
static void call_keepalive_expired(void *self, struct deadline *d);

/* ---- the list of long-lived calls ------------------------------------------------------------ */

void call_list(struct client_actor *a, struct client_call *call)
{
    LIST_INSERT_HEAD(&a->long_lived[a->long_lived_current], call, of_list);
}

void call_unlist(struct client_call *call)
{
    LIST_REMOVE(call, of_list);
}

void calls_each_long_lived(struct client_actor *a, void (*what)(struct client_actor *a, struct client_call *call))
{
    const struct client_calls *old = &a->long_lived[a->long_lived_current];
    a->long_lived_current ^= 1;
    ASSERT(LIST_EMPTY(&a->long_lived[a->long_lived_current]));
    for (struct client_call *call; (call = LIST_FIRST(old)) != NULL;) {
        ASSERT(call_is_listed(call));
        call_unlist(call);
        call_list(a, call);
        what(a, call);
    }
}

/* ---- beginning and end ----------------------------------------------------------------------- */

struct client_call *call_create(struct client_actor *a)
{
    struct client_call *call = a->pool;
    if (call != NULL) {
        a->pool = call->next_free;
        a->pool_count--;
    } else {
        call = mem_alloc(sizeof *call);
    }
    *call = (struct client_call){.step.request.ops = &call_step_ops,
                                 .client_until_us = UINT64_MAX,
                                 .step.until_us = UINT64_MAX,
                                 .message_until_us = UINT64_MAX};
    call->deadline.expired = call_expired;
    call->timer.expired = call_timer_expired;
    call->keepalive.expired = call_keepalive_expired;
    a->call_count++;
    return call;
}

static void count_end(struct client_actor *a, const struct client_call *call, uint8_t code)
{
    if (call->counted_as == NULL) {
        return;
    }
    enum method_kind kind = call->counted_as->kind;
    if (code < METRICS_CODES) {
        a->metrics.handled[kind][code]++;
    }
    histogram_add(&a->metrics.handling_us[kind], a->now_us - call->started_us, HISTOGRAM_TIMES);
}

/* Ends the call, and tells its ops. It is not freed. code: its gRPC status, for the metrics. result: for the log line
 * of a slow call. */
static void end_with(struct client_actor *a, struct client_call *call, uint8_t code, const char *result)
{
    ASSERT(!call_has_ended(call));
    count_end(a, call, code);
    if (a->now_us - call->started_us >= SLOW_CALL_US) {
        slow_log_call(a, call, result);
    }
    if (call_is_listed(call) || call->life == CALL_DEFERRED) {
        call_unlist(call);
    }
    call->life = CALL_ENDED;
    if (call->watchers > 0) {
        call_set_watchers(call, 0);
    }
    call_forget_step(a, call);
    access_forget(a, call);
    call_drop_read(call);
    deadlines_clear(&a->deadlines, &call->deadline);
    deadlines_clear(&a->deadlines, &call->timer);
    deadlines_clear(&a->deadlines, &call->keepalive);
    if (call->stream_number != 0) {
        (void)id_map_take(&a->numbers, call->stream_number);
    }
    call->drain_wanted = false;
    if (call->ops->closed != NULL) {
        call->ops->closed(a, call);
    }
    call->stream_number = 0; /* `closed` still needs the number to end its watches or snapshot */
}

void call_end(struct client_actor *a, struct client_call *call)
{
    end_with(a, call, GRPC_OK, "ok");
}

void call_end_failed(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    end_with(a, call, error.code, error.text);
}

void call_close(struct client_actor *a, struct client_call *call)
{
    if (!call_has_ended(call)) {
        access_ended(a, call, AUDIT_UNKNOWN);
        end_with(a, call, GRPC_CANCELED, "the client has left");
    }
    call_check_slow(call);
    access_free(call);
    buffer_free(&call->unchecked);
    if (call->key.data != NULL) {
        bytes_free(&call->key);
    }
    if (call->ends_if_stalled) {
        bytes_free(&call->followed_key);
        bytes_free(&call->followed_end);
    }
    grpc_reader_free(&call->reader);
    http2_chunk_free(&call->chunk);
    if (call->transport->release != NULL) {
        call->transport->release(call);
    }
    if (call->connection == NULL) {
        ASSERT(a->internal_count > 0);
        a->internal_count--;
    } else {
        call_release_share(a, call);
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

/* ---- internal calls -------------------------------------------------------------------------- */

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
    call_list(a, call);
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

/* ---- messages of the client ------------------------------------------------------------------ */

void call_dispatch(struct client_actor *a, struct client_call *call, struct view message)
{
    ASSERT(!call_has_ended(call));
    ASSERT(call->input != INPUT_DISPATCHED);
    a->metrics.received_bytes += message.size;
    if (call->method != NULL) {
        a->metrics.messages_received[call->method->kind]++;
    }
    if (call->method != NULL && call->method->client_streams) {
        call_tally(a, call, &(struct load){.calls = 1, .bytes_in = message.size});
    } else {
        call->input = INPUT_DISPATCHED;
    }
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
    if (call->input == INPUT_EXPECTED) {
        call->input = INPUT_HALF_CLOSED;
    }
    if (!call_has_ended(call) && call->ops->half_closed != NULL) {
        call->ops->half_closed(a, call);
    }
}

/* ---- timers and stream numbers --------------------------------------------------------------- */

void call_set_timer(struct client_actor *a, struct client_call *call, uint64_t at_us)
{
    ASSERT(!call_has_ended(call));
    if (at_us == UINT64_MAX) {
        deadlines_clear(&a->deadlines, &call->timer);
    } else {
        deadlines_set(&a->deadlines, &call->timer, at_us);
    }
}

static void call_timer_expired(void *self, struct deadline *d)
{
    struct client_actor *a = self;
    struct client_call *call = CONTAINER_OF(d, struct client_call, timer);
    call->ops->timer(a, call);
}

void call_keep_alive(struct client_actor *a, struct client_call *call)
{
    ASSERT(!call_has_ended(call));
    ASSERT(call->transport->keepalive != NULL);
    deadlines_set(&a->deadlines, &call->keepalive, a->now_us + CALL_KEEPALIVE_US);
}

static void call_keepalive_expired(void *self, struct deadline *d)
{
    struct client_actor *a = self;
    struct client_call *call = CONTAINER_OF(d, struct client_call, keepalive);
    call_keep_alive(a, call);
    if (call_queued_bytes(call) == 0) {
        call->transport->keepalive(call);
    }
}

uint64_t call_stream_number(struct client_actor *a, struct client_call *call)
{
    ASSERT(!call_has_ended(call));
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

/* ---- deadlines ------------------------------------------------------------------------------- */

void call_arm_deadline(struct client_actor *a, struct client_call *call)
{
    uint64_t at_us = call->client_until_us;
    if (call->step.until_us < at_us) {
        at_us = call->step.until_us;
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

/*
 * A write must not get DEADLINE_EXCEEDED once it may have happened (trap 51):
 *  1. The clock of node A runs fast, or A was not scheduled between reading its clock and reading the request.
 *  2. So the deadline passes at A first, and A answers.
 *  3. etcd's Go client still has time. It repeats any call with this status, and the write happens twice.
 * Instead the client gets a moment to cancel the call by itself. Then the call ends with "request timed out".
 */
static bool outlasts_deadline(const struct client_call *call)
{
    return call->may_have_effect && !call->long_lived && call->transport->client_keeps_deadline;
}

static void call_expired(void *self, struct deadline *d)
{
    struct client_actor *a = self;
    struct client_call *call = CONTAINER_OF(d, struct client_call, deadline);
    if (a->now_us >= call->client_until_us && outlasts_deadline(call)) {
        call->client_until_us = UINT64_MAX;
        call->step.until_us = a->now_us + CLIENT_CANCELS_US;
        call_arm_deadline(a, call);
    } else if (a->now_us >= call->client_until_us) {
        call_fail(a, call, rpc_error_deadline);
    } else if (!call_has_step_deadlines(call) || a->now_us >= call->message_until_us) {
        call_fail_with(a, call, call_timeout_error(call));
    } else {
        call_step_timed_out(a, call);
    }
}

/* ---- stopping -------------------------------------------------------------------------------- */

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
            call_fail_with(a, call_of_request(a->requester.open.slots[i].value), ERR_STOPPED);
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
