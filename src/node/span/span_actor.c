/* SPDX-License-Identifier: Apache-2.0 */
/* span_actor.c: the span actor's handlers, and its questions to groups. Read span_state.h first. */
#include "span_state.h"
#include "route.h"
#include "span_job.h"

/* ---- groups ----------------------------------------------------------------------------------------- */

const struct group_actors *span_group(const struct span_actor *a, uint32_t group)
{
    for (size_t i = 0; a->groups != NULL && i < a->groups->count; i++) {
        if (a->groups->items[i].group == group && !partition_map_has_ended(&a->groups->map, group)) {
            return &a->groups->items[i];
        }
    }
    return NULL;
}

static bool is_unused(const struct span_actor *a, const struct span_closer *c)
{
    return c->step == 0 && !c->wanted && c->ack_count == 0 && span_group(a, c->group) == NULL;
}

struct span_closer *span_closer(struct span_actor *a, uint32_t group)
{
    for (size_t i = 0; i < a->closer_count; i++) {
        if (a->closers[i].group == group) {
            return &a->closers[i];
        }
    }
    size_t free = 0;
    while (free < a->closer_count && !is_unused(a, &a->closers[free])) {
        free++;
    }
    ASSERT(free < SPAN_PLACES_MAX);
    a->closer_count += free == a->closer_count ? 1 : 0;
    mem_free(a->closers[free].acks);
    a->closers[free] = (struct span_closer){.group = group};
    return &a->closers[free];
}

uint64_t span_step(struct span_actor *a, struct span_asker *asker)
{
    uint64_t step = REQUEST_ID(a->index, ++a->counter);
    pending_add(&a->steps, step, asker);
    return step;
}

uint64_t span_ask(struct span_actor *a, struct span_asker *asker, const struct group_actors *group, bool linearizable,
                  const struct query *query, const struct kv_parts *parts, uint64_t deadline_us)
{
    struct read_request *m = MSG_NEW(struct read_request, linearizable ? RAFT_READ : APPLY_READ, release_read_request);
    uint64_t step = span_step(a, asker);
    m->group = group->group;
    m->request_id = step;
    m->deadline_us = deadline_us;
    m->uncounted = true;
    m->query = query_create(query);
    if (parts != NULL) {
        m->parts = *parts;
    }
    ACTOR_SEND(linearizable ? group->raft : group->apply, m);
    return step;
}

uint64_t span_ask_on(struct span_actor *a, struct span_asker *asker, const struct group_actors *group, uint64_t read_id,
                     uint64_t deadline_us)
{
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ_ON, release_read_request);
    uint64_t step = span_step(a, asker);
    m->group = group->group;
    m->request_id = step;
    m->deadline_us = deadline_us;
    m->read_id = read_id;
    ACTOR_SEND(group->apply, m);
    return step;
}

void span_forget(struct span_actor *a, uint64_t step)
{
    (void)pending_take(&a->steps, step);
}

void span_read_over(struct actor *apply, uint32_t group, uint64_t read_id)
{
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ_ON, release_read_request);
    m->group = group;
    m->read_id = read_id;
    m->over = true;
    ACTOR_SEND(apply, m);
}

/* ---- clients ---------------------------------------------------------------------------------------- */

struct actor *span_client_of(const struct span_actor *a, uint64_t request_id)
{
    size_t index = REQUEST_CLIENT_OF(request_id);
    return index < a->links->client_count ? a->links->clients[index] : NULL;
}

void span_answer(struct span_actor *a, uint64_t request_id, struct result **result, uint64_t charged)
{
    struct client_reply *m = MSG_NEW(struct client_reply, CLIENT_REPLY, release_client_reply);
    m->request_id = request_id;
    m->result = *result;
    *result = NULL;
    if (charged > 0) {
        m->credits = a->links->answer_bytes;
        m->charged = charged;
    }
    struct actor *client = span_client_of(a, request_id);
    if (client == NULL) {
        MSG_FREE(m);
    } else {
        ACTOR_SEND(client, m);
    }
}

