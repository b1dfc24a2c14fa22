/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay_calls.c: the requests of this node's clients that go to a server. relay_state.h defines server, session and
 * route. A request with an answer is a *call*. It waits while its route has no session; the credits of the client
 * actors limit how many there are. Messages about watchers do not wait, because the multi actor creates its watchers
 * again for each new session.
 */
#include "relay_state.h"

#include "node/groups/retired.h"

struct relay_call {
    uint64_t id, deadline_us;
    struct msg *request;
    struct relay_session *session; /* NULL: it waits */
    bool begun;                    /* its client has a part of the answer, so no other server can continue it */
};

static struct relay_call *call_create(struct relay_actor *a, struct msg *request)
{
    struct relay_fields fields = relay_fields_of(request);
    struct relay_call *call = mem_zalloc(sizeof(*call));
    call->id = *fields.id;
    call->deadline_us = relay_deadline_us(a, request);
    call->request = request;
    id_map_add(&a->calls, call->id, call);
    return call;
}

static void call_send(struct relay_actor *a, struct relay_call *call, struct relay_session *session)
{
    call->session = session;
    session->calls++;
    relay_write(a, &session->stream, call->request);
    if (call->request->kind == RAFT_PROPOSE) {
        relay_routes_count_write(a, session->route);
    }
}

static void call_detach(struct relay_actor *a, struct relay_call *call)
{
    struct relay_session *session = call->session;
    if (session != NULL) {
        session->calls--;
        session->route->writes -= call->request->kind == RAFT_PROPOSE;
        a->reconsider =
            a->reconsider || session->route->session != session || a->now_us < session->route->drains_until_us;
    }
    call->session = NULL;
}

static void call_wait(struct relay_route *route, const struct relay_call *call)
{
    ARRAY_RESERVE(route->waiting, route->waiting_capacity, route->waiting_count + 1);
    route->waiting[route->waiting_count++] = call->id;
}

/* Frees the call, and returns its request. */
static struct msg *call_take(struct relay_actor *a, struct relay_call *call)
{
    struct msg *request = call->request;
    call_detach(a, call);
    (void)id_map_take(&a->calls, call->id);
    mem_free(call);
    return request;
}

static void call_end(struct relay_actor *a, struct relay_call *call)
{
    if (call != NULL) {
        struct msg *request = call_take(a, call);
        msg_free_base(&request);
    }
}

static struct relay_session *open_session(const struct relay_route *route)
{
    struct relay_session *s = route != NULL ? route->session : NULL;
    return s != NULL && s->open && !s->stream.over ? s : NULL;
}

/* ---- requests ---------------------------------------------------------------------------------------- */

/* Sends a message that continues or ends the call `id` to the server that has this call. Takes the message. */
static void follow_up(struct relay_actor *a, struct msg *m, uint64_t id, bool ends)
{
    struct relay_call *first = id_map_find(&a->calls, id);
    struct relay_session *session = first != NULL ? first->session : NULL;
    if (session == NULL) {
        retired_refuse(a->links, m, ERR_LEADER_CHANGED);
    } else if (m->kind == APPLY_READ_ON && !ends) {
        struct relay_call *call = call_create(a, m);
        call->begun = true;
        call_send(a, call, session);
    } else {
        relay_write(a, &session->stream, m);
        msg_free_base(&m);
    }
    if (ends) {
        call_end(a, first);
    }
}

static void send_acks(const struct relay_actor *a, struct relay_session *session, const struct watch_ack *all)
{
    struct watch_ack *one = msg_new(sizeof(*one) + sizeof(one->items[0]), WATCH_ACK, NULL);
    one->group = all->group;
    for (size_t i = 0; i < all->count; i++) {
        one->items[0] = all->items[i];
        relay_write(a, &session->stream, &one->base);
    }
    MSG_FREE(one);
}

static bool is_export(const struct msg *m)
{
    return m->kind == APPLY_SNAPSHOT && snapshot_request_is_export((const struct snapshot_request *)m);
}

/* Rejects a request whose group is not here, and takes it. An export gets another error, because holdfast 0.5 takes
 * ERR_MOVED to mean that no node can export. */
static void refuse_without_group(const struct relay_actor *a, struct msg *m)
{
    retired_refuse(a->links, m, is_export(m) ? ERR_LEADER_CHANGED : ERR_MOVED);
}

void relay_calls_request(struct relay_actor *a, struct msg *m)
{
    struct relay_fields fields = relay_fields_of(m);
    if (m->kind == APPLY_READ_ON) {
        follow_up(a, m, ((const struct read_request *)m)->read_id, ((const struct read_request *)m)->over);
        return;
    }
    if (fields.group == NULL) {
        follow_up(a, m, *fields.id, m->kind == APPLY_SNAPSHOT_CANCEL);
        return;
    }
    struct relay_route *route = relay_routes_find(a, *fields.group);
    struct relay_session *session = open_session(route);
    if (relay_role_of(m) == GROUP_WATCH) {
        if (session != NULL && m->kind == WATCH_ACK) {
            send_acks(a, session, (const struct watch_ack *)m);
        } else if (session != NULL) {
            relay_write(a, &session->stream, m);
        }
        msg_free_base(&m);
    } else if (route == NULL || *fields.id == 0 || (m->kind == RAFT_STATUS && session == NULL)) {
        refuse_without_group(a, m);
    } else {
        call_wait(route, call_create(a, m));
    }
}

