/* SPDX-License-Identifier: Apache-2.0 */
/*
 * whole_watchers.c: see whole.h. A client has one stream with a few watchers. When its stream ends, it opens one at
 * another port. As in etcd's Go client, each watcher then begins after its last event or progress note.
 */
#include "whole.h"

#include "ending.h"

#include "api/rpc/rpc_error.h"
#include "net/grpc.h"
#include "rpc.pb-c.h"

#include <inttypes.h>
#include <string.h>

#define STREAM_WATCHERS 3
#define STREAMS_MAX     (CLUSTER_NODES_MAX * CLUSTER_CLIENTS)
/* A client that has stopped reading acts again within this time, or it could outlast the checks at the end. */
#define STALL_US_MAX 10000000

struct watcher {
    size_t watch;  /* in whole.watches */
    int64_t id;    /* once it is created */
    bool created;  /* on this stream */
    bool from_now; /* it has begun on this stream, without a start revision */
    bool leaving;  /* the client has cancelled it */
    bool must_end; /* rule 5 of rights_history.h */
    struct rights_call rights;
    uint64_t rights_since;
};

struct whole_stream {
    struct port_call call;
    struct cluster *cluster;
    struct port *port; /* at which it was opened last */
    struct rights_call user;
    uint64_t stall_ended_us; /* when the client last began to read again */
    size_t count;
    struct watcher watchers[STREAM_WATCHERS]; /* in the order of their requests */
};

static struct whole_watch *watch_of(const struct whole_stream *s, const struct watcher *watcher)
{
    return &s->cluster->whole->watches[watcher->watch];
}

static void forget(struct whole_stream *s, struct watcher *watcher)
{
    s->count--;
    memmove(watcher, watcher + 1, (size_t)(s->watchers + s->count - watcher) * sizeof(*watcher));
}

/* ---- responses --------------------------------------------------------------------------------------- */

static void look_at_rights(struct port_call *call)
{
    struct whole_stream *s = (struct whole_stream *)call;
    uint64_t revision = port_facts(call->port).rights_revision;
    for (struct watcher *w = s->watchers; w < s->watchers + s->count; w++) {
        w->must_end = w->must_end || (w->created && !rights_allow(&s->cluster->whole->rights, revision, &w->rights));
    }
}

static void take_created(struct whole_stream *s, const Etcdserverpb__WatchResponse *r)
{
    struct whole *w = s->cluster->whole;
    struct watcher *watcher = s->watchers;
    while (watcher->created) {
        watcher++;
    }
    ASSERT(watcher < s->watchers + s->count);
    if (r->canceled) {
        ASSERT(strstr(r->cancel_reason, "rpc error") != NULL);
        forget(s, watcher);
        return;
    }
    struct whole_watch *watch = watch_of(s, watcher);
    watcher->created = true;
    watcher->id = r->watch_id;
    watch->created_us = runner_exact_us(s->cluster->runner);
    watcher->from_now = watch->from == 0;
    if (watcher->from_now) {
        watch->from = r->header->revision + 1;
        watch->through = r->header->revision;
    }
    rights_expect(&w->rights, &watcher->rights, watcher->rights_since, true, 2);
    look_at_rights(&s->call);
}

static void take_canceled(struct whole_stream *s, struct watcher *watcher, const Etcdserverpb__WatchResponse *r)
{
    struct whole *w = s->cluster->whole;
    struct whole_watch *watch = watch_of(s, watcher);
    bool for_rights = strstr(r->cancel_reason, "rpc error") != NULL;
    if (for_rights && !watcher->must_end) {
        cluster_fail(s->cluster, "rule 5 of rights_history.h: a watcher is cancelled although it has the right");
    } else if (!for_rights && !watcher->leaving && r->compact_revision <= watch->through + 1) {
        cluster_fail(s->cluster,
                     "rule 10 of whole.h: a watcher at revision %" PRId64 " is cancelled; compacted is %" PRId64,
                     watch->through, r->compact_revision);
    }
    w->rights.watchers_ended += for_rights;
    watch->compacted = w->spares_watchers && watcher->from_now ? r->compact_revision : 0;
    forget(s, watcher);
}

