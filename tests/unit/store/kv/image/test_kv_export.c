/* SPDX-License-Identifier: Apache-2.0 */
/* An export has exactly the keys of a range at its revision, and reads the file in large blocks. Real files. */
#include "../../../kv/fixture.h"
#include "../../store_test.h"
#include "kv_export.h"
#include "store/sqlite/io_hooks.h"

#define PAGE 4096

static void start(struct fixture *f)
{
    fixture_start(f);
    fixture_agree_on(f, FEATURE_LEVEL_NEWEST);
}

/* The keys come in a scattered order. The values have tails or overflow pages. */
static void fill(struct fixture *f, int from, int to, size_t value_bytes)
{
    char *value = mem_zalloc(value_bytes + 1);
    for (int i = from; i < to; i++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "key-%06d", i * 7919 % 100003);
        memset(value, 'a' + (int)(kv_revision(f->kv) % 26), value_bytes);
        fixture_put(f, key, value);
    }
    fixture_flush(f);
    mem_free(value);
}

static void compact(struct fixture *f, int slices_max)
{
    CU_ASSERT_EQUAL(fixture_error(f, &(struct command){.op = COMMAND_COMPACT, .revision = kv_revision(f->kv)}), OK);
    fixture_flush(f);
    for (int i = 0; i < slices_max && kv_writer_compacting(f->writer); i++) {
        CU_ASSERT_EQUAL(kv_writer_compact_slice(f->writer), OK);
    }
    kv_release(f->kv);
}

static struct result *range_at(struct fixture *f, int64_t revision)
{
    struct query query = fixture_everything();
    query.revision = revision;
    struct result *r = fixture_query(f, &query);
    kv_release(f->kv);
    return r;
}

static int compare_keys(const void *a, const void *b)
{
    return view_compare(((const struct key_value *)a)->key, ((const struct key_value *)b)->key);
}

/* Frees `wanted`. Returns the bytes that the export says it has read. */
static uint64_t expect_export(struct kv_snapshot *s, int64_t revision, size_t superseded_max, struct result **wanted)
{
    const struct kv_export_settings settings = {.revision = revision, .superseded_max = superseded_max};
    struct kv_export *e = NULL;
    struct result *got = result_create();
    uint64_t all_bytes = 0;
    CU_ASSERT_EQUAL_FATAL(kv_export_open(s, &settings, &e), OK);
    while (!kv_export_is_done(e)) {
        uint64_t bytes = 0;
        CU_ASSERT_EQUAL_FATAL(kv_export_step(e, got, &bytes), OK);
        all_bytes += bytes;
    }
    kv_export_close(&e);
    CU_ASSERT_EQUAL_FATAL(got->kv_count, (*wanted)->kv_count);
    if (got->kv_count > 0) {
        qsort(got->kvs, got->kv_count, sizeof(got->kvs[0]), compare_keys);
    }
    for (size_t i = 0; i < got->kv_count; i++) {
        const struct key_value *a = &got->kvs[i], *b = &(*wanted)->kvs[i];
        CU_ASSERT_FATAL(view_equal(a->key, b->key) && view_equal(a->value, b->value));
        CU_ASSERT_FATAL(a->mod_revision == b->mod_revision && a->create_revision == b->create_revision &&
                        a->version == b->version && a->lease == b->lease);
    }
    result_free(&got);
    result_free(wanted);
    return all_bytes;
}

/* With updates, deletions, recreated keys and an unfinished compaction, and with too little memory for one round. */
static void it_equals_a_range_at_each_revision(void)
{
    struct fixture f;
    start(&f);
    fill(&f, 0, 300, 2100);
    fill(&f, 100, 250, 10);
    CU_ASSERT(fixture_delete(&f, "key-01", "key-03") > 0);
    kv_writer_set_compact_bounds(f.writer,
                                 &(struct kv_compact_bounds){.window_max = 50, .look_rows = 50, .rows_max = 10});
    compact(&f, 9);
    CU_ASSERT_TRUE(kv_writer_compacting(f.writer));
    int64_t compacted = kv_revision(f.kv);
    fill(&f, 0, 20, 200000);
    fill(&f, 0, 150, 9000);
    CU_ASSERT(fixture_delete(&f, "key-02", "key-05") > 0);
    fill(&f, 50, 70, 0);
    kv_release(f.kv);
    struct kv_snapshot *s = fixture_freeze(&f, 1);
    for (int64_t revision = kv_revision(f.kv); revision >= compacted; revision -= 19) {
        struct result *wanted = range_at(&f, revision);
        (void)expect_export(s, revision, revision % 2 == 0 ? KV_EXPORT_SUPERSEDED_MAX : 33, &wanted);
    }
    kv_snapshot_close(&s);
    fixture_end(&f);
}

