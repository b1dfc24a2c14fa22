/* SPDX-License-Identifier: Apache-2.0 */
/* relay_actor.c: the handlers of the relay. Read relay_state.h first. */
#include "relay_state.h"

#include "node/groups/retired.h"

uint64_t relay_deadline_us(const struct relay_actor *a, struct msg *m)
{
    const uint64_t *own = relay_fields_of(m).deadline_us;
    if (own != NULL) {
        return *own;
    }
    return m->kind == RAFT_STATUS ? a->now_us + RELAY_STATUS_US : UINT64_MAX;
}

void relay_ask_revision(struct relay_actor *a, struct request *request, const struct group_actors *group,
                        bool watermark, uint64_t deadline_us)
{
    const struct query query = {.kind = QUERY_REVISION, .ignores_prepared = !watermark};
    (void)request_open(&a->requester, request);
    request_read(request, group, &(struct read_order){.query = &query, .deadline_us = deadline_us});
}

uint64_t relay_count_silence_us(const struct relay_actor *a, struct relay_stream *stream)
{
    uint64_t whole_ticks = stream->silent_ticks; /* N ticks span only N - 1 intervals, so this one is not counted */
    stream->silent_ticks++;
    return whole_ticks * a->timeout_us / RELAY_TICKS_PER_TIMEOUT;
}

void relay_write(const struct relay_actor *a, struct relay_stream *stream, struct msg *m)
{
    if (!stream->over) {
        size_t start = relay_stream_begin_record(stream);
        relay_wire_encode(m, a->now_us, &stream->out);
        relay_stream_end_record(stream, start);
    }
}

struct msg *relay_read(const struct relay_actor *a, struct relay_stream *stream)
{
    struct view record;
    if (!relay_stream_read(stream, &record)) {
        return NULL;
    }
    struct msg *m = relay_wire_decode(record, !stream->serves, a->now_us, a->pair_bytes);
    CHECK_SLOW(m != NULL); /* the nodes of a test understand each other */
    if (m == NULL) {
        log_event(LOG_WARNING, "malformed peer message", "group=%" PRIu32 " member=%016" PRIx64, stream->group,
                  stream->member);
        relay_stream_end(stream);
    }
    return m;
}

void relay_send(const struct relay_actor *a, struct relay_stream *stream)
{
    struct raft_message part;
    while (relay_stream_next_part(stream, &part)) {
        struct peer_send *m = MSG_NEW(struct peer_send, PEER_SEND, release_peer_send);
        m->group = stream->group;
        m->message = part;
        m->message.from = a->own.member_id;
        ACTOR_SEND(a->links->batcher, m);
    }
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct relay_actor *a = self;
    a->now_us = now_us;
    switch (m->kind) {
    case RAFT_PROPOSE:
    case RAFT_READ:
    case RAFT_STATUS:
    case APPLY_READ:
    case APPLY_READ_ON:
    case APPLY_SNAPSHOT:
    case APPLY_SNAPSHOT_CANCEL:
    case SNAPSHOT_ACK:
    case WATCH_CREATE:
    case WATCH_CANCEL:
    case WATCH_PROGRESS:
    case WATCH_STREAM_CLOSED:
    case WATCH_ACK:
        relay_calls_request(a, m);
        return;
    case CLIENT_REPLY:
        requester_take_reply(&a->requester, (struct client_reply *)m);
        break;
    case CLIENT_READ_IS_LONG:
    case CLIENT_STATUS:
    case CLIENT_SNAPSHOT:
    case CLIENT_WATCH:
        relay_server_answer(a, m);
        break;
    case CLIENT_APPLIED:
        requester_take_applied(&a->requester, (const struct client_barrier *)m);
        break;
    case CLIENT_BARRIER:
    case CLIENT_UNKNOWN:
        requester_take_barrier(&a->requester, (const struct client_barrier *)m);
        break;
    case CLIENT_GROUPS:
        MSG_FREE(a->replicas);
        a->replicas = (struct client_groups *)m;
        a->reconsider = a->publish = true;
        return;
    case RAFT_REPORTS:
        MSG_FREE(a->reports);
        a->reports = (struct group_reports *)m;
        a->reconsider = true;
        return;
    case RAFT_PEER_UP: {
        const struct raft_peer_up *up = (const struct raft_peer_up *)m;
        a->connected[up->peer_index] = up->hello.member_id;
        a->reconsider = true;
        break;
    }
    case RAFT_PEER_DOWN:
        a->connected[((const struct raft_peer_down *)m)->peer_index] = 0;
        relay_routes_peer_down(a, ((const struct raft_peer_down *)m)->member_id);
        break;
    case RAFT_RECEIVED: {
        const struct raft_received *part = (const struct raft_received *)m;
        if (part->message.from_server) {
            relay_routes_take_part(a, &part->message);
        } else {
            relay_server_take_part(a, part->group, &part->message);
        }
        break;
    }
    case CLIENT_METRICS: {
        struct node_metrics *metrics = (struct node_metrics *)m;
        node_metrics_pass_on(&metrics);
        return;
    }
    /* The other messages are news that every client gets, which the relay does not need, and questions about the files
     * of this node, which it cannot answer. */
    default: /* lint-allow: they belong to several enums */
        retired_refuse(a->links, m, ERR_UNIMPLEMENTED);
        return;
    }
    msg_free_base(&m);
}

