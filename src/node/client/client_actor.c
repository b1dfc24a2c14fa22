/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_actor.c: the client actor's handlers: messages, time, start and stop. Read client_actor.h first.
 *
 * In: CLIENT_SOCKET from the listener; CLIENT_REPLY, CLIENT_STATUS and CLIENT_BARRIER from apply and raft; CLIENT_STATE
 * from raft; CLIENT_WATCH from watch; CLIENT_GROUPS from groups; bytes from clients. Out: RAFT_PROPOSE, RAFT_READ,
 * RAFT_STATUS, APPLY_READ, and bytes for clients.
 *
 * If a request gets no reply, the call ends at the client's own deadline, or with "request timed out" at the node's
 * (trap 51). Both leave open whether a write happened. After a barrier or a refused forward the write
 * certainly did not happen. Then it is proposed again, and the client only sees a delay.
 *
 * Invariants
 *  1. When the actor sleeps, its alarm is not later than the earliest of `deadlines`.
 *  2. All answers of a round leave in one write per connection, in the flush.
 *  3. The actor stops when nothing is in progress, and at the latest CONNECTION_PARTING_US and CLIENT_STOP_US after it
 *     was told to.
 */
#include "client_actor.h"

#include "access/access.h"
#include "call/calls.h"
#include "client_grpc.h"
#include "rpc/client_lease.h"
#include "rpc/client_watch.h"
#include "connection/expiring_clients.h"
#include "connection/send_away.h"
#include "forward/forward.h"
#include "http/client_web.h"
#include "rpc/client_methods.h"
#include "metrics/recorder.h"
#include "node/process/exposure.h"
#include "node/pool_share.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

#define CLIENT_STOP_US UINT64_C(3000000) /* for requests in progress to finish */

static void started(void *self, uint64_t now_us)
{
    struct client_actor *a = self;
    a->now_us = a->started_us = now_us;
    a->shared.parties.tally.started_us = now_us;
    a->actor = actor_self();
    /* If no map of partitions is expected, calls go to group 0 until one comes. After that, the watch actor of group 0
     * passes watches on. */
    routes_init(&a->routes, a->links, a->links->multi, a->config.partitions != NULL || a->links->starts_with_map);
    a->watch = routes_find(&a->routes, ROUTE_MULTI)->watch;
    a->shared.actor = a->actor;
    a->shared.spare = a->links->spare;
    if (a->index >= a->links->checking_count) { /* no CLIENT_AUTH will come */
        a->auth = auth_create();
    }
    certificates_subscribe(a->links, CLIENT_CERTIFICATES);
    if (a->records_history) {
        recorder_start(a);
    }
}

/* ---- messages -------------------------------------------------------------------------------------- */

static void take_snapshot(struct client_actor *a, const struct client_snapshot *m)
{
    struct client_call *call = call_of_stream_number(a, m->number);
    if (call != NULL) {
        ASSERT(call->ops->snapshot != NULL);
        if (call->party != NULL) {
            call_tally(a, call, &(struct load){.bytes_out = m->content.size});
        }
        call->ops->snapshot(a, call, m);
    }
}

/* End long-lived calls, and close each connection after its last answer, so that clients go to another node. */
static void end_connections(struct client_actor *a)
{
    calls_stop(a);
    for (struct client_connection *c = LIST_FIRST(&a->shared.all); c != NULL; c = LIST_NEXT(c, link)) {
        connection_drain(c);
    }
}

/* Ends a watch or a stream of keepalives, if its client then opens it again at another node. */
static void move_stream(struct client_actor *a, struct client_call *call)
{
    bool resumable =
        call->method != NULL && (call->method->kind == METHOD_WATCH || call->method->kind == METHOD_LEASE_KEEPALIVE);
    if (resumable && call->transport == &grpc_transport && call->connection->is_go_client) {
        call_fail(a, call,
                  (struct rpc_error){GRPC_UNAVAILABLE, "holdfast: this node sends its clients to other nodes"});
    }
}

