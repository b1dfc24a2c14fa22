/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_multi_export.c: the hash of a partitioned store is that of one store with all keys, at any revision and also while
 * clients write and compact. (src/node/multi/multi_export.c, src/node/request/gather.c)
 */
#include "multi_harness.h"
#include "long_run.h"

static void write_one(struct multi_harness *h)
{
    char name[2];
    size_t key = (size_t)random_below(&h->seed, MULTI_KEYS);
    const struct command gone = {.op = COMMAND_DELETE_RANGE, .key = harness_key(key, name)};
    if (random_below(&h->seed, 3) == 0) {
        harness_write(h, harness_group_of(key), &gone);
    } else {
        harness_put(h, key, view_of(&"abcdef"[random_below(&h->seed, 5)], 1));
    }
}

static void ask(struct multi_harness *h, int64_t revision)
{
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
    m->number = REQUEST_ID(0, ++h->request);
    m->hash_revision = revision;
    ACTOR_SEND(h->multi, m);
}

/* Let the actors run until the client has its answer. `busy`: clients write meanwhile. */
static struct client_snapshot *await(struct multi_harness *h, bool busy)
{
    struct client_snapshot *answer = NULL;
    for (int i = 0; answer == NULL && i < 100000; i++) {
        struct harness_group *g = &h->groups[random_below(&h->seed, MULTI_GROUPS)];
        if (busy && random_below(&h->seed, 20) == 0) {
            write_one(h);
        }
        if (busy && random_below(&h->seed, 300) == 0 && h->revision > h->compact_revision + 1) {
            harness_compact(h, h->revision);
        }
        harness_step(h);
        harness_round(g->actors.snapshot, h->now_us);
        harness_write_out(g);
        answer = (struct client_snapshot *)harness_find(h->client, CLIENT_SNAPSHOT);
    }
    CU_ASSERT_PTR_NOT_NULL_FATAL(answer);
    CU_ASSERT_EQUAL(answer->number, REQUEST_ID(0, h->request));
    return answer;
}

/* The hash of the store that has all keys. */
static enum err expected(struct multi_harness *h, int64_t revision, struct kv_hash *out)
{
    struct problem problem = {""};
    struct kv_hasher *hasher = NULL;
    struct kv_batch *batch = kv_seal(h->reference.kv);
    bool done = false;
    if (batch != NULL) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_write(h->reference.writer, batch), OK);
        kv_flushed(h->reference.kv, batch->number);
        kv_batch_free(&batch);
    }
    CU_ASSERT_EQUAL_FATAL(kv_hasher_open(h->reference.folder, 0, 0, &hasher, &problem), OK);
    enum err error = kv_hasher_begin(hasher, revision, true, KV_HASH_STATE);
    while (error == OK && !done) {
        error = kv_hasher_step(hasher, &done);
    }
    if (error == OK) {
        kv_hasher_result(hasher, out);
    }
    kv_hasher_close(&hasher);
    return error;
}

static void expect_nothing_left(struct multi_harness *h)
{
    struct multi_metrics metrics;
    multi_actor_metrics(h->multi->self, &metrics);
    CU_ASSERT_EQUAL(metrics.steps, 0);
    CU_ASSERT_EQUAL(metrics.hashes, 0);
}

static void hashes_are_those_of_one_store(void)
{
    size_t compared = 0;
    for (uint64_t seed = 1; seed <= short_or_long(3, 10); seed++) {
        struct multi_harness *h = mem_zalloc(sizeof(*h));
        harness_open(h, seed);
        for (int i = 0; i < 30; i++) {
            struct kv_hash wanted;
            int64_t known = h->revision;
            int64_t oldest = h->compact_revision > 0 ? h->compact_revision : 1;
            int64_t revision =
                i % 2 == 0 ? 0 : oldest + (int64_t)random_below(&h->seed, (uint64_t)(known - oldest + 1));
            ask(h, revision);
            struct client_snapshot *answer = await(h, i % 3 != 0);
            CU_ASSERT_TRUE(answer->error == OK || (answer->error == ERR_COMPACTED && revision != 0));
            if (answer->error == OK) {
                CU_ASSERT_TRUE(answer->revision >= known);
                CU_ASSERT_EQUAL(answer->hash.revision, revision != 0 ? revision : answer->revision);
                if (expected(h, answer->hash.revision, &wanted) == OK) {
                    CU_ASSERT_EQUAL(answer->hash.hash, wanted.hash);
                    compared++;
                }
            }
            MSG_FREE(answer);
        }
        expect_nothing_left(h);
        harness_close(h);
        mem_free(h);
    }
    CU_ASSERT_TRUE(compared > short_or_long(50, 200));
}

static void impossible_hashes_are_refused(void)
{
    struct multi_harness *h = mem_zalloc(sizeof(*h));
    harness_open(h, 1);
    for (int i = 0; i < 20; i++) {
        write_one(h);
    }
    ask(h, h->revision + 1);
    struct client_snapshot *answer = await(h, false);
    CU_ASSERT_EQUAL(answer->error, ERR_FUTURE_REVISION);
    MSG_FREE(answer);
    harness_compact(h, h->revision);
    ask(h, h->compact_revision - 1);
    answer = await(h, false);
    CU_ASSERT_EQUAL(answer->error, ERR_COMPACTED);
    MSG_FREE(answer);
    h->groups[1].leaderless = true;
    ask(h, 0);
    answer = await(h, false);
    CU_ASSERT_EQUAL(answer->error, ERR_NO_LEADER);
    MSG_FREE(answer);
    expect_nothing_left(h);
    harness_close(h);
    mem_free(h);
}

/* At any moment the client may leave, or its time may end without an answer of a group. */
static void an_abandoned_hash_leaves_nothing(void)
{
    for (int steps = 0; steps < 60; steps++) {
        struct multi_harness *h = mem_zalloc(sizeof(*h));
        harness_open(h, 3);
        write_one(h);
        ask(h, 0);
        for (int i = 0; i < steps; i++) {
            harness_step(h);
        }
        struct snapshot_ack *cancel = MSG_NEW(struct snapshot_ack, APPLY_SNAPSHOT_CANCEL, NULL);
        cancel->number = REQUEST_ID(0, h->request);
        ACTOR_SEND(h->multi, cancel);
        harness_round(h->multi, h->now_us);
        expect_nothing_left(h);
        harness_close(h);
        mem_free(h);
    }
    struct multi_harness *h = mem_zalloc(sizeof(*h));
    harness_open(h, 4);
    h->groups[2].silent = true;
    ask(h, 0);
    for (int i = 0; i < 100; i++) {
        harness_step(h);
    }
    h->now_us += 8 * SECOND_US;
    struct client_snapshot *answer = await(h, false);
    CU_ASSERT_EQUAL(answer->error, ERR_TIMEOUT);
    MSG_FREE(answer);
    expect_nothing_left(h);
    harness_close(h);
    mem_free(h);
}

SUITE("node multi hash", TEST(hashes_are_those_of_one_store), TEST(impossible_hashes_are_refused),
      TEST(an_abandoned_hash_leaves_nothing))
