/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_lease.c: the methods of etcd's Lease service. Grants, revocations and look-ups take one step each, as in
 * client_kv.c. Keepalives are gathered into batches.
 *
 * All keepalives that arrive in one round of the actor, or while a batch is in progress, go into the next batch, for
 * all streams of the actor together.
 *
 * In: LeaseKeepAliveRequests of any number of streams. Out: one batch at a time, sent by an internal call. With the
 * reply, each request is answered on its stream.
 *
 * A batch is first sent as QUERY_LEASE_RENEW, which writes nothing before its reply (node/consensus/raft_renewals.h).
 * If that does not succeed, or the feature level is too low, it is proposed as COMMAND_LEASE_KEEPALIVE. The next batch
 * then starts at least KEEPALIVE_PACE_US later. Without the pace, thousands of keepalives a second would become as many
 * commits.
 *
 * A batch that was certainly lost is proposed again, like every write. A batch that gets no reply, for example because
 * the connection to the leader broke, is proposed again after a while too: all other keepalives wait for it, and
 * renewing a lease twice does no harm. The overdue attempt stays open, and the first attempt that succeeds completes
 * the batch, because on an overloaded node a retry is no faster than the original. If there is no reply within the
 * request timeout, the streams of the batch end, and their clients open new ones.
 *
 * Invariants
 *  1. Requests wait in the order of their arrival, and the first `sent` of them are the current batch. So the answers
 *     on a stream have the order of its requests.
 *  2. A stream's state exists as long as its call or a waiting request refers to it.
 *  3. The queue is limited: the number of requests by KEEPALIVES_WAITING_MAX, and each request, with its answer until
 *     the socket has taken that, by the clients' credits for bytes.
 *  4. All open attempts belong to the current batch. A reply to an earlier batch says nothing about later requests.
 */
#include "client_lease.h"

#include "client_methods.h"

#include "api/rpc/rpc_lease.h"
#include "shared_lease.h"

#include <string.h>

#define KEEPALIVE_BATCH_MAX ((size_t)8192) /* ids in one entry: 64 KiB */
#define KEEPALIVE_PACE_US   UINT64_C(2000)
/* Each wait for a reply is twice as long as the one before, so a batch is retried after 1/8, 3/8 and 7/8 of the request
 * timeout. */
#define KEEPALIVE_RETRIES_MAX 3
#define KEEPALIVE_BYTES       64 /* charged for a request and its answer */

_Static_assert(1000 % (1 << KEEPALIVE_RETRIES_MAX) == 0, "the waits divide a timeout in milliseconds without rounding");

/* The state of a LeaseKeepAlive call. */
struct keepalive_stream {
    struct client_call *call; /* NULL: the call has ended */
    size_t waiting;           /* requests without an answer */
    /* requests charged to the call: those without an answer, and those whose answer is in its queue */
    size_t charged;
};

struct keepalive {
    struct keepalive_stream *stream;
    int64_t id;
};

_Static_assert(sizeof(struct keepalive) == KEEPALIVE_WAITING_BYTES, "as counted by limits");

struct keepalives {
    struct client_call *call; /* internal call that proposes the batches; NULL: not created yet, or ended by a stop */
    struct keepalive *items;  /* a queue: items[first .. first + count - 1] */
    size_t first, count, capacity;
    size_t sent;
    /* The earlier attempts of the current batch. `call` has the newest. */
    struct client_call *overdue[KEEPALIVE_RETRIES_MAX];
    size_t overdue_count;
    const struct client_call *reader; /* the attempt that is a read; NULL: all go through the log */
    uint64_t next_at_us;              /* no batch starts before this time */
    uint64_t until_us;                /* the current batch fails at this time */
    uint64_t patience_us;             /* time without a reply after which the batch is proposed again */
};

int64_t client_lease_id(struct client_actor *a)
{
    int64_t id = 0;
    while (id == 0 || shared_lease_has_id(id)) {
        id = (int64_t)(random_next(&a->random) >> 1);
    }
    return id;
}

/* ---- LeaseGrant ----------------------------------------------------------------------------------- */

