/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_calls.c: the life of a call, between its transport and its ops: admission, deadlines, and its answer.
 * client_steps.c has the steps.
 *
 * Admission: with its header a request takes one credit of `requests`, or of `streams` if it is long-lived. Before a
 * byte of its message is kept, it takes as many credits of `bytes` as the message has. Without credits the client gets
 * "too many requests". A long answer takes credits too. Without them the answer to a read is replaced by an error, but
 * the answer to a write is sent anyway, because the write has happened. The last credits of each kind are a reserve
 * for users and addresses that hold few (node/pool_share.h). Calls without a proven user get only a share of the credits
 * (access/strangers.h).
 *
 * Keepalives, probes and operators' calls are *vital*. Each connection may have an ordinary and a long-lived one without
 * credits. So a busy node ends no lease, does not look dead, and can be asked why it is busy.
 *
 * Time: an ordinary call ends at its client's deadline or after the request timeout, whichever is earlier. A long-lived
 * call ends only at its client's deadline. Each of its steps has the request timeout, and the rest of a message that
 * has begun must arrive soon, because the message holds credits.
 *
 * Calls that require a leader: etcd's client takes "no leader" as final, and gives its watchers up. But the clients of a dead
 * leader arrive at the other nodes just while these elect the next one. So such a call waits, before any of its messages is
 * read. An ordinary one is refused when the node has known no leader for an election timeout. A long-lived one ends after three,
 * whether it waits or not, because an election that needs a restarted voter takes two.
 *
 * Invariants
 *  1. A call is answered at most once, and never used after call_close.
 *  2. A long-lived call is in one of a->long_lived until it is answered or closed. So is any call while it waits for a leader.
 */
#include "call.h"

#include "node/client/access/access.h"
#include "node/pool_share.h"

#include <string.h>

#define LEADERLESS_ELECTION_TIMEOUTS 3 /* as long as etcd waits before it ends streams that require a leader */
#define CLIENT_CANCELS_US            UINT64_C(1000000) /* see outlasts_deadline */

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
    if (call->watchers > 0) {
        call_set_watchers(call, 0);
    }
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

static void log_if_slow(struct client_actor *a, struct client_call *call, const char *result)
{
    if (a->now_us - call->started_us >= SLOW_CALL_US) {
        slow_log_call(a, call, result);
    }
}

/* The call becomes one of its connection's party. */
static void join_party(struct client_call *call)
{
    call->party = party_keep(call->connection->party);
    call->party->calls[call->long_lived]++;
}

static void leave_party(struct client_actor *a, const struct client_call *call)
{
    call->party->calls[call->long_lived]--;
    party_drop(&a->shared.parties, call->party);
}

void call_set_user(struct client_actor *a, struct client_call *call, const char *user)
{
    if (call->turn.state == TURN_NONE && call->watchers == 0) {
        leave_party(a, call);
        connection_set_user(call->connection, user);
        join_party(call);
    }
}

void call_set_watchers(struct client_call *call, uint64_t count)
{
    call->party->watchers += count - call->watchers;
    call->connection->watchers += count - call->watchers;
    call->watchers = count;
}

/* Ends what `admit` has begun. The call is counted only now, because its user may have been proven late. */
static void release(struct client_actor *a, struct client_call *call)
{
    struct client_connection *c = call->connection;
    if (call->credit == CREDIT_FREE) {
        c->has_free_call[call->long_lived] = false;
    } else if (call->credit == CREDIT_TAKEN) {
        credits_give(call->long_lived ? a->streams : a->requests, 1);
    }
    connection_discharge(c, call->bytes_held);
    c->open_calls--;
    tally_call(a, call, &(struct load){.calls = 1, .refused = call->refused});
    leave_party(a, call);
}

