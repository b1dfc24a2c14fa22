/* SPDX-License-Identifier: Apache-2.0 */
/* test_write_gather.c: a commit takes few writes, and each of them may find the disk full. */
#include "fault_vfs.h"
#include "store_test.h"

#include "store/db.h"

static char folder[TEST_PATH_MAX];

static void open_file(struct db *db, bool writes)
{
    char path[TEST_PATH_MAX + 8];
    char problem[TEST_PROBLEM_MAX];
    bool created = false;
    (void)snprintf(path, sizeof(path), "%s/t.db", folder);
    const struct db_settings settings = {.path = path,
                                         .name = "t.db",
                                         .application_id = 1,
                                         .format = 1,
                                         .first_format = 1,
                                         .schema = writes ? "CREATE TABLE t(v)" : NULL,
                                         .cache_kib = 64};
    CU_ASSERT_EQUAL_FATAL(db_open(db, &settings, &created, problem, sizeof(problem)), OK);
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
    CU_ASSERT_EQUAL(db_check_structure(&reader), OK);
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

/* After a checkpoint, 300,000 bytes take four writes: the header of the WAL, and three with frames. */
static void each_write_may_find_the_disk_full(void)
{
    struct db db;
    set_up(&db);
    for (uint64_t nth = 1; nth <= 4; nth++) {
        CU_ASSERT_EQUAL(db_checkpoint_all(&db), OK);
        fault_vfs_arm(FAULT_WRITE, "t.db-wal", nth, SQLITE_FULL, FAULT_ONCE);
        CU_ASSERT_EQUAL(insert(&db, 300000), ERR_DISK_FULL);
        CU_ASSERT_EQUAL(rows_in_files(), nth - 1);
        CU_ASSERT_EQUAL(insert(&db, 300000), OK);
        CU_ASSERT_EQUAL(rows_in_files(), nth);
    }
    tear_down(&db);
}

SUITE("gathered writes of the WAL", TEST(a_commit_is_one_write_with_or_without_sync),
      TEST(each_write_may_find_the_disk_full))
