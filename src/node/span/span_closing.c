/* SPDX-License-Identifier: Apache-2.0 */
/*
 * span_closing.c: asks groups for closed revisions while watchers wait for them, and tells clients the progress of their
 * watches. Read span_watch.h first.
 *
 * Each question has a turn. A watcher that waits remembers the present turn, and needs an answer to a later question. So
 * one question serves all watchers, and an answer that is too old for a watcher is never used for it.
 */
#include "span_watch.h"

#define CLOSING_RETRY_US   UINT64_C(5000)    /* until a group or its watch actor is asked again */
#define CLOSING_TIMEOUT_US UINT64_C(1000000) /* for the answer of a group */

static void retry_at(struct span_actor *a, uint64_t at_us)
{
    if (a->retry.place == DEADLINE_NONE || a->retry.at_us > at_us) {
        deadlines_set(&a->deadlines, &a->retry, at_us);
    }
}

void span_retry_soon(struct span_actor *a)
{
    retry_at(a, a->now_us + CLOSING_RETRY_US);
}

void watcher_set_waiting(struct span_actor *a, struct span_watcher *w, bool waits)
{
    if (waits == w->waits) {
        return;
    }
    w->waits = waits;
    if (waits) {
        w->waits_previous = NULL;
        w->waits_next = a->waiting;
        if (w->waits_next != NULL) {
            w->waits_next->waits_previous = w;
        }
        a->waiting = w;
        return;
    }
    if (w->waits_previous != NULL) {
        w->waits_previous->waits_next = w->waits_next;
    } else {
        a->waiting = w->waits_next;
    }
    if (w->waits_next != NULL) {
        w->waits_next->waits_previous = w->waits_previous;
    }
}

/* ---- asking groups ------------------------------------------------------------------------------------ */

static void take_revision(struct span_actor *a, struct span_asker *asker, uint64_t step, struct client_reply *reply);

static struct span_closer *closer_of(struct span_actor *a, uint32_t group)
{
    size_t i = span_place(a, group);
    struct span_closer *c = &a->closers[i];
    c->asker.reply = take_revision;
    return c;
}

static void closer_ask(struct span_actor *a, struct span_closer *c)
{
    const struct group_actors *group = span_group(a, c->group);
    const struct query q = {.kind = QUERY_REVISION};
    if (!c->wanted || c->step != 0) {
        return;
    }
    if (group == NULL) {
        c->wanted = false; /* the watchers ask again when the groups change */
        return;
    }
    c->turn = ++a->turn;
    c->until_us = a->now_us + CLOSING_TIMEOUT_US;
    c->step = span_ask(a, &c->asker, group, true, &q, NULL, c->until_us);
    retry_at(a, c->until_us + 1);
}

static void closer_want(struct span_actor *a, uint32_t group, uint64_t since)
{
    struct span_closer *c = closer_of(a, group);
    if (c->step != 0 && c->turn > since) {
        return; /* the answer under way will do */
    }
    c->since = since > c->since ? since : c->since;
    c->wanted = true;
    closer_ask(a, c);
}

/* ---- parts --------------------------------------------------------------------------------------------- */

void part_check_closing(struct span_part *p, int64_t revision)
{
    const struct closing *c = &p->closing;
    if (c->turn == 0 || revision < c->own) {
        return;
    }
    p->through = c->revision > p->through ? c->revision : p->through;
    p->closed = c->revision;
    p->closed_turn = c->turn;
    p->closing = (struct closing){0};
    p->retry = false;
}

/* The group was closed at this revision. */
static void part_close(struct span_actor *a, struct span_part *p, const struct closing *closing)
{
    if (p->number == 0 || closing->turn <= p->begun_turn || !part_is_settled(a, p)) {
        return; /* it says nothing about these keys (trap 13 of partitions) */
    }
    p->closing = *closing;
    part_check_closing(p, p->through);
    if (p->closing.turn != 0 && !p->asked) {
        part_ask_progress(p);
    }
}

/* ---- watchers ------------------------------------------------------------------------------------------ */

/* All parts have answers to questions after this turn. *revision: the least of them. */
static bool watcher_is_closed(const struct span_watcher *w, uint64_t since, int64_t *revision)
{
    for (size_t i = 0; i < w->part_count; i++) {
        if (w->parts[i]->closed_turn <= since) {
            return false;
        }
        *revision = w->parts[i]->closed < *revision ? w->parts[i]->closed : *revision;
    }
    return true;
}

static void tell_progress(struct span_actor *a, struct span_stream *s, int64_t watch_id, int64_t revision)
{
    if (stream_may_tell(a, s)) {
        struct watch_response *r = span_respond(a, s, WATCH_RESPONSE_PROGRESS, watch_id, revision);
        r->cost = sizeof(*r);
        stream_owes(s, 0, GROUP_DEFAULT, r->cost);
    }
}

void watcher_advance(struct span_actor *a, struct span_watcher *w)
{
    if (!w->begun) {
        closer_want(a, w->parts[0]->group, w->since);
        return;
    }
    const struct span_stream *s = w->stream;
    int64_t revision = INT64_MAX;
    watcher_deliver(a, w);
    int64_t held = watcher_held(w);
    held = w->needed > held ? w->needed : held;
    if (w->progress && watcher_is_closed(w, w->progress_since, &revision)) {
        w->progress = false;
        if (w->from <= revision + 1) {
            tell_progress(a, w->stream, w->id, revision);
        }
    }
    bool waits = false;
    for (size_t i = 0; i < w->part_count; i++) {
        const struct span_part *p = w->parts[i];
        bool closes = (w->progress && p->closed_turn <= w->progress_since) ||
                      (s->progress && p->closed_turn <= s->progress_since);
        uint64_t since = p->through < held ? w->since : 0;
        since = w->progress && w->progress_since > since ? w->progress_since : since;
        since = s->progress && s->progress_since > since ? s->progress_since : since;
        since = p->begun_turn > since ? p->begun_turn : since;
        if (p->number == 0 || !part_is_settled(a, p)) {
            waits = true; /* for the next map, or until its group cancels it */
        } else if (p->through < held || closes) {
            waits = true;
            if (p->closing.turn <= since) { /* otherwise only its watch actor is behind */
                closer_want(a, p->group, since);
            }
        }
    }
    watcher_set_waiting(a, w, waits);
}

