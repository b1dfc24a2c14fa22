/* SPDX-License-Identifier: Apache-2.0 */
/* test_password_file.c: which files hold a password. tests/e2e/auth/test_root_password.py has the effect on a cluster. */
#include "suite.h"

#include "auth/password_file.h"
#include "scratch.h"

static struct password_file file;
static struct problem problem;

/* `make` is a shell command that creates the file p. */
static enum err read_after(const char *make)
{
    char path[sizeof(scratch) + 2];
    scratch_make();
    CU_ASSERT_TRUE(shell("%s", make));
    (void)snprintf(path, sizeof(path), "%s/p", scratch);
    problem = (struct problem){""};
    enum err error = password_file_read(path, &file, &problem);
    scratch_remove();
    return error;
}

static void the_password_is_the_first_line(void)
{
    static const char *const makes[] = {"printf ' a b' >p", "printf ' a b\\nc\\n' >p",
                                        "printf '\\357\\273\\277 a b\\r\\n' >p"};
    for (size_t i = 0; i < ARRAY_COUNT(makes); i++) {
        file = (struct password_file){0};
        CU_ASSERT_EQUAL(read_after(makes[i]), OK);
        CU_ASSERT_STRING_EQUAL(file.password, " a b");
    }
    CU_ASSERT_EQUAL(read_after("printf '%072d\\r\\n%0500d' 0 0 >q && touch -d @12.345 q && ln -s q p"), OK);
    CU_ASSERT_EQUAL(strlen(file.password), PASSWORD_MAX);
    CU_ASSERT_EQUAL(file.modified_ms, 12345);
}

static void a_bad_file_is_named_and_changes_nothing(void)
{
    static const char *const cases[][2] = {
        {"true", "No such file"},
        {"mkfifo p", "not a regular file"},
        {"mkdir p", "not a regular file"},
        {": >p", "is empty"},
        {"printf '\\r\\nsecond' >p", "is empty"},
        {"printf '%073d' 0 >p", "too long"},
        {"printf '%0500d' 0 >p", "too long"},
        {"printf 'ab\\000c' >p", "zero byte"},
        {"printf '\\377\\376a\\000' >p", "UTF-16"},
    };
    file = (struct password_file){.password = "old", .modified_ms = 1};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        CU_ASSERT_EQUAL(read_after(cases[i][0]), ERR_CONFIG);
        CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, cases[i][1]));
        CU_ASSERT_TRUE(strcmp(file.password, "old") == 0 && file.modified_ms == 1);
    }
}

SUITE("password file", TEST(the_password_is_the_first_line), TEST(a_bad_file_is_named_and_changes_nothing))