static struct view value_of(const Mvccpb__KeyValue *pair)
{
    return view_of(pair->value.data, pair->value.len);
}

static void take_events(struct whole_stream *s, const struct watcher *watcher, const Etcdserverpb__WatchResponse *r)
{
    struct whole *w = s->cluster->whole;
    struct whole_watch *watch = watch_of(s, watcher);
    if (watcher->must_end) {
        cluster_fail(s->cluster, "rule 5 of rights_history.h: a watcher gets an event after the revocation");
    }
    for (size_t i = 0; i < r->n_events; i++) {
        const Mvccpb__Event *from = r->events[i];
        struct whole_event e = {.revision = from->kv->mod_revision,
                                .value = from->kv->version == 0 ? 0 : model_value_of(value_of(from->kv)),
                                .previous = from->kv->mod_revision <= w->compacted ? UINT64_MAX : 0};
        e.previous = from->prev_kv != NULL ? model_value_of(value_of(from->prev_kv)) : e.previous;
        if (!model_key_of(view_of(from->kv->key.data, from->kv->key.len), &e.key) ||
            e.revision < watch->through + (i == 0 ? 1 : 0)) {
            cluster_fail(s->cluster, "rule 5 of whole.h: revision %" PRId64 " comes after %" PRId64, e.revision,
                         watch->through);
        }
        if (w->map.count == 0) {
            rights_shown(&w->rights, &watcher->rights, e.revision);
        }
        watch->through = e.revision;
        ARRAY_RESERVE(watch->events, watch->capacity, watch->count + 1);
        watch->events[watch->count++] = e;
        w->events++;
        whole_steady_event(s->cluster, watch, e.value);
    }
}

/* A note for the whole stream counts for each watcher. One that is about to end gets no events any more. */
static void take_progress(struct whole_stream *s, const struct watcher *watcher, int64_t revision)
{
    struct whole_watch *watch = watch_of(s, watcher);
    if (revision < watch->through) {
        cluster_fail(s->cluster, "rule 9 of whole.h: progress %" PRId64 " comes after revision %" PRId64, revision,
                     watch->through);
    }
    watch->through = watcher->must_end ? watch->through : revision;
    s->cluster->whole->figures.notes++;
}

static void take_message(struct port_call *call, struct view message)
{
    struct whole_stream *s = (struct whole_stream *)call;
    Etcdserverpb__WatchResponse *r = etcdserverpb__watch_response__unpack(NULL, message.size, message.data);
    ASSERT(r != NULL);
    if (r->created) {
        take_created(s, r);
    }
    for (struct watcher *w = s->watchers; !r->created && w < s->watchers + s->count && w->created; w++) {
        if (r->watch_id != w->id && r->watch_id != -1) {
            continue;
        }
        if (r->canceled) {
            take_canceled(s, w, r);
        } else if (r->n_events > 0) {
            take_events(s, w, r);
        } else {
            take_progress(s, w, r->header->revision);
        }
    }
    etcdserverpb__watch_response__free_unpacked(r, NULL);
}

/* A port finds the stream without a call, and opens it again. */
static void ended(struct port_call *call, enum err error)
{
    struct whole_stream *s = (struct whole_stream *)call;
    struct cluster *c = s->cluster;
    const struct port_facts at = port_facts(s->port);
    bool node_ends = error == ERR_CLOSED || error == ERR_TIMEOUT;
    bool is_final = error == ERR_NO_LEADER || (!node_ends && rpc_error_of(error).code != GRPC_UNAVAILABLE);
    bool too_early = error == ERR_NO_LEADER &&
                     at.leaderless_us < c->machines[at.node].config.raft.election_timeout_ms * UINT64_C(1000);
    if (too_early || (is_final && c->whole->majority_lives)) {
        cluster_fail(c, "rule 13 of whole.h: n%zu ends a watch after %" PRIu64 " ms without a leader: %s", at.node + 1,
                     at.leaderless_us / 1000, err_text(error));
    }
}

