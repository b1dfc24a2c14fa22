/* SPDX-License-Identifier: Apache-2.0 */
/* test_checkpoint_slices.c: a checkpoint in slices leaves the newest version of each page in the database file. */
#include "fault_vfs.h"
#include "../store_test.h"

#include "store/sqlite/db.h"
#include "store/sqlite/io_hooks.h"
#include "store/sqlite/vfs_shim.h"

#include <errno.h>

enum { ROWS = 400, SLICE_PAGES = 20, STEPS_MAX = 100 };

static char folder[TEST_PATH_MAX], path[TEST_PATH_MAX + 8];
static int versions[ROWS]; /* of each row, as committed */

static void open_file(struct db *db)
{
    struct problem problem = {""};
    bool created = false;
    const struct db_settings settings = {.path = path,
                                         .name = "t.db",
                                         .application_id = 1,
                                         .format = 1,
                                         .first_format = 1,
                                         .schema_format = 1,
                                         .schema = "CREATE TABLE t(id INTEGER PRIMARY KEY, version, filler)",
                                         .cache_kib = 64};
    CU_ASSERT_EQUAL_FATAL(db_open(db, &settings, &created, &problem), OK);
}

/* Each row fills a page. */
static void change_rows(struct db *db, int first, int count)
{
    CU_ASSERT_EQUAL_FATAL(db_begin(db), OK);
    for (int id = first; id < first + count; id++) {
        char sql[80];
        (void)snprintf(sql, sizeof(sql), "REPLACE INTO t VALUES(%d, %d, zeroblob(4000))", id, ++versions[id]);
        CU_ASSERT_EQUAL_FATAL(db_execute(db, sql), OK);
    }
    CU_ASSERT_EQUAL_FATAL(db_commit(db), OK);
}

/* Afterwards the first slice has run. The WAL has all rows, and its last commit is small. */
static void set_up(struct db *db)
{
    test_folder_make(folder);
    (void)snprintf(path, sizeof(path), "%s/t.db", folder);
    fault_vfs_install();
    open_file(db);
    change_rows(db, 0, ROWS);
    CU_ASSERT_EQUAL(db_checkpoint_all(db), OK);
    change_rows(db, 0, ROWS);
    change_rows(db, 0, 1);
    db->slice_pages = SLICE_PAGES;
    CU_ASSERT_EQUAL(db_maintain(db, false), OK);
    CU_ASSERT_FALSE(db->wal_copied);
}

/* Completes the checkpoint, and reads the database file without its WAL. */
static void check_and_tear_down(struct db *db)
{
    sqlite3 *file = NULL;
    sqlite3_stmt *rows = NULL;
    for (int step = 0; step < STEPS_MAX && !db->wal_copied; step++) {
        CU_ASSERT_EQUAL(db_maintain(db, true), OK);
    }
    CU_ASSERT_TRUE(db->wal_copied);
    CU_ASSERT_EQUAL_FATAL(db_open_immutable(path, &file), SQLITE_OK);
    CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(file, "SELECT version FROM t ORDER BY id", -1, &rows, NULL), SQLITE_OK);
    for (int id = 0; id < ROWS; id++) {
        CU_ASSERT_EQUAL_FATAL(sqlite3_step(rows), SQLITE_ROW);
        CU_ASSERT_EQUAL(sqlite3_column_int(rows, 0), versions[id]);
    }
    (void)sqlite3_finalize(rows);
    (void)sqlite3_close(file);
    db_close(db);
    fault_vfs_remove();
    test_folder_remove(folder);
}

/* The rows of the database file that have their newest version. */
static int rows_copied(void)
{
    sqlite3 *file = NULL;
    sqlite3_stmt *rows = NULL;
    int count = 0;
    CU_ASSERT_EQUAL_FATAL(db_open_immutable(path, &file), SQLITE_OK);
    CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(file, "SELECT version FROM t ORDER BY id", -1, &rows, NULL), SQLITE_OK);
    for (int id = 0; sqlite3_step(rows) == SQLITE_ROW; id++) {
        count += sqlite3_column_int(rows, 0) == versions[id];
    }
    (void)sqlite3_finalize(rows);
    (void)sqlite3_close(file);
    return count;
}

