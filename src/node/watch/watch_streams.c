/* SPDX-License-Identifier: Apache-2.0 */
/* watch_streams.c: the places of watchers, and the streams that wait for credit. Read watch_state.h first. */
#include "watch_state.h"

/* ---- streams ---------------------------------------------------------------------------------------- */

struct watch_stream *stream_open(struct watch_actor *a, uint64_t number)
{
    struct watch_stream *s = watch_table_find_stream(&a->table, number);
    if (s == NULL && REQUEST_CLIENT_OF(number) < a->client_count) {
        s = watch_table_add_stream(&a->table, number, sizeof(*s));
        TAILQ_INIT(&s->parked);
    }
    return s;
}

static void resume_push(struct watch_actor *a, struct watch_stream *s)
{
    if (!s->resuming && !TAILQ_EMPTY(&s->parked)) {
        s->resuming = true;
        TAILQ_INSERT_TAIL(&a->resumable, s, of_resumable);
        a->resume_count++;
    }
}

static void resume_remove(struct watch_actor *a, struct watch_stream *s)
{
    if (s->resuming) {
        s->resuming = false;
        TAILQ_REMOVE(&a->resumable, s, of_resumable);
        a->resume_count--;
    }
}

void stream_destroy(struct watch_actor *a, struct watch_stream *s)
{
    while (!LIST_EMPTY(&s->base.watchers)) {
        watcher_destroy(a, (struct watcher *)LIST_FIRST(&s->base.watchers));
    }
    ASSERT(s->behind_count == 0);
    resume_remove(a, s);
    watch_table_remove_stream(&a->table, &s->base);
}

void stream_give_back(struct watch_actor *a, struct watch_stream *s, uint64_t cost)
{
    watch_table_give_back(&a->table, &s->base, cost);
    resume_push(a, s);
}

bool stream_is_synced(const struct watch_actor *a, struct watch_stream *s)
{
    if (s->behind_count > 0) {
        return false;
    }
    if (s->start_max > a->ring.revision) { /* perhaps of a watcher that was cancelled */
        s->start_max = 0;
        const struct watcher *w = NULL;
        WATCHERS_FOREACH (w, s) {
            s->start_max = MAX(w->start_revision, s->start_max);
        }
    }
    return s->start_max <= a->ring.revision;
}

/* A stream that is blocked only by the limit for all streams stays in the queue. The next acknowledgement of any stream
 * resumes it. */
struct watch_stream *stream_take_resumable(struct watch_actor *a)
{
    for (struct watch_stream *s = TAILQ_FIRST(&a->resumable), *next = NULL; s != NULL; s = next) {
        next = TAILQ_NEXT(s, of_resumable);
        if (watch_table_has_credit(&a->table, &s->base)) {
            resume_remove(a, s);
            return s;
        }
        if (s->base.in_flight >= a->table.stream_bytes_max) {
            resume_remove(a, s);
        }
    }
    return NULL;
}

void streams_free(struct watch_actor *a)
{
    struct hash_cursor cursor = {0};
    for (struct watch_stream *s; (s = hash_table_next(&a->table.streams, &cursor)) != NULL;) {
        stream_destroy(a, s);
    }
    watch_table_free(&a->table);
}

/* ---- watchers --------------------------------------------------------------------------------------- */

struct watcher *watcher_create(struct watch_actor *a, struct watch_stream *s, const struct watch_create *request)
{
    struct watcher *w = watch_table_add_watcher(&a->table, &s->base, request, sizeof(*w));
    w->start_revision = request->start_revision;
    s->start_max = MAX(s->start_max, w->start_revision);
    if (w->base.options.progress_notify) {
        LIST_INSERT_HEAD(&a->progress, w, of_progress);
    }
    return w;
}

void watcher_destroy(struct watch_actor *a, struct watcher *w)
{
    watcher_displace(a, w);
    if (w->base.options.progress_notify) {
        LIST_REMOVE(w, of_progress);
    }
    watch_table_remove_watcher(&a->table, &w->base);
}

bool watcher_is_synced(const struct watch_actor *a, const struct watcher *w)
{
    return w->place == WATCHER_LIVE && w->start_revision <= a->ring.revision;
}

void watcher_displace(struct watch_actor *a, struct watcher *w)
{
    switch (w->place) {
    case WATCHER_NOWHERE:
        return;
    case WATCHER_LIVE:
        watch_index_remove(&a->live, &w->entry);
        break;
    case WATCHER_SCAN:
        gather_leave(&a->slice.gather, w);
        watch_index_remove(&w->scan->index, &w->entry);
        w->scan = NULL;
        break;
    case WATCHER_WAITING:
        TAILQ_REMOVE(&a->waiting, w, of_queue);
        break;
    case WATCHER_PARKED:
        TAILQ_REMOVE(&stream_of(w)->parked, w, of_queue);
        break;
    }
    if (w->place != WATCHER_LIVE) {
        stream_of(w)->behind_count--;
    }
    w->place = WATCHER_NOWHERE;
}

void watcher_place_live(struct watch_actor *a, struct watcher *w)
{
    ASSERT(w->place == WATCHER_NOWHERE);
    w->place = WATCHER_LIVE;
    watch_index_add(&a->live, &w->entry, watcher_key(&w->base), watcher_end(&w->base));
}

void watcher_place_behind(struct watch_actor *a, struct watcher *w, struct watch_scan *scan)
{
    ASSERT(w->place == WATCHER_NOWHERE);
    stream_of(w)->behind_count++;
    w->scan = scan;
    if (scan != NULL) {
        w->place = WATCHER_SCAN;
        watch_index_add(&scan->index, &w->entry, watcher_key(&w->base), watcher_end(&w->base));
    } else {
        w->place = WATCHER_WAITING;
        TAILQ_INSERT_TAIL(&a->waiting, w, of_queue);
    }
}

void watcher_park(struct watch_actor *a, struct watcher *w)
{
    ASSERT(w->place == WATCHER_NOWHERE);
    w->place = WATCHER_PARKED;
    stream_of(w)->behind_count++;
    TAILQ_INSERT_TAIL(&stream_of(w)->parked, w, of_queue);
    if (w->base.stream->in_flight < a->table.stream_bytes_max) { /* only the limit for all streams blocks it */
        resume_push(a, stream_of(w));
    }
}
