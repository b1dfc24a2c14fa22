/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_lock.c: waiting for a lock or for leadership: Lock and Unlock of the Lock service, Campaign of the Election
 * service.
 *
 * The queue has etcd's format, so that etcd's client libraries may wait in the same one. Each waiter creates the key
 * name + "/" + its lease in hexadecimal. The key with the lowest create revision holds the lock, or leads.
 *
 * A waiting call has two parts. The *client's call* is answered, or ends with its deadline, stream or connection. The
 * *worker*, an internal call, takes the steps. If the client is gone, the worker continues until its key is removed
 * from the queue:
 *
 *   GRANTING   the client has given no lease: create one of 60 seconds
 *   ENTERING   put the key
 *   LOOKING    read the key before ours, and check that ours still exists
 *   WAITING    watch both keys
 *   RECALLING  the put has timed out: find out whether it happened
 *   LEAVING    delete our key, or revoke the lease that was created
 *
 * A holder proves that it has the lock by its key and the key's create revision (trap 54). A write with the condition
 * "the create revision of KEY is REVISION" fails once the lease has ended, however late the write arrives.
 * docs/clients.md has an example.
 *
 * A client may call again with the same lease, for example on another node after it lost its connection. Its key then
 * exists already. The new call takes it over with a put, which keeps the create revision. A waiter deletes its key only
 * if no other call has put it since. So the old call, when it notices that its client is gone, does not delete the key
 * that the new call needs. In etcd it does.
 *
 * The calls may also run in the opposite order: the old call, delayed on a slow node, takes the key over from a retry
 * that already holds the lock. So a call that took a key over deletes it only if, in the same transaction, the queue
 * has an older key. Then no call can have been granted the lock with this key.
 *
 * After a timeout the key may be that of this call or of a retry, which may hold the lock by now. Only a receipt
 * (receipt.h) tells them apart, so the put asks for one. The *recall* is an empty write under the same name. It either
 * gets the put's answer, or leaves a receipt that keeps the put from happening later.
 *
 * Invariants
 *  1. waiter->client->state == waiter and waiter->worker->state == waiter, as long as the call in question exists.
 *  2. Until its key is removed, a waiter holds one credit of streams in addition to that of its client.
 *  3. Once the key was put, one of three things happens: the client is told that it has the lock, or the key is
 *     removed, or the worker gives up and the key expires with its lease. It gives up after LOCK_LEAVE_US, when the
 *     node stops, if the put has timed out and no receipt shows its outcome, or if it took the key over and the key is
 *     first in the queue.
 */
#include "client_lock.h"

#include "node/client/access/access.h"
#include "client_lease.h"
#include "client_methods.h"
#include "client_watch.h"

#include "api/rpc/rpc_election.h"
#include "api/rpc/rpc_lock.h"
#include "api/rpc/rpc_watch.h"

#include <stdio.h>
#include <string.h>

#define LOCK_TTL_S    60                         /* of a lease that the node creates, as in etcd */
#define LOCK_LEAVE_US (3600 * UINT64_C(1000000)) /* for leaving the queue; it should outlast an outage */

enum waiter_kind { WAITER_LOCK, WAITER_CAMPAIGN };

enum waiter_stage {
    WAITER_GRANTING,
    WAITER_ENTERING,
    WAITER_LOOKING,
    WAITER_WAITING,
    WAITER_RECALLING,
    WAITER_LEAVING
};

struct lock_waiter {
    enum waiter_kind kind;
    enum waiter_stage stage;
    struct client_call *client; /* NULL: it was answered or is gone */
    struct client_call *worker;
    struct lock_queue queue;
    struct bytes name, key, value;
    int64_t lease;
    bool lease_is_ours;      /* the node created it, so leaving revokes it */
    bool entered;            /* the key exists, as this call put it at put_revision */
    int64_t create_revision; /* of our key; the key and this revision are the fencing token */
    int64_t put_revision;
    int64_t expected_revision;   /* the mod revision that the put expects; 0: no key */
    struct receipt_name receipt; /* of the put, while its outcome is unknown */
    uint64_t leave_until_us;     /* 0: it is not leaving */
    struct call_watches watches;
    int64_t watch_id;     /* of the newest watch; older ones are from before the last LOOKING */
    int64_t own_watch_id; /* of the watch for our key; 0: none yet */
};