/* The state of a LeaseGrant call. If the node chose the id and it exists already, another one is chosen. */
struct grant {
    struct command command;
    bool drawn;
};

static void grant_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct command command;
    enum err error = rpc_lease_grant_decode(message, rpc_lease_ttl_min_s(a->config.raft.election_timeout_ms), &command);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    struct grant *grant = mem_zalloc(sizeof *grant);
    grant->drawn = command.lease_id == 0;
    if (grant->drawn) {
        command.lease_id = client_lease_id(a);
    }
    grant->command = command;
    call->state = grant;
    call_propose(a, call, &command);
}

static void grant_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    struct grant *grant = call->state;
    if (error == ERR_LEASE_EXISTS && grant->drawn) {
        grant->command.lease_id = client_lease_id(a);
        call_propose(a, call, &grant->command);
        return;
    }
    call_fail_with(a, call, error);
}

static void grant_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct response_header header = call_header(a, result->revision);
    rpc_lease_grant_write(&header, result, call_reserve(a, call, rpc_lease_grant_size(&header, result)));
    call_commit(a, call);
    call_finish(a, call);
}

const struct call_ops client_lease_grant_ops = {
    .message = grant_message, .refused = grant_refused, .reply = grant_reply, .closed = call_free_state};

/* ---- LeaseRevoke ---------------------------------------------------------------------------------- */

static void revoke_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct command command;
    enum err error = rpc_lease_revoke_decode(message, &command);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    call_propose(a, call, &command);
}

const struct call_ops client_lease_revoke_ops = {.message = revoke_message, .reply = call_reply_bare};

/* ---- LeaseTimeToLive, LeaseLeases ------------------------------------------------------------------ */

static void time_to_live_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct query query;
    enum err error = rpc_lease_time_to_live_decode(message, &query);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    call_query(a, call, &query);
}

static void time_to_live_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct response_header header = call_header(a, result->revision);
    uint8_t *room = call_reserve_or_fail(a, call, rpc_lease_time_to_live_size(&header, result));
    if (room != NULL) {
        rpc_lease_time_to_live_write(&header, result, room);
        call_commit(a, call);
        call_finish(a, call);
    }
}

const struct call_ops client_lease_time_to_live_ops = {.message = time_to_live_message, .reply = time_to_live_reply};

static void leases_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct query query;
    enum err error = rpc_lease_leases_decode(message, &query);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    call_query(a, call, &query);
}

static void leases_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct response_header header = call_header(a, result->revision);
    uint8_t *room = call_reserve_or_fail(a, call, rpc_lease_leases_size(&header, result));
    if (room != NULL) {
        rpc_lease_leases_write(&header, result, room);
        call_commit(a, call);
        call_finish(a, call);
    }
}

const struct call_ops client_lease_leases_ops = {.message = leases_message, .reply = leases_reply};

/* ---- LeaseKeepAlive: the batches ------------------------------------------------------------------- */

static void stream_let_go(struct keepalive_stream *stream)
{
    if (stream->call == NULL && stream->waiting == 0) {
        mem_free(stream);
    }
}

/* Remove the first waiting request from the queue. The caller must then call request_done. */
static struct keepalive take_first(struct keepalives *k)
{
    ASSERT(k->count > 0);
    struct keepalive taken = k->items[k->first++];
    k->count--;
    if (k->count == 0) {
        k->first = 0;
    }
    return taken;
}

static void request_done(struct keepalive_stream *stream)
{
    ASSERT(stream->waiting > 0);
    stream->waiting--;
    stream_let_go(stream);
}

static void drop_dead(struct keepalives *k)
{
    while (k->count > 0 && k->items[k->first].stream->call == NULL) {
        request_done(take_first(k).stream);
    }
}

static void send_batch(struct client_actor *a, struct keepalives *k, bool propose)
{
    struct buffer ids = {0};
    for (size_t i = 0; i < k->sent; i++) {
        buffer_u64(&ids, (uint64_t)k->items[k->first + i].id);
    }
    if (propose) {
        k->next_at_us = a->now_us + KEEPALIVE_PACE_US;
        call_propose(a, k->call, &(struct command){.op = COMMAND_LEASE_KEEPALIVE, .ids = view_of(ids.data, ids.size)});
    } else {
        k->reader = k->call;
        call_query(a, k->call, &(struct query){.kind = QUERY_LEASE_RENEW, .body = view_of(ids.data, ids.size)});
    }
    buffer_free(&ids);
    call_set_timer(a, k->call, a->now_us + k->patience_us);
}

