/* SPDX-License-Identifier: Apache-2.0 */
/* A large snapshot is checked in three passes, which find a missing value and a wrong pointer map. Real files. */
#include "../../store/store_test.h"
#include "backup_writer.h"
#include "base/sha256.h"
#include "kv_check.h"
#include "restore.h"
#include "store/sqlite/db.h"
#include "store/sqlite/io_hooks.h"

#define VALUE_BYTES ((size_t)1 << 20)
#define KEYS        ((int64_t)(KV_STRUCTURE_FAST_BYTES / VALUE_BYTES) + 2)

static uint8_t bytes[VALUE_BYTES];

static void write_file(const char *folder)
{
    struct problem problem = {""};
    struct backup_writer *w = NULL;
    CU_ASSERT_EQUAL_FATAL(backup_writer_open(folder, 7, &w, &problem), OK);
    for (int64_t revision = 2; revision < KEYS + 2; revision++) {
        const struct backup_change change = {.pair = {.key = view_of(&revision, sizeof(revision)),
                                                      .value = view_of(bytes, sizeof(bytes)),
                                                      .create_revision = revision,
                                                      .mod_revision = revision}};
        CU_ASSERT_EQUAL_FATAL(backup_writer_change(w, &change), OK);
    }
    CU_ASSERT_EQUAL(backup_writer_finish_history(w, KEYS + 1, 0), OK);
    backup_writer_close(&w);
}

/* Returns the size without it. */
static off_t append_digest(const char *path)
{
    struct sha256 sum;
    uint8_t digest[SHA256_BYTES];
    FILE *file = fopen(path, "r+");
    CU_ASSERT_PTR_NOT_NULL_FATAL(file);
    sha256_start(&sum);
    for (size_t size; (size = fread(bytes, 1, sizeof(bytes), file)) > 0;) {
        sha256_add(&sum, view_of(bytes, size));
    }
    sha256_finish(&sum, digest);
    off_t size = ftello(file);
    CU_ASSERT_EQUAL(fwrite(digest, sizeof(digest), 1, file), 1);
    CU_ASSERT_EQUAL(fclose(file), 0);
    return size;
}

/* Page 2 has five bytes for each of the following pages, the last of which belongs to the number of its parent. */
static void flip_pointer_map(const char *path)
{
    enum { PARENT_AT = DB_PAGE_BYTES + 5 * 500 + 4 };
    FILE *file = fopen(path, "r+");
    CU_ASSERT_PTR_NOT_NULL_FATAL(file);
    CU_ASSERT_EQUAL(fseek(file, PARENT_AT, SEEK_SET), 0);
    int flipped = fgetc(file) ^ 1;
    CU_ASSERT_EQUAL(fseek(file, PARENT_AT, SEEK_SET), 0);
    CU_ASSERT_EQUAL(fputc(flipped, file), flipped);
    CU_ASSERT_EQUAL(fclose(file), 0);
}

static void count_bytes(void *context, uint64_t count)
{
    *(uint64_t *)context += count;
}

static void a_large_snapshot_is_checked_sequentially(void)
{
    char folder[TEST_PATH_MAX], path[2 * TEST_PATH_MAX];
    struct problem problem = {""};
    struct backup *b = NULL;
    uint64_t read_bytes = 0;
    test_folder_make(folder);
    (void)snprintf(path, sizeof(path), "%s/" BACKUP_WRITER_FILE, folder);
    write_file(folder);
    off_t size = append_digest(path);
    read_hook_set(count_bytes, &read_bytes);
    CU_ASSERT_EQUAL_FATAL(backup_open(path, &b, &problem), OK);
    read_hook_set(NULL, NULL);
    CU_ASSERT(read_bytes < (uint64_t)size * 7 / 2);
    backup_close(&b);

    CU_ASSERT_EQUAL(truncate(path, size), 0);
    flip_pointer_map(path);
    (void)append_digest(path);
    CU_ASSERT_EQUAL(backup_open(path, &b, &problem), ERR_CORRUPT);

    CU_ASSERT_EQUAL(truncate(path, size), 0);
    flip_pointer_map(path);
    CU_ASSERT_TRUE(test_sqlite3("-bail", path, "DELETE FROM history_rows WHERE change >> 20 = 50", NULL, 0));
    (void)append_digest(path);
    CU_ASSERT_EQUAL(backup_open(path, &b, &problem), ERR_CORRUPT);
    test_folder_remove(folder);
}

SUITE("files: checks of a backup", TEST(a_large_snapshot_is_checked_sequentially))