/* ---- requests ---------------------------------------------------------------------------------------- */

static void create(struct whole_stream *s, struct watcher *watcher, const struct port_facts *at)
{
    const struct whole_watch *watch = watch_of(s, watcher);
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest created = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    char names[2][8];
    *watcher = (struct watcher){.watch = watcher->watch, .rights = s->user, .rights_since = at->logged_revision};
    rights_need(&watcher->rights, watch->first, watch->last, AUTH_READ);
    created.key = (ProtobufCBinaryData){model_key_text(watch->first, names[0], 8), (uint8_t *)names[0]};
    created.range_end = (ProtobufCBinaryData){model_key_text(watch->last + 1, names[1], 8), (uint8_t *)names[1]};
    created.start_revision = watch->from == 0 ? 0 : watch->through + 1;
    created.prev_kv = true;
    created.progress_notify = at->cluster->whole->asks_progress && watcher->watch % 2 == 0;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &created;
    port_send(&s->call, &request.base);
}

/* Many watchers have the same range, as those of one application have. */
static void add_watcher(struct whole_stream *s, const struct port_facts *at)
{
    struct whole *w = s->cluster->whole;
    struct whole_watch watch = {.first = w->first_key + whole_draw_below(w, WHOLE_KEYS - w->first_key)};
    watch.last = watch.first + whole_draw_below(w, WHOLE_KEYS - watch.first);
    if (whole_draw_below(w, 3) == 0) {
        watch = (struct whole_watch){.first = w->first_key, .last = WHOLE_KEYS - 1};
    }
    watch.from = whole_draw_below(w, 2) == 0 ? 0 : whole_draw_revision(w);
    watch.through = watch.from > 0 ? watch.from - 1 : 0;
    ARRAY_RESERVE(w->watches, w->watch_capacity, w->watch_count + 1);
    w->watches[w->watch_count] = watch;
    s->watchers[s->count].watch = w->watch_count++;
    create(s, &s->watchers[s->count++], at);
}

/* watcher NULL: the request is for progress. Otherwise it cancels the watcher. */
static void ask(struct whole_stream *s, struct watcher *watcher)
{
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchCancelRequest cancel = ETCDSERVERPB__WATCH_CANCEL_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    if (watcher != NULL) {
        watcher->leaving = true;
        cancel.watch_id = watcher->id;
        request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST;
        request.cancel_request = &cancel;
    }
    port_send(&s->call, &request.base);
}

static void resume(struct whole_stream *s, struct port *port, const struct port_facts *at)
{
    struct whole *w = s->cluster->whole;
    s->user = (struct rights_call){.user = w->steady.only_root ? 0 : whole_draw_below(w, RIGHTS_USERS)};
    for (size_t i = 0; i < s->count; i++) {
        s->watchers[i].created = false;
    }
    s->port = port;
    s->call.requires_leader = w->like_grpc;
    if (!port_open(port, &s->call, METHOD_WATCH, whole_token(w, &s->user), UINT64_MAX)) {
        return;
    }
    for (size_t i = 0; i < s->count; i++) {
        create(s, &s->watchers[i], at);
    }
    w->figures.resumed += s->count;
}

static void use_stream(struct whole_stream *s, const struct port_facts *at)
{
    struct whole *w = s->cluster->whole;
    uint32_t of_30 = s->cluster->load.finishing ? 29 : whole_draw_below(w, 30);
    if (s->call.stalls) {
        s->stall_ended_us = runner_now_us(s->cluster->runner);
    }
    s->call.stalls = of_30 % 10 == 3 && !w->spares_watchers;
    /* Rule 14 measures only watchers that have caught up, so none is cancelled before or during a measurement. */
    bool keeps_watchers = w->steady.knows_all_nodes || w->steady.from_us != 0;
    if (of_30 == 0 && !w->spares_watchers) {
        port_leave(&s->call);
    } else if (of_30 < 3 && !keeps_watchers && s->count > 0 && s->watchers[0].created) {
        ask(s, &s->watchers[0]);
    } else if (s->count == 0 || (of_30 < 10 && s->count < STREAM_WATCHERS)) {
        add_watcher(s, at);
    } else if (w->asks_progress) {
        ask(s, NULL);
    }
}

