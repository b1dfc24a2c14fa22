/* SPDX-License-Identifier: Apache-2.0 */
/* Shows that the places of an archive keep the contract of bucket.h. */
#include "suite.h"

#include "cli/archive/bucket.h"

#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

static char root[256];
static struct config_backup settings;
static struct bucket *bucket;
static struct problem problem;
static struct buffer content;
static struct {
    size_t count;
    uint64_t bytes;
    char last[BUCKET_NAME_MAX + 1];
} listed;

/* Runs a command of the shell in the directory of the test. */
static PRINTF_LIKE(1, 2) bool shell(const char *format, ...)
{
    char command[2048];
    int used = snprintf(command, sizeof(command), "cd %s && ", root);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(command + used, sizeof(command) - (size_t)used, format, arguments);
    va_end(arguments);
    return system(command) == 0;
}

static void begin(void)
{
    snprintf(root, sizeof(root), "%s/holdfast-bucket-XXXXXX", getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp");
    CU_ASSERT_FATAL(mkdtemp(root) != NULL && shell("mkdir place"));
    settings = (struct config_backup){0};
    snprintf(settings.to, sizeof(settings.to), "%s/place", root);
    CU_ASSERT_EQUAL_FATAL(bucket_open(&settings, &bucket, &problem), OK);
}

static void end(void)
{
    bucket_close(&bucket);
    buffer_free(&content);
    CU_ASSERT_TRUE(shell("rm -r %s", root));
}

static void note_file(void *context, const char *name, uint64_t bytes)
{
    UNUSED(context);
    listed.count++;
    listed.bytes += bytes;
    snprintf(listed.last, sizeof(listed.last), "%s", name);
}

static enum err list(const char *folder)
{
    memset(&listed, 0, sizeof(listed));
    return bucket_list(bucket, folder, note_file, NULL, &problem);
}

static enum err put(const char *name, const char *text)
{
    return bucket_put(bucket, name, view_of_text(text), &problem);
}

static bool has(const char *name, struct view expected)
{
    return bucket_get(bucket, name, &content, &problem) == OK &&
           view_equal(view_of(content.data, content.size), expected);
}

static bool says(const char *words)
{
    return strstr(problem.text, words) != NULL;
}

static void check_the_contract(void)
{
    static uint8_t large[(3 << 20) + 17];
    uint64_t state = 1;
    for (size_t i = 0; i < sizeof(large); i++) {
        large[i] = (uint8_t)random_next(&state);
    }
    CU_ASSERT_TRUE(list("") == OK && listed.count == 0);
    CU_ASSERT_EQUAL(bucket_put(bucket, "a/b/large", view_of(large, sizeof(large)), &problem), OK);
    CU_ASSERT_EQUAL(put("empty", ""), OK);
    CU_ASSERT_TRUE(has("a/b/large", view_of(large, sizeof(large))) && has("empty", view_of_text("")));
    for (int i = 0; i < 25; i++) {
        char name[32];
        snprintf(name, sizeof(name), "ab/%d-x_y.z", i);
        CU_ASSERT_EQUAL(put(name, "12"), OK);
    }
    CU_ASSERT_TRUE(list("") == OK && listed.count == 27 && listed.bytes == sizeof(large) + 50);
    CU_ASSERT_TRUE(list("a/") == OK && listed.count == 1 && strcmp(listed.last, "a/b/large") == 0);
    CU_ASSERT_TRUE(list("none/") == OK && listed.count == 0);

    CU_ASSERT_EQUAL(bucket_remove(bucket, "a/b/large", &problem), OK);
    CU_ASSERT_EQUAL(bucket_remove(bucket, "a/b/large", &problem), OK);
    CU_ASSERT_TRUE(bucket_get(bucket, "a/b/large", &content, &problem) == ERR_NOT_FOUND && says("/a/b/large"));
    CU_ASSERT_TRUE(put("../outside", "x") == ERR_IO && put("a b", "x") == ERR_IO && says("such a name"));
}

static void check_that_the_place_is_missing(const char *words)
{
    CU_ASSERT_TRUE(list("") == ERR_IO && says(words) && says(settings.to));
    CU_ASSERT_TRUE(put("a/b", "x") == ERR_IO && says(words));
    CU_ASSERT_TRUE(bucket_get(bucket, "a/b", &content, &problem) == ERR_IO && says(words));
    CU_ASSERT_TRUE(bucket_remove(bucket, "a/b", &problem) == ERR_IO && says(words));
}

static void a_directory_keeps_the_contract(void)
{
    begin();
    check_the_contract();
    CU_ASSERT_TRUE(shell("test ! -e place/a && test -z \"$(find place/* -perm /o=rwx)\""));
    CU_ASSERT_TRUE(shell("truncate -s 257M place/huge"));
    CU_ASSERT_EQUAL(bucket_get(bucket, "huge", &content, &problem), ERR_TOO_LARGE);
    CU_ASSERT_TRUE(shell("rm -r place"));
    check_that_the_place_is_missing("does not exist");
    end();
}

static void unfinished_files_are_not_listed_and_old_ones_go(void)
{
    begin();
    CU_ASSERT_TRUE(shell("cd place && mkdir a lost+found && touch lost+found/1 a/.unfinished-1 && "
                         "touch -d '2 days ago' a/.unfinished-2 a/.other"));
    CU_ASSERT_TRUE(list("") == OK && listed.count == 0);
    CU_ASSERT_TRUE(shell("cd place/a && test -e .unfinished-1 && test ! -e .unfinished-2 && test -e .other"));
    end();
}

static void a_configuration_without_a_place_is_refused(void)
{
    settings = (struct config_backup){0};
    CU_ASSERT_TRUE(bucket_open(&settings, &bucket, &problem) == ERR_CONFIG && says("names no archive"));
}

SUITE("bucket", TEST(a_directory_keeps_the_contract), TEST(unfinished_files_are_not_listed_and_old_ones_go),
      TEST(a_configuration_without_a_place_is_refused))
