/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_snapshot.c: Hash, HashKV, Snapshot and ExportKeys. The request goes to the snapshot actor with the call's
 * stream number, and the replies have the same number.
 *
 * These calls are long-lived: hashing a large store takes time, and only the client's own deadline ends it. Chunks of a
 * snapshot are acknowledged when the socket has taken them. So a client that does not read uses at most
 * CLIENT_WINDOW_BYTES (snapshot_outgoing.c).
 *
 * The last chunk waits for the verification of the rows, and with partitions the first one waits for the keys of all
 * groups. Meanwhile the client gets messages without bytes, so that neither it nor a proxy takes the stream for dead.
 *
 * In a partitioned cluster the requests go to the multi actor, which asks all groups. If this actor does not know of
 * the partitions yet, group 0 refuses with ERR_MOVED. The request then waits for the map, but no longer than the
 * request timeout.
 */
#include "client_methods.h"

#include "api/rpc/rpc_backup.h"
#include "api/rpc/rpc_maintenance.h"

#define SNAPSHOT_DRAIN_BYTES ((uint64_t)64 * 1024)
#define SNAPSHOT_ALIVE_US    UINT64_C(1000000)
/* An export sends a chunk about every second, unless it waits for a slot or its replica is stopped. */
#define EXPORT_SILENCE_US (300 * UINT64_C(1000000))

struct snapshot_state {
    bool snapshot; /* false: a hash */
    bool to_multi; /* the request went to the multi actor */
    int64_t hash_revision;
    uint64_t bytes_per_second; /* of an export */
    /* bytes of chunks in the client's queue that the snapshot actor has no acknowledgement for */
    uint64_t unacknowledged;
    uint64_t remaining; /* as of the last chunk */
};

static struct actor *keeper_of_requests(const struct client_actor *a)
{
    return routes_find(&a->routes, ROUTE_MULTI)->apply;
}

static void send_request(struct client_actor *a, struct client_call *call)
{
    struct snapshot_state *state = call->state;
    if (routes_await_map(&a->routes)) {
        call_wait_for_map(a, call);
        return;
    }
    state->to_multi = a->routes.partitioned;
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
    m->group = GROUP_DEFAULT;
    m->number = call_stream_number(a, call);
    m->snapshot = state->snapshot;
    m->hash_revision = state->hash_revision;
    m->hash_form = KV_HASH_REVISIONS;
    m->bytes_per_second = state->bytes_per_second;
    ACTOR_SEND(keeper_of_requests(a), m);
}

/* A backup could then have the wrong keys. */
static bool are_replicas_disputed(const struct client_actor *a)
{
    for (size_t i = 0; i < a->state.alarms.count; i++) {
        if (a->state.alarms.items[i].condition == CONDITION_DISPUTED) {
            return true;
        }
    }
    return false;
}

static void ask(struct client_actor *a, struct client_call *call, bool snapshot, int64_t revision)
{
    const struct snapshot_state state = {.snapshot = snapshot, .hash_revision = revision};
    if (!snapshot && call_fail_if_any_down(a, call)) {
        return;
    }
    if (snapshot && are_replicas_disputed(a)) {
        call_fail_with(a, call, ERR_CORRUPT);
        return;
    }
    call->state = mem_dup(&state, sizeof(state));
    send_request(a, call);
}

static void take_refusal(struct client_actor *a, struct client_call *call, enum err error)
{
    const struct snapshot_state *state = call->state;
    if (error != ERR_MOVED || state->to_multi) {
        call_fail_with(a, call, error);
    } else if (!a->routes.partitioned) {
        call_wait_for_map(a, call);
    } else {
        send_request(a, call);
    }
}

/* Cancel a request. The message goes through the apply actor, like the request, which waits there until kv.db has
 * caught up. If it were sent directly to the snapshot actor, it might arrive before the request. */
static void cancel(struct client_actor *a, uint64_t number)
{
    struct snapshot_ack *m = MSG_NEW(struct snapshot_ack, APPLY_SNAPSHOT_CANCEL, NULL);
    m->number = number;
    ACTOR_SEND(keeper_of_requests(a), m);
}

/* The chunks of an export pass through the multi actor, but those of a snapshot come from group 0. */
static void acknowledge(struct client_actor *a, const struct client_call *call, uint64_t bytes)
{
    const struct snapshot_state *state = call->state;
    struct snapshot_ack *m = MSG_NEW(struct snapshot_ack, SNAPSHOT_ACK, NULL);
    m->number = call->stream_number;
    m->bytes = bytes;
    ACTOR_SEND(state->to_multi && call->ops == &client_export_keys_ops ? keeper_of_requests(a) : a->links->snapshot, m);
}

static void snapshot_closed(struct client_actor *a, struct client_call *call)
{
    if (call->stream_number != 0) {
        cancel(a, call->stream_number);
    }
    mem_free(call->state);
    call->state = NULL;
}

/* ---- hashes --------------------------------------------------------------------------------------- */

static void hash_message(struct client_actor *a, struct client_call *call, struct view message)
{
    enum err error = rpc_empty_decode(message);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    ask(a, call, false, 0);
}

static void hash_kv_message(struct client_actor *a, struct client_call *call, struct view message)
{
    int64_t revision = 0;
    enum err error = rpc_hash_kv_decode(message, &revision);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    ask(a, call, false, revision);
}

