/* SPDX-License-Identifier: Apache-2.0 */
/* test_write_gather.c: commits and checkpoints take few reads and writes. Each write may find the disk full. */
#include "fault_vfs.h"
#include "../store_test.h"

#include "store/sqlite/db.h"
#include "store/sqlite/writeback.h"

#include <errno.h>
#include <sys/stat.h>

static char folder[TEST_PATH_MAX];

static void open_file(struct db *db, bool writes)
{
    char path[TEST_PATH_MAX + 8];
    struct problem problem = {""};
    bool created = false;
    (void)snprintf(path, sizeof(path), "%s/t.db", folder);
    const struct db_settings settings = {.path = path,
                                         .name = "t.db",
                                         .application_id = 1,
                                         .format = 1,
                                         .first_format = 1,
                                         .schema_format = 1,
                                         .schema = writes ? "CREATE TABLE t(v)" : NULL,
                                         .cache_kib = 64};
    CU_ASSERT_EQUAL_FATAL(db_open(db, &settings, &created, &problem), OK);
}

static enum err insert(struct db *db, int bytes)
{
    char sql[64];
    (void)snprintf(sql, sizeof(sql), "INSERT INTO t VALUES(randomblob(%d))", bytes);
    CU_ASSERT_EQUAL_FATAL(db_begin(db), OK);
    CU_ASSERT_EQUAL_FATAL(db_execute(db, sql), OK);
    return db_commit(db);
}

/* Another connection has no cache, so it sees only what is in the files. */
static uint64_t rows_in_files(void)
{
    struct db reader;
    sqlite3_stmt *count = NULL;
    bool row = false;
    open_file(&reader, false);
    CU_ASSERT_EQUAL(db_check_structure(&reader, NULL), OK);
    CU_ASSERT_EQUAL_FATAL(db_prepare(&reader, "SELECT count(*) FROM t", &count), OK);
    CU_ASSERT_EQUAL_FATAL(db_step(&reader, count, &row), OK);
    uint64_t rows = db_column_u64(count, 0);
    db_close(&reader);
    return rows;
}

static void set_up(struct db *db)
{
    test_folder_make(folder);
    fault_vfs_install();
    open_file(db, true);
}

static void tear_down(struct db *db)
{
    db_close(db);
    fault_vfs_remove();
    test_folder_remove(folder);
}

static void a_commit_is_one_write_with_or_without_sync(void)
{
    struct db db;
    set_up(&db);
    for (uint64_t rows = 1; rows <= 2; rows++) {
        CU_ASSERT_EQUAL(db_set_sync(&db, rows == 1), OK);
        fault_vfs_arm(FAULT_WRITE, "t.db-wal", 0, SQLITE_OK, FAULT_ONCE);
        CU_ASSERT_EQUAL(insert(&db, 80000), OK);
        CU_ASSERT_EQUAL(fault_vfs_matched(), 1);
        CU_ASSERT_EQUAL(rows_in_files(), rows);
    }
    tear_down(&db);
}

/* After a checkpoint, 300,000 bytes take five writes: the header of the WAL, and four with frames. */
static void each_write_may_find_the_disk_full(void)
{
    struct db db;
    set_up(&db);
    for (uint64_t nth = 1; nth <= 5; nth++) {
        CU_ASSERT_EQUAL(db_checkpoint_all(&db), OK);
        fault_vfs_arm(FAULT_WRITE, "t.db-wal", nth, SQLITE_FULL, FAULT_ONCE);
        CU_ASSERT_EQUAL(insert(&db, 300000), ERR_DISK_FULL);
        CU_ASSERT_EQUAL(rows_in_files(), nth - 1);
        CU_ASSERT_EQUAL(insert(&db, 300000), OK);
        CU_ASSERT_EQUAL(rows_in_files(), nth);
    }
    tear_down(&db);
}

static off_t wal_file_bytes(void)
{
    char path[TEST_PATH_MAX + 16];
    struct stat facts;
    (void)snprintf(path, sizeof(path), "%s/t.db-wal", folder);
    CU_ASSERT_EQUAL_FATAL(stat(path, &facts), 0);
    return facts.st_size;
}

