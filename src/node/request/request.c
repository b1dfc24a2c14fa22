/* SPDX-License-Identifier: Apache-2.0 */
/* request.c: see request.h. */
#include "request.h"

/* ---- sending ------------------------------------------------------------------------------------------- */

void request_forget(struct requester *requester, struct request *request)
{
    if (request->id != 0) {
        (void)id_map_take(&requester->open, request->id);
        request->id = 0;
    }
}

uint64_t request_open(struct requester *requester, struct request *request)
{
    request_forget(requester, request);
    request->id = requester_next_id(requester);
    request->sent = REQUEST_SENT_NOTHING;
    request->is_applied = false;
    id_map_add(&requester->open, request->id, request);
    return request->id;
}

void request_propose(struct request *request, const struct group_actors *to, struct bytes command, uint64_t deadline_us)
{
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    ASSERT(request->id != 0);
    request->sent = REQUEST_SENT_WRITE;
    m->group = request->group = to->group;
    m->request_id = request->id;
    m->deadline_us = deadline_us;
    m->command = command;
    ACTOR_SEND(to->raft, m);
}

void request_read(struct request *request, const struct group_actors *to, const struct read_order *order)
{
    bool serializable = order->query != NULL && order->query->serializable;
    struct read_request *m = MSG_NEW(struct read_request, serializable ? APPLY_READ : RAFT_READ, release_read_request);
    ASSERT(request->id != 0);
    request_end_read(request);
    request->sent = REQUEST_SENT_READ;
    request->reader = to->apply;
    m->group = request->group = to->group;
    m->request_id = request->id;
    m->deadline_us = order->deadline_us;
    m->max_staleness_us = order->max_staleness_us;
    m->uncounted = !order->counted;
    m->members = order->query == NULL;
    if (order->query != NULL) {
        m->query = query_create(order->query);
        m->query->checked_index = order->checked_index != 0 ? order->checked_index : m->query->checked_index;
        if (order->passes_prepared && query_reads_keys(m->query)) {
            m->query->avoids_prepared = true;
        } else if (order->passes_prepared && m->query->kind == QUERY_REVISION) {
            m->query->ignores_prepared = true;
        }
    }
    if (order->parts != NULL) {
        m->parts = *order->parts;
    }
    ACTOR_SEND(serializable ? to->apply : to->raft, m);
}

void request_read_on(struct request *request, uint64_t deadline_us)
{
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ_ON, release_read_request);
    ASSERT(request->id != 0 && request->read_id != 0);
    request->sent = REQUEST_SENT_READ;
    m->group = request->group;
    m->request_id = request->id;
    m->deadline_us = deadline_us;
    m->read_id = request->read_id;
    ACTOR_SEND(request->reader, m);
}

void read_is_over(struct actor *reader, uint32_t group, uint64_t read_id)
{
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ_ON, release_read_request);
    m->group = group;
    m->read_id = read_id;
    m->over = true;
    ACTOR_SEND(reader, m);
}

void request_end_read(struct request *request)
{
    if (request->read_id != 0) {
        read_is_over(request->reader, request->group, request->read_id);
        request->read_id = 0;
    }
}

void request_cancel(struct requester *requester, struct request *request)
{
    if (request->sent == REQUEST_SENT_READ && request->read_id == 0) {
        request->read_id = request->id;
    }
    request_forget(requester, request);
    request_end_read(request);
}

/* ---- replies ------------------------------------------------------------------------------------------- */

struct request *requester_find(const struct requester *requester, uint64_t id)
{
    return id_map_find(&requester->open, id);
}

/* The sender keeps the read under the id of its first request. The relay may have passed the read to another actor. */
static void note_reader(struct request *request, uint64_t id, struct actor *sender)
{
    if (request->read_id == 0) {
        request->read_id = id;
        request->reader = sender;
    }
}

