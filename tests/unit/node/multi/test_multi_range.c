/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_multi_range.c: a range over several groups is answered as if one store had all keys, while writes and compactions
 * go on. A store that has all keys gives the expected answers. (src/node/multi/multi_range.c)
 */
#include "multi_harness.h"

#include <stdio.h>

#define PART_BYTES 700

static size_t pair_bytes(const struct key_value *pair)
{
    return pair->key.size + pair->value.size + 7;
}

static void write_some(struct multi_harness *h)
{
    static uint8_t value[600];
    for (size_t count = 1 + random_below(&h->seed, 10); count > 0; count--) {
        size_t key = (size_t)random_below(&h->seed, MULTI_KEYS);
        if (random_below(&h->seed, 5) == 0) {
            char name[2];
            const struct command gone = {.op = COMMAND_DELETE_RANGE, .key = harness_key(key, name)};
            harness_write(h, harness_group_of(key), &gone);
            continue;
        }
        size_t size = 4 + (size_t)random_below(&h->seed, random_below(&h->seed, 8) == 0 ? 590 : 40);
        value[0] = (uint8_t)('a' + random_below(&h->seed, 6)); /* so that sorting by value finds equal ones */
        harness_put(h, key, view_of(value, size));
    }
}

/* ---- a client ------------------------------------------------------------------------------------------------ */

struct asked {
    struct query query;
    char key[2], end[2];
    bool in_parts, measured;
    int64_t known; /* the newest revision when it was asked */
};

static void draw_query(struct multi_harness *h, struct asked *q)
{
    size_t from = (size_t)random_below(&h->seed, 18);
    size_t to = 21 + (size_t)random_below(&h->seed, MULTI_KEYS - 21);
    *q = (struct asked){.known = h->revision};
    q->query.key = harness_key(from, q->key);
    q->query.range_end = random_below(&h->seed, 3) == 0 ? view_of("\0", 1) : harness_key(to, q->end);
    q->query.limit = random_below(&h->seed, 2) == 0 ? 0 : (int64_t)random_below(&h->seed, MULTI_KEYS);
    q->query.sort_order = (enum sort_order)random_below(&h->seed, 3);
    q->query.sort_target = random_below(&h->seed, 2) == 0 ? SORT_KEY : (enum sort_target)random_below(&h->seed, 5);
    q->query.keys_only = random_below(&h->seed, 4) == 0;
    q->query.count_only = random_below(&h->seed, 6) == 0;
    q->query.serializable = random_below(&h->seed, 6) == 0;
    int64_t *filters[] = {&q->query.min_mod_revision, &q->query.max_mod_revision, &q->query.min_create_revision,
                          &q->query.max_create_revision};
    if (random_below(&h->seed, 4) == 0) {
        *filters[random_below(&h->seed, 4)] = 1 + (int64_t)random_below(&h->seed, (uint64_t)h->revision);
    }
    if (random_below(&h->seed, 4) == 0) {
        q->query.revision = 1 + (int64_t)random_below(&h->seed, (uint64_t)h->revision);
        q->query.revision += random_below(&h->seed, 12) == 0 ? 1000 : 0; /* in the future */
    }
    q->in_parts = random_below(&h->seed, 2) == 0;
    q->measured =
        random_below(&h->seed, 4) > 0 || q->query.sort_target != SORT_KEY || q->query.sort_order == SORT_DESCEND;
}

static uint64_t ask(struct multi_harness *h, const struct asked *q)
{
    struct read_request *m =
        MSG_NEW(struct read_request, q->query.serializable ? APPLY_READ : RAFT_READ, release_read_request);
    m->request_id = REQUEST_ID(0, ++h->request);
    m->deadline_us = h->now_us + SECOND_US;
    m->query = query_create(&q->query);
    if (q->in_parts) {
        m->parts = (struct kv_parts){.bytes_max = PART_BYTES, .first_pairs_max = 10};
        m->parts.pair_bytes = q->measured ? pair_bytes : NULL;
    }
    uint64_t id = m->request_id;
    ACTOR_SEND(h->multi, m);
    return id;
}

static void ask_on(struct multi_harness *h, uint64_t read_id, bool over)
{
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ_ON, release_read_request);
    m->request_id = over ? 0 : REQUEST_ID(0, ++h->request);
    m->deadline_us = h->now_us + SECOND_US;
    m->read_id = read_id;
    m->over = over;
    ACTOR_SEND(h->multi, m);
}

