/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_feed.c: feeds, their parts in the groups, and the responses of the groups. Read multi_watch.h first.
 *
 * The events of a feed with one part stay in the batch that the group's watch actor has sent. Only stream and watch id
 * of its responses change, so that 10,000 watchers of one key cost no copies here.
 *
 * A watcher that begins in the past gets a feed of its own, so that it delays no other one. When that feed has reached
 * the present, its watchers move to another feed of their range.
 */
#include "multi_watch.h"

#include "feature.h"

#include <string.h>

/* ---- parts -------------------------------------------------------------------------------------------- */

static void part_request(const struct multi_part *p, enum watch_kind kind)
{
    struct watch_request *m = MSG_NEW(struct watch_request, kind, NULL);
    m->group = p->query->group;
    m->stream = p->number;
    ACTOR_SEND(p->watch, m);
}

void part_ask_progress(struct multi_part *p)
{
    p->asked = true;
    part_request(p, WATCH_PROGRESS);
}

void part_ack(const struct multi_part *p, uint64_t cost)
{
    struct watermark_query *c = p != NULL && cost > 0 ? p->query : NULL;
    if (c != NULL) {
        ARRAY_RESERVE(c->acks, c->ack_capacity, c->ack_count + 1);
        c->acks[c->ack_count++] = (struct watch_acked){.stream = p->number, .cost = cost};
    }
}

/* Closes the part's stream in its group. The events that the part holds stay. */
static void part_leave(struct multi_actor *a, struct multi_part *p)
{
    if (p->number != 0) {
        (void)id_map_take(&a->parts, p->number);
        part_request(p, WATCH_STREAM_CLOSED);
    }
    for (struct held_events *h = p->first; h != NULL; h = h->next) {
        h->cost = 0; /* their stream has ended */
    }
    part_set_awaited(a, p, false);
    p->number = 0;
    p->query = NULL;
    p->candidate = (struct watermark){0};
    p->asked = p->retry = false;
}

/* Inserts a new part at this place of the feed. It gets `through` and `resumes` from the part `like`. */
static void part_insert(struct multi_feed *f, size_t at, struct view key, struct view range_end,
                        const struct multi_part *like)
{
    struct multi_part *p = mem_alloc(sizeof(*p));
    *p = (struct multi_part){.feed = f,
                             .key = bytes_copy(key),
                             .range_end = bytes_copy(range_end),
                             .through = like->through,
                             .resumes = like->resumes};
    ARRAY_RESERVE(f->parts, f->part_capacity, f->part_count + 1);
    memmove(&f->parts[at + 1], &f->parts[at], (f->part_count++ - at) * sizeof(struct multi_part *));
    f->parts[at] = p;
}

