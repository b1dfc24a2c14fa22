/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_moved.c: watchers leave this actor without losing an event.
 *
 *  - When a cluster gets partitions, the streams of clients go to the multi actor. Client actors keep sending their
 *    requests here, and this actor passes them on. So the requests stay in order.
 *  - When keys go to another group, their watchers are cancelled. The multi actor begins them again there.
 */
#include "watch_state.h"

_Static_assert(WATCH_STREAM_OF_MULTI << 1 == REQUEST_ID(1, 0), "the bit is below the index of the client");

/* The first revision that the watcher lacks. */
static int64_t lacking(const struct watch_actor *a, const struct watcher *w)
{
    if (w->place == WATCHER_LIVE) {
        return MAX(a->ring.revision + 1, w->next_revision);
    }
    int64_t reached = w->place == WATCHER_SCAN ? w->scan->next : 0;
    return MAX(reached, w->next_revision);
}

static void hand_over_stream(struct watch_actor *a, struct watch_stream *s)
{
    struct watch_hand_over *stream = MSG_NEW(struct watch_hand_over, WATCH_HAND_OVER, NULL);
    stream->stream = s->base.number;
    stream->next_id = s->base.next_id;
    stream->in_flight = s->base.in_flight;
    ACTOR_SEND(a->links->multi, stream);
    const struct watcher *w = NULL;
    WATCHERS_FOREACH (w, s) {
        struct watch_create *m = MSG_NEW(struct watch_create, WATCH_CREATE, release_watch_create);
        m->stream = s->base.number;
        m->watch_id = w->base.id;
        m->key = bytes_copy(watcher_key(&w->base));
        m->range_end = bytes_copy(watcher_end(&w->base));
        m->start_revision = lacking(a, w);
        m->options = w->base.options;
        m->handed_over = true;
        ACTOR_SEND(a->links->multi, m);
    }
    stream_destroy(a, s);
}

static void hand_over(struct watch_actor *a)
{
    if (a->partitioned || a->links->multi == NULL) {
        return;
    }
    deliver_flush(a);
    struct hash_cursor cursor = {0};
    for (struct watch_stream *s; (s = hash_table_next(&a->table.streams, &cursor)) != NULL;) {
        hand_over_stream(a, s);
    }
    for (size_t i = 0; i < a->client_count; i++) {
        a->clients[i] = a->links->multi;
    }
    a->partitioned = true;
}

static uint64_t stream_in(const struct msg *m)
{
    if (m->kind == WATCH_ACK) {
        const struct watch_ack *ack = (const struct watch_ack *)m;
        return ack->count > 0 ? ack->items[0].stream : 0;
    }
    return m->kind == WATCH_CREATE ? ((const struct watch_create *)m)->stream
                                   : ((const struct watch_request *)m)->stream;
}

bool moved_pass_on(struct watch_actor *a, struct msg *m)
{
    if ((stream_in(m) & WATCH_STREAM_OF_MULTI) != 0) {
        hand_over(a);
        return false;
    }
    if (!a->partitioned || a->group != GROUP_DEFAULT) {
        return false;
    }
    actor_send_base(a->links->multi, &m);
    return true;
}

bool moved_cancel(struct watch_actor *a, struct watcher *w)
{
    bool served = !a->serves_none && partition_bounds_cover(bytes_view(&a->from), bytes_view(&a->to),
                                                            watcher_key(&w->base), watcher_end(&w->base));
    if (served || !a->partitioned) {
        return false;
    }
    deliver_plain(a, stream_of(w), WATCH_RESPONSE_CANCELED, w->base.id, lacking(a, w) - 1, WATCH_REASON_MOVED);
    watcher_destroy(a, w);
    return true;
}

void moved_take_keys(struct watch_actor *a, const struct watch_changes *m)
{
    bytes_free(&a->from);
    bytes_free(&a->to);
    a->from = bytes_copy(bytes_view(&m->from));
    a->to = bytes_copy(bytes_view(&m->to));
    a->serves_none = m->serves_none;
    a->map_version = m->map_version;
    hand_over(a);
    struct hash_cursor cursor = {0};
    for (struct watch_stream *s; (s = hash_table_next(&a->table.streams, &cursor)) != NULL;) {
        for (struct watcher_base *w = LIST_FIRST(&s->base.watchers), *next = NULL; w != NULL; w = next) {
            next = LIST_NEXT(w, of_stream);
            (void)moved_cancel(a, (struct watcher *)w);
        }
    }
}

enum err moved_check_table(struct watch_actor *a)
{
    uint64_t version = 0;
    enum err error = a->links->multi != NULL ? kv_reader_map_version(a->reader, &version) : OK;
    return error == OK && version > a->map_version ? ERR_BUSY_FILE : error;
}
