/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_delivery.c: from changes to responses.
 *
 *   1. gather_event looks up each event of a block in an index, once, and notes it for each range that wants it.
 *   2. gather_deliver makes the responses. The batch of a client actor holds one copy of each event, however many
 *      watchers of that client share it.
 *   3. deliver_flush sends the batches.
 *
 * One revision may have a million events, so the notes are limited. A range gets no more of a revision than fits in a
 * response. When all ranges together have that much, further ones are put off: their watchers read the revision again.
 *
 * The previous value of a key (prev_kv) is read when the first watcher of a client actor wants it: from the ring, else
 * from kv.db, which has what the ring does not (source_ready). While kv.db is locked by another process, a watcher that
 * needs it is behind and is served later. Other watchers are not affected, and kv.db is not tried again in this round.
 */
#include "watch_state.h"

#include <string.h>

/* ---- batches ---------------------------------------------------------------------------------------- */

#define PREVIOUS_UNKNOWN (WATCH_PREVIOUS_NONE - 1) /* not read yet */

static struct watch_batch *batch_of(struct watch_actor *a, size_t client)
{
    struct watch_output *o = &a->outputs[client];
    if (o->batch == NULL) {
        o->batch = mem_zalloc(sizeof(*o->batch));
        o->stamp = ++a->stamp; /* the new batch has no copies of events yet */
    }
    return o->batch;
}

static void output_send(struct watch_actor *a, size_t client)
{
    struct watch_output *o = &a->outputs[client];
    if (o->batch == NULL) {
        return;
    }
    if (o->batch->response_count == 0) { /* only events for which no response was made */
        watch_batch_free(&o->batch);
        return;
    }
    struct client_watch *m = MSG_NEW(struct client_watch, CLIENT_WATCH, release_client_watch);
    m->group = a->group;
    m->batch = o->batch;
    o->batch = NULL;
    ACTOR_SEND(a->clients[client], m);
}

void deliver_flush(struct watch_actor *a)
{
    for (size_t i = 0; i < a->client_count; i++) {
        output_send(a, i);
    }
}

static size_t batch_bytes(const struct watch_batch *b)
{
    return b->events.bytes.size + b->previous.bytes.size;
}

static void send_if_full(struct watch_actor *a, size_t client)
{
    const struct watch_batch *b = a->outputs[client].batch;
    if (b != NULL && (batch_bytes(b) >= WATCH_BATCH_BYTES || b->response_count >= WATCH_BATCH_COUNT)) {
        output_send(a, client);
    }
}

void delivery_free(struct watch_actor *a)
{
    for (size_t i = 0; i < CLIENTS_MAX; i++) {
        watch_batch_free(&a->outputs[i].batch);
        mem_free(a->outputs[i].map);
    }
    gather_release(&a->gather);
}

static struct watch_response *response_add(struct watch_batch *b, const struct watch_stream *s,
                                           enum watch_response_kind kind, int64_t watch_id, int64_t revision)
{
    ARRAY_RESERVE(b->responses, b->response_capacity, b->response_count + 1);
    struct watch_response *r = &b->responses[b->response_count++];
    *r = (struct watch_response){.stream = s->base.number,
                                 .kind = kind,
                                 .watch_id = watch_id,
                                 .revision = revision,
                                 .ref_first = b->ref_count,
                                 .cost = WATCH_RESPONSE_COST};
    return r;
}

void deliver_plain(struct watch_actor *a, struct watch_stream *s, enum watch_response_kind kind, int64_t watch_id,
                   int64_t revision, const char *reason)
{
    struct watch_response *r = response_add(batch_of(a, s->base.client), s, kind, watch_id, revision);
    r->cancel_reason = reason;
    if (kind == WATCH_RESPONSE_TAKEN) {
        r->cost = 0;
    }
    watch_table_charge(&a->table, &s->base, r->cost);
    send_if_full(a, s->base.client);
}

void deliver_compacted(struct watch_actor *a, struct watcher *w)
{
    struct watch_stream *s = stream_of(w);
    struct watch_response *r = response_add(batch_of(a, s->base.client), s, WATCH_RESPONSE_CANCELED, w->base.id, 0);
    int64_t oldest_revision = MAX(a->compact_revision, a->events_from);
    r->compact_revision = MAX(oldest_revision, 1); /* 0 would not mean compacted (watch_table_is_abandoned) */
    watch_table_charge(&a->table, &s->base, r->cost);
    watcher_destroy(a, w);
    send_if_full(a, s->base.client);
}