/* The next reply, while everything moves and clients write. */
static struct client_reply *await(struct multi_harness *h, bool busy)
{
    struct client_reply *reply = NULL;
    for (int i = 0; i < 5000 && reply == NULL; i++) {
        if (busy && random_below(&h->seed, 20) == 0) {
            write_some(h);
        }
        if (busy && random_below(&h->seed, 60) == 0 && h->revision > h->compact_revision + 1) {
            int64_t since = h->revision - h->compact_revision;
            harness_compact(h, h->compact_revision + 1 + (int64_t)random_below(&h->seed, (uint64_t)since));
        }
        if (busy && random_below(&h->seed, 20) == 0) {
            harness_flush(&h->groups[random_below(&h->seed, MULTI_GROUPS)]);
        }
        harness_step(h);
        reply = (struct client_reply *)harness_find(h->client, CLIENT_REPLY);
    }
    return reply;
}

static struct result *expected(struct multi_harness *h, const struct query *query, int64_t revision)
{
    struct query *q = query_create(query);
    bool done = false;
    q->at_revision = revision;
    struct kv_read *read = kv_read_start(h->reference.kv, &q);
    while (!done) {
        CU_ASSERT_EQUAL_FATAL(kv_read_step(h->reference.kv, read, 1000, &done), OK);
    }
    kv_release(h->reference.kv);
    return kv_read_finish(&read);
}

static void compare_pairs(const struct result *found, const struct result *wanted)
{
    CU_ASSERT_EQUAL_FATAL(found->kv_count, wanted->kv_count);
    for (size_t i = 0; i < found->kv_count; i++) {
        const struct key_value *a = &found->kvs[i];
        const struct key_value *b = &wanted->kvs[i];
        CU_ASSERT_TRUE(view_equal(a->key, b->key));
        CU_ASSERT_TRUE(view_equal(a->value, b->value));
        CU_ASSERT_EQUAL(a->mod_revision, b->mod_revision);
        CU_ASSERT_EQUAL(a->create_revision, b->create_revision);
        CU_ASSERT_EQUAL(a->version, b->version);
    }
}

/* ---- tests --------------------------------------------------------------------------------------------------- */

struct counts {
    size_t parts, compacted, future, restarted;
};

static void one_range(struct multi_harness *h, struct counts *counts)
{
    struct asked q;
    draw_query(h, &q);
    uint64_t id = ask(h, &q);
    struct client_reply *reply = await(h, true);
    CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
    CU_ASSERT_EQUAL_FATAL(reply->error, OK);
    CU_ASSERT_EQUAL(reply->request_id, id);
    struct result *first = reply->result;
    if (first->error != OK) { /* only for a revision that the client has named */
        CU_ASSERT_TRUE(first->error == ERR_COMPACTED ? q.query.revision < h->compact_revision
                                                     : q.query.revision > q.known);
        CU_ASSERT_TRUE(q.query.revision > 0);
        CU_ASSERT_TRUE(first->error != ERR_COMPACTED || first->compact_revision > q.query.revision);
        counts->compacted += first->error == ERR_COMPACTED;
        counts->future += first->error == ERR_FUTURE_REVISION;
        MSG_FREE(reply);
        return;
    }
    CU_ASSERT_TRUE(first->revision >= q.known);
    int64_t revision = first->revision;
    struct result *wanted = expected(h, &q.query, revision);
    bool comparable = wanted->error == OK; /* otherwise a compaction has come since */
    struct result *all = result_create();
    uint64_t bytes = 0;
    uint64_t whole_bytes = first->whole_bytes;
    bool in_parts = first->partial;
    int64_t count = first->count;
    bool more = first->more;
    for (;;) {
        const struct result *part = reply->result;
        CU_ASSERT_EQUAL(part->error, OK);
        CU_ASSERT_EQUAL(part->revision, revision);
        for (size_t i = 0; i < part->kv_count; i++) {
            result_add(all, &part->kvs[i], false);
            bytes += pair_bytes(&part->kvs[i]);
        }
        if (!part->partial) {
            CU_ASSERT_EQUAL(part->count, count);
            break;
        }
        MSG_FREE(reply);
        counts->parts++;
        ask_on(h, id, false);
        reply = await(h, true);
        CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
        CU_ASSERT_EQUAL_FATAL(reply->error, OK);
    }
    MSG_FREE(reply);
    if (in_parts && q.measured) {
        CU_ASSERT_EQUAL(whole_bytes, bytes);
    }
    if (comparable) {
        CU_ASSERT_EQUAL(count, wanted->count);
        CU_ASSERT_EQUAL(more, wanted->more);
        compare_pairs(all, wanted);
    }
    result_free(&all);
    result_free(&wanted);
}