void span_refuse(struct span_actor *a, uint64_t request_id, enum err error)
{
    struct actor *client = span_client_of(a, request_id);
    if (client != NULL) {
        client_refuse(client, request_id, error);
    }
}

void span_refuse_snapshot(struct span_actor *a, uint64_t number, enum err error)
{
    struct actor *client = span_client_of(a, number);
    if (client != NULL) {
        struct client_snapshot *m = MSG_NEW(struct client_snapshot, CLIENT_SNAPSHOT, release_client_snapshot);
        m->number = number;
        m->error = error;
        ACTOR_SEND(client, m);
    }
}

void span_tell_long(struct span_actor *a, uint64_t request_id)
{
    struct actor *client = span_client_of(a, request_id);
    if (client != NULL) {
        struct client_barrier *told = MSG_NEW(struct client_barrier, CLIENT_READ_IS_LONG, NULL);
        told->request_id = request_id;
        ACTOR_SEND(client, told);
    }
}

/* ---- replies of groups -------------------------------------------------------------------------------- */

static void take_reply(struct span_actor *a, struct client_reply *reply)
{
    struct span_asker *asker = pending_take(&a->steps, reply->request_id);
    if (asker != NULL) {
        asker->reply(a, asker, reply->request_id, reply);
        return;
    }
    if (reply->result != NULL && reply->result->partial) {
        span_read_over(reply->base.from, GROUP_DEFAULT, reply->request_id);
    }
    MSG_FREE(reply);
}

static void take_long_read(struct span_actor *a, const struct client_barrier *told)
{
    struct span_asker *asker = pending_find(&a->steps, told->request_id);
    if (asker != NULL && asker->is_long != NULL) {
        asker->is_long(a, asker);
    }
}

/* Begin the work that has no client. */
static void start_jobs(struct span_actor *a)
{
    if (a->state != NULL && a->groups != NULL && a->groups->map.count > 0) {
        span_transfer_start(a);
        span_upkeep_start(a);
    }
}

static void take_groups(struct span_actor *a, struct client_groups *groups)
{
    if (a->groups != NULL && groups->map.version < a->groups->map.version) {
        MSG_FREE(groups); /* a map never goes back */
        return;
    }
    MSG_FREE(a->groups);
    a->groups = groups;
    span_watch_groups(a);
    span_jobs_wake(a);
    start_jobs(a);
}

/* ---- handlers --------------------------------------------------------------------------------------- */

/* The messages that this actor gets. They are those that a group's actors and a client actor get. */
enum span_kind {
    SPAN_PROPOSE = RAFT_PROPOSE,
    SPAN_READ = RAFT_READ,
    SPAN_READ_HERE = APPLY_READ,
    SPAN_READ_ON = APPLY_READ_ON,
    SPAN_WATCH_CREATE = WATCH_CREATE,
    SPAN_WATCH_CANCEL = WATCH_CANCEL,
    SPAN_WATCH_PROGRESS = WATCH_PROGRESS,
    SPAN_WATCH_CLOSED = WATCH_STREAM_CLOSED,
    SPAN_WATCH_ACK = WATCH_ACK,
    SPAN_REPLY = CLIENT_REPLY,
    SPAN_WATCHED = CLIENT_WATCH,
    SPAN_READ_IS_LONG = CLIENT_READ_IS_LONG,
    SPAN_GROUPS = CLIENT_GROUPS,
    SPAN_METRICS = CLIENT_METRICS,
    SPAN_SNAPSHOT = APPLY_SNAPSHOT,
    SPAN_SNAPSHOT_CANCEL = APPLY_SNAPSHOT_CANCEL,
    SPAN_HASHED = CLIENT_SNAPSHOT,
    SPAN_STATE = CLIENT_STATE,
    SPAN_BARRIER = CLIENT_BARRIER,
    SPAN_UNKNOWN = CLIENT_UNKNOWN,
    SPAN_SETTLE = CLIENT_SETTLE,
    SPAN_COMPACTED = CLIENT_COMPACTED,
};

