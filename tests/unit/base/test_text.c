/* SPDX-License-Identifier: Apache-2.0 */
/* Recognises text that editors and word processors have changed. text.h. */
#include "suite.h"

#include "text.h"

static void marks_are_passed_over(void)
{
    static const struct {
        const char *bytes;
        size_t size, left;
        bool right;
    } cases[] = {
        {"\xef\xbb\xbfkey = 1", 10, 7, true},
        {"key = 1", 7, 7, true},
        {"", 0, 0, true},
        {"k", 1, 1, true},
        {"\xef\xbb", 2, 2, true}, /* no byte-order mark and no UTF-8: other checks report it */
        {"\xff\xfek\0e\0", 6, 6, false},
        {"\xfe\xff\0k\0e", 6, 6, false},
        {"k\0e\0", 4, 4, false},
        {"\0k\0e", 4, 4, false},
        {"\0\0", 2, 2, true},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct view text = view_of(cases[i].bytes, cases[i].size);
        const char *problem = text_begin(&text);
        CU_ASSERT_EQUAL(problem == NULL, cases[i].right);
        CU_ASSERT_EQUAL(text.size, cases[i].left);
        CU_ASSERT_TRUE(problem == NULL || strcmp(problem, "saved as UTF-16; save it as UTF-8") == 0);
    }
}

static void strays_are_named(void)
{
    static const char *const cases[][2] = {
        {"\u00a0 = 1", "\u00a0 (U+00A0) is a no-break space; expected a space"},
        {"\u201cdemo\u201d", "\u201c (U+201C) is a typographic quote; expected \""},
        {"\u2019", "\u2019 (U+2019) is a typographic quote; expected '"},
        {"\u201314", "\u2013 (U+2013) is a typographic dash; expected -"},
        {"\u00fc", "\u00fc (U+00FC) is outside of quotes; expected ASCII"},
        {"\xa0", "byte 0xa0 is not UTF-8; save the text as UTF-8"},
    };
    char out[TEXT_STRAY_MAX];
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        text_name_stray(view_of_text(cases[i][0]), out);
        CU_ASSERT_STRING_EQUAL(out, cases[i][1]);
    }
    CU_ASSERT_TRUE(text_find_stray(view_of_text("m\u00fcde \xff \u201cx"), out));
    CU_ASSERT_PTR_NOT_NULL(strstr(out, "U+201C"));
    CU_ASSERT_FALSE(text_find_stray(view_of_text("m\u00fcde \xff \"x\""), out));
}

static void comparisons_stay_within_the_view(void)
{
    struct view text = view_of("GZip, br", 4);
    CU_ASSERT_TRUE(text_equal_ignoring_case(text, "gzip"));
    CU_ASSERT_FALSE(text_equal_ignoring_case(text, "gzi"));
    CU_ASSERT_FALSE(text_equal_ignoring_case(text, "gzip,"));
    CU_ASSERT_TRUE(text_equal_ignoring_case((struct view){0}, ""));
    CU_ASSERT_TRUE(text_ends_with(text, "ip"));
    CU_ASSERT_TRUE(text_ends_with(text, "GZip"));
    CU_ASSERT_FALSE(text_ends_with(text, "zip"));
    CU_ASSERT_FALSE(text_ends_with(text, "x-GZip"));
}

SUITE("text", TEST(marks_are_passed_over), TEST(strays_are_named), TEST(comparisons_stay_within_the_view))
