/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay_server.c: the server's side of sessions (relay_state.h has the words and the invariants). Each request and each
 * watch stream of a relay client is a *remote request*. On this node it has an id of the relay, which is exchanged for
 * the client's id in each answer.
 */
#include "relay_state.h"

/* An ended session is remembered for this long, so that a repeated part cannot begin it again. */
#define RELAY_CLIENT_REMEMBERED_US UINT64_C(60000000)
/* Limits the answers that a relay client does not read. Requests that were under way can exceed RELAY_BACKLOG_MAX. */
#define RELAY_CLIENT_BACKLOG_MAX (8 * RELAY_BACKLOG_MAX)

struct relay_client {
    struct relay_stream stream;
    struct group_actors replica;
    struct id_map remote_requests; /* by the relay client's id */
    int64_t watermark;             /* the replica has all its changes up to this revision */
    struct relay_client *next;
};

struct remote_request {
    struct request request;
    struct relay_client *client;
    uint64_t client_id, deadline_us;
    uint32_t kind;        /* of the message that began it */
    bool asks_watermark;  /* the revision of the next reply is a watermark */
    bool passes_prepared; /* but it may lack a two-phase commit, so other requests cannot use it */
    struct msg *held;     /* the message, until the replica has given a watermark */
    uint64_t read_id;     /* APPLY_READ_ON: the remote request that it continues */
    uint64_t owed;        /* WATCH_CREATE: the cost of responses that the relay client has not acknowledged */
};

static void take_reply(void *self, struct request *request, struct client_reply *reply);
static const struct request_ops remote_ops = {.reply = take_reply, .stays_open = true};

/* Creates the remote request for a relay client's message. The caller must open its `request`. */
static struct remote_request *remote_request_create(const struct relay_actor *a, struct relay_client *client,
                                                    struct msg *m)
{
    struct remote_request *remote = mem_alloc(sizeof(*remote));
    *remote = (struct remote_request){.request = {.ops = &remote_ops, .group = client->stream.group},
                                      .client = client,
                                      .client_id = *relay_fields_of(m).id,
                                      .deadline_us = relay_deadline_us(a, m),
                                      .kind = m->kind};
    id_map_add(&client->remote_requests, remote->client_id, remote);
    return remote;
}

/* Finds a remote request by its id on this node. NULL: it has ended. */
static struct remote_request *remote_request_find(const struct relay_actor *a, uint64_t id)
{
    struct request *request = requester_find(&a->requester, id);
    return request != NULL && request->ops == &remote_ops ? CONTAINER_OF(request, struct remote_request, request)
                                                          : NULL;
}

static void remote_request_end(struct relay_actor *a, struct remote_request *remote)
{
    if (remote != NULL) {
        request_forget(&a->requester, &remote->request);
        (void)id_map_take(&remote->client->remote_requests, remote->client_id);
        msg_free_base(&remote->held);
        mem_free(remote);
    }
}

static void pass_on(const struct remote_request *remote, struct msg *m)
{
    *relay_fields_of(m).id = remote->request.id;
    actor_send_base(group_actor_of(&remote->client->replica, relay_role_of(m)), &m);
}

/* Lets the replica free what it keeps for the remote request. */
static void remote_request_cancel(struct relay_actor *a, struct remote_request *remote)
{
    if (remote->kind == WATCH_CREATE) {
        struct watch_request *m = MSG_NEW(struct watch_request, WATCH_STREAM_CLOSED, NULL);
        m->group = remote->client->replica.group;
        pass_on(remote, &m->base);
    } else if (remote->kind == APPLY_SNAPSHOT) {
        pass_on(remote, msg_new(sizeof(struct snapshot_ack), APPLY_SNAPSHOT_CANCEL, NULL));
    } else if (remote->kind == RAFT_READ || remote->kind == APPLY_READ) {
        read_is_over(remote->client->replica.apply, remote->request.group, remote->request.id);
    }
    remote_request_end(a, remote);
}

static void remote_request_fail(struct relay_actor *a, struct remote_request *remote, enum err error)
{
    struct client_reply reply = {.base = {.kind = CLIENT_REPLY}, .request_id = remote->client_id, .error = error};
    struct client_snapshot copy = {.base = {.kind = CLIENT_SNAPSHOT}, .number = remote->client_id, .error = error};
    relay_write(a, &remote->client->stream, remote->kind == APPLY_SNAPSHOT ? &copy.base : &reply.base);
    remote_request_end(a, remote);
}

static void relay_client_end(struct relay_actor *a, struct relay_client *client)
{
    relay_stream_end(&client->stream);
    if (client->remote_requests.count > 0) {
        void **remote_requests = id_map_list(&client->remote_requests);
        for (size_t i = 0; remote_requests[i] != NULL; i++) {
            remote_request_cancel(a, remote_requests[i]);
        }
        mem_free(remote_requests);
    }
}

/* ---- requests ---------------------------------------------------------------------------------------- */

