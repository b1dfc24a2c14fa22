/* SPDX-License-Identifier: Apache-2.0 */
/* multi_watch.c: streams and watchers of clients, their requests, and the responses for them. Read multi_watch.h
 * first. */
#include "multi_watch.h"

#include "revision_jump.h"

#include <string.h>

/* ---- responses ---------------------------------------------------------------------------------------- */

static void output_send(struct multi_actor *a, size_t client)
{
    struct watch_batch *b = a->outputs[client].batch;
    if (b == NULL || b->response_count == 0) {
        return;
    }
    struct client_watch *m = MSG_NEW(struct client_watch, CLIENT_WATCH, release_client_watch);
    m->batch = b;
    a->outputs[client] = (struct multi_output){0};
    ACTOR_SEND(a->links->clients[client], m);
}

void multi_outputs_send(struct multi_actor *a)
{
    for (size_t i = 0; i < a->links->client_count; i++) {
        output_send(a, i);
    }
}

static struct watch_batch *batch_of(struct multi_output *out)
{
    if (out->batch == NULL) {
        out->batch = mem_zalloc(sizeof(*out->batch));
    }
    return out->batch;
}

struct multi_output *multi_output(struct multi_actor *a, size_t client)
{
    struct multi_output *out = &a->outputs[client];
    if (out->batch != NULL && out->batch->events.bytes.size >= MULTI_RESPONSE_BYTES) {
        output_send(a, client);
    }
    (void)batch_of(out);
    return out;
}

struct watch_response *multi_respond(struct multi_actor *a, const struct multi_stream *s, enum watch_response_kind kind,
                                     int64_t watch_id, int64_t revision)
{
    struct watch_batch *b = batch_of(&a->outputs[s->base.client]);
    ARRAY_RESERVE(b->responses, b->response_capacity, b->response_count + 1);
    struct watch_response *r = &b->responses[b->response_count++];
    *r = (struct watch_response){.stream = s->base.number, .kind = kind, .watch_id = watch_id, .revision = revision};
    r->ref_first = b->ref_count;
    return r;
}

static void taken(struct multi_actor *a, const struct multi_stream *s)
{
    (void)multi_respond(a, s, WATCH_RESPONSE_TAKEN, 1, 0);
}

/* ---- acknowledgements --------------------------------------------------------------------------------- */

static void acks_send(const struct multi_actor *a, struct watermark_query *c)
{
    const struct group_actors *group = c->ack_count > 0 ? routes_find(&a->routes, c->group) : NULL;
    if (group != NULL) {
        struct watch_ack *m = msg_new(sizeof(*m) + c->ack_count * sizeof(m->items[0]), WATCH_ACK, NULL);
        m->group = group->group;
        m->count = c->ack_count;
        memcpy(m->items, c->acks, c->ack_count * sizeof(m->items[0]));
        ACTOR_SEND(group->watch, m);
    }
    c->ack_count = 0;
}

void stream_owes(struct multi_actor *a, struct multi_stream *s, uint64_t number, uint64_t cost)
{
    struct owed *last = s->owed_count > 0 ? &s->owed[s->owed_first + s->owed_count - 1] : NULL;
    watch_table_charge(&a->table, &s->base, cost);
    if (last != NULL && last->number == number) {
        last->cost += cost;
        return;
    }
    ASSERT(s->owed_capacity == 0 ? s->owed_first == 0 : s->owed != NULL);
    QUEUE_RESERVE(s->owed, s->owed_first, s->owed_count, s->owed_capacity);
    ASSERT(s->owed != NULL);
    s->owed[s->owed_first + s->owed_count++] = (struct owed){.number = number, .cost = cost};
}

