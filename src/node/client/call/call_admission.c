/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call_admission.c: admits a call, and charges it for what it holds of the node's pools.
 *
 * With its header a request takes one credit of `requests`, or of `streams` if it is long-lived. Before a
 * byte of its message is kept, it takes as many credits of `bytes` as the message has. Without credits the client gets
 * "too many requests". A long answer takes credits too. Without them the answer to a read is replaced by an error. The
 * answer to a write may take the whole pool, because the write has happened. Otherwise the last credits of each kind
 * are a reserve for users and addresses that hold few (node/pool_share.h). Calls without a proven user get only a share
 * of the credits (load/strangers.h).
 *
 * Keepalives, probes and operators' calls are *vital*. Each connection may have an ordinary and a long-lived one
 * without credits. So a busy node ends no lease, does not look dead, and can be asked why it is busy.
 */
#include "call_parts.h"

#include "node/pool_share.h"
#include "node/request/answer_limits.h"

/* ---- parties --------------------------------------------------------------------------------- */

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
    strangers_remove(&a->strangers, &call->stranger, call->long_lived);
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

/* ---- strangers ------------------------------------------------------------------------------- */

/* Strangers get a fraction of each limit, which is divided among the client actors. Returns this actor's part. */
static uint64_t share_of_strangers(const struct client_actor *a, uint64_t limit)
{
    return MAX(limit / STRANGERS_SHARE / a->links->checking_count, UINT64_C(1));
}

/* The configured limit of ordinary or of long-lived calls. */
static uint64_t calls_max(const struct client_actor *a, bool long_lived)
{
    return long_lived ? a->config.client_streams_max : a->config.client_requests_in_flight_max;
}

static bool strangers_are_full(const struct client_actor *a, bool long_lived)
{
    return a->strangers.counts[long_lived] >= share_of_strangers(a, calls_max(a, long_lived));
}

/* Ends the call and frees it at once. Otherwise a client that does not read would keep it. */
static void evict(struct client_actor *a, struct client_call *call)
{
    struct http2_stream *stream = call->stream;
    if (stream == NULL) {
        connection_close(call->connection);
        return;
    }
    bool has_output = stream->queued_bytes > 0;
    if (!call_has_ended(call)) {
        call_fail_with(a, call, ERR_OVERLOAD);
    }
    if (has_output) {
        http2_reset(stream, HTTP2_ENHANCE_YOUR_CALM);
        connection_touch(call->connection);
    }
    stream->owner = NULL;
    call_close(a, call);
}

static void make_room_for_stranger(struct client_actor *a, const struct client_call *call)
{
    bool is_own = false;
    struct stranger *stranger = strangers_oldest_of_most(&a->strangers, call->long_lived, call->origin, &is_own);
    struct client_call *oldest = CONTAINER_OF(stranger, struct client_call, stranger);
    /* A new log-in must not end an older one from the same address that the node is already working on. Otherwise a
     * client that sends many log-ins would see none of them finish. */
    bool is_worked_on = !oldest->long_lived && oldest->input == INPUT_DISPATCHED && !call_has_ended(oldest);
    if (!is_own || !is_worked_on) {
        evict(a, oldest);
    }
}

/* May end another call for this one. False: there is no room. */
static bool admit_stranger(struct client_actor *a, struct client_call *call)
{
    if (strangers_are_full(a, call->long_lived)) {
        make_room_for_stranger(a, call);
    }
    if (strangers_are_full(a, call->long_lived)) {
        return false;
    }
    strangers_add(&a->strangers, &call->stranger, call->long_lived, call->origin);
    return true;
}

/* ---- bytes ----------------------------------------------------------------------------------- */

static void set_bytes_held(struct client_actor *a, struct client_call *call, uint64_t bytes)
{
    call->bytes_held = bytes;
    if (call_is_stranger(call)) {
        strangers_set_bytes(&a->strangers, &call->stranger, bytes);
    }
}

