/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_watermark.c: asks groups for their watermarks while feeds wait for them. Read multi_watch.h first.
 *
 * Each query gets the next serial number. A feed that waits remembers the newest serial, and needs the answer to a
 * later query. So one query serves all feeds, and no feed uses an answer that is too old for it. An answer visits only
 * the parts that wait for its group. A feed continues when the last of its parts has an answer.
 */
#include "multi_watch.h"

#define WATERMARK_RETRY_US   UINT64_C(5000)    /* until a group or its watch actor is asked again */
#define WATERMARK_TIMEOUT_US UINT64_C(1000000) /* for the answer of a group */

static void retry_at(struct multi_actor *a, uint64_t at_us)
{
    if (!deadline_is_set(&a->retry) || a->retry.at_us > at_us) {
        deadlines_set(&a->deadlines, &a->retry, at_us);
    }
}

void multi_retry_soon(struct multi_actor *a)
{
    retry_at(a, a->now_us + WATERMARK_RETRY_US);
}

/* ---- asking groups ------------------------------------------------------------------------------------ */

static void take_revision(void *self, struct request *request, struct client_reply *reply);

static void query_send(struct multi_actor *a, struct watermark_query *c)
{
    static const struct request_ops ops = {.reply = take_revision};
    const struct query q = {.kind = QUERY_REVISION};
    if (!c->wanted || c->request.id != 0) {
        return;
    }
    const struct group_actors *group = routes_find(&a->routes, c->group);
    if (group == NULL) {
        c->wanted = false; /* the feeds ask again when the groups change */
        return;
    }
    c->request.ops = &ops;
    c->serial = ++a->serial;
    c->until_us = a->now_us + WATERMARK_TIMEOUT_US;
    (void)request_open(&a->requester, &c->request);
    request_read(&c->request, group, &(struct read_order){.query = &q, .deadline_us = c->until_us});
    retry_at(a, c->until_us + 1);
}

static void query_want(struct multi_actor *a, struct watermark_query *c, uint64_t since)
{
    if (c->request.id != 0 && c->serial > since) {
        return; /* the query under way is new enough */
    }
    c->since = MAX(since, c->since);
    c->wanted = true;
    query_send(a, c);
}

bool stream_knows_present(struct multi_actor *a, struct multi_stream *s, uint64_t serial)
{
    if (a->answered_serial > serial) {
        return true;
    }
    if (!s->begins) {
        s->begins = true;
        LIST_INSERT_HEAD(&a->beginning, s, of_beginning);
    }
    query_want(a, watermark_query(a, GROUP_DEFAULT), serial);
    return false;
}

/* ---- parts --------------------------------------------------------------------------------------------- */

void part_set_awaited(struct multi_actor *a, struct multi_part *p, bool awaited)
{
    if (awaited == p->awaited) {
        return;
    }
    p->awaited = awaited;
    if (awaited) {
        LIST_INSERT_HEAD(&p->query->parts, p, of_query);
        p->feed->awaited++;
        return;
    }
    LIST_REMOVE(p, of_query);
    if (--p->feed->awaited == 0) {
        feed_set_due(a, p->feed);
    }
}

void part_check_candidate(struct multi_actor *a, struct multi_part *p, int64_t revision)
{
    const struct watermark *c = &p->candidate;
    if (c->serial == 0 || revision < c->own_revision) {
        return;
    }
    p->through = MAX(c->revision, p->through);
    p->watermark = c->revision;
    p->watermark_serial = c->serial;
    p->candidate = (struct watermark){0};
    p->retry = false;
    part_set_awaited(a, p, false);
}

static void part_take_watermark(struct multi_actor *a, struct multi_part *p, const struct watermark *watermark)
{
    if (watermark->serial <= p->begun_serial || !p->settled) {
        return; /* the group may not have had these keys when it answered (trap P13) */
    }
    p->candidate = *watermark;
    part_check_candidate(a, p, p->through);
    if (p->candidate.serial != 0 && !p->asked) {
        part_ask_progress(p);
    }
}

/* ---- feeds --------------------------------------------------------------------------------------------- */

