/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A snapshot of kv.db holds exactly the data that was committed at the freeze, even if the table is written, compacted
 * and checkpointed meanwhile. It pins no WAL, reads the file once, and reports each error. Real files.
 */
#include "../../../kv/fixture.h"
#include "fault_vfs.h"
#include "../../store_test.h"
#include "space.h"
#include "store/sqlite/io_hooks.h"

#define PAGE  4096
#define CHUNK ((size_t)128 << 10)
#define SIDE  "snapshot-1.pages"

static void start(struct fixture *f)
{
    fixture_start(f);
    fixture_agree_on(f, FEATURE_LEVEL_NEWEST);
}

/* The keys come in a scattered order. */
static void fill(struct fixture *f, int from, int to)
{
    for (int i = from; i < to; i++) {
        char key[16];
        char value[2100] = {0};
        (void)snprintf(key, sizeof(key), "key-%06d", i * 7919 % 100003);
        memset(value, 'v', sizeof(value) - 1);
        fixture_put(f, key, value);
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

static const char *path_of(const struct fixture *f, const char *name)
{
    static char path[2 * TEST_PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/group-0/%s", f->directory, name);
    return path;
}

/* Reads and verifies as the snapshot actor does, into the file group-0/copy.db. */
static enum err stream(const struct fixture *f, struct kv_snapshot *s)
{
    const struct kv_snapshot_facts *facts = kv_snapshot_facts(s);
    struct buffer out = {0};
    enum err error = OK;
    while (error == OK && (out.size < facts->bytes || !facts->verified)) {
        size_t offset = out.size, size = MIN(facts->bytes - offset, CHUNK);
        error = size == 0 || kv_snapshot_verify_is_due(s)
                    ? kv_snapshot_verify(s)
                    : kv_snapshot_read(s, offset, buffer_extend(&out, size), size);
    }
    test_file_write(f->directory, "group-0/copy.db", view_of(out.data, out.size));
    buffer_free(&out);
    return error;
}

static void expect_rows(const struct fixture *f, struct kv_snapshot **s, const char *rows)
{
    const char *const checks[][2] = {
        {"SELECT count(*) FROM history", rows}, {"PRAGMA integrity_check", "ok"}, {"PRAGMA journal_mode", "delete"}};
    CU_ASSERT_EQUAL(stream(f, *s), OK);
    kv_snapshot_close(s);
    for (size_t i = 0; i < ARRAY_COUNT(checks); i++) {
        char text[64];
        CU_ASSERT_TRUE(test_sqlite3("-readonly", path_of(f, "copy.db"), checks[i][0], text, sizeof(text)));
        CU_ASSERT_STRING_EQUAL(text, checks[i][1]);
    }
}

static void as_of_its_freeze(void)
{
    struct fixture f;
    struct db_figures figures;
    bool more = true;
    start(&f);
    fill(&f, 0, 300);
    struct kv_snapshot *first = fixture_freeze(&f, 1);
    CU_ASSERT_EQUAL(kv_snapshot_facts(first)->applied_index, f.index);
    fill(&f, 200, 400);
    struct kv_snapshot *second = fixture_freeze(&f, 2);
    for (int round = 0; round < 3; round++) {
        fill(&f, 0, 400);
        compact(&f, INT32_MAX);
        kv_release(f.kv);
        CU_ASSERT_EQUAL(kv_writer_give_back(f.writer, true, &more), OK);
        CU_ASSERT_FALSE(more);
        CU_ASSERT_EQUAL(kv_writer_maintain(f.writer, true), OK);
    }
    fixture_put(&f, "last", "value");
    fixture_flush(&f);
    kv_writer_figures(f.writer, &figures);
    CU_ASSERT(figures.wal_bytes < 20 * PAGE);
    expect_rows(&f, &first, "300");
    expect_rows(&f, &second, "500");

    CU_ASSERT_EQUAL(kv_snapshot_remove(f.directory, 0, 1), OK);
    CU_ASSERT(access(path_of(&f, SIDE), F_OK) != 0);
    CU_ASSERT_EQUAL(kv_snapshot_remove(f.directory, 0, 1), OK);
    fixture_end(&f);
}

/* An operator's transaction keeps the newest commits in the WAL. Later the operator runs a checkpoint. */
static void beside_an_operator(void)
{
    struct fixture f;
    struct test_person person;
    start(&f);
    fill(&f, 0, 100);
    test_person_start(&person, "-bail", path_of(&f, "kv-0.db"));
    CU_ASSERT_TRUE(test_person_say(&person, "BEGIN; SELECT count(*) FROM current;"));
    fill(&f, 100, 200);
    fill(&f, 200, 300);
    struct kv_snapshot *pinned = fixture_freeze(&f, 0), *copied = fixture_freeze(&f, 1);
    expect_rows(&f, &pinned, "300");
    fill(&f, 0, 400);
    kv_release(f.kv);
    CU_ASSERT_TRUE(test_person_say(&person, "COMMIT; PRAGMA wal_checkpoint;"));
    expect_rows(&f, &copied, "300");
    CU_ASSERT_TRUE(test_person_quit(&person));
    fixture_end(&f);
}

static void free_pages_are_not_saved(void)
{
    struct fixture f;
    struct stat side;
    start(&f);
    fill(&f, 0, 1000);
    fill(&f, 0, 1000);
    compact(&f, INT32_MAX);
    kv_release(f.kv);
    struct kv_snapshot *s = fixture_freeze(&f, 1);
    fill(&f, 0, 1000);
    CU_ASSERT_EQUAL(kv_writer_maintain(f.writer, true), OK);
    CU_ASSERT_EQUAL(stat(path_of(&f, SIDE), &side), 0);
    CU_ASSERT(side.st_size < 50 * PAGE); /* the new rows took 500 */
    expect_rows(&f, &s, "1000");
    fixture_end(&f);
}

static void checkpoint_before_block(void *context, uint64_t bytes)
{
    struct fixture *f = context;
    if (bytes > PAGE) {
        read_hook_set(NULL, NULL);
        fill(f, 0, 20);
        kv_release(f->kv);
        CU_ASSERT_EQUAL(kv_writer_maintain(f->writer, true), OK);
    }
}

/* 1. The snapshot actor is about to read a page that is not saved yet.
 * 2. The flush actor saves that page, and a checkpoint overwrites it.
 * 3. The read returns the new page. So the side file must be consulted after the read. */
static void a_checkpoint_races_with_a_read(void)
{
    struct fixture f;
    start(&f);
    fill(&f, 0, 200);
    kv_release(f.kv);
    struct kv_snapshot *s = fixture_freeze(&f, 1);
    int64_t revision = kv_revision(f.kv);
    read_hook_set(checkpoint_before_block, &f);
    expect_rows(&f, &s, "200");
    CU_ASSERT_EQUAL_FATAL(kv_revision(f.kv), revision + 20);
    fixture_end(&f);
}

static void count_read(void *context, uint64_t bytes)
{
    *(uint64_t *)context += bytes;
}

/* SQLite's own check, which only a small file gets, is in the last slice and is not counted. */
static uint64_t percent_read(struct fixture *f)
{
    uint64_t read_bytes = 0, before_last_slice = 0;
    kv_release(f->kv);
    struct kv_snapshot *s = fixture_freeze(f, 1);
    const struct kv_snapshot_facts *facts = kv_snapshot_facts(s);
    uint8_t page[PAGE];
    read_hook_set(count_read, &read_bytes);
    for (uint64_t offset = 0; !facts->verified;) {
        before_last_slice = read_bytes;
        if (offset == facts->bytes || kv_snapshot_verify_is_due(s)) {
            CU_ASSERT_EQUAL_FATAL(kv_snapshot_verify(s), OK);
        } else {
            CU_ASSERT_EQUAL_FATAL(kv_snapshot_read(s, offset, page, PAGE), OK);
            offset += PAGE;
        }
    }
    read_hook_set(NULL, NULL);
    uint64_t percent = 100 * before_last_slice / facts->bytes;
    kv_snapshot_close(&s);
    kv_writer_thaw(f->writer, 1);
    return percent;
}

/* Also when compactions have scattered the rows. One in progress adds a pass over the rows that it will delete. */
static void the_file_is_read_once(void)
{
    struct fixture f;
    start(&f);
    fill(&f, 0, 5000);
    for (int round = 0; round < 2; round++) {
        for (int from = 50 * round; from < 5000; from += 100) {
            fill(&f, from, from + 50);
        }
        compact(&f, INT32_MAX);
    }
    uint64_t percent = percent_read(&f);
    CU_ASSERT(percent >= 100 && percent < 110);
    CU_ASSERT(fixture_delete(&f, "key-01", "key-02") > 0);
    fill(&f, 1000, 3000);
    kv_writer_set_compact_bounds(f.writer,
                                 &(struct kv_compact_bounds){.window_max = 500, .look_rows = 500, .rows_max = 100});
    compact(&f, 3);
    CU_ASSERT_TRUE(kv_writer_compacting(f.writer));
    CU_ASSERT(percent_read(&f) < 200);
    fixture_end(&f);
}

static void corruption_after_the_verification_is_not_sent(void)
{
    struct fixture f;
    struct bytes file = {0};
    start(&f);
    fill(&f, 0, 5000); /* more than stays in memory */
    kv_release(f.kv);
    struct kv_snapshot *s = fixture_freeze(&f, 1);
    while (!kv_snapshot_facts(s)->verified) {
        CU_ASSERT_EQUAL_FATAL(kv_snapshot_verify(s), OK);
    }
    CU_ASSERT_TRUE_FATAL(test_file_read(f.directory, "group-0/kv-0.db", &file));
    file.data[file.size / 2 + 1000] ^= 1;
    test_file_write(f.directory, "group-0/kv-0.db", bytes_view(&file));
    CU_ASSERT_EQUAL(stream(&f, s), ERR_CORRUPT);
    kv_snapshot_close(&s);
    bytes_free(&file);
    fixture_end(&f);
}

static void a_page_that_cannot_be_saved_fails_only_the_snapshot(void)
{
    const int codes[] = {SQLITE_FULL, SQLITE_IOERR_WRITE};
    const enum err errors[] = {ERR_DISK_FULL, ERR_IO};
    struct fixture f;
    struct kv_frozen frozen;
    start(&f);
    fill(&f, 0, 200);
    fault_vfs_install();
    for (size_t i = 0; i < ARRAY_COUNT(codes); i++) {
        fault_vfs_arm(FAULT_WRITE, SIDE, 1, codes[i], FAULT_ONCE);
        CU_ASSERT_EQUAL(kv_writer_freeze(f.writer, f.directory, 1, &frozen), errors[i]);
        struct kv_snapshot *s = fixture_freeze(&f, 1);
        fault_vfs_arm(FAULT_WRITE, SIDE, 2, codes[i], FAULT_ONCE);
        fill(&f, 0, 10);
        CU_ASSERT_EQUAL(stream(&f, s), errors[i]);
        kv_snapshot_close(&s);
        kv_writer_thaw(f.writer, 1);
    }
    fault_vfs_remove();
    struct kv_snapshot *s = fixture_freeze(&f, 1);
    expect_rows(&f, &s, "220");
    fixture_end(&f);
}

/* Changes all pages of a frozen table, and then reads the snapshot. */
static enum err stream_after_rewrite(const struct disk_usage *disk)
{
    struct fixture f;
    start(&f);
    fill(&f, 0, 9000);
    struct kv_snapshot *s = fixture_freeze(&f, 1);
    kv_writer_limit_saved_pages(f.writer, disk);
    CU_ASSERT_EQUAL(fixture_delete(&f, "a", "z"), 9000);
    compact(&f, INT32_MAX);
    fill(&f, 0, 9000);
    enum err error = stream(&f, s);
    CU_ASSERT(error != OK || kv_snapshot_saved_bytes(s) > 16 << 20);
    kv_snapshot_close(&s);
    fixture_end(&f);
    return error;
}

static void saved_pages_do_not_fill_a_scarce_disk(void)
{
    CU_ASSERT_EQUAL(stream_after_rewrite(&(struct disk_usage){.low = true, .tight = true}), ERR_DISK_FULL);
}

static void saved_pages_leave_room_for_clients(void)
{
    CU_ASSERT_EQUAL(stream_after_rewrite(&(struct disk_usage){.tight = true, .room_bytes = 20 << 20}), ERR_DISK_FULL);
    CU_ASSERT_EQUAL(stream_after_rewrite(&(struct disk_usage){.tight = true, .room_bytes = 200 << 20}), OK);
}

static enum err merge(const struct fixture *f, struct kv_snapshot *s)
{
    struct kv_merged *merged = NULL;
    enum err error = kv_merged_begin(f->directory, 1, s, &merged);
    for (bool done = false; error == OK && !done;) {
        error = kv_merged_copy(merged, s, &done);
    }
    error = error == OK ? kv_merged_fill(merged, &(struct result){.revision = 500}) : error;
    kv_merged_close(&merged);
    return error;
}

/* Each attempt also finds the files of the one before. */
static void errors_of_a_merged_file_are_reported(void)
{
    struct fixture f;
    start(&f);
    fill(&f, 0, 200);
    struct kv_snapshot *s = fixture_freeze(&f, 1);
    fault_vfs_install();
    fault_vfs_arm(FAULT_WRITE, "snapshot-1.db", 3, SQLITE_FULL, FAULT_ONCE);
    CU_ASSERT_EQUAL(merge(&f, s), ERR_DISK_FULL);
    fault_vfs_arm(FAULT_WRITE, "snapshot-1.db", 2, SQLITE_IOERR_WRITE, FAULT_ONCE);
    CU_ASSERT_EQUAL(merge(&f, s), ERR_IO);
    fault_vfs_arm(FAULT_SYNC, "snapshot-1.db", 1, SQLITE_IOERR_FSYNC, FAULT_ONCE);
    CU_ASSERT_EQUAL(merge(&f, s), ERR_IO);
    fault_vfs_arm(FAULT_OPEN, "snapshot-1.db", 1, SQLITE_CANTOPEN, FAULT_ONCE);
    CU_ASSERT_EQUAL(merge(&f, s), ERR_IO);
    fault_vfs_remove();
    test_file_write(f.directory, "group-0/snapshot-1.db-wal", view_of_text("left by a crash"));
    test_file_write(f.directory, "group-0/snapshot-1.db-journal", view_of_text("and this"));
    CU_ASSERT_EQUAL(merge(&f, s), OK);
    kv_snapshot_close(&s);
    fixture_end(&f);
}

static void a_file_that_cannot_shrink_is_removed_at_once(void)
{
    struct fixture f;
    start(&f);
    test_file_write(f.directory, "group-0/" SIDE, view_of_text("pages"));
    CU_ASSERT_EQUAL(truncate(path_of(&f, SIDE), 3 * KV_SNAPSHOT_SHRINK_BYTES), 0);
    fault_vfs_install();
    for (uint64_t nth = 1; nth <= 2; nth++) { /* the truncation, the sync */
        fault_vfs_arm(FAULT_CHANGE, SIDE, nth, SQLITE_IOERR, FAULT_ONCE);
        CU_ASSERT_FALSE(kv_snapshot_shrink(f.directory, 0, 1));
        CU_ASSERT_TRUE(fault_vfs_struck());
    }
    CU_ASSERT_EQUAL(kv_snapshot_remove(f.directory, 0, 1), OK);
    CU_ASSERT(access(path_of(&f, SIDE), F_OK) != 0);
    fault_vfs_remove();
    fixture_end(&f);
}

SUITE("store: snapshots of kv.db", TEST(as_of_its_freeze), TEST(beside_an_operator), TEST(free_pages_are_not_saved),
      TEST(a_checkpoint_races_with_a_read), TEST(the_file_is_read_once),
      TEST(corruption_after_the_verification_is_not_sent), TEST(a_page_that_cannot_be_saved_fails_only_the_snapshot),
      TEST(saved_pages_do_not_fill_a_scarce_disk), TEST(saved_pages_leave_room_for_clients),
      TEST(errors_of_a_merged_file_are_reported), TEST(a_file_that_cannot_shrink_is_removed_at_once))