/* Returns the revision up to which the replica must have all its changes before it serves the request. */
static int64_t revision_needed(const struct msg *m)
{
    if (m->kind == APPLY_SNAPSHOT) {
        const struct snapshot_request *request = (const struct snapshot_request *)m;
        if (request->snapshot && !snapshot_request_is_export(request)) {
            return INT64_MAX;
        }
        return request->at_watermark ? request->hash_revision : 0;
    }
    return m->kind == APPLY_READ ? ((const struct read_request *)m)->query->at_revision : 0;
}

static void take_first(struct relay_actor *a, struct relay_client *client, struct msg *m)
{
    struct remote_request *remote = remote_request_create(a, client, m);
    remote->passes_prepared = (m->kind == RAFT_READ || m->kind == APPLY_READ) &&
                              query_passes_prepared(((const struct read_request *)m)->query);
    if (revision_needed(m) > client->watermark) { /* invariant 2 */
        relay_ask_revision(a, &remote->request, &client->replica, !remote->passes_prepared, remote->deadline_us);
        remote->held = m;
        remote->asks_watermark = true;
        return;
    }
    (void)request_open(&a->requester, &remote->request);
    remote->request.sent = m->kind == RAFT_PROPOSE ? REQUEST_SENT_WRITE : REQUEST_SENT_NOTHING;
    remote->asks_watermark = m->kind == RAFT_READ && ((const struct read_request *)m)->query->kind == QUERY_REVISION;
    if (relay_fields_of(m).deadline_us != NULL && relay_stream_backlog(&client->stream) > RELAY_BACKLOG_MAX) {
        remote->held = m;
        remote_request_fail(a, remote, ERR_OVERLOAD);
    } else {
        pass_on(remote, m);
    }
}

static void take_read_on(struct relay_actor *a, struct relay_client *client, struct read_request *m)
{
    struct remote_request *first = id_map_find(&client->remote_requests, m->read_id);
    if (m->over || m->request_id == 0) {
        if (first != NULL) {
            remote_request_cancel(a, first);
        }
        MSG_FREE(m);
        return;
    }
    struct remote_request *remote = remote_request_create(a, client, &m->base);
    (void)request_open(&a->requester, &remote->request);
    if (first == NULL) {
        MSG_FREE(m);
        remote_request_fail(a, remote, ERR_LEADER_CHANGED);
        return;
    }
    remote->read_id = m->read_id = first->request.id;
    pass_on(remote, &m->base);
}

static void take_request(struct relay_actor *a, struct relay_client *client, struct msg *m)
{
    uint64_t id = *relay_fields_of(m).id;
    struct remote_request *remote = id != 0 ? id_map_find(&client->remote_requests, id) : NULL;
    bool of_watch = relay_role_of(m) == GROUP_WATCH;
    bool begins = of_watch ? m->kind == WATCH_CREATE : relay_fields_of(m).group != NULL;
    if (remote == NULL && m->kind == APPLY_READ_ON) {
        take_read_on(a, client, (struct read_request *)m);
    } else if (remote == NULL && begins && id != 0) {
        take_first(a, client, m);
    } else if (remote == NULL || (begins && !of_watch)) {
        msg_free_base(&m);
    } else if (m->kind == WATCH_STREAM_CLOSED || m->kind == APPLY_SNAPSHOT_CANCEL) {
        remote_request_cancel(a, remote);
        msg_free_base(&m);
    } else {
        if (m->kind == WATCH_ACK) { /* the cost may include responses of the client's previous server */
            struct watch_acked *acked = &((struct watch_ack *)m)->items[0];
            acked->cost = MIN(acked->cost, remote->owed);
            remote->owed -= acked->cost;
        }
        pass_on(remote, m);
    }
}

/* A new replica that does not serve this node's clients yet would keep those of other nodes waiting, too. */
static bool awaits_trial(const struct relay_actor *a, const struct group_actors *replica)
{
    const struct relay_route *route = relay_routes_find(a, replica->group);
    return replica->began_empty && route != NULL && !route_is_local(a, route) && !route->trial.has_passed;
}

static struct relay_client *relay_client_of(struct relay_actor *a, uint32_t group, const struct raft_message *part)
{
    struct relay_client *client = a->clients;
    while (client != NULL && (client->stream.member != part->from || client->stream.id != part->session_id)) {
        client = client->next;
    }
    if (client != NULL) {
        return client;
    }
    const struct group_actors *replica = client_groups_find(a->replicas, group);
    client = mem_zalloc(sizeof(*client));
    client->stream =
        (struct relay_stream){.id = part->session_id, .member = part->from, .group = group, .serves = true};
    client->next = a->clients;
    a->clients = client;
    /* A session begins with an empty part. Any other one belongs to a session that this node has forgotten. */
    if (replica == NULL || awaits_trial(a, replica) || a->stopping || part->chunk.size > 0) {
        relay_stream_end(&client->stream);
    } else {
        client->replica = *replica;
    }
    return client;
}

void relay_server_take_part(struct relay_actor *a, uint32_t group, const struct raft_message *part)
{
    struct relay_client *client = relay_client_of(a, group, part);
    relay_stream_take_part(&client->stream, part);
    for (struct msg *m; (m = relay_read(a, &client->stream)) != NULL;) {
        take_request(a, client, m);
    }
}

