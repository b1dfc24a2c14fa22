/* SPDX-License-Identifier: Apache-2.0 */
/* A store whose reads miss the page cache at random gives the same responses as one whose reads never do. */
#include "fixture.h"

#include "fault_vfs.h"
#include "kv/state.h"
#include "long_run.h"

#define KEYS       600
#define KEY_BYTES  150 /* so that `current` has many pages */
#define MISS_EVERY 5

static uint8_t filler[9000];

struct twins {
    struct fixture warm, cold;
    uint64_t random;
    uint64_t interruptions, held_entries;
    char names[8][KEY_BYTES + 1];
    size_t name_count;
};

static uint64_t draw(struct twins *t, uint64_t bound)
{
    return random_below(&t->random, bound);
}

/* Valid for a few more calls. */
static struct view key_of(struct twins *t, uint64_t number)
{
    char *name = t->names[t->name_count++ % ARRAY_COUNT(t->names)];
    (void)snprintf(name, KEY_BYTES + 1, "%0*" PRIu64, KEY_BYTES, number);
    return view_of(name, KEY_BYTES);
}

/* Some values overflow their page, and some have a tail. */
static struct view draw_value(struct twins *t)
{
    static const size_t sizes[] = {0, 10, 300, 2000, 2000, 8000};
    return view_of(filler + draw(t, 1000), sizes[draw(t, ARRAY_COUNT(sizes))]);
}

static struct query draw_range(struct twins *t)
{
    uint64_t first = draw(t, KEYS);
    uint64_t revisions = (uint64_t)kv_revision(t->warm.kv);
    struct query q = {.key = key_of(t, first), .keys_only = draw(t, 6) == 0, .count_only = draw(t, 6) == 0};
    q.range_end = draw(t, 4) == 0 ? q.range_end : key_of(t, first + 1 + draw(t, KEYS / 3));
    q.limit = draw(t, 2) == 0 ? 0 : (int64_t)draw(t, 60);
    q.revision = draw(t, 2) == 0 ? 0 : 1 + (int64_t)draw(t, revisions);
    q.min_mod_revision = draw(t, 5) != 0 ? 0 : (int64_t)draw(t, revisions);
    if (draw(t, 4) == 0) {
        q.sort_order = (enum sort_order)draw(t, SORT_DESCEND + 1);
        q.sort_target = (enum sort_target)draw(t, SORT_VALUE + 1);
    }
    return q;
}

/* ---- comparing ------------------------------------------------------------------------------------- */

static void describe_range(const struct result *r, struct buffer *out)
{
    const uint64_t numbers[] = {r->error,     (uint64_t)r->revision, (uint64_t)r->count, r->more,
                                r->succeeded, r->whole_bytes,        r->whole_pairs,     r->kv_count};
    buffer_append(out, numbers, sizeof(numbers));
    for (const struct key_value *pair = r->kvs; r->kv_count > 0 && pair < r->kvs + r->kv_count; pair++) {
        buffer_view(out, pair->key);
        buffer_view(out, pair->value);
        buffer_u64(out, (uint64_t)pair->mod_revision);
    }
}

/* Frees the result. */
static void describe(struct result *r, struct buffer *out)
{
    describe_range(r, out);
    for (size_t i = 0; i < r->response_count; i++) {
        describe_range(r->responses[i].result, out);
    }
    result_free(&r);
}

static void expect_equal(struct buffer *warm, struct buffer *cold)
{
    CU_ASSERT_TRUE_FATAL(view_equal(view_of(warm->data, warm->size), view_of(cold->data, cold->size)));
    buffer_free(warm);
    buffer_free(cold);
}

static size_t pair_bytes(const struct key_value *pair)
{
    return pair->key.size + pair->value.size;
}

/* Returns the number of interruptions. SQLite's own cache is emptied first. */
static uint64_t run_query(struct kv *kv, const struct query *q, const struct kv_parts *parts, struct buffer *out)
{
    struct query *moved = query_create(q);
    struct kv_read *read = kv_read_start(kv, &moved);
    uint64_t interruptions = 0;
    kv_release(kv);
    kv_release_idle(kv);
    if (parts != NULL) {
        kv_read_in_parts(read, parts);
    }
    for (bool done = false; !done;) {
        struct extents missing = {0};
        kv_release(kv);
        enum err error = kv_read_try(kv, read, 50, (size_t)1 << (interruptions % 8), &done, &missing);
        CU_ASSERT_EQUAL_FATAL(error, missing.count > 0 ? ERR_COLD : OK);
        interruptions += missing.count > 0;
        mem_free(missing.items);
        if (done && kv_read_is_partial(read)) {
            describe(kv_read_part(read), out);
            done = false;
        }
    }
    describe(kv_read_finish(&read), out);
    return interruptions;
}

