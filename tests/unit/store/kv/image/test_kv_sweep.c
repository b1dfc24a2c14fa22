/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Scrubs, hashes and streams of a frozen kv.db read it in large blocks, also after compactions have scattered its rows,
 * and leave the page cache as it was. Real files.
 */
#include "../../../kv/fixture.h"
#include "../../store_test.h"
#include "kv_check.h"
#include "long_run.h"
#include "store/kv/image/kv_image.h"
#include "store/kv/kv_schema.h"
#include "store/sqlite/page_audit.h"
#include "store/sqlite/read_hook.h"
#include "store/sqlite/sweep.h"
#include "store/sqlite/vfs_shim.h"

#include <fcntl.h>

#define PAGE    4096
#define LEASE   (-7)
#define KEY_MAX 1500

struct shape {
    int keys, key_bytes, value_bytes;
};
static const struct shape SMALL_VALUES = {.keys = 16000, .key_bytes = 200, .value_bytes = 600};
static const struct shape LARGE_VALUES = {.keys = 2000, .key_bytes = 20, .value_bytes = 10240};
static const struct shape LONG_KEYS = {.keys = 300, .key_bytes = KEY_MAX, .value_bytes = 10};

static void put(struct fixture *f, const struct shape *shape, uint64_t number)
{
    static char key[KEY_MAX + 1], value[10241];
    (void)snprintf(key, sizeof(key), "%0*" PRIu64, shape->key_bytes, number * 7919 % 100003);
    (void)snprintf(value, sizeof(value), "%0*" PRIu64, shape->value_bytes, f->index);
    struct command command = fixture_put_command(key, value);
    command.lease = number % 2 == 0 ? LEASE : 0;
    if (number % 50 == f->index % 50) {
        (void)fixture_delete(f, key, "");
    } else {
        CU_ASSERT_EQUAL_FATAL(fixture_error(f, &command), OK);
    }
}

static void overwrite(struct fixture *f, const struct shape *shape, uint64_t seed)
{
    for (int i = 0; i < shape->keys / 2; i++) {
        put(f, shape, random_below(&seed, (uint64_t)shape->keys));
    }
    fixture_flush(f);
}

static void compact(struct fixture *f, int slices_max)
{
    CU_ASSERT_EQUAL(fixture_error(f, &(struct command){.op = COMMAND_COMPACT, .revision = kv_revision(f->kv)}), OK);
    fixture_flush(f);
    for (int i = 0; i < slices_max && kv_writer_compacting(f->writer); i++) {
        CU_ASSERT_EQUAL(kv_writer_compact_slice(f->writer), OK);
    }
}

/* Three compactions are done, and a third of the rows is superseded. */
static void start_scattered(struct fixture *f, const struct shape *shape)
{
    read_hook_install();
    fixture_start(f);
    fixture_agree_on(f, FEATURE_LEVEL_NEWEST);
    const struct command grant = {.op = COMMAND_LEASE_GRANT, .lease_id = LEASE, .ttl_s = 60, .cluster_time_us = 1};
    CU_ASSERT_EQUAL_FATAL(fixture_error(f, &grant), OK);
    for (int i = 0; i < shape->keys; i++) {
        put(f, shape, (uint64_t)i);
    }
    for (uint64_t round = 1; round <= 3; round++) {
        overwrite(f, shape, round);
        compact(f, INT32_MAX);
    }
    overwrite(f, shape, 4);
    kv_release(f->kv);
}

static enum err scrub(struct kv_snapshot *s)
{
    struct kv_scrub_progress progress = {0};
    enum err error = OK;
    kv_snapshot_begin_scrub(s, 0);
    while (error == OK && !progress.done) {
        error = kv_snapshot_scrub(s, &progress);
    }
    return error;
}

static uint64_t finish_hash(struct kv_hasher *h, int64_t revision, enum kv_hash_form form)
{
    struct kv_hash result;
    CU_ASSERT_EQUAL_FATAL(kv_hasher_begin(h, revision, false, form), OK);
    for (bool done = false; !done;) {
        CU_ASSERT_EQUAL_FATAL(kv_hasher_step(h, &done), OK);
    }
    kv_hasher_result(h, &result);
    kv_hasher_close(&h);
    return result.sum ^ result.hash;
}

static enum err hash(struct kv_snapshot *s)
{
    (void)finish_hash(kv_hasher_of_snapshot(s), 0, KV_HASH_REVISIONS);
    return OK;
}

