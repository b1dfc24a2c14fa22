/* SPDX-License-Identifier: Apache-2.0 */
/* test_key_cache.c: the key cache answers as kv.db does, stays within its limit, and saves the reads. */
#include "fault_vfs.h"
#include "fixture.h"
#include "kv/memory/stored_rows.h"

#include <sqlite3.h>

#define KEYS        UINT64_C(6000)
#define KEY_BYTES   9000 /* more than a block holds */
#define SMALL_BYTES 40000

static struct fixture f;
static struct key_cache cache;

/* Valid until the next call. */
static struct view key_of(uint64_t number)
{
    static char key[16];
    (void)snprintf(key, sizeof(key), "key/%05" PRIu64, number);
    return view_of_text(key);
}

/* Some keys are prefixes of others, end in zeros, or are very long. */
static struct view odd_key(uint64_t *seed)
{
    static uint8_t key[KEY_BYTES];
    static const uint8_t letters[] = {0, 1, 'k', 0xff};
    for (size_t i = 0; i < 6; i++) {
        key[i] = letters[random_below(seed, sizeof(letters))];
    }
    return view_of(key, random_below(seed, 500) == 0 ? sizeof(key) : 1 + random_below(seed, 7));
}

/* kv.db has the keys with even numbers. */
static void set_up(size_t bytes_max)
{
    fixture_start(&f);
    cache = (struct key_cache){.bytes_max = bytes_max};
    for (uint64_t i = 0; i < KEYS; i += 2) {
        fixture_put(&f, (const char *)key_of(i).data, "v");
    }
    fixture_flush(&f);
}

static void tear_down(void)
{
    key_cache_check(&cache);
    key_cache_clear(&cache);
    CU_ASSERT_EQUAL(key_cache_bytes(&cache), 0);
    fixture_end(&f);
}

/* Compares the cache's answer with the table's. Returns whether the cache had to read. */
static bool read_misses(struct view key)
{
    struct kv_current got = {0};
    struct kv_current want = {0};
    kv_reader_release(f.kv->reader);
    enum err error = key_cache_read(&cache, f.kv->reader, key, &got);
    bool missed = kv_reader_is_open(f.kv->reader);
    CU_ASSERT(error != OK || view_equal(got.key, key));
    CU_ASSERT_EQUAL(error, kv_reader_current(f.kv->reader, key, &want));
    CU_ASSERT(got.change == want.change && got.create_revision == want.create_revision && got.version == want.version &&
              got.lease == want.lease && got.depth == want.depth && got.deleted == want.deleted);
    CU_ASSERT(key_cache_bytes(&cache) <= cache.bytes_max);
    return missed;
}

static uint64_t misses_of(uint64_t first, uint64_t end)
{
    uint64_t misses = 0;
    for (uint64_t i = first; i < end; i++) {
        misses += read_misses(key_of(i)) ? 1 : 0;
    }
    return misses;
}

static uint64_t any_width(uint64_t *seed)
{
    uint64_t number = random_below(seed, UINT64_C(1) << 62);
    return number >> random_below(seed, 62);
}

static void write_random_rows(struct key_cache *told, uint64_t *seed)
{
    struct kv_batch *batch = mem_zalloc(sizeof(*batch));
    for (int i = 0; i < 100; i++) {
        struct kv_current row = {.key = odd_key(seed), .deleted = i % 3 == 0};
        row.change = any_width(seed);
        row.create_revision = (int64_t)any_width(seed);
        row.version = (int64_t)any_width(seed);
        row.lease = (int64_t)any_width(seed) * (i % 2 == 0 ? 1 : -1);
        row.depth = any_width(seed);
        kv_batch_add_current(batch, &row);
        (void)key_cache_update(told, &row);
    }
    CU_ASSERT_EQUAL(kv_writer_write(f.writer, batch), OK);
    kv_batch_free(&batch);
}

static void random_rows_read_as_in_the_table(void)
{
    static const size_t limits[] = {0, 100, SMALL_BYTES, FIXTURE_CACHE_BYTES};
    for (uint64_t i = 0, seed = 1; i < ARRAY_COUNT(limits); i++) {
        set_up(limits[i]);
        for (int round = 1; round <= 50; round++) {
            write_random_rows(&cache, &seed);
            for (int n = 0; n < 200; n++) {
                (void)read_misses(n % 4 == 0 ? key_of(random_below(&seed, KEYS)) : odd_key(&seed));
            }
            key_cache_check(&cache);
            if (round % 20 == 0) {
                key_cache_clear(&cache);
            }
        }
        (void)read_misses(view_of(NULL, 0));
        tear_down();
    }
}

