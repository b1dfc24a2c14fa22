/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay_server.c: the host's side of sessions. A *guest* is another node that uses a replica of this one. Each of its requests
 * and watch streams is a *visit*, and has an id of the relay while it is on this node.
 */
#include "relay_state.h"

/* An ended session is remembered for so long, so that a repeated part cannot begin it again. */
#define GUEST_REMEMBERED_US UINT64_C(60000000)
/* Answers that a guest does not take. Requests that were under way can exceed RELAY_BACKLOG_MAX. */
#define GUEST_BACKLOG_MAX (8 * RELAY_BACKLOG_MAX)

struct relay_client {
    struct relay_stream stream;
    struct group_actors replica;
    struct id_map remote_requests; /* by the guest's id */
    int64_t closed;                /* the replica has all its changes up to this revision */
    struct relay_client *next;
};

struct remote_request {
    struct relay_client *guest;
    uint64_t id, guest_id, deadline_us;
    uint32_t kind;    /* of the request that began it */
    bool closes;      /* the revision of its answer is closed */
    struct msg *held; /* the request, until the read with this visit's id has closed its revision */
    uint64_t read_id; /* APPLY_READ_ON: the visit that it continues */
    uint64_t owed;    /* WATCH_CREATE: the cost of responses that the guest has not acknowledged */
};

static struct remote_request *remote_request_create(struct relay_actor *a, struct relay_client *g, struct msg *m,
                                                    uint64_t id)
{
    struct remote_request *v = mem_zalloc(sizeof(*v));
    *v = (struct remote_request){.guest = g,
                                 .id = id,
                                 .guest_id = *relay_fields_of(m).id,
                                 .deadline_us = relay_deadline_us(a, m),
                                 .kind = m->kind};
    id_map_add(&a->remote_requests, v->id, v);
    id_map_add(&g->remote_requests, v->guest_id, v);
    return v;
}

static void remote_request_end(struct relay_actor *a, struct remote_request *v)
{
    if (v != NULL) {
        (void)id_map_take(&a->remote_requests, v->id);
        (void)id_map_take(&v->guest->remote_requests, v->guest_id);
        msg_free_base(&v->held);
        mem_free(v);
    }
}

static void pass_on(const struct remote_request *v, struct msg *m)
{
    *relay_fields_of(m).id = v->id;
    actor_send_base(group_actor_of(&v->guest->replica, relay_role_of(m)), &m);
}

static void read_is_over(struct actor *apply, uint64_t read_id)
{
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ_ON, release_read_request);
    m->read_id = read_id;
    m->over = true;
    ACTOR_SEND(apply, m);
}

/* Lets the replica free what it keeps for the visit. */
static void remote_request_cancel(struct relay_actor *a, struct remote_request *v)
{
    if (v->kind == WATCH_CREATE) {
        struct watch_request *m = MSG_NEW(struct watch_request, WATCH_STREAM_CLOSED, NULL);
        m->group = v->guest->replica.group;
        pass_on(v, &m->base);
    } else if (v->kind == APPLY_SNAPSHOT) {
        pass_on(v, msg_new(sizeof(struct snapshot_ack), APPLY_SNAPSHOT_CANCEL, NULL));
    } else if (v->kind == RAFT_READ || v->kind == APPLY_READ) {
        read_is_over(v->guest->replica.apply, v->id);
    }
    remote_request_end(a, v);
}

static void remote_request_fail(struct relay_actor *a, struct remote_request *v, enum err error)
{
    struct client_reply reply = {.base = {.kind = CLIENT_REPLY}, .request_id = v->guest_id, .error = error};
    struct client_snapshot copy = {.base = {.kind = CLIENT_SNAPSHOT}, .number = v->guest_id, .error = error};
    relay_write(a, &v->guest->stream, v->kind == APPLY_SNAPSHOT ? &copy.base : &reply.base);
    remote_request_end(a, v);
}

static void guest_end(struct relay_actor *a, struct relay_client *g)
{
    relay_stream_end(&g->stream);
    if (g->remote_requests.count > 0) {
        void **remote_requests = relay_list(&g->remote_requests);
        for (size_t i = 0; remote_requests[i] != NULL; i++) {
            remote_request_cancel(a, remote_requests[i]);
        }
        mem_free(remote_requests);
    }
}

/* ---- requests ---------------------------------------------------------------------------------------- */

/* The revision up to which the request takes the replica to be complete. */
static int64_t revision_needed(const struct msg *m)
{
    if (m->kind == APPLY_SNAPSHOT) {
        const struct snapshot_request *request = (const struct snapshot_request *)m;
        return request->snapshot ? INT64_MAX : request->closed ? request->hash_revision : 0;
    }
    return m->kind == APPLY_READ ? ((const struct read_request *)m)->query->at_revision : 0;
}

