/* SPDX-License-Identifier: Apache-2.0 */
/*
 * span_watch.c: streams and watchers of clients, and their parts in the groups. Read span_watch.h first.
 *
 * The events of a watcher with one part stay in the batch that the group's watch actor has sent. Only the names in its
 * responses change, so that 10,000 watchers of one key cost no copies here.
 */
#include "span_watch.h"

#include "kv/watch_index.h"

#include <string.h>

/* ---- responses ---------------------------------------------------------------------------------------- */

static void output_send(struct span_actor *a, size_t client)
{
    struct watch_batch *b = a->outputs[client];
    if (b == NULL || b->response_count == 0) {
        return;
    }
    struct client_watch *m = MSG_NEW(struct client_watch, CLIENT_WATCH, release_client_watch);
    m->batch = b;
    a->outputs[client] = NULL;
    ACTOR_SEND(a->links->clients[client], m);
}

struct watch_batch *span_output(struct span_actor *a, size_t client)
{
    if (a->outputs[client] != NULL && a->outputs[client]->events.bytes.size >= SPAN_RESPONSE_BYTES) {
        output_send(a, client);
    }
    if (a->outputs[client] == NULL) {
        a->outputs[client] = mem_zalloc(sizeof(*a->outputs[client]));
    }
    return a->outputs[client];
}

struct watch_response *span_respond(struct span_actor *a, const struct span_stream *s, enum watch_response_kind kind,
                                    int64_t watch_id, int64_t revision)
{
    if (a->outputs[s->client] == NULL) {
        a->outputs[s->client] = mem_zalloc(sizeof(*a->outputs[s->client]));
    }
    struct watch_batch *b = a->outputs[s->client];
    ARRAY_RESERVE(b->responses, b->response_capacity, b->response_count + 1);
    struct watch_response *r = &b->responses[b->response_count++];
    *r = (struct watch_response){.stream = s->number, .kind = kind, .watch_id = watch_id, .revision = revision};
    r->ref_first = b->ref_count;
    return r;
}

static void refuse(struct span_actor *a, const struct span_stream *s, const char *reason)
{
    span_respond(a, s, WATCH_RESPONSE_REFUSED, -1, a->known > 1 ? a->known : 1)->cancel_reason = reason;
}

static void taken(struct span_actor *a, const struct span_stream *s)
{
    (void)span_respond(a, s, WATCH_RESPONSE_TAKEN, 1, 0);
}

/* ---- acknowledgements --------------------------------------------------------------------------------- */

static void ack(struct span_actor *a, uint32_t group, uint64_t number, uint64_t cost)
{
    if (number != 0 && cost > 0 && pending_find(&a->parts, number) != NULL) {
        size_t i = span_place(a, group);
        ARRAY_RESERVE(a->acks[i].items, a->acks[i].capacity, a->acks[i].count + 1);
        a->acks[i].items[a->acks[i].count++] = (struct watch_acked){.stream = number, .cost = cost};
    }
}

static void acks_send(struct span_actor *a, size_t place)
{
    const struct group_actors *group = span_group(a, a->closers[place].group);
    size_t count = a->acks[place].count;
    a->acks[place].count = 0;
    if (count == 0 || group == NULL) {
        return;
    }
    struct watch_ack *m = msg_new(sizeof(*m) + count * sizeof(m->items[0]), WATCH_ACK, NULL);
    m->group = group->group;
    m->count = count;
    memcpy(m->items, a->acks[place].items, count * sizeof(m->items[0]));
    ACTOR_SEND(group->watch, m);
}

void stream_owes(struct span_stream *s, uint64_t number, uint32_t group, uint64_t cost)
{
    struct owed *last = s->owed_count > 0 ? &s->owed[s->owed_first + s->owed_count - 1] : NULL;
    s->in_flight += cost;
    if (last != NULL && last->number == number) {
        last->cost += cost;
        return;
    }
    ASSERT(s->owed_capacity == 0 ? s->owed_first == 0 : s->owed != NULL);
    QUEUE_RESERVE(s->owed, s->owed_first, s->owed_count, s->owed_capacity);
    ASSERT(s->owed != NULL);
    s->owed[s->owed_first + s->owed_count++] = (struct owed){.number = number, .group = group, .cost = cost};
}

bool stream_may_tell(const struct span_actor *a, const struct span_stream *s)
{
    return s->in_flight < a->config.watch.stream_bytes_max;
}