static void follow_sickness(struct client_actor *a)
{
    bool serves = a->state.port == PORT_SERVES && !a->stopping;
    if (send_away_set(&a->shared, serves ? &a->state.sends_away : NULL, a->state.is_lossy)) {
        calls_each_long_lived(a, move_stream);
    }
}

static void take_state(struct client_actor *a, struct client_state *state)
{
    a->member_port = state->port;
    if (state->port == PORT_SERVES && access_awaits_auth(a)) {
        state->port = PORT_PROBES;
    }
    bool served = a->state.port == PORT_SERVES;
    if (a->shared.away != NULL && state->peers_lost != a->state.peers_lost) {
        send_away_forget(&a->shared);
    }
    calls_take_state(a, state);
    if (state->list_ignored) {
        calls_ignore_list(a);
    }
    follow_sickness(a);
    a->shared.probes_only = state->port != PORT_SERVES;
    if (served && a->shared.probes_only) {
        end_connections(a);
    }
}

static void open_connection(struct client_actor *a, struct client_socket *socket, uint64_t now_us)
{
    struct client_connection *c = connection_open(&a->shared, socket->fd, now_us);
    socket->fd = -1;
    c->metrics_port = socket->metrics_port;
    c->tls_mode = socket->metrics_port ? TLS_REQUIRE : a->config.client_tls.mode;
    if (socket->plain) {
        c->tls_mode = TLS_OFF;
    }
    c->id = a->connections_opened++ * a->links->checking_count + a->index + 1;
    /* The listener has taken the credit already. */
    uint64_t reserve = a->config.client_connections_max / POOL_RESERVE_CONNECTIONS;
    if (!c->metrics_port && !pool_allows(credits_left(a->connections), reserve, c->address->connections - 1, 0)) {
        connection_turn_away(c, "few are left, and this address has more than that", now_us);
    } else if (!c->metrics_port && !connection_fits_memory(c)) {
        connection_turn_away(c, "memory is low", now_us);
    }
}

static void take_socket(struct client_actor *a, struct client_socket *socket, uint64_t now_us)
{
    if (a->auth == NULL) {
        ARRAY_RESERVE(a->early, a->early_capacity, a->early_count + 1);
        a->early[a->early_count++] = socket;
        return;
    }
    if (!a->stopping && a->state.port != PORT_CLOSED) {
        open_connection(a, socket, now_us);
    } else {
        credits_give(a->connections, 1);
    }
    MSG_FREE(socket);
}

static void take_auth(struct client_actor *a, struct client_auth *m)
{
    bool known = a->auth != NULL;
    bool was_enabled = known && a->auth->enabled;
    access_take_auth(a, m);
    if (access_needs_auth(a) && a->auth->enabled != was_enabled) { /* the port opens or closes */
        struct client_state state = a->state;
        state.port = a->member_port;
        take_state(a, &state);
    }
    if (a->index == 0 && (!known || a->auth->enabled != was_enabled)) {
        exposure_warn(&a->config, a->auth->enabled ? EXPOSURE_AUTH_ON : EXPOSURE_AUTH_OFF);
    }
    while (a->early_count > 0) {
        take_socket(a, a->early[--a->early_count], a->now_us);
    }
}

static void take_config(struct client_actor *a, const struct config *config)
{
    a->config = *config;
    /* The default is that of etcd: 5 s and two election timeouts. */
    uint64_t timeout_ms = config->request_timeout_ms != 0 ? config->request_timeout_ms
                                                          : 5000 + 2 * (uint64_t)config->raft.election_timeout_ms;
    a->request_timeout_us = timeout_ms * 1000;
    a->message_max = (size_t)config->request_bytes_max + GRPC_RECEIVE_OVERHEAD;
    connections_set_idle_timeout(&a->shared, config->client_idle_timeout_s);
}

static void take_password(struct client_actor *a, const struct password_job *job)
{
    struct client_call *call = call_of_stream_number(a, job->number);
    if (call != NULL) {
        call->ops->password(a, call, job);
    }
}

