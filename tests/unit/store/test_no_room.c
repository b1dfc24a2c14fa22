/* SPDX-License-Identifier: Apache-2.0 */
/*
 * No room on the disk, in all the ways in which the system reports it: a full disk or a full quota, also in the middle
 * of a transaction that is larger than SQLite's cache. Each can be tried again. A broken disk is told apart each time,
 * even if other calls failed before.
 */
#include "fault_vfs.h"
#include "store_test.h"

#include "store/sqlite/db.h"
#include "store/sqlite/vfs_file.h"

#include <errno.h>

#define LARGE_ENTRIES 40
#define LARGE_BYTES   ((size_t)200 * 1000) /* all of them: four times the cache of raft.db */

static size_t full_lines;

static void count_line(void *context, enum log_level level, const char *line, size_t size)
{
    static const char wanted[] = "disk full";
    UNUSED(context);
    UNUSED(level);
    full_lines += memmem(line, size, wanted, sizeof(wanted) - 1) != NULL ? 1 : 0;
}

static struct log_db *open_ready(const char *folder)
{
    struct log_recovered found;
    struct log_db *db = test_log_open(folder);
    CU_ASSERT_PTR_NOT_NULL_FATAL(db);
    CU_ASSERT_EQUAL_FATAL(log_db_recover(db, 0, &kv_empty, &found), OK);
    log_recovered_free(&found);
    return db;
}

static void codes(void)
{
    static const struct {
        int rc, number;
        bool no_room;
    } cases[] = {
        {SQLITE_OK, ENOSPC, false},
        {SQLITE_FULL, 0, true},
        {SQLITE_FULL, EIO, true},
        {SQLITE_IOERR_WRITE, EDQUOT, true},
        {SQLITE_IOERR_WRITE, EIO, false},
        {SQLITE_IOERR_WRITE, 0, false},
        {SQLITE_IOERR_SHMSIZE, ENOSPC, true},
        {SQLITE_IOERR_SHMSIZE, EIO, false},
        {SQLITE_CANTOPEN, EDQUOT, true},
        {SQLITE_CANTOPEN, EACCES, false},
        {SQLITE_IOERR_FSYNC, ENOSPC, false},
        {SQLITE_IOERR_FSYNC, EDQUOT, false},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        errno = cases[i].number;
        CU_ASSERT_EQUAL(vfs_no_room(cases[i].rc), cases[i].no_room);
    }
}

/* Full quota, full disk and full quota in turn; then a broken disk. */
static void quota_and_broken_disk(void)
{
    static const struct {
        int rc, number;
        enum err error;
    } cases[] = {
        {SQLITE_IOERR_WRITE, EDQUOT, ERR_DISK_FULL},
        {SQLITE_FULL, ENOSPC, ERR_DISK_FULL},
        {SQLITE_IOERR_WRITE, EDQUOT, ERR_DISK_FULL},
        {SQLITE_IOERR_WRITE, EIO, ERR_IO},
    };
    char folder[TEST_PATH_MAX];
    test_folder_make(folder);
    fault_vfs_install();
    struct log_db *db = open_ready(folder);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        uint64_t index = i + 1;
        fault_vfs_arm(FAULT_WRITE, "raft.db-wal", 1, cases[i].rc, FAULT_STAY);
        fault_vfs_errno(cases[i].number);
        CU_ASSERT_EQUAL(test_persist(db, index, 1, 0, 0, test_entries(index, index, 1, 100)), cases[i].error);
        fault_vfs_disarm();
        if (cases[i].error == ERR_DISK_FULL) {
            CU_ASSERT_EQUAL(test_persist(db, index, 1, 0, 0, test_entries(index, index, 1, 100)), OK);
        }
    }
    CU_ASSERT_EQUAL(log_db_begin(db), ERR_IO);
    log_db_close(&db);
    fault_vfs_remove();
    test_folder_remove(folder);
}

/* The log actor tries again every 100 ms, for as long as the disk is full. */
static void a_new_id_waits_for_room(void)
{
    char folder[TEST_PATH_MAX];
    test_folder_make(folder);
    fault_vfs_install();
    struct log_db *db = open_ready(folder);
    fault_vfs_arm(FAULT_WRITE, "raft.db-wal", 1, SQLITE_FULL, FAULT_STAY);
    for (int i = 0; i < 200; i++) {
        CU_ASSERT_EQUAL(log_db_renew(db, 7, 0), ERR_DISK_FULL);
    }
    fault_vfs_disarm();
    CU_ASSERT_EQUAL(log_db_renew(db, 7, 0), OK);
    log_db_close(&db);
    fault_vfs_remove();
    test_folder_remove(folder);
}

/* A full quota and a broken disk for files that are not SQLite's: raft.mark and received tables. */
static void quota_of_plain_files(void)
{
    char folder[TEST_PATH_MAX];
    char path[TEST_PATH_MAX + 16];
    struct vfs_file *file = NULL;
    test_folder_make(folder);
    (void)snprintf(path, sizeof(path), "%s/plain", folder);
    fault_vfs_install();
    CU_ASSERT_EQUAL_FATAL(vfs_file_open_write(path, &file), OK);
    for (int i = 0; i < 4; i++) {
        bool quota = i % 2 == 0;
        fault_vfs_arm(FAULT_WRITE, "plain", 1, SQLITE_IOERR_WRITE, FAULT_ONCE);
        fault_vfs_errno(quota ? EDQUOT : EIO);
        CU_ASSERT_EQUAL(vfs_file_write(file, 0, "x", 1), quota ? ERR_DISK_FULL : ERR_IO);
    }
    vfs_file_close(&file);
    fault_vfs_remove();
    test_folder_remove(folder);
}