void requester_take_reply(struct requester *requester, struct client_reply *reply)
{
    struct request *request = id_map_take(&requester->open, reply->request_id);
    bool partial = reply->result != NULL && reply->result->partial;
    if (request == NULL) {
        if (partial) { /* the owner has forgotten the request before it knew of further parts */
            read_is_over(reply->base.from, GROUP_DEFAULT, reply->request_id);
        }
        return;
    }
    if (request->ops->stays_open) {
        id_map_add(&requester->open, request->id, request);
    } else {
        request->id = 0;
        if (partial && request_error(reply) == OK) {
            note_reader(request, reply->request_id, reply->base.from);
        } else if (request->sent == REQUEST_SENT_READ) {
            request->read_id = 0; /* the reader has freed it */
        }
    }
    request->ops->reply(requester->self, request, reply);
}

void requester_take_long_read(struct requester *requester, const struct client_barrier *told)
{
    struct request *request = requester_find(requester, told->request_id);
    if (request != NULL) {
        note_reader(request, told->request_id, told->base.from);
        if (request->ops->is_long != NULL) {
            request->ops->is_long(requester->self, request);
        }
    }
}

void requester_take_applied(struct requester *requester, const struct client_barrier *told)
{
    struct request *request = requester_find(requester, told->request_id);
    if (request != NULL) {
        ASSERT(request->sent == REQUEST_SENT_WRITE);
        request->is_applied = true;
    }
}

void request_fail(struct requester *requester, struct request *request, enum err error)
{
    struct client_reply reply = {.base = {.kind = CLIENT_REPLY}, .request_id = request->id, .error = error};
    if (!request->ops->stays_open) {
        request_forget(requester, request);
    }
    request->ops->reply(requester->self, request, &reply);
}

void requester_each(struct requester *requester, request_visit_fn *visit, const void *context)
{
    uint64_t *ids = mem_alloc((requester->open.count + 1) * sizeof(*ids));
    size_t count = 0;
    for (size_t i = 0; i < requester->open.capacity; i++) {
        if (requester->open.slots[i].id != 0) {
            ids[count++] = requester->open.slots[i].id;
        }
    }
    for (size_t i = 0; i < count; i++) {
        struct request *request = requester_find(requester, ids[i]);
        if (request != NULL) {
            visit(requester, request, context);
        }
    }
    mem_free(ids);
}

static void fail_if_covered(struct requester *requester, struct request *request, const void *context)
{
    const struct client_barrier *through = context;
    if (request->sent != REQUEST_SENT_WRITE || request->group != through->group || request->id > through->request_id) {
        return;
    }
    if (through->base.kind == CLIENT_UNKNOWN) {
        request_fail(requester, request, ERR_TIMEOUT);
    } else if (!request->is_applied) {
        request_fail(requester, request, ERR_LEADER_CHANGED);
    }
}

/* These messages are rare, so visiting all requests is fine. */
void requester_take_barrier(struct requester *requester, const struct client_barrier *through)
{
    requester_each(requester, fail_if_covered, through);
}

enum verdict request_verdict(const struct request *request, const struct client_reply *reply)
{
    bool reached_state = reply->error == OK; /* the error is that of the state machine */
    switch (request_error(reply)) {
    case ERR_TIMEOUT:
        return VERDICT_UNKNOWN;
    case ERR_LEADER_CHANGED:
        return VERDICT_LOST;
    case ERR_NO_LEADER:
    case ERR_NOT_LEADER:
        return VERDICT_NO_LEADER;
    /* The multi actor has no replica that could leave. It refuses if its map does not fit the request. */
    case ERR_MOVED:
        return reached_state || request->group == ROUTE_MULTI ? VERDICT_KEYS_MOVED : VERDICT_REPLICA_LEFT;
    case ERR_LEASE_ELSEWHERE:
        return VERDICT_KEYS_MOVED;
    case ERR_PREPARED:
        return VERDICT_BLOCKED;
    case ERR_RIGHTS_CHANGED:
    case ERR_LEASE_UNKNOWN_HERE:
        return VERDICT_OUTDATED;
    case ERR_NOT_FOUND:
        return reached_state || request->group == ROUTE_MULTI ? VERDICT_FINAL : VERDICT_GROUP_ENDED;
    default:
        return VERDICT_FINAL;
    }
}
