/* SPDX-License-Identifier: Apache-2.0 */
/* test_kv_batch.c: large batches: their rows in memory, and the pages that the writer reads for them. */
#include "../../kv/fixture.h"
#include "fault_vfs.h"

#include "store/kv/kv_batch.h"

#include <sqlite3.h>

static void rows_of_any_size_come_back_in_order(void)
{
    enum { ROWS = 400, SIZE_BITS = 20 };
    struct kv_batch *batch = mem_zalloc(sizeof(*batch));
    uint8_t *bytes = mem_alloc(ROWS + (1 << SIZE_BITS));
    struct view values[ROWS];
    uint64_t seed = 1;
    for (size_t i = 0; i < ROWS + (1 << SIZE_BITS); i++) {
        bytes[i] = (uint8_t)(i % 251);
    }
    for (size_t i = 0; i < ROWS; i++) {
        uint64_t bits = random_below(&seed, SIZE_BITS + 1);
        values[i] = view_of(bytes + i, random_below(&seed, UINT64_C(1) << bits));
        kv_batch_add_history(batch, &(struct kv_history){.change = i, .key = view_of_text("key"), .value = values[i]});
    }
    CU_ASSERT(batch->history_capacity < 2 * batch->history_bytes);
    struct kv_batch_cursor at;
    struct kv_history row;
    kv_batch_history_start(batch, &at);
    for (size_t i = 0; i < ROWS; i++) {
        CU_ASSERT_TRUE_FATAL(kv_batch_history_next(&at, &row));
        CU_ASSERT_EQUAL(row.change, i);
        CU_ASSERT_TRUE(view_equal(row.value, values[i]));
    }
    CU_ASSERT_FALSE(kv_batch_history_next(&at, &row));
    kv_batch_free(&batch);
    mem_free(bytes);
}

/* Writes the newest state of 30,000 keys, which take 13 MB. Returns how often the writer read from its files. */
static uint64_t reads_for_batch(struct kv_writer *writer, int64_t version)
{
    struct kv_batch *batch = mem_zalloc(sizeof(*batch));
    for (int i = 0; i < 30000; i++) {
        char key[400];
        (void)snprintf(key, sizeof(key), "%0399d", i);
        kv_batch_add_current(batch, &(struct kv_current){.key = view_of_text(key), .version = version});
    }
    fault_vfs_arm(FAULT_READ, "", 0, 0, FAULT_ONCE);
    CU_ASSERT_EQUAL(kv_writer_write(writer, batch), OK);
    kv_batch_free(&batch);
    return fault_vfs_matched();
}

/* Changed pages once pushed all others out of the cache, so that inner pages were read again for each row. */
static void a_batch_beyond_the_cache_reads_each_page_at_most_once(void)
{
    struct fixture f;
    struct db_figures figures;
    fault_vfs_install();
    fixture_start(&f);
    (void)reads_for_batch(f.writer, 2);
    kv_writer_figures(f.writer, &figures);
    uint64_t pages = figures.file_bytes / 4096;
    kv_writer_release_idle(f.writer);
    CU_ASSERT(reads_for_batch(f.writer, 3) <= pages);
    CU_ASSERT(reads_for_batch(f.writer, 4) < pages / 10);
    fixture_end(&f);
    fault_vfs_remove();
}

static void the_cache_shrinks_after_a_refused_batch_and_in_other_groups(void)
{
    enum { SMALL_BYTES = 10 << 20 };
    struct fixture f;
    struct kv_writer *other = NULL;
    struct kv_meta meta;
    struct problem problem = {""};
    fault_vfs_install();
    fixture_start(&f);
    (void)reads_for_batch(f.writer, 2);
    CU_ASSERT(sqlite3_memory_used() > SMALL_BYTES);
    fault_vfs_arm(FAULT_WRITE, "-wal", 1, SQLITE_FULL, FAULT_ONCE);
    CU_ASSERT_EQUAL(kv_writer_write(f.writer, &(struct kv_batch){.applied_index = 9}), ERR_DISK_FULL);
    CU_ASSERT(sqlite3_memory_used() < SMALL_BYTES);

    kv_writer_release_idle(f.writer);
    CU_ASSERT_EQUAL_FATAL(kv_writer_open(f.directory, 1, 0, &other, &meta, &problem), OK);
    (void)reads_for_batch(other, 2);
    CU_ASSERT(sqlite3_memory_used() < SMALL_BYTES);
    kv_writer_close(&other);
    fixture_end(&f);
    fault_vfs_remove();
}

SUITE("store: large batches", TEST(rows_of_any_size_come_back_in_order),
      TEST(a_batch_beyond_the_cache_reads_each_page_at_most_once),
      TEST(the_cache_shrinks_after_a_refused_batch_and_in_other_groups))
