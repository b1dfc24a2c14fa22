/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_multi_watch.c: watchers whose keys are in one or several groups. A model has every event. Each watcher must get
 * exactly the events of its range and filters from its first revision on, once, in order, and whole revisions at a time.
 * Groups fall silent, clients read slowly, and changes touch two groups at one revision. (src/node/multi/multi_watch.c and
 * its parts)
 */
#include "multi_harness.h"
#include "node/multi/multi_watch.h"

#include "revision_jump.h"
#include "watch.h"
#include "long_run.h"

#define WATCHERS 60
#define STREAMS  6

struct told {
    int64_t revision;
    size_t key;
    bool deleted;
    uint64_t value, previous; /* 0: none */
};

struct watcher_model {
    bool open, created, cancel_sent;
    size_t stream;
    int64_t id;
    size_t first_key, end_key;
    bool no_put, no_delete, prev_kv;
    int64_t from;    /* 0: not known yet */
    int64_t present; /* the newest revision when it was asked for */
    size_t next;     /* in the model's events */
    int64_t told;    /* the revision of its last event or progress note */
};

struct fixture {
    struct multi_harness h;
    struct told *events;
    size_t event_count, event_capacity;
    uint64_t values[MULTI_KEYS]; /* 0: absent */
    uint64_t value;
    struct watcher_model watchers[WATCHERS];
    size_t watcher_count;
    struct {
        uint64_t owed;
        bool slow;
        size_t created; /* watchers in the order of their requests */
        int64_t progress;
    } streams[STREAMS];
    bool compacts;
    size_t compacted, joined;
};

/* ---- writes ------------------------------------------------------------------------------------------------ */

static void note(struct fixture *f, int64_t revision, size_t key, uint64_t value)
{
    ARRAY_RESERVE(f->events, f->event_capacity, f->event_count + 1);
    f->events[f->event_count++] = (struct told){
        .revision = revision, .key = key, .deleted = value == 0, .value = value, .previous = f->values[key]};
    f->values[key] = value;
}

static void write_key(struct fixture *f, int64_t revision, size_t key, bool deletes)
{
    char name[2];
    uint64_t value = deletes ? 0 : ++f->value;
    const struct command put = {
        .op = COMMAND_PUT, .key = harness_key(key, name), .value = view_of(&value, sizeof(value))};
    const struct command gone = {.op = COMMAND_DELETE_RANGE, .key = harness_key(key, name)};
    harness_append(&f->h, &f->h.groups[harness_group_of(key)], deletes ? &gone : &put, revision);
    note(f, revision, key, value);
}

static void write_some(struct fixture *f)
{
    struct multi_harness *h = &f->h;
    for (size_t count = 1 + random_below(&h->seed, 12); count > 0; count--) {
        size_t key = (size_t)random_below(&h->seed, MULTI_KEYS);
        int64_t revision = harness_revision(h);
        write_key(f, revision, key, f->values[key] != 0 && random_below(&h->seed, 5) == 0);
        size_t other = (size_t)random_below(&h->seed, MULTI_KEYS);
        if (random_below(&h->seed, 4) == 0 && harness_group_of(other) > harness_group_of(key)) {
            write_key(f, revision, other, false); /* one commit over two groups */
        }
    }
}

static void compact(struct fixture *f)
{
    struct multi_harness *h = &f->h;
    if (h->revision > h->compact_revision + 1) {
        uint64_t since = (uint64_t)(h->revision - h->compact_revision);
        harness_compact(h, h->compact_revision + 1 + (int64_t)random_below(&h->seed, since));
    }
}

/* ---- requests ---------------------------------------------------------------------------------------------- */

static uint64_t stream_number(size_t stream)
{
    return REQUEST_ID(0, stream + 1);
}

static void request(struct fixture *f, size_t stream, enum watch_kind kind, int64_t id)
{
    struct watch_request *m = MSG_NEW(struct watch_request, kind, NULL);
    m->stream = stream_number(stream);
    m->watch_id = id;
    ACTOR_SEND(f->h.multi, m);
}

