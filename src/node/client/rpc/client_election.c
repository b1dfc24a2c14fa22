/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_election.c: the Election service except Campaign, which is in client_lock.c. Proclaim, Leader and Resign take
 * one step each. Observe streams which client leads, and what the leader proclaims.
 *
 * Observe sends the first key of the election's queue (client_lock.h) and watches it. A put is the next proclamation.
 * After a deletion it looks for the first key again. If the queue is empty, it watches the whole queue until a key
 * appears. The watch actor's credit limits what is queued. So a client that reads slowly gets everything later, and a
 * client that falls behind a compaction continues with the current leader.
 */
#include "client_methods.h"
#include "client_lock.h"
#include "node/client/access/access.h"
#include "client_watch.h"

#include "api/rpc/rpc_election.h"
#include "api/rpc/rpc_lock.h"
#include "api/rpc/rpc_watch.h"

/* ---- Proclaim, Resign ----------------------------------------------------------------------------- */

static void election_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    call_fail(a, call, lock_call_error(a, call, error));
}

/* Check the request without the store. False: the call has failed. */
static bool check_leader(struct client_actor *a, struct client_call *call, enum err error,
                         const struct leader_request *request)
{
    if (error != OK) {
        call_fail_with(a, call, error);
    } else if (!request->given) {
        call_fail(a, call, rpc_error_leader_missing);
    } else if (request->leader.key.size == 0) {
        call_fail(a, call, rpc_lock_error(ERR_KEY_EMPTY));
    } else if (3 * request->leader.key.size + request->value.size + 256 >
               /* the log entry has the key three times: in its header, the compare and the operation */
               a->config.request_bytes_max) {
        call_fail(a, call, rpc_lock_error(ERR_TOO_LARGE));
    } else {
        return true;
    }
    return false;
}

static void proclaim_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct leader_request request;
    enum err error = rpc_proclaim_decode(message, &request);
    if (check_leader(a, call, error, &request)) {
        struct txn_op put = {
            .kind = TXN_PUT, .key = request.leader.key, .value = request.value, .lease = request.leader.lease};
        lock_propose_guarded(a, call, request.leader.key, request.leader.create_revision, &put);
    }
}

static void proclaim_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    if (result->succeeded) {
        call_reply_bare(a, call, result);
    } else {
        call_fail(a, call, rpc_error_not_elected);
    }
}

const struct call_ops client_proclaim_ops = {
    .message = proclaim_message, .reply = proclaim_reply, .refused = election_refused};

static void resign_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct leader_request request;
    enum err error = rpc_resign_decode(message, &request);
    if (check_leader(a, call, error, &request)) {
        struct txn_op removal = {.kind = TXN_DELETE_RANGE, .key = request.leader.key};
        lock_propose_guarded(a, call, request.leader.key, request.leader.create_revision, &removal);
    }
}

/* A client that no longer leads has nothing to resign, which is not an error. */
const struct call_ops client_resign_ops = {
    .message = resign_message, .reply = call_reply_bare, .refused = election_refused};

/* ---- Leader --------------------------------------------------------------------------------------- */

static void leader_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct view name;
    enum err error = rpc_leader_decode(message, &name);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    struct lock_queue queue;
    lock_queue_of(name, &queue);
    struct query query = lock_queue_first(&queue);
    call_query(a, call, &query);
    lock_queue_free(&queue);
}

static size_t send_leader(struct client_actor *a, struct client_call *call, int64_t revision,
                          const struct key_value *kv)
{
    struct response_header header = call_header(a, revision);
    size_t size = rpc_leader_size(&header, kv);
    rpc_leader_write(&header, kv, call_reserve(a, call, size));
    call_commit(a, call);
    return size;
}

static void leader_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    if (result->kv_count == 0) {
        call_fail(a, call, rpc_error_no_leader_elected);
        return;
    }
    (void)send_leader(a, call, result->revision, &result->kvs[0]);
    call_finish(a, call);
}

const struct call_ops client_leader_ops = {
    .message = leader_message, .reply = leader_reply, .refused = election_refused};

/* ---- Observe -------------------------------------------------------------------------------------- */

struct observer {
    struct lock_queue queue;
    struct call_watches watches;
    int64_t watch_id; /* of the newest watch; responses to earlier ones are ignored */
    bool watching;
    bool has_head;         /* the watch is for one key, not for the whole queue */
    struct bytes sent_key; /* the key that was sent last, and its mod revision */
    int64_t sent_revision;
};

static void observe_look(struct client_actor *a, struct client_call *call)
{
    struct observer *o = call->state;
    o->watching = false;
    struct query query = lock_queue_first(&o->queue);
    call_query(a, call, &query);
}

static void observe_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct view name;
    enum err error = rpc_leader_decode(message, &name);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    struct observer *o = mem_zalloc(sizeof *o);
    lock_queue_of(name, &o->queue);
    call->state = o;
    call_follow_keys(call, bytes_view(&o->queue.prefix), bytes_view(&o->queue.end));
    call_begin(a, call);
    observe_look(a, call);
}