static void take_proposal(struct span_actor *a, struct raft_propose *request)
{
    const struct command command = span_command_of(request);
    if (command.op != COMMAND_LEASE_EXPIRE && span_job_refusal(a) != OK) { /* apply limits the expiries */
        span_refuse(a, request->request_id, span_job_refusal(a));
        MSG_FREE(request);
    } else if (command.op == COMMAND_LEASE_REVOKE || command.op == COMMAND_LEASE_EXPIRE) {
        span_lease_end(a, request);
    } else if (command.op == COMMAND_COMPACT) {
        span_compact_take(a, request);
    } else if (REQUEST_CLIENT_OF(request->request_id) == a->index ||
               route_of_command(&a->groups->map, &command) == ROUTE_SPAN) {
        span_change_take(a, request);
    } else {
        span_write_take(a, request);
    }
}

static void take_read(struct span_actor *a, struct read_request *request)
{
    if (request->query != NULL && request->query->kind == QUERY_TXN) {
        span_txn_take(a, request);
    } else if (request->query != NULL && request->query->kind == QUERY_LEASE_TTL) {
        span_lease_keys(a, request);
    } else {
        span_range_take(a, request);
    }
}

static void take_snapshot(struct span_actor *a, struct snapshot_request *request)
{
    if (!request->snapshot) {
        span_hash_take(a, request);
        return;
    }
    span_backup_begin(a, request->number);
    MSG_FREE(request);
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct span_actor *a = self;
    a->now_us = now_us;
    switch ((enum span_kind)m->kind) {
    case SPAN_PROPOSE:
        take_proposal(a, (struct raft_propose *)m);
        return;
    case SPAN_READ:
    case SPAN_READ_HERE:
        take_read(a, (struct read_request *)m);
        return;
    case SPAN_READ_ON:
        span_range_on(a, (struct read_request *)m);
        return;
    case SPAN_WATCH_CREATE:
    case SPAN_WATCH_CANCEL:
    case SPAN_WATCH_PROGRESS:
    case SPAN_WATCH_CLOSED:
        span_watch_request(a, m);
        return;
    case SPAN_WATCH_ACK:
        span_watch_ack(a, (const struct watch_ack *)m);
        break;
    case SPAN_WATCHED:
        span_watch_take(a, (struct client_watch *)m);
        return;
    case SPAN_REPLY:
        take_reply(a, (struct client_reply *)m);
        return;
    case SPAN_READ_IS_LONG:
        take_long_read(a, (const struct client_barrier *)m);
        break;
    case SPAN_GROUPS:
        take_groups(a, (struct client_groups *)m);
        return;
    case SPAN_SNAPSHOT:
        take_snapshot(a, (struct snapshot_request *)m);
        return;
    case SPAN_SNAPSHOT_CANCEL:
        span_backup_cancel(a, ((const struct snapshot_ack *)m)->number);
        span_hash_cancel(a, ((const struct snapshot_ack *)m)->number);
        break;
    case SPAN_HASHED:
        span_hash_answer(a, (const struct client_snapshot *)m);
        break;
    case SPAN_METRICS: {
        struct node_metrics *metrics = (struct node_metrics *)m;
        node_metrics_pass_on(&metrics);
        return;
    }
    case SPAN_BARRIER:
        span_jobs_lost(a, (const struct client_barrier *)m, ERR_LEADER_CHANGED);
        span_changes_lost(a, (const struct client_barrier *)m, ERR_LEADER_CHANGED);
        break;
    case SPAN_UNKNOWN:
        span_jobs_lost(a, (const struct client_barrier *)m, ERR_TIMEOUT);
        span_changes_lost(a, (const struct client_barrier *)m, ERR_TIMEOUT);
        break;
    case SPAN_COMPACTED:
        span_watch_reach(a, ((const struct client_compacted *)m)->revision);
        break;
    case SPAN_SETTLE:
        span_settle(a, (const struct client_settle *)m);
        break;
    case SPAN_STATE:
        MSG_FREE(a->state);
        a->state = (struct client_state *)m;
        start_jobs(a);
        return;
    }
    msg_free_base(&m);
}

