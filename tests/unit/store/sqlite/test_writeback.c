/* SPDX-License-Identifier: Apache-2.0 */
/* test_writeback.c: large writes go to the disk in pieces, and no error of the disk is lost. */
#include "../store_test.h"

#include "store/sqlite/db.h"
#include "store/sqlite/writeback.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>

enum { PIECES = 8 };

static char folder[TEST_PATH_MAX];
static int pieces;
static int failure; /* errno of the next call; 0: it goes to the kernel */

/* Takes the place of glibc's function in this program. */
int sync_file_range(int fd, off64_t offset, off64_t count, unsigned int flags)
{
    pieces++;
    CU_ASSERT(fd < 0 || flags == (SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE));
    if (failure == 0) {
        return (int)syscall(SYS_sync_file_range, fd, offset, count, flags);
    }
    errno = failure;
    failure = 0;
    return -1;
}

static int writes, unaligned_writes;
static size_t written_max = SIZE_MAX; /* by one call */

/* Takes the place of glibc's function in this program. */
ssize_t pwrite64(int fd, const void *data, size_t size, off64_t offset)
{
    writes++;
    unaligned_writes += size != WRITEBACK_BYTES || offset % WRITEBACK_BYTES != 0;
    return syscall(SYS_pwrite64, fd, data, MIN(size, written_max), offset);
}

static void set_up(struct db *db, bool urgent)
{
    char path[TEST_PATH_MAX + 8];
    struct problem problem = {""};
    bool created = false;
    writeback_install();
    test_folder_make(folder);
    (void)snprintf(path, sizeof(path), "%s/t.db", folder);
    const struct db_settings settings = {.path = path,
                                         .name = "t.db",
                                         .application_id = 1,
                                         .format = 1,
                                         .first_format = 1,
                                         .schema_format = 1,
                                         .schema = "CREATE TABLE t(v)",
                                         .cache_kib = 64,
                                         .urgent = urgent};
    CU_ASSERT_EQUAL_FATAL(db_open(db, &settings, &created, &problem), OK);
    pieces = 0;
}

static void tear_down(struct db *db)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find("unix");
    db_close(db);
    (void)vfs->xSetSystemCall(vfs, NULL, NULL);
    test_folder_remove(folder);
}

static enum err insert(struct db *db)
{
    char sql[64];
    (void)snprintf(sql, sizeof(sql), "INSERT INTO t VALUES(randomblob(%d))", PIECES * WRITEBACK_BYTES);
    CU_ASSERT_EQUAL_FATAL(db_begin(db), OK);
    CU_ASSERT_EQUAL_FATAL(db_execute(db, sql), OK);
    return db_commit(db);
}

static void commits_and_checkpoints_go_in_pieces_unless_urgent(void)
{
    for (int urgent = 1; urgent >= 0; urgent--) {
        struct db db;
        set_up(&db, urgent == 1);
        CU_ASSERT_EQUAL(insert(&db), OK);
        CU_ASSERT_EQUAL(pieces, urgent == 1 ? 0 : PIECES);
        CU_ASSERT_EQUAL(db_maintain(&db, true), OK);
        CU_ASSERT_EQUAL(pieces, urgent == 1 ? 0 : 2 * PIECES);
        CU_ASSERT_EQUAL(db_check_structure(&db, NULL), OK);
        tear_down(&db);
    }
}

static void a_piece_is_one_aligned_write(void)
{
    struct db db;
    set_up(&db, true);
    writes = unaligned_writes = 0;
    CU_ASSERT_EQUAL(insert(&db), OK);
    CU_ASSERT_EQUAL(writes, PIECES + 1);
    CU_ASSERT_EQUAL(unaligned_writes, 2); /* the first and the last one */
    writes = unaligned_writes = 0;
    CU_ASSERT_EQUAL(db_maintain(&db, true), OK);
    CU_ASSERT_EQUAL(writes, PIECES + 1);
    CU_ASSERT_EQUAL(unaligned_writes, 1);
    tear_down(&db);
}

static void the_kernel_may_take_a_part_of_a_write(void)
{
    static const size_t parts[] = {1000, 130000, 200000};
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) {
        struct db db;
        int64_t same = 0;
        set_up(&db, true);
        written_max = parts[i];
        CU_ASSERT_EQUAL(db_execute(&db, "CREATE TEMP TABLE sent AS SELECT randomblob(1000000) AS v"), OK);
        CU_ASSERT_EQUAL(db_begin(&db), OK);
        CU_ASSERT_EQUAL(db_end(&db, db_execute(&db, "INSERT INTO t SELECT v FROM sent")), OK);
        CU_ASSERT_EQUAL(db_checkpoint_all(&db), OK);
        db_release_idle(&db);
        CU_ASSERT_EQUAL(db_number(&db, "SELECT count(*) FROM t JOIN sent USING(v)", &same), OK);
        CU_ASSERT_EQUAL(same, 1);
        written_max = SIZE_MAX;
        tear_down(&db);
    }
}

/* Trap 20: the sync that follows would succeed. A full disk must not look like a refused write, which is tried again. */
static void a_failed_writeback_is_final(void)
{
    static const int errors[] = {EIO, ENOSPC, EDQUOT, EPERM};
    for (size_t i = 0; i < 2 * ARRAY_COUNT(errors); i++) {
        struct db db;
        set_up(&db, false);
        CU_ASSERT_EQUAL(insert(&db), OK);
        failure = errors[i / 2];
        CU_ASSERT_EQUAL(i % 2 == 0 ? insert(&db) : db_maintain(&db, true), ERR_IO);
        CU_ASSERT_TRUE(db.write_failed);
        CU_ASSERT_EQUAL(db_begin(&db), ERR_IO);
        tear_down(&db);
    }
}

static void a_sandbox_may_forbid_or_lack_the_call(void)
{
    struct db db;
    failure = EPERM;
    set_up(&db, false);
    CU_ASSERT_EQUAL(insert(&db), OK);
    CU_ASSERT_EQUAL(pieces, 0);
    tear_down(&db);

    set_up(&db, false);
    failure = ENOSYS;
    CU_ASSERT_EQUAL(insert(&db), OK);
    CU_ASSERT_EQUAL(failure, 0);
    tear_down(&db);
}

SUITE("store: writeback in pieces", TEST(commits_and_checkpoints_go_in_pieces_unless_urgent),
      TEST(a_piece_is_one_aligned_write), TEST(the_kernel_may_take_a_part_of_a_write),
      TEST(a_failed_writeback_is_final), TEST(a_sandbox_may_forbid_or_lack_the_call))
