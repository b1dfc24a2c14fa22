/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The reserve file and the watermark, on a file system with plenty of room: when the reserve is made, and when space
 * counts as low. tests/e2e/faults/test_disk.py has a file system that fills up.
 */
#include "store_test.h"

#include <errno.h>

#define RESERVE ((uint64_t)1 << 20)

static uint64_t reserve_on_disk(const char *folder)
{
    char path[TEST_PATH_MAX + 16];
    struct stat there;
    (void)snprintf(path, sizeof(path), "%s/reserve", folder);
    return stat(path, &there) == 0 ? (uint64_t)there.st_blocks * S_BLKSIZE : 0;
}

static struct disk_usage look(const char *folder, uint64_t reserve_bytes, uint64_t low_bytes)
{
    struct disk_usage facts = {0};
    struct space *s = space_open(folder, reserve_bytes, low_bytes);
    CU_ASSERT_EQUAL(space_look(s, true, &facts), OK);
    space_close(&s);
    CU_ASSERT_PTR_NULL(s);
    return facts;
}

static void the_reserve_is_made_with_blocks(void)
{
    char folder[TEST_PATH_MAX];
    test_folder_make(folder);
    struct disk_usage facts = look(folder, RESERVE, 4096);
    CU_ASSERT_FALSE(facts.low);
    CU_ASSERT_EQUAL(facts.reserve_bytes, RESERVE);
    CU_ASSERT_TRUE(facts.free_bytes > 4096);
    CU_ASSERT(reserve_on_disk(folder) >= RESERVE);
    /* a sparse copy gets its blocks again, also if it is too long */
    char path[TEST_PATH_MAX + 16];
    (void)snprintf(path, sizeof(path), "%s/reserve", folder);
    for (off_t size = RESERVE; size <= (off_t)(2 * RESERVE); size += (off_t)RESERVE) {
        CU_ASSERT(truncate(path, 0) == 0 && truncate(path, size) == 0);
        CU_ASSERT_FALSE(look(folder, RESERVE, 4096).low);
        CU_ASSERT(reserve_on_disk(folder) >= RESERVE);
    }
    /* the next start finds it, and follows a larger or smaller size in the configuration */
    CU_ASSERT_EQUAL(look(folder, RESERVE, 4096).reserve_bytes, RESERVE);
    CU_ASSERT_EQUAL(look(folder, RESERVE / 2, 4096).reserve_bytes, RESERVE / 2);
    CU_ASSERT_EQUAL(look(folder, RESERVE * 2, 4096).reserve_bytes, RESERVE * 2);
    CU_ASSERT_EQUAL(look(folder, 0, 4096).reserve_bytes, 0);
    CU_ASSERT_EQUAL(reserve_on_disk(folder), 0);
    test_folder_remove(folder);
}

static bool allocates_nothing;

/* Replaces the function of libc. */
int posix_fallocate(int fd, off_t offset, off_t size)
{
    return (allocates_nothing ? ftruncate(fd, offset + size) : fallocate(fd, 0, offset, size)) == 0 ? 0 : errno;
}

/* As on ZFS. The node must accept writes, although its reserve can never be complete. */
static void without_preallocation_the_watermark_rises(void)
{
    char folder[TEST_PATH_MAX];
    test_folder_make(folder);
    allocates_nothing = true;
    struct disk_usage facts = look(folder, RESERVE, 4096);
    allocates_nothing = false;
    CU_ASSERT(!facts.low && facts.reserve_bytes == 0);
    CU_ASSERT_EQUAL(facts.free_bytes - facts.room_bytes, RESERVE + 4096);
    test_folder_remove(folder);
}

/* No disk has so much room: space is always low, and no reserve takes what is left. */
static void below_the_watermark_there_is_little_room(void)
{
    char folder[TEST_PATH_MAX];
    test_folder_make(folder);
    struct disk_usage facts = look(folder, RESERVE, UINT64_C(1) << 60);
    CU_ASSERT_TRUE(facts.low);
    CU_ASSERT_EQUAL(facts.reserve_bytes, 0);
    CU_ASSERT_TRUE(look(folder, 0, UINT64_C(1) << 60).low);
    /* without a watermark, space is low only if the reserve is lost */
    CU_ASSERT_FALSE(look(folder, 0, 0).low);
    CU_ASSERT_FALSE(look(folder, RESERVE, 0).low);
    test_folder_remove(folder);
}

/* The reserve is larger than the disk: it is not made, no file is left, and space is low until it can be made. */
static void a_reserve_that_does_not_fit_is_not_made(void)
{
    char folder[TEST_PATH_MAX];
    test_folder_make(folder);
    struct disk_usage facts = look(folder, UINT64_C(1) << 60, 0);
    CU_ASSERT_TRUE(facts.low);
    CU_ASSERT_EQUAL(reserve_on_disk(folder), 0);
    test_folder_remove(folder);
}

static void a_folder_that_is_gone_says_nothing(void)
{
    struct disk_usage facts = {.free_bytes = 7};
    struct space *s = space_open("/nonexistent/holdfast", RESERVE, 0);
    CU_ASSERT_EQUAL(space_look(s, false, &facts), ERR_IO);
    CU_ASSERT_EQUAL(facts.free_bytes, 7);
    space_close(&s);
    space_close(&s);
}

SUITE("store: space", TEST(the_reserve_is_made_with_blocks), TEST(below_the_watermark_there_is_little_room),
      TEST(a_reserve_that_does_not_fit_is_not_made), TEST(without_preallocation_the_watermark_rises),
      TEST(a_folder_that_is_gone_says_nothing))