void deliver_cancel(struct watch_actor *a, struct watcher *w, const char *reason)
{
    deliver_plain(a, stream_of(w), WATCH_RESPONSE_CANCELED, w->base.id, a->ring.revision, reason);
    watcher_destroy(a, w);
}

/* ---- which watcher gets which event ------------------------------------------------------------------- */

static bool wants(const struct watcher *w, const struct event *e)
{
    return w->next_revision <= change_revision(e->change) &&
           !(e->deleted ? w->base.options.no_delete : w->base.options.no_put);
}

static bool is_wanted_at(const struct watch_place *place, const struct event *e)
{
    struct watch_entry *entry = NULL;
    LIST_FOREACH (entry, &place->entries, of_place) {
        if (wants(watcher_of(entry), e)) {
            return true;
        }
    }
    return false;
}

static struct gathered *gathered_of(struct gather *g, struct watch_place *place)
{
    if (place->gathered == 0) {
        ARRAY_RESERVE(g->ranges, g->range_capacity, g->range_count + 1);
        g->ranges[g->range_count++] = (struct gathered){.place = place};
        place->gathered = (uint32_t)g->range_count;
    }
    return &g->ranges[place->gathered - 1];
}

/* Applies the limits to another event of the range. The first range of a revision is never put off. */
static bool admit(const struct watch_actor *a, struct gather *g, struct gathered *range, const struct event *e)
{
    struct gathered_kind *kind = e->deleted ? &range->deletions : &range->puts;
    if (range->put_off_at != 0 || kind->too_large_at != 0) {
        return false;
    }
    bool is_new = range->revision != g->revision;
    if (is_new) {
        range->revision = g->revision;
        range->puts.bytes = range->deletions.bytes = 0;
    }
    if (g->first_place == NULL) {
        g->first_place = range->place;
    }
    bool is_full = g->revision_refs >= WATCH_GATHER_REFS || (is_new && g->revision_bytes > a->response_bytes_max / 2);
    if (is_full && range->place != g->first_place) {
        range->put_off_at = g->revision;
        return false;
    }
    kind->bytes += event_cost(e);
    if (kind->bytes > a->response_bytes_max) {
        kind->too_large_at = g->revision;
        return false;
    }
    return true;
}

static void gather_add(struct gather *g, struct gathered *range, uint32_t index)
{
    ARRAY_RESERVE(g->refs, g->ref_capacity, g->ref_count + 1);
    g->refs[g->ref_count++] = (struct gather_ref){.event = index};
    g->revision_refs++;
    uint32_t place = (uint32_t)g->ref_count;
    if (range->first == 0) {
        range->first = place;
    } else {
        g->refs[range->last - 1].next = place;
    }
    range->last = place;
}

bool gather_event(const struct watch_actor *a, struct gather *g, const struct watch_index *x, const struct event *e,
                  struct view key, uint32_t index)
{
    bool taken = false;
    if (g->revision != change_revision(e->change)) {
        g->revision = change_revision(e->change);
        g->revision_bytes = g->revision_refs = 0;
        g->first_place = NULL;
    }
    watch_index_match(x, key, &g->matches);
    for (size_t i = 0; i < g->matches.count; i++) {
        struct gathered *range = is_wanted_at(g->matches.items[i], e) ? gathered_of(g, g->matches.items[i]) : NULL;
        if (range != NULL && admit(a, g, range, e)) {
            gather_add(g, range, index);
            taken = true;
        }
    }
    g->revision_bytes += taken ? event_cost(e) : 0;
    return taken;
}

void gather_leave(struct gather *g, const struct watcher *w)
{
    const struct watch_place *place = w->entry.place;
    bool is_last = LIST_FIRST(&place->entries) == &w->entry && LIST_NEXT(&w->entry, of_place) == NULL;
    if (place->gathered != 0 && is_last) {
        g->ranges[place->gathered - 1].place = NULL;
    }
}

void gather_abandon(struct gather *g)
{
    for (size_t i = 0; i < g->range_count; i++) {
        if (g->ranges[i].place != NULL) {
            g->ranges[i].place->gathered = 0;
        }
    }
    g->ref_count = g->range_count = 0;
    g->revision = 0;
}

void gather_release(struct gather *g)
{
    mem_free(g->refs);
    mem_free(g->ranges);
    mem_free(g->matches.items);
    *g = (struct gather){0};
}