static bool exceeds_share_of_strangers(const struct client_actor *a, const struct client_call *call, uint64_t more)
{
    if (!call_is_stranger(call)) {
        return false;
    }
    uint64_t share = share_of_strangers(a, a->config.client_bytes_in_flight_max);
    return !strangers_allow(&a->strangers, &call->stranger, call->bytes_held + more, share);
}

bool call_charge(struct client_actor *a, struct client_call *call, uint64_t bytes)
{
    ASSERT(call->connection != NULL);
    if (bytes > 0 &&
        (exceeds_share_of_strangers(a, call, bytes) || !connection_charge(call->connection, bytes, call->vital))) {
        return false;
    }
    set_bytes_held(a, call, call->bytes_held + bytes);
    return true;
}

bool call_charge_answer(struct client_actor *a, struct client_call *call, uint64_t bytes)
{
    uint64_t paid = MIN(bytes, call->bytes_paid);
    if (bytes > ANSWER_BYTES_UNCHARGED && !call_charge(a, call, bytes - paid)) {
        return false;
    }
    call->bytes_paid -= paid;
    return true;
}

bool call_charge_in_advance(struct client_actor *a, struct client_call *call, uint64_t bytes)
{
    ASSERT(call->bytes_paid == 0);
    if (!call_charge(a, call, bytes)) {
        return false;
    }
    call->bytes_paid = bytes;
    return true;
}

bool call_charge_answer_of_write(struct client_actor *a, struct client_call *call, uint64_t bytes)
{
    if (call_charge_answer(a, call, bytes) || bytes <= ANSWER_CHARGE_BYTES) {
        return true;
    }
    uint64_t more = bytes - call->bytes_paid;
    if (!connection_charge_beyond_share(call->connection, more)) {
        return false;
    }
    call->bytes_paid = 0;
    set_bytes_held(a, call, call->bytes_held + more);
    return true;
}

uint64_t call_queued_bytes(const struct client_call *call)
{
    return call->stream != NULL ? call->stream->queued_bytes : call->connection->out.size;
}

enum err call_no_room(const struct client_actor *a, uint64_t bytes)
{
    return answer_no_room(bytes, a->shared.bytes, a->config.client_bytes_in_flight_max);
}

void call_transfer_charge(struct client_call *call, uint64_t waiting)
{
    struct client_connection *c = call->connection;
    if (call_is_stranger(call)) {
        return; /* a charge of the connection would no longer count against the share of strangers */
    }
    uint64_t more = waiting > c->held_bytes ? waiting - c->held_bytes : 0;
    uint64_t left = MIN(more, call->bytes_held);
    call->bytes_held -= left;
    connection_hold(c, left);
}

void call_refund(struct client_actor *a, struct client_call *call, uint64_t bytes)
{
    ASSERT(bytes <= call->bytes_held);
    connection_discharge(call->connection, bytes);
    set_bytes_held(a, call, call->bytes_held - bytes);
}

/* ---- admission ------------------------------------------------------------------------------- */

static bool take_credits(struct client_actor *a, struct client_call *call)
{
    struct credits *credits = call->long_lived ? a->streams : a->requests;
    uint64_t limit = calls_max(a, call->long_lived);
    uint64_t others = call->party->calls[call->long_lived] - 1;
    if (!pool_allows(credits_left(credits), limit / POOL_RESERVE, others, 1) || !credits_take(credits, 1)) {
        return false;
    }
    call->credit = CREDIT_TAKEN;
    return true;
}

/* Each connection may have one ordinary and one long-lived vital call without a credit. False: the call is not vital,
 * or that place is taken. */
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

/* Whether the request is a health check. Over plain HTTP, that is a call that needs no user and reads something. The
 * files of the console need no user either, but their ops have no `reply`. */
