/* SPDX-License-Identifier: Apache-2.0 */
/*
 * span_merge.c: joins the events of a watcher's parts by revision, then by part. An event is delivered when all parts
 * have everything up to its revision. Read span_watch.h first.
 */
#include "span_watch.h"

#define HELD_BYTES 2048 /* small responses are kept together up to this size */

static void held_free(struct held_events *h)
{
    event_block_free(&h->events.events);
    event_block_free(&h->events.previous);
    mem_free(h->events.previous_of);
    mem_free(h);
}

void part_drop_held(struct span_part *p)
{
    while (p->first != NULL) {
        struct held_events *h = p->first;
        p->first = h->next;
        held_free(h);
    }
    p->last = NULL;
}

/* Append a copy of an event, with its previous value. */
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

/* The place for the next response. */
static struct held_events *held_last(struct span_part *p)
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

void part_hold(struct span_part *p, const struct watch_batch *batch, const struct watch_response *r)
{
    struct held_events *h = held_last(p);
    h->cost += r->cost;
    for (size_t i = 0; i < r->ref_count; i++) {
        (void)event_copy(&h->events, batch, batch->refs[r->ref_first + i], r->prev_kv);
    }
}

int64_t watcher_held(const struct span_watcher *w)
{
    int64_t newest = 0;
    for (size_t i = 0; i < w->part_count; i++) {
        const struct held_events *h = w->parts[i]->last;
        int64_t revision = h != NULL ? change_revision(h->events.events.items[h->events.events.count - 1].change) : 0;
        newest = revision > newest ? revision : newest;
    }
    return newest;
}

int64_t watcher_through(const struct span_watcher *w)
{
    int64_t least = INT64_MAX;
    for (size_t i = 0; i < w->part_count; i++) {
        least = w->parts[i]->through < least ? w->parts[i]->through : least;
    }
    return least;
}

/* The part with the earliest held event at or below the revision; NULL: none. */
static struct span_part *next_part(struct span_watcher *w, int64_t through)
{
    struct span_part *next = NULL;
    int64_t least = INT64_MAX;
    for (size_t i = 0; i < w->part_count; i++) {
        struct span_part *p = w->parts[i];
        int64_t revision =
            p->first != NULL ? change_revision(p->first->events.events.items[p->first->at].change) : INT64_MAX;
        if (revision <= through && revision < least) {
            least = revision;
            next = p;
        }
    }
    return next;
}

/* Move the part's next event to the batch. Returns the cost that is complete with it. */
static uint64_t move_event(struct span_stream *s, struct span_part *p, struct watch_batch *b, bool prev_kv)
{
    struct held_events *h = p->first;
    uint32_t place = event_copy(b, &h->events, (uint32_t)h->at, prev_kv);
    ARRAY_RESERVE(b->refs, b->ref_capacity, b->ref_count + 1);
    b->refs[b->ref_count++] = place;
    h->at++;
    if (h->at < h->events.events.count) {
        return 0;
    }
    uint64_t cost = h->cost;
    p->first = h->next;
    p->last = p->first == NULL ? NULL : p->last;
    held_free(h);
    if (cost > 0) {
        stream_owes(s, p->number, p->group, cost);
    }
    return cost;
}

void watcher_deliver(struct span_actor *a, struct span_watcher *w)
{
    int64_t through = watcher_through(w);
    struct span_part *p = next_part(w, through);
    while (p != NULL) {
        struct watch_batch *b = span_output(a, w->stream->client);
        size_t first = b->ref_count;
        size_t bytes_before = b->events.bytes.size;
        uint64_t cost = 0;
        int64_t revision = 0;
        for (; p != NULL; p = next_part(w, through)) {
            int64_t next = change_revision(p->first->events.events.items[p->first->at].change);
            if (next != revision && b->events.bytes.size - bytes_before >= SPAN_RESPONSE_BYTES) {
                break; /* a response holds whole revisions */
            }
            revision = next;
            cost += move_event(w->stream, p, b, w->request->prev_kv);
        }
        struct watch_response *r = span_respond(a, w->stream, WATCH_RESPONSE_EVENTS, w->id, revision);
        r->ref_first = first;
        r->ref_count = b->ref_count - first;
        r->prev_kv = w->request->prev_kv;
        r->fragment = w->request->fragment;
        r->cost = cost;
        w->quiet = false;
    }
}
