/* SPDX-License-Identifier: Apache-2.0 */
/* multi_actor.c: the multi actor's handlers, and its questions to groups. Read multi_state.h first. */
#include "multi_state.h"
#include "route.h"
#include "multi_job.h"

/* ---- groups ----------------------------------------------------------------------------------------- */

const struct group_actors *multi_group(const struct multi_actor *a, uint32_t group)
{
    for (size_t i = 0; a->groups != NULL && i < a->groups->count; i++) {
        if (a->groups->items[i].group == group && !partition_map_has_ended(&a->groups->map, group)) {
            return &a->groups->items[i];
        }
    }
    return NULL;
}

static bool is_unused(const struct multi_actor *a, const struct watermark_query *c)
{
    return c->step == 0 && !c->wanted && c->ack_count == 0 && multi_group(a, c->group) == NULL;
}

struct watermark_query *watermark_query(struct multi_actor *a, uint32_t group)
{
    for (size_t i = 0; i < a->watermark_query_count; i++) {
        if (a->watermark_queries[i].group == group) {
            return &a->watermark_queries[i];
        }
    }
    size_t free = 0;
    while (free < a->watermark_query_count && !is_unused(a, &a->watermark_queries[free])) {
        free++;
    }
    ASSERT(free < MULTI_PLACES_MAX);
    a->watermark_query_count += free == a->watermark_query_count ? 1 : 0;
    mem_free(a->watermark_queries[free].acks);
    a->watermark_queries[free] = (struct watermark_query){.group = group};
    return &a->watermark_queries[free];
}

uint64_t multi_step(struct multi_actor *a, struct multi_asker *asker)
{
    uint64_t step = REQUEST_ID(a->index, ++a->counter);
    id_map_add(&a->steps, step, asker);
    return step;
}

uint64_t multi_ask(struct multi_actor *a, struct multi_asker *asker, const struct group_actors *group,
                   bool linearizable, const struct query *query, const struct kv_parts *parts, uint64_t deadline_us)
{
    struct read_request *m = MSG_NEW(struct read_request, linearizable ? RAFT_READ : APPLY_READ, release_read_request);
    uint64_t step = multi_step(a, asker);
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

uint64_t multi_ask_on(struct multi_actor *a, struct multi_asker *asker, const struct group_actors *group,
                      uint64_t read_id, uint64_t deadline_us)
{
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ_ON, release_read_request);
    uint64_t step = multi_step(a, asker);
    m->group = group->group;
    m->request_id = step;
    m->deadline_us = deadline_us;
    m->read_id = read_id;
    ACTOR_SEND(group->apply, m);
    return step;
}

void multi_forget(struct multi_actor *a, uint64_t step)
{
    (void)id_map_take(&a->steps, step);
}

void multi_read_over(struct actor *apply, uint32_t group, uint64_t read_id)
{
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ_ON, release_read_request);
    m->group = group;
    m->read_id = read_id;
    m->over = true;
    ACTOR_SEND(apply, m);
}

/* ---- clients ---------------------------------------------------------------------------------------- */

struct actor *multi_client_of(const struct multi_actor *a, uint64_t request_id)
{
    size_t index = REQUEST_CLIENT_OF(request_id);
    return index < a->links->client_count ? a->links->clients[index] : NULL;
}

void multi_answer(struct multi_actor *a, uint64_t request_id, struct result **result, uint64_t charged)
{
    struct client_reply *m = MSG_NEW(struct client_reply, CLIENT_REPLY, release_client_reply);
    m->request_id = request_id;
    m->result = *result;
    *result = NULL;
    if (charged > 0) {
        m->credits = a->links->answer_bytes;
        m->charged = charged;
    }
    struct actor *client = multi_client_of(a, request_id);
    if (client == NULL) {
        MSG_FREE(m);
    } else {
        ACTOR_SEND(client, m);
    }
}

void multi_refuse(struct multi_actor *a, uint64_t request_id, enum err error)
{
    struct actor *client = multi_client_of(a, request_id);
    if (client != NULL) {
        client_refuse(client, request_id, error);
    }
}

void multi_refuse_snapshot(struct multi_actor *a, uint64_t number, enum err error)
{
    struct actor *client = multi_client_of(a, number);
    if (client != NULL) {
        struct client_snapshot *m = MSG_NEW(struct client_snapshot, CLIENT_SNAPSHOT, release_client_snapshot);
        m->number = number;
        m->error = error;
        ACTOR_SEND(client, m);
    }
}

void multi_tell_long(struct multi_actor *a, uint64_t request_id)
{
    struct actor *client = multi_client_of(a, request_id);
    if (client != NULL) {
        struct client_barrier *told = MSG_NEW(struct client_barrier, CLIENT_READ_IS_LONG, NULL);
        told->request_id = request_id;
        ACTOR_SEND(client, told);
    }
}

/* ---- replies of groups -------------------------------------------------------------------------------- */