static void take_first(struct relay_actor *a, struct relay_client *g, struct msg *m)
{
    if (revision_needed(m) > g->closed) { /* invariant 2 */
        struct remote_request *v =
            remote_request_create(a, g, m, relay_ask_revision(a, &g->replica, true, relay_deadline_us(a, m)));
        v->held = m;
        v->closes = true;
        return;
    }
    struct remote_request *v = remote_request_create(a, g, m, relay_next_id(a));
    v->closes = m->kind == RAFT_READ && ((const struct read_request *)m)->query->kind == QUERY_REVISION;
    if (relay_fields_of(m).deadline_us != NULL && relay_stream_backlog(&g->stream) > RELAY_BACKLOG_MAX) {
        v->held = m;
        remote_request_fail(a, v, ERR_OVERLOAD);
    } else {
        pass_on(v, m);
    }
}

static void take_read_on(struct relay_actor *a, struct relay_client *g, struct read_request *m)
{
    struct remote_request *first = id_map_find(&g->remote_requests, m->read_id);
    if (m->over || m->request_id == 0) {
        if (first != NULL) {
            remote_request_cancel(a, first);
        }
        MSG_FREE(m);
        return;
    }
    struct remote_request *v = remote_request_create(a, g, &m->base, relay_next_id(a));
    if (first == NULL) {
        MSG_FREE(m);
        remote_request_fail(a, v, ERR_LEADER_CHANGED);
        return;
    }
    v->read_id = m->read_id = first->id;
    pass_on(v, &m->base);
}

static void take_request(struct relay_actor *a, struct relay_client *g, struct msg *m)
{
    uint64_t id = *relay_fields_of(m).id;
    struct remote_request *v = id != 0 ? id_map_find(&g->remote_requests, id) : NULL;
    bool of_watch = relay_role_of(m) == GROUP_WATCH;
    bool begins = of_watch ? m->kind == WATCH_CREATE : relay_fields_of(m).group != NULL;
    if (v == NULL && m->kind == APPLY_READ_ON) {
        take_read_on(a, g, (struct read_request *)m);
    } else if (v == NULL && begins && id != 0) {
        take_first(a, g, m);
    } else if (v == NULL || (begins && !of_watch)) {
        msg_free_base(&m);
    } else if (m->kind == WATCH_STREAM_CLOSED || m->kind == APPLY_SNAPSHOT_CANCEL) {
        remote_request_cancel(a, v);
        msg_free_base(&m);
    } else {
        if (m->kind == WATCH_ACK) { /* it may include responses of the host before */
            struct watch_acked *acked = &((struct watch_ack *)m)->items[0];
            acked->cost = acked->cost < v->owed ? acked->cost : v->owed;
            v->owed -= acked->cost;
        }
        pass_on(v, m);
    }
}

static struct relay_client *guest_of(struct relay_actor *a, uint32_t group, const struct raft_message *part)
{
    struct relay_client *g = a->guests;
    while (g != NULL && (g->stream.member != part->from || g->stream.id != part->read_id)) {
        g = g->next;
    }
    if (g != NULL) {
        return g;
    }
    const struct group_actors *replica = client_groups_find(a->replicas, group);
    g = mem_zalloc(sizeof(*g));
    g->stream = (struct relay_stream){
        .id = part->read_id, .member = part->from, .group = group, .hosts = true, .heard_us = a->now_us};
    g->next = a->guests;
    a->guests = g;
    /* A session begins with an empty part. Any other one belongs to a session that this node has forgotten. */
    if (replica == NULL || a->stopping || part->chunk.size > 0) {
        relay_stream_end(&g->stream);
    } else {
        g->replica = *replica;
    }
    return g;
}

void relay_server_take_part(struct relay_actor *a, uint32_t group, const struct raft_message *part)
{
    struct relay_client *g = guest_of(a, group, part);
    relay_stream_take_part(&g->stream, part, a->now_us);
    for (struct msg *m; (m = relay_read(a, &g->stream)) != NULL;) {
        take_request(a, g, m);
    }
}

/* ---- answers ----------------------------------------------------------------------------------------- */

/* Each guest gets the events of the batch with its own responses. */
static void answer_watchers(struct relay_actor *a, const struct client_watch *m)
{
    const struct watch_batch *all = m->batch;
    struct watch_batch own = *all;
    struct client_watch told = {.base = {.kind = CLIENT_WATCH}, .group = m->group, .batch = &own};
    own.responses = mem_alloc(all->response_count * sizeof(own.responses[0]));
    for (struct relay_client *g = a->guests; g != NULL; g = g->next) {
        own.response_count = 0;
        for (size_t i = 0; g->stream.group == m->group && !g->stream.over && i < all->response_count; i++) {
            struct remote_request *v = id_map_find(&a->remote_requests, all->responses[i].stream);
            if (v != NULL && v->guest == g) {
                v->owed += all->responses[i].cost;
                own.responses[own.response_count] = all->responses[i];
                own.responses[own.response_count++].stream = v->guest_id;
            }
        }
        if (own.response_count > 0) {
            relay_write(a, &g->stream, &told.base);
        }
    }
    mem_free(own.responses);
}