void keepalives_flush(struct client_actor *a)
{
    struct keepalives *k = a->keepalives;
    if (k == NULL || k->sent > 0 || k->call == NULL) {
        return;
    }
    drop_dead(k);
    if (k->count == 0) {
        return;
    }
    if (a->now_us < k->next_at_us && !a->stopping) {
        call_set_timer(a, k->call, k->next_at_us);
        return;
    }
    ASSERT(k->overdue_count == 0);
    ASSERT(k->reader == NULL);
    k->sent = MIN(k->count, KEEPALIVE_BATCH_MAX);
    k->until_us = a->now_us + a->request_timeout_us;
    k->patience_us = a->request_timeout_us >> KEEPALIVE_RETRIES_MAX;
    send_batch(a, k, false);
}

/* Answers have left the queue: refund their charge. */
static void keepalive_drained(struct client_actor *a, struct client_call *call)
{
    struct keepalive_stream *stream = call->state;
    call_refund(a, call, (stream->charged - stream->waiting) * KEEPALIVE_BYTES);
    stream->charged = stream->waiting;
}

static void answer(struct client_actor *a, struct keepalive_stream *stream, const struct response_header *header,
                   const struct lease_info *lease)
{
    struct client_call *call = stream->call;
    rpc_lease_keepalive_write(header, lease, call_reserve(a, call, rpc_lease_keepalive_size(header, lease)));
    call_commit(a, call);
    if (call->input == INPUT_HALF_CLOSED && stream->waiting == 1) { /* it was the last request */
        call_finish(a, call);
    } else if (!call->drain_wanted) {
        call_want_drained(a, call, ANSWER_BYTES_UNCHARGED);
    }
}

/* Cancels the attempts that are still open (invariant 4). */
static void end_batch(struct client_actor *a, struct keepalives *k)
{
    while (k->overdue_count > 0) {
        call_finish(a, k->overdue[0]); /* batch_closed removes it */
    }
    call_forget_step(a, k->call);
    call_set_timer(a, k->call, UINT64_MAX);
    k->reader = NULL;
    k->sent = 0;
}

/* The read could not renew the leases, so the batch needs the log. If the read is overdue, its retry is a proposal
 * already. */
static void propose_instead(struct client_actor *a, struct keepalives *k)
{
    if (k->reader == k->call) {
        k->reader = NULL;
        send_batch(a, k, true);
    }
}

static void batch_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct keepalives *k = call->state;
    struct response_header header = call_header(a, result->revision);
    if (call == k->reader && !result->succeeded) {
        propose_instead(a, k);
        return;
    }
    ASSERT(result->lease_count == k->sent);
    for (size_t i = 0; i < result->lease_count; i++) {
        struct keepalive asked = take_first(k);
        ASSERT(asked.id == result->leases[i].id);
        if (asked.stream->call != NULL) {
            answer(a, asked.stream, &header, &result->leases[i]);
        }
        request_done(asked.stream);
    }
    end_batch(a, k);
}

/* An attempt failed, or its outcome is unknown. If the batch fails with it, end its streams, so that their clients
 * start again. */
static void batch_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    struct keepalives *k = call->state;
    if (call != k->call || (error == ERR_OVERLOAD && k->overdue_count > 0)) {
        return; /* another attempt may still succeed, and the timer is running */
    }
    if (call == k->reader && error != ERR_TIMEOUT) { /* for example, this node lags too far for reads */
        propose_instead(a, k);
        return;
    }
    if (error == ERR_TIMEOUT && a->state.leader_id == 0) {
        error = ERR_NO_LEADER;
    }
    for (size_t left = k->sent; left > 0; left--) {
        struct keepalive asked = take_first(k);
        if (asked.stream->call != NULL) {
            call_fail_with(a, asked.stream->call, error);
        }
        request_done(asked.stream);
    }
    end_batch(a, k);
}