/* Send the leader, unless the client knows it. A new leader's key may be older than the last proclamation of the
 * previous one, so a change of the key counts as well as a higher revision. */
static void tell_head(struct client_actor *a, struct client_call *call, int64_t revision, const struct key_value *head)
{
    struct observer *o = call->state;
    bool same = view_equal(bytes_view(&o->sent_key), head->key);
    if (same && head->mod_revision <= o->sent_revision) {
        return;
    }
    if (!same) {
        bytes_free(&o->sent_key);
        o->sent_key = bytes_copy(head->key);
    }
    o->sent_revision = head->mod_revision;
    (void)send_leader(a, call, revision, head);
}

static void observe_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct observer *o = call->state;
    struct watch_call request = {.kind = WATCH_CALL_CREATE,
                                 .key = bytes_view(&o->queue.prefix),
                                 .range_end = bytes_view(&o->queue.end),
                                 .start_revision = result->revision + 1,
                                 .watch_id = ++o->watch_id,
                                 .options.no_delete = true};
    o->has_head = result->kv_count > 0;
    if (o->has_head) {
        const struct key_value *head = &result->kvs[0];
        request.key = head->key;
        request.range_end = (struct view){0};
        request.options.no_delete = false;
        tell_head(a, call, result->revision, head);
    }
    o->watching = true;
    call_watch(a, call, &o->watches, &request);
}

/* The current watch has served its purpose: look at the queue again, and create another one. */
static void observe_again(struct client_actor *a, struct client_call *call, bool cancel)
{
    struct observer *o = call->state;
    struct watch_call request = {.kind = WATCH_CALL_CANCEL, .watch_id = o->watch_id};
    if (cancel) {
        call_watch(a, call, &o->watches, &request);
    }
    observe_look(a, call);
}

static void observe_watch(struct client_actor *a, struct client_call *call, const struct client_watch *m,
                          const struct watch_response *response)
{
    struct observer *o = call->state;
    if (!call_watch_taken(&o->watches, response)) {
        return;
    }
    bool stale = !o->watching || response->watch_id != o->watch_id;
    size_t sent = 0;
    bool again = false;
    if (response->kind == WATCH_RESPONSE_EVENTS && !stale) {
        const struct watch_batch *batch = m->batch;
        again = !o->has_head;
        for (size_t i = 0; i < response->ref_count && !again; i++) {
            uint32_t index = batch->refs[response->ref_first + i];
            struct key_value kv = event_pair(&batch->events, index);
            if (batch->events.items[index].deleted) {
                again = true;
            } else {
                o->sent_revision = kv.mod_revision;
                sent += send_leader(a, call, kv.mod_revision, &kv);
            }
        }
    }
    if (sent > 0) {
        call_watch_sent(a, call, &o->watches, response, sent);
    } else {
        call_watch_done(a, &o->watches, response);
    }
    if (again) {
        observe_again(a, call, true);
    } else if (response->kind == WATCH_RESPONSE_CANCELED && !stale && response->compact_revision != 0) {
        observe_again(a, call, false);
    } else if (response->kind == WATCH_RESPONSE_REFUSED || (response->kind == WATCH_RESPONSE_CANCELED && !stale)) {
        call_fail_with(a, call, ERR_OVERLOAD); /* no memory for another watcher */
    }
}

static void observe_drained(struct client_actor *a, struct client_call *call)
{
    struct observer *o = call->state;
    call_watch_drained(a, call, &o->watches);
}

static void observe_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    if (lock_error_may_pass(error)) {
        call_set_timer(a, call, a->now_us + LOCK_RETRY_US);
    } else {
        call_fail(a, call, rpc_lock_error(error));
    }
}

static void observe_rights_changed(struct client_actor *a, struct client_call *call)
{
    const struct observer *o = call->state;
    if (o != NULL && o->watching) { /* otherwise its next read is checked */
        const struct need need = {
            .kind = NEED_KEYS, .key = bytes_view(&o->queue.prefix), .range_end = bytes_view(&o->queue.end)};
        access_require_still(a, call, &need);
    }
}

static void observe_closed(struct client_actor *a, struct client_call *call)
{
    struct observer *o = call->state;
    if (o != NULL) {
        call_watch_close(a, &o->watches);
        lock_queue_free(&o->queue);
        bytes_free(&o->sent_key);
        mem_free(o);
        call->state = NULL;
    }
}

const struct call_ops client_observe_ops = {
    .long_lived = true,
    .follows_cluster = true,
    .message = observe_message,
    .reply = observe_reply,
    .refused = observe_refused,
    .watch = observe_watch,
    .drained = observe_drained,
    .timer = observe_look,
    .rights_changed = observe_rights_changed,
    .closed = observe_closed,
};