/* Responses are acknowledged in the order in which they were sent. */
static void stream_acked(struct multi_actor *a, struct multi_stream *s, uint64_t cost)
{
    watch_table_give_back(&a->table, &s->base, cost);
    while (cost > 0) {
        struct owed *first = &s->owed[s->owed_first];
        uint64_t part = MIN(first->cost, cost);
        part_ack(id_map_find(&a->parts, first->number), part);
        first->cost -= part;
        cost -= part;
        if (first->cost == 0) {
            s->owed_first++;
            s->owed_count--;
        }
    }
    if (s->owed_count == 0) {
        s->owed_first = 0;
    }
    if (!TAILQ_EMPTY(&s->hungry)) {
        stream_set_ready(a, s);
    }
}

void multi_watch_ack(struct multi_actor *a, const struct watch_ack *m)
{
    for (size_t i = 0; i < m->count; i++) {
        struct multi_stream *s = watch_table_find_stream(&a->table, m->items[i].stream);
        if (s != NULL) {
            stream_acked(a, s, m->items[i].cost);
        }
    }
}

/* ---- watchers ----------------------------------------------------------------------------------------- */

int64_t watcher_through(const struct multi_watcher *w)
{
    return w->feed != NULL && w->chunk == NULL && w->feed->through > w->through ? w->feed->through : w->through;
}

void watcher_set_hungry(struct multi_watcher *w, bool hungry)
{
    if (hungry && !w->hungry) {
        TAILQ_INSERT_TAIL(&stream_of(w)->hungry, w, of_hungry);
    } else if (!hungry && w->hungry) {
        TAILQ_REMOVE(&stream_of(w)->hungry, w, of_hungry);
    }
    w->hungry = hungry;
}

/* The revision for a response without events. The watcher has everything up to it, and it is not in the future. */
static int64_t header_of(const struct multi_actor *a, const struct multi_watcher *w)
{
    int64_t revision = MIN(watcher_through(w), a->known);
    return MAX(revision, 1);
}

/* The compact revision for a watcher that comes from before a restore; 0: it may start. A jump of the revision reaches
 * the data groups only after group 0, so they cannot tell at first. */
static int64_t resync_revision(const struct multi_actor *a, const struct watch_create *request)
{
    if (a->compacted >= REVISION_JUMP_MIN && request->start_revision != 0 && request->start_revision < a->compacted) {
        return a->compacted;
    }
    return watch_table_is_abandoned(request, a->known) ? MAX(a->known, 1) : 0;
}

static void watcher_create(struct multi_actor *a, struct multi_stream *s, const struct watch_create *request)
{
    struct multi_watcher *w = watch_table_add_watcher(&a->table, &s->base, request, sizeof(*w));
    w->through = w->told = request->start_revision != 0 ? request->start_revision - 1 : a->known;
    w->accepted = request->start_revision == 0 || request->handed_over;
    if (request->options.progress_notify && a->notified_count++ == 0) {
        multi_progress_later(a);
    }
    int64_t resync_from = request->handed_over ? 0 : resync_revision(a, request);
    if (resync_from != 0) {
        (void)multi_respond(a, s, WATCH_RESPONSE_CREATED, w->base.id, header_of(a, w));
        watcher_cancel(a, w, NULL, resync_from);
        return;
    }
    feed_join(a, w);
    if (!request->handed_over) {
        (void)multi_respond(a, s, WATCH_RESPONSE_CREATED, w->base.id, header_of(a, w));
    }
}

/* Frees the watcher, which must have left its feed. */
static void watcher_free(struct multi_actor *a, struct multi_watcher *w)
{
    watcher_set_hungry(w, false);
    a->notified_count -= w->base.options.progress_notify ? 1 : 0;
    watch_table_remove_watcher(&a->table, &w->base);
}

void watcher_cancel(struct multi_actor *a, struct multi_watcher *w, const char *reason, int64_t compact_revision)
{
    int64_t revision = compact_revision != 0 ? 0 : header_of(a, w); /* as in etcd */
    struct watch_response *r = multi_respond(a, stream_of(w), WATCH_RESPONSE_CANCELED, w->base.id, revision);
    r->cancel_reason = reason;
    r->compact_revision = compact_revision;
    stream_set_ready(a, stream_of(w));
    if (w->feed != NULL) {
        feed_leave(a, w);
    }
    watcher_free(a, w);
}

