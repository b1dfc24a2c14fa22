/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_merge.c: joins the events of a feed's parts by revision, then by part, and gives them to its watchers. An event
 * is joined when all parts have everything up to its revision. Read multi_watch.h first.
 */
#include "multi_watch.h"

#define HELD_BYTES 2048 /* small responses are kept together up to this size */

#ifndef HOLDFAST_SMALL_BOUNDS
#define CHUNK_BYTES (128 << 10) /* a chunk ends after the revision that reaches this size */
#else
#define CHUNK_BYTES 300
#endif

static void events_free(struct watch_batch *b)
{
    event_block_free(&b->events);
    event_block_free(&b->previous);
    mem_free(b->previous_of);
}

static void held_free(struct held_events *h)
{
    events_free(&h->events);
    mem_free(h);
}

static int64_t revision_at(const struct watch_batch *b, size_t index)
{
    return change_revision(b->events.items[index].change);
}

/* ---- held events -------------------------------------------------------------------------------------- */

void part_drop_held(struct multi_part *p)
{
    while (p->first != NULL) {
        struct held_events *h = p->first;
        p->first = h->next;
        held_free(h);
    }
    p->last = NULL;
}

static uint32_t event_copy(struct watch_batch *to, const struct watch_batch *from, uint32_t index, bool prev_kv)
{
    uint32_t previous = prev_kv ? from->previous_of[index] : WATCH_PREVIOUS_NONE;
    uint32_t place = (uint32_t)to->events.count;
    event_block_copy(&to->events, &from->events, index);
    ARRAY_RESERVE(to->previous_of, to->previous_of_capacity, to->events.count);
    to->previous_of[place] = WATCH_PREVIOUS_NONE;
    if (previous < from->previous.count) {
        to->previous_of[place] = (uint32_t)to->previous.count;
        event_block_copy(&to->previous, &from->previous, previous);
    }
    return place;
}

static struct held_events *held_last(struct multi_part *p)
{
    if (p->last != NULL && event_block_bytes(&p->last->events.events) < HELD_BYTES) {
        return p->last;
    }
    struct held_events *h = mem_zalloc(sizeof(*h));
    if (p->last != NULL) {
        p->last->next = h;
    } else {
        p->first = h;
    }
    p->last = h;
    return h;
}

static uint64_t cost_at(const struct event_block *b, uint32_t index)
{
    return index < b->count ? event_cost(&b->items[index]) : 0;
}

/* The cost of the response's events of this revision, which is its last one. */
static uint64_t last_bytes_of(const struct watch_batch *batch, const struct watch_response *r, int64_t revision)
{
    const uint32_t *refs = batch->refs + r->ref_first;
    uint64_t bytes = 0;
    for (size_t i = r->ref_count; i > 0 && revision_at(batch, refs[i - 1]) == revision; i--) {
        bytes += cost_at(&batch->events, refs[i - 1]);
        bytes += r->prev_kv ? cost_at(&batch->previous, batch->previous_of[refs[i - 1]]) : 0;
    }
    return bytes;
}

/* A large revision ends the response that has it, so only the ends of the held ones count. */
static uint64_t held_bytes_of(const struct multi_feed *f, int64_t revision)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < f->part_count; i++) {
        for (const struct held_events *h = f->parts[i]->first; h != NULL; h = h->next) {
            bytes += revision_at(&h->events, h->events.events.count - 1) == revision ? h->last_bytes : 0;
        }
    }
    return bytes;
}

bool part_hold(const struct multi_actor *a, struct multi_part *p, const struct watch_batch *batch,
               const struct watch_response *r)
{
    int64_t revision = revision_at(batch, batch->refs[r->ref_first + r->ref_count - 1]);
    uint64_t bytes = last_bytes_of(batch, r, revision);
    if (bytes >= CHUNK_BYTES && bytes + held_bytes_of(p->feed, revision) > a->config.watch.response_bytes_max) {
        return false;
    }
    struct held_events *h = held_last(p);
    h->cost += r->cost;
    h->last_bytes = bytes;
    for (size_t i = 0; i < r->ref_count; i++) {
        (void)event_copy(&h->events, batch, batch->refs[r->ref_first + i], r->prev_kv);
    }
    return true;
}