static void add_watcher(struct fixture *f, struct watcher_model *w, bool to_the_end)
{
    char key[2];
    char end[2];
    w->open = true;
    w->present = f->h.revision;
    struct watch_create *m = MSG_NEW(struct watch_create, WATCH_CREATE, release_watch_create);
    m->stream = stream_number(w->stream);
    m->watch_id = w->id;
    m->key = bytes_copy(harness_key(w->first_key, key));
    if (to_the_end) {
        m->range_end = bytes_copy(view_of("\0", 1));
    } else if (w->end_key > w->first_key + 1) {
        m->range_end = bytes_copy(harness_key(w->end_key, end));
    }
    m->start_revision = w->from;
    m->options.no_put = w->no_put;
    m->options.no_delete = w->no_delete;
    m->options.prev_kv = w->prev_kv;
    ACTOR_SEND(f->h.multi, m);
}

static void draw_watcher(struct fixture *f)
{
    struct multi_harness *h = &f->h;
    if (f->watcher_count == WATCHERS) {
        return;
    }
    struct watcher_model *w = &f->watchers[f->watcher_count++];
    bool to_the_end = random_below(&h->seed, 4) == 0;
    *w = (struct watcher_model){.stream = (size_t)random_below(&h->seed, STREAMS), .id = (int64_t)f->watcher_count};
    w->first_key = (size_t)random_below(&h->seed, MULTI_KEYS);
    w->end_key = to_the_end ? MULTI_KEYS : w->first_key + 1 + (size_t)random_below(&h->seed, MULTI_KEYS - w->first_key);
    w->end_key = w->end_key > MULTI_KEYS - 1 && !to_the_end ? MULTI_KEYS - 1 : w->end_key;
    w->end_key = w->end_key <= w->first_key ? w->first_key + 1 : w->end_key;
    w->no_put = random_below(&h->seed, 8) == 0;
    w->no_delete = random_below(&h->seed, 8) == 0;
    w->prev_kv = random_below(&h->seed, 2) == 0;
    if (random_below(&h->seed, 2) == 0) {
        w->from = 1 + (int64_t)random_below(&h->seed, (uint64_t)h->revision + 6);
    }
    add_watcher(f, w, to_the_end);
}

/* ---- responses --------------------------------------------------------------------------------------------- */

static bool wants(const struct watcher_model *w, const struct told *e)
{
    return w->from != 0 && e->revision >= w->from && e->key >= w->first_key && e->key < w->end_key &&
           !(e->deleted ? w->no_delete : w->no_put);
}

static size_t next_of(const struct fixture *f, struct watcher_model *w)
{
    while (w->next < f->event_count && !wants(w, &f->events[w->next])) {
        w->next++;
    }
    return w->next;
}

static struct watcher_model *model_of(struct fixture *f, const struct watch_response *r)
{
    CU_ASSERT_TRUE_FATAL(r->watch_id >= 1 && (size_t)r->watch_id <= f->watcher_count);
    struct watcher_model *w = &f->watchers[r->watch_id - 1];
    CU_ASSERT_EQUAL_FATAL(stream_number(w->stream), r->stream);
    return w;
}

static void check_event(const struct fixture *f, const struct watch_batch *b, uint32_t index,
                        const struct watcher_model *w, const struct told *e)
{
    char name[2];
    struct key_value pair = event_pair(&b->events, index);
    CU_ASSERT_EQUAL(pair.mod_revision, e->revision);
    CU_ASSERT_TRUE(view_equal(pair.key, harness_key(e->key, name)));
    CU_ASSERT_TRUE(e->deleted || view_equal(pair.value, view_of(&e->value, sizeof(e->value))));
    CU_ASSERT_EQUAL(b->events.items[index].deleted, e->deleted);
    if (w->prev_kv) {
        uint32_t previous = b->previous_of[index];
        bool has = previous < b->previous.count;
        CU_ASSERT_TRUE(has == (e->previous != 0) || (!has && e->revision - 1 < f->h.compact_revision));
        if (has) {
            struct key_value before = event_pair(&b->previous, previous);
            CU_ASSERT_TRUE(view_equal(before.value, view_of(&e->previous, sizeof(e->previous))));
        }
    }
}