static void compactions_do_not_affect_it(void)
{
    struct fixture f;
    start(&f);
    fill(&f, 0, 300, 2100);
    int64_t revision = kv_revision(f.kv);
    struct result *wanted = range_at(&f, revision);
    struct kv_snapshot *s = fixture_freeze(&f, 1);
    for (int round = 0; round < 3; round++) {
        fill(&f, 0, 300, 2100);
        compact(&f, INT32_MAX);
        CU_ASSERT_EQUAL(kv_writer_maintain(f.writer, true), OK);
    }
    (void)expect_export(s, revision, KV_EXPORT_SUPERSEDED_MAX, &wanted);
    kv_snapshot_close(&s);
    fixture_end(&f);
}

struct reads {
    uint64_t count, bytes;
};

static void count_read(void *context, uint64_t bytes)
{
    struct reads *r = context;
    r->count++;
    r->bytes += bytes;
}

/* Also when compactions have scattered the rows. A range read would need one read for each of the 3,000 keys. */
static void it_reads_the_file_twice_in_blocks(void)
{
    struct fixture f;
    struct reads reads = {0};
    start(&f);
    fill(&f, 0, 3000, 3000);
    for (int round = 0; round < 2; round++) {
        for (int from = 50 * round; from < 3000; from += 100) {
            fill(&f, from, from + 50, 3000);
        }
        compact(&f, INT32_MAX);
    }
    struct result *wanted = range_at(&f, 0);
    struct kv_snapshot *s = fixture_freeze(&f, 1);
    uint64_t file_bytes = kv_snapshot_facts(s)->bytes;
    read_hook_set(count_read, &reads);
    uint64_t told_bytes = expect_export(s, kv_revision(f.kv), KV_EXPORT_SUPERSEDED_MAX, &wanted);
    read_hook_set(NULL, NULL);
    CU_ASSERT(reads.count < file_bytes / PAGE / 8);
    CU_ASSERT(reads.bytes < 2 * file_bytes + file_bytes / 10);
    CU_ASSERT(told_bytes >= 2 * file_bytes && told_bytes < 2 * file_bytes + file_bytes / 10);
    kv_snapshot_close(&s);
    fixture_end(&f);
}

static enum err open_error(struct fixture *f, int64_t revision)
{
    struct kv_export *e = NULL;
    struct kv_snapshot *s = fixture_freeze(f, 1);
    enum err error = kv_export_open(s, &(struct kv_export_settings){.revision = revision, .superseded_max = 2}, &e);
    kv_export_close(&e);
    kv_snapshot_close(&s);
    kv_writer_thaw(f->writer, 1);
    return error;
}

static void what_it_cannot_read_is_rejected(void)
{
    struct fixture f;
    fixture_start(&f);
    fixture_agree_on(&f, FEATURE_LEVEL_0_1); /* its rows have no checksums */
    fill(&f, 0, 3, 1);
    CU_ASSERT_EQUAL(open_error(&f, 4), ERR_NOT_AGREED);
    fixture_agree_on(&f, FEATURE_LEVEL_NEWEST);
    compact(&f, 0);
    CU_ASSERT_EQUAL(open_error(&f, 4), ERR_NOT_AGREED);
    while (kv_writer_lacks_checksums(f.writer)) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_backfill_slice(f.writer), OK);
    }
    CU_ASSERT_EQUAL(open_error(&f, 3), ERR_COMPACTED);
    CU_ASSERT_EQUAL(open_error(&f, 4), OK);
    CU_ASSERT_EQUAL(open_error(&f, INT64_MAX), ERR_FUTURE_REVISION);
    fixture_end(&f);
}

SUITE("store: exports of kv.db", TEST(it_equals_a_range_at_each_revision), TEST(compactions_do_not_affect_it),
      TEST(it_reads_the_file_twice_in_blocks), TEST(what_it_cannot_read_is_rejected))
