/* SPDX-License-Identifier: Apache-2.0 */
/* The requests of a lock's waiters do not read the whole queue, and get the same responses as if they did. */
#include "fixture.h"
#include "kv/state.h"

#define WAITERS 300

/* The order of the keys differs from that of their numbers. */
static const char *key_of(uint64_t waiter, char out[32])
{
    (void)snprintf(out, 32, "lock/%03" PRIu64, waiter * 7 % WAITERS);
    return out;
}

static struct query by_creation(enum sort_order order, int64_t max_create_revision)
{
    struct query q = fixture_range("lock/", "lock0");
    q.limit = 1;
    q.sort_target = SORT_CREATE;
    q.sort_order = order;
    q.max_create_revision = max_create_revision;
    return q;
}

/* Returns the number of slices of one row that the read took. */
static uint64_t expect_waiter(struct fixture *f, struct query q, uint64_t waiter)
{
    char key[32], found[256];
    struct query *moved = query_create(&q);
    struct kv_read *read = kv_read_start(f->kv, &moved);
    uint64_t slices = 0;
    for (bool done = false; !done; slices++) {
        CU_ASSERT_EQUAL_FATAL(kv_read_step(f->kv, read, 1, &done), OK);
    }
    struct result *result = kv_read_finish(&read);
    CU_ASSERT_STRING_EQUAL(fixture_keys(result, found), key_of(waiter, key));
    result_free(&result);
    return slices;
}

static void a_waiter_takes_constant_work(void)
{
    struct fixture f;
    char key[32];
    fixture_start(&f);
    fixture_put(&f, key_of(0, key), "");
    for (uint64_t i = 1; i < WAITERS; i++) {
        fixture_put(&f, key_of(i, key), "");
        uint64_t slices = expect_waiter(&f, by_creation(SORT_ASCEND, 0), 0);
        slices += expect_waiter(&f, by_creation(SORT_DESCEND, kv_revision(f.kv) - 1), i - 1);
        CU_ASSERT(i <= WAIT_QUEUE_KEYS_MIN || slices <= 4);
    }
    for (uint64_t i = 0; i < WAITERS; i++) {
        CU_ASSERT(expect_waiter(&f, by_creation(SORT_ASCEND, 0), i) <= 2);
        CU_ASSERT_EQUAL(fixture_delete(&f, key_of(i, key), ""), 1);
    }
    CU_ASSERT_EQUAL(f.kv->wait_queues.count, 0);
    fixture_end(&f);
}

static void expect_same(const struct result *indexed, const struct result *scanned)
{
    CU_ASSERT_EQUAL(indexed->error, OK);
    CU_ASSERT_EQUAL(indexed->count, scanned->count);
    CU_ASSERT_EQUAL(indexed->more, scanned->more);
    CU_ASSERT_EQUAL(indexed->bytes, scanned->bytes);
    CU_ASSERT_EQUAL_FATAL(indexed->kv_count, scanned->kv_count);
    for (size_t i = 0; i < scanned->kv_count; i++) {
        CU_ASSERT(view_equal(indexed->kvs[i].key, scanned->kvs[i].key));
        CU_ASSERT(view_equal(indexed->kvs[i].value, scanned->kvs[i].value));
        CU_ASSERT_EQUAL(indexed->kvs[i].mod_revision, scanned->kvs[i].mod_revision);
    }
}

/* A filter on the mod revision makes the request read the whole range. */
static void expect_same_as_scan(struct fixture *f, struct query q)
{
    struct result *indexed = fixture_query(f, &q);
    q.min_mod_revision = 1;
    struct result *scanned = fixture_query(f, &q);
    expect_same(indexed, scanned);
    result_free(&indexed);
    result_free(&scanned);
}

/* Keys of one transaction share their create revision. Like a lock request, it then reads its own writes. */
static void put_three(struct fixture *f, uint64_t first, const char *value)
{
    char keys[3][32];
    struct txn_op ops[5];
    ops[3] = ops[4] = (struct txn_op){.kind = TXN_RANGE, .range = by_creation(SORT_DESCEND, 0)};
    ops[4].range.min_mod_revision = 1;
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        ops[i] = (struct txn_op){
            .kind = TXN_PUT, .key = view_of_text(key_of(first + 100 * i, keys[i])), .value = view_of_text(value)};
    }
    const struct txn_body txn = {.success = ops, .success_count = ARRAY_COUNT(ops)};
    struct buffer body = {0};
    txn_body_encode(&txn, &body);
    const struct command command = {.op = COMMAND_TXN, .key = ops[0].key, .body = view_of(body.data, body.size)};
    struct result *result = fixture_apply(f, &command);
    CU_ASSERT_EQUAL_FATAL(result->error, OK);
    expect_same(result->responses[3].result, result->responses[4].result);
    result_free(&result);
    buffer_free(&body);
}

static int64_t random_bound(uint64_t *random, int64_t revision)
{
    const int64_t bounds[] = {0, 0, 0, INT64_MIN, INT64_MAX, revision - (int64_t)random_below(random, 200)};
    uint64_t choice = random_below(random, 2 * ARRAY_COUNT(bounds));
    return bounds[MIN(choice, ARRAY_COUNT(bounds) - 1)];
}

/* There are more overlapping ranges than queues. */
static void queues_change_no_response(void)
{
    struct fixture f;
    char key[32], end[32];
    uint64_t random = 1;
    fixture_start(&f);
    fixture_close(&f);
    f.limits.large_delete_keys = 20;
    fixture_open(&f);
    for (uint64_t i = 1; i < 3000; i++) {
        put_three(&f, random_below(&random, WAITERS), key_of(i, key));
        (void)fixture_delete(&f, key_of(random_below(&random, WAITERS), key), i % 300 == 0 ? "lock0" : "");
        if (i % 70 == 0) {
            fixture_flush(&f);
        }
        int64_t now = kv_revision(f.kv);
        struct query q = by_creation(i % 2 == 0 ? SORT_ASCEND : SORT_DESCEND, random_bound(&random, now));
        (void)snprintf(end, sizeof(end), "lock/%" PRIu64, 290 - random_below(&random, WAIT_QUEUES_MAX + 2));
        q.range_end = view_of_text(end);
        q.min_create_revision = random_bound(&random, now);
        q.revision = i % 5 == 0 ? now - 1 : 0;
        q.keys_only = i % 3 == 0;
        expect_same_as_scan(&f, q);
        wait_queues_check(&f.kv->wait_queues);
    }
    CU_ASSERT_EQUAL(f.kv->wait_queues.count, WAIT_QUEUES_MAX);
    fixture_end(&f);
}

static void a_queue_that_outgrows_its_memory_is_dropped(void)
{
    static char key[KV_WAIT_QUEUES_BYTES_MAX / WAITERS + 64];
    struct fixture f;
    bool had_queue = false;
    fixture_start(&f);
    memset(key, '-', sizeof(key) - 1);
    for (uint64_t i = 0; i < WAITERS; i++) {
        key[strlen(key_of(i, key))] = '-';
        fixture_put(&f, key, "");
        expect_same_as_scan(&f, by_creation(SORT_DESCEND, 0));
        had_queue = had_queue || f.kv->wait_queues.count > 0;
    }
    CU_ASSERT(had_queue);
    CU_ASSERT_EQUAL(f.kv->wait_queues.count, 0);
    fixture_end(&f);
}

SUITE("kv wait queues", TEST(a_waiter_takes_constant_work), TEST(queues_change_no_response),
      TEST(a_queue_that_outgrows_its_memory_is_dropped))