static void take_events(struct fixture *f, const struct watch_batch *b, const struct watch_response *r)
{
    struct watcher_model *w = model_of(f, r);
    int64_t last = 0;
    size_t groups = 0;
    CU_ASSERT_TRUE(w->open);
    CU_ASSERT_TRUE(w->created);
    CU_ASSERT_TRUE(r->ref_count > 0);
    for (size_t i = 0; i < r->ref_count; i++) {
        size_t at = next_of(f, w);
        CU_ASSERT_TRUE_FATAL(at < f->event_count);
        check_event(f, b, b->refs[r->ref_first + i], w, &f->events[at]);
        groups |= (size_t)1 << harness_group_of(f->events[at].key);
        last = f->events[at].revision;
        w->next++;
    }
    CU_ASSERT_TRUE(last > w->told);
    w->told = last;
    f->joined += (groups & (groups - 1)) != 0;
    size_t more = next_of(f, w);
    CU_ASSERT_TRUE(more == f->event_count || f->events[more].revision > last); /* whole revisions (trap 14) */
    /* The client resumes after the header. */
    CU_ASSERT_TRUE(r->revision >= last);
    CU_ASSERT_TRUE(more == f->event_count || f->events[more].revision > r->revision);
}

static void take_progress(struct fixture *f, size_t stream, const struct watch_response *r)
{
    CU_ASSERT_EQUAL(r->watch_id, -1);
    CU_ASSERT_TRUE(r->revision <= f->h.revision);
    for (size_t i = 0; i < f->watcher_count; i++) {
        struct watcher_model *w = &f->watchers[i];
        if (w->open && w->created && w->stream == stream) {
            size_t next = next_of(f, w);
            CU_ASSERT_TRUE(next == f->event_count || f->events[next].revision > r->revision);
            CU_ASSERT_TRUE(w->from <= r->revision + 1);
            CU_ASSERT_TRUE(r->revision >= w->told);
            w->told = r->revision;
        }
    }
    f->streams[stream].progress = r->revision;
}

static void take_response(struct fixture *f, const struct watch_batch *b, const struct watch_response *r)
{
    size_t stream = (size_t)(r->stream & 0xff) - 1;
    f->streams[stream].owed += r->cost;
    switch (r->kind) {
    case WATCH_RESPONSE_CREATED: {
        struct watcher_model *w = model_of(f, r);
        CU_ASSERT_FALSE(w->created);
        CU_ASSERT_TRUE(r->watch_id > (int64_t)f->streams[stream].created); /* in the order of the requests */
        f->streams[stream].created = (size_t)r->watch_id;
        CU_ASSERT_TRUE(w->from != 0 || r->revision >= w->present);
        w->created = true;
        w->from = w->from == 0 ? r->revision + 1 : w->from;
        CU_ASSERT_TRUE(r->revision < w->from || w->from == 1);
        break;
    }
    case WATCH_RESPONSE_EVENTS:
        take_events(f, b, r);
        break;
    case WATCH_RESPONSE_PROGRESS:
        take_progress(f, stream, r);
        break;
    case WATCH_RESPONSE_CANCELED: {
        struct watcher_model *w = model_of(f, r);
        CU_ASSERT_TRUE(w->open);
        CU_ASSERT_TRUE(w->cancel_sent || r->compact_revision > w->from);
        f->compacted += r->compact_revision != 0;
        w->open = false;
        break;
    }
    case WATCH_RESPONSE_TAKEN:
        break;
    case WATCH_RESPONSE_REFUSED:
        CU_FAIL("nothing was to be refused");
        break;
    }
}