void feed_set_waiting(struct multi_actor *a, struct multi_feed *f, bool waits)
{
    if (waits && !f->waits) {
        LIST_INSERT_HEAD(&a->waiting, f, of_waiting);
    } else if (!waits && f->waits) {
        LIST_REMOVE(f, of_waiting);
    }
    f->waits = waits;
}

void feed_need(struct multi_actor *a, struct multi_feed *f, int64_t revision)
{
    f->needed = MAX(revision, f->needed);
    f->since = a->serial;
    feed_set_due(a, f);
}

void feed_want_serial(struct multi_actor *a, struct multi_feed *f, uint64_t serial)
{
    f->fresh_serial = MAX(serial, f->fresh_serial);
    if (serial != 0) {
        feed_set_due(a, f);
    }
}

void feed_ask_groups(struct multi_actor *a, struct multi_feed *f)
{
    int64_t held = feed_held(f);
    int64_t needed = MAX(f->needed, held);
    bool waits = false;
    for (size_t i = 0; i < f->part_count; i++) {
        struct multi_part *p = f->parts[i];
        bool stale = p->watermark_serial < f->fresh_serial;
        uint64_t since = p->through < needed ? f->since : 0;
        if (stale) {
            since = MAX(f->fresh_serial - 1, since);
        }
        since = MAX(p->begun_serial, since);
        bool placed = p->number != 0 && p->settled; /* otherwise it waits for a map, or until its group cancels it */
        bool awaited = placed && (p->through < needed || stale);
        part_set_awaited(a, p, awaited);
        /* A newer candidate needs no further query. It only waits for the watch actor's events. */
        if (awaited && p->candidate.serial <= since) {
            query_want(a, p->query, since);
        }
        waits = waits || awaited || !placed;
    }
    feed_set_waiting(a, f, waits);
}

/* ---- answers of groups --------------------------------------------------------------------------------- */

static void take_revision(void *self, struct request *request, struct client_reply *reply)
{
    struct multi_actor *a = self;
    struct watermark_query *c = CONTAINER_OF(request, struct watermark_query, request);
    if (request_error(reply) != OK || reply->result->map_version > a->routes.map->version) {
        c->wanted = true;
        multi_retry_soon(a);
        return;
    }
    const struct watermark watermark = {
        .revision = reply->result->revision, .own_revision = reply->result->own_revision, .serial = c->serial};
    a->known = MAX(watermark.revision, a->known);
    a->answered_serial = MAX(c->serial, a->answered_serial);
    c->wanted = c->wanted && c->serial <= c->since;
    for (struct multi_part *p = LIST_FIRST(&c->parts), *next = NULL; p != NULL; p = next) {
        next = LIST_NEXT(p, of_query);
        part_take_watermark(a, p, &watermark);
    }
    for (struct multi_stream *s; (s = LIST_FIRST(&a->beginning)) != NULL;) {
        LIST_REMOVE(s, of_beginning);
        s->begins = false;
        stream_set_ready(a, s);
    }
    query_send(a, c);
}

void multi_watch_retry(void *self, struct deadline *d)
{
    struct multi_actor *a = self;
    UNUSED(d);
    struct multi_feed *f = NULL;
    LIST_FOREACH (f, &a->waiting, of_waiting) {
        feed_place(a, f);
        feed_set_due(a, f);
        for (size_t i = 0; i < f->part_count; i++) {
            if (f->parts[i]->retry) {
                f->parts[i]->retry = false;
                part_ask_progress(f->parts[i]);
            }
        }
    }
    for (size_t i = 0; i < a->watermark_query_count; i++) {
        struct watermark_query *c = &a->watermark_queries[i];
        if (c->request.id != 0 && c->until_us < a->now_us) {
            request_forget(&a->requester, &c->request);
            c->wanted = true;
        }
        c->wanted = c->wanted && (!LIST_EMPTY(&c->parts) || (c->group == GROUP_DEFAULT && !LIST_EMPTY(&a->beginning)));
        query_send(a, c);
        if (c->request.id != 0) {
            retry_at(a, c->until_us + 1);
        }
    }
}

void multi_watch_reach(struct multi_actor *a, int64_t revision)
{
    struct multi_feed *f = NULL;
    LIST_FOREACH (f, &a->feeds, of_all) {
        feed_need(a, f, revision);
    }
}