/* As for a file that is too large for SQLite's own check, which is the last slice. */
static enum err stream(struct kv_snapshot *s)
{
    uint8_t page[PAGE];
    enum err error = OK;
    frozen_file_fill_cache(kv_image_file(s), false);
    for (uint64_t at = 0; error == OK && at < kv_snapshot_facts(s)->bytes;) {
        bool is_due = kv_snapshot_verify_is_due(s);
        error = is_due ? kv_snapshot_verify(s) : kv_snapshot_read(s, at, page, PAGE);
        at += is_due ? 0 : PAGE;
    }
    return error;
}

static enum err (*const JOBS[])(struct kv_snapshot *s) = {scrub, hash, stream};

struct reads {
    uint64_t count, bytes;
};

static void count_read(void *context, uint64_t bytes)
{
    struct reads *r = context;
    r->count += bytes >= PAGE;
    r->bytes += bytes;
}

static void no_row_costs_a_read(void)
{
    struct fixture f;
    start_scattered(&f, &SMALL_VALUES);
    for (size_t i = 0; i < ARRAY_COUNT(JOBS); i++) {
        struct reads reads = {0};
        struct kv_snapshot *s = fixture_freeze(&f, 1);
        uint64_t bytes = kv_snapshot_facts(s)->bytes;
        read_hook_set(count_read, &reads);
        CU_ASSERT_EQUAL(JOBS[i](s), OK);
        read_hook_set(NULL, NULL);
        CU_ASSERT(reads.count < bytes / PAGE / 8);
        CU_ASSERT(reads.bytes < bytes * (JOBS[i] == hash ? 220 : 120) / 100);
        kv_snapshot_close(&s);
        kv_writer_thaw(f.writer, 1);
    }
    fixture_end(&f);
}

/* The runner's TMPDIR is a tmpfs, from which no page can be evicted. */
static void start_on_disk(struct fixture *f)
{
    const char *usual = getenv("TMPDIR");
    char *saved = mem_strdup(usual != NULL ? usual : "/tmp");
    CU_ASSERT_EQUAL(setenv("TMPDIR", "/var/tmp", 1), 0);
    start_scattered(f, &LARGE_VALUES);
    CU_ASSERT_EQUAL(setenv("TMPDIR", saved, 1), 0);
    mem_free(saved);
}

/* The kernel may reclaim any page at any time. It remembers those pages, unlike the ones that a process has dropped. */
static bool is_reclaimed(int fd, uint64_t page)
{
    enum { CACHESTAT_CALL = 451, EVICTED_PAGES = 3, FIELDS = 5 };
    const uint64_t range[] = {page * PAGE, PAGE};
    uint64_t counts[FIELDS] = {0};
    return syscall(CACHESTAT_CALL, fd, range, counts, 0) == 0 && counts[EVICTED_PAGES] > 0;
}

/* Every eighth page is hot. Other pages of B-trees may stay in the cache, if they are read out of order. */
static void the_page_cache_stays_as_it_is(void)
{
    struct fixture f;
    uint8_t page[PAGE];
    start_on_disk(&f);
    for (size_t i = 0; i < ARRAY_COUNT(JOBS); i++) {
        struct kv_snapshot *s = fixture_freeze(&f, 1), *other = fixture_freeze(&f, 2);
        struct page_cache cache = page_cache_of(frozen_file_db(kv_image_file(other))->shim->database);
        uint64_t pages = kv_snapshot_facts(s)->bytes / PAGE, lost = 0, added = 0;
        CU_ASSERT_EQUAL(fdatasync(cache.fd), 0);
        page_cache_drop(&cache, 0, pages * PAGE);
        bool can_evict = !page_cache_has(&cache, 0, pages * PAGE); /* not on tmpfs */
        for (uint64_t at = 0; at < pages; at += 8) {
            page_cache_fetch(&cache, at * PAGE, PAGE);
            CU_ASSERT_EQUAL(pread(cache.fd, page, PAGE, (off_t)(at * PAGE)), PAGE);
        }
        CU_ASSERT_EQUAL(JOBS[i](s), OK);
        kv_snapshot_close(&s);
        cache.lacks_cachestat = i == 0; /* as on an old kernel */
        for (uint64_t at = 0; at < pages; at++) {
            bool is_cached = page_cache_has(&cache, at * PAGE, PAGE);
            lost += at % 8 == 0 && !is_cached && !is_reclaimed(cache.fd, at);
            added += at % 8 != 0 && is_cached;
        }
        CU_ASSERT(lost < pages / 80);
        CU_ASSERT(!can_evict || added < pages / 20);
        kv_snapshot_close(&other);
        kv_writer_thaw(f.writer, 1);
        kv_writer_thaw(f.writer, 2);
    }
    fixture_end(&f);
}

