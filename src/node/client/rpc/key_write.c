/* SPDX-License-Identifier: Apache-2.0 */
/* key_write.c: see key_write.h. */
#include "key_write.h"

#include "shared_lease.h"

static struct view key_of(const struct key_write *w)
{
    return view_of(w->request->key.data, w->request->key.size);
}

static uint32_t group_of(const struct client_actor *a, struct view key)
{
    return routes_have_map(&a->routes) ? route_of_range(a->routes.map, key, view_of(NULL, 0)) : GROUP_DEFAULT;
}

struct command key_write_grant(const struct client_actor *a, struct view key, int64_t ttl_s)
{
    return (struct command){
        .op = COMMAND_LEASE_GRANT, .flags = COMMAND_FORM_0_4, .group = group_of(a, key), .ttl_s = ttl_s};
}

void key_write_ask_time(struct client_actor *a, struct client_call *call, int64_t lease, bool serializable)
{
    ASSERT(shared_lease_has_id(lease));
    const struct query query = {
        .kind = QUERY_LEASE_TTL, .lease = lease, .until_gone = true, .serializable = serializable};
    call_query(a, call, &query);
}

int64_t key_write_left_s(const struct result *result)
{
    ASSERT(result->lease_count > 0);
    return MAX(result->leases[0].ttl_s, 0);
}

static void grant_lease(struct client_actor *a, struct client_call *call, struct key_write *w)
{
    const struct command grant = key_write_grant(a, key_of(w), w->request->ttl_s);
    w->step = WRITE_GRANTS_LEASE;
    call_propose(a, call, &grant);
}

static struct command command_of(const struct key_write *w, struct buffer *room)
{
    if (w->step == WRITE_RECALLS) {
        return rest_write_recall(w->request, room);
    }
    if (w->step == WRITE_REJECTS) {
        return rest_write_reject(w->request, w->value, room);
    }
    return rest_write_command(w->request, w->value, room);
}

static void propose(struct client_actor *a, struct client_call *call, struct key_write *w, enum key_write_step step)
{
    struct buffer room = {0};
    w->step = step;
    const struct command command = command_of(w, &room);
    call->has_ranges = w->request->prefix;
    if (command_size(&command) > a->config.request_bytes_max) {
        call->ops->refused(a, call, ERR_TOO_LARGE);
    } else {
        call_propose(a, call, &command);
    }
    buffer_free(&room);
}

void key_write_begin(struct client_actor *a, struct client_call *call, struct key_write *w)
{
    const struct rest_request *r = w->request;
    ASSERT(r->ttl_s >= 0 && r->ttl_s <= SHARED_LEASE_TTL_MAX_S);
    w->left_s = -1;
    if (r->ttl_s > 0) {
        w->step = WRITE_FINDS_LEASE;
        call_query(a, call,
                   &(struct query){.kind = QUERY_LEASE_SHARED, .group = group_of(a, key_of(w)), .ttl_s = r->ttl_s});
    } else {
        propose(a, call, w, WRITE_WRITES);
    }
}

bool key_write_reply(struct client_actor *a, struct client_call *call, struct key_write *w, const struct result *result)
{
    switch (w->step) {
    case WRITE_FINDS_LEASE:
    case WRITE_GRANTS_LEASE:
        if (result->lease_count == 0) {
            ASSERT(w->step == WRITE_FINDS_LEASE);
            grant_lease(a, call, w);
            return false;
        }
        w->request->lease = result->leases[0].id;
        propose(a, call, w, WRITE_WRITES);
        return false;
    case WRITE_WRITES:
    case WRITE_RECALLS:
    case WRITE_REJECTS:
        w->outcome = rest_write_outcome(result);
        if (w->outcome.is_rejected) {
            call->ops->refused(a, call, rest_write_rejection(w->request));
            return false;
        }
        if (!w->outcome.done || !shared_lease_has_id(w->outcome.pair.lease)) {
            return true;
        }
        w->step = WRITE_ASKS_TIME;
        key_write_ask_time(a, call, w->outcome.pair.lease, false);
        return false;
    case WRITE_ASKS_TIME:
        w->left_s = key_write_left_s(result);
        break;
    }
    return true;
}

enum err key_write_refused(struct client_actor *a, struct client_call *call, struct key_write *w, enum err error,
                           bool *complete)
{
    *complete = w->step == WRITE_ASKS_TIME;
    if (w->outcome.is_rejected) {
        return error;
    }
    if (error == ERR_LEASE_NOT_FOUND && w->request->ttl_s > 0) {
        key_write_begin(a, call, w);
        return OK;
    }
    if (error == ERR_REPEATED && w->step == WRITE_WRITES) {
        propose(a, call, w, WRITE_RECALLS);
        return OK;
    }
    if (error == rest_write_rejection(w->request) && w->step == WRITE_WRITES && w->request->idempotency_key.size > 0) {
        call->trusted = true; /* the write was allowed, and its user may lack the read permission for a condition */
        propose(a, call, w, WRITE_REJECTS);
        return OK;
    }
    return error;
}