static void client_takes(struct fixture *f)
{
    struct msg *m = NULL;
    while ((m = harness_take(f->h.client)) != NULL) {
        const struct watch_batch *b = m->kind == CLIENT_WATCH ? ((struct client_watch *)m)->batch : NULL;
        for (size_t i = 0; b != NULL && i < b->response_count; i++) {
            take_response(f, b, &b->responses[i]);
        }
        msg_free_base(&m);
    }
}

static void acknowledge(struct fixture *f, size_t stream)
{
    if (f->streams[stream].owed > 0) {
        struct watch_ack *m = msg_new(sizeof(*m) + sizeof(m->items[0]), WATCH_ACK, NULL);
        m->count = 1;
        m->items[0] = (struct watch_acked){.stream = stream_number(stream), .cost = f->streams[stream].owed};
        f->streams[stream].owed = 0;
        ACTOR_SEND(f->h.multi, m);
    }
}

/* ---- runs --------------------------------------------------------------------------------------------------- */

static void some_step(struct fixture *f)
{
    struct multi_harness *h = &f->h;
    size_t stream = (size_t)random_below(&h->seed, STREAMS);
    struct harness_group *g = &h->groups[random_below(&h->seed, MULTI_GROUPS)];
    switch (random_below(&h->seed, 40)) {
    case 0:
        write_some(f);
        break;
    case 1:
        draw_watcher(f);
        break;
    case 2:
        request(f, stream, WATCH_PROGRESS, 0);
        break;
    case 3:
        f->streams[stream].slow = random_below(&h->seed, 3) == 0;
        break;
    case 4:
        g->silent = random_below(&h->seed, 4) == 0;
        break;
    case 5:
    case 6:
        harness_flush(g);
        break;
    case 7:
        if (f->compacts && random_below(&h->seed, 10) == 0) {
            compact(f);
        }
        break;
    case 8: {
        struct watcher_model *w = &f->watchers[random_below(&h->seed, WATCHERS)];
        if (random_below(&h->seed, 10) == 0 && w->open && w->created && !w->cancel_sent) {
            w->cancel_sent = true;
            request(f, w->stream, WATCH_CANCEL, w->id);
        }
        break;
    }
    default:
        harness_step(h);
        client_takes(f);
        if (!f->streams[stream].slow) {
            acknowledge(f, stream);
        }
        break;
    }
}

static bool has_all(struct fixture *f)
{
    for (size_t i = 0; i < f->watcher_count; i++) {
        struct watcher_model *w = &f->watchers[i];
        if (!w->created || (w->open && next_of(f, w) < f->event_count)) {
            return false;
        }
    }
    return true;
}

/* Everything moves until each watcher has all of its events. */
static void settle(struct fixture *f, int steps)
{
    for (int i = 0; i < steps && (i < 100 || !has_all(f)); i++) {
        f->h.now_us += 200;
        harness_flush(&f->h.groups[i % MULTI_GROUPS]);
        f->h.groups[i % MULTI_GROUPS].silent = false;
        harness_step(&f->h);
        client_takes(f);
        for (size_t stream = 0; stream < STREAMS; stream++) {
            acknowledge(f, stream);
        }
    }
    CU_ASSERT_TRUE(has_all(f));
}

static void random_run(uint64_t seed, bool compacts, struct spare_memory spare, size_t *joined, size_t *compacted)
{
    struct fixture *f = mem_zalloc(sizeof(*f));
    harness_open(&f->h, seed);
    f->h.actors.spare = spare;
    f->compacts = compacts;
    for (int step = 0; step < 6000; step++) {
        some_step(f);
    }
    settle(f, 30000);
    for (size_t stream = 0; stream < STREAMS; stream++) { /* progress reaches the newest revision */
        request(f, stream, WATCH_PROGRESS, 0);
    }
    settle(f, 30000);
    *joined += f->joined;
    *compacted += f->compacted;
    for (size_t i = 0; i < MULTI_GROUPS; i++) {
        watch_actor_check(f->h.groups[i].actors.watch->self);
    }
    mem_free(f->events);
    harness_close(&f->h);
    mem_free(f);
}