static void set_up_urgent(struct db *db)
{
    set_up(db);
    db->settings.urgent = true;
    CU_ASSERT_EQUAL(db_execute(db, "PRAGMA journal_size_limit=-1"), OK);
    CU_ASSERT_EQUAL(db_checkpoint_all(db), OK);
}

static void small_commits_seldom_extend_the_wal(void)
{
    const uint64_t commits = 200;
    struct db db;
    set_up_urgent(&db);
    fault_vfs_arm(FAULT_WRITE, "t.db-wal", 0, SQLITE_OK, FAULT_ONCE);
    for (uint64_t i = 0; i < commits; i++) {
        CU_ASSERT_EQUAL(insert(&db, 100), OK);
        CU_ASSERT_EQUAL(wal_file_bytes() % WRITEBACK_BYTES, 0);
    }
    CU_ASSERT(wal_file_bytes() > 2 * WRITEBACK_BYTES);
    CU_ASSERT(fault_vfs_matched() < 2 * commits);
    CU_ASSERT_EQUAL(rows_in_files(), commits);
    tear_down(&db);
}

static void no_zeros_follow_a_large_commit_or_overwrite_the_wal(void)
{
    struct db db;
    set_up_urgent(&db);
    CU_ASSERT_EQUAL(insert(&db, 80000), OK);
    off_t bytes = wal_file_bytes();
    CU_ASSERT(bytes < WRITEBACK_BYTES);
    CU_ASSERT_EQUAL(db_checkpoint(&db), OK);
    CU_ASSERT_EQUAL(insert(&db, 100), OK);
    CU_ASSERT_EQUAL(wal_file_bytes(), bytes);
    tear_down(&db);
}

/* The first two writes are the header of the WAL and the frames. */
static void a_commit_needs_no_room_for_zeros(void)
{
    struct db db;
    set_up_urgent(&db);
    fault_vfs_arm(FAULT_WRITE, "t.db-wal", 3, SQLITE_FULL, FAULT_ONCE);
    CU_ASSERT_EQUAL(insert(&db, 100), OK);
    CU_ASSERT_EQUAL(fault_vfs_matched(), 3);
    CU_ASSERT_EQUAL(insert(&db, 100), OK);
    CU_ASSERT_EQUAL(rows_in_files(), 2);
    tear_down(&db);
}

static void a_checkpoint_joins_adjacent_pages(void)
{
    struct db db;
    set_up(&db);
    CU_ASSERT_EQUAL(insert(&db, 300000), OK);
    fault_vfs_arm(FAULT_WRITE, "t.db", 0, SQLITE_OK, FAULT_ONCE);
    CU_ASSERT_EQUAL(db_checkpoint_all(&db), OK);
    CU_ASSERT_EQUAL(fault_vfs_matched(), 4 + 1); /* the truncation counts, too */
    CU_ASSERT_EQUAL(rows_in_files(), 1);
    tear_down(&db);
}

static void a_checkpoint_reads_adjacent_frames_together(void)
{
    const int pages = 500;
    struct db db;
    set_up(&db);
    CU_ASSERT_EQUAL(insert(&db, pages * DB_PAGE_BYTES), OK);
    fault_vfs_arm(FAULT_READ, "t.db-wal", 0, SQLITE_OK, FAULT_ONCE);
    CU_ASSERT_EQUAL(db_checkpoint_all(&db), OK);
    CU_ASSERT(fault_vfs_matched() < (uint64_t)pages / 8);
    CU_ASSERT_EQUAL(rows_in_files(), 1);
    tear_down(&db);
}