/* Responses are acknowledged in the order in which they were sent. */
static void stream_acked(struct span_actor *a, struct span_stream *s, uint64_t cost)
{
    ASSERT(cost <= s->in_flight);
    s->in_flight -= cost;
    while (cost > 0) {
        struct owed *first = &s->owed[s->owed_first];
        uint64_t part = first->cost < cost ? first->cost : cost;
        ack(a, first->group, first->number, part);
        first->cost -= part;
        cost -= part;
        if (first->cost == 0) {
            s->owed_first++;
            s->owed_count--;
        }
    }
    s->owed_first = s->owed_count == 0 ? 0 : s->owed_first;
}

void span_watch_ack(struct span_actor *a, const struct watch_ack *m)
{
    for (size_t i = 0; i < m->count; i++) {
        struct span_stream *s = pending_find(&a->streams, m->items[i].stream);
        if (s != NULL) {
            stream_acked(a, s, m->items[i].cost);
        }
    }
}

/* ---- parts -------------------------------------------------------------------------------------------- */

static void part_request(const struct span_part *p, enum watch_kind kind)
{
    struct watch_request *m = MSG_NEW(struct watch_request, kind, NULL);
    m->group = p->group;
    m->stream = p->number;
    ACTOR_SEND(p->watch, m);
}

void part_ask_progress(struct span_part *p)
{
    p->asked = true;
    part_request(p, WATCH_PROGRESS);
}

/* The events that the part holds stay. */
static void part_leave(struct span_actor *a, struct span_part *p)
{
    if (p->number != 0) {
        (void)pending_take(&a->parts, p->number);
        part_request(p, WATCH_STREAM_CLOSED);
    }
    for (struct held_events *h = p->first; h != NULL; h = h->next) {
        h->cost = 0; /* their stream has ended */
    }
    p->number = 0;
    p->closing = (struct closing){0};
    p->asked = p->retry = false;
}

static struct span_part *part_insert(struct span_watcher *w, size_t at, struct view key, struct view range_end)
{
    struct span_part *p = mem_alloc(sizeof(*p));
    *p = (struct span_part){.watcher = w, .key = bytes_copy(key), .range_end = bytes_copy(range_end)};
    ARRAY_RESERVE(w->parts, w->part_capacity, w->part_count + 1);
    memmove(&w->parts[at + 1], &w->parts[at], (w->part_count++ - at) * sizeof(struct span_part *));
    w->parts[at] = p;
    return p;
}

bool part_is_settled(const struct span_actor *a, const struct span_part *p)
{
    const struct partition_transfer *t = &a->groups->map.transfer;
    const struct partition *home = partition_map_of_group(&a->groups->map, p->group);
    if (home == NULL) {
        return false;
    }
    struct view from = bytes_view(&home->from);
    struct view to = bytes_view(&home->to);
    if (t->phase == TRANSFER_SWITCHING && t->source == p->group) {
        if (!t->has_spare) {
            return false; /* a merge leaves no keys there */
        }
        if (view_equal(from, bytes_view(&t->from))) {
            from = bytes_view(&t->to);
        } else {
            to = bytes_view(&t->from);
        }
    }
    return partition_bounds_cover(from, to, bytes_view(&p->key), bytes_view(&p->range_end));
}

static void part_begin(struct span_actor *a, struct span_part *p, const struct group_actors *group)
{
    const struct watch_create *request = p->watcher->request;
    struct watch_create *m = MSG_NEW(struct watch_create, WATCH_CREATE, release_watch_create);
    p->number = PART_NUMBER(p->watcher->stream->client, ++a->counter);
    p->watch = group->watch;
    p->link = group->link;
    p->begun_turn = a->turn;
    pending_add(&a->parts, p->number, p);
    m->group = p->group;
    m->stream = p->number;
    m->key = bytes_copy(bytes_view(&p->key));
    m->range_end = bytes_copy(bytes_view(&p->range_end));
    m->start_revision = p->through + 1;
    m->no_put = request->no_put;
    m->no_delete = request->no_delete;
    m->prev_kv = request->prev_kv;
    m->fragment = request->fragment;
    ACTOR_SEND(group->watch, m);
}

/* ---- watchers ----------------------------------------------------------------------------------------- */