static void each_event_once_and_in_order(void)
{
    size_t joined = 0;
    size_t compacted = 0;
    for (uint64_t seed = 1; seed <= short_or_long(3, 10); seed++) {
        random_run(seed, false, (struct spare_memory){0}, &joined, &compacted);
    }
    CU_ASSERT_TRUE(joined > short_or_long(20, 100));
    CU_ASSERT_EQUAL(compacted, 0);
}

/* Feeds whose clients do not read end, and their watchers resume later. */
static void each_event_once_while_memory_is_low(void)
{
    const struct spare_memory low = {.credits = credits_create(1), .reserve_bytes = 1000};
    size_t joined = 0;
    size_t compacted = 0;
    CU_ASSERT_TRUE(spare_memory_is_low(&low));
    for (uint64_t seed = 1; seed <= short_or_long(3, 10); seed++) {
        random_run(seed, false, low, &joined, &compacted);
    }
    CU_ASSERT_EQUAL(compacted, 0);
    credits_destroy(low.credits);
}

static void each_event_once_or_compacted(void)
{
    size_t joined = 0;
    size_t compacted = 0;
    for (uint64_t seed = 101; seed <= short_or_long(103, 110); seed++) {
        random_run(seed, true, (struct spare_memory){0}, &joined, &compacted);
    }
    CU_ASSERT_TRUE(compacted > short_or_long(2, 10));
}

/* ---- one by one ---------------------------------------------------------------------------------------------- */

static struct watcher_model *watch_keys(struct fixture *f, size_t stream, size_t first_key, size_t end_key)
{
    struct watcher_model *w = &f->watchers[f->watcher_count++];
    *w = (struct watcher_model){
        .stream = stream, .id = (int64_t)f->watcher_count, .first_key = first_key, .end_key = end_key};
    add_watcher(f, w, false);
    return w;
}

static void run(struct fixture *f, int steps)
{
    for (int i = 0; i < steps; i++) {
        f->h.now_us += 50;
        harness_step(&f->h);
        client_takes(f);
        for (size_t stream = 0; stream < STREAMS; stream++) {
            if (!f->streams[stream].slow) {
                acknowledge(f, stream);
            }
        }
    }
}

/* One group confirms nothing while another one writes much. A watcher of both waits, and what waits for it stays below the
 * limit of a stream. A watcher of the busy group gets everything at once. Later nothing is missing (trap 15 of
 * partitions). */
static void trap_15_a_silent_group_delays_only_its_watchers(void)
{
    struct fixture *f = mem_zalloc(sizeof(*f));
    struct multi_metrics metrics;
    uint64_t most = 0;
    harness_open(&f->h, 3);
    struct watcher_model *both = watch_keys(f, 0, 0, MULTI_KEYS - 1);
    struct watcher_model *busy = watch_keys(f, 1, 0, 8);
    run(f, 300);
    CU_ASSERT_TRUE(both->created);
    f->h.groups[2].silent = true;
    for (int i = 0; i < 3000; i++) {
        write_key(f, harness_revision(&f->h), (size_t)i % 8, false);
        run(f, 10);
        harness_flush(&f->h.groups[0]);
        multi_actor_metrics(f->h.multi->self, &metrics);
        most = metrics.held_bytes > most ? metrics.held_bytes : most;
    }
    run(f, 300);
    CU_ASSERT_EQUAL(next_of(f, busy), f->event_count);
    CU_ASSERT_TRUE(next_of(f, both) < 100);
    CU_ASSERT_TRUE(most > f->h.config.watch.stream_bytes_max / 2);
    CU_ASSERT_TRUE(most < 3 * f->h.config.watch.stream_bytes_max); /* memory of an event is more than its cost */
    settle(f, 30000);
    multi_actor_metrics(f->h.multi->self, &metrics);
    CU_ASSERT_EQUAL(metrics.held_bytes, 0);
    mem_free(f->events);
    harness_close(&f->h);
    mem_free(f);
}