int64_t feed_held(const struct multi_feed *f)
{
    int64_t newest = 0;
    for (size_t i = 0; i < f->part_count; i++) {
        const struct held_events *h = f->parts[i]->last;
        int64_t revision = h != NULL ? revision_at(&h->events, h->events.events.count - 1) : 0;
        newest = MAX(revision, newest);
    }
    return newest;
}

/* ---- watchers ------------------------------------------------------------------------------------------ */

bool watcher_can_take(const struct multi_actor *a, const struct multi_watcher *w)
{
    return watch_table_has_credit(&a->table, w->base.stream) &&
           (stream_of(w)->limit == 0 || watcher_through(w) < stream_of(w)->limit);
}

/* The place of the chunk's events among the refs of the output. Watchers that follow each other share one copy. */
static size_t place_in(struct multi_output *out, const struct chunk *chunk)
{
    struct watch_batch *b = out->batch;
    if (out->chunk_number != chunk->number) {
        out->chunk_number = chunk->number;
        out->chunk_ref = b->ref_count;
        ARRAY_RESERVE(b->refs, b->ref_capacity, b->ref_count + chunk->events.events.count);
        for (uint32_t i = 0; i < chunk->events.events.count; i++) {
            b->refs[b->ref_count++] = event_copy(b, &chunk->events, i, true);
        }
    }
    return out->chunk_ref;
}

/* Sends the events of the watcher's chunk with the indexes [first, end). */
static void send_events(struct multi_actor *a, struct multi_watcher *w, size_t first, size_t end)
{
    const struct watch_batch *events = &w->chunk->events;
    struct multi_output *out = &a->outputs[w->base.stream->client];
    if (out->batch == NULL || out->chunk_number != w->chunk->number) { /* a full batch may still share its last chunk */
        out = multi_output(a, w->base.stream->client);
    }
    size_t place = place_in(out, w->chunk);
    w->through = w->told = revision_at(events, end - 1);
    w->quiet = false;
    struct watch_response *r = multi_respond(a, stream_of(w), WATCH_RESPONSE_EVENTS, w->base.id, w->told);
    r->ref_first = place + first;
    r->ref_count = end - first;
    r->prev_kv = w->base.options.prev_kv;
    r->fragment = w->base.options.fragment;
    r->cost = WATCH_RESPONSE_COST + w->chunk->bytes * r->ref_count / events->events.count;
    stream_owes(a, stream_of(w), 0, r->cost);
}

void watcher_deliver(struct multi_actor *a, struct multi_watcher *w)
{
    int64_t limit = stream_of(w)->limit != 0 ? stream_of(w)->limit : INT64_MAX;
    while (w->chunk != NULL && watcher_can_take(a, w)) {
        const struct watch_batch *events = &w->chunk->events;
        size_t first = 0;
        size_t end = events->events.count;
        while (first < end && revision_at(events, first) <= w->through) {
            first++;
        }
        while (first < end && revision_at(events, end - 1) > limit) {
            end--;
        }
        if (first < end) {
            send_events(a, w, first, end);
        }
        if (end < events->events.count) {
            w->through = limit;
            break;
        }
        w->chunk->readers--;
        w->chunk = w->chunk->next;
        if (w->chunk != NULL) {
            w->chunk->readers++;
        }
    }
    if (w->chunk != NULL) {
        watcher_set_hungry(w, true);
    }
}

/* ---- chunks -------------------------------------------------------------------------------------------- */

/* The part with the earliest held event at or below the revision; NULL: none. */
static struct multi_part *next_part(const struct multi_feed *f, int64_t through)
{
    struct multi_part *next = NULL;
    int64_t least = INT64_MAX;
    for (size_t i = 0; i < f->part_count; i++) {
        struct multi_part *p = f->parts[i];
        int64_t revision = p->first != NULL ? revision_at(&p->first->events, p->first->at) : INT64_MAX;
        if (revision <= through && revision < least) {
            least = revision;
            next = p;
        }
    }
    return next;
}

