/* SPDX-License-Identifier: Apache-2.0 */
/* test_cache.c: which values a list or a read finds in memory. */
#include "fixture.h"
#include "kv/state.h"

#define KEYS 200

static void fill(struct fixture *f, uint64_t cache_bytes)
{
    fixture_start(f);
    f->limits.cache_bytes_max = cache_bytes;
    fixture_close(f);
    fixture_open(f);
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "k%03d", i * 77 % KEYS); /* kv.db has the values in another order */
        fixture_put(f, key, key);
    }
    fixture_flush(f);
}

static uint64_t disk_reads_of_a_list(struct fixture *f)
{
    uint64_t before = f->kv->history_disk_reads;
    const struct query all = fixture_everything();
    struct result *r = fixture_query(f, &all);
    CU_ASSERT_EQUAL(r->kv_count, KEYS);
    for (size_t i = 0; i < r->kv_count; i++) {
        CU_ASSERT_TRUE(view_equal(r->kvs[i].key, r->kvs[i].value));
    }
    result_free(&r);
    return f->kv->history_disk_reads - before;
}

static void written_and_listed_values_stay_until_the_node_rests(void)
{
    struct fixture f;
    fill(&f, 1 << 20);
    CU_ASSERT_EQUAL(disk_reads_of_a_list(&f), 0);
    kv_release_idle(f.kv);
    CU_ASSERT_EQUAL(f.kv->overlay.cache_bytes, 0);
    CU_ASSERT_EQUAL(disk_reads_of_a_list(&f), KEYS);
    CU_ASSERT_EQUAL(disk_reads_of_a_list(&f), 0);
    fixture_end(&f);
}

static void a_large_list_fills_half_of_the_cache_and_evicts_nothing(void)
{
    struct fixture f;
    char value[64];
    fill(&f, 4096);
    kv_release_idle(f.kv);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "k199", 0, value), "k199");
    CU_ASSERT_EQUAL(disk_reads_of_a_list(&f), KEYS - 1);
    CU_ASSERT_TRUE(f.kv->overlay.cache_bytes > 1024 && f.kv->overlay.cache_bytes <= 2048);
    fixture_end(&f);
}

static void a_rest_keeps_changes_that_are_not_on_the_disk(void)
{
    struct fixture f;
    char value[64];
    fill(&f, 1 << 20);
    fixture_put(&f, "k000", "new");
    kv_release_idle(f.kv);
    CU_ASSERT_EQUAL(f.kv->overlay.cache_bytes, 0);
    fixture_seal(&f);
    kv_release_idle(f.kv);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "k000", 0, value), "new");
    fixture_end(&f);
}

static void a_cache_that_the_operator_has_raised_stays(void)
{
    struct fixture f;
    fill(&f, OVERLAY_IDLE_BYTES_MAX + 1);
    kv_release_idle(f.kv);
    CU_ASSERT_EQUAL(disk_reads_of_a_list(&f), 0);
    fixture_end(&f);
}

static uint64_t disk_reads_of_gets(struct fixture *f, int first, int count)
{
    uint64_t before = f->kv->history_disk_reads;
    for (int i = first; i < first + count; i++) {
        char key[16], value[64];
        (void)snprintf(key, sizeof(key), "k%03d", i);
        CU_ASSERT_STRING_EQUAL(fixture_get(f, key, 0, value), key);
    }
    return f->kv->history_disk_reads - before;
}

static void a_full_cache_learns_the_keys_that_are_read_now(void)
{
    struct fixture f;
    fill(&f, 16384);
    kv_release_idle(f.kv);
    CU_ASSERT_EQUAL(disk_reads_of_gets(&f, 0, KEYS - 16), KEYS - 16);
    CU_ASSERT_TRUE(overlay_is_full(&f.kv->overlay));
    for (int i = 0; i < 50; i++) {
        (void)disk_reads_of_gets(&f, KEYS - 16, 16);
    }
    CU_ASSERT_EQUAL(disk_reads_of_gets(&f, KEYS - 16, 16), 0);
    fixture_end(&f);
}

/* Reads the first part of a list with an empty cache, a row in each slice. Before the slice `change_at`, k100 changes, and has a
 * node without its value. Returns the number of slices. */
static int read_first_part(struct fixture *f, int64_t limit, int change_at)
{
    static const struct kv_parts parts = {.bytes_max = 1 << 20, .first_pairs_max = 10};
    struct query all = fixture_everything(), one = fixture_range("k100", "");
    all.limit = limit;
    one.keys_only = true;
    kv_release_idle(f->kv);
    struct query *query = query_create(&all);
    struct kv_read *read = kv_read_start(f->kv, &query);
    kv_read_in_parts(read, &parts);
    int slices = 0;
    for (bool done = false; !done; slices++) {
        if (slices == change_at) {
            fixture_put(f, "k100", "new");
            fixture_flush(f);
            kv_release_idle(f->kv);
            struct result *key = fixture_query(f, &one);
            result_free(&key);
        }
        CU_ASSERT_EQUAL_FATAL(kv_read_step(f->kv, read, 1, &done), OK);
    }
    struct result *part = kv_read_finish(&read);
    CU_ASSERT_EQUAL(part->kv_count, 10);
    result_free(&part);
    return slices;
}

static void a_cold_list_preloads_its_values_up_to_its_limit(void)
{
    struct fixture f;
    fill(&f, 1 << 20);
    CU_ASSERT_TRUE(read_first_part(&f, 0, -1) > KEYS);
    CU_ASSERT_EQUAL(disk_reads_of_a_list(&f), 0);
    (void)read_first_part(&f, 50, -1);
    CU_ASSERT_EQUAL(disk_reads_of_a_list(&f), KEYS - 50);
    fixture_end(&f);
}

static void a_preload_fills_half_of_the_cache(void)
{
    struct fixture f;
    fill(&f, 16384);
    (void)read_first_part(&f, 0, -1);
    CU_ASSERT_TRUE(f.kv->overlay.cache_bytes > 7000 && f.kv->overlay.cache_bytes <= 8192);
    CU_ASSERT_TRUE(disk_reads_of_a_list(&f) < KEYS - 40);
    fixture_end(&f);
}

static void a_preload_caches_no_value_that_was_replaced_meanwhile(void)
{
    for (int change_at = 50; change_at < 2 * KEYS - 50; change_at += 50) {
        struct fixture f;
        char value[64];
        fill(&f, 1 << 20);
        CU_ASSERT_TRUE(read_first_part(&f, 0, change_at) > change_at);
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "k100", 0, value), "new");
        fixture_end(&f);
    }
}

SUITE("kv: cache", TEST(a_full_cache_learns_the_keys_that_are_read_now),
      TEST(a_cold_list_preloads_its_values_up_to_its_limit), TEST(a_preload_fills_half_of_the_cache),
      TEST(a_preload_caches_no_value_that_was_replaced_meanwhile), TEST(a_cache_that_the_operator_has_raised_stays),
      TEST(written_and_listed_values_stay_until_the_node_rests),
      TEST(a_large_list_fills_half_of_the_cache_and_evicts_nothing),
      TEST(a_rest_keeps_changes_that_are_not_on_the_disk))