void watcher_place(struct span_actor *a, struct span_watcher *w)
{
    for (size_t i = 0; a->groups != NULL && a->groups->map.count > 0 && i < w->part_count; i++) {
        struct span_part *p = w->parts[i];
        size_t first = 0;
        size_t last = 0;
        if (p->number != 0) {
            continue;
        }
        partition_map_span(&a->groups->map, bytes_view(&p->key), bytes_view(&p->range_end), &first, &last);
        const struct partition *home = &a->groups->map.items[first];
        const struct group_actors *group = span_group(a, home->group);
        p->group = home->group;
        if (first < last) {
            part_insert(w, i + 1, bytes_view(&home->to), bytes_view(&p->range_end))->through = p->through;
            bytes_free(&p->range_end);
            p->range_end = bytes_copy(bytes_view(&home->to));
        }
        if (w->begun && group != NULL && part_is_settled(a, p)) {
            part_begin(a, p, group);
        }
    }
}

static void watcher_free(struct span_watcher *w)
{
    for (size_t i = 0; i < w->part_count; i++) {
        part_drop_held(w->parts[i]);
        bytes_free(&w->parts[i]->key);
        bytes_free(&w->parts[i]->range_end);
        mem_free(w->parts[i]);
    }
    mem_free(w->parts);
    MSG_FREE(w->request);
    mem_free(w);
}

static struct span_watcher *watcher_find(const struct span_stream *s, int64_t id)
{
    struct span_watcher *w = s->watchers;
    while (w != NULL && w->id != id) {
        w = w->next;
    }
    return w;
}

static uint64_t range_bytes(const struct watch_create *m)
{
    return m->key.size + m->range_end.size;
}

/* The request moves. */
static struct span_watcher *watcher_create(struct span_actor *a, struct span_stream *s, struct watch_create *request)
{
    struct span_watcher *w = mem_zalloc(sizeof(*w));
    w->stream = s;
    (void)part_insert(w, 0, bytes_view(&request->key), bytes_view(&request->range_end));
    watcher_place(a, w);
    w->id = request->watch_id;
    while (request->watch_id == 0 && !request->handed_over && watcher_find(s, w->id = s->next_id++) != NULL) {}
    w->request = request;
    w->next = s->watchers;
    if (w->next != NULL) {
        w->next->previous = w;
    }
    s->watchers = w;
    a->watcher_count++;
    a->watcher_bytes += range_bytes(request);
    if (request->progress_notify && a->notified_count++ == 0) {
        span_progress_later(a);
    }
    return w;
}

static void watcher_end(struct span_actor *a, struct span_watcher *w)
{
    struct span_stream *s = w->stream;
    watcher_set_waiting(a, w, false);
    for (size_t i = 0; i < w->part_count; i++) {
        part_leave(a, w->parts[i]);
    }
    if (w->previous != NULL) {
        w->previous->next = w->next;
    } else {
        s->watchers = w->next;
    }
    if (w->next != NULL) {
        w->next->previous = w->previous;
    }
    if (s->beginning == w) {
        s->beginning = NULL;
    }
    a->watcher_count--;
    a->watcher_bytes -= range_bytes(w->request);
    a->notified_count -= w->request->progress_notify ? 1 : 0;
    watcher_free(w);
    stream_set_ready(a, s);
}

/* The revision up to which the watcher has everything, for a response without events. It exists already. */
static int64_t header_of(const struct span_actor *a, const struct span_watcher *w)
{
    int64_t revision = w->begun ? watcher_through(w) : a->known;
    revision = revision < a->known ? revision : a->known;
    return revision > 1 ? revision : 1;
}

static void watcher_cancel(struct span_actor *a, struct span_watcher *w, const char *reason, int64_t compact_revision)
{
    int64_t revision = compact_revision != 0 ? 0 : header_of(a, w); /* as in etcd */
    struct watch_response *r = span_respond(a, w->stream, WATCH_RESPONSE_CANCELED, w->id, revision);
    r->cancel_reason = reason;
    r->compact_revision = compact_revision;
    watcher_end(a, w);
}

void watcher_begin(struct span_actor *a, struct span_watcher *w, int64_t from)
{
    w->from = from;
    w->begun = true;
    for (size_t i = 0; i < w->part_count; i++) {
        w->parts[i]->through = from - 1;
    }
    watcher_place(a, w);
    if (!w->request->handed_over) {
        (void)span_respond(a, w->stream, WATCH_RESPONSE_CREATED, w->id, header_of(a, w));
    }
    if (w->stream->beginning == w) {
        w->stream->beginning = NULL;
        stream_set_ready(a, w->stream);
    }
}

