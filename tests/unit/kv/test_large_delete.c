/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Deletions of very many keys are collected in slices while other entries are applied, and no client can see a
 * difference. Two state machines get the same random entries. One treats every deletion of more than two keys as a
 * large one, the other none. Each answer, each read at any revision and each hash must be equal. Between two slices
 * there are puts of deleted keys, further deletions, leases, flushes and restarts.
 */
#include "fixture.h"

#include "fault_vfs.h"
#include "kv/lease/lease.h"
#include "kv/write/large_delete.h"
#include "long_run.h"

#include <sqlite3.h>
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

static void apply_ops(struct twins *t, struct txn_op *ops, size_t count)
{
    const struct txn_body body = {.success = ops, .success_count = count};
    struct buffer encoded = {0};
    txn_body_encode(&body, &encoded);
    apply(t, &(struct command){
                 .op = COMMAND_TXN, .key = txn_body_first_key(&body), .body = view_of(encoded.data, encoded.size)});
    buffer_free(&encoded);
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
    apply_ops(t, ops, ARRAY_COUNT(ops));
}

/* Overlapping deletes, with puts between them. */
static void some_deletes(struct twins *t)
{
    struct txn_op ops[6];
    char text[ARRAY_COUNT(ops)][2][16];
    for (size_t i = 0; i < ARRAY_COUNT(ops); i++) {
        uint64_t first = below(t, KEYS);
        ops[i] = (struct txn_op){.kind = TXN_PUT, .key = view_of_text(key_text(text[i][0], first))};
        if (below(t, 2) == 0) {
            ops[i].kind = TXN_DELETE_RANGE;
            ops[i].flags = below(t, 4) == 0 ? COMMAND_PREV_KV : 0;
            ops[i].range_end =
                below(t, 4) == 0 ? some_end(t, text[i][1]) : view_of_text(key_text(text[i][1], first + below(t, 8)));
        }
    }
    apply_ops(t, ops, ARRAY_COUNT(ops));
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
    case 5:
        some_deletes(t);
        return;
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
    if (seed % 2 == 0) {
        fixture_agree_on(&t->large, FEATURE_LEVEL_0_6);
        fixture_agree_on(&t->plain, FEATURE_LEVEL_0_6);
    }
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

/* Applies a command for which no client waits. */
static void apply_only(struct fixture *f, const struct command *c)
{
    struct buffer encoded = {0};
    command_encode(c, buffer_extend(&encoded, command_size(c)));
    CU_ASSERT_EQUAL_FATAL(fixture_entry(f, ENTRY_COMMAND, view_of(encoded.data, encoded.size), NULL), OK);
    buffer_free(&encoded);
}

static struct result *transact(struct fixture *f, struct txn_op *ops, size_t count)
{
    const struct txn_body body = {.success = ops, .success_count = count};
    struct buffer encoded = {0};
    txn_body_encode(&body, &encoded);
    struct result *result = fixture_apply(f, &(struct command){.op = COMMAND_TXN,
                                                               .key = txn_body_first_key(&body),
                                                               .body = view_of(encoded.data, encoded.size)});
    buffer_free(&encoded);
    return result;
}

static void put_with_lease(struct fixture *f, const char *key, int64_t lease)
{
    apply_only(f, &(struct command){.op = COMMAND_LEASE_GRANT, .lease_id = lease, .ttl_s = 100});
    apply_only(f, &(struct command){.op = COMMAND_PUT, .key = view_of_text(key), .lease = lease});
}

/* Both once collected all remaining keys in one step. */
static void neither_a_put_nor_a_revoke_completes_a_deletion(void)
{
    struct fixture f;
    char text[64];
    start_with_keys(&f);
    put_with_lease(&f, "k-leased", 7);
    put_with_lease(&f, "other", 7);
    int64_t before = kv_revision(f.kv);
    struct command c = fixture_delete_command("k", "l");
    apply_only(&f, &c);
    fixture_put(&f, "k39", "again");
    apply_only(&f, &(struct command){.op = COMMAND_LEASE_REVOKE, .lease_id = 7});
    CU_ASSERT_TRUE(kv_has_work(f.kv));
    for (int is_flushed = 0; is_flushed < 2; is_flushed++) {
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "k39", before, text), "v");
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "k39", before + 1, text), "(none)");
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "k39", before + 2, text), "again");
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "other", 0, text), "(none)");
        CU_ASSERT_EQUAL(kv_work_all(f.kv), OK);
        fixture_flush(&f);
    }
    fixture_end(&f);
}