/* Adds this actor's part. The message moves: to its next stop, or to whoever asked for it. */
static void take_metrics(struct client_actor *a, struct node_metrics *metrics)
{
    connections_add_metrics(&a->shared, &metrics->tls, a->now_us);
    expiring_clients_add(&a->shared, client_wall_ms(a) / 1000, &metrics->tls.expiring_clients);
    calls_add_metrics(a, &metrics->clients);
    if (metrics->stop_at < metrics->stop_count) {
        node_metrics_pass_on(&metrics);
        return;
    }
    if (metrics->request_id == METRICS_FOR_HISTORY) {
        recorder_take_metrics(a, metrics);
    } else {
        calls_take_metrics(a, metrics);
    }
    MSG_FREE(metrics);
}

static void connection_closed(void *owner, struct client_connection *c)
{
    struct client_actor *a = owner;
    web_connection_closed(c);
    credits_give(a->connections, 1);
}

static void connection_drained(void *owner, struct client_connection *c)
{
    if (c->web_call != NULL && c->web_call->drain_wanted) {
        call_drained(owner, c->web_call);
    }
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct client_actor *a = self;
    a->now_us = now_us;
    switch ((enum client_kind)m->kind) {
    case CLIENT_REPLY:
        if (a->turns.left.count > 0) {
            turns_take_late_reply(&a->turns, ((const struct client_reply *)m)->request_id);
        }
        requester_take_reply(&a->requester, (struct client_reply *)m);
        break;
    case CLIENT_STATUS:
        calls_take_status(a, (struct node_status *)m);
        return;
    case CLIENT_SOCKET:
        take_socket(a, (struct client_socket *)m, now_us);
        return;
    case CLIENT_CERTIFICATES:
        certificates_copy(&a->shared.certificates, &((struct certificates_changed *)m)->certificates);
        connections_close_revoked(&a->shared, now_us);
        break;
    case CLIENT_SNAPSHOT:
        take_snapshot(a, (const struct client_snapshot *)m);
        break;
    case CLIENT_METRICS:
        take_metrics(a, (struct node_metrics *)m);
        return;
    case CLIENT_SURVEY:
        calls_take_survey(a, (struct client_survey *)m);
        return;
    case CLIENT_FORWARDED_CALL: {
        const struct forwarded_call *forwarded = (const struct forwarded_call *)m;
        (forwarded->is_answer ? forward_take_answer : forward_take_call)(a, forwarded);
        break;
    }
    case CLIENT_GROUPS:
        calls_take_groups(a, (struct client_groups *)m);
        return;
    case CLIENT_AUTH:
        take_auth(a, (struct client_auth *)m);
        break;
    case CLIENT_SESSION:
        access_take_session(a, (const struct client_session *)m);
        break;
    case CLIENT_PASSWORD:
        take_password(a, (const struct password_job *)m);
        break;
    case CLIENT_TOKEN_KEYS:
        access_take_token_keys(a, &((const struct token_keys_changed *)m)->keys);
        break;
    case CLIENT_ROOT_PASSWORD:
        access_root_take_file(a, &((const struct client_root_password *)m)->file);
        break;
    case CLIENT_RELOAD:
        take_config(a, &((const struct reloaded *)m)->config);
        break;
    case CLIENT_WALL_CLOCK:
        a->wall_offset_us = ((const struct client_wall_clock *)m)->offset_us;
        if (a->index == 0) {
            m->kind = RAFT_WALL_CLOCK;
            actor_send_base(a->routes.first.raft, &m);
        }
        break;
    case CLIENT_CLUSTER_CLOCK:
        a->cluster_offset_us = ((const struct client_wall_clock *)m)->offset_us;
        break;
    case CLIENT_UNKNOWN:
    case CLIENT_BARRIER:
        turns_forget_left(&a->turns); /* lost writes get no reply */
        requester_take_barrier(&a->requester, (const struct client_barrier *)m);
        break;
    case CLIENT_APPLIED:
        requester_take_applied(&a->requester, (const struct client_barrier *)m);
        break;
    case CLIENT_READ_IS_LONG:
        requester_take_long_read(&a->requester, (const struct client_barrier *)m);
        break;
    case CLIENT_STATE:
        take_state(a, (struct client_state *)m);
        break;
    case CLIENT_WATCH:
        watches_take(a, (struct client_watch *)m);
        break;
    case CLIENT_RECOVER: /* only the multi actor gets these */
    case CLIENT_RECOVERY_REQUEST:
    case CLIENT_COMPACTED:
        break;
    }
    msg_free_base(&m);
}