static void compare_query(struct twins *t, const struct query *q, const struct kv_parts *parts, uint64_t miss_every)
{
    struct buffer warm = {0}, cold = {0};
    CU_ASSERT_EQUAL(run_query(t->warm.kv, q, parts, &warm), 0);
    fault_vfs_miss(miss_every);
    t->interruptions += run_query(t->cold.kv, q, parts, &cold);
    fault_vfs_miss(0);
    expect_equal(&warm, &cold);
}

/* The cold twin looks ahead first. */
static void compare_command(struct twins *t, const struct command *c)
{
    struct buffer warm = {0}, cold = {0}, bytes = {0};
    struct extents missing = {0};
    command_encode(c, buffer_extend(&bytes, command_size(c)));
    const struct entry entry = {.type = ENTRY_COMMAND, .data = view_of(bytes.data, bytes.size)}, *next = &entry;
    describe(fixture_apply(&t->warm, c), &warm);
    kv_release(t->cold.kv);
    kv_release_idle(t->cold.kv);
    fault_vfs_miss(MISS_EVERY);
    t->held_entries += kv_look_ahead(t->cold.kv, &next, 1, 0, &missing) == 0;
    describe(fixture_apply(&t->cold, c), &cold);
    fault_vfs_miss(0);
    expect_equal(&warm, &cold);
    mem_free(missing.items);
    buffer_free(&bytes);
}

/* ---- the workload ---------------------------------------------------------------------------------- */

static void run_txn(struct twins *t, bool writes)
{
    struct txn_compare compare = {.target = TXN_VALUE, .result = TXN_GREATER, .key = key_of(t, draw(t, KEYS))};
    struct txn_op ops[] = {{.kind = TXN_RANGE, .range = draw_range(t)}, {.kind = TXN_RANGE, .range = draw_range(t)}};
    if (writes) {
        ops[0] = (struct txn_op){.kind = TXN_PUT, .flags = COMMAND_PREV_KV, .key = compare.key, .value = draw_value(t)};
    }
    const struct txn_body body = {&compare, 1, ops, 2, ops + 1, 1};
    struct buffer bytes = {0};
    txn_body_encode(&body, &bytes);
    const struct view encoded = view_of(bytes.data, bytes.size);
    if (writes) {
        compare_command(t, &(struct command){.op = COMMAND_TXN, .key = compare.key, .body = encoded});
    } else {
        compare_query(t, &(struct query){.kind = QUERY_TXN, .body = encoded}, NULL, MISS_EVERY);
    }
    buffer_free(&bytes);
}

static void change_something(struct twins *t)
{
    uint64_t first = draw(t, KEYS), kind = draw(t, 20);
    struct command c = {.op = COMMAND_PUT, .key = key_of(t, first), .flags = kind % 2 == 0 ? COMMAND_PREV_KV : 0};
    if (kind < 2) {
        c.op = COMMAND_DELETE_RANGE;
        c.range_end = key_of(t, first + draw(t, 6));
    } else {
        c.value = draw_value(t);
    }
    compare_command(t, &c);
}

static void flush_both(struct twins *t)
{
    fixture_flush(&t->warm);
    fault_vfs_miss(MISS_EVERY);
    fixture_flush(&t->cold);
    fault_vfs_miss(0);
}

static void twins_start(struct twins *t, uint64_t seed, uint64_t cache_bytes)
{
    *t = (struct twins){.random = seed};
    for (size_t i = 0; i < sizeof(filler); i++) {
        filler[i] = (uint8_t)draw(t, 256);
    }
    fault_vfs_install();
    struct fixture *const both[] = {&t->warm, &t->cold};
    for (size_t i = 0; i < ARRAY_COUNT(both); i++) {
        fixture_start(both[i]);
        fixture_close(both[i]);
        both[i]->limits.cache_bytes_max = both[i]->limits.key_cache_bytes_max = cache_bytes;
        fixture_open(both[i]);
    }
    for (size_t i = 0; i < (size_t)2 * KEYS; i++) {
        change_something(t);
    }
    flush_both(t);
}

static void twins_end(struct twins *t)
{
    uint64_t warm = 0, cold = 0;
    CU_ASSERT_EQUAL(kv_hash(t->warm.kv, &warm), OK);
    CU_ASSERT_EQUAL(kv_hash(t->cold.kv, &cold), OK);
    CU_ASSERT_EQUAL(warm, cold);
    fixture_end(&t->warm);
    fixture_end(&t->cold);
    fault_vfs_remove();
}