static void take_reply(struct multi_actor *a, struct client_reply *reply)
{
    struct multi_asker *asker = id_map_take(&a->steps, reply->request_id);
    if (asker != NULL) {
        asker->reply(a, asker, reply->request_id, reply);
        return;
    }
    if (reply->result != NULL && reply->result->partial) {
        multi_read_over(reply->base.from, GROUP_DEFAULT, reply->request_id);
    }
    MSG_FREE(reply);
}

static void take_long_read(struct multi_actor *a, const struct client_barrier *told)
{
    struct multi_asker *asker = id_map_find(&a->steps, told->request_id);
    if (asker != NULL && asker->is_long != NULL) {
        asker->is_long(a, asker);
    }
}

/* Begin the work that has no client. */
static void start_jobs(struct multi_actor *a)
{
    if (a->state != NULL && a->groups != NULL && a->groups->map.count > 0) {
        multi_transfer_start(a);
        multi_upkeep_start(a);
    }
}

static void take_groups(struct multi_actor *a, struct client_groups *groups)
{
    if (a->groups != NULL && groups->map.version < a->groups->map.version) {
        MSG_FREE(groups); /* a map never goes back */
        return;
    }
    MSG_FREE(a->groups);
    a->groups = groups;
    multi_watch_groups(a);
    multi_jobs_wake(a);
    start_jobs(a);
}

/* ---- handlers --------------------------------------------------------------------------------------- */

/* The messages that this actor gets. They are those that a group's actors and a client actor get. */
enum multi_kind {
    MULTI_PROPOSE = RAFT_PROPOSE,
    MULTI_READ = RAFT_READ,
    MULTI_READ_HERE = APPLY_READ,
    MULTI_READ_ON = APPLY_READ_ON,
    MULTI_WATCH_CREATE = WATCH_CREATE,
    MULTI_WATCH_CANCEL = WATCH_CANCEL,
    MULTI_WATCH_PROGRESS = WATCH_PROGRESS,
    MULTI_WATCH_CLOSED = WATCH_STREAM_CLOSED,
    MULTI_WATCH_ACK = WATCH_ACK,
    MULTI_WATCH_HAND_OVER = WATCH_HAND_OVER,
    MULTI_REPLY = CLIENT_REPLY,
    MULTI_WATCHED = CLIENT_WATCH,
    MULTI_READ_IS_LONG = CLIENT_READ_IS_LONG,
    MULTI_GROUPS = CLIENT_GROUPS,
    MULTI_METRICS = CLIENT_METRICS,
    MULTI_SNAPSHOT = APPLY_SNAPSHOT,
    MULTI_SNAPSHOT_CANCEL = APPLY_SNAPSHOT_CANCEL,
    MULTI_HASHED = CLIENT_SNAPSHOT,
    MULTI_STATE = CLIENT_STATE,
    MULTI_BARRIER = CLIENT_BARRIER,
    MULTI_UNKNOWN = CLIENT_UNKNOWN,
    MULTI_RECOVER = CLIENT_RECOVER,
    MULTI_COMPACTED = CLIENT_COMPACTED,
};

static void take_proposal(struct multi_actor *a, struct raft_propose *request)
{
    const struct command command = multi_command_of(request);
    if (command.op != COMMAND_LEASE_EXPIRE && multi_job_refusal(a) != OK) { /* apply limits the expiries */
        multi_refuse(a, request->request_id, multi_job_refusal(a));
        MSG_FREE(request);
    } else if (command.op == COMMAND_LEASE_REVOKE || command.op == COMMAND_LEASE_EXPIRE) {
        multi_lease_end(a, request);
    } else if (command.op == COMMAND_COMPACT) {
        multi_compact_take(a, request);
    } else if (REQUEST_CLIENT_OF(request->request_id) == a->index ||
               route_of_command(&a->groups->map, &command) == ROUTE_MULTI) {
        multi_commit_take(a, request);
    } else {
        multi_write_take(a, request);
    }
}

static void take_read(struct multi_actor *a, struct read_request *request)
{
    if (request->query != NULL && request->query->kind == QUERY_TXN) {
        multi_txn_take(a, request);
    } else if (request->query != NULL && request->query->kind == QUERY_LEASE_TTL) {
        multi_lease_keys(a, request);
    } else {
        multi_range_take(a, request);
    }
}