/* ---- streams ------------------------------------------------------------------------------------------ */

static struct span_stream *stream_of(struct span_actor *a, uint64_t number)
{
    struct span_stream *s = pending_find(&a->streams, number);
    size_t client = REQUEST_CLIENT_OF(number);
    if (s == NULL && client < a->links->client_count) {
        s = mem_zalloc(sizeof(*s));
        s->number = number;
        s->client = client;
        pending_add(&a->streams, number, s);
    }
    return s;
}

void stream_set_ready(struct span_actor *a, struct span_stream *s)
{
    if (!s->ready) {
        s->ready = true;
        s->ready_next = a->ready;
        a->ready = s;
    }
}

static void stream_free(struct span_stream *s)
{
    for (size_t i = 0; i < s->deferred_count; i++) {
        msg_free_base(&s->deferred[i]);
    }
    mem_free(s->deferred);
    mem_free(s->owed);
    mem_free(s);
}

static void stream_end(struct span_actor *a, struct span_stream *s)
{
    while (s->watchers != NULL) {
        watcher_end(a, s->watchers);
    }
    struct span_stream **at = &a->ready;
    while (*at != NULL && *at != s) {
        at = &(*at)->ready_next;
    }
    if (*at == s) {
        *at = s->ready_next;
    }
    (void)pending_take(&a->streams, s->number);
    stream_free(s);
}

/* ---- requests of clients -------------------------------------------------------------------------------- */

static const char *refusal_of(const struct span_actor *a, const struct span_stream *s, const struct watch_create *m)
{
    if (m->start_revision < 0) {
        return WATCH_REASON_COMPACTED;
    }
    if (watch_range_is_empty(bytes_view(&m->key), bytes_view(&m->range_end))) {
        return WATCH_REASON_EMPTY;
    }
    if (m->watch_id != 0 && watcher_find(s, m->watch_id) != NULL) {
        return WATCH_REASON_DUPLICATE;
    }
    if (a->watcher_count >= a->config.watchers_max || a->watcher_bytes + range_bytes(m) > a->config.watch.bytes_max) {
        return WATCH_REASON_TOO_MANY;
    }
    return NULL;
}

static void take_create(struct span_actor *a, struct span_stream *s, struct watch_create *m)
{
    const char *reason = refusal_of(a, s, m);
    if (reason != NULL) {
        refuse(a, s, reason);
        MSG_FREE(m);
        return;
    }
    struct span_watcher *w = watcher_create(a, s, m);
    if (m->start_revision != 0) {
        watcher_begin(a, w, m->start_revision);
        watcher_advance(a, w);
        return;
    }
    s->beginning = w;
    w->since = a->turn;
    watcher_set_waiting(a, w, true);
    watcher_advance(a, w);
}

static void take_request(struct span_actor *a, struct span_stream *s, struct msg *m)
{
    const struct watch_request *request = (const struct watch_request *)m;
    if (m->kind == WATCH_CREATE) {
        take_create(a, s, (struct watch_create *)m);
        return;
    }
    if (m->kind == WATCH_CANCEL) {
        struct span_watcher *w = watcher_find(s, request->watch_id);
        if (w != NULL) {
            watcher_cancel(a, w, NULL, 0);
        }
    } else if (s->watchers != NULL) {
        stream_want_progress(a, s);
    }
    taken(a, s);
    msg_free_base(&m);
}

static void take_over(struct span_actor *a, struct span_stream *s, struct watch_create *m)
{
    if (m->start_revision != 0) {
        watcher_begin(a, watcher_create(a, s, m), m->start_revision);
        return;
    }
    s->next_id = m->watch_id;
    if (m->in_flight > 0) {
        stream_owes(s, 0, GROUP_DEFAULT, m->in_flight);
    }
    MSG_FREE(m);
}

static bool must_wait(const struct span_actor *a, const struct span_stream *s)
{
    return s->beginning != NULL || a->groups == NULL || a->groups->map.count == 0;
}

