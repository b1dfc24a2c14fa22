/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Deletions of very many keys are collected in slices while other entries are applied, and no client can see a
 * difference. Two state machines get the same random entries. One treats every deletion of more than two keys as a
 * large one, the other none. Each answer, each read at any revision and each hash must be equal. Between two slices
 * there are puts of deleted keys, further deletions, leases, flushes and restarts.
 */
#include "fixture.h"

#include "kv/lease/lease.h"
#include "long_run.h"

#include <stdio.h>

enum { KEYS = 40, STEPS = 400, LEASES = 3, OWED_MAX = STEPS };

struct twins {
    struct fixture large, plain;
    struct result *owed[OWED_MAX]; /* results that `plain` has returned and `large` will return later */
    size_t owed_first, owed_count;
    uint64_t seed;
    uint64_t deferred;
    int64_t compacted;
};

static uint64_t below(struct twins *t, uint64_t bound)
{
    return random_below(&t->seed, bound);
}

static void same_pair(const struct key_value *a, const struct key_value *b)
{
    CU_ASSERT_TRUE_FATAL(view_equal(a->key, b->key));
    CU_ASSERT_TRUE_FATAL(view_equal(a->value, b->value));
    CU_ASSERT_EQUAL_FATAL(a->create_revision, b->create_revision);
    CU_ASSERT_EQUAL_FATAL(a->mod_revision, b->mod_revision);
    CU_ASSERT_EQUAL_FATAL(a->version, b->version);
    CU_ASSERT_EQUAL_FATAL(a->lease, b->lease);
}

/* Frees both. */
static void same_result(struct result *a, struct result *b)
{
    CU_ASSERT_EQUAL_FATAL(a->error, b->error);
    CU_ASSERT_EQUAL_FATAL(a->revision, b->revision);
    CU_ASSERT_EQUAL_FATAL(a->count, b->count);
    CU_ASSERT_EQUAL_FATAL(a->succeeded, b->succeeded);
    CU_ASSERT_EQUAL_FATAL(a->kv_count, b->kv_count);
    for (size_t i = 0; i < a->kv_count; i++) {
        same_pair(&a->kvs[i], &b->kvs[i]);
    }
    CU_ASSERT_EQUAL_FATAL(a->response_count, b->response_count);
    for (size_t i = 0; i < a->response_count; i++) {
        CU_ASSERT_EQUAL_FATAL(a->responses[i].result->count, b->responses[i].result->count);
        CU_ASSERT_EQUAL_FATAL(a->responses[i].result->kv_count, b->responses[i].result->kv_count);
    }
    result_free(&a);
    result_free(&b);
}

static void take_answers(struct twins *t)
{
    uint64_t request_id = 0;
    struct result *late = NULL;
    while ((late = kv_take_answer(t->large.kv, &request_id)) != NULL) {
        CU_ASSERT_TRUE_FATAL(t->owed_count > 0);
        same_result(late, t->owed[t->owed_first++]);
        t->owed_count--;
    }
}

static void apply(struct twins *t, const struct command *c)
{
    size_t size = command_size(c);
    uint8_t *encoded = mem_alloc(size);
    struct result *large = NULL;
    struct result *plain = NULL;
    command_encode(c, encoded);
    CU_ASSERT_EQUAL_FATAL(fixture_entry(&t->large, ENTRY_COMMAND, view_of(encoded, size), &large), OK);
    CU_ASSERT_EQUAL_FATAL(fixture_entry(&t->plain, ENTRY_COMMAND, view_of(encoded, size), &plain), OK);
    mem_free(encoded);
    CU_ASSERT_EQUAL_FATAL(kv_revision(t->large.kv), kv_revision(t->plain.kv));
    if (large == NULL) {
        t->deferred++;
        t->owed[t->owed_first + t->owed_count++] = plain;
    } else {
        same_result(large, plain);
    }
    take_answers(t);
}

static const char *key_text(char out[16], uint64_t number)
{
    (void)snprintf(out, 16, "k%02u", (unsigned)number);
    return out;
}

/* A store of KEYS keys, in which a deletion of more than two is a large one. */
static void start_with_keys(struct fixture *f)
{
    char key[16];
    fixture_start(f);
    fixture_close(f);
    f->limits.large_delete_keys = 2;
    fixture_open(f);
    for (uint64_t i = 0; i < KEYS; i++) {
        fixture_put(f, key_text(key, i), "v");
    }
}

static struct view some_end(struct twins *t, char out[16])
{
    static const uint8_t zero = 0;
    return below(t, 4) == 0 ? view_of(&zero, 1) : view_of_text(key_text(out, below(t, KEYS + 1)));
}