/* ---- prev_kv ---------------------------------------------------------------------------------------- */

/* Read a change from the ring or from kv.db. ERR_NOT_FOUND: it is compacted. ERR_BUSY_FILE: kv.db is locked. The views
 * are valid until the next read. */
static enum err row_of(struct watch_actor *a, uint64_t change, struct kv_history *out)
{
    struct ring_place place;
    if (watch_ring_find(&a->ring, change, &place)) {
        const struct event_block *b = watch_ring_block(&a->ring, place.block);
        const struct event *e = &b->items[place.index];
        struct view key = event_key(b, place.index);
        *out = (struct kv_history){.change = change,
                                   .key = key,
                                   .value = view_of(key.data + key.size, e->value_size),
                                   .create_revision = e->create_revision,
                                   .version = e->version,
                                   .lease = e->lease,
                                   .deleted = e->deleted,
                                   .previous_change = e->previous_change};
        return OK;
    }
    if (a->busy) {
        return ERR_BUSY_FILE;
    }
    enum err error = kv_reader_history(a->reader, change, out);
    if (error == ERR_NOT_FOUND) {
        enum err table_error = moved_check_table(a);
        if (table_error != OK) {
            error = table_error;
        }
    }
    a->busy = error == ERR_BUSY_FILE;
    return error;
}

static bool wants_previous(struct watch_actor *a, const struct watch_index *x, struct view key)
{
    struct watch_matches *matches = &a->gather.matches;
    watch_index_match(x, key, matches);
    for (size_t i = 0; i < matches->count; i++) {
        struct watch_entry *e = NULL;
        LIST_FOREACH (e, &matches->items[i]->entries, of_place) {
            if (watcher_of(e)->base.options.prev_kv) {
                return true;
            }
        }
    }
    return false;
}

void previous_prefetch(struct watch_actor *a, const struct watch_index *x, struct view key, uint64_t previous_change)
{
    struct ring_place place;
    if (previous_change != 0 && !a->busy && kv_reader_is_cold(a->reader) &&
        !watch_ring_find(&a->ring, previous_change, &place) && wants_previous(a, x, key)) {
        kv_reader_prefetch(a->reader, previous_change);
    }
}

/* Find the value that the key had before the event's revision. There is none if the key did not exist then, or if that
 * revision is compacted. As in etcd, there is also none for a put that creates the key, even if the same revision has
 * deleted it before. ERR_BUSY_FILE: kv.db is locked; *out is unchanged. */
static enum err previous_find(struct watch_actor *a, struct watch_batch *b, size_t index, uint32_t *out)
{
    const struct event *e = &b->events.items[index];
    int64_t revision = change_revision(e->change);
    uint64_t change = e->previous_change;
    struct kv_history row = {0};
    if (revision - 1 < watch_first_revision(a) || (!e->deleted && e->create_revision == revision)) {
        change = 0;
    }
    while (change != 0) { /* skips changes of the same revision, which are few */
        enum err error = row_of(a, change, &row);
        if (error == ERR_BUSY_FILE) {
            return error;
        }
        if (error == ERR_NOT_FOUND) {
            change = 0;
            break;
        }
        if (error != OK) {
            watch_fail(a, error, "read_previous");
        }
        if (change_revision(change) < revision) {
            break;
        }
        change = row.previous_change;
    }
    if (change == 0 || row.deleted || !view_equal(row.key, event_key(&b->events, index))) {
        *out = WATCH_PREVIOUS_NONE;
        return OK;
    }
    event_block_add(&b->previous, &row);
    *out = (uint32_t)(b->previous.count - 1);
    return OK;
}

/* ---- responses -------------------------------------------------------------------------------------- */

/* The index of an event's copy in the batch. The first call for an event makes the copy. */
static uint32_t output_event(struct watch_output *o, const struct event_block *block, uint32_t index)
{
    struct watch_batch *b = o->batch;
    if (index >= o->map_capacity) {
        size_t before = o->map_capacity;
        ARRAY_RESERVE(o->map, o->map_capacity, (size_t)index + 1);
        memset(o->map + before, 0, (o->map_capacity - before) * sizeof(o->map[0]));
    }
    struct output_event *known = &o->map[index];
    if (known->stamp != o->stamp) {
        known->stamp = o->stamp;
        known->index = (uint32_t)b->events.count;
        event_block_copy(&b->events, block, index);
        ARRAY_RESERVE(b->previous_of, b->previous_of_capacity, b->events.count);
        b->previous_of[known->index] = PREVIOUS_UNKNOWN;
    }
    return known->index;
}