/* Requests that wait are limited, because a client has at most WATCH_REQUESTS_MAX in progress. */
void span_watch_request(struct span_actor *a, struct msg *m)
{
    uint64_t number =
        m->kind == WATCH_CREATE ? ((const struct watch_create *)m)->stream : ((const struct watch_request *)m)->stream;
    if (m->kind == WATCH_STREAM_CLOSED) {
        struct span_stream *closed = pending_find(&a->streams, number);
        if (closed != NULL) {
            stream_end(a, closed);
        }
        msg_free_base(&m);
        return;
    }
    struct span_stream *s = stream_of(a, number);
    if (s == NULL) {
        msg_free_base(&m);
    } else if (m->kind == WATCH_CREATE && ((const struct watch_create *)m)->handed_over) {
        take_over(a, s, (struct watch_create *)m);
    } else if (must_wait(a, s) || s->deferred_count > 0) {
        ARRAY_RESERVE(s->deferred, s->deferred_capacity, s->deferred_count + 1);
        s->deferred[s->deferred_count++] = m;
    } else {
        take_request(a, s, m);
    }
}

static void take_deferred(struct span_actor *a, struct span_stream *s)
{
    size_t done = 0;
    while (done < s->deferred_count && !must_wait(a, s)) {
        take_request(a, s, s->deferred[done++]);
    }
    s->deferred_count -= done;
    for (size_t i = 0; done > 0 && i < s->deferred_count; i++) {
        s->deferred[i] = s->deferred[done + i];
    }
}

/* A part stays in a group that has lost its keys until that group cancels it, and so tells how far it has come. */
static void watcher_follow(struct span_actor *a, struct span_watcher *w)
{
    for (size_t i = 0; i < w->part_count; i++) {
        struct span_part *p = w->parts[i];
        const struct group_actors *group = span_group(a, p->group);
        if (group == NULL || group->watch != p->watch || group->link != p->link) {
            part_leave(a, p);
        }
    }
    watcher_place(a, w);
    watcher_advance(a, w);
}

void span_watch_groups(struct span_actor *a)
{
    for (size_t i = 0; i < a->streams.capacity; i++) {
        if (a->streams.slots[i].id != 0) {
            struct span_stream *s = a->streams.slots[i].call;
            for (struct span_watcher *w = s->watchers; w != NULL; w = w->next) {
                watcher_follow(a, w);
            }
            stream_set_ready(a, s);
        }
    }
}

void span_watch_reach(struct span_actor *a, int64_t revision)
{
    for (size_t i = 0; i < a->streams.capacity; i++) {
        const struct span_stream *s = a->streams.slots[i].id != 0 ? a->streams.slots[i].call : NULL;
        for (struct span_watcher *w = s != NULL ? s->watchers : NULL; w != NULL; w = w->next) {
            if (w->begun) {
                w->needed = revision;
                w->since = a->turn;
                watcher_advance(a, w);
            }
        }
    }
}

/* ---- responses of groups ---------------------------------------------------------------------------------- */

/* The newest revision in the events of a response. */
static int64_t last_revision(const struct watch_batch *b, const struct watch_response *r)
{
    return change_revision(b->events.items[b->refs[r->ref_first + r->ref_count - 1]].change);
}

static void part_reached(struct span_actor *a, struct span_part *p, int64_t revision)
{
    p->through = revision > p->through ? revision : p->through;
    a->known = revision > a->known ? revision : a->known;
    part_check_closing(p, p->through);
}

/* Events of a watcher with one part: the response goes on under the client's names. */
static void pass_on(struct span_actor *a, struct span_part *p, const struct watch_batch *b, struct watch_response *r)
{
    struct span_watcher *w = p->watcher;
    r->revision = last_revision(b, r);
    r->stream = w->stream->number;
    r->watch_id = w->id;
    stream_owes(w->stream, p->number, p->group, r->cost);
    w->quiet = false;
    part_reached(a, p, r->revision);
    if (w->waits) {
        watcher_advance(a, w);
        stream_set_ready(a, w->stream);
    }
}

static bool is_moved(const struct watch_response *r)
{
    return r->cancel_reason != NULL && strcmp(r->cancel_reason, WATCH_REASON_MOVED) == 0;
}

/* The group knows only its own last revision of the part. A closing may have shown that nothing compacted is missing. */
static bool is_past_compaction(const struct span_part *p, const struct watch_response *r)
{
    return r->compact_revision > 0 && p->through + 1 >= r->compact_revision;
}

