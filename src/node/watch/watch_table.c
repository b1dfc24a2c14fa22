/* SPDX-License-Identifier: Apache-2.0 */
/* watch_table.c: see watch_table.h. */
#include "watch_table.h"

#include "kv_table.h"
#include "revision_jump.h"
#include "node/pool_share.h"

#include "watch_index.h"

#define FUTURE_REVISIONS_MAX 1000 /* a client may wait this far ahead on purpose */

static uint64_t mix(uint64_t x)
{
    x ^= x >> 33;
    x *= UINT64_C(0xff51afd7ed558ccd);
    x ^= x >> 33;
    return x;
}

static uint64_t hash_of_id(const struct stream_base *s, int64_t id)
{
    return mix(mix(s->number) + (uint64_t)id);
}

static uint64_t hash_of_stream(const struct hash_link *link)
{
    return mix(((const struct stream_base *)link)->number);
}

static uint64_t hash_of_watcher(const struct hash_link *link)
{
    const struct watcher_base *w = (const struct watcher_base *)link;
    return hash_of_id(w->stream, w->id);
}

void watch_table_init(struct watch_table *t, const struct config *config)
{
    *t = (struct watch_table){.watchers_max = config->watchers_max,
                              .stream_bytes_max = config->watch.stream_bytes_max,
                              .range_bytes_max = config->watch.bytes_max,
                              .in_flight_max = config->watch.bytes_max};
}

void watch_table_free(struct watch_table *t)
{
    ASSERT(t->streams.count == 0);
    ASSERT(t->watchers.count == 0);
    ASSERT(t->in_flight == 0);
    hash_table_free(&t->streams, NULL);
    hash_table_free(&t->watchers, NULL);
}

void watch_table_check(const struct watch_table *t)
{
    struct hash_cursor cursor = {0};
    size_t watchers = 0;
    uint64_t in_flight = 0;
    for (const struct stream_base *s; (s = hash_table_next(&t->streams, &cursor)) != NULL;) {
        const struct watcher_base *w = NULL;
        LIST_FOREACH (w, &s->watchers, of_stream) {
            ASSERT(w->stream == s);
            watchers++;
        }
        in_flight += s->in_flight;
    }
    ASSERT(watchers == t->watchers.count);
    ASSERT(in_flight == t->in_flight);
    hash_table_check(&t->streams, hash_of_stream);
    hash_table_check(&t->watchers, hash_of_watcher);
}

/* ---- streams ---------------------------------------------------------------------------------------- */

void *watch_table_find_stream(const struct watch_table *t, uint64_t number)
{
    struct hash_link *link = hash_table_chain(&t->streams, mix(number));
    while (link != NULL && ((struct stream_base *)link)->number != number) {
        link = link->next;
    }
    return link;
}

void *watch_table_add_stream(struct watch_table *t, uint64_t number, size_t size)
{
    struct stream_base *s = mem_zalloc(size);
    s->number = number;
    s->client = REQUEST_CLIENT_OF(number);
    hash_table_add(&t->streams, &s->link, hash_of_stream);
    return s;
}

void watch_table_remove_stream(struct watch_table *t, struct stream_base *s)
{
    ASSERT(LIST_EMPTY(&s->watchers));
    watch_table_give_back(t, s, s->in_flight);
    hash_table_remove(&t->streams, &s->link, hash_of_stream);
    mem_free(s);
}

void watch_table_charge(struct watch_table *t, struct stream_base *s, uint64_t cost)
{
    s->in_flight += cost;
    t->in_flight += cost;
}

void watch_table_give_back(struct watch_table *t, struct stream_base *s, uint64_t cost)
{
    ASSERT(s->in_flight >= cost);
    ASSERT(t->in_flight >= cost);
    s->in_flight -= cost;
    t->in_flight -= cost;
}

/* ---- watchers --------------------------------------------------------------------------------------- */

void *watch_table_find_watcher(const struct watch_table *t, const struct stream_base *s, int64_t id)
{
    struct watcher_base *w = (struct watcher_base *)hash_table_chain(&t->watchers, hash_of_id(s, id));
    while (w != NULL && (w->stream != s || w->id != id)) {
        w = (struct watcher_base *)w->link.next;
    }
    return w;
}

bool watch_table_is_abandoned(const struct watch_create *request, int64_t present)
{
    int64_t start = request->start_revision;
    return start >= REVISION_JUMP_MIN && start <= REVISION_MAX && start - present > FUTURE_REVISIONS_MAX;
}

const char *watch_table_refusal(const struct watch_table *t, const struct stream_base *s,
                                const struct watch_create *request)
{
    if (request->start_revision < 0) {
        return WATCH_REASON_COMPACTED;
    }
    if (watch_range_is_empty(bytes_view(&request->key), bytes_view(&request->range_end))) {
        return WATCH_REASON_EMPTY;
    }
    if (request->watch_id != 0 && watch_table_find_watcher(t, s, request->watch_id) != NULL) {
        return WATCH_REASON_DUPLICATE;
    }
    uint64_t pool = pool_with_reserve(t->watchers_max);
    if (!pool_allows(pool - MIN(pool, t->watchers.count), pool - t->watchers_max, request->held, 1) ||
        t->range_bytes + request->key.size + request->range_end.size > t->range_bytes_max) {
        return WATCH_REASON_TOO_MANY;
    }
    return request->lacks_memory ? WATCH_REASON_NO_MEMORY : NULL;
}

static int64_t choose_id(const struct watch_table *t, struct stream_base *s)
{
    while (watch_table_find_watcher(t, s, s->next_id) != NULL) {
        s->next_id++;
    }
    return s->next_id++;
}

void *watch_table_add_watcher(struct watch_table *t, struct stream_base *s, const struct watch_create *request,
                              size_t size)
{
    ASSERT(size <= UINT16_MAX);
    struct watcher_base *w = mem_zalloc(size + request->key.size + request->range_end.size);
    uint8_t *range = (uint8_t *)w + size;
    w->stream = s;
    w->id = request->watch_id != 0 || request->handed_over ? request->watch_id : choose_id(t, s);
    w->options = request->options;
    w->key_at = (uint16_t)size;
    w->key_size = (uint32_t)view_put(&range, bytes_view(&request->key)).size;
    w->end_size = (uint32_t)view_put(&range, bytes_view(&request->range_end)).size;
    hash_table_add(&t->watchers, &w->link, hash_of_watcher);
    LIST_INSERT_HEAD(&s->watchers, w, of_stream);
    t->range_bytes += w->key_size + w->end_size;
    return w;
}

void watch_table_remove_watcher(struct watch_table *t, struct watcher_base *w)
{
    t->range_bytes -= w->key_size + w->end_size;
    LIST_REMOVE(w, of_stream);
    hash_table_remove(&t->watchers, &w->link, hash_of_watcher);
    mem_free(w);
}

struct view watcher_key(const struct watcher_base *w)
{
    return view_of((const uint8_t *)w + w->key_at, w->key_size);
}

struct view watcher_end(const struct watcher_base *w)
{
    return view_of((const uint8_t *)w + w->key_at + w->key_size, w->end_size);
}