static const struct call_ops worker_ops;
static void look(struct client_actor *a, struct lock_waiter *w);

/* ---- queues --------------------------------------------------------------------------------------- */

void lock_queue_of(struct view name, struct lock_queue *out)
{
    struct buffer prefix = {0};
    buffer_append(&prefix, name.data, name.size);
    buffer_u8(&prefix, '/');
    out->prefix = (struct bytes){.data = prefix.data, .size = prefix.size};
    out->end = bytes_copy(bytes_view(&out->prefix));
    out->end.data[out->end.size - 1] = '/' + 1;
}

void lock_queue_free(struct lock_queue *queue)
{
    bytes_free(&queue->prefix);
    bytes_free(&queue->end);
}

struct query lock_queue_first(const struct lock_queue *queue)
{
    return (struct query){.kind = QUERY_RANGE,
                          .key = bytes_view(&queue->prefix),
                          .range_end = bytes_view(&queue->end),
                          .limit = 1,
                          .sort_order = SORT_ASCEND,
                          .sort_target = SORT_CREATE};
}

struct query lock_queue_last_below(const struct lock_queue *queue, int64_t max_create_revision)
{
    struct query q = lock_queue_first(queue);
    q.sort_order = SORT_DESCEND;
    q.max_create_revision = max_create_revision;
    return q;
}

bool lock_error_may_pass(enum err error)
{
    return error == ERR_TIMEOUT || error == ERR_NO_LEADER || error == ERR_NOT_LEADER || error == ERR_LEADER_CHANGED ||
           error == ERR_OVERLOAD || error == ERR_PARTITION_DOWN;
}

struct rpc_error lock_call_error(struct client_actor *a, const struct client_call *call, enum err error)
{
    return error == ERR_PARTITION_DOWN ? call_error(a, call, error) : rpc_lock_error(error);
}

static void propose_body(struct client_actor *a, struct client_call *call, const struct txn_body *body,
                         const struct receipt_name *receipt)
{
    struct buffer encoded = {0};
    txn_body_encode(body, &encoded);
    struct command command = {
        .op = COMMAND_TXN, .key = txn_body_first_key(body), .body = view_of(encoded.data, encoded.size)};
    if (receipt != NULL && receipt_is_wanted(receipt)) {
        command.flags = COMMAND_FORM_0_4;
        command.receipt = *receipt;
    }
    call_propose(a, call, &command);
    buffer_free(&encoded);
}

void lock_propose_guarded(struct client_actor *a, struct client_call *call, struct view key, int64_t create_revision,
                          const struct txn_op *op)
{
    struct txn_compare guard = {.result = TXN_EQUAL, .target = TXN_CREATE, .key = key, .number = create_revision};
    struct txn_op once = *op;
    struct txn_body body = {.compares = &guard, .compare_count = 1, .success = &once, .success_count = 1};
    propose_body(a, call, &body, NULL);
}

/* ---- the end -------------------------------------------------------------------------------------- */

/* The worker's ops->closed: all steps are done. */
static void worker_closed(struct client_actor *a, struct client_call *worker)
{
    struct lock_waiter *w = worker->state;
    worker->state = NULL;
    if (w->client != NULL) {
        w->client->state = NULL; /* it is about to end too */
    }
    call_watch_close(a, &w->watches);
    credits_give(a->streams, 1);
    lock_queue_free(&w->queue);
    bytes_free(&w->name);
    bytes_free(&w->key);
    bytes_free(&w->value);
    mem_free(w);
}

static void recall(struct client_actor *a, struct lock_waiter *w)
{
    struct txn_op nothing = {.kind = TXN_DELETE_RANGE, .key = bytes_view(&w->key), .range_end = bytes_view(&w->key)};
    struct txn_body body = {.success = &nothing, .success_count = 1};
    w->stage = WAITER_RECALLING;
    propose_body(a, w->worker, &body, &w->receipt);
}