/* Tell the progress of all watchers of the stream, once it is known. */
void stream_advance(struct span_actor *a, struct span_stream *s)
{
    int64_t revision = INT64_MAX;
    if (!s->progress) {
        return;
    }
    for (const struct span_watcher *w = s->watchers; w != NULL; w = w->next) {
        if (w->begun && !watcher_is_closed(w, s->progress_since, &revision)) {
            return;
        }
    }
    bool begun = revision != INT64_MAX;
    for (const struct span_watcher *w = s->watchers; w != NULL; w = w->next) {
        begun = begun && (!w->begun || w->from <= revision + 1);
    }
    s->progress = false;
    if (begun) {
        tell_progress(a, s, -1, revision);
    }
    if (s->progress_again) {
        s->progress_again = false;
        stream_want_progress(a, s);
    }
}

void stream_want_progress(struct span_actor *a, struct span_stream *s)
{
    if (s->progress) {
        s->progress_again = true;
        return;
    }
    s->progress = s->watchers != NULL;
    s->progress_since = a->turn;
    for (struct span_watcher *w = s->watchers; w != NULL; w = w->next) {
        watcher_advance(a, w);
    }
}

/* ---- answers of groups --------------------------------------------------------------------------------- */

static bool reaches_all_groups(const struct span_actor *a, const struct span_watcher *w)
{
    for (size_t i = 0; i < w->part_count; i++) {
        if (span_group(a, w->parts[i]->group) == NULL) {
            return false;
        }
    }
    return true;
}

/* Use the answer for all watchers that wait. None is destroyed meanwhile: requests that could do that wait for the end of
 * the round. */
static void use_closing(struct span_actor *a, uint32_t group, const struct closing *closing)
{
    struct span_watcher *next = NULL;
    for (struct span_watcher *w = a->waiting; w != NULL; w = next) {
        next = w->waits_next;
        if (!w->begun) {
            int64_t from = w->request->start_revision != 0 ? w->request->start_revision : closing->revision + 1;
            if (w->parts[0]->group != group || closing->turn <= w->since || !reaches_all_groups(a, w)) {
                continue;
            }
            watcher_begin(a, w, from);
        } else {
            for (size_t i = 0; i < w->part_count; i++) {
                if (w->parts[i]->group == group) {
                    part_close(a, w->parts[i], closing);
                }
            }
        }
        watcher_advance(a, w);
        stream_set_ready(a, w->stream);
    }
}

static void take_revision(struct span_actor *a, struct span_asker *asker, uint64_t step, struct client_reply *reply)
{
    struct span_closer *c = (struct span_closer *)(void *)asker;
    UNUSED(step);
    c->step = 0;
    if (reply->error != OK || reply->result->error != OK || reply->result->map_version > a->groups->map.version) {
        c->wanted = true;
        span_retry_soon(a);
        MSG_FREE(reply);
        return;
    }
    const struct closing closing = {.revision = reply->result->revision, .own = reply->result->count, .turn = c->turn};
    MSG_FREE(reply);
    a->known = closing.revision > a->known ? closing.revision : a->known;
    c->wanted = c->wanted && c->turn <= c->since;
    use_closing(a, c->group, &closing);
    closer_ask(a, c);
}

void span_watch_retry(struct span_actor *a)
{
    struct span_watcher *next = NULL;
    for (struct span_watcher *w = a->waiting; w != NULL; w = next) {
        next = w->waits_next;
        watcher_place(a, w);
        watcher_advance(a, w);
    }
    for (size_t i = 0; i < a->closer_count; i++) {
        struct span_closer *c = &a->closers[i];
        if (c->step != 0 && c->until_us < a->now_us) {
            span_forget(a, c->step);
            c->step = 0;
            c->wanted = true;
        }
        c->wanted = c->wanted && a->waiting != NULL;
        closer_ask(a, c);
        if (c->step != 0) {
            retry_at(a, c->until_us + 1);
        }
    }
    for (struct span_watcher *w = a->waiting; w != NULL; w = w->waits_next) {
        for (size_t i = 0; i < w->part_count; i++) {
            struct span_part *p = w->parts[i];
            if (p->retry) {
                p->retry = false;
                part_ask_progress(p);
            }
        }
    }
}

void span_progress_later(struct span_actor *a)
{
    deadlines_set(&a->deadlines, &a->progress, a->now_us + (uint64_t)a->config.watch.progress_interval_ms * 1000);
}

/* As in etcd, tell the progress of watchers that have had no event for a while and asked for that. */
void span_watch_tick(struct span_actor *a)
{
    for (size_t i = 0; i < a->streams.capacity; i++) {
        struct span_stream *s = a->streams.slots[i].id != 0 ? a->streams.slots[i].call : NULL;
        for (struct span_watcher *w = s != NULL ? s->watchers : NULL; w != NULL; w = w->next) {
            if (w->begun && w->request->progress_notify && w->quiet && !w->progress) {
                w->progress = true;
                w->progress_since = a->turn;
                watcher_advance(a, w);
            }
            w->quiet = true;
        }
    }
    if (a->notified_count > 0) {
        span_progress_later(a);
    }
}