static void expired(void *self, uint64_t now_us)
{
    struct relay_actor *a = self;
    a->now_us = now_us;
    a->reconsider = true;
    if (now_us >= a->tick_at_us) {
        a->tick_at_us = now_us + a->timeout_us / RELAY_TICKS_PER_TIMEOUT;
        relay_routes_tick(a);
        relay_calls_expire(a);
        relay_server_tick(a);
    }
}

static uint64_t next_deadline_us(const struct relay_actor *a)
{
    uint64_t at_us = a->sessions != NULL || a->clients != NULL || a->calls.count > 0 ? a->tick_at_us : UINT64_MAX;
    for (const struct relay_route *route = a->routes; route != NULL; route = route->next) {
        uint64_t due_us = route->retry_at_us > a->now_us ? route->retry_at_us : a->tick_at_us;
        if (!route_is_local(a, route)) {
            at_us = MIN(due_us, at_us);
        }
    }
    return at_us;
}

static void flush(void *self, uint64_t now_us)
{
    struct relay_actor *a = self;
    a->now_us = now_us;
    relay_routes_flush(a);
    size_t clients = relay_server_flush(a);
    actor_set_deadline(actor_self(), next_deadline_us(a));
    if (a->stopping && (clients == 0 || now_us >= a->stop_at_us)) {
        actor_stopped(actor_self());
    }
}

/* Waits a moment, so that the relay clients get the answers to their writes before they go to other servers. */
static void stop(void *self, uint64_t now_us)
{
    struct relay_actor *a = self;
    a->stopping = true;
    a->stop_at_us = now_us + a->timeout_us;
}

static void destroy(void *self)
{
    struct relay_actor *a = self;
    relay_calls_free(a);
    relay_routes_free(a);
    relay_server_free(a);
    id_map_free(&a->requester.open);
    MSG_FREE(a->replicas);
    MSG_FREE(a->reports);
    mem_free(a);
}

struct actor *relay_actor_create(const struct relay_actor_settings *settings)
{
    static const struct actor_ops ops = {
        .handle = handle, .flush = flush, .expired = expired, .stop = stop, .destroy = destroy, .wakes_late = true};
    struct relay_actor *a = mem_zalloc(sizeof(*a));
    a->links = settings->actors;
    a->own = settings->hello;
    a->requester = (struct requester){.self = a, .index = settings->client_index};
    a->pair_bytes = settings->pair_bytes;
    a->timeout_us = (uint64_t)settings->config->raft.election_timeout_ms * 1000;
    a->beat_us = (uint64_t)settings->config->raft.heartbeat_ms * 1000;
    a->session_counter = a->own.boot_number << 32;
    return actor_create(&ops, a, "relay");
}
