/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Shows which file each key gets, and that the key comes back from its path. Trees are kept in git, so these paths must
 * not change between versions. tree_layout.h.
 */
#include "suite.h"

#include "cli/files/tree_layout.h"

struct row {
    const char *key;  /* below the prefix */
    const char *path; /* NULL: it is too long for a file */
};

static void expect(const struct row *rows, size_t count)
{
    struct pair_list list = {.prefix = view_of_text("p/")};
    struct problem problem;
    struct buffer key = {0};
    for (size_t i = 0; i < count; i++) {
        key.size = 0;
        buffer_printf(&key, "p/%s", rows[i].key);
        const struct pair_origin origin = {.line = i};
        CU_ASSERT_EQUAL(pair_list_add(&list, view_of(key.data, key.size), view_of_text(""), origin, &problem), OK);
    }
    CU_ASSERT_EQUAL_FATAL(pair_list_sort(&list, &problem), OK);
    struct tree_layout layout;
    tree_layout_init(&layout, &list);
    for (size_t i = 0; i < count; i++) {
        const struct row *row = &rows[list.pairs[i].origin.line];
        const char *path = layout.paths[i];
        CU_ASSERT_EQUAL(path == NULL, row->path == NULL);
        if (path == NULL || row->path == NULL) {
            continue;
        }
        CU_ASSERT_STRING_EQUAL(path, row->path);
        CU_ASSERT_FALSE(tree_layout_find(&layout, path)->is_folder);
        key.size = 0;
        CU_ASSERT_TRUE(tree_layout_key_of(path, &key));
        CU_ASSERT_TRUE(view_equal(view_of(key.data, key.size), view_of_text(row->key)));
    }
    tree_layout_free(&layout);
    pair_list_free(&list);
    buffer_free(&key);
}

static void unsafe_names_are_escaped(void)
{
    static const struct row rows[] = {
        {"db/Host name.txt", "db/Host name.txt"},
        {"../x", "%2E%2E/x"},
        {".", "%2E"},
        {".git/config", "%2Egit/config"},
        {"GIT~1", "GIT%7E1"},
        {"a~", "a~"},
        {"100%", "100%25"},
        {"%long-keys.jsonl", "%25long-keys.jsonl"},
        {"c:\\*?\"<>|", "c%3A%5C%2A%3F%22%3C%3E%7C"},
        {"\n\x7f\xff", "%0A%7F%FF"},
        {"end.", "end%2E"},
        {"end ", "end%20"},
        {"nul", "%6Eul"},
        {"Con .txt", "%43on .txt"},
        {"LPT1/x", "%4CPT1/x"},
        {"console", "console"},
        {"com10", "com10"},
    };
    expect(rows, ARRAY_COUNT(rows));
}

static void empty_and_taken_names_get_a_percent_sign(void)
{
    static const struct row rows[] = {
        {"", "%%"},      {"/etc", "%/etc"}, {"a", "a%"},    {"a/", "a/%%"},  {"a//b", "a/%/b"}, {"LOG", "LOG"},
        {"Log", "Log%"}, {"log", "log%%"},  {"X/1", "X/1"}, {"x/1", "x%/1"}, {"x", "x%%"},
    };
    expect(rows, ARRAY_COUNT(rows));
}

static void long_paths_have_no_file(void)
{
    char fits[TREE_PATH_MAX + 1] = "", other_case[TREE_PATH_MAX + 1] = "", longer[TREE_PATH_MAX + 2] = "";
    char deep[TREE_PATH_MAX + 1] = "";
    memset(fits, 'A', TREE_PATH_MAX);
    memset(other_case, 'a', TREE_PATH_MAX);
    memset(longer, 'b', TREE_PATH_MAX + 1);
    memset(deep, '/', TREE_PATH_MAX);
    const struct row rows[] = {{fits, fits}, {other_case, NULL}, {longer, NULL}, {deep, NULL}};
    expect(rows, ARRAY_COUNT(rows));
}

static void a_stray_percent_sign_is_no_key(void)
{
    static const char *const paths[] = {"%z0", "a%4", "%4/1", "%%41", TREE_LONG_KEYS};
    struct buffer key = {0};
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++) {
        CU_ASSERT_FALSE(tree_layout_key_of(paths[i], &key));
    }
    buffer_free(&key);
}

SUITE("keys as paths", TEST(unsafe_names_are_escaped), TEST(empty_and_taken_names_get_a_percent_sign),
      TEST(long_paths_have_no_file), TEST(a_stray_percent_sign_is_no_key))