static void some_txn(struct twins *t)
{
    char text[4][16];
    struct txn_op ops[] = {
        {.kind = TXN_DELETE_RANGE, .key = view_of_text(key_text(text[0], below(t, KEYS))), .flags = COMMAND_PREV_KV},
        {.kind = TXN_DELETE_RANGE, .key = view_of_text("k0"), .range_end = view_of_text(key_text(text[3], 15))},
        {.kind = TXN_PUT, .key = view_of_text(key_text(text[2], 20 + below(t, 20))), .value = view_of_text("t")},
        {.kind = TXN_RANGE, .range = {.key = view_of_text("k"), .range_end = view_of_text("l")}},
    };
    ops[0].range_end = view_of_text(key_text(text[1], KEYS));
    /* the API refuses a put after a range delete of the same key */
    ops[0].range_end = view_compare(ops[0].range_end, ops[2].key) > 0 ? ops[2].key : ops[0].range_end;
    const struct txn_body body = {.success = ops, .success_count = ARRAY_COUNT(ops)};
    struct buffer encoded = {0};
    txn_body_encode(&body, &encoded);
    apply(t, &(struct command){
                 .op = COMMAND_TXN, .key = txn_body_first_key(&body), .body = view_of(encoded.data, encoded.size)});
    buffer_free(&encoded);
}

static void some_entry(struct twins *t)
{
    char text[2][16];
    struct command c = {.op = COMMAND_PUT, .key = view_of_text(key_text(text[0], below(t, KEYS)))};
    switch (below(t, 16)) {
    case 0:
    case 1:
        c.op = COMMAND_DELETE_RANGE;
        c.flags = below(t, 2) == 0 ? COMMAND_PREV_KV : 0;
        c.range_end = below(t, 4) == 0 ? (struct view){0} : some_end(t, text[1]);
        break;
    case 2:
        some_txn(t);
        return;
    case 3:
        c = (struct command){.op = COMMAND_LEASE_GRANT, .lease_id = 1 + (int64_t)below(t, LEASES), .ttl_s = 100};
        break;
    case 4:
        c = (struct command){.op = COMMAND_LEASE_REVOKE, .lease_id = 1 + (int64_t)below(t, LEASES)};
        break;
    default:
        c.value = view_of_text(key_text(text[1], below(t, 100)));
        c.lease = below(t, 2) == 0 ? 0 : 1 + (int64_t)below(t, LEASES);
        c.flags = below(t, 4) == 0 ? COMMAND_PREV_KV : 0;
        break;
    }
    apply(t, &c);
}

static void some_read(struct twins *t)
{
    char text[2][16];
    int64_t revision = kv_revision(t->plain.kv);
    struct query q = {.key = view_of_text(key_text(text[0], below(t, KEYS))),
                      .revision = below(t, 2) == 0 ? 0 : 1 + (int64_t)below(t, (uint64_t)revision)};
    q.range_end = below(t, 3) == 0 ? (struct view){0} : some_end(t, text[1]);
    q.count_only = below(t, 3) == 0;
    q.limit = below(t, 3) == 0 ? 1 + (int64_t)below(t, 5) : 0;
    same_result(fixture_query_sliced(&t->large, &q, 1 + below(t, 9)), fixture_query(&t->plain, &q));
}

static void some_flush(struct twins *t)
{
    switch (below(t, 3)) {
    case 0:
        fixture_seal(&t->large);
        return;
    case 1:
        fixture_write(&t->large);
        return;
    default:
        fixture_tell(&t->large);
        return;
    }
}

static void same_hash(struct twins *t)
{
    uint64_t large = 0;
    uint64_t plain = 1;
    CU_ASSERT_EQUAL_FATAL(kv_hash(t->large.kv, &large), OK);
    CU_ASSERT_EQUAL_FATAL(kv_hash(t->plain.kv, &plain), OK);
    CU_ASSERT_EQUAL_FATAL(large, plain);
    kv_release(t->large.kv);
    kv_release(t->plain.kv);
    take_answers(t);
}

static void restart(struct twins *t)
{
    CU_ASSERT_EQUAL_FATAL(kv_work_all(t->large.kv), OK);
    take_answers(t);
    fixture_flush(&t->large);
    fixture_close(&t->large);
    fixture_open(&t->large);
}

static uint64_t run_seed(uint64_t seed)
{
    struct twins *t = mem_zalloc(sizeof(*t));
    t->seed = seed + 1;
    fixture_start(&t->large);
    fixture_start(&t->plain);
    fixture_close(&t->large);
    fixture_close(&t->plain);
    t->large.limits.large_delete_keys = 2;
    t->plain.limits.large_delete_keys = UINT64_MAX;
    fixture_open(&t->large);
    fixture_open(&t->plain);
    for (int step = 0; step < STEPS; step++) {
        uint64_t what = below(t, 100);
        if (what < 50) {
            some_entry(t);
        } else if (what < 65) {
            CU_ASSERT_EQUAL_FATAL(kv_work(t->large.kv, 1 + below(t, 5)), OK);
            take_answers(t);
        } else if (what < 80) {
            some_read(t);
        } else if (what < 97) {
            some_flush(t);
        } else if (what < 99) {
            same_hash(t);
        } else {
            restart(t);
        }
        kv_release(t->large.kv);
    }
    same_hash(t);
    restart(t);
    same_hash(t);
    CU_ASSERT_EQUAL(t->owed_count, 0);
    uint64_t deferred = t->deferred;
    fixture_end(&t->large);
    fixture_end(&t->plain);
    mem_free(t);
    return deferred;
}

