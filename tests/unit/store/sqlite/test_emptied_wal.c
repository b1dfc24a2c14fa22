/* SPDX-License-Identifier: Apache-2.0 */
/* A node empties its write-ahead logs when it starts and when it stops. The truncation must be synced (trap 64). */
#include "../store_test.h"

#include "fault_vfs.h"

static void start_log(const char *folder, bool stops)
{
    struct problem problem = {""};
    struct log_db *db = NULL;
    struct log_recovered found;
    if (log_db_open(folder, "demo", "n1", 1, &db, &problem) != OK || !stops) {
        _exit(0);
    }
    if (log_db_recover(db, 0, &kv_empty, &found) != OK || test_persist(db, 1, 1, 0, 0, NULL) != OK) {
        _exit(1);
    }
    log_db_close(&db);
}

static void start_table(const char *folder, bool stops)
{
    struct problem problem = {""};
    struct kv_writer *writer = NULL;
    struct kv_meta meta;
    struct kv_batch batch = {.applied_index = 1, .applied_term = 1, .revision = 1};
    if (kv_writer_open(folder, 0, 0, &writer, &meta, &problem) != OK || !stops) {
        _exit(0);
    }
    if (kv_writer_write(writer, &batch) != OK) {
        _exit(1);
    }
    kv_writer_leave(&writer);
}

/* Runs the work in a new folder, and kills it at the nth sync of the WAL. False: it has fewer. *size: of the WAL afterwards. */
static bool is_killed(void (*work)(const char *folder, bool stops), bool stops, const char *wal, uint64_t nth,
                      size_t *size)
{
    char folder[TEST_PATH_MAX];
    struct bytes left = {0};
    int status = 0;
    test_folder_make(folder);
    pid_t child = fork();
    if (child == 0) {
        fault_vfs_install();
        fault_vfs_arm(FAULT_SYNC, wal, nth, SQLITE_IOERR_FSYNC, FAULT_KILL);
        work(folder, stops);
        _exit(0);
    }
    CU_ASSERT_EQUAL_FATAL(waitpid(child, &status, 0), child);
    CU_ASSERT_TRUE(WIFSIGNALED(status) || WEXITSTATUS(status) == 0);
    CU_ASSERT_TRUE(test_file_read(folder, wal, &left));
    *size = left.size;
    bytes_free(&left);
    test_folder_remove(folder);
    return WIFSIGNALED(status);
}

static void expect_synced(void (*work)(const char *folder, bool stops), bool stops, const char *wal)
{
    size_t size = 0, size_at_last_sync = SIZE_MAX;
    for (uint64_t nth = 1; is_killed(work, stops, wal, nth, &size); nth++) {
        size_at_last_sync = size;
    }
    CU_ASSERT_EQUAL(size, 0);
    CU_ASSERT_EQUAL(size_at_last_sync, 0);
}

static void the_last_sync_follows_the_truncation(void)
{
    for (int stops = 0; stops < 2; stops++) {
        expect_synced(start_log, stops, "raft.db-wal");
        expect_synced(start_table, stops, "group-0/kv-0.db-wal");
    }
}

SUITE("store: an emptied WAL", TEST(the_last_sync_follows_the_truncation))