static void act(struct port *port)
{
    const struct port_facts at = port_facts(port);
    struct whole *w = at.cluster->whole;
    struct whole_stream *closed = NULL;
    size_t open = 0;
    bool stalls = false;
    for (struct whole_stream *s = w->streams; s < w->streams + at.cluster->node_count * CLUSTER_CLIENTS; s++) {
        closed = s->call.port == NULL && (closed == NULL || whole_draw_below(w, 2) == 0) ? s : closed;
        if (s->call.port == port && at.serves && !whole_may_use(&at)) {
            port_leave(&s->call);
        } else if (s->call.port == port) {
            open++;
            use_stream(s, &at);
            stalls = stalls || s->call.stalls;
        }
    }
    if (whole_may_use(&at) && closed != NULL && (open == 0 || (open == 1 && whole_draw_below(w, 8) == 0))) {
        resume(closed, port, &at);
    }
    uint32_t pause_us = whole_draw_below(w, w->watch_us_max);
    port_later(port, 1 + (stalls ? MIN(pause_us, STALL_US_MAX) : pause_us), act);
}

void whole_watchers_start(struct cluster *c, size_t node)
{
    static const struct port_handlers handlers = {.message = take_message, .ended = ended, .rights = look_at_rights};
    struct whole *w = c->whole;
    if (w->streams == NULL) {
        w->streams = mem_alloc(STREAMS_MAX * sizeof(*w->streams));
        for (size_t i = 0; i < STREAMS_MAX; i++) {
            w->streams[i] = (struct whole_stream){.call.handlers = &handlers, .cluster = c};
        }
    }
    for (size_t i = 0; i < CLUSTER_CLIENTS; i++) {
        port_later(port_of(c, node, i), 0, act);
    }
}

/* ---- the end ----------------------------------------------------------------------------------------- */

static bool has_all_rows(const struct whole *w, const struct whole_watch *watch)
{
    for (size_t i = w->row_count; i-- > 0;) {
        const struct whole_row *row = &w->rows[i];
        if (change_revision(row->change) > watch->through && row->key >= watch->first && row->key <= watch->last) {
            return false;
        }
    }
    return true;
}

bool whole_watchers_reached(const struct cluster *c)
{
    for (const struct whole_stream *s = c->whole->streams; s < c->whole->streams + STREAMS_MAX; s++) {
        bool served = s->call.port != NULL && !ending_is_out(c, port_facts(s->call.port).node);
        for (const struct watcher *w = s->watchers; served && w < s->watchers + s->count; w++) {
            if (w->must_end || (watch_of(s, w)->from != 0 && !has_all_rows(c->whole, watch_of(s, w)))) {
                return false;
            }
        }
    }
    return true;
}

bool whole_watchers_lack(const struct cluster *c, uint32_t key, int64_t revision, uint64_t before_us,
                         uint64_t reading_since_us)
{
    for (const struct whole_stream *s = c->whole->streams; s < c->whole->streams + STREAMS_MAX; s++) {
        bool reads = s->call.port != NULL && !s->call.stalls && s->stall_ended_us <= reading_since_us;
        for (const struct watcher *w = s->watchers; reads && w < s->watchers + s->count; w++) {
            const struct whole_watch *watch = watch_of(s, w);
            bool is_served = w->created && !w->leaving && !w->must_end && watch->created_us < before_us;
            if (is_served && key >= watch->first && key <= watch->last && watch->through < revision) {
                return true;
            }
        }
    }
    return false;
}