static void the_keys_of_a_lease_are_detached_slice_by_slice(void)
{
    struct fixture f;
    char key[16];
    start_with_keys(&f);
    for (uint64_t i = 0; i < KEYS; i++) {
        put_with_lease(&f, key_text(key, i), 7);
    }
    apply_only(&f, &(struct command){.op = COMMAND_LEASE_REVOKE, .lease_id = 7});
    CU_ASSERT_FALSE(lease_exists(f.kv, 7));
    CU_ASSERT_EQUAL(kv_work(f.kv, 10), OK);
    CU_ASSERT_EQUAL(f.kv->leases.keys.count, KEYS - 10);
    put_with_lease(&f, "k20", 7); /* another lease with the same id */
    lease_table_check(&f.kv->leases);
    CU_ASSERT_EQUAL(kv_work_all(f.kv), OK);
    CU_ASSERT_EQUAL(f.kv->leases.keys.count, 1);
    CU_ASSERT_EQUAL(lease_table_find(&f.kv->leases, 7)->key_count, 1);
    fixture_end(&f);
}

/* Returns the digest after a transaction that deletes the keys two by two, and the changes that it has left in memory. */
static uint64_t delete_in_twos(uint64_t large_delete_keys, size_t *rows)
{
    struct fixture f;
    struct txn_op ops[KEYS / 2];
    char text[KEYS + 1][16];
    start_with_keys(&f);
    fixture_agree_on(&f, FEATURE_LEVEL_0_4);
    fixture_flush(&f);
    f.kv->limits.large_delete_keys = large_delete_keys;
    kv_events_want(f.kv, true);
    for (size_t i = 0; i < ARRAY_COUNT(ops); i++) {
        ops[i] = (struct txn_op){.kind = TXN_DELETE_RANGE,
                                 .key = view_of_text(key_text(text[2 * i], 2 * i)),
                                 .range_end = view_of_text(key_text(text[2 * i + 1], 2 * i + 2))};
    }
    struct result *result = transact(&f, ops, ARRAY_COUNT(ops));
    CU_ASSERT_EQUAL(result->responses[ARRAY_COUNT(ops) - 1].result->count, 2);
    result_free(&result);
    *rows = f.kv->overlay.open.row_count;
    CU_ASSERT_EQUAL(f.kv->events.count, *rows);
    uint64_t digest = f.kv->digest;
    fixture_end(&f);
    return digest;
}

/* Members of 0.5 write each of these tombstones at once, and must compute the same digest. */
static void many_small_deletes_become_large_ones(void)
{
    size_t rows = 0;
    uint64_t digest = delete_in_twos(UINT64_MAX, &rows);
    CU_ASSERT_EQUAL(rows, KEYS);
    CU_ASSERT_EQUAL(delete_in_twos(4, &rows), digest);
    CU_ASSERT_EQUAL(rows, 4);
}

/* The apply actor charges kv_read_bytes after each step, and drops a read that is too large. */
static void the_keys_of_a_lease_are_charged_before_they_are_listed(void)
{
    enum { COUNT = 2000 };
    struct fixture f;
    char key[16];
    bool done = false;
    fixture_start(&f);
    for (uint64_t i = 0; i < COUNT; i++) {
        put_with_lease(&f, key_text(key, i), 7);
    }
    struct query *query = query_create(&(struct query){.kind = QUERY_LEASE_TTL, .lease = 7, .want_keys = true});
    struct kv_read *read = kv_read_start(f.kv, &query);
    CU_ASSERT_EQUAL(kv_read_step(f.kv, read, 1, &done), OK);
    CU_ASSERT_FALSE(done);
    uint64_t charged = kv_read_bytes(read);
    CU_ASSERT_EQUAL(kv_read_step(f.kv, read, 1, &done), OK);
    CU_ASSERT_TRUE(done);
    struct result *result = kv_read_finish(&read);
    CU_ASSERT_EQUAL(result->kv_count, COUNT);
    CU_ASSERT(result_memory(result) <= charged);
    result_free(&result);
    fixture_end(&f);
}

/* Returns the digest after 3 MB of keys were deleted as one range, or one by one. */
static uint64_t delete_few_long_keys(bool as_range, size_t *rows)
{
    enum { COUNT = 30, KEY_BYTES = 100000 };
    struct fixture f;
    struct txn_op ops[COUNT];
    char(*keys)[KEY_BYTES + 1] = mem_alloc(COUNT * sizeof(*keys));
    fixture_start(&f);
    fixture_agree_on(&f, FEATURE_LEVEL_0_4);
    for (int i = 0; i < COUNT; i++) {
        (void)snprintf(keys[i], sizeof(keys[i]), "k%02d%0*d", i, KEY_BYTES - 3, 0);
        fixture_put(&f, keys[i], "v");
        ops[i] = (struct txn_op){.kind = TXN_DELETE_RANGE, .key = view_of_text(keys[i])};
    }
    fixture_flush(&f);
    ops[0].range_end = view_of_text(as_range ? "l" : "");
    struct result *result = transact(&f, ops, as_range ? 1 : COUNT);
    result_free(&result);
    *rows = f.kv->overlay.open.row_count;
    uint64_t digest = f.kv->digest;
    fixture_end(&f);
    mem_free(keys);
    return digest;
}