/* Deletes our key, unless another call with the same lease has put it since or may hold the lock with it. */
static void remove_key(struct client_actor *a, struct lock_waiter *w)
{
    ASSERT(w->entered);
    ASSERT(w->create_revision <= w->put_revision);
    bool took_over = w->create_revision < w->put_revision;
    struct txn_op removal = {.kind = TXN_DELETE_RANGE, .key = bytes_view(&w->key)};
    struct txn_compare is_first = {.result = TXN_GREATER,
                                   .target = TXN_CREATE,
                                   .key = bytes_view(&w->queue.prefix),
                                   .range_end = bytes_view(&w->queue.end),
                                   .number = w->create_revision - 1};
    struct txn_body unless_first = {.compares = &is_first, .compare_count = 1, .failure = &removal, .failure_count = 1};
    struct txn_op step = took_over ? (struct txn_op){.kind = TXN_TXN, .txn = &unless_first} : removal;
    struct txn_compare is_ours = {
        .result = TXN_EQUAL, .target = TXN_MOD, .key = bytes_view(&w->key), .number = w->put_revision};
    struct txn_body body = {.compares = &is_ours, .compare_count = 1, .success = &step, .success_count = 1};
    propose_body(a, w->worker, &body, NULL);
}

static void leave(struct client_actor *a, struct lock_waiter *w)
{
    ASSERT(w->client == NULL);
    ASSERT(w->worker->step.state == STEP_IDLE);
    call_set_timer(a, w->worker, UINT64_MAX);
    if (w->leave_until_us == 0) {
        w->leave_until_us = a->now_us + LOCK_LEAVE_US;
    }
    bool is_in_doubt = receipt_is_wanted(&w->receipt);
    if (a->now_us >= w->leave_until_us || (!w->lease_is_ours && !w->entered && !is_in_doubt)) {
        call_finish(a, w->worker);
        return;
    }
    w->stage = WAITER_LEAVING;
    w->worker->trusted = true; /* a user who has lost the right must not block the queue */
    if (is_in_doubt) {
        recall(a, w);
        return;
    }
    if (w->lease_is_ours) {
        struct command revoke = {.op = COMMAND_LEASE_REVOKE, .lease_id = w->lease};
        call_propose(a, w->worker, &revoke);
        return;
    }
    remove_key(a, w);
}

/* Tell the client why it does not get the lock, then leave the queue. */
static void give_up(struct client_actor *a, struct lock_waiter *w, struct rpc_error error)
{
    struct client_call *client = w->client;
    if (client != NULL) {
        w->client = NULL;
        client->state = NULL;
        call_fail(a, client, error);
    }
    leave(a, w);
}

/* ops->closed of the client's call: it ended without an answer from this file. */
static void client_closed(struct client_actor *a, struct client_call *client)
{
    struct lock_waiter *w = client->state;
    if (w == NULL) {
        return;
    }
    client->state = NULL;
    w->client = NULL;
    switch (w->stage) {
    case WAITER_GRANTING:
    case WAITER_ENTERING:
        break; /* the step may still succeed; its reply shows what has to be removed */
    case WAITER_LOOKING:
    case WAITER_WAITING:
        call_forget_step(a, w->worker);
        leave(a, w);
        break;
    case WAITER_RECALLING:
    case WAITER_LEAVING:
        break;
    }
}

/* ---- being first ---------------------------------------------------------------------------------- */

static void answer(struct client_actor *a, struct lock_waiter *w, int64_t revision)
{
    struct client_call *client = w->client;
    struct response_header header = call_header(a, revision);
    switch (w->kind) {
    case WAITER_LOCK: {
        struct view key = bytes_view(&w->key);
        rpc_lock_write(&header, key, call_reserve(a, client, rpc_lock_size(&header, key)));
        break;
    }
    case WAITER_CAMPAIGN: {
        struct leader_key leader = {.name = bytes_view(&w->name),
                                    .key = bytes_view(&w->key),
                                    .create_revision = w->create_revision,
                                    .lease = w->lease};
        rpc_campaign_write(&header, &leader, call_reserve(a, client, rpc_campaign_size(&header, &leader)));
        break;
    }
    }
    w->client = NULL;
    client->state = NULL;
    call_finish(a, w->worker); /* frees the waiter */
    call_commit(a, client);
    call_finish(a, client);
}