/* Also that no read of the present fails because of a compaction (traps P9 and P37). */
static void ranges_are_those_of_one_store(void)
{
    struct counts counts = {0};
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct multi_harness *h = mem_zalloc(sizeof(*h));
        struct multi_metrics metrics;
        harness_open(h, seed);
        write_some(h);
        for (int i = 0; i < 60; i++) {
            one_range(h, &counts);
        }
        multi_actor_metrics(h->multi->self, &metrics);
        CU_ASSERT_EQUAL(metrics.reads, 0);
        CU_ASSERT_EQUAL(metrics.steps, 0);
        harness_close(h);
        mem_free(h);
    }
    CU_ASSERT_TRUE(counts.parts > 50);
    CU_ASSERT_TRUE(counts.compacted > 5);
    CU_ASSERT_TRUE(counts.future > 3);
}

static struct asked all_keys(bool in_parts)
{
    return (struct asked){
        .query = {.key = view_of("a", 1), .range_end = view_of("\0", 1)}, .in_parts = in_parts, .measured = true};
}

static void expect_nothing_kept(struct multi_harness *h)
{
    struct multi_metrics metrics;
    for (int i = 0; i < 500; i++) {
        harness_step(h);
    }
    multi_actor_metrics(h->multi->self, &metrics);
    CU_ASSERT_EQUAL(metrics.reads, 0);
    CU_ASSERT_EQUAL(metrics.steps, 0);
    for (size_t i = 0; i < MULTI_GROUPS; i++) {
        CU_ASSERT_EQUAL(kv_held_revision(h->groups[i].kv), INT64_MAX);
    }
}

/* A client may leave between two parts, or while a part is read. No group keeps anything for it. */
static void a_client_that_leaves_frees_its_range(void)
{
    struct multi_harness *h = mem_zalloc(sizeof(*h));
    harness_open(h, 5);
    for (size_t key = 0; key < MULTI_KEYS; key++) {
        harness_put(h, key, view_of_text("a value that takes some room, so that the answer comes in several parts"));
    }
    const struct asked q = all_keys(true);
    for (int i = 0; i < 8; i++) {
        uint64_t id = ask(h, &q);
        struct client_reply *reply = await(h, false);
        CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
        CU_ASSERT_TRUE(reply->result->partial);
        MSG_FREE(reply);
        if (i % 2 == 1) {
            ask_on(h, id, false);
        }
        for (int steps = 0; steps < i; steps++) {
            harness_step(h);
        }
        ask_on(h, id, true);
        expect_nothing_kept(h);
        while ((reply = (struct client_reply *)harness_find(h->client, CLIENT_REPLY)) != NULL) {
            MSG_FREE(reply);
        }
    }
    harness_close(h);
    mem_free(h);
}

/* One group has no leader. A linearizable range is refused. A serializable one gets what this node has. */
static void without_a_leader_only_serializable_ranges_are_answered(void)
{
    struct multi_harness *h = mem_zalloc(sizeof(*h));
    struct client_reply *reply = NULL;
    harness_open(h, 6);
    harness_put(h, 1, view_of_text("first"));
    harness_put(h, MULTI_KEYS - 1, view_of_text("last"));
    expect_nothing_kept(h);
    h->groups[1].leaderless = true;
    struct asked q = all_keys(false);
    (void)ask(h, &q);
    reply = await(h, false);
    CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
    CU_ASSERT_EQUAL(reply->error, ERR_NO_LEADER);
    MSG_FREE(reply);
    q.query.serializable = true;
    (void)ask(h, &q);
    reply = await(h, false);
    CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
    CU_ASSERT_EQUAL_FATAL(reply->error, OK);
    CU_ASSERT_EQUAL(reply->result->kv_count, 2);
    MSG_FREE(reply);
    expect_nothing_kept(h);
    harness_close(h);
    mem_free(h);
}

/* A group does not answer in time. The client has had its error, and nothing is kept. */
static void a_silent_group_ends_the_range_at_its_deadline(void)
{
    struct multi_harness *h = mem_zalloc(sizeof(*h));
    harness_open(h, 7);
    h->groups[2].silent = true;
    const struct asked q = all_keys(false);
    (void)ask(h, &q);
    CU_ASSERT_PTR_NULL(await(h, false));
    h->now_us += 2 * SECOND_US;
    h->groups[2].silent = false;
    CU_ASSERT_PTR_NULL(await(h, false));
    expect_nothing_kept(h);
    harness_close(h);
    mem_free(h);
}

SUITE("node multi range", TEST(ranges_are_those_of_one_store), TEST(a_client_that_leaves_frees_its_range),
      TEST(without_a_leader_only_serializable_ranges_are_answered), TEST(a_silent_group_ends_the_range_at_its_deadline))
