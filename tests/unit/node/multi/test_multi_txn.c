/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_multi_txn.c: a transaction that only reads is answered as if one store had all keys: which branches run, also in
 * nested transactions, and what their ranges return. A store that has all keys gives the expected answers.
 * (src/node/multi/multi_txn.c)
 */
#include "multi_harness.h"

#include <stdlib.h>

#define DEPTH_MAX 3
#define ITEMS_MAX 4

static char names[MULTI_KEYS][2];

static struct view name(size_t key)
{
    return harness_key(key, names[key]);
}

static void write_some(struct multi_harness *h)
{
    for (size_t count = 1 + random_below(&h->seed, 8); count > 0; count--) {
        size_t key = (size_t)random_below(&h->seed, MULTI_KEYS);
        const struct command gone = {.op = COMMAND_DELETE_RANGE, .key = name(key)};
        if (random_below(&h->seed, 3) == 0) {
            harness_write(h, harness_group_of(key), &gone);
        } else {
            harness_put(h, key, view_of(&"abcdef"[random_below(&h->seed, 5)], 1));
        }
    }
}

/* ---- random transactions --------------------------------------------------------------------------------------- */

static void draw_keys(struct multi_harness *h, struct view *key, struct view *range_end)
{
    size_t first = (size_t)random_below(&h->seed, MULTI_KEYS);
    *key = name(first);
    *range_end = view_of(NULL, 0);
    if (random_below(&h->seed, 4) == 0) {
        *range_end = view_of("\0", 1);
    } else if (random_below(&h->seed, 2) == 0 && first + 1 < MULTI_KEYS) {
        *range_end = name(first + 1 + (size_t)random_below(&h->seed, MULTI_KEYS - first - 1));
    }
}

static struct txn_compare draw_compare(struct multi_harness *h)
{
    struct txn_compare c = {.result = (enum txn_compare_result)random_below(&h->seed, 4),
                            .target = (enum txn_compare_target)random_below(&h->seed, 5)};
    draw_keys(h, &c.key, &c.range_end);
    c.number = (int64_t)random_below(&h->seed, 3);
    if (c.target == TXN_MOD || c.target == TXN_CREATE) {
        c.number = (int64_t)random_below(&h->seed, (uint64_t)h->revision);
    }
    c.value = view_of(&"abcdef"[random_below(&h->seed, 5)], 1);
    return c;
}

static struct txn_body *draw_body(struct multi_harness *h, size_t depth);

static struct txn_op draw_op(struct multi_harness *h, size_t depth)
{
    struct txn_op op = {.kind = TXN_RANGE};
    if (depth < DEPTH_MAX && random_below(&h->seed, 3) == 0) {
        return (struct txn_op){.kind = TXN_TXN, .txn = draw_body(h, depth + 1)};
    }
    draw_keys(h, &op.range.key, &op.range.range_end);
    op.range.limit = random_below(&h->seed, 2) == 0 ? 0 : (int64_t)random_below(&h->seed, 6);
    op.range.sort_order = (enum sort_order)random_below(&h->seed, 3);
    op.range.sort_target = (enum sort_target)random_below(&h->seed, 5);
    op.range.keys_only = random_below(&h->seed, 4) == 0;
    op.range.count_only = random_below(&h->seed, 6) == 0;
    return op;
}

static struct txn_op *draw_branch(struct multi_harness *h, size_t depth, size_t *count)
{
    struct txn_op *ops = mem_zalloc(ITEMS_MAX * sizeof(*ops));
    *count = (size_t)random_below(&h->seed, ITEMS_MAX);
    for (size_t i = 0; i < *count; i++) {
        ops[i] = draw_op(h, depth);
    }
    return ops;
}

static struct txn_body *draw_body(struct multi_harness *h, size_t depth)
{
    struct txn_body *body = mem_zalloc(sizeof(*body));
    body->compares = mem_zalloc(ITEMS_MAX * sizeof(*body->compares));
    body->compare_count = (size_t)random_below(&h->seed, 3);
    for (size_t i = 0; i < body->compare_count; i++) {
        body->compares[i] = draw_compare(h);
    }
    body->success = draw_branch(h, depth, &body->success_count);
    body->failure = draw_branch(h, depth, &body->failure_count);
    return body;
}