/* ---- entering ------------------------------------------------------------------------------------- */

/* Puts the key if it is as expected, and reads it otherwise. */
static void put_key(struct client_actor *a, struct lock_waiter *w, bool may_use_receipt)
{
    struct view key = bytes_view(&w->key);
    struct txn_compare expected = {.result = TXN_EQUAL, .target = TXN_MOD, .key = key, .number = w->expected_revision};
    struct txn_op put = {.kind = TXN_PUT, .key = key, .value = bytes_view(&w->value), .lease = w->lease};
    struct txn_op read = {.kind = TXN_RANGE, .range = {.key = key, .keys_only = true}};
    struct txn_body body = {.compares = &expected,
                            .compare_count = 1,
                            .success = &put,
                            .success_count = 1,
                            .failure = &read,
                            .failure_count = 1};
    ASSERT(!receipt_is_wanted(&w->receipt));
    /* Revoking our own lease removes the key whether or not the put happened. */
    if (may_use_receipt && !w->lease_is_ours) {
        w->receipt.request[0] = random_next(&a->random);
        w->receipt.request[1] = (checksum64(key) ^ a->state.member_id) | 1;
    }
    w->stage = WAITER_ENTERING;
    propose_body(a, w->worker, &body, &w->receipt);
}

static void enter(struct client_actor *a, struct lock_waiter *w)
{
    uint64_t positive = w->lease < 0 ? 0 - (uint64_t)w->lease : (uint64_t)w->lease;
    char hex[24];
    int size = snprintf(hex, sizeof hex, "%s%" PRIx64, w->lease < 0 ? "-" : "", positive);
    ASSERT(size > 0);
    struct buffer key = {0};
    buffer_append(&key, w->queue.prefix.data, w->queue.prefix.size);
    buffer_append(&key, hex, (size_t)size);
    w->key = (struct bytes){.data = key.data, .size = key.size};
    put_key(a, w, true);
}

static void granted(struct client_actor *a, struct lock_waiter *w)
{
    w->lease_is_ours = true;
    if (w->client == NULL) {
        leave(a, w);
    } else {
        enter(a, w);
    }
}

/* Handles the answer to the put, or to its recall. */
static void entered(struct client_actor *a, struct lock_waiter *w, const struct result *result)
{
    ASSERT(result->response_count == 1);
    const struct result *inner = result->responses[0].result;
    w->receipt = (struct receipt_name){0};
    w->entered = result->responses[0].kind == TXN_PUT;
    if (w->entered) {
        w->put_revision = inner->revision;
        if (w->expected_revision == 0) {
            w->create_revision = inner->revision;
        }
    } else if (inner->kv_count > 0) {
        w->expected_revision = inner->kvs[0].mod_revision;
        w->create_revision = inner->kvs[0].create_revision;
    } else {
        w->expected_revision = 0;
    }
    if (w->client == NULL) {
        leave(a, w);
    } else if (w->entered) {
        look(a, w);
    } else {
        put_key(a, w, true);
    }
}

/* ---- waiting -------------------------------------------------------------------------------------- */

/* Read our key and the one before it, at the same revision. */
static void look(struct client_actor *a, struct lock_waiter *w)
{
    w->stage = WAITER_LOOKING;
    struct txn_op ranges[2] = {
        {.kind = TXN_RANGE, .range = {.key = bytes_view(&w->key)}},
        {.kind = TXN_RANGE, .range = lock_queue_last_below(&w->queue, w->create_revision - 1)},
    };
    struct txn_body body = {.success = ranges, .success_count = 2};
    struct buffer encoded = {0};
    txn_body_encode(&body, &encoded);
    struct query query = {.kind = QUERY_TXN, .body = view_of(encoded.data, encoded.size)};
    call_query(a, w->worker, &query);
    buffer_free(&encoded);
}

static struct rpc_error expired_error(const struct lock_waiter *w)
{
    return w->kind == WAITER_LOCK ? rpc_error_lock_expired : rpc_error_campaign_expired;
}