static void ready(void *self, int fd, void *tag, uint32_t events, uint64_t now_us)
{
    struct client_actor *a = self;
    UNUSED(fd);
    a->now_us = now_us;
    connection_ready(tag, events, now_us);
}

/* ---- time ------------------------------------------------------------------------------------------ */

static void connection_is_due(void *self, struct deadline *d)
{
    const struct client_actor *a = self;
    connection_expired(CONTAINER_OF(d, struct client_connection, deadline), a->now_us);
}

static void end_now(struct client_actor *a)
{
    calls_end_now(a);
    connections_flush(&a->shared, a->now_us);
    while (!LIST_EMPTY(&a->shared.all)) {
        connection_close(LIST_FIRST(&a->shared.all));
    }
    calls_end_now(a);                         /* calls that were created for clients that were disconnected just now */
    connections_flush(&a->shared, a->now_us); /* frees the closed connections */
}

static void begin_stopping(struct client_actor *a)
{
    ASSERT(a->parting && !a->stopping);
    (void)send_away_set(&a->shared, NULL, false);
    a->parting = false;
    a->stopping = true;
    a->stop_at_us = a->now_us + CLIENT_STOP_US;
    end_connections(a);
}

static void expired(void *self, uint64_t now_us)
{
    struct client_actor *a = self;
    a->now_us = now_us;
    a->armed_us = UINT64_MAX;
    deadlines_run(&a->deadlines, a, a->now_us);
}

static void flush(void *self, uint64_t now_us)
{
    struct client_actor *a = self;
    a->now_us = now_us;
    keepalives_flush(a);
    access_signer_flush(a);
    access_root_flush(a);
    client_grpc_end_deferrals(a);
    connections_flush(&a->shared, now_us);
    if (a->parting && (a->shared.parting_count == 0 || now_us >= a->stop_at_us)) {
        begin_stopping(a);
        client_grpc_end_deferrals(a);
        connections_flush(&a->shared, now_us);
    }
    watches_flush(a);
    calls_send_waiting(a);
#ifdef HOLDFAST_CHECK_SLOW
    send_away_check(&a->shared);
#endif
    if (a->stopping) {
        if (now_us >= a->stop_at_us) {
            end_now(a);
        }
        if (a->shared.count == 0 && a->internal_count == 0) {
            actor_stopped(a->actor);
            return;
        }
    }
    const struct deadline *first = deadlines_first(&a->deadlines);
    uint64_t next_us = first != NULL ? first->at_us : UINT64_MAX;
    if ((a->parting || a->stopping) && a->stop_at_us < next_us) {
        next_us = a->stop_at_us;
    }
    if (next_us < a->armed_us) { /* an alarm that is too early costs little */
        a->armed_us = next_us;
        actor_set_deadline(a->actor, next_us);
    }
}

static void rest(void *self)
{
    struct client_actor *a = self;
    calls_release_idle(a);
    http2_shared_release_idle(a->shared.http2);
    buffer_free(&a->shared.scratch);
}

static void stop(void *self, uint64_t now_us)
{
    struct client_actor *a = self;
    a->now_us = now_us;
    if (a->parting || a->stopping) {
        return;
    }
    a->parting = true;
    a->stop_at_us = now_us + CONNECTION_PARTING_US;
    connections_part(&a->shared, now_us);
    if (a->shared.parting_count == 0) {
        begin_stopping(a);
    }
}