/* Any other response. The watcher may end. */
static void take_response(struct span_actor *a, struct span_part *p, const struct watch_batch *b,
                          const struct watch_response *r)
{
    struct span_watcher *w = p->watcher;
    switch (r->kind) {
    case WATCH_RESPONSE_EVENTS:
        part_hold(p, b, r);
        part_reached(a, p, last_revision(b, r));
        w->since = a->turn;
        watcher_advance(a, w);
        stream_set_ready(a, w->stream);
        return; /* the client acknowledges them */
    case WATCH_RESPONSE_PROGRESS:
        part_check_closing(p, r->revision);
        break;
    case WATCH_RESPONSE_TAKEN:
        p->asked = false;
        if (p->closing.turn != 0) {
            p->retry = true;
            span_retry_soon(a);
        } else {
            watcher_advance(a, w);
            stream_set_ready(a, w->stream);
        }
        return;
    case WATCH_RESPONSE_CANCELED:
    case WATCH_RESPONSE_REFUSED:
        if (is_moved(r) || is_past_compaction(p, r)) {
            p->through = is_moved(r) && r->revision > p->through ? r->revision : p->through;
            part_leave(a, p);
            watcher_advance(a, w);
            span_retry_soon(a); /* the map may have changed already, or the replica lags */
            return;
        }
        watcher_cancel(a, w, r->cancel_reason, r->compact_revision);
        return;
    case WATCH_RESPONSE_CREATED:
        break;
    }
    ack(a, p->group, p->number, r->cost);
}

void span_watch_take(struct span_actor *a, struct client_watch *m)
{
    struct watch_batch *b = m->batch;
    size_t client = REQUEST_CLIENT_OF(b->responses[0].stream);
    size_t kept = 0;
    output_send(a, client); /* what was said before */
    for (size_t i = 0; i < b->response_count; i++) {
        struct watch_response *r = &b->responses[i];
        struct span_part *p = pending_find(&a->parts, r->stream);
        if (p == NULL) {
            continue; /* the watcher has ended */
        }
        if (r->kind == WATCH_RESPONSE_EVENTS && p->watcher->part_count == 1) {
            pass_on(a, p, b, r);
            b->responses[kept++] = *r;
        } else {
            take_response(a, p, b, r);
        }
    }
    b->response_count = kept;
    if (kept == 0) {
        MSG_FREE(m);
        return;
    }
    ACTOR_SEND(a->links->clients[client], m);
}

/* ---- rounds --------------------------------------------------------------------------------------------- */

void span_watch_flush(struct span_actor *a)
{
    while (a->ready != NULL) {
        struct span_stream *s = a->ready;
        a->ready = s->ready_next;
        s->ready = false;
        stream_advance(a, s);
        take_deferred(a, s);
    }
    for (size_t i = 0; i < a->links->client_count; i++) {
        output_send(a, i);
    }
    for (size_t i = 0; i < a->closer_count; i++) {
        acks_send(a, i);
    }
}

uint64_t span_watch_held_bytes(const struct span_actor *a)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < a->parts.capacity; i++) {
        const struct span_part *p = a->parts.slots[i].id != 0 ? a->parts.slots[i].call : NULL;
        for (const struct held_events *h = p != NULL ? p->first : NULL; h != NULL; h = h->next) {
            bytes += event_block_bytes(&h->events.events) + event_block_bytes(&h->events.previous);
        }
    }
    return bytes;
}

void span_watch_free(struct span_actor *a)
{
    for (size_t i = 0; i < a->streams.capacity; i++) {
        struct span_stream *s = a->streams.slots[i].id != 0 ? a->streams.slots[i].call : NULL;
        while (s != NULL && s->watchers != NULL) {
            struct span_watcher *w = s->watchers;
            s->watchers = w->next;
            watcher_free(w);
        }
        if (s != NULL) {
            stream_free(s);
        }
    }
    for (size_t i = 0; i < CLIENTS_MAX; i++) {
        watch_batch_free(&a->outputs[i]);
    }
    for (size_t i = 0; i < SPAN_PLACES_MAX; i++) {
        mem_free(a->acks[i].items);
    }
    pending_free(&a->streams);
    pending_free(&a->parts);
    deadlines_clear(&a->deadlines, &a->retry);
    deadlines_clear(&a->deadlines, &a->progress);
}