/* ---- streams ------------------------------------------------------------------------------------------ */

/* Finds or creates the stream. NULL: there is no client actor with this index. */
static struct multi_stream *stream_open(struct multi_actor *a, uint64_t number)
{
    struct multi_stream *s = watch_table_find_stream(&a->table, number);
    if (s == NULL && REQUEST_CLIENT_OF(number) < a->links->client_count) {
        s = watch_table_add_stream(&a->table, number, sizeof(*s));
        TAILQ_INIT(&s->hungry);
    }
    return s;
}

void stream_set_ready(struct multi_actor *a, struct multi_stream *s)
{
    if (!s->ready) {
        s->ready = true;
        TAILQ_INSERT_TAIL(&a->ready, s, of_ready);
    }
}

/* Frees the stream and its watchers, which must have left their feeds. */
static void stream_free(struct multi_actor *a, struct multi_stream *s)
{
    while (!LIST_EMPTY(&s->base.watchers)) {
        watcher_free(a, (struct multi_watcher *)LIST_FIRST(&s->base.watchers));
    }
    if (s->ready) {
        TAILQ_REMOVE(&a->ready, s, of_ready);
    }
    if (s->begins) {
        LIST_REMOVE(s, of_beginning);
    }
    for (size_t i = 0; i < s->deferred_count; i++) {
        msg_free_base(&s->deferred[s->deferred_first + i].request);
    }
    mem_free(s->deferred);
    mem_free(s->owed);
    watch_table_remove_stream(&a->table, &s->base);
}

static void stream_end(struct multi_actor *a, struct multi_stream *s)
{
    struct multi_watcher *w = NULL;
    WATCHERS_FOREACH (w, s) {
        if (w->feed != NULL) {
            feed_leave(a, w);
        }
    }
    stream_free(a, s);
}

/* Serves the watchers that wait for credit, one after another, while the stream has some. A watcher that still has to
 * wait goes to the end of the queue. */
static void serve_hungry(struct multi_actor *a, struct multi_stream *s)
{
    const struct multi_watcher *first_again = NULL;
    for (struct multi_watcher *w;
         (w = TAILQ_FIRST(&s->hungry)) != first_again && watch_table_has_credit(&a->table, &s->base);) {
        watcher_set_hungry(w, false);
        if (w->feed == NULL) {
            feed_join(a, w);
        } else if (watcher_can_take(a, w)) {
            watcher_deliver(a, w);
            feed_set_due(a, w->feed);
        } else {
            watcher_set_hungry(w, true);
        }
        if (first_again == NULL && w->hungry) {
            first_again = w;
        }
    }
}

/* ---- requests of clients -------------------------------------------------------------------------------- */

static void take_create(struct multi_actor *a, struct multi_stream *s, const struct watch_create *m)
{
    const char *refusal = watch_table_refusal(&a->table, &s->base, m);
    if (refusal != NULL) {
        multi_respond(a, s, WATCH_RESPONSE_REFUSED, -1, MAX(a->known, 1))->cancel_reason = refusal;
    } else {
        watcher_create(a, s, m);
    }
}

static void take_request(struct multi_actor *a, struct multi_stream *s, struct msg *m)
{
    if (m->kind == WATCH_CREATE) {
        take_create(a, s, (const struct watch_create *)m);
    } else if (m->kind == WATCH_CANCEL) {
        int64_t id = ((const struct watch_request *)m)->watch_id;
        struct multi_watcher *w = watch_table_find_watcher(&a->table, &s->base, id);
        if (w != NULL) {
            watcher_cancel(a, w, NULL, 0);
        }
        taken(a, s);
    } else {
        stream_want_progress(a, s);
        taken(a, s);
    }
    msg_free_base(&m);
}

void multi_watch_hand_over(struct multi_actor *a, const struct watch_hand_over *m)
{
    struct multi_stream *s = stream_open(a, m->stream);
    if (s == NULL) {
        return;
    }
    s->base.next_id = m->next_id;
    if (m->in_flight > 0) {
        stream_owes(a, s, 0, m->in_flight);
    }
}