static void body_free(struct txn_body *body) /* NOLINT(misc-no-recursion): at most DEPTH_MAX */
{
    struct txn_op *branches[] = {body->success, body->failure};
    const size_t counts[] = {body->success_count, body->failure_count};
    for (size_t b = 0; b < 2; b++) {
        for (size_t i = 0; i < counts[b]; i++) {
            if (branches[b][i].kind == TXN_TXN) {
                body_free(branches[b][i].txn);
            }
        }
        mem_free(branches[b]);
    }
    mem_free(body->compares);
    mem_free(body);
}

/* ---- answers ------------------------------------------------------------------------------------------------------ */

static void compare_results(const struct result *found, const struct result *wanted)
{
    CU_ASSERT_EQUAL_FATAL(found->succeeded, wanted->succeeded);
    CU_ASSERT_EQUAL_FATAL(found->response_count, wanted->response_count);
    CU_ASSERT_EQUAL(found->count, wanted->count);
    CU_ASSERT_EQUAL(found->more, wanted->more);
    CU_ASSERT_EQUAL_FATAL(found->kv_count, wanted->kv_count);
    for (size_t i = 0; i < found->kv_count; i++) {
        CU_ASSERT_TRUE(view_equal(found->kvs[i].key, wanted->kvs[i].key));
        CU_ASSERT_TRUE(view_equal(found->kvs[i].value, wanted->kvs[i].value));
        CU_ASSERT_EQUAL(found->kvs[i].mod_revision, wanted->kvs[i].mod_revision);
    }
    for (size_t i = 0; i < found->response_count; i++) {
        const struct result_response *a = &found->responses[i];
        const struct result_response *b = &wanted->responses[i];
        CU_ASSERT_EQUAL_FATAL(a->kind, b->kind);
        CU_ASSERT_TRUE(a->kind == TXN_TXN || a->result->revision == b->result->revision);
        compare_results(a->result, b->result);
    }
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

static struct client_reply *await(struct multi_harness *h)
{
    struct client_reply *reply = NULL;
    for (int i = 0; i < 5000 && reply == NULL; i++) {
        if (random_below(&h->seed, 20) == 0) {
            write_some(h);
        }
        if (random_below(&h->seed, 60) == 0 && h->revision > h->compact_revision + 1) {
            harness_compact(h, h->revision);
        }
        harness_step(h);
        reply = (struct client_reply *)harness_find(h->client, CLIENT_REPLY);
    }
    return reply;
}

/* Returns whether the transaction had the expected answer at hand: no compaction had passed its revision. */
static bool one_txn(struct multi_harness *h)
{
    struct txn_body *body = draw_body(h, 1);
    struct buffer encoded = {0};
    int64_t known = h->revision;
    txn_body_encode(body, &encoded);
    struct query q = {.kind = QUERY_TXN, .body = view_of(encoded.data, encoded.size)};
    struct read_request *m = MSG_NEW(struct read_request, RAFT_READ, release_read_request);
    m->request_id = REQUEST_ID(0, ++h->request);
    m->deadline_us = h->now_us + SECOND_US;
    m->query = query_create(&q);
    ACTOR_SEND(h->multi, m);
    struct client_reply *reply = await(h);
    CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
    CU_ASSERT_EQUAL_FATAL(reply->error, OK);
    CU_ASSERT_EQUAL_FATAL(reply->result->error, OK);
    CU_ASSERT_TRUE(reply->result->revision >= known);
    struct result *wanted = expected(h, &q, reply->result->revision);
    bool comparable = wanted->error == OK;
    if (comparable) {
        compare_results(reply->result, wanted);
    }
    result_free(&wanted);
    MSG_FREE(reply);
    buffer_free(&encoded);
    body_free(body);
    return comparable;
}

static void transactions_are_those_of_one_store(void)
{
    size_t compared = 0;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct multi_harness *h = mem_zalloc(sizeof(*h));
        struct multi_metrics metrics;
        harness_open(h, seed);
        for (int i = 0; i < 150; i++) {
            compared += one_txn(h) ? 1 : 0;
        }
        multi_actor_metrics(h->multi->self, &metrics);
        CU_ASSERT_EQUAL(metrics.reads, 0);
        CU_ASSERT_EQUAL(metrics.steps, 0);
        harness_close(h);
        mem_free(h);
    }
    CU_ASSERT_TRUE(compared > 1000);
}

SUITE("node multi txn", TEST(transactions_are_those_of_one_store))