/* The progress of a watcher of an idle group reaches the revision that another group has given out. */
static void progress_reaches_the_revision_of_the_cluster(void)
{
    struct fixture *f = mem_zalloc(sizeof(*f));
    struct multi_metrics metrics;
    harness_open(&f->h, 4);
    (void)watch_keys(f, 0, 0, 4);
    (void)watch_keys(f, 1, 0, MULTI_KEYS - 1);
    run(f, 300);
    for (int i = 0; i < 5; i++) {
        int64_t revision = harness_revision(&f->h);
        write_key(f, revision, MULTI_KEYS - 2, false);
        request(f, 0, WATCH_PROGRESS, 0);
        request(f, 1, WATCH_PROGRESS, 0);
        run(f, 400);
        CU_ASSERT_TRUE(f->streams[0].progress >= revision);
        CU_ASSERT_TRUE(f->streams[1].progress >= revision);
    }
    request(f, 0, WATCH_STREAM_CLOSED, 0);
    request(f, 1, WATCH_STREAM_CLOSED, 0);
    run(f, 100);
    multi_actor_metrics(f->h.multi->self, &metrics);
    CU_ASSERT_EQUAL(metrics.streams, 0);
    CU_ASSERT_EQUAL(metrics.watchers, 0);
    for (size_t i = 0; i < MULTI_GROUPS; i++) {
        struct watch_metrics of_group;
        watch_actor_metrics(f->h.groups[i].actors.watch->self, &of_group);
        CU_ASSERT_EQUAL(of_group.streams, 0);
    }
    mem_free(f->events);
    harness_close(&f->h);
    mem_free(f);
}

/* A node starts its groups one after the other. A watcher of all groups gets events as soon as the last one runs. */
static void a_watcher_waits_for_groups_that_do_not_run_yet(void)
{
    struct fixture *f = mem_zalloc(sizeof(*f));
    harness_open(&f->h, 5);
    f->h.absent = 1;
    harness_send_map(&f->h);
    struct watcher_model *w = watch_keys(f, 0, 0, MULTI_KEYS - 1);
    run(f, 300);
    write_key(f, harness_revision(&f->h), 1, false);
    run(f, 3000);
    CU_ASSERT_EQUAL(next_of(f, w), 0);
    f->h.absent = 0;
    harness_send_map(&f->h);
    run(f, 1000);
    CU_ASSERT_EQUAL(next_of(f, w), 1);
    mem_free(f->events);
    harness_close(&f->h);
    mem_free(f);
}

static uint64_t parts_of(const struct fixture *f)
{
    struct multi_metrics metrics;
    multi_actor_metrics(f->h.multi->self, &metrics);
    return metrics.parts;
}

/* Watchers that begin at other times, or in the past, end up with one part in each group. A client that does not read delays
 * no other one, and misses nothing. */
static void watchers_of_one_range_share_their_parts(void)
{
    struct fixture *f = mem_zalloc(sizeof(*f));
    harness_open(&f->h, 6);
    for (size_t i = 0; i < WATCHERS; i++) {
        struct watcher_model *w = &f->watchers[f->watcher_count++];
        *w = (struct watcher_model){.stream = i % STREAMS, .id = (int64_t)i + 1, .end_key = MULTI_KEYS - 1};
        w->from = i % 3 == 2 ? 2 : 0;
        add_watcher(f, w, false);
        write_some(f);
        run(f, 100);
    }
    settle(f, 30000);
    run(f, 1000);
    CU_ASSERT_EQUAL(parts_of(f), MULTI_GROUPS);
    f->streams[0].slow = true;
    for (int i = 0; i < 150; i++) {
        write_some(f);
        run(f, 100);
        harness_flush(&f->h.groups[i % MULTI_GROUPS]);
    }
    run(f, 1000);
    CU_ASSERT_TRUE(next_of(f, &f->watchers[0]) < f->event_count);
    CU_ASSERT_EQUAL(next_of(f, &f->watchers[1]), f->event_count);
    f->streams[0].slow = false;
    settle(f, 100000);
    run(f, 1000);
    CU_ASSERT_EQUAL(parts_of(f), MULTI_GROUPS);
    mem_free(f->events);
    harness_close(&f->h);
    mem_free(f);
}