/* Writes out the stored rows of the range, and returns their number. */
static size_t scan(struct key_range range, bool use_cache, struct buffer *out)
{
    struct stored_rows rows;
    const struct kv_current *row = NULL;
    size_t count = 0;
    out->size = 0;
    kv_release(f.kv);
    enum err error = stored_rows_begin(&rows, f.kv, range, range.start, use_cache);
    while (error == OK && (error = stored_rows_next(&rows, &row)) == OK && row != NULL &&
           (range.unbounded || view_compare(row->key, range.end) < 0)) {
        const int64_t state[] = {(int64_t)row->change, row->create_revision, row->version,
                                 row->lease,           (int64_t)row->depth,  row->deleted};
        buffer_view(out, row->key);
        buffer_append(out, state, sizeof(state));
        count++;
    }
    stored_rows_end(&rows);
    CU_ASSERT_EQUAL(error, OK);
    return count;
}

/* Reads of single keys leave ranges in the cache, with gaps between them. */
static void random_scans_return_the_rows_of_the_table(void)
{
    static const size_t limits[] = {0, 100, SMALL_BYTES, FIXTURE_CACHE_BYTES};
    struct buffer got = {0}, want = {0};
    for (uint64_t i = 0, seed = 1; i < ARRAY_COUNT(limits); i++) {
        set_up(0);
        f.kv->keys.bytes_max = limits[i];
        for (int round = 0; round < 60; round++) {
            struct kv_current row;
            if (round % 6 == 0) {
                key_cache_clear(&f.kv->keys);
            }
            write_random_rows(&f.kv->keys, &seed);
            kv_release(f.kv);
            CU_ASSERT_NOT_EQUAL(key_cache_read(&f.kv->keys, f.kv->reader, odd_key(&seed), &row), ERR_IO);
            const struct key_range range = {
                .start = odd_key(&seed), .end = key_of(random_below(&seed, KEYS)), .unbounded = round % 4 == 3};
            CU_ASSERT_EQUAL(scan(range, true, &got), scan(range, false, &want));
            CU_ASSERT_TRUE(view_equal(view_of(got.data, got.size), view_of(want.data, want.size)));
            key_cache_check(&f.kv->keys);
        }
        tear_down();
    }
    buffer_free(&got);
    buffer_free(&want);
}

/* Lists all keys, and returns their number. */
static size_t list_keys(void)
{
    const struct query all = fixture_range("key/", "key0");
    kv_release(f.kv);
    struct result *result = fixture_query(&f, &all);
    size_t count = result->kv_count;
    result_free(&result);
    return count;
}

static void a_second_list_needs_no_read(void)
{
    set_up(0);
    kv_release_idle(f.kv);
    for (int list = 1; list <= 2; list++) {
        CU_ASSERT_EQUAL(list_keys(), KEYS / 2);
        CU_ASSERT_EQUAL(kv_is_reading(f.kv), list == 1);
    }
    tear_down();
}

static void a_list_leaves_room_for_puts(void)
{
    set_up(0);
    kv_release_idle(f.kv);
    f.kv->keys.bytes_max = SMALL_BYTES;
    CU_ASSERT_EQUAL(list_keys(), KEYS / 2);
    CU_ASSERT(kv_key_cache_bytes(f.kv) >= SMALL_BYTES / 2);
    CU_ASSERT(kv_key_cache_bytes(f.kv) < SMALL_BYTES * 3 / 4);
    tear_down();
}

