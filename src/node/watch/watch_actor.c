/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_actor.c: takes the changes from apply and the requests from clients. watch_state.h explains the parts.
 *
 * While there are no watchers, apply records nothing. The first watcher begins an *epoch*: the actor asks apply for all
 * changes from now on. Requests wait until apply has said from which revision on it records. Older changes may not be
 * in kv.db yet; the actor waits for them (source_ready), and apply writes them soon.
 *
 * Apply never waits for this actor. When too many changes are on their way, apply stops to record. Requests wait again
 * until it continues, because "from now on" in a request means a revision that is not known here.
 *
 * Every node has a watch actor, which sees only applied entries. So watches work at followers too, and a change of
 * leader does not affect them.
 *
 * Limits of memory: the ring (watch.ring_bytes_max, and what kv.db lacks), changes on their way from apply
 * (WATCH_CHANGES_BYTES_MAX), responses on their way to sockets (watch.bytes_max, and for each stream WATCH_STREAM_SHARE
 * and one response), watchers (client.watchers_max).
 */
#include "watch_actor.h"

#include "node/damaged_table.h"
#include "node/install.h"
#include "watch_state.h"

#define LAG_REVISIONS_MAX 1000000 /* a client may come from a node that is this far ahead of this one */

void watch_fail(const struct watch_actor *a, enum err error, const char *what)
{
    const char *reason = "its history cannot be read";
    if (error == ERR_CORRUPT) {
        enum err marked = kv_reader_mark_damaged(a->reader, &reason);
        table_is_damaged(a->links->group, marked, reason);
    }
    table_has_failed(error, what);
}

/* ---- the source ------------------------------------------------------------------------------------- */

static void send_to_apply(struct watch_actor *a, uint64_t epoch)
{
    struct apply_watch *m = MSG_NEW(struct apply_watch, APPLY_WATCH, NULL);
    m->group = a->group;
    m->epoch = epoch;
    m->taken_bytes = a->taken_bytes;
    a->taken_bytes = 0;
    ACTOR_SEND(a->apply, m);
}

static void source_ask(struct watch_actor *a)
{
    a->source = SOURCE_ASKED;
    a->taken_bytes = 0;
    send_to_apply(a, ++a->epoch);
}

static void source_stop(struct watch_actor *a)
{
    a->source = SOURCE_OFF;
    a->taken_bytes = 0;
    a->off_at_us = UINT64_MAX;
    a->paused = false;
    send_to_apply(a, 0);
    watch_ring_start(&a->ring, a->ring.revision);
}

static void take_request(struct watch_actor *a, struct msg *m);

static void source_begin(struct watch_actor *a, const struct watch_changes *changes)
{
    a->source = SOURCE_ON;
    watch_ring_start(&a->ring, changes->from_revision);
    a->committed_revision = changes->committed_revision;
    a->compact_revision = changes->compact_revision;
    a->events_from = changes->events_from;
}

static void take_deferred(struct watch_actor *a)
{
    size_t count = a->deferred_count;
    a->deferred_count = 0; /* none is deferred again, because the source is on and not paused */
    for (size_t i = 0; i < count; i++) {
        take_request(a, a->deferred[i]);
    }
}

/* A recovery has lost writes that the watchers before this revision may have seen (recovery.h). Even those that are up
 * to date must list again. */
static void cancel_before(struct watch_actor *a, int64_t events_from)
{
    struct hash_cursor cursor = {0};
    a->events_from = events_from;
    for (struct watch_stream *s; (s = hash_table_next(&a->table.streams, &cursor)) != NULL;) {
        for (struct watcher_base *w = LIST_FIRST(&s->base.watchers), *next = NULL; w != NULL; w = next) {
            next = LIST_NEXT(w, of_stream);
            if (((struct watcher *)w)->next_revision < events_from) {
                deliver_compacted(a, (struct watcher *)w);
            }
        }
    }
}