/* Otherwise only a failed read would reveal the miss, and the kernel would fetch that page without its neighbors. */
static void a_miss_is_known_without_cachestat(void)
{
    struct fixture f;
    uint8_t page[PAGE];
    start_on_disk(&f);
    struct kv_snapshot *s = fixture_freeze(&f, 1);
    struct page_cache cache = page_cache_of(frozen_file_db(kv_image_file(s))->shim->database);
    cache.lacks_cachestat = true;
    CU_ASSERT_EQUAL(fdatasync(cache.fd), 0);
    page_cache_drop(&cache, 0, kv_snapshot_facts(s)->bytes);
    bool is_evicted = !page_cache_has(&cache, PAGE, PAGE); /* not on tmpfs */
    CU_ASSERT_EQUAL(page_cache_lacks(&cache, PAGE, PAGE), is_evicted && getpagesize() == PAGE);
    CU_ASSERT_EQUAL(pread(cache.fd, page, PAGE, PAGE), PAGE);
    CU_ASSERT_FALSE(page_cache_lacks(&cache, PAGE, PAGE));
    kv_snapshot_close(&s);
    kv_writer_thaw(f.writer, 1);
    fixture_end(&f);
}

struct direct_reads {
    int fd;
    uint64_t bytes;
};

static void count_direct_read(void *context, uint64_t bytes)
{
    struct direct_reads *r = context;
    r->bytes += (fcntl(r->fd, F_GETFL) & O_DIRECT) != 0 ? bytes : 0;
}

/* An intact copy in the page cache would hide corruption on the disk. */
static void a_scrub_reads_cached_pages_from_the_disk(void)
{
    struct fixture f;
    start_scattered(&f, &LONG_KEYS);
    struct kv_snapshot *s = fixture_freeze(&f, 1);
    struct direct_reads reads = {.fd = read_hook_descriptor(frozen_file_db(kv_image_file(s))->shim->database)};
    read_hook_set(count_direct_read, &reads);
    CU_ASSERT_EQUAL(scrub(s), OK);
    read_hook_set(NULL, NULL);
    CU_ASSERT(reads.bytes >= kv_snapshot_facts(s)->bytes ||
              frozen_file_db(kv_image_file(s))->settings.image->cache.lacks_direct);
    kv_snapshot_close(&s);
    fixture_end(&f);
}

/* A scrub fails if its sums differ, so this also shows that they add up at each stage of a compaction. */
static void the_order_of_reading_changes_no_result(void)
{
    const struct shape *const shapes[] = {&LONG_KEYS,
                                          &(struct shape){.keys = 600, .key_bytes = 9, .value_bytes = 2048}};
    for (size_t i = 0; i < ARRAY_COUNT(shapes); i++) {
        struct fixture f;
        struct problem problem;
        start_scattered(&f, shapes[i]);
        kv_writer_set_compact_bounds(f.writer,
                                     &(struct kv_compact_bounds){.window_max = 50, .look_rows = 50, .rows_max = 20});
        compact(&f, 0);
        for (int stage = 0; stage == 0 || kv_writer_compacting(f.writer); stage++) {
            CU_ASSERT_EQUAL(kv_writer_compact_slice(f.writer), OK);
            put(&f, shapes[i], (uint64_t)stage);
            put(&f, shapes[i], (uint64_t)stage + 100);
            fixture_flush(&f);
            struct kv_hasher *by_change = NULL;
            struct kv_snapshot *s = fixture_freeze(&f, 1);
            enum kv_hash_form form = stage % 3 == 0 ? KV_HASH_STATE : KV_HASH_REVISIONS;
            int64_t revision = kv_revision(f.kv) - stage % 2;
            CU_ASSERT_EQUAL_FATAL(kv_hasher_open(f.directory, 0, 0, &by_change, &problem), OK);
            CU_ASSERT_EQUAL(finish_hash(kv_hasher_of_snapshot(s), revision, form),
                            finish_hash(by_change, revision, form));
            CU_ASSERT_EQUAL(scrub(s), OK);
            kv_snapshot_close(&s);
            kv_writer_thaw(f.writer, 1);
        }
        fixture_end(&f);
    }
}