static void run_round(struct twins *t)
{
    const struct kv_parts parts = {.bytes_max = 1 + draw(t, 30000),
                                   .first_pairs_max = 1 + draw(t, 50),
                                   .pair_bytes = draw(t, 3) == 0 ? NULL : pair_bytes};
    const struct query range = draw_range(t);
    compare_query(t, &range, draw(t, 3) == 0 ? NULL : &parts, MISS_EVERY);
    run_txn(t, draw(t, 2) == 0);
    change_something(t);
    if (draw(t, 20) == 0) {
        struct query sizes = fixture_everything();
        sizes.kind = QUERY_SIZES;
        sizes.body = view_of_text("5");
        compare_query(t, &sizes, NULL, MISS_EVERY);
        flush_both(t);
    }
}

static void misses_change_no_response(void)
{
    static const uint64_t cache_bytes[] = {0, 20000, 1 << 20};
    for (size_t i = 0; i < ARRAY_COUNT(cache_bytes); i++) {
        struct twins t;
        twins_start(&t, i, cache_bytes[i]);
        for (uint64_t round = 0; round < short_or_long(150, 1500); round++) {
            run_round(&t);
        }
        CU_ASSERT_TRUE(t.interruptions > 100);
        CU_ASSERT_TRUE(t.held_entries > 10);
        twins_end(&t);
    }
}

static void a_read_finishes_although_its_pages_never_stay_cached(void)
{
    struct twins t;
    twins_start(&t, 1, 0);
    const struct query all = fixture_everything();
    compare_query(&t, &all, NULL, 1);
    CU_ASSERT_TRUE(t.interruptions > 0);
    twins_end(&t);
}

/* The most extents that one slice asks for, while every other lookup misses. */
static size_t most_misses(struct twins *t, size_t misses_wanted)
{
    const struct query all = fixture_everything();
    struct query *moved = query_create(&all);
    struct kv_read *read = kv_read_start(t->cold.kv, &moved);
    size_t most = 0;
    kv_release(t->cold.kv);
    kv_release_idle(t->cold.kv);
    fault_vfs_miss(2);
    for (bool done = false; !done;) {
        struct extents missing = {0};
        enum err error = kv_read_try(t->cold.kv, read, 50, misses_wanted, &done, &missing);
        CU_ASSERT_EQUAL_FATAL(error, missing.count > 0 ? ERR_COLD : OK);
        most = MAX(most, missing.count);
        mem_free(missing.items);
    }
    fault_vfs_miss(0);
    struct result *result = kv_read_finish(&read);
    result_free(&result);
    return most;
}

/* One miss can bring the next leaves along, so the limit is not exact. */
static void a_list_looks_ahead_only_as_far_as_wanted(void)
{
    struct twins t;
    twins_start(&t, 1, 0);
    size_t few = most_misses(&t, 1), many = most_misses(&t, 32);
    CU_ASSERT_TRUE(few > 0);
    CU_ASSERT_TRUE(2 * few < many);
    twins_end(&t);
}

/* A cold list evicts the history of a hot key. Its puts must not queue behind the reads of that list. */
static void puts_of_a_hot_key_need_no_page(void)
{
    struct twins t;
    twins_start(&t, 1, 1 << 20);
    const struct command c = fixture_put_command("hot", "value");
    struct buffer bytes = {0};
    command_encode(&c, buffer_extend(&bytes, command_size(&c)));
    const struct entry entry = {.type = ENTRY_COMMAND, .data = view_of(bytes.data, bytes.size)}, *next = &entry;
    const int64_t first = kv_revision(t.cold.kv) + 1;
    for (int puts = 0; puts < 100; puts++) {
        struct extents missing = {0};
        fixture_put(&t.warm, "hot", "value");
        kv_release(t.cold.kv);
        kv_reader_release_idle(t.cold.kv->reader); /* empties SQLite's own cache */
        fault_vfs_miss(puts > 0 ? 1 : 0);
        CU_ASSERT_EQUAL(kv_look_ahead(t.cold.kv, &next, 1, 0, &missing), 1);
        fixture_put(&t.cold, "hot", "value");
        fault_vfs_miss(0);
        mem_free(missing.items);
        compare_query(&t, &(struct query){.key = c.key}, NULL, 0); /* keeps it in the cache */
        flush_both(&t);
    }
    for (int64_t revision = first; revision <= kv_revision(t.cold.kv); revision++) {
        compare_query(&t, &(struct query){.key = c.key, .revision = revision}, NULL, 0);
    }
    buffer_free(&bytes);
    twins_end(&t);
}

SUITE("kv: reads that miss the page cache", TEST(misses_change_no_response),
      TEST(a_read_finishes_although_its_pages_never_stay_cached), TEST(a_list_looks_ahead_only_as_far_as_wanted),
      TEST(puts_of_a_hot_key_need_no_page))