static void watch_key(struct client_actor *a, struct lock_waiter *w, struct view key, int64_t revision)
{
    struct watch_call request = {.kind = WATCH_CALL_CREATE,
                                 .key = key,
                                 .start_revision = revision,
                                 .watch_id = ++w->watch_id,
                                 .options.no_put = true};
    call_watch(a, w->worker, &w->watches, &request);
}

static void looked(struct client_actor *a, struct lock_waiter *w, const struct result *result)
{
    ASSERT(result->response_count == 2);
    const struct result *own = result->responses[0].result;
    const struct result *before = result->responses[1].result;
    if (own->kv_count == 0 || own->kvs[0].create_revision != w->create_revision) {
        w->entered = false;
        give_up(a, w, expired_error(w));
        return;
    }
    if (before->kv_count == 0) {
        answer(a, w, result->revision);
        return;
    }
    w->stage = WAITER_WAITING;
    if (w->own_watch_id == 0) {
        w->own_watch_id = w->watch_id + 1;
        watch_key(a, w, bytes_view(&w->key), result->revision + 1);
    }
    watch_key(a, w, before->kvs[0].key, result->revision + 1);
}

/* The key before ours was deleted, or a watch has to be created again: look again. */
static void look_again(struct client_actor *a, struct lock_waiter *w)
{
    struct watch_call request = {.kind = WATCH_CALL_CANCEL, .watch_id = w->watch_id};
    call_watch(a, w->worker, &w->watches, &request);
    look(a, w);
}

static void worker_watch(struct client_actor *a, struct client_call *worker, const struct client_watch *m,
                         const struct watch_response *response)
{
    struct lock_waiter *w = worker->state;
    UNUSED(m);
    if (!call_watch_taken(&w->watches, response)) {
        return;
    }
    call_watch_done(a, &w->watches, response);
    if (w->stage != WAITER_WAITING || (response->watch_id != w->watch_id && response->watch_id != w->own_watch_id &&
                                       response->kind != WATCH_RESPONSE_REFUSED)) {
        return;
    }
    switch (response->kind) {
    case WATCH_RESPONSE_CREATED:
    case WATCH_RESPONSE_PROGRESS:
    case WATCH_RESPONSE_TAKEN:
        return;
    case WATCH_RESPONSE_EVENTS: /* the watch is only for deletions */
        if (response->watch_id == w->own_watch_id) {
            w->entered = false;
            give_up(a, w, expired_error(w));
            return;
        }
        look_again(a, w);
        return;
    case WATCH_RESPONSE_CANCELED:
        if (response->compact_revision != 0) { /* the watch lagged, and its history was compacted */
            if (response->watch_id == w->own_watch_id) {
                w->own_watch_id = 0;
            }
            look_again(a, w);
            return;
        }
        break;
    case WATCH_RESPONSE_REFUSED:
        break;
    }
    give_up(a, w, rpc_error_of(ERR_OVERLOAD)); /* no memory for another watcher */
}

/* ---- the worker's steps --------------------------------------------------------------------------- */

static void worker_reply(struct client_actor *a, struct client_call *worker, const struct result *result)
{
    struct lock_waiter *w = worker->state;
    switch (w->stage) {
    case WAITER_GRANTING:
        granted(a, w);
        return;
    case WAITER_ENTERING:
    case WAITER_RECALLING:
        entered(a, w, result);
        return;
    case WAITER_LOOKING:
        looked(a, w, result);
        return;
    case WAITER_LEAVING:
        call_finish(a, worker);
        return;
    case WAITER_WAITING:
        break;
    }
    ASSERT(w->stage == WAITER_LOOKING); /* no step was in progress */
}

static void worker_refused(struct client_actor *a, struct client_call *worker, enum err error)
{
    struct lock_waiter *w = worker->state;
    switch (w->stage) {
    case WAITER_GRANTING:
        /* after a timeout the lease may exist, and then it must be revoked */
        w->lease_is_ours = error == ERR_TIMEOUT;
        give_up(a, w, lock_call_error(a, worker, error));
        return;
    case WAITER_ENTERING:
        if (error != ERR_TIMEOUT) {
            w->receipt = (struct receipt_name){0}; /* the put certainly had no effect */
        }
        if (error == ERR_RECEIPTS_FULL && w->client != NULL) {
            put_key(a, w, false);
        } else {
            give_up(a, w, lock_call_error(a, worker, error));
        }
        return;
    case WAITER_LOOKING:
    case WAITER_RECALLING:
    case WAITER_LEAVING:
        if (lock_error_may_pass(error)) {
            call_set_timer(a, worker, a->now_us + LOCK_RETRY_US);
        } else if (w->stage == WAITER_LOOKING) {
            give_up(a, w, lock_call_error(a, worker, error));
        } else {
            call_finish(a, worker); /* the key has gone with its lease, or was never put */
        }
        return;
    case WAITER_WAITING:
        break;
    }
    ASSERT(w->stage == WAITER_LOOKING);
}