/* If the cache is too small for a large transaction, SQLite writes pages before its end. A failure there must not look
 * like a write by another process. */
static void large_transaction(void)
{
    char folder[TEST_PATH_MAX];
    test_folder_make(folder);
    fault_vfs_install();
    struct log_db *db = open_ready(folder);
    CU_ASSERT_EQUAL(test_persist(db, 1, 1, 0, 0, test_entries(1, 1, 1, 100)), OK);
    for (uint64_t nth = 1; nth < 60; nth += 14) { /* of about 64 writes */
        fault_vfs_arm(FAULT_WRITE, "raft.db-wal", nth, SQLITE_FULL, FAULT_STAY);
        for (int i = 0; i < 3; i++) {
            CU_ASSERT_EQUAL(test_persist(db, 2, 1, 0, 0, test_entries(2, 1 + LARGE_ENTRIES, 1, LARGE_BYTES)),
                            ERR_DISK_FULL);
        }
        CU_ASSERT_TRUE(fault_vfs_struck());
        fault_vfs_disarm();
    }
    CU_ASSERT_EQUAL(test_persist(db, 2, 1, 0, 0, test_entries(2, 1 + LARGE_ENTRIES, 1, LARGE_BYTES)), OK);
    log_db_close(&db);
    fault_vfs_remove();
    test_folder_remove(folder);
}

/* A read that fails during a rollback must not look like a write by another process, and must not hide one. */
static void failed_read_in_a_rollback(void)
{
    char folder[TEST_PATH_MAX];
    char path[TEST_PATH_MAX + 8];
    struct db db;
    struct problem problem = {""};
    bool created = false;
    test_folder_make(folder);
    (void)snprintf(path, sizeof(path), "%s/t.db", folder);
    const struct db_settings settings = {.path = path,
                                         .name = "t.db",
                                         .application_id = 1,
                                         .format = 1,
                                         .first_format = 1,
                                         .schema_format = 1,
                                         .schema = "CREATE TABLE t(v)"};
    fault_vfs_install();
    CU_ASSERT_EQUAL_FATAL(db_open(&db, &settings, &created, &problem), OK);
    for (int i = 0; i < 2; i++) {
        CU_ASSERT_EQUAL_FATAL(db_begin(&db), OK);
        CU_ASSERT_EQUAL(db_execute(&db, "INSERT INTO t VALUES(zeroblob(20000))"), OK);
        fault_vfs_arm(FAULT_READ, "", 1, SQLITE_IOERR_READ, FAULT_STAY);
        db_rollback(&db);
        CU_ASSERT_TRUE(fault_vfs_struck());
        fault_vfs_disarm();
    }
    CU_ASSERT_TRUE(test_sqlite3("", path, "INSERT INTO t VALUES(1)", NULL, 0));
    CU_ASSERT_EQUAL(db_begin(&db), ERR_FOREIGN_WRITE);
    db_close(&db);
    fault_vfs_remove();
    test_folder_remove(folder);
}

/* Commits find room in the WAL, but checkpoints do not. This is logged once, not for each commit. */
static void told_once(void)
{
    char folder[TEST_PATH_MAX];
    test_folder_make(folder);
    test_log_make_0_1(folder);
    fault_vfs_install();
    struct log_db *db = open_ready(folder);
    full_lines = 0;
    log_set_sink(count_line, NULL);
    fault_vfs_arm(FAULT_WRITE, "raft.db", 1, SQLITE_FULL, FAULT_STAY);
    for (uint64_t i = 1; i <= 8; i++) {
        CU_ASSERT_EQUAL(test_persist(db, i, 1, 0, 0, test_entries(10 * i - 9, 10 * i, 1, LARGE_BYTES)), OK);
        enum err error = log_db_maintain(db, true, false);
        CU_ASSERT_TRUE(error == ERR_DISK_FULL || error == OK);
    }
    CU_ASSERT_TRUE(fault_vfs_struck());
    CU_ASSERT_EQUAL(full_lines, 1);
    fault_vfs_disarm();
    CU_ASSERT_EQUAL(log_db_maintain(db, true, false), OK);
    fault_vfs_arm(FAULT_WRITE, "raft.db-wal", 1, SQLITE_FULL, FAULT_STAY);
    CU_ASSERT_EQUAL(test_persist(db, 9, 1, 0, 0, test_entries(81, 81, 1, 100)), ERR_DISK_FULL);
    CU_ASSERT_EQUAL(full_lines, 2); /* there was room in between */
    log_set_sink(NULL, NULL);
    fault_vfs_disarm();
    log_db_close(&db);
    fault_vfs_remove();
    test_folder_remove(folder);
}

SUITE("store: no room", TEST(codes), TEST(quota_and_broken_disk), TEST(quota_of_plain_files), TEST(large_transaction),
      TEST(failed_read_in_a_rollback), TEST(told_once), TEST(a_new_id_waits_for_room))