/* ---- answers ----------------------------------------------------------------------------------------- */

/* Sends each relay client the events of the batch, with only those responses that are for its streams. */
static void answer_watchers(struct relay_actor *a, const struct client_watch *m)
{
    const struct watch_batch *all = m->batch;
    struct watch_batch own = *all;
    struct client_watch told = {.base = {.kind = CLIENT_WATCH}, .group = m->group, .batch = &own};
    own.responses = mem_alloc(all->response_count * sizeof(own.responses[0]));
    for (struct relay_client *client = a->clients; client != NULL; client = client->next) {
        own.response_count = 0;
        for (size_t i = 0; client->stream.group == m->group && !client->stream.over && i < all->response_count; i++) {
            struct remote_request *remote = remote_request_find(a, all->responses[i].stream);
            if (remote != NULL && remote->client == client) {
                remote->owed += all->responses[i].cost;
                own.responses[own.response_count] = all->responses[i];
                own.responses[own.response_count++].stream = remote->client_id;
            }
        }
        if (own.response_count > 0) {
            relay_write(a, &client->stream, &told.base);
        }
    }
    mem_free(own.responses);
}

/* Notes the replica's watermark from the reply. False: the reply is not for the relay client, because the relay itself
 * has asked. The held request has then been passed on or has failed. */
static bool note_watermark(struct relay_actor *a, struct remote_request *remote, const struct client_reply *reply)
{
    enum err error = request_error(reply);
    struct msg *held = remote->held;
    if (error == OK && !remote->passes_prepared && reply->result->revision > remote->client->watermark) {
        remote->client->watermark = reply->result->revision;
    }
    remote->asks_watermark = false;
    if (held == NULL) {
        return true;
    }
    if (error != OK) {
        remote_request_fail(a, remote, error);
    } else {
        remote->held = NULL;
        pass_on(remote, held);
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
    struct remote_request *remote = remote_request_find(a, *id);
    bool last = relay_is_last_answer(m);
    if (remote == NULL || (remote->asks_watermark && m->kind == CLIENT_REPLY &&
                           !note_watermark(a, remote, (const struct client_reply *)m))) {
        return;
    }
    *id = remote->client_id;
    relay_write(a, &remote->client->stream, m);
    if (remote->kind == APPLY_READ_ON && m->kind == CLIENT_REPLY) {
        remote_request_end(a, last ? remote_request_find(a, remote->read_id) : NULL);
        remote_request_end(a, remote);
    } else if (last) {
        remote_request_end(a, remote);
    } else {
        remote->deadline_us = UINT64_MAX; /* the relay client ends it */
    }
}

static void take_reply(void *self, struct request *request, struct client_reply *reply)
{
    UNUSED(request);
    relay_server_answer(self, &reply->base);
}

/* ---- time -------------------------------------------------------------------------------------------- */

static void relay_client_free(struct relay_client **at)
{
    struct relay_client *client = *at;
    *at = client->next;
    relay_stream_end(&client->stream);
    id_map_free(&client->remote_requests);
    mem_free(client);
}

static void end_requests_until(struct relay_actor *a, uint64_t until_us)
{
    for (struct relay_client *client = a->clients; client != NULL; client = client->next) {
        void **all = id_map_list(&client->remote_requests);
        for (size_t i = 0; all[i] != NULL; i++) {
            struct remote_request *remote = all[i];
            remote_request_end(a, remote->deadline_us <= until_us ? remote : NULL);
        }
        mem_free(all);
    }
}

void relay_server_tick(struct relay_actor *a)
{
    end_requests_until(a, a->now_us);
    for (struct relay_client **at = &a->clients; *at != NULL;) {
        uint64_t silent_us = relay_count_silence_us(a, &(*at)->stream);
        bool gone = silent_us >= 2 * (RELAY_SILENT_TIMEOUTS * a->timeout_us);
        if (gone) {
            relay_client_end(a, *at);
        }
        if (gone && silent_us >= RELAY_CLIENT_REMEMBERED_US) {
            relay_client_free(at);
        } else {
            at = &(*at)->next;
        }
    }
}

size_t relay_server_flush(struct relay_actor *a)
{
    size_t open = 0;
    for (struct relay_client *client = a->clients; client != NULL; client = client->next) {
        const struct group_actors *replica =
            client->stream.over ? NULL : client_groups_find(a->replicas, client->stream.group);
        if (replica == NULL || replica->raft != client->replica.raft ||
            relay_stream_backlog(&client->stream) > RELAY_CLIENT_BACKLOG_MAX) {
            relay_client_end(a, client);
        } else if (a->stopping && !client->stream.leaving) {
            client->stream.leaving = client->stream.speak = true;
        }
        open += !client->stream.over;
        relay_send(a, &client->stream);
    }
    return open;
}

void relay_server_free(struct relay_actor *a)
{
    end_requests_until(a, UINT64_MAX);
    while (a->clients != NULL) {
        relay_client_free(&a->clients);
    }
}