/* The commits between the slices change rows that were copied already. */
static void a_slice_is_bounded_and_gains_on_the_commits(void)
{
    static const int commit_rows[] = {1, 30};
    for (size_t i = 0; i < ARRAY_COUNT(commit_rows); i++) {
        struct db db;
        int slices = 0;
        set_up(&db);
        while (!db.wal_copied && slices++ < STEPS_MAX) {
            change_rows(&db, 0, commit_rows[i]);
            int before = rows_copied();
            fault_vfs_arm(FAULT_SYNC, "t.db", 0, SQLITE_OK, FAULT_ONCE);
            CU_ASSERT_EQUAL(db_maintain(&db, false), OK);
            CU_ASSERT_EQUAL(fault_vfs_matched(), 1);
            CU_ASSERT(rows_copied() - before <= SLICE_PAGES + DB_SLICE_PER_COMMIT * (int)db.commit_pages);
        }
        CU_ASSERT(slices > 1 && slices <= ROWS / SLICE_PAGES);
        change_rows(&db, 0, 1);
        CU_ASSERT_EQUAL(db.wal_frames, db.commit_pages); /* the WAL has restarted */
        check_and_tear_down(&db);
    }
}

static void a_slice_that_finds_the_disk_full_is_copied_again(void)
{
    struct db db;
    set_up(&db);
    fault_vfs_arm(FAULT_WRITE, "t.db", 1, SQLITE_IOERR_WRITE, FAULT_ONCE);
    fault_vfs_errno(ENOSPC);
    CU_ASSERT_EQUAL(db_maintain(&db, false), ERR_DISK_FULL);
    check_and_tear_down(&db);
}

/* Trap 20. */
static void a_failed_sync_of_a_slice_is_final(void)
{
    struct db db;
    set_up(&db);
    fault_vfs_arm(FAULT_SYNC, "t.db", 1, SQLITE_IOERR_FSYNC, FAULT_ONCE);
    CU_ASSERT_EQUAL(db_maintain(&db, false), ERR_IO);
    CU_ASSERT_TRUE(db.write_failed);
    db_close(&db);
    open_file(&db);
    change_rows(&db, 0, 1);
    check_and_tear_down(&db);
}

/* The new frames have the numbers of those that the first slice has copied. */
static void the_wal_may_restart_between_two_slices(void)
{
    struct db db, other;
    set_up(&db);
    open_file(&other);
    CU_ASSERT_EQUAL(db_checkpoint(&other), OK);
    db_close(&other);
    change_rows(&db, 0, ROWS);
    CU_ASSERT_EQUAL(db.wal_frames, db.commit_pages);
    check_and_tear_down(&db);
}

static void a_reader_may_come_between_two_slices(void)
{
    struct db db, reader;
    int64_t sum = 0, later_sum = 0;
    set_up(&db);
    open_file(&reader);
    CU_ASSERT_EQUAL(db_execute(&reader, "BEGIN"), OK);
    CU_ASSERT_EQUAL(db_number(&reader, "SELECT sum(version) FROM t", &sum), OK);
    change_rows(&db, 0, ROWS / 2);
    CU_ASSERT_EQUAL(db_maintain(&db, false), OK);
    CU_ASSERT_FALSE(db.wal_copied);
    CU_ASSERT_EQUAL(db_number(&reader, "SELECT sum(version) FROM t", &later_sum), OK);
    CU_ASSERT_EQUAL(later_sum, sum);
    db_close(&reader);
    check_and_tear_down(&db);
}

static sqlite3_file *file_of(struct db *db, int which)
{
    sqlite3_file *file = NULL;
    CU_ASSERT_EQUAL_FATAL(sqlite3_file_control(db->handle, "main", which, &file), SQLITE_OK);
    return file;
}