static void take_changes(struct watch_actor *a, struct watch_changes *m)
{
    if (a->source == SOURCE_OFF || m->epoch != a->epoch) {
        return;
    }
    a->taken_bytes += m->bytes;
    a->kept_revision = m->kept_revision;
    if (a->source == SOURCE_ASKED) {
        source_begin(a, m);
    } else if (m->from_revision != a->ring.revision) {
        ASSERT(m->from_revision > a->ring.revision);
        log_event(LOG_NOTICE, "watchers read from history",
                  "reason=\"changes came faster than they could be sent\" revision=%" PRId64 " watchers=%zu",
                  m->from_revision, a->table.watchers.count);
        catch_up_gap(a, m->from_revision);
    }
    if (m->events_from > a->events_from) {
        cancel_before(a, m->events_from);
    }
    if (m->committed_revision > a->committed_revision) {
        kv_reader_release(a->reader); /* its snapshot is older */
        a->committed_revision = m->committed_revision;
    }
    if (m->map_version != 0) {
        moved_take_keys(a, m);
    }
    if (m->unrecorded) {
        catch_up_unrecorded(a, bytes_view(&m->key), bytes_view(&m->range_end), m->revision);
    }
    if (m->events.count > 0) {
        watch_ring_push(&a->ring, &m->events, m->revision);
        deliver_live(a, watch_ring_block(&a->ring, a->ring.count - 1));
    } else if (m->revision > a->ring.revision) { /* with partitions, a compaction may raise the revision */
        watch_ring_push(&a->ring, &m->events, m->revision);
    }
    if (m->unrecorded) {
        watch_ring_skip(&a->ring, m->revision);
    }
    /* The compaction is noted only after the delivery, because these changes were not compacted when they happened. */
    if (m->compact_revision > a->compact_revision) {
        a->compact_revision = m->compact_revision;
    }
    watch_ring_trim(&a->ring, a->committed_revision);
    a->paused = m->paused;
    if (!a->paused) {
        take_deferred(a);
    }
}

/* ---- requests --------------------------------------------------------------------------------------- */

/* With partitions the multi actor decides this, because a group's revision says little about the cluster's. */
static bool is_abandoned(const struct watch_actor *a, const struct watch_stream *s, const struct watch_create *m)
{
    return !node_client_is_for_partitions(a->links, s->base.client) && a->group == GROUP_DEFAULT &&
           watch_table_is_abandoned(m, a->ring.revision + LAG_REVISIONS_MAX);
}

static void take_create(struct watch_actor *a, const struct watch_create *m)
{
    struct watch_stream *s = stream_open(a, m->stream);
    if (s == NULL) {
        return;
    }
    const char *refusal = watch_table_refusal(&a->table, &s->base, m);
    if (refusal != NULL) {
        deliver_plain(a, s, WATCH_RESPONSE_REFUSED, -1, a->ring.revision, refusal);
        return;
    }
    struct watcher *w = watcher_create(a, s, m);
    deliver_plain(a, s, WATCH_RESPONSE_CREATED, w->base.id, a->ring.revision, NULL);
    w->next_revision = m->start_revision != 0 ? m->start_revision : a->ring.revision + 1;
    if (moved_cancel(a, w)) {
        return;
    }
    if ((w->next_revision < a->compact_revision && !m->resumes) || is_abandoned(a, s, m)) {
        deliver_compacted(a, w);
    } else {
        catch_up_add(a, w);
    }
}

static void take_cancel(struct watch_actor *a, const struct watch_request *m)
{
    struct watch_stream *s = stream_open(a, m->stream);
    if (s == NULL) {
        return;
    }
    struct watcher *w = watch_table_find_watcher(&a->table, &s->base, m->watch_id);
    if (w != NULL) {
        deliver_cancel(a, w, NULL);
    }
    deliver_plain(a, s, WATCH_RESPONSE_TAKEN, 1, 0, NULL);
}

