/* SPDX-License-Identifier: Apache-2.0 */
/* The sorter returns the last item of each key in order, limits its file, and notices a corrupt one. Real files. */
#include "../../store/store_test.h"
#include "files/backup/sorter.h"

#include <fcntl.h>
#include <sys/stat.h>

#define KEYS   500
#define MEMORY 4096

static struct sorter *create(size_t memory_bytes, bool has_repeats)
{
    const char *folder = getenv("TMPDIR");
    return sorter_create(&(struct sorter_settings){folder != NULL ? folder : "/tmp", memory_bytes, has_repeats});
}

/* The value tells the round. Some values are empty, and some are larger than the memory. */
static struct view value_of(int key, int round)
{
    static uint8_t bytes[2 * MEMORY];
    memset(bytes, key + round, sizeof(bytes));
    return view_of(bytes, key % 100 == 1 ? sizeof(bytes) : (size_t)key % 20);
}

/* Key 0 is empty. */
static struct view key_of(int key)
{
    static char text[16];
    (void)snprintf(text, sizeof(text), "%04d", key);
    return view_of_text(key > 0 ? text : "");
}

static void add_rounds(struct sorter *s, int rounds)
{
    for (int i = 0; i < rounds * KEYS; i++) {
        int key = i * 37 % KEYS;
        CU_ASSERT_EQUAL_FATAL(sorter_add(s, key_of(key), value_of(key, i / KEYS)), OK);
    }
}

static void expect_round(struct sorter **s, int round)
{
    struct view key, value;
    for (int i = 0; i < KEYS; i++) {
        CU_ASSERT_EQUAL_FATAL(sorter_next(*s, &key, &value), OK);
        CU_ASSERT_FATAL(view_equal(key, key_of(i)) && view_equal(value, value_of(i, round)));
    }
    CU_ASSERT_EQUAL(sorter_next(*s, &key, &value), ERR_NOT_FOUND);
    sorter_free(s);
}

/* The sorter's file has no name. */
static int find_file(void)
{
    for (int fd = 0; fd < 100; fd++) {
        char link[32], path[256] = "";
        (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
        if (readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, "/sort-") != NULL) {
            return fd;
        }
    }
    return -1;
}

static void the_last_item_of_each_key_remains(void)
{
    const size_t sizes[] = {512, MEMORY, 100000, 1 << 20};
    for (size_t i = 0; i < 2 * ARRAY_COUNT(sizes); i++) {
        struct sorter *s = create(sizes[i / 2], i % 2 == 1);
        add_rounds(s, 5);
        CU_ASSERT_EQUAL(find_file() >= 0, sizes[i / 2] < 1 << 20);
        expect_round(&s, 4);
    }
}

static void repeats_do_not_grow_the_file(void)
{
    struct stat once, often;
    struct sorter *s = create(MEMORY, true);
    add_rounds(s, 1);
    CU_ASSERT_EQUAL_FATAL(fstat(find_file(), &once), 0);
    add_rounds(s, 20);
    CU_ASSERT_EQUAL_FATAL(fstat(find_file(), &often), 0);
    CU_ASSERT(often.st_size < 3 * once.st_size);
    expect_round(&s, 19);
}

static void a_corrupt_file_is_an_error(void)
{
    for (off_t offset = 0; offset < 3000; offset += 97) {
        struct view key, value;
        uint8_t byte = 0;
        struct sorter *s = create(MEMORY, false);
        add_rounds(s, 1);
        CU_ASSERT_EQUAL_FATAL(pread(find_file(), &byte, 1, offset), 1);
        byte ^= 1;
        CU_ASSERT_EQUAL_FATAL(pwrite(find_file(), &byte, 1, offset), 1);
        enum err error = OK;
        while (error == OK) {
            error = sorter_next(s, &key, &value);
        }
        CU_ASSERT_EQUAL(error, ERR_IO);
        sorter_free(&s);
    }
}

static void without_a_folder_only_memory_works(void)
{
    struct view key, value;
    const struct sorter_settings settings = {.folder = "/nonexistent", .memory_bytes = MEMORY};
    struct sorter *s = sorter_create(&settings);
    CU_ASSERT_EQUAL(sorter_next(s, &key, &value), ERR_NOT_FOUND);
    sorter_free(&s);
    s = sorter_create(&settings);
    CU_ASSERT_EQUAL(sorter_add(s, key_of(1), value_of(1, 0)), OK);
    CU_ASSERT_EQUAL(sorter_add(s, key_of(2), value_of(2, 0)), ERR_IO);
    sorter_free(&s);
}

SUITE("files: sorter", TEST(the_last_item_of_each_key_remains), TEST(repeats_do_not_grow_the_file),
      TEST(a_corrupt_file_is_an_error), TEST(without_a_folder_only_memory_works))