/* Add the size of the event's previous value to *bytes. ERR_BUSY_FILE: kv.db is locked; *bytes is unchanged. */
static enum err previous_cost(struct watch_actor *a, struct watch_batch *b, uint32_t index, uint64_t *bytes)
{
    if (b->previous_of[index] == PREVIOUS_UNKNOWN) {
        enum err error = previous_find(a, b, index, &b->previous_of[index]);
        if (error != OK) {
            return error;
        }
    }
    uint32_t previous = b->previous_of[index];
    *bytes += previous == WATCH_PREVIOUS_NONE ? 0 : event_cost(&b->previous.items[previous]);
    return OK;
}

/* Walks through the noted events that one watcher wants. */
struct feed {
    const struct gather_ref *refs;
    const struct event_block *block;
    uint32_t at;          /* the next one: place in refs + 1; 0: none */
    int64_t end_revision; /* the events from here on are incomplete */
};

static const struct event *feed_event(const struct feed *f)
{
    return &f->block->items[f->refs[f->at - 1].event];
}

static int64_t feed_revision(const struct feed *f)
{
    return change_revision(feed_event(f)->change);
}

/* Goes to the first event from `at` on that the watcher wants. */
static void feed_seek(struct feed *f, const struct watcher *w, uint32_t at)
{
    f->at = at;
    while (f->at != 0 && feed_revision(f) < f->end_revision && !wants(w, feed_event(f))) {
        f->at = f->refs[f->at - 1].next;
    }
    if (f->at != 0 && feed_revision(f) >= f->end_revision) {
        f->at = 0;
    }
}

/* Add the watcher's events of one revision to the batch: all of them or, on an error, none. The feed moves to the next
 * revision. *bytes: size of the response so far. ERR_TOO_LARGE: the response would be too large.
 * ERR_BUSY_FILE: kv.db is locked. */
static enum err add_revision(struct watch_actor *a, const struct watcher *w, struct feed *f, uint64_t *bytes)
{
    struct watch_output *o = &a->outputs[w->base.stream->client];
    struct watch_batch *b = o->batch;
    size_t count_before = b->ref_count;
    int64_t revision = feed_revision(f);
    uint64_t sum = *bytes;
    struct feed next = *f;
    while (next.at != 0 && feed_revision(&next) == revision) {
        const struct gather_ref *ref = &f->refs[next.at - 1];
        uint32_t index = output_event(o, f->block, ref->event);
        enum err error = OK;
        sum += event_cost(feed_event(&next));
        if (w->base.options.prev_kv) {
            error = previous_cost(a, b, index, &sum);
        }
        if (error == OK && sum > a->response_bytes_max) {
            error = ERR_TOO_LARGE;
        }
        if (error != OK) {
            b->ref_count = count_before;
            return error;
        }
        ARRAY_RESERVE(b->refs, b->ref_capacity, b->ref_count + 1);
        b->refs[b->ref_count++] = index;
        feed_seek(&next, w, ref->next);
    }
    *f = next;
    *bytes = sum;
    return OK;
}

/* Make one response of the watcher's next events: whole revisions, up to about the size of a slice. An error of
 * add_revision is returned only if it concerns the first revision. */
static enum err respond(struct watch_actor *a, struct watcher *w, struct feed *f, int64_t revision)
{
    struct watch_stream *s = stream_of(w);
    struct watch_batch *b = batch_of(a, s->base.client);
    size_t first = b->ref_count;
    uint64_t bytes = 0;
    enum err error = OK;
    while (error == OK && f->at != 0 && bytes < a->slice_bytes) {
        error = add_revision(a, w, f, &bytes);
    }
    size_t count = b->ref_count - first;
    if (count == 0) {
        return error;
    }
    struct watch_response *r = response_add(b, s, WATCH_RESPONSE_EVENTS, w->base.id, revision);
    r->ref_first = first;
    r->ref_count = count;
    r->prev_kv = w->base.options.prev_kv;
    r->fragment = w->base.options.fragment;
    r->cost += bytes;
    a->events_sent += count;
    watch_table_charge(&a->table, &s->base, r->cost);
    w->quiet = false;
    return OK;
}

/* The watcher does not get its events from this revision on now. Remove it from its place; the caller gives it another
 * one. */
