/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_progress.c: tells clients the progress of their watches. Read multi_watch.h first.
 *
 * A client resumes after the revision of a notification. So that revision must not be above an event that a watcher
 * lacks, and not below one that it has received. A notification for a whole stream needs one revision that fits all of
 * its watchers:
 *
 *  1. Watcher A has received an event of revision 20. The watermark of the group of watcher B is only 18.
 *  2. The stream gets the *limit* 20, so later events wait. Otherwise A would always be ahead.
 *  3. B reaches 20. The client gets the notification, and the events continue.
 *
 * If the group of B stops answering at step 3, the limit ends after LIMIT_US_MAX, and the search begins again.
 */
#include "multi_watch.h"

#define LIMIT_US_MAX UINT64_C(1000000)

static void tell(struct multi_actor *a, struct multi_stream *s, int64_t watch_id, int64_t revision)
{
    struct watch_response *r = multi_respond(a, s, WATCH_RESPONSE_PROGRESS, watch_id, revision);
    r->cost = WATCH_RESPONSE_COST;
    stream_owes(a, s, 0, r->cost);
}

/* Whether the watcher has all events that the cluster had before the query with this serial. */
static bool is_fresh(const struct multi_watcher *w, uint64_t serial)
{
    return w->feed != NULL && w->feed->watermark_serial >= serial && watcher_through(w) >= w->feed->watermark;
}

/* Returns the revision for a notification, which is never in the future. A watcher may begin at a revision that does
 * not exist yet. As in etcd, it gets no notification until then. */
static int64_t progress_of(const struct multi_actor *a, const struct multi_watcher *w)
{
    return MIN(watcher_through(w), a->known);
}

void watcher_tell_progress(struct multi_actor *a, struct multi_watcher *w)
{
    if (w->progress_serial == 0 || stream_of(w)->limit != 0 || !is_fresh(w, w->progress_serial)) {
        return;
    }
    w->progress_serial = 0;
    if (progress_of(a, w) >= w->told && watch_table_has_credit(&a->table, w->base.stream)) {
        w->told = progress_of(a, w);
        tell(a, stream_of(w), w->base.id, w->told);
    }
}

/* ---- streams ------------------------------------------------------------------------------------------ */

static void set_limit(struct multi_actor *a, struct multi_stream *s, int64_t revision)
{
    struct multi_watcher *w = NULL;
    s->limit = revision;
    WATCHERS_FOREACH (w, s) {
        if (w->feed != NULL && watcher_through(w) < revision) {
            feed_need(a, w->feed, revision);
        }
    }
    stream_set_ready(a, s); /* for its hungry watchers */
    if (revision != 0 && !deadline_is_set(&a->limits_end)) {
        deadlines_set(&a->deadlines, &a->limits_end, a->now_us + LIMIT_US_MAX);
    }
}

void stream_want_progress(struct multi_actor *a, struct multi_stream *s)
{
    struct multi_watcher *w = NULL;
    s->progress_again = s->progress_serial != 0;
    if (s->progress_again || LIST_EMPTY(&s->base.watchers)) {
        return;
    }
    s->progress_serial = a->serial + 1;
    WATCHERS_FOREACH (w, s) {
        if (w->feed != NULL) {
            feed_want_serial(a, w->feed, s->progress_serial);
        }
    }
}

/* Ends the search for the revision of the stream's notification, and lifts its limit. It begins another search if one
 * was requested meanwhile. */
static void conclude(struct multi_actor *a, struct multi_stream *s)
{
    s->progress_serial = 0;
    if (s->limit != 0) {
        set_limit(a, s, 0);
    }
    if (s->progress_again) {
        stream_want_progress(a, s);
    }
}

void stream_tell_progress(struct multi_actor *a, struct multi_stream *s)
{
    struct multi_watcher *w = NULL;
    int64_t least = a->known;
    int64_t told = 0;
    if (s->progress_serial == 0) {
        return;
    }
    WATCHERS_FOREACH (w, s) {
        if (s->limit == 0 && !is_fresh(w, s->progress_serial)) {
            return;
        }
        least = MIN(progress_of(a, w), least);
        told = MAX(w->told, told);
    }
    if (least < told && told <= a->known) {
        if (told > s->limit) {
            set_limit(a, s, told);
        }
        return;
    }
    if (told <= a->known && !LIST_EMPTY(&s->base.watchers) && watch_table_has_credit(&a->table, &s->base)) {
        WATCHERS_FOREACH (w, s) {
            w->told = least;
        }
        tell(a, s, -1, least);
    }
    conclude(a, s);
}

void multi_watch_end_limits(void *self, struct deadline *d)
{
    struct multi_actor *a = self;
    UNUSED(d);
    struct hash_cursor cursor = {0};
    for (struct multi_stream *s; (s = hash_table_next(&a->table.streams, &cursor)) != NULL;) {
        if (s->limit != 0) {
            s->progress_again = true;
            conclude(a, s);
        }
    }
}

/* ---- notifications ------------------------------------------------------------------------------------ */

void multi_progress_later(struct multi_actor *a)
{
    deadlines_set(&a->deadlines, &a->progress, a->now_us + (uint64_t)a->config.watch.progress_interval_ms * 1000);
}

/* As in etcd, tell the progress of watchers that have had no event for a while and asked for that. */
void multi_watch_tick(void *self, struct deadline *d)
{
    struct multi_actor *a = self;
    UNUSED(d);
    struct multi_feed *f = NULL;
    struct multi_watcher *w = NULL;
    LIST_FOREACH (f, &a->feeds, of_all) {
        LIST_FOREACH (w, &f->watchers, of_feed) {
            if (w->base.options.progress_notify && w->quiet) {
                if (w->progress_serial == 0) {
                    w->progress_serial = a->serial + 1;
                }
                feed_want_serial(a, f, w->progress_serial);
            }
            w->quiet = true;
        }
    }
    if (a->notified_count > 0) {
        multi_progress_later(a);
    }
}