/* A slow scrub may take hours. */
static void the_file_shrinks_during_a_scrub(void)
{
    struct fixture f;
    struct stat file;
    char path[2 * TEST_PATH_MAX];
    start_scattered(&f, &LARGE_VALUES);
    struct kv_snapshot *s = fixture_freeze(&f, KV_SCRUB_SLOT);
    CU_ASSERT(fixture_delete(&f, "0", "1") > 0);
    fixture_put(&f, "last", "value");
    compact(&f, INT32_MAX);
    kv_release(f.kv);
    for (bool more = true; more;) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_give_back(f.writer, true, &more), OK);
    }
    (void)snprintf(path, sizeof(path), "%s/group-0/kv-0.db", f.directory);
    CU_ASSERT_EQUAL_FATAL(stat(path, &file), 0);
    CU_ASSERT((uint64_t)file.st_size < kv_snapshot_facts(s)->bytes / 2);
    CU_ASSERT_EQUAL(scrub(s), OK);
    kv_snapshot_close(&s);
    fixture_end(&f);
}

/* Lookups would exceed SQLite's cache and repeat reads, and its integrity check would read each page once more. */
static void a_stopped_table_is_read_in_order(void)
{
    struct fixture f;
    struct reads reads = {0};
    uint64_t bytes = 0, file_bytes = 0, before_last_slice = 0;
    start_scattered(&f, &SMALL_VALUES);
    fixture_close(&f);
    struct kv_scrub *s = kv_scrub_create(f.directory, 0, 0, KV_STRUCTURE_STOPPED);
    CU_ASSERT_EQUAL(kv_scrub_file_bytes(s, &file_bytes), OK);
    read_hook_set(count_read, &reads);
    for (bool done = false; !done;) {
        before_last_slice = reads.count;
        CU_ASSERT_EQUAL_FATAL(kv_scrub_step(s, &bytes, &done), OK);
    }
    read_hook_set(NULL, NULL);
    CU_ASSERT(reads.count < 3 * file_bytes / PAGE && reads.count - before_last_slice < 100);
    kv_scrub_close(&s);
    fixture_end(&f);
}

/* *sqlite_agrees: its check finds nothing. The free list has a check of its own in every scan. */
static bool passes_audit(const struct fixture *f, const struct bytes *file, bool *sqlite_agrees)
{
    struct db db = {0};
    struct problem problem;
    struct page_audit audit = {0};
    char path[2 * TEST_PATH_MAX];
    bool is_intact = false;
    test_file_write(f->directory, "group-0/kv-0.db", bytes_view(file));
    page_audit_add(&audit, bytes_view(file));
    (void)snprintf(path, sizeof(path), "%s/group-0/kv-0.db", f->directory);
    is_intact = kv_connect(&db, path, "kv.db", 1024, &problem) == OK &&
                page_audit_finish(&audit, &db, &is_intact) == OK && is_intact &&
                db_check_structure(&db, "sqlite_schema") == OK;
    *sqlite_agrees = is_intact && db_check_structure(&db, NULL) == OK;
    db_close(&db);
    return is_intact;
}

/* The flips hit page headers, the first cell pointers, links between overflow pages and the pointer map. */
static void the_audit_finds_what_sqlite_finds(void)
{
    struct fixture f;
    struct bytes file = {0};
    uint64_t random = 1, found = 0;
    bool sqlite_agrees = false;
    start_scattered(&f, &(struct shape){.keys = 40, .key_bytes = KEY_MAX, .value_bytes = 9000});
    fixture_close(&f);
    CU_ASSERT_TRUE_FATAL(test_file_read(f.directory, "group-0/kv-0.db", &file));
    CU_ASSERT_TRUE(passes_audit(&f, &file, &sqlite_agrees) && sqlite_agrees);
    for (uint64_t i = 0; i < short_or_long(400, 4000); i++) {
        size_t page = 2 + random_below(&random, file.size / PAGE - 2);
        size_t at = i % 8 == 0 ? PAGE + random_below(&random, 5 * page) : page * PAGE + random_below(&random, 14);
        uint8_t bit = (uint8_t)(1U << random_below(&random, 8));
        file.data[at] ^= bit;
        bool is_intact = passes_audit(&f, &file, &sqlite_agrees);
        CU_ASSERT(!is_intact || sqlite_agrees);
        found += !is_intact;
        file.data[at] ^= bit;
    }
    CU_ASSERT(found > 100);
    bytes_free(&file);
    fixture_end(&f);
}

SUITE("store: sequential reads of kv.db", TEST(no_row_costs_a_read), TEST(the_page_cache_stays_as_it_is),
      TEST(a_scrub_reads_cached_pages_from_the_disk), TEST(the_order_of_reading_changes_no_result),
      TEST(the_file_shrinks_during_a_scrub), TEST(a_stopped_table_is_read_in_order),
      TEST(the_audit_finds_what_sqlite_finds), TEST(a_miss_is_known_without_cachestat))