static void take_snapshot(struct multi_actor *a, struct snapshot_request *request)
{
    if (!request->snapshot) {
        multi_hash_take(a, request);
        return;
    }
    multi_backup_begin(a, request->number);
    MSG_FREE(request);
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct multi_actor *a = self;
    a->now_us = now_us;
    switch ((enum multi_kind)m->kind) {
    case MULTI_PROPOSE:
        take_proposal(a, (struct raft_propose *)m);
        return;
    case MULTI_READ:
    case MULTI_READ_HERE:
        take_read(a, (struct read_request *)m);
        return;
    case MULTI_READ_ON:
        multi_range_on(a, (struct read_request *)m);
        return;
    case MULTI_WATCH_CREATE:
    case MULTI_WATCH_CANCEL:
    case MULTI_WATCH_PROGRESS:
    case MULTI_WATCH_CLOSED:
        multi_watch_request(a, m);
        return;
    case MULTI_WATCH_HAND_OVER:
        multi_watch_hand_over(a, (const struct watch_hand_over *)m);
        break;
    case MULTI_WATCH_ACK:
        multi_watch_ack(a, (const struct watch_ack *)m);
        break;
    case MULTI_WATCHED:
        multi_watch_take(a, (struct client_watch *)m);
        return;
    case MULTI_REPLY:
        take_reply(a, (struct client_reply *)m);
        return;
    case MULTI_READ_IS_LONG:
        take_long_read(a, (const struct client_barrier *)m);
        break;
    case MULTI_GROUPS:
        take_groups(a, (struct client_groups *)m);
        return;
    case MULTI_SNAPSHOT:
        take_snapshot(a, (struct snapshot_request *)m);
        return;
    case MULTI_SNAPSHOT_CANCEL:
        multi_backup_cancel(a, ((const struct snapshot_ack *)m)->number);
        multi_hash_cancel(a, ((const struct snapshot_ack *)m)->number);
        break;
    case MULTI_HASHED:
        multi_hash_answer(a, (const struct client_snapshot *)m);
        break;
    case MULTI_METRICS: {
        struct node_metrics *metrics = (struct node_metrics *)m;
        node_metrics_pass_on(&metrics);
        return;
    }
    case MULTI_BARRIER:
        multi_jobs_lost(a, (const struct client_barrier *)m, ERR_LEADER_CHANGED);
        multi_commits_lost(a, (const struct client_barrier *)m, ERR_LEADER_CHANGED);
        break;
    case MULTI_UNKNOWN:
        multi_jobs_lost(a, (const struct client_barrier *)m, ERR_TIMEOUT);
        multi_commits_lost(a, (const struct client_barrier *)m, ERR_TIMEOUT);
        break;
    case MULTI_COMPACTED:
        multi_watch_reach(a, ((const struct client_compacted *)m)->revision);
        break;
    case MULTI_RECOVER:
        multi_recover(a, (const struct client_recover *)m);
        break;
    case MULTI_STATE:
        MSG_FREE(a->state);
        a->state = (struct client_state *)m;
        start_jobs(a);
        return;
    }
    msg_free_base(&m);
}

static void started(void *self, uint64_t now_us)
{
    struct multi_actor *a = self;
    UNUSED(now_us);
    a->actor = actor_self();
}

static void expired(void *self, uint64_t now_us)
{
    struct multi_actor *a = self;
    a->now_us = now_us;
    a->armed_us = UINT64_MAX;
    deadlines_run(&a->deadlines, a, now_us);
}

static void flush(void *self, uint64_t now_us)
{
    struct multi_actor *a = self;
    a->now_us = now_us;
    multi_watch_flush(a);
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
    struct multi_actor *a = self;
    multi_ranges_free(a);
    multi_txns_free(a);
    multi_watch_free(a);
    multi_hashes_free(a);
    multi_commits_free(a);
    multi_jobs_free(a);
    MSG_FREE(a->state);
    MSG_FREE(a->groups);
    id_map_free(&a->steps);
    id_map_free(&a->ranges);
    deadlines_free(&a->deadlines);
    mem_free(a);
}

static const struct actor_ops multi_ops = {
    .started = started,
    .handle = handle,
    .flush = flush,
    .expired = expired,
    .stop = stop,
    .destroy = destroy,
};

struct actor *multi_actor_create(size_t client_index, const struct config *config, const struct node_actors *actors)
{
    ASSERT(client_index < CLIENTS_MAX);
    struct multi_actor *a = mem_zalloc(sizeof(*a));
    a->index = client_index;
    a->config = *config;
    a->links = actors;
    a->armed_us = UINT64_MAX;
    a->retry.expired = multi_watch_retry;
    a->progress.expired = multi_watch_tick;
    a->limits_end.expired = multi_watch_end_limits;
    watch_table_init(&a->table, &a->config);
    TAILQ_INIT(&a->due);
    TAILQ_INIT(&a->ready);
    return actor_create(&multi_ops, a, "span");
}

void multi_actor_metrics(const void *self, struct multi_metrics *out)
{
    const struct multi_actor *a = self;
    *out = (struct multi_metrics){
        .reads = a->ranges.count + a->txns.count,
        .steps = a->steps.count,
        .hashes = a->hashes.count + a->hash_parts.count,
        .streams = a->table.streams.count,
        .watchers = a->table.watchers.count,
        .parts = a->parts.count,
        .held_bytes = multi_watch_held_bytes(a),
    };
}