static void a_few_long_keys_are_a_large_deletion(void)
{
    size_t rows = 0;
    uint64_t digest = delete_few_long_keys(false, &rows);
    CU_ASSERT_EQUAL(delete_few_long_keys(true, &rows), digest);
    CU_ASSERT_EQUAL(rows, 0);
}

enum { LONG_KEYS = 24000, LONG_KEY_BYTES = 900 };

/* Deletes 21 MB of keys, whose tombstones change twice as many bytes of pages. The batch is sealed. */
static void delete_long_keys(struct fixture *f)
{
    char key[LONG_KEY_BYTES + 1];
    fault_vfs_install();
    fixture_start(f);
    for (int i = 0; i < LONG_KEYS; i++) {
        (void)snprintf(key, sizeof(key), "k%06d%0*d", i, LONG_KEY_BYTES - 7, 0);
        fixture_put(f, key, "v");
    }
    fixture_flush(f);
    fixture_close(f);
    fixture_open(f);
    CU_ASSERT_EQUAL(fixture_delete(f, "k", "l"), LONG_KEYS);
    fixture_seal(f);
}

static void memory_does_not_grow_with_the_size_of_the_keys(void)
{
    struct fixture f;
    delete_long_keys(&f);
    CU_ASSERT(large_deletes_bytes(f.kv) < (size_t)LONG_KEYS * 20);
    int64_t before = sqlite3_memory_used();
    (void)sqlite3_memory_highwater(1);
    fixture_flush(&f);
    CU_ASSERT(sqlite3_memory_highwater(0) - before < 20 << 20);
    fixture_end(&f);
    fault_vfs_remove();
}

static void a_full_disk_during_a_spill_is_retried(void)
{
    struct fixture f;
    uint64_t hash = 0;
    uint64_t stored_hash = 1;
    delete_long_keys(&f);
    CU_ASSERT_EQUAL(kv_hash(f.kv, &hash), OK);
    kv_release(f.kv);
    for (uint64_t nth = 1; nth < 400; nth = nth * 3 + 1) {
        fault_vfs_arm(FAULT_WRITE, "-wal", nth, SQLITE_FULL, FAULT_STAY);
        CU_ASSERT_EQUAL_FATAL(kv_writer_write(f.writer, f.batch), ERR_DISK_FULL);
    }
    fault_vfs_disarm();
    fixture_flush(&f);
    fixture_close(&f);
    fixture_open(&f);
    CU_ASSERT_EQUAL(kv_hash(f.kv, &stored_hash), OK);
    CU_ASSERT_EQUAL(stored_hash, hash);
    fixture_end(&f);
    fault_vfs_remove();
}

static uint64_t reads_of_deletes(struct fixture *f, size_t count)
{
    struct txn_op ops[100];
    char text[ARRAY_COUNT(ops)][32];
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(text[i], sizeof(text[i]), "k%06zu", i);
        ops[i] =
            (struct txn_op){.kind = TXN_DELETE_RANGE, .key = view_of_text(text[i]), .range_end = view_of_text("l")};
    }
    kv_release(f->kv);
    kv_release_idle(f->kv);
    fault_vfs_arm(FAULT_READ, "", 0, 0, FAULT_ONCE);
    struct result *result = transact(f, ops, count);
    CU_ASSERT_EQUAL(result->error, OK);
    result_free(&result);
    return fault_vfs_matched();
}

/* The tombstones do not fit in the cache, so each pass over them reads the file. */
static void overlapping_deletes_read_each_tombstone_a_few_times(void)
{
    struct fixture f;
    delete_long_keys(&f);
    uint64_t of_pending = reads_of_deletes(&f, 1); /* it only counts the keys of the sealed deletion */
    fixture_flush(&f);
    uint64_t of_one = reads_of_deletes(&f, 1);
    CU_ASSERT(of_pending < of_one * 2 / 3);
    CU_ASSERT(reads_of_deletes(&f, 100) < 2 * of_one);
    fixture_end(&f);
    fault_vfs_remove();
}

SUITE("kv: large deletions", TEST(a_few_long_keys_are_a_large_deletion),
      TEST(the_keys_of_a_lease_are_charged_before_they_are_listed),
      TEST(neither_a_put_nor_a_revoke_completes_a_deletion), TEST(the_keys_of_a_lease_are_detached_slice_by_slice),
      TEST(many_small_deletes_become_large_ones), TEST(memory_does_not_grow_with_the_size_of_the_keys),
      TEST(a_full_disk_during_a_spill_is_retried), TEST(overlapping_deletes_read_each_tombstone_a_few_times),
      TEST(a_waiting_time_to_live_has_the_revision_of_its_keys), TEST(entries_go_on), TEST(nobody_can_tell),
      TEST(cached_keys_are_freed_slice_by_slice))