/* Each round reads the same offsets of the WAL, which has restarted meanwhile. The table is larger than the cache. */
static void a_transaction_reads_ahead_and_gets_no_older_frames(void)
{
    const int pages = 200;
    struct db db;
    set_up(&db);
    for (int round = 1; round <= 3; round++) {
        char sql[128];
        int64_t same = 0;
        (void)snprintf(sql, sizeof(sql), "REPLACE INTO t(rowid, v) VALUES(1, printf('%%.*c', %d, '%d'))",
                       pages * DB_PAGE_BYTES, round);
        CU_ASSERT_EQUAL(db_checkpoint(&db), OK);
        CU_ASSERT_EQUAL(db_begin(&db), OK);
        CU_ASSERT_EQUAL(db_end(&db, db_execute(&db, sql)), OK);
        db_release_idle(&db);
        fault_vfs_arm(FAULT_READ, "t.db-wal", 0, SQLITE_OK, FAULT_ONCE);
        (void)snprintf(sql, sizeof(sql), "SELECT length(v) - length(replace(v, '%d', '')) FROM t", round);
        CU_ASSERT_EQUAL(db_begin(&db), OK);
        CU_ASSERT_EQUAL(db_end(&db, db_number(&db, sql, &same)), OK);
        CU_ASSERT_EQUAL(same, pages * DB_PAGE_BYTES);
        CU_ASSERT(fault_vfs_matched() < (uint64_t)pages / 4);
    }
    tear_down(&db);
}

/* Returns whether the checkpoint had so many writes. */
static bool checkpoint_fails_at(uint64_t nth, bool with_reader)
{
    struct db db, reader;
    set_up(&db);
    open_file(&reader, false);
    CU_ASSERT_EQUAL(insert(&db, 150000), OK);
    if (with_reader) {
        CU_ASSERT_EQUAL(db_execute(&reader, "BEGIN; SELECT count(*) FROM t"), OK);
    }
    CU_ASSERT_EQUAL(insert(&db, 10), OK);
    fault_vfs_arm(FAULT_WRITE, "t.db", nth, SQLITE_IOERR_WRITE, FAULT_ONCE);
    fault_vfs_errno(EDQUOT);
    enum err error = db_maintain(&db, true);
    bool struck = fault_vfs_struck();
    CU_ASSERT_EQUAL(error, struck ? ERR_DISK_FULL : OK);
    fault_vfs_disarm();
    db_close(&reader);
    CU_ASSERT_EQUAL(db_checkpoint_all(&db), OK);
    CU_ASSERT_EQUAL(rows_in_files(), 2);
    tear_down(&db);
    return struck;
}

/* A reader makes the checkpoint partial. SQLite would then miss a write that fails late, and never copy those pages again. */
static void no_failed_write_of_a_checkpoint_loses_pages(void)
{
    for (int readers = 0; readers <= 1; readers++) {
        uint64_t nth = 1;
        while (checkpoint_fails_at(nth, readers > 0)) {
            nth++;
        }
        CU_ASSERT(nth > 2);
    }
}

static void beside_another_writer_nothing_is_joined(void)
{
    struct db db, other;
    set_up(&db);
    open_file(&other, true);
    CU_ASSERT_EQUAL(insert(&db, 300000), OK);
    CU_ASSERT_EQUAL(db_execute(&other, "BEGIN IMMEDIATE"), OK);
    fault_vfs_arm(FAULT_WRITE, "t.db", 0, SQLITE_OK, FAULT_ONCE);
    CU_ASSERT_EQUAL(db_maintain(&db, true), OK);
    CU_ASSERT(fault_vfs_matched() > 300000 / DB_PAGE_BYTES);
    db_close(&other);
    tear_down(&db);
}

SUITE("gathered writes", TEST(beside_another_writer_nothing_is_joined), TEST(a_checkpoint_joins_adjacent_pages),
      TEST(a_checkpoint_reads_adjacent_frames_together), TEST(a_transaction_reads_ahead_and_gets_no_older_frames),
      TEST(no_failed_write_of_a_checkpoint_loses_pages), TEST(a_commit_is_one_write_with_or_without_sync),
      TEST(each_write_may_find_the_disk_full), TEST(small_commits_seldom_extend_the_wal),
      TEST(no_zeros_follow_a_large_commit_or_overwrite_the_wal), TEST(a_commit_needs_no_room_for_zeros))