static void put_off(struct watch_actor *a, struct watcher *w, int64_t revision)
{
    w->next_revision = MAX(revision, w->next_revision);
    watcher_displace(a, w);
}

/* Send one watcher its events. False: it has left its place, or was destroyed. */
static bool deliver_feed(struct watch_actor *a, struct watcher *w, struct feed *f, int64_t revision)
{
    struct watch_stream *s = stream_of(w);
    while (f->at != 0) {
        if (!watch_table_has_credit(&a->table, &s->base)) {
            put_off(a, w, feed_revision(f));
            watcher_park(a, w);
            return false;
        }
        const struct watch_batch *b = batch_of(a, s->base.client);
        size_t bytes_before = batch_bytes(b);
        enum err error = respond(a, w, f, revision);
        if (error == ERR_BUSY_FILE) {
            put_off(a, w, feed_revision(f));
            watcher_place_behind(a, w, NULL); /* it cannot stay in its scan, which continues */
            return false;
        }
        if (error != OK) {
            deliver_cancel(a, w, WATCH_REASON_TOO_LARGE);
            return false;
        }
        /* A full batch stays open while watchers share its events. Otherwise each would get a copy of a large value. */
        if ((bytes_before >= WATCH_BATCH_BYTES && batch_bytes(b) > bytes_before) ||
            b->response_count >= WATCH_BATCH_COUNT) {
            output_send(a, s->base.client);
        }
    }
    return true;
}

/* The earlier of two revisions, where 0 is none. */
static int64_t earlier_of(int64_t a, int64_t b)
{
    return a == 0 || b == 0 ? MAX(a, b) : MIN(a, b);
}

/* Send one watcher the events of its range, as far as they are complete. The watcher may be destroyed. */
static void deliver_gathered(struct watch_actor *a, struct watcher *w, struct feed f, const struct gathered *range,
                             int64_t revision)
{
    int64_t too_large_at = earlier_of(w->base.options.no_put ? 0 : range->puts.too_large_at,
                                      w->base.options.no_delete ? 0 : range->deletions.too_large_at);
    int64_t incomplete_at = earlier_of(too_large_at, range->put_off_at);
    f.end_revision = incomplete_at != 0 ? incomplete_at : INT64_MAX;
    feed_seek(&f, w, range->first);
    if (!deliver_feed(a, w, &f, revision) || incomplete_at == 0) {
        return;
    }
    if (incomplete_at == too_large_at && w->next_revision <= too_large_at) {
        deliver_cancel(a, w, WATCH_REASON_TOO_LARGE);
        return;
    }
    put_off(a, w, incomplete_at);
    watcher_place_behind(a, w, NULL);
}

void deliver_begin(struct watch_actor *a)
{
    uint64_t stamp = ++a->stamp;
    for (size_t i = 0; i < a->client_count; i++) {
        a->outputs[i].stamp = stamp;
    }
}

void gather_deliver(struct watch_actor *a, struct gather *g, const struct event_block *block, int64_t revision)
{
    const struct feed feed = {.refs = g->refs, .block = block};
    for (size_t i = 0; i < g->range_count; i++) {
        struct gathered *range = &g->ranges[i];
        struct watch_place *place = range->place;
        if (place == NULL) {
            continue;
        }
        place->gathered = 0;
        range->place = NULL; /* it is freed with its last watcher */
        for (struct watch_entry *e = LIST_FIRST(&place->entries), *next = NULL; e != NULL; e = next) {
            next = LIST_NEXT(e, of_place);
            deliver_gathered(a, watcher_of(e), feed, range, revision);
        }
    }
    gather_abandon(g);
}

void deliver_live(struct watch_actor *a, const struct event_block *block)
{
    if (a->live.entry_count == 0) {
        return;
    }
    deliver_begin(a);
    size_t i = 0, prefetched = 0;
    while (i < block->count) {
        for (; prefetched < MIN(i + EXTENTS_IN_FLIGHT, block->count); prefetched++) {
            previous_prefetch(a, &a->live, event_key(block, prefetched), block->items[prefetched].previous_change);
        }
        int64_t revision = change_revision(block->items[i].change);
        for (; i < block->count && change_revision(block->items[i].change) == revision; i++) {
            (void)gather_event(a, &a->gather, &a->live, &block->items[i], event_key(block, i), (uint32_t)i);
        }
        gather_deliver(a, &a->gather, block, revision);
    }
}