static void open_call(struct client_actor *a, struct keepalives *k, const struct call_ops *ops)
{
    k->call = call_create_internal(a, ops);
    k->call->state = k;
    k->call->uncounted = true;
}

/* The current batch got no reply in time, or the pace allows the next one. */
static void batch_timer(struct client_actor *a, struct client_call *call)
{
    struct keepalives *k = call->state;
    ASSERT(call == k->call);
    if (k->sent == 0) {
        return; /* the flush that follows starts the next batch */
    }
    if (a->now_us >= k->until_us) {
        batch_refused(a, call, ERR_TIMEOUT);
        return;
    }
    k->patience_us *= 2;
    if (k->patience_us > k->until_us - a->now_us) {
        k->patience_us = k->until_us - a->now_us;
    }
    ASSERT(k->overdue_count < KEEPALIVE_RETRIES_MAX);
    k->overdue[k->overdue_count++] = call;
    open_call(a, k, call->ops);
    send_batch(a, k, true);
}

/* The newest call ends only when the node stops serving. That also ends the overdue calls and the clients' streams, so
 * those need no response here. */
static void batch_closed(struct client_actor *a, struct client_call *call)
{
    struct keepalives *k = call->state;
    UNUSED(a);
    for (size_t i = 0; i < k->overdue_count; i++) {
        if (k->overdue[i] == call) {
            k->overdue[i] = k->overdue[--k->overdue_count];
            return;
        }
    }
    ASSERT(call == k->call);
    k->call = NULL;
    k->reader = NULL;
    k->sent = 0;
}

static const struct call_ops batch_ops = {
    .reply = batch_reply, .refused = batch_refused, .closed = batch_closed, .timer = batch_timer};

static struct keepalives *keepalives_of(struct client_actor *a)
{
    if (a->keepalives == NULL) {
        a->keepalives = mem_zalloc(sizeof(struct keepalives));
    }
    if (a->keepalives->call == NULL && !a->stopping) {
        open_call(a, a->keepalives, &batch_ops);
    }
    return a->keepalives;
}

void keepalives_free(struct keepalives *k)
{
    if (k == NULL) {
        return;
    }
    while (k->count > 0) {
        request_done(take_first(k).stream);
    }
    mem_free(k->items);
    mem_free(k);
}

/* ---- LeaseKeepAlive: the streams ------------------------------------------------------------------- */

static void keepalive_message(struct client_actor *a, struct client_call *call, struct view message)
{
    int64_t id = 0;
    enum err error = rpc_lease_keepalive_decode(message, &id);
    struct keepalives *k = keepalives_of(a);
    if (error == OK && (k->count >= KEEPALIVES_WAITING_MAX || !call_charge(a, call, KEEPALIVE_BYTES))) {
        error = ERR_OVERLOAD;
    }
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    struct keepalive_stream *stream = call->state;
    if (stream == NULL) {
        stream = mem_zalloc(sizeof *stream);
        stream->call = call;
        call->state = stream;
    }
    QUEUE_RESERVE(k->items, k->first, k->count, k->capacity);
    k->items[k->first + k->count++] = (struct keepalive){.stream = stream, .id = id};
    stream->waiting++;
    stream->charged++;
}

static void keepalive_half_closed(struct client_actor *a, struct client_call *call)
{
    const struct keepalive_stream *stream = call->state;
    if (stream == NULL || stream->waiting == 0) {
        call_finish(a, call);
    }
}

static void keepalive_closed(struct client_actor *a, struct client_call *call)
{
    struct keepalive_stream *stream = call->state;
    UNUSED(a);
    if (stream != NULL) {
        call->state = NULL;
        stream->call = NULL;
        stream_let_go(stream);
    }
}

const struct call_ops client_lease_keepalive_ops = {.long_lived = true,
                                                    .follows_cluster = true,
                                                    .message = keepalive_message,
                                                    .half_closed = keepalive_half_closed,
                                                    .drained = keepalive_drained,
                                                    .closed = keepalive_closed};