static void take_progress(struct watch_actor *a, const struct watch_request *m)
{
    struct watch_stream *s = stream_open(a, m->stream);
    if (s == NULL) {
        return;
    }
    if (!LIST_EMPTY(&s->base.watchers) && watch_table_has_credit(&a->table, &s->base) && stream_is_synced(a, s)) {
        deliver_plain(a, s, WATCH_RESPONSE_PROGRESS, -1, a->ring.revision, NULL);
    }
    deliver_plain(a, s, WATCH_RESPONSE_TAKEN, 1, 0, NULL);
}

static void take_closed(struct watch_actor *a, const struct watch_request *m)
{
    struct watch_stream *s = watch_table_find_stream(&a->table, m->stream);
    if (s != NULL) {
        stream_destroy(a, s);
    }
}

static void take_ack(struct watch_actor *a, const struct watch_ack *m)
{
    for (size_t i = 0; i < m->count; i++) {
        struct watch_stream *s = watch_table_find_stream(&a->table, m->items[i].stream);
        if (s != NULL) {
            stream_give_back(a, s, m->items[i].cost);
        }
    }
}

static void defer(struct watch_actor *a, struct msg *m)
{
    ARRAY_RESERVE(a->deferred, a->deferred_capacity, a->deferred_count + 1);
    a->deferred[a->deferred_count++] = m;
}

/* Handle a request; the message moves. Requests wait, in order, until the newest revision is known. Their number is
 * limited, because a client has at most WATCH_REQUESTS_MAX in progress. */
static void take_request(struct watch_actor *a, struct msg *m)
{
    enum watch_kind kind = (enum watch_kind)m->kind;
    if (a->source == SOURCE_OFF && kind == WATCH_CREATE) {
        source_ask(a);
    }
    if (a->source == SOURCE_ASKED || a->paused) {
        defer(a, m);
        return;
    }
    if (moved_pass_on(a, m)) {
        return;
    }
    switch (kind) {
    case WATCH_CREATE:
        take_create(a, (const struct watch_create *)m);
        break;
    case WATCH_CANCEL:
        take_cancel(a, (const struct watch_request *)m);
        break;
    case WATCH_PROGRESS:
        take_progress(a, (const struct watch_request *)m);
        break;
    case WATCH_STREAM_CLOSED:
        take_closed(a, (const struct watch_request *)m);
        break;
    case WATCH_ACK:
        take_ack(a, (const struct watch_ack *)m);
        break;
    case WATCH_CHANGES:
    case WATCH_RELOAD:
    case WATCH_INSTALL:
    case WATCH_METRICS:
    case WATCH_HAND_OVER:
        assert_failed("ASSERT", "a request of a client", __FILE__, __LINE__);
    }
    msg_free_base(&m);
}

/* ---- time ------------------------------------------------------------------------------------------- */

/* As in etcd, add up to a tenth, so that nodes do not send their notifications at the same time. */
static uint64_t progress_next_us(struct watch_actor *a, uint64_t now_us)
{
    return now_us + a->progress_interval_us + random_below(&a->seed, a->progress_interval_us / 10 + 1);
}

static void progress_tick(struct watch_actor *a)
{
    struct watcher *w = NULL;
    LIST_FOREACH (w, &a->progress, of_progress) {
        if (w->quiet && watcher_is_synced(a, w) && watch_table_has_credit(&a->table, w->base.stream)) {
            deliver_plain(a, stream_of(w), WATCH_RESPONSE_PROGRESS, w->base.id, a->ring.revision, NULL);
        }
        w->quiet = true;
    }
}

static uint64_t next_deadline_us(const struct watch_actor *a, bool more, uint64_t now_us)
{
    if (more) {
        return now_us;
    }
    uint64_t at_us = a->retry_at_us;
    if (a->off_at_us < at_us) {
        at_us = a->off_at_us;
    }
    if (!LIST_EMPTY(&a->progress) && a->progress_at_us < at_us) {
        at_us = a->progress_at_us;
    }
    return at_us;
}

/* ---- handlers --------------------------------------------------------------------------------------- */