static void hash_answer(struct client_actor *a, struct client_call *call, const struct client_snapshot *m)
{
    uint8_t room[RPC_HASH_BYTES_MAX];
    if (m->error != OK) {
        take_refusal(a, call, m->error);
        return;
    }
    struct response_header header = call_header(a, m->revision);
    size_t size = call->ops == &client_hash_ops ? rpc_hash_write(&header, m->hash.hash, room)
                                                : rpc_hash_kv_write(&header, &m->hash, room);
    call_send(a, call, view_of(room, size));
    call_finish(a, call);
}

const struct call_ops client_hash_ops = {.long_lived = true,
                                         .message = hash_message,
                                         .new_map = send_request,
                                         .snapshot = hash_answer,
                                         .closed = snapshot_closed};
const struct call_ops client_hash_kv_ops = {.long_lived = true,
                                            .message = hash_kv_message,
                                            .new_map = send_request,
                                            .snapshot = hash_answer,
                                            .closed = snapshot_closed};

/* ---- snapshot ------------------------------------------------------------------------------------- */

static void snapshot_message(struct client_actor *a, struct client_call *call, struct view message)
{
    enum err error = rpc_empty_decode(message);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    if (call_fail_if_any_down(a, call)) {
        return;
    }
    call_begin(a, call);
    call_set_timer(a, call, a->now_us + SNAPSHOT_ALIVE_US);
    ask(a, call, true, 0);
}

static void snapshot_show_life(struct client_actor *a, struct client_call *call)
{
    const struct view nothing = view_of("", 0);
    const struct snapshot_state *state = call->state;
    const uint64_t remaining = MAX(state->remaining, UINT64_C(1)); /* some clients take 0 for the end */
    if (call_queued_bytes(call) == 0) {
        rpc_snapshot_write(nothing, remaining, call_reserve(a, call, rpc_snapshot_size(nothing, remaining)));
        call_commit(a, call);
    }
    call_set_timer(a, call, a->now_us + SNAPSHOT_ALIVE_US);
}

static void snapshot_chunk(struct client_actor *a, struct client_call *call, const struct client_snapshot *m)
{
    struct snapshot_state *state = call->state;
    if (m->error != OK) {
        take_refusal(a, call, m->error);
        return;
    }
    call_set_timer(a, call, m->remaining > 0 ? a->now_us + SNAPSHOT_ALIVE_US : UINT64_MAX);
    state->remaining = m->remaining;
    struct view blob = bytes_view(&m->content);
    rpc_snapshot_write(blob, m->remaining, call_reserve(a, call, rpc_snapshot_size(blob, m->remaining)));
    call_commit(a, call);
    if (m->last) {
        call_finish(a, call);
        return;
    }
    state->unacknowledged += m->content.size;
    call_want_drained(a, call, SNAPSHOT_DRAIN_BYTES);
}

static void snapshot_drained(struct client_actor *a, struct client_call *call)
{
    struct snapshot_state *state = call->state;
    if (state->unacknowledged > 0) {
        acknowledge(a, call, state->unacknowledged);
        state->unacknowledged = 0;
    }
}

const struct call_ops client_snapshot_ops = {.long_lived = true,
                                             .message = snapshot_message,
                                             .new_map = send_request,
                                             .timer = snapshot_show_life,
                                             .snapshot = snapshot_chunk,
                                             .drained = snapshot_drained,
                                             .closed = snapshot_closed};

/* ---- export --------------------------------------------------------------------------------------- */

static const struct rpc_error export_no_revision = {GRPC_INVALID_ARGUMENT, "holdfast: an export needs a revision"};
static const struct rpc_error export_no_space = {GRPC_FAILED_PRECONDITION,
                                                 "holdfast: a member has too little disk space for an export"};
static const struct rpc_error export_too_early = {
    GRPC_FAILED_PRECONDITION,
    "holdfast: the keys cannot be exported while a member runs a version before 0.5, or while rows lack checksums"};

static void export_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct snapshot_state state = {.snapshot = true};
    enum err error = rpc_export_keys_decode(message, &state.hash_revision, &state.bytes_per_second);
    if (error == ERR_INVALID) {
        call_fail(a, call, export_no_revision);
        return;
    }
    if (error == OK && are_replicas_disputed(a)) {
        error = ERR_CORRUPT;
    }
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    if (call_fail_if_any_down(a, call)) {
        return;
    }
    call->state = mem_dup(&state, sizeof(state));
    call_set_timer(a, call, a->now_us + EXPORT_SILENCE_US);
    send_request(a, call);
}

static void export_chunk(struct client_actor *a, struct client_call *call, const struct client_snapshot *m)
{
    struct snapshot_state *state = call->state;
    if (m->error == ERR_DISK_FULL) {
        call_fail(a, call, export_no_space);
    } else if (m->error == ERR_NOT_AGREED) {
        call_fail(a, call, export_too_early);
    } else if (m->error != OK) {
        take_refusal(a, call, m->error);
    } else if (m->last) {
        call_finish(a, call);
    } else {
        call_set_timer(a, call, UINT64_MAX);
        call_send(a, call, bytes_view(&m->content));
        state->unacknowledged += m->content.size;
        call_want_drained(a, call, SNAPSHOT_DRAIN_BYTES);
    }
}

static void export_drained(struct client_actor *a, struct client_call *call)
{
    snapshot_drained(a, call);
    call_set_timer(a, call, a->now_us + EXPORT_SILENCE_US);
}

static void export_is_silent(struct client_actor *a, struct client_call *call)
{
    call_fail_with(a, call, ERR_TIMEOUT);
}

const struct call_ops client_export_keys_ops = {.long_lived = true,
                                                .message = export_message,
                                                .new_map = send_request,
                                                .timer = export_is_silent,
                                                .snapshot = export_chunk,
                                                .drained = export_drained,
                                                .closed = snapshot_closed};