static void nobody_can_tell(void)
{
    uint64_t deferred = 0;
    const uint64_t seeds = short_or_long(12, 60);
    for (uint64_t seed = 0; seed < seeds; seed++) {
        deferred += run_seed(seed);
    }
    CU_ASSERT_TRUE(deferred > seeds);
}

/* The entries after it do not wait, and readers of its range see the whole deletion at once. */
static void entries_go_on(void)
{
    struct fixture f;
    char text[64];
    start_with_keys(&f);
    struct command c = fixture_delete_command("k", "l");
    size_t size = command_size(&c);
    uint8_t *encoded = mem_alloc(size);
    struct result *result = NULL;
    command_encode(&c, encoded);
    CU_ASSERT_EQUAL(fixture_entry(&f, ENTRY_COMMAND, view_of(encoded, size), &result), OK);
    mem_free(encoded);
    CU_ASSERT_PTR_NULL(result);
    CU_ASSERT_TRUE(kv_has_work(f.kv));
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "k07", 0, text), "(none)");
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "k07", KEYS + 1, text), "v");
    fixture_put(&f, "other", "1");
    fixture_put(&f, "k-new", "2"); /* in the range, but newer than the deletion */
    CU_ASSERT_EQUAL(fixture_delete(&f, "k-new", ""), 1);
    CU_ASSERT_TRUE(kv_has_work(f.kv));
    CU_ASSERT_PTR_NULL(kv_seal(f.kv)); /* the batch needs all tombstones */
    uint64_t request_id = 0;
    CU_ASSERT_PTR_NULL(kv_take_answer(f.kv, &request_id));
    for (int slices = 0; kv_has_work(f.kv); slices++) {
        CU_ASSERT_TRUE_FATAL(slices < KEYS);
        CU_ASSERT_EQUAL(kv_work(f.kv, 3), OK);
    }
    result = kv_take_answer(f.kv, &request_id);
    CU_ASSERT_PTR_NOT_NULL_FATAL(result);
    CU_ASSERT_EQUAL(result->count, KEYS);
    CU_ASSERT_EQUAL(result->revision, KEYS + 2);
    result_free(&result);
    fixture_end(&f);
}

/* Freeing a full cache at the flush held up all requests for a quarter of a second. */
static void cached_keys_are_freed_slice_by_slice(void)
{
    struct fixture f;
    uint8_t encoded[128];
    struct result *result = NULL;
    start_with_keys(&f);
    fixture_flush(&f);
    struct command c = fixture_delete_command("k", "l");
    command_encode(&c, encoded);
    CU_ASSERT_EQUAL(fixture_entry(&f, ENTRY_COMMAND, view_of(encoded, command_size(&c)), &result), OK);
    size_t cached = f.kv->overlay.clean_count;
    CU_ASSERT_EQUAL(kv_work(f.kv, 10), OK);
    CU_ASSERT_EQUAL(f.kv->overlay.clean_count, cached - 10);
    fixture_end(&f);
}

/* The keys of a lease are read only after the deletion. They are then those of a later revision, and the answer must say so. */
static void a_waiting_time_to_live_has_the_revision_of_its_keys(void)
{
    struct fixture f;
    uint8_t encoded[128];
    struct result *result = NULL;
    start_with_keys(&f);
    struct command c = fixture_delete_command("k", "l");
    command_encode(&c, encoded);
    CU_ASSERT_EQUAL(fixture_entry(&f, ENTRY_COMMAND, view_of(encoded, command_size(&c)), &result), OK);
    struct query *query = query_create(&(struct query){.kind = QUERY_LEASE_TTL, .lease = 1, .want_keys = true});
    struct kv_read *read = kv_read_start(f.kv, &query);
    bool done = false;
    CU_ASSERT_EQUAL(kv_read_step(f.kv, read, 1, &done), OK);
    CU_ASSERT_FALSE(done);
    fixture_put(&f, "other", "1");
    CU_ASSERT_EQUAL(kv_work_all(f.kv), OK);
    CU_ASSERT_EQUAL(kv_read_step(f.kv, read, 1, &done), OK);
    CU_ASSERT_TRUE(done);
    result = kv_read_finish(&read);
    CU_ASSERT_EQUAL(result->revision, KEYS + 3);
    result_free(&result);
    fixture_end(&f);
}

SUITE("kv: large deletions", TEST(a_waiting_time_to_live_has_the_revision_of_its_keys), TEST(entries_go_on),
      TEST(nobody_can_tell), TEST(cached_keys_are_freed_slice_by_slice))