static void started(void *self, uint64_t now_us)
{
    struct watch_actor *a = self;
    a->group = a->links->group;
    a->partitioned = a->links->multi != NULL && a->group != GROUP_DEFAULT;
    a->apply = a->links->apply;
    a->client_count = a->links->client_count;
    for (size_t i = 0; i < a->client_count; i++) {
        /* The multi actor collects the events of all groups, for all clients. */
        a->clients[i] =
            a->partitioned && a->links->clients[i] != a->links->relay ? a->links->multi : a->links->clients[i];
    }
    a->progress_at_us = progress_next_us(a, now_us);
}

static void take_limits(struct watch_actor *a, const struct config *config)
{
    a->table.watchers_max = config->watchers_max;
    a->table.in_flight_max = config_replica_watch_bytes(config);
    a->progress_interval_us = (uint64_t)config->watch.progress_interval_ms * 1000;
    a->response_bytes_max = config->watch.response_bytes_max;
    a->ring.bytes_max = config->watch.ring_bytes_max;
    a->memory_cut_permille = config->memory.cut_permille;
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct watch_actor *a = self;
    if (m->kind == WATCH_RELOAD) {
        take_limits(a, &((const struct reloaded *)m)->config);
        uint64_t at_us = progress_next_us(a, now_us);
        a->progress_at_us = MIN(at_us, a->progress_at_us);
        msg_free_base(&m);
        return;
    }
    if (m->kind == WATCH_CHANGES) {
        take_changes(a, (struct watch_changes *)m);
        msg_free_base(&m);
        return;
    }
    if (m->kind == WATCH_INSTALL) { /* apply reports a gap next, so all watchers read the new table */
        struct install *install = (struct install *)m;
        kv_reader_close(&a->reader);
        a->reader = install->watch_reader;
        install->watch_reader = NULL;
        a->kept_revision = 0;
        msg_free_base(&m);
        return;
    }
    if (m->kind == WATCH_METRICS) {
        struct node_metrics *metrics = (struct node_metrics *)m;
        metrics->has_watch = true;
        metrics->watch_streams = a->table.streams.count;
        metrics->watchers = a->table.watchers.count;
        metrics->watchers_behind = a->table.watchers.count - a->live.entry_count;
        metrics->watch_events = a->events_sent;
        metrics->open_reads += a->reader != NULL && kv_reader_is_open(a->reader) ? 1 : 0;
        node_metrics_pass_on(&metrics);
        return;
    }
    take_request(a, m);
}

static void flush(void *self, uint64_t now_us)
{
    struct watch_actor *a = self;
    if (a->progress_at_us <= now_us) {
        progress_tick(a);
        a->progress_at_us = progress_next_us(a, now_us);
    }
    bool more = catch_up_work(a, now_us);
    kv_reader_release(a->reader);
    kv_reader_cut_cache(a->reader, a->memory_cut_permille);
    deliver_flush(a);
    if (a->table.watchers.count > 0 || a->deferred_count > 0 || a->source != SOURCE_ON) {
        a->off_at_us = UINT64_MAX;
    } else if (a->off_at_us == UINT64_MAX) {
        a->off_at_us = now_us + WATCH_LINGER_US;
    } else if (a->off_at_us <= now_us) {
        source_stop(a);
    }
    if (a->taken_bytes > 0 && a->source == SOURCE_ON) {
        send_to_apply(a, a->epoch);
    }
#ifdef HOLDFAST_CHECK_SLOW
    watch_actor_check(a);
#endif
    actor_set_deadline(actor_self(), next_deadline_us(a, more, now_us));
}

/* The runner calls flush next, which does the work. */
static void expired(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
}

static void release_idle(void *self)
{
    struct watch_actor *a = self;
    kv_reader_release_idle(a->reader);
}