static void move_event(struct multi_part *p, struct chunk *chunk)
{
    struct held_events *h = p->first;
    const struct watch_batch *b = &chunk->events;
    (void)event_copy(&chunk->events, &h->events, (uint32_t)h->at++, true);
    chunk->bytes =
        b->events.bytes.size + b->previous.bytes.size + (b->events.count + b->previous.count) * WATCH_EVENT_COST;
    if (h->at == h->events.events.count) {
        part_ack(p, h->cost);
        p->first = h->next;
        if (p->first == NULL) {
            p->last = NULL;
        }
        held_free(h);
    }
}

/* Appends a chunk with the next whole revisions up to `through`. There is at least one. */
static void make_chunk(struct multi_actor *a, struct multi_feed *f, int64_t through)
{
    struct chunk *chunk = mem_zalloc(sizeof(*chunk));
    struct multi_watcher *w = NULL;
    LIST_FOREACH (w, &f->watchers, of_feed) {
        if (w->chunk == NULL) {
            w->through = watcher_through(w);
            w->chunk = chunk;
            chunk->readers++;
        }
    }
    for (struct multi_part *p; (p = next_part(f, chunk->bytes < CHUNK_BYTES ? through : f->through)) != NULL;) {
        f->through = revision_at(&p->first->events, p->first->at);
        move_event(p, chunk);
    }
    chunk->number = ++a->requester.counter;
    *(f->last != NULL ? &f->last->next : &f->first) = chunk;
    f->last = chunk;
    f->chunk_bytes += chunk->bytes;
    a->chunk_bytes += chunk->bytes;
}

void feed_trim(struct multi_actor *a, struct multi_feed *f)
{
    while (f->first != NULL && (f->first->readers == 0 || LIST_EMPTY(&f->watchers))) {
        struct chunk *chunk = f->first;
        f->first = chunk->next;
        f->chunk_bytes -= chunk->bytes;
        a->chunk_bytes -= chunk->bytes;
        events_free(&chunk->events);
        mem_free(chunk);
    }
    if (f->first == NULL) {
        f->last = NULL;
    }
}

/* Detaches the slowest watchers while the feed keeps too many bytes for them. Watchers of the last chunk stay. */
static void drop_slowest(struct multi_actor *a, struct multi_feed *f)
{
    feed_trim(a, f);
    while (f->first != f->last &&
           (f->chunk_bytes > a->config.watch.stream_bytes_max || a->chunk_bytes > a->config.watch.bytes_max)) {
        uint64_t oldest = f->first->number;
        for (struct multi_watcher *w = LIST_FIRST(&f->watchers), *next = NULL; w != NULL; w = next) {
            next = LIST_NEXT(w, of_feed);
            if (w->chunk != NULL && w->chunk->number == oldest) {
                feed_leave(a, w);
            }
        }
    }
}

/* Whether some watcher has all chunks and can take another one. Watchers without credit are marked as hungry. */
static bool is_wanted(const struct multi_actor *a, const struct multi_feed *f)
{
    struct multi_watcher *w = NULL;
    LIST_FOREACH (w, &f->watchers, of_feed) {
        if (w->chunk == NULL && watcher_can_take(a, w)) {
            return true;
        }
        watcher_set_hungry(w, true);
    }
    return false;
}

void feed_deliver(struct multi_actor *a, struct multi_feed *f)
{
    struct multi_watcher *w = NULL;
    int64_t through = INT64_MAX;
    for (size_t i = 0; i < f->part_count; i++) {
        through = MIN(f->parts[i]->through, through);
    }
    while (next_part(f, through) != NULL && is_wanted(a, f)) {
        make_chunk(a, f, through);
        LIST_FOREACH (w, &f->watchers, of_feed) {
            watcher_deliver(a, w);
        }
        drop_slowest(a, f);
    }
    const struct multi_part *left = next_part(f, through);
    f->through = left != NULL ? revision_at(&left->first->events, left->first->at) - 1 : through;
    feed_trim(a, f);
}