static void worker_timer(struct client_actor *a, struct client_call *worker)
{
    struct lock_waiter *w = worker->state;
    if (w->stage == WAITER_LOOKING) {
        look(a, w);
    } else {
        ASSERT(w->stage == WAITER_RECALLING || w->stage == WAITER_LEAVING);
        leave(a, w);
    }
}

/* When the node stops, the client's call ends, and the worker leaves the queue if there is time. */
static const struct call_ops worker_ops = {
    .long_lived = true,
    .reply = worker_reply,
    .refused = worker_refused,
    .watch = worker_watch,
    .timer = worker_timer,
    .stopping = call_goes_on,
    .closed = worker_closed,
};

/* ---- requests ------------------------------------------------------------------------------------- */

static void begin(struct client_actor *a, struct client_call *client, enum waiter_kind kind, struct view name,
                  struct view value, int64_t lease)
{
    if (!credits_take(a->streams, 1)) {
        call_fail(a, client, rpc_error_too_many_streams);
        return;
    }
    /* Each step repeats the name several times, and must fit the limit for requests. */
    if (8 * (name.size + 64) + 2 * value.size > a->config.request_bytes_max) {
        credits_give(a->streams, 1);
        call_fail(a, client, rpc_lock_error(ERR_TOO_LARGE));
        return;
    }
    struct lock_waiter *w = mem_zalloc(sizeof *w);
    w->kind = kind;
    w->client = client;
    client->state = w;
    w->worker = call_create_internal(a, &worker_ops);
    w->worker->state = w;
    access_inherit(w->worker, client);
    lock_queue_of(name, &w->queue);
    call_follow_keys(client, bytes_view(&w->queue.prefix), bytes_view(&w->queue.end));
    w->name = bytes_copy(name);
    w->value = bytes_copy(value);
    w->lease = lease;
    if (lease != 0) {
        enter(a, w);
        return;
    }
    w->lease = client_lease_id(a);
    w->stage = WAITER_GRANTING;
    struct command grant = {.op = COMMAND_LEASE_GRANT, .lease_id = w->lease, .ttl_s = LOCK_TTL_S};
    call_propose(a, w->worker, &grant);
}

static void lock_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct lock_request request;
    enum err error = rpc_lock_decode(message, &request);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    begin(a, call, WAITER_LOCK, request.name, (struct view){0}, request.lease);
}

const struct call_ops client_lock_ops = {
    .long_lived = true, .follows_cluster = true, .message = lock_message, .closed = client_closed};

static void campaign_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct campaign_request request;
    enum err error = rpc_campaign_decode(message, &request);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    begin(a, call, WAITER_CAMPAIGN, request.name, request.value, request.lease);
}

const struct call_ops client_campaign_ops = {
    .long_lived = true, .follows_cluster = true, .message = campaign_message, .closed = client_closed};

/* ---- Unlock --------------------------------------------------------------------------------------- */

static void unlock_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct view key;
    enum err error = rpc_unlock_decode(message, &key);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    struct command removal = {.op = COMMAND_DELETE_RANGE, .key = key};
    if (key.size == 0) {
        error = ERR_KEY_EMPTY;
    } else if (command_size(&removal) > a->config.request_bytes_max) {
        error = ERR_TOO_LARGE;
    }
    if (error != OK) {
        call_fail(a, call, lock_call_error(a, call, error));
        return;
    }
    call_propose(a, call, &removal);
}

const struct call_ops client_unlock_ops = {.message = unlock_message, .reply = call_reply_bare};