/* Queues and locks delete all their keys. Their scans must become short again after a compaction. */
static void a_scan_passes_few_compacted_tombstones(void)
{
    struct buffer rows = {0};
    const struct key_range all = key_range_of(view_of_text("key/"), view_of_text("key0"));
    set_up(0);
    for (uint64_t i = 0; i < KEYS; i += 2) {
        CU_ASSERT_EQUAL(fixture_delete(&f, (const char *)key_of(i).data, ""), 1);
    }
    fixture_put(&f, "key/last", "v");
    fixture_flush(&f);
    CU_ASSERT_EQUAL(scan(all, true, &rows), KEYS / 2 + 1);
    CU_ASSERT_EQUAL(fixture_error(&f, &(struct command){.op = COMMAND_COMPACT, .revision = kv_revision(f.kv)}), OK);
    fixture_flush(&f);
    while (kv_writer_compacting(f.writer)) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_compact_slice(f.writer), OK);
    }
    CU_ASSERT(scan(all, true, &rows) <= STORED_ROWS_STALE_MAX + 2 * KEY_BLOCK_ROWS + 1);
    CU_ASSERT_EQUAL(list_keys(), 1);
    buffer_free(&rows);
    tear_down();
}

static void loaded_ranges_answer_for_missing_keys_too(void)
{
    set_up(FIXTURE_CACHE_BYTES);
    CU_ASSERT(misses_of(0, KEYS) <= 1 + KEYS / 2 / KEY_BLOCK_ROWS / KEY_CACHE_LOAD_BLOCKS);
    CU_ASSERT_EQUAL(misses_of(0, KEYS + 100), 0);
    CU_ASSERT(cache.bytes < KEYS / 2 * 15);
    tear_down();
}

static void a_few_reads_load_little(void)
{
    set_up(FIXTURE_CACHE_BYTES);
    for (uint64_t i = 0; i < KEYS; i += 600) {
        CU_ASSERT_TRUE(read_misses(key_of(i)));
    }
    CU_ASSERT_EQUAL(cache.index.count, KEY_CACHE_LOAD_BLOCKS);
    tear_down();
}

static void a_full_cache_follows_the_clients_slowly(void)
{
    set_up(SMALL_BYTES);
    (void)misses_of(0, KEYS);
    CU_ASSERT_EQUAL(misses_of(0, 100), 0);
    CU_ASSERT_EQUAL(misses_of(KEYS - 100, KEYS), 100);
    for (size_t left = cache.index.count * KEY_CACHE_MISSES_PER_BLOCK; left > 0; left--) {
        (void)read_misses(key_of(KEYS - 100));
    }
    CU_ASSERT_EQUAL(misses_of(KEYS - 100, KEYS), 0);
    tear_down();
}

static void a_failed_read_is_no_missing_key(void)
{
    struct kv_current row;
    fault_vfs_install();
    for (uint64_t nth = 1; nth <= 3; nth++) {
        set_up(FIXTURE_CACHE_BYTES);
        fault_vfs_arm(FAULT_READ, "-wal", nth, SQLITE_IOERR_READ, FAULT_ONCE);
        CU_ASSERT_EQUAL(key_cache_read(&cache, f.kv->reader, key_of(0), &row), ERR_IO);
        CU_ASSERT_EQUAL(key_cache_read(&cache, f.kv->reader, key_of(KEYS - 2), &row), ERR_IO);
        const struct key_block *block = NULL;
        CU_ASSERT_EQUAL(key_cache_block(&cache, f.kv->reader, key_of(KEYS - 2), &block), ERR_IO);
        tear_down();
    }
    fault_vfs_remove();
}

static void puts_need_no_read_until_the_node_rests(void)
{
    fixture_start(&f);
    f.kv->overlay.cache_bytes_max = 0;
    for (int version = 1; version <= 3; version++) {
        fixture_put(&f, "a", "v");
        fixture_put(&f, "b", "v");
        CU_ASSERT_EQUAL(kv_is_reading(f.kv), version == 1);
        CU_ASSERT_EQUAL(overlay_find(&f.kv->overlay, view_of_text("b"))->version, version);
        fixture_flush(&f);
    }
    kv_release_idle(f.kv);
    CU_ASSERT_EQUAL(key_cache_bytes(&f.kv->keys), 0);
    fixture_end(&f);
}

static void a_large_deletion_leaves_no_live_key_in_the_cache(void)
{
    char value[64];
    set_up(0);
    f.kv->limits.large_delete_keys = 10;
    CU_ASSERT_EQUAL(fixture_delete(&f, "key/", "key0"), KEYS / 2);
    fixture_flush(&f);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "key/00002", 0, value), "(none)");
    tear_down();
}