/* Reads the page of a frame that the first slice has copied, as SQLite would. */
static int read_copied_frame(struct db *db, uint8_t *page)
{
    sqlite3_file *wal = file_of(db, SQLITE_FCNTL_JOURNAL_POINTER);
    return wal->pMethods->xRead(wal, page, DB_PAGE_BYTES,
                                WAL_HEADER_BYTES + SLICE_PAGES / 2 * WAL_FRAME_BYTES - DB_PAGE_BYTES);
}

/* The test plays a future SQLite. A skipped read leaves garbage in its buffer, which must never reach the database. */
static void another_order_of_calls_writes_nothing(void)
{
    enum { TWO_READS, TWO_WRITES, OTHER_BUFFER, HALF_A_PAGE, FAILED_LOCK, ORDERS };
    for (int order = 0; order < ORDERS; order++) {
        struct db db;
        uint8_t page[DB_PAGE_BYTES] = {0xee}, other[DB_PAGE_BYTES] = {0xee};
        set_up(&db);
        sqlite3_file *file = file_of(&db, SQLITE_FCNTL_FILE_POINTER);
        fault_vfs_arm(FAULT_WRITE, "t.db", 0, SQLITE_OK, FAULT_ONCE);
        checkpoint_slices_begin(&db.shim->slices, db.shim->wal, SLICE_PAGES);
        CU_ASSERT_EQUAL(read_copied_frame(&db, page), SQLITE_OK);
        CU_ASSERT_EQUAL(page[0], 0xee);
        if (order == TWO_READS) {
            CU_ASSERT_EQUAL(read_copied_frame(&db, other), CHECKPOINT_SLICE_ENDED);
        } else if (order == TWO_WRITES) {
            CU_ASSERT_EQUAL(file->pMethods->xWrite(file, page, DB_PAGE_BYTES, 0), SQLITE_OK);
        } else if (order == FAILED_LOCK) {
            checkpoint_slices_on_failed_lock(&db.shim->slices);
        }
        int size = order == HALF_A_PAGE ? DB_PAGE_BYTES / 2 : DB_PAGE_BYTES;
        int written = file->pMethods->xWrite(file, order == OTHER_BUFFER ? other : page, size, 0);
        CU_ASSERT_EQUAL(written, CHECKPOINT_SLICE_ENDED);
        CU_ASSERT_EQUAL(fault_vfs_matched(), 0);
        checkpoint_slices_end(&db.shim->slices);
        check_and_tear_down(&db);
    }
}

static void add_a_read(void *db, uint64_t bytes)
{
    uint8_t page[DB_PAGE_BYTES];
    if (bytes >= DB_PAGE_BYTES) {
        read_hook_set(NULL, NULL);
        CU_ASSERT_EQUAL(read_copied_frame(db, page), CHECKPOINT_SLICE_ENDED);
    }
}

static void another_order_of_calls_falls_back_to_whole_checkpoints(void)
{
    struct db db;
    set_up(&db);
    read_hook_set(add_a_read, &db);
    for (int round = 0; round < 2; round++) {
        CU_ASSERT_EQUAL(db_maintain(&db, false), OK);
        CU_ASSERT_TRUE(db.wal_copied);
        CU_ASSERT_EQUAL(rows_copied(), ROWS);
        change_rows(&db, 0, ROWS);
        change_rows(&db, 0, 1);
    }
    check_and_tear_down(&db);
}

SUITE("store: checkpoints in slices", TEST(a_slice_is_bounded_and_gains_on_the_commits),
      TEST(a_slice_that_finds_the_disk_full_is_copied_again), TEST(a_failed_sync_of_a_slice_is_final),
      TEST(the_wal_may_restart_between_two_slices), TEST(a_reader_may_come_between_two_slices),
      TEST(another_order_of_calls_writes_nothing), TEST(another_order_of_calls_falls_back_to_whole_checkpoints))