static void started(void *self, uint64_t now_us)
{
    struct span_actor *a = self;
    UNUSED(now_us);
    a->actor = actor_self();
}

static void expired(void *self, uint64_t now_us)
{
    struct span_actor *a = self;
    struct deadline *d = NULL;
    a->now_us = now_us;
    a->armed_us = UINT64_MAX;
    while ((d = deadlines_first(&a->deadlines)) != NULL && d->at_us <= now_us) {
        deadlines_clear(&a->deadlines, d);
        switch ((enum span_deadline)d->kind) {
        case SPAN_DEADLINE_RANGE:
            span_range_expired(a, d);
            break;
        case SPAN_DEADLINE_TXN:
            span_txn_expired(a, d);
            break;
        case SPAN_DEADLINE_RETRY:
            span_watch_retry(a);
            break;
        case SPAN_DEADLINE_PROGRESS:
            span_watch_tick(a);
            break;
        case SPAN_DEADLINE_LIMITS:
            span_watch_end_limits(a);
            break;
        case SPAN_DEADLINE_POINT:
            span_point_expired(a, d);
            break;
        case SPAN_DEADLINE_JOB:
            span_job_expired(a, d);
            break;
        case SPAN_DEADLINE_CHANGE:
            span_change_expired(a, d);
            break;
        case SPAN_DEADLINE_CHANGE_AGAIN:
            span_change_again(a, d);
            break;
        }
    }
}

static void flush(void *self, uint64_t now_us)
{
    struct span_actor *a = self;
    a->now_us = now_us;
    span_watch_flush(a);
    const struct deadline *first = deadlines_first(&a->deadlines);
    if (first != NULL && first->at_us < a->armed_us) { /* an alarm that is too early costs little */
        a->armed_us = first->at_us;
        actor_set_deadline(a->actor, first->at_us);
    }
}

static void stop(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
    actor_stopped(actor_self()); /* the client actors were stopped before */
}

static void destroy(void *self)
{
    struct span_actor *a = self;
    span_ranges_free(a);
    span_txns_free(a);
    span_watch_free(a);
    span_hashes_free(a);
    span_changes_free(a);
    span_jobs_free(a);
    MSG_FREE(a->state);
    MSG_FREE(a->groups);
    pending_free(&a->steps);
    pending_free(&a->ranges);
    deadlines_free(&a->deadlines);
    mem_free(a);
}

static const struct actor_ops span_ops = {
    .started = started,
    .handle = handle,
    .flush = flush,
    .expired = expired,
    .stop = stop,
    .destroy = destroy,
};

struct actor *span_actor_create(size_t client_index, const struct config *config, const struct node_actors *actors)
{
    ASSERT(client_index < CLIENTS_MAX);
    struct span_actor *a = mem_zalloc(sizeof(*a));
    a->index = client_index;
    a->config = *config;
    a->links = actors;
    a->armed_us = UINT64_MAX;
    a->retry = (struct deadline){.place = DEADLINE_NONE, .kind = SPAN_DEADLINE_RETRY};
    a->progress = (struct deadline){.place = DEADLINE_NONE, .kind = SPAN_DEADLINE_PROGRESS};
    a->limits_end = (struct deadline){.place = DEADLINE_NONE, .kind = SPAN_DEADLINE_LIMITS};
    TAILQ_INIT(&a->due);
    TAILQ_INIT(&a->ready);
    return actor_create(&span_ops, a, "span");
}

void span_actor_metrics(const void *self, struct span_metrics *out)
{
    const struct span_actor *a = self;
    *out = (struct span_metrics){
        .reads = a->ranges.count + a->txns.count,
        .steps = a->steps.count,
        .hashes = a->hashes.count + a->hash_parts.count,
        .streams = a->streams.count,
        .watchers = a->watcher_count,
        .parts = a->parts.count,
        .held_bytes = span_watch_held_bytes(a),
    };
}