/* Whether the map gives all keys of the part to the group, and none of them is switching to another group. */
static bool is_settled(const struct multi_actor *a, const struct multi_part *p, uint32_t group)
{
    const struct partition_transfer *t = &a->routes.map->transfer;
    const struct partition *home = partition_map_of_group(a->routes.map, group);
    if (home == NULL) {
        return false;
    }
    struct view from = bytes_view(&home->from);
    struct view to = bytes_view(&home->to);
    if (t->phase == TRANSFER_SWITCHING && t->source == group) {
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

static void part_begin(struct multi_actor *a, struct multi_part *p, const struct group_actors *group)
{
    struct watch_create *m = MSG_NEW(struct watch_create, WATCH_CREATE, release_watch_create);
    p->number = PART_NUMBER(p->feed->client, ++a->requester.counter);
    p->query = watermark_query(a, group->group);
    p->watch = group->watch;
    p->link = group->link;
    p->settled = true;
    p->begun_serial = a->serial;
    id_map_add(&a->parts, p->number, p);
    m->group = group->group;
    m->stream = p->number;
    m->key = bytes_copy(bytes_view(&p->key));
    m->range_end = bytes_copy(bytes_view(&p->range_end));
    m->start_revision = p->through + 1;
    m->resumes = p->resumes;
    m->options = p->feed->range.options;
    ACTOR_SEND(group->watch, m);
}

/* ---- feeds of the same range -------------------------------------------------------------------------- */

static struct feed_range range_of(const struct multi_watcher *w)
{
    struct feed_range range = {
        .key = watcher_key(&w->base), .range_end = watcher_end(&w->base), .options = w->base.options};
    range.options.progress_notify = false;
    return range;
}

static int range_order(const void *left, const void *right)
{
    const struct feed_range *a = left;
    const struct feed_range *b = right;
    int order = memcmp(&a->options, &b->options, sizeof(a->options));
    if (order != 0) {
        return order;
    }
    order = view_compare(a->key, b->key);
    if (order != 0) {
        return order;
    }
    return view_compare(a->range_end, b->range_end);
}

/* Adds the feed to a->shared, so that other watchers of its range can find it. */
static void share(struct multi_actor *a, struct multi_feed *f)
{
    void **place = tsearch(f, &a->shared, range_order);
    ASSERT(place != NULL);
    struct multi_feed *first = *place;
    f->shared = true;
    f->same_next = first;
    f->same_previous = first == f ? f : first->same_previous;
    f->same_previous->same_next = f->same_next->same_previous = f;
    /* Ask for new watermarks for both feeds. These make them live, so that they can merge before the next event. */
    if (first != f && !f->live) {
        feed_want_serial(a, first, first->live ? 0 : a->serial + 1);
        feed_want_serial(a, f, a->serial + 1);
    }
}

static void unshare(struct multi_actor *a, struct multi_feed *f)
{
    if (f->same_next == f) {
        (void)tdelete(f, &a->shared, range_order);
        return;
    }
    void **place = tfind(f, &a->shared, range_order);
    if (*place == f) {
        *place = f->same_next;
    }
    f->same_previous->same_next = f->same_next;
    f->same_next->same_previous = f->same_previous;
}

/* Finds a feed for a watcher that has everything up to `through`; NULL: there is none. If the watcher is not accepted
 * yet, the groups must still check whether its first revision is compacted. So it joins only a feed that asks for the
 * same one. */
static struct multi_feed *find_shared(const struct multi_actor *a, const struct feed_range *range, int64_t through,
                                      bool accepted, const struct multi_feed *other_than)
{
    void *const *place = tfind(range, &a->shared, range_order);
    struct multi_feed *first = place != NULL ? *place : NULL;
    for (struct multi_feed *f = first; f != NULL; f = f->same_next != first ? f->same_next : NULL) {
        if (f != other_than && f->accepted == accepted && (f->live ? f->through <= through : f->through == through)) {
            return f;
        }
    }
    return NULL;
}

/* ---- feeds -------------------------------------------------------------------------------------------- */

void feed_set_due(struct multi_actor *a, struct multi_feed *f)
{
    if (!f->due) {
        f->due = true;
        TAILQ_INSERT_TAIL(&a->due, f, of_due);
    }
}

void feed_place(struct multi_actor *a, struct multi_feed *f)
{
    for (size_t i = 0; routes_have_map(&a->routes) && i < f->part_count; i++) {
        struct multi_part *p = f->parts[i];
        size_t first = 0;
        size_t last = 0;
        if (p->number != 0) {
            continue;
        }
        partition_map_span(a->routes.map, bytes_view(&p->key), bytes_view(&p->range_end), &first, &last);
        const struct partition *home = &a->routes.map->items[first];
        const struct group_actors *group = routes_find(&a->routes, home->group);
        if (first < last) {
            part_insert(f, i + 1, bytes_view(&home->to), bytes_view(&p->range_end), p);
            bytes_free(&p->range_end);
            p->range_end = bytes_copy(bytes_view(&home->to));
        }
        if (group != NULL && is_settled(a, p, home->group)) {
            part_begin(a, p, group);
        }
    }
    if (f->part_count > 1 && !f->shared) {
        share(a, f);
    }
}

static struct multi_feed *feed_create(struct multi_actor *a, const struct multi_watcher *w)
{
    const struct feed_range range = range_of(w);
    struct multi_feed *f = mem_alloc(sizeof(*f) + range.key.size + range.range_end.size);
    uint8_t *bytes = (uint8_t *)(f + 1);
    *f = (struct multi_feed){.range = range,
                             .client = w->base.stream->client,
                             .through = w->through,
                             .accepted = w->accepted,
                             .live = w->accepted && w->through >= a->known};
    f->range.key = view_put(&bytes, range.key);
    f->range.range_end = view_put(&bytes, range.range_end);
    LIST_INSERT_HEAD(&a->feeds, f, of_all);
    part_insert(f, 0, range.key, range.range_end, &(struct multi_part){.through = w->through, .resumes = w->accepted});
    feed_place(a, f);
    feed_set_due(a, f);
    return f;
}

void feed_free(struct multi_actor *a, struct multi_feed *f)
{
    LIST_INIT(&f->watchers);
    feed_trim(a, f);
    feed_set_waiting(a, f, false);
    LIST_REMOVE(f, of_all);
    if (f->due) {
        TAILQ_REMOVE(&a->due, f, of_due);
    }
    if (f->shared) {
        unshare(a, f);
    }
    for (size_t i = 0; i < f->part_count; i++) {
        part_drop_held(f->parts[i]);
        bytes_free(&f->parts[i]->key);
        bytes_free(&f->parts[i]->range_end);
        mem_free(f->parts[i]);
    }
    mem_free(f->parts);
    mem_free(f);
}

static void feed_end(struct multi_actor *a, struct multi_feed *f)
{
    for (size_t i = 0; i < f->part_count; i++) {
        part_leave(a, f->parts[i]);
    }
    feed_free(a, f);
}

static void attach(struct multi_actor *a, struct multi_watcher *w, struct multi_feed *f)
{
    w->feed = f;
    LIST_INSERT_HEAD(&f->watchers, w, of_feed);
    feed_want_serial(a, f, w->progress_serial);
    feed_want_serial(a, f, stream_of(w)->progress_serial);
    if (w->through < stream_of(w)->limit) {
        feed_need(a, f, stream_of(w)->limit);
    }
    /* The feed may have paused, because its other watchers have no credit. */
    if (f->first != NULL || f->waits || f->part_count > 1) {
        feed_set_due(a, f);
    }
}

static void detach(struct multi_watcher *w)
{
    w->through = watcher_through(w);
    w->accepted = w->feed->accepted;
    if (w->chunk != NULL) {
        w->chunk->readers--;
    }
    LIST_REMOVE(w, of_feed);
    w->chunk = NULL;
    w->feed = NULL;
}

void feed_join(struct multi_actor *a, struct multi_watcher *w)
{
    const struct feed_range range = range_of(w);
    struct multi_feed *f = find_shared(a, &range, w->through, w->accepted, NULL);
    attach(a, w, f != NULL ? f : feed_create(a, w));
}

void feed_leave(struct multi_actor *a, struct multi_watcher *w)
{
    struct multi_feed *f = w->feed;
    detach(w);
    if (LIST_EMPTY(&f->watchers)) {
        feed_end(a, f);
    } else {
        feed_trim(a, f);
    }
}

/* Whether the feed holds events although none of its clients reads. */
static bool is_stalled(const struct multi_actor *a, const struct multi_feed *f)
{
    const struct multi_watcher *w = NULL;
    LIST_FOREACH (w, &f->watchers, of_feed) {
        if (!w->hungry || watch_table_has_credit(&a->table, w->base.stream)) {
            return false;
        }
    }
    return feed_held(f) != 0;
}

void feed_advance(struct multi_actor *a, struct multi_feed *f)
{
    struct multi_watcher *w = NULL;
    f->watermark_serial = UINT64_MAX;
    f->watermark = INT64_MAX;
    for (size_t i = 0; i < f->part_count; i++) {
        const struct multi_part *p = f->parts[i];
        f->watermark_serial = MIN(p->watermark_serial, f->watermark_serial);
        f->watermark = MIN(p->watermark, f->watermark);
    }
    f->live = f->live || (f->accepted && f->watermark_serial != 0);
    feed_deliver(a, f);
    LIST_FOREACH (w, &f->watchers, of_feed) {
        watcher_tell_progress(a, w);
        if (stream_of(w)->progress_serial != 0) {
            stream_set_ready(a, stream_of(w));
        }
    }
    /* Each part may hold a response beyond its group's limit, so many stalled feeds would fill the memory. */
    if (spare_memory_is_low(&a->links->spare) && is_stalled(a, f)) {
        for (struct multi_watcher *first = LIST_FIRST(&f->watchers), *next = NULL; first != NULL; first = next) {
            next = LIST_NEXT(first, of_feed);
            feed_leave(a, first); /* the last one ends the feed */
        }
        return;
    }
    struct multi_feed *other =
        f->shared && f->live && f->first == NULL ? find_shared(a, &f->range, f->through, true, f) : NULL;
    if (other == NULL) {
        feed_ask_groups(a, f);
        return;
    }
    while ((w = LIST_FIRST(&f->watchers)) != NULL) {
        detach(w);
        attach(a, w, other);
    }
    feed_need(a, other, f->needed > f->through ? f->needed : 0);
    feed_end(a, f);
}

/* A part stays in a group that has lost the part's keys, until that group cancels it. The cancellation tells the part's
 * last revision. */
void multi_watch_groups(struct multi_actor *a)
{
    struct multi_feed *f = NULL;
    LIST_FOREACH (f, &a->feeds, of_all) {
        for (size_t i = 0; i < f->part_count; i++) {
            struct multi_part *p = f->parts[i];
            const struct group_actors *group = p->number != 0 ? routes_find(&a->routes, p->query->group) : NULL;
            if (group == NULL || group->watch != p->watch || group->link != p->link) {
                part_leave(a, p);
            } else {
                p->settled = is_settled(a, p, group->group);
            }
        }
        feed_set_due(a, f);
    }
    LIST_FOREACH (f, &a->feeds, of_all) { /* no part has the query of an ended group any more */
        feed_place(a, f);
    }
    struct hash_cursor cursor = {0};
    for (struct multi_stream *s; (s = hash_table_next(&a->table.streams, &cursor)) != NULL;) {
        stream_set_ready(a, s);
    }
}

/* ---- responses of groups ---------------------------------------------------------------------------------- */

static int64_t last_revision(const struct watch_batch *b, const struct watch_response *r)
{
    return change_revision(b->events.items[b->refs[r->ref_first + r->ref_count - 1]].change);
}

static void part_reached(struct multi_actor *a, struct multi_part *p, int64_t revision)
{
    p->through = MAX(revision, p->through);
    a->known = MAX(revision, a->known);
    part_check_candidate(a, p, p->through);
}

/* Whether the events of the part can go to its client as they are. */
static bool passes_on(const struct multi_part *p)
{
    const struct multi_feed *f = p->feed;
    return f->part_count == 1 && p->first == NULL && f->first == NULL &&
           stream_of(LIST_FIRST(&f->watchers))->limit == 0;
}

/* Gives the response the stream number and the watch id that the client knows. */
static void pass_on(struct multi_actor *a, struct multi_part *p, const struct watch_batch *b, struct watch_response *r)
{
    struct multi_watcher *w = LIST_FIRST(&p->feed->watchers);
    r->revision = w->told = p->feed->through = last_revision(b, r);
    r->stream = w->base.stream->number;
    r->watch_id = w->base.id;
    stream_owes(a, stream_of(w), p->number, r->cost);
    w->quiet = false;
    part_reached(a, p, r->revision);
    if (p->feed->waits) {
        feed_set_due(a, p->feed);
    }
}

static bool is_moved(const struct watch_response *r)
{
    return r->cancel_reason != NULL && strcmp(r->cancel_reason, WATCH_REASON_MOVED) == 0;
}

/* A group has cancelled one of the feed's parts. Cancels the watchers, and frees the feed. If the reason is a
 * compaction, a watcher that is already past it continues with another feed. */
static void feed_cancel(struct multi_actor *a, struct multi_feed *f, const struct watch_response *r)
{
    for (struct multi_watcher *w; (w = LIST_FIRST(&f->watchers)) != NULL;) {
        detach(w);
        if (r->compact_revision > 0 && w->through + 1 >= r->compact_revision) {
            watcher_set_hungry(w, true);
            stream_set_ready(a, stream_of(w));
        } else {
            watcher_cancel(a, w, r->cancel_reason, r->compact_revision);
        }
    }
    feed_end(a, f);
}

/* Whether the part can begin again although its group has cancelled it for a compaction. The group judges by the last
 * revision that it has sent to the part. A watermark may have moved the part further since. */
static bool is_past_compaction(const struct multi_part *p, const struct watch_response *r)
{
    return r->compact_revision > 0 && p->through + 1 >= r->compact_revision;
}

/* Handles a response that is not passed on as it is. The feed may end. */
static void take_response(struct multi_actor *a, struct multi_part *p, const struct watch_batch *b,
                          const struct watch_response *r)
{
    struct multi_feed *f = p->feed;
    switch (r->kind) {
    case WATCH_RESPONSE_EVENTS:
        if (!part_hold(a, p, b, r)) {
            feed_cancel(a, f, &(struct watch_response){.cancel_reason = WATCH_REASON_TOO_LARGE});
            return;
        }
        part_reached(a, p, last_revision(b, r));
        f->since = a->serial;
        feed_set_due(a, f);
        return; /* they are acknowledged when they are joined */
    case WATCH_RESPONSE_PROGRESS:
        part_check_candidate(a, p, r->revision);
        break;
    case WATCH_RESPONSE_TAKEN:
        p->asked = false;
        if (p->candidate.serial != 0) {
            p->retry = true;
            multi_retry_soon(a);
        }
        return;
    case WATCH_RESPONSE_CANCELED:
    case WATCH_RESPONSE_REFUSED:
        if (is_moved(r) || is_past_compaction(p, r)) {
            if (is_moved(r)) {
                p->through = MAX(r->revision, p->through);
            }
            part_leave(a, p);
            feed_set_due(a, f);
            multi_retry_soon(a); /* the map may have changed already, or the replica lags */
        } else {
            feed_cancel(a, f, r);
        }
        return;
    case WATCH_RESPONSE_CREATED: /* if its first revision were compacted, the cancellation would follow at once */
        p->resumes = f->accepted = true;
        break;
    }
    part_ack(p, r->cost);
}

/* Passes the batch on, split by client actor if necessary. That is needed for a batch from the relay, which has the
 * responses for all client actors. */
static void send_to_clients(struct multi_actor *a, struct client_watch *m)
{
    struct watch_batch *b = m->batch;
    while (b->response_count > 0) {
        size_t client = REQUEST_CLIENT_OF(b->responses[0].stream);
        size_t own = 0;
        for (size_t i = 0; i < b->response_count; i++) {
            own += REQUEST_CLIENT_OF(b->responses[i].stream) == client ? 1 : 0;
        }
        if (own == b->response_count) {
            ACTOR_SEND(a->links->clients[client], m);
            return;
        }
        struct client_watch *copy = MSG_NEW(struct client_watch, CLIENT_WATCH, release_client_watch);
        copy->batch = watch_batch_copy(b);
        copy->batch->response_count = 0;
        size_t left = 0;
        for (size_t i = 0; i < b->response_count; i++) {
            bool its = REQUEST_CLIENT_OF(b->responses[i].stream) == client;
            *(its ? &copy->batch->responses[copy->batch->response_count++] : &b->responses[left++]) = b->responses[i];
        }
        b->response_count = left;
        ACTOR_SEND(a->links->clients[client], copy);
    }
    MSG_FREE(m);
}

void multi_watch_take(struct multi_actor *a, struct client_watch *m)
{
    struct watch_batch *b = m->batch;
    size_t kept = 0;
    multi_outputs_send(a); /* earlier responses go first */
    for (size_t i = 0; i < b->response_count; i++) {
        struct watch_response *r = &b->responses[i];
        struct multi_part *p = id_map_find(&a->parts, r->stream);
        if (p == NULL) {
            continue; /* the feed has ended */
        }
        if (r->kind == WATCH_RESPONSE_EVENTS && passes_on(p)) {
            pass_on(a, p, b, r);
            b->responses[kept++] = *r;
        } else {
            take_response(a, p, b, r);
        }
    }
    b->response_count = kept;
    send_to_clients(a, m);
}

uint64_t multi_watch_held_bytes(const struct multi_actor *a)
{
    uint64_t bytes = a->chunk_bytes;
    for (size_t i = 0; i < a->parts.capacity; i++) {
        const struct multi_part *p = a->parts.slots[i].id != 0 ? a->parts.slots[i].value : NULL;
        for (const struct held_events *h = p != NULL ? p->first : NULL; h != NULL; h = h->next) {
            bytes += event_block_bytes(&h->events.events) + event_block_bytes(&h->events.previous);
        }
    }
    return bytes;
}
