/* SPDX-License-Identifier: Apache-2.0 */
/* test_cache.c: which values a list finds in memory. */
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
        (void)snprintf(key, sizeof(key), "k%03d", i);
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

SUITE("kv: cache", TEST(a_cache_that_the_operator_has_raised_stays),
      TEST(written_and_listed_values_stay_until_the_node_rests),
      TEST(a_large_list_fills_half_of_the_cache_and_evicts_nothing),
      TEST(a_rest_keeps_changes_that_are_not_on_the_disk))