static void destroy(void *self)
{
    struct watch_actor *a = self;
    streams_free(a);
    catch_up_free(a);
    delivery_free(a);
    watch_ring_free(&a->ring);
    for (size_t i = 0; i < a->deferred_count; i++) {
        msg_free_base(&a->deferred[i]);
    }
    mem_free(a->deferred);
    bytes_free(&a->from);
    bytes_free(&a->to);
    kv_reader_close(&a->reader);
    mem_free(a);
}

static const struct actor_ops watch_actor_ops = {
    .started = started,
    .handle = handle,
    .flush = flush,
    .expired = expired,
    .release_idle = release_idle,
    .stop = actor_stop_at_once, /* the client actors were stopped before and have ended their streams */
    .destroy = destroy,
};

struct actor *watch_actor_create(struct kv_reader **reader, const struct config *config, uint64_t seed,
                                 const struct node_actors *actors)
{
    struct watch_actor *a = mem_zalloc(sizeof(*a));
    a->reader = *reader;
    *reader = NULL;
    a->links = actors;
    watch_table_init(&a->table, config);
    TAILQ_INIT(&a->waiting);
    TAILQ_INIT(&a->resumable);
    take_limits(a, config);
    a->slice_events = WATCH_SLICE_EVENTS;
    a->slice_bytes = WATCH_SLICE_BYTES;
    a->scan_join = WATCH_SCAN_JOIN;
    a->seed = seed;
    a->off_at_us = UINT64_MAX;
    a->retry_at_us = UINT64_MAX;
    return group_actor_create(actors, GROUP_WATCH, &watch_actor_ops, a, "watch");
}

void watch_actor_tune(void *self, uint64_t slice_events, uint64_t slice_bytes, int64_t scan_join)
{
    struct watch_actor *a = self;
    a->slice_events = slice_events;
    a->slice_bytes = slice_bytes;
    a->scan_join = scan_join;
}

/* ---- metrics and invariants ------------------------------------------------------------------------- */

void watch_actor_metrics(const void *self, struct watch_metrics *out)
{
    const struct watch_actor *a = self;
    *out = (struct watch_metrics){
        .streams = a->table.streams.count,
        .watchers = a->table.watchers.count,
        .live = a->live.entry_count,
        .behind = a->table.watchers.count - a->live.entry_count,
        .in_flight_bytes = a->table.in_flight,
        .ring_bytes = a->ring.bytes,
        .history_rows = a->history_rows,
        .revision = a->ring.revision,
        .ring_floor = a->ring.floor,
        .committed_revision = a->committed_revision,
        .recording = a->source != SOURCE_OFF,
    };
}

static void stream_check(const struct watch_stream *s)
{
    const struct watcher *w = NULL;
    size_t behind = 0;
    size_t parked = 0;
    WATCHERS_FOREACH (w, s) {
        ASSERT(w->place != WATCHER_NOWHERE);
        ASSERT((w->entry.place != NULL) == (w->place == WATCHER_LIVE || w->place == WATCHER_SCAN));
        ASSERT((w->scan != NULL) == (w->place == WATCHER_SCAN));
        behind += w->place != WATCHER_LIVE;
        parked += w->place == WATCHER_PARKED;
    }
    ASSERT(behind == s->behind_count);
    TAILQ_FOREACH (w, &s->parked, of_queue) {
        parked--;
    }
    ASSERT(parked == 0);
}

void watch_actor_check(const void *self)
{
    const struct watch_actor *a = self;
    watch_table_check(&a->table);
    struct hash_cursor cursor = {0};
    for (const struct watch_stream *s; (s = hash_table_next(&a->table.streams, &cursor)) != NULL;) {
        stream_check(s);
    }
    watch_index_check(&a->live);
    size_t indexed = a->live.entry_count;
    for (size_t i = 0; i < WATCH_SCANS_MAX; i++) {
        const struct watch_scan *s = &a->scans[i];
        watch_index_check(&s->index);
        ASSERT(s->used || s->index.entry_count == 0);
        indexed += s->index.entry_count;
    }
    ASSERT(indexed <= a->table.watchers.count);
    watch_ring_check(&a->ring);
}