static void puts_after_a_compaction_read_no_history(void)
{
    fixture_start(&f);
    for (int i = 0; i < 20; i++) {
        fixture_put(&f, "a", "v");
        CU_ASSERT_EQUAL(fixture_error(&f, &(struct command){.op = COMMAND_COMPACT, .revision = kv_revision(f.kv)}), OK);
        fixture_flush(&f);
        kv_release_idle(f.kv);
    }
    CU_ASSERT_EQUAL(f.kv->history_disk_reads, 0);
    fixture_end(&f);
}

static void misses_end_a_batch_early(void)
{
    set_up(0);
    kv_set_batch_changes(f.kv, 1000, 10);
    for (uint64_t cold = 0; cold <= 1; cold++) {
        for (uint64_t i = 1; i <= 10; i++) {
            CU_ASSERT_FALSE(kv_should_seal(f.kv, 0));
            fixture_put(&f, (const char *)key_of(KEYS - 500 * i).data, "v");
        }
        CU_ASSERT_EQUAL(kv_should_seal(f.kv, 0), cold == 1);
        fixture_flush(&f);
        kv_release_idle(f.kv);
    }
    tear_down();
}

/* Some of the entries are cut short. */
static void a_prefetch_takes_any_entries_and_changes_nothing(void)
{
    uint8_t bytes[KV_PREFETCH_MAX + 1][64];
    struct entry entries[KV_PREFETCH_MAX + 1];
    set_up(0);
    for (size_t i = 0; i < ARRAY_COUNT(entries); i++) {
        const struct command put = {.op = COMMAND_PUT, .key = key_of(i * 499)};
        command_encode(&put, bytes[i]);
        entries[i] =
            (struct entry){.type = ENTRY_COMMAND, .data = view_of(bytes[i], i % 5 == 0 ? i : command_size(&put))};
    }
    uint64_t cached = kv_key_cache_bytes(f.kv);
    kv_prefetch(f.kv, entries, ARRAY_COUNT(entries));
    CU_ASSERT_EQUAL(kv_key_cache_bytes(f.kv), cached);
    CU_ASSERT_FALSE(kv_is_reading(f.kv));
    tear_down();
}

/* The key cache is outdated for the keys that still wait. */
static void a_flushed_batch_is_tidied_in_slices(void)
{
    char value[64];
    set_up(0);
    f.kv->overlay.cache_bytes_max = 0;
    kv_release_idle(f.kv);
    CU_ASSERT_EQUAL(list_keys(), KEYS / 2);
    for (uint64_t i = 0; i < KEYS; i++) {
        fixture_put(&f, (const char *)key_of(i).data, "w");
    }
    fixture_seal(&f);
    fixture_write(&f);
    fixture_tell(&f);
    for (int i = 0; i < 3; i++) {
        CU_ASSERT_TRUE(kv_tidy(f.kv));
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "key/00001", 0, value), "w");
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "key/05998", 0, value), "w");
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "key/05998", KEYS, value), "v");
        CU_ASSERT_EQUAL(list_keys(), i == 0 ? KEYS : KEYS - 4900);
        fixture_put(&f, "key/05999", "x");
        CU_ASSERT_EQUAL(fixture_delete(&f, "key/00100", "key/05000"), i == 0 ? 4900 : 0);
        overlay_check(&f.kv->overlay);
    }
    fixture_flush(&f);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "key/04999", 0, value), "(none)");
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "key/05999", 0, value), "x");
    CU_ASSERT_EQUAL(overlay_dirty_bytes(&f.kv->overlay), 0);
    tear_down();
}

SUITE("kv: key cache", TEST(a_flushed_batch_is_tidied_in_slices), TEST(misses_end_a_batch_early),
      TEST(a_prefetch_takes_any_entries_and_changes_nothing), TEST(random_rows_read_as_in_the_table),
      TEST(loaded_ranges_answer_for_missing_keys_too), TEST(a_few_reads_load_little),
      TEST(a_full_cache_follows_the_clients_slowly), TEST(a_failed_read_is_no_missing_key),
      TEST(puts_need_no_read_until_the_node_rests), TEST(a_large_deletion_leaves_no_live_key_in_the_cache),
      TEST(puts_after_a_compaction_read_no_history), TEST(random_scans_return_the_rows_of_the_table),
      TEST(a_second_list_needs_no_read), TEST(a_list_leaves_room_for_puts),
      TEST(a_scan_passes_few_compacted_tombstones))