/* Passes a waiting request to this node's replica, to which the route leads by now. A write returns to its client actor
 * to be sent again, because the replica must get a client's writes in the order of their numbers. An export is
 * rejected, because its acknowledgements would still come here, and the replica would wait for them forever. */
static void give_to_replica(const struct relay_actor *a, const struct relay_route *route, struct msg *m)
{
    if (m->kind == RAFT_PROPOSE || is_export(m)) {
        retired_refuse(a->links, m, ERR_LEADER_CHANGED);
    } else {
        actor_send_base(group_actor_of(&route->used, relay_role_of(m)), &m);
    }
}

/* Whether the call is a serializable read of keys, and no replica is left to serve it. The client actor rejects all
 * other requests for a group that is down. */
static bool lacks_replica(const struct relay_actor *a, const struct relay_route *route, const struct relay_call *call)
{
    if (call->request->kind != APPLY_READ || a->reports == NULL || open_session(route) != NULL) {
        return false;
    }
    const struct outage *outage = outages_find(&a->reports->outages, route->group);
    return outage != NULL && outage->cause == route->group &&
           query_reads_keys(((const struct read_request *)call->request)->query);
}

void relay_calls_resume(struct relay_actor *a, struct relay_route *route)
{
    struct relay_session *session = open_session(route);
    bool ended = route->waiting_count > 0 && partition_map_running(&a->replicas->map, route->group) == NULL;
    size_t left = 0;
    for (size_t i = 0; i < route->waiting_count; i++) {
        struct relay_call *call = id_map_find(&a->calls, route->waiting[i]);
        if (call == NULL || call->session != NULL) {
            continue;
        }
        if (ended) {
            refuse_without_group(a, call_take(a, call));
        } else if (route_is_local(a, route)) {
            give_to_replica(a, route, call_take(a, call));
        } else if (lacks_replica(a, route, call)) {
            retired_refuse(a->links, call_take(a, call), ERR_PARTITION_DOWN);
        } else if (session == NULL || a->now_us < route->drains_until_us) {
            route->waiting[left++] = call->id;
        } else if (relay_stream_backlog(&session->stream) > RELAY_BACKLOG_MAX) {
            retired_refuse(a->links, call_take(a, call), ERR_OVERLOAD);
        } else {
            call_send(a, call, session);
        }
    }
    route->waiting_count = left;
}

/* ---- answers ----------------------------------------------------------------------------------------- */

void relay_calls_answer(struct relay_actor *a, struct relay_session *session, struct msg *m)
{
    const struct node_actors *links = a->links;
    if (m->kind == CLIENT_WATCH) {
        if (session->route->session == session) {
            actor_send_base(links->clients[links->client_count - 1], &m); /* the multi actor has all watchers */
        }
        msg_free_base(&m);
        return;
    }
    struct relay_call *call = id_map_find(&a->calls, *relay_fields_of(m).id);
    if (call == NULL || call->session != session) {
        msg_free_base(&m);
        return;
    }
    struct actor *client = links->clients[REQUEST_CLIENT_OF(call->id)];
    bool last = relay_is_last_answer(m);
    if (call->request->kind == APPLY_READ_ON && m->kind == CLIENT_REPLY) {
        call_end(a, last ? id_map_find(&a->calls, ((const struct read_request *)call->request)->read_id) : NULL);
        call_end(a, call);
    } else if (last) {
        call_end(a, call);
    } else {
        call->begun = true;
        call->deadline_us = UINT64_MAX; /* its client ends it */
    }
    actor_send_base(client, &m);
}

void relay_calls_withdraw(struct relay_actor *a, struct relay_session *session, bool ended)
{
    void **calls = id_map_list(&a->calls);
    for (size_t i = 0; calls[i] != NULL; i++) {
        struct relay_call *call = calls[i];
        uint32_t kind = call->request->kind;
        if (call->session != session) {
            continue;
        }
        if ((kind == RAFT_READ || kind == APPLY_READ) && !call->begun) {
            call_detach(a, call);
            call_wait(session->route, call);
        } else if (ended) {
            retired_refuse(a->links, call_take(a, call), kind == RAFT_PROPOSE ? ERR_TIMEOUT : ERR_LEADER_CHANGED);
        }
    }
    mem_free(calls);
}

/* Drops the calls whose deadline is at or before until_us. Their clients have already been told of a timeout. */
static void end_calls_until(struct relay_actor *a, uint64_t until_us)
{
    void **calls = id_map_list(&a->calls);
    for (size_t i = 0; calls[i] != NULL; i++) {
        struct relay_call *call = calls[i];
        call_end(a, call->deadline_us <= until_us ? call : NULL);
    }
    mem_free(calls);
}

void relay_calls_expire(struct relay_actor *a)
{
    end_calls_until(a, a->now_us);
}

void relay_calls_free(struct relay_actor *a)
{
    end_calls_until(a, UINT64_MAX);
    id_map_free(&a->calls);
}