/* As a watch actor does whose table a snapshot has replaced. The multi actor has one part. */
static void cancel_part_as_compacted(struct fixture *f, int64_t compact_revision)
{
    const struct multi_actor *multi = f->h.multi->self;
    struct watch_response r = {.kind = WATCH_RESPONSE_CANCELED, .compact_revision = compact_revision};
    for (size_t i = 0; i < multi->parts.capacity && r.stream == 0; i++) {
        r.stream = multi->parts.slots[i].id;
    }
    struct client_watch *m = MSG_NEW(struct client_watch, CLIENT_WATCH, release_client_watch);
    m->batch = mem_zalloc(sizeof(*m->batch));
    m->batch->responses = mem_dup(&r, sizeof(r));
    m->batch->response_count = 1;
    ACTOR_SEND(f->h.multi, m);
    run(f, 3000);
}

/* Only other groups have written since the watcher's last event, and its client has been told so. */
static void a_compaction_behind_the_progress_cancels_nothing(void)
{
    struct fixture *f = mem_zalloc(sizeof(*f));
    harness_open(&f->h, 4);
    struct watcher_model *w = watch_keys(f, 0, 0, 4);
    run(f, 300);
    for (int i = 0; i < 5; i++) {
        write_key(f, harness_revision(&f->h), MULTI_KEYS - 2, false);
    }
    request(f, 0, WATCH_PROGRESS, 0);
    run(f, 400);
    cancel_part_as_compacted(f, f->streams[0].progress + 1);
    int64_t last = harness_revision(&f->h);
    write_key(f, last, 1, false);
    run(f, 400);
    CU_ASSERT_TRUE(w->open);
    CU_ASSERT_EQUAL(next_of(f, w), f->event_count);
    cancel_part_as_compacted(f, last + 2);
    CU_ASSERT_FALSE(w->open);
    mem_free(f->events);
    harness_close(&f->h);
    mem_free(f);
}

/* The data groups learn of a jump only later, and would let the watcher wait for revisions that were skipped. */
static void a_watcher_from_before_the_first_jump_must_resync(void)
{
    struct fixture *f = mem_zalloc(sizeof(*f));
    harness_open(&f->h, 4);
    struct client_compacted *jump = MSG_NEW(struct client_compacted, CLIENT_COMPACTED, NULL);
    jump->revision = REVISION_JUMP_MIN + 1;
    ACTOR_SEND(f->h.multi, jump);
    struct watcher_model *w = &f->watchers[f->watcher_count++];
    *w = (struct watcher_model){.id = 1, .end_key = 4, .from = f->h.revision + 20};
    add_watcher(f, w, false);
    run(f, 300);
    CU_ASSERT_EQUAL(f->compacted, 1);
    harness_close(&f->h);
    mem_free(f);
}

SUITE("node multi watch", TEST(a_watcher_from_before_the_first_jump_must_resync),
      TEST(a_compaction_behind_the_progress_cancels_nothing), TEST(each_event_once_and_in_order),
      TEST(each_event_once_or_compacted), TEST(each_event_once_while_memory_is_low),
      TEST(trap_15_a_silent_group_delays_only_its_watchers), TEST(progress_reaches_the_revision_of_the_cluster),
      TEST(a_watcher_waits_for_groups_that_do_not_run_yet), TEST(watchers_of_one_range_share_their_parts))