static bool is_probe(const struct call_request *request)
{
    return request->method != NULL ? request->method->kind == METHOD_HEALTH_CHECK
                                   : request->ops->open && request->ops->reply != NULL;
}

/* False: the call is refused with *error. */
static bool find_room(struct client_actor *a, struct client_call *call, bool is_stranger,
                      const struct call_request *request, struct rpc_error *error)
{
    if (call_header_is_rejected(a, call, request->timeout_us)) {
        *error = rpc_error_of(ERR_OVERLOAD);
        return false;
    }
    if (!take_credits(a, call) && !take_free_place(call)) {
        *error = rpc_error_for_method(call->method,
                                      call->long_lived ? rpc_error_too_many_streams : rpc_error_of(ERR_OVERLOAD));
        return false;
    }
    uint64_t bytes = CALL_BYTES + request->header_bytes;
    call->bytes_held = connection_charge(call->connection, bytes, call->vital) ? bytes : 0;
    if (call->bytes_held == 0 || (is_stranger && !admit_stranger(a, call))) {
        *error = rpc_error_for_method(call->method, rpc_error_of(ERR_OVERLOAD));
        return false;
    }
    return true;
}

static void set_first_deadline(struct client_actor *a, struct client_call *call, uint64_t client_timeout_us)
{
    if (client_timeout_us < UINT64_MAX - a->now_us) {
        call->client_until_us = a->now_us + client_timeout_us;
    }
    uint64_t until_us = call->client_until_us;
    if (!call->long_lived) {
        until_us = MIN(until_us, a->now_us + a->request_timeout_us);
    }
    if (until_us != UINT64_MAX) {
        deadlines_set(&a->deadlines, &call->deadline, until_us);
    }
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
    if (lacks_leader && a->now_us >= calls_leaderless_until_us(a, ops->long_lived)) {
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
    if (!(is_probe(request) && take_free_place(call)) && !find_room(a, call, is_stranger, request, error)) {
        /* The transport and the ops have not seen the call, so they are not told of its end. */
        call->transport = &no_transport;
        call->life = CALL_ENDED;
        call->overloaded = true;
        call_close(a, call);
        return NULL;
    }
    if (lacks_leader) {
        call->life = CALL_WAITS_FOR_LEADER;
        call->paused = true;
    }
    if (call_is_listed(call)) {
        call_list(a, call);
    }
    set_first_deadline(a, call, request->timeout_us);
    call_check_slow(call);
    return call;
}

struct client_call *call_admit(struct client_actor *a, struct client_connection *c, const struct call_request *request,
                               struct rpc_error *error)
{
    const struct method *counted_as = request->method != NULL ? request->method : request->counted_as;
    struct client_call *call = admit(a, c, request, error);
    if (counted_as == NULL) {
        return call;
    }
    if (call == NULL) {
        call_count_rejected(a, counted_as, error->code);
        return NULL;
    }
    call->counted_as = counted_as;
    a->metrics.started[counted_as->kind]++;
    return call;
}

void call_count_rejected(struct client_actor *a, const struct method *method, uint8_t code)
{
    ASSERT(code != GRPC_OK && code < METRICS_CODES);
    a->metrics.started[method->kind]++;
    a->metrics.handled[method->kind][code]++;
}

void call_release_share(struct client_actor *a, struct client_call *call)
{
    struct client_connection *c = call->connection;
    if (call_is_stranger(call)) {
        strangers_remove(&a->strangers, &call->stranger, call->long_lived);
    }
    if (call->credit == CREDIT_FREE) {
        c->has_free_call[call->long_lived] = false;
    } else if (call->credit == CREDIT_TAKEN) {
        credits_give(call->long_lived ? a->streams : a->requests, 1);
    }
    connection_discharge(c, call->bytes_held);
    c->open_calls--;
    /* The call is counted only now, because its user may have been proven late. */
    call_tally(a, call, &(struct load){.calls = 1, .refused = call->overloaded});
    leave_party(a, call);
}