/* Whether the request cannot be answered by a watermark from before it came. */
static bool needs_present(const struct multi_actor *a, const struct msg *m)
{
    if (m->kind != WATCH_CREATE) {
        return false;
    }
    const struct watch_create *request = (const struct watch_create *)m;
    return request->start_revision == 0 || watch_table_is_abandoned(request, a->known);
}

/* Handles the waiting requests in order. */
static void take_deferred(struct multi_actor *a, struct multi_stream *s)
{
    while (s->deferred_count > 0 && routes_have_map(&a->routes)) {
        const struct deferred next = s->deferred[s->deferred_first];
        if (needs_present(a, next.request) && !stream_knows_present(a, s, next.serial)) {
            return;
        }
        s->deferred_first = --s->deferred_count > 0 ? s->deferred_first + 1 : 0;
        take_request(a, s, next.request);
    }
}

/* Requests that wait are limited, because a client has at most WATCH_REQUESTS_MAX in progress. */
void multi_watch_request(struct multi_actor *a, struct msg *m)
{
    uint64_t number =
        m->kind == WATCH_CREATE ? ((const struct watch_create *)m)->stream : ((const struct watch_request *)m)->stream;
    if (m->kind == WATCH_STREAM_CLOSED) {
        struct multi_stream *closed = watch_table_find_stream(&a->table, number);
        if (closed != NULL) {
            stream_end(a, closed);
        }
        msg_free_base(&m);
        return;
    }
    struct multi_stream *s = stream_open(a, number);
    if (s == NULL) {
        msg_free_base(&m);
    } else if (m->kind == WATCH_CREATE && ((const struct watch_create *)m)->handed_over) {
        watcher_create(a, s, (const struct watch_create *)m);
        msg_free_base(&m);
    } else {
        QUEUE_RESERVE(s->deferred, s->deferred_first, s->deferred_count, s->deferred_capacity);
        s->deferred[s->deferred_first + s->deferred_count++] = (struct deferred){.request = m, .serial = a->serial};
        stream_set_ready(a, s);
    }
}

/* ---- rounds --------------------------------------------------------------------------------------------- */

void multi_watch_flush(struct multi_actor *a)
{
    while (!TAILQ_EMPTY(&a->due) || !TAILQ_EMPTY(&a->ready)) {
        struct multi_feed *f = TAILQ_FIRST(&a->due);
        struct multi_stream *s = TAILQ_FIRST(&a->ready);
        if (f != NULL) {
            TAILQ_REMOVE(&a->due, f, of_due);
            f->due = false;
            feed_advance(a, f);
            continue;
        }
        TAILQ_REMOVE(&a->ready, s, of_ready);
        s->ready = false;
        stream_tell_progress(a, s);
        serve_hungry(a, s);
        take_deferred(a, s);
    }
    multi_outputs_send(a);
    for (size_t i = 0; i < a->watermark_query_count; i++) {
        acks_send(a, &a->watermark_queries[i]);
    }
}

void multi_watch_free(struct multi_actor *a)
{
    for (struct multi_feed *f = LIST_FIRST(&a->feeds), *next = NULL; f != NULL; f = next) {
        next = LIST_NEXT(f, of_all);
        feed_free(a, f);
    }
    struct hash_cursor cursor = {0};
    for (struct multi_stream *s; (s = hash_table_next(&a->table.streams, &cursor)) != NULL;) {
        stream_free(a, s);
    }
    for (size_t i = 0; i < CLIENTS_MAX; i++) {
        watch_batch_free(&a->outputs[i].batch);
    }
    for (size_t i = 0; i < a->watermark_query_count; i++) {
        mem_free(a->watermark_queries[i].acks);
    }
    watch_table_free(&a->table);
    id_map_free(&a->parts);
    deadlines_clear(&a->deadlines, &a->retry);
    deadlines_clear(&a->deadlines, &a->progress);
    deadlines_clear(&a->deadlines, &a->limits_end);
}