/* ---- life ------------------------------------------------------------------------------------------ */

static void destroy(void *self)
{
    struct client_actor *a = self;
    /* Normally nothing is left after a stop. After a crash in the simulator or a failed start there may be calls. */
    ASSERT(a->shared.count == 0);
    (void)send_away_set(&a->shared, NULL, false);
    calls_free(a);
    recorder_free(a);
    access_root_free(a);
    turns_forget_left(&a->turns);
    keepalives_free(a->keepalives);
    watches_free(a);
    for (size_t i = 0; i < a->early_count; i++) {
        credits_give(a->connections, 1);
        MSG_FREE(a->early[i]);
    }
    mem_free(a->early);
    hash_table_free(&a->shared.parties.table, mem_free);
    tally_free(&a->shared.parties.tally);
    auth_free(&a->auth);
    sessions_free(&a->sessions);
    routes_free(&a->routes);
    id_map_free(&a->requester.open);
    id_map_free(&a->numbers);
    deadlines_clear(&a->deadlines, &a->leaderless); /* set if the node stopped while there was no leader */
    deadlines_clear(&a->deadlines, &a->stall_check);
    deadlines_free(&a->deadlines);
    http2_shared_destroy(&a->shared.http2);
    buffer_free(&a->shared.scratch);
    certificates_free(&a->shared.certificates);
    mem_free(a->shared.input);
    mem_free(a);
}

static const struct actor_ops client_ops = {
    .started = started,
    .handle = handle,
    .flush = flush,
    .ready = ready,
    .expired = expired,
    .release_idle = rest,
    .stop = stop,
    .destroy = destroy,
    .wakes_late = true,
};

struct actor *client_actor_create(const struct client_actor_settings *settings)
{
    ASSERT(settings->client_index < CLIENTS_MAX);
    ASSERT(!settings->records_history || settings->client_index == 0);
    struct client_actor *a = mem_zalloc(sizeof *a);
    a->index = settings->client_index;
    a->requester = (struct requester){.self = a, .index = a->index};
    a->records_history = settings->records_history;
    a->state = settings->state;
    a->member_port = settings->state.port;
    a->random = settings->seed;
    a->token_keys = settings->token_keys;
    token_signer(&a->token_keys, a->signer);
    a->connections = settings->connections;
    a->requests = settings->requests;
    a->streams = settings->streams;
    a->bytes = settings->bytes;
    a->leaderless.expired = calls_leaderless;
    a->stall_check.expired = calls_check_stalls;
    a->links = settings->actors;
    a->armed_us = UINT64_MAX;
    const struct http2_limits http2_limits = {.streams_max = settings->config.client_streams_per_connection_max,
                                              .header_bytes_max = settings->config.client_header_bytes_max};
    a->shared = (struct connection_shared){
        .owner = a,
        .now_us = &a->now_us,
        .closed = connection_closed,
        .drained = connection_drained,
        .http2 = http2_shared_create(&client_http2_callbacks, &http2_limits),
        .http1_callbacks = &client_http1_callbacks,
        .deadlines = &a->deadlines,
        .expired = connection_is_due,
        .bytes = a->bytes,
        .bytes_max = settings->config.client_bytes_in_flight_max,
        .waiting_bytes_max = mem_cut(CONNECTIONS_WAITING_BYTES, settings->config.memory.cut_permille),
        .input = mem_alloc(CONNECTION_INPUT_BYTES),
        .probes_only = settings->state.port != PORT_SERVES,
        .name_is_user = settings->config.client_tls.name_is_user,
    };
    take_config(a, &settings->config);
    turns_init(&a->turns, &a->config, &a->shared.parties, &a->deadlines, &a->now_us);
    certificates_copy(&a->shared.certificates, &settings->certificates);
    char name[32];
    (void)snprintf(name, sizeof name, "client-%zu", a->index);
    return actor_create(&client_ops, a, name);
}