/* False: the answer is for the relay itself, and the request that it held goes on. */
static bool note_closed(struct relay_actor *a, struct remote_request *v, const struct client_reply *reply)
{
    enum err error = reply->error != OK ? reply->error : reply->result->error;
    struct msg *held = v->held;
    if (error == OK && reply->result->revision > v->guest->closed) {
        v->guest->closed = reply->result->revision;
    }
    v->closes = false;
    if (held == NULL) {
        return true;
    }
    if (error != OK) {
        remote_request_fail(a, v, error);
    } else {
        v->held = NULL;
        pass_on(v, held);
    }
    return false;
}

void relay_server_answer(struct relay_actor *a, struct msg *m)
{
    if (m->kind == CLIENT_WATCH) {
        answer_watchers(a, (const struct client_watch *)m);
        return;
    }
    uint64_t *id = relay_fields_of(m).id;
    struct remote_request *v = id_map_find(&a->remote_requests, *id);
    bool last = relay_is_last_answer(m);
    if (v == NULL && !last && m->kind == CLIENT_REPLY) {
        read_is_over(m->from, *id);
    }
    if (v == NULL || (v->closes && m->kind == CLIENT_REPLY && !note_closed(a, v, (const struct client_reply *)m))) {
        return;
    }
    *id = v->guest_id;
    relay_write(a, &v->guest->stream, m);
    if (v->kind == APPLY_READ_ON && m->kind == CLIENT_REPLY) {
        remote_request_end(a, last ? id_map_find(&a->remote_requests, v->read_id) : NULL);
        remote_request_end(a, v);
    } else if (last) {
        remote_request_end(a, v);
    } else {
        v->deadline_us = UINT64_MAX; /* the guest ends it */
    }
}

void relay_server_writes_lost(struct relay_actor *a, const struct client_barrier *through, enum err error)
{
    void **remote_requests = relay_list(&a->remote_requests);
    for (size_t i = 0; remote_requests[i] != NULL; i++) {
        struct remote_request *v = remote_requests[i];
        if (v->kind == RAFT_PROPOSE && v->guest->stream.group == through->group && v->id <= through->request_id) {
            remote_request_fail(a, v, error);
        }
    }
    mem_free(remote_requests);
}

/* ---- time -------------------------------------------------------------------------------------------- */

static void guest_free(struct relay_client **at)
{
    struct relay_client *g = *at;
    *at = g->next;
    relay_stream_end(&g->stream);
    id_map_free(&g->remote_requests);
    mem_free(g);
}

static void end_visits_until(struct relay_actor *a, uint64_t until_us)
{
    void **remote_requests = relay_list(&a->remote_requests);
    for (size_t i = 0; remote_requests[i] != NULL; i++) {
        struct remote_request *v = remote_requests[i];
        remote_request_end(a, v->deadline_us <= until_us ? v : NULL);
    }
    mem_free(remote_requests);
}

void relay_server_tick(struct relay_actor *a)
{
    end_visits_until(a, a->now_us);
    for (struct relay_client **at = &a->guests; *at != NULL;) {
        uint64_t silent_us = a->now_us - (*at)->stream.heard_us;
        bool gone = silent_us >= 2 * (RELAY_SILENT_TIMEOUTS * a->timeout_us);
        if (gone) {
            guest_end(a, *at);
        }
        if (gone && silent_us >= GUEST_REMEMBERED_US) {
            guest_free(at);
        } else {
            at = &(*at)->next;
        }
    }
}

size_t relay_server_flush(struct relay_actor *a)
{
    size_t open = 0;
    for (struct relay_client *g = a->guests; g != NULL; g = g->next) {
        const struct group_actors *replica = g->stream.over ? NULL : client_groups_find(a->replicas, g->stream.group);
        if (replica == NULL || replica->raft != g->replica.raft ||
            relay_stream_backlog(&g->stream) > GUEST_BACKLOG_MAX) {
            guest_end(a, g);
        } else if (a->stopping && !g->stream.leaving) {
            g->stream.leaving = g->stream.speak = true;
        }
        open += !g->stream.over;
        relay_send(a, &g->stream);
    }
    return open;
}

void relay_server_free(struct relay_actor *a)
{
    end_visits_until(a, UINT64_MAX);
    id_map_free(&a->remote_requests);
    while (a->guests != NULL) {
        guest_free(&a->guests);
    }
}