void call_close(struct client_actor *a, struct client_call *call)
{
    if (!call->answered) { /* its client is gone */
        access_ended(a, call, AUDIT_UNKNOWN);
        log_if_slow(a, call, "the client has left");
        count_handled(a, call->method, GRPC_CANCELED);
        count_time(a, call);
    }
    call_settle(a, call);
    strangers_remove(a, call);
    access_free(call);
    buffer_free(&call->unchecked);
    if (call->key.data != NULL) {
        bytes_free(&call->key);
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
        release(a, call);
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
    if (bytes > 0 && (!strangers_allow(a, call, call->bytes_held + bytes) ||
                      !connection_charge(call->connection, bytes, call->vital))) {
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

static bool take_credits(struct client_actor *a, struct client_call *call)
{
    struct credits *credits = call->long_lived ? a->streams : a->requests;
    uint64_t limit = call->long_lived ? a->config.client_streams_max : a->config.client_requests_in_flight_max;
    uint64_t others = call->party->calls[call->long_lived] - 1;
    if (!pool_allows(credits_left(credits), limit / POOL_RESERVE, others, 1) || !credits_take(credits, 1)) {
        return false;
    }
    call->credit = CREDIT_TAKEN;
    return true;
}

static bool take_free_place(struct client_call *call)
{
    bool *is_used = &call->connection->has_free_call[call->long_lived];
    if (!call->vital || *is_used) {
        return false;
    }
    *is_used = true;
    call->credit = CREDIT_FREE;
    return true;
}

static bool is_vital(const struct call_request *request)
{
    if (request->method == NULL) {
        return request->ops->open || request->ops->metrics != NULL;
    }
    const struct method *m = request->method;
    return request->ops->long_lived ? m->rule == RULE_RENEW : m->rule != RULE_STEPS && m->kind != METHOD_COMPACT;
}

/* The other open calls, for the files of the console, read nothing. */
static bool is_probe(const struct call_request *request)
{
    return request->method != NULL ? request->method->kind == METHOD_HEALTH_CHECK
                                   : request->ops->open && request->ops->reply != NULL;
}

/* False: the call is refused with *error. */
static bool find_room(struct client_actor *a, struct client_call *call, bool is_stranger, struct rpc_error *error)
{
    if (!take_credits(a, call) && !take_free_place(call)) {
        *error = call->long_lived ? rpc_error_too_many_streams : rpc_error_of(ERR_OVERLOAD);
        return false;
    }
    call->bytes_held = connection_charge(call->connection, CALL_BYTES, call->vital) ? CALL_BYTES : 0;
    if (call->bytes_held == 0 || (is_stranger && !strangers_add(a, call))) {
        *error = rpc_error_of(ERR_OVERLOAD);
        return false;
    }
    return true;
}

/* When calls that require a leader end, unless the node hears of one before. */
static uint64_t leaderless_until_us(const struct client_actor *a, bool long_lived)
{
    uint64_t timeout_us = a->config.raft.election_timeout_ms * UINT64_C(1000);
    return a->leaderless_since_us + (long_lived ? LEADERLESS_ELECTION_TIMEOUTS * timeout_us : timeout_us);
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
    bool lacks_leader = request->has_leader && a->state.leader_id == 0;
    if (lacks_leader && a->now_us >= leaderless_until_us(a, ops->long_lived)) {
        *error = rpc_error_of(ERR_NO_LEADER);
        return NULL;
    }
    struct client_call *call = call_create(a);
    call->connection = c;
    call->transport = request->transport;
    call->ops = ops;
    call->method = request->method;
    call->started_us = call->costs.since_us = a->now_us;
    call->long_lived = ops->long_lived;
    call->has_leader = request->has_leader;
    call->waits_for_leader = call->paused = lacks_leader;
    call->background = request->background;
    call->max_staleness_us = request->max_staleness_us;
    call->origin = c->address->hash;
    call->vital = is_vital(request);
    c->calls++;
    c->open_calls++;
    access_begin(a, call, request);
    bool is_stranger = access_is_stranger(a, call);
    connection_set_user(c, a->auth->enabled && !is_stranger ? access_user_name(call) : NULL);
    join_party(call);
    if (!(is_probe(request) && take_free_place(call)) && !find_room(a, call, is_stranger, error)) {
        call->transport = &no_transport; /* the request's transport has set up nothing yet */
        call->answered = call->closed_told = call->refused = true;
        call_close(a, call);
        return NULL;
    }
    if (request->timeout_us < UINT64_MAX - a->now_us) {
        call->client_until_us = a->now_us + request->timeout_us;
    }
    uint64_t until_us = call->client_until_us;
    if (call->long_lived || call->waits_for_leader) {
        list_add(a, call);
    }
    if (!call->long_lived && until_us > a->now_us + a->request_timeout_us) {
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
    if (!call->dispatched) {
        tally_call(a, call, &(struct load){.calls = 1, .bytes_in = message.size});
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

static void end_with(struct client_actor *a, struct client_call *call, const char *result)
{
    ASSERT(!call->answered);
    log_if_slow(a, call, result);
    call->answered = true;
    call_settle(a, call);
}

void call_end(struct client_actor *a, struct client_call *call)
{
    end_with(a, call, "ok");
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
    call->refused = strcmp(error.text, rpc_error_of(ERR_OVERLOAD).text) == 0;
    end_with(a, call, error.text);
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

/* ---- calls that require a leader -------------------------------------------------------------------- */

static bool serves_without_leader(const struct client_state *state)
{
    return state->leader_id == 0 && state->port == PORT_SERVES;
}

static void resume_with_leader(struct client_actor *a, struct client_call *call)
{
    if (!call->waits_for_leader) {
        return;
    }
    ASSERT(call->paused && !call->may_have_effect);
    call->waits_for_leader = false;
    if (!call->long_lived) {
        list_remove(call);
    }
    call_resume(a, call);
}

static void end_leaderless(struct client_actor *a, struct client_call *call)
{
    if (call->has_leader && a->now_us >= leaderless_until_us(a, call->long_lived)) {
        call_fail_with(a, call, ERR_NO_LEADER);
    }
}

void calls_leaderless(void *self, struct deadline *d)
{
    struct client_actor *a = self;
    ASSERT(a->state.leader_id == 0);
    calls_each_long_lived(a, end_leaderless);
    bool only_streams_left = a->now_us >= leaderless_until_us(a, false);
    uint64_t next_us = leaderless_until_us(a, only_streams_left);
    if (next_us > a->now_us) {
        deadlines_set(&a->deadlines, d, next_us);
    }
}

void calls_take_state(struct client_actor *a, const struct client_state *state)
{
    struct msg base = a->state.base;
    bool had_leader = a->state.leader_id != 0;
    bool served_without_leader = serves_without_leader(&a->state);
    bool did_without_leader = calls_do_without_leader(a);
    bool disk_hung = a->state.disk_hangs;
    a->state = *state;
    a->state.base = base;
    turns_follow_outages(a);
    if (!did_without_leader && calls_do_without_leader(a)) {
        calls_go_without_leader(a, NULL);
    } else if (!disk_hung && a->state.disk_hangs) {
        access_disk_hangs(a);
    }
    if (!had_leader && a->state.leader_id != 0) {
        deadlines_clear(&a->deadlines, &a->leaderless);
        calls_each_long_lived(a, resume_with_leader);
    } else if (!served_without_leader && serves_without_leader(&a->state)) {
        a->leaderless_since_us = a->now_us;
        deadlines_set(&a->deadlines, &a->leaderless, leaderless_until_us(a, false));
    }
}

/* ---- time ----------------------------------------------------------------------------------------- */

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

void call_expired(void *self, struct deadline *d)
{
    struct client_actor *a = self;
    struct client_call *call = CONTAINER_OF(d, struct client_call, deadline);
    if (a->now_us >= call->client_until_us && outlasts_deadline(call)) {
        call->client_until_us = UINT64_MAX;
        call->step_until_us = a->now_us + CLIENT_CANCELS_US;
        call_arm_deadline(a, call);
    } else if (a->now_us >= call->client_until_us) {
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
    bool changes = call->costs.writes || call->method->rule == RULE_CLUSTER || call->method->rule == RULE_LEADER;
    uint8_t *room = changes ? call_reserve(a, call, size) : call_reserve_or_fail(a, call, size);
    uint8_t *moved = *message;
    *message = NULL;
    if (room != NULL) {
        (void)view_put(&room, view_of(moved, size));
        call_commit(a, call);
        call_finish(a, call);
    }
    mem_free(moved);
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
