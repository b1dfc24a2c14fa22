/* SPDX-License-Identifier: Apache-2.0 */
/* multi_actor.c: the multi actor's handlers. Read multi_state.h first. */
#include "multi_job.h"
#include "multi_read.h"
#include "multi_watch.h"

/* ---- groups ----------------------------------------------------------------------------------------- */

static bool is_unused(const struct multi_actor *a, const struct watermark_query *c)
{
    return c->request.id == 0 && !c->wanted && c->ack_count == 0 && routes_find(&a->routes, c->group) == NULL;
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

uint64_t multi_timeout_us(const struct multi_actor *a)
{
    return a->now_us + (uint64_t)a->config.request_timeout_ms * 1000;
}

/* ---- news of the node --------------------------------------------------------------------------------- */

/* Starts the jobs that no client asks for: a recovery, a split or a merge under way, and the regular upkeep. */
static void start_jobs(struct multi_actor *a)
{
    if (a->state != NULL && routes_have_map(&a->routes)) {
        multi_recovery_start(a);
        multi_transfer_start(a);
        multi_upkeep_start(a);
    }
}

static void take_groups(struct multi_actor *a, struct client_groups *groups)
{
    if (routes_update(&a->routes, groups)) {
        multi_watch_groups(a);
        multi_jobs_wake(a);
        start_jobs(a);
    }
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
    MULTI_SNAPSHOT_ACK = SNAPSHOT_ACK,
    MULTI_HASHED = CLIENT_SNAPSHOT,
    MULTI_STATE = CLIENT_STATE,
    MULTI_APPLIED = CLIENT_APPLIED,
    MULTI_BARRIER = CLIENT_BARRIER,
    MULTI_UNKNOWN = CLIENT_UNKNOWN,
    MULTI_RECOVER = CLIENT_RECOVER,
    MULTI_RECOVERY_REQUEST = CLIENT_RECOVERY_REQUEST,
    MULTI_COMPACTED = CLIENT_COMPACTED,
    MULTI_RELOAD = CLIENT_RELOAD,
};

static void take_proposal(struct multi_actor *a, struct raft_propose *request)
{
    const struct command command = multi_command_of(request);
    if (command.op != COMMAND_LEASE_EXPIRE && multi_job_refusal(a) != OK) {
        /* Expiries are never refused, because the apply actor limits their number. */
        answer_error(a->links, request->request_id, multi_job_refusal(a));
        MSG_FREE(request);
    } else if (command.op == COMMAND_LEASE_REVOKE || command.op == COMMAND_LEASE_EXPIRE) {
        multi_lease_end(a, request);
    } else if (command.op == COMMAND_COMPACT) {
        multi_compact_take(a, request);
    } else if (command.op == COMMAND_TRANSFER) {
        multi_load_take(a, request);
    } else if (REQUEST_CLIENT_OF(request->request_id) == a->requester.index ||
               route_of_command(a->routes.map, &command) == ROUTE_MULTI) {
        multi_commit_take(a, request);
    } else {
        multi_write_take(a, request);
    }
}

static void take_read(struct multi_actor *a, struct read_request *request)
{
    enum query_kind kind = request->query != NULL ? request->query->kind : QUERY_REVISION;
    bool known = kind == QUERY_RANGE || kind == QUERY_TXN;
    if (kind == QUERY_LEASE_TTL) {
        multi_lease_keys(a, request);
    } else if (!known || !routes_have_map(&a->routes)) { /* after ERR_MOVED the client actor waits for a newer map */
        answer_error(a->links, request->request_id, known ? ERR_MOVED : ERR_UNIMPLEMENTED);
        MSG_FREE(request);
    } else if (kind == QUERY_TXN) {
        multi_txn_take(a, request);
    } else {
        multi_range_take(a, request);
    }
}

static void take_config(struct multi_actor *a, const struct config *config)
{
    bool interval_differs = config->watch.progress_interval_ms != a->config.watch.progress_interval_ms;
    a->config = *config;
    a->table.watchers_max = config->watchers_max;
    auto_compact_set(&a->auto_compact, config->compaction.keep_s, config->compaction.keep_revisions);
    if (interval_differs && a->notified_count > 0) {
        multi_progress_later(a);
    }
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
        requester_take_reply(&a->requester, (struct client_reply *)m);
        break;
    case MULTI_READ_IS_LONG:
        requester_take_long_read(&a->requester, (const struct client_barrier *)m);
        break;
    case MULTI_GROUPS:
        take_groups(a, (struct client_groups *)m);
        return;
    case MULTI_SNAPSHOT:
        multi_export_take(a, (struct snapshot_request *)m);
        return;
    case MULTI_SNAPSHOT_CANCEL:
        multi_export_cancel(a, ((const struct snapshot_ack *)m)->number);
        break;
    case MULTI_SNAPSHOT_ACK:
        multi_export_ack(a, (const struct snapshot_ack *)m);
        break;
    case MULTI_HASHED:
        multi_export_answer(a, (struct client_snapshot *)m);
        break;
    case MULTI_METRICS: {
        struct node_metrics *metrics = (struct node_metrics *)m;
        node_metrics_pass_on(&metrics);
        return;
    }
    case MULTI_APPLIED:
        requester_take_applied(&a->requester, (const struct client_barrier *)m);
        break;
    case MULTI_BARRIER:
    case MULTI_UNKNOWN:
        requester_take_barrier(&a->requester, (const struct client_barrier *)m);
        break;
    case MULTI_COMPACTED:
        a->compacted = MAX(a->compacted, ((const struct client_compacted *)m)->revision);
        multi_watch_reach(a, ((const struct client_compacted *)m)->revision);
        break;
    case MULTI_RELOAD:
        take_config(a, &((const struct reloaded *)m)->config);
        break;
    case MULTI_RECOVER:
        multi_recover(a, (const struct client_recover *)m);
        break;
    case MULTI_RECOVERY_REQUEST:
        multi_force_take(a, (struct client_recovery_request *)m);
        return;
    case MULTI_STATE:
        MSG_FREE(a->state);
        a->state = (struct client_state *)m;
        multi_commits_check_outages(a);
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
    routes_init(&a->routes, a->links, a->actor, true);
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
    /* A later deadline leaves the alarm as it is, because waking too early costs little. */
    if (first != NULL && first->at_us < a->armed_us) {
        a->armed_us = first->at_us;
        actor_set_deadline(a->actor, first->at_us);
    }
}

static void destroy(void *self)
{
    struct multi_actor *a = self;
    multi_reads_free(a);
    multi_watch_free(a);
    multi_exports_free(a);
    multi_commits_free(a);
    multi_jobs_free(a);
    id_map_free(&a->loads);
    MSG_FREE(a->state);
    routes_free(&a->routes);
    id_map_free(&a->requester.open);
    deadlines_free(&a->deadlines);
    mem_free(a);
}

static const struct actor_ops multi_ops = {
    .started = started,
    .handle = handle,
    .flush = flush,
    .expired = expired,
    .stop = actor_stop_at_once, /* the client actors were stopped before */
    .destroy = destroy,
};

struct actor *multi_actor_create(size_t client_index, const struct config *config, int64_t jump_revision,
                                 const struct node_actors *actors)
{
    ASSERT(client_index < CLIENTS_MAX);
    struct multi_actor *a = mem_zalloc(sizeof(*a));
    a->requester = (struct requester){
        .self = a, .index = client_index, .routes = &a->routes, .deadlines = &a->deadlines, .now_us = &a->now_us};
    a->config = *config;
    a->links = actors;
    a->compacted = jump_revision;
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
        .reads = a->reads.count,
        .steps = a->requester.open.count,
        .hashes = a->exports.count,
        .streams = a->table.streams.count,
        .watchers = a->table.watchers.count,
        .parts = a->parts.count,
        .held_bytes = multi_watch_held_bytes(a),
    };
}
