/* SPDX-License-Identifier: Apache-2.0 */
/* Shows that each form of JSON gives the right pairs, and that each mistake names its line. pair_json.h. */
#include "suite.h"

#include "cli/files/pair_json.h"

#define A_1 "{\"key\":\"p/a\",\"value\":\"1\"}"
#define B_2 "{\"key\":\"p/b\",\"value\":\"2\"}"

/* expected: the sorted pairs as "LINE KEY=VALUE;", or a part of the problem that begins with the name of the file. */
static void expect_bytes(struct view text, const char *expected)
{
    struct pair_list list = {.prefix = view_of_text("p/")};
    struct problem problem = {""};
    struct buffer got = {0};
    bool is_right = false;
    if (pair_json_read(&list, "f", text, view_of_text(""), &problem) == OK && pair_list_sort(&list, &problem) == OK) {
        for (size_t i = 0; i < list.count; i++) {
            const struct pair *p = &list.pairs[i];
            buffer_printf(&got, "%zu %.*s=%.*s;", p->origin.line, (int)p->key.size, (const char *)p->key.data,
                          (int)p->value.size, (const char *)p->value.data);
        }
        buffer_u8(&got, '\0');
        is_right = strcmp((const char *)got.data, expected) == 0;
    } else {
        is_right = expected[0] == 'f' && strncmp(problem.text, expected, strlen(expected)) == 0;
    }
    if (!is_right) {
        printf("\nexpected %s\n     got %s", expected, got.size > 0 ? (const char *)got.data : problem.text);
    }
    CU_ASSERT_TRUE(is_right);
    buffer_free(&got);
    pair_list_free(&list);
}

static void expect(const char *text, const char *expected)
{
    expect_bytes(view_of_text(text), expected);
}

static void lines_as_editors_save_them(void)
{
    expect("", "");
    expect(" \r\n\n", "");
    expect(B_2 "\n" A_1 "\n", "2 p/a=1;1 p/b=2;");
    expect(A_1 "\r\n\r\n  " B_2, "1 p/a=1;3 p/b=2;");
    expect("\xef\xbb\xbf" A_1 "\n\xef\xbb\xbf" B_2, "1 p/a=1;2 p/b=2;");
    expect("{\n  \"value\": \"1\",\n  \"key\": \"p/a\"\n}\n" B_2, "1 p/a=1;5 p/b=2;");
    expect(A_1 ",\n" B_2 ",\n", "1 p/a=1;2 p/b=2;");
    expect("[\n" A_1 ",\n" B_2 ",\n]\n[]", "2 p/a=1;3 p/b=2;");
    expect("{\"key_base64\":\"cC//\",\"value_base64\":\"/g==\"}", "1 p/\xff=\xfe;");
}

static void utf16_in_both_orders(void)
{
    static const uint16_t text[] = u"\ufeff\r\n{\"key\":\"p/\u00fc\",\"value\":\"\u20ac\U0001F600\"}\r\n";
    for (int form = 0; form < 4; form++) {
        struct buffer bytes = {0};
        for (size_t i = form < 2 ? 0 : 1; text[i] != 0; i++) {
            buffer_u16(&bytes, form % 2 == 0 ? text[i] : __builtin_bswap16(text[i]));
        }
        expect_bytes(view_of(bytes.data, bytes.size), "2 p/\u00fc=\u20ac\U0001F600;");
        expect_bytes(view_of(bytes.data, bytes.size - 1), "f:2: the text is neither UTF-8 nor UTF-16");
        expect_bytes(view_of(bytes.data, bytes.size - 10), "f:2: the text is neither UTF-8 nor UTF-16");
        buffer_free(&bytes);
    }
}

static void output_of_other_programs(void)
{
    expect(
        "{\"header\":{\"cluster_id\":14841639068965178418},\"kvs\":[\n{\"key\":\"cC9h\",\"version\":1,\"value\":\"MQ==\"},\n"
        "{\"key\":\"cC9i\"},{\"key\":\"cC9j\",\"value\":\"MQ==\",\"lease\":7587870}],\"count\":3}",
        "2 p/a=1;3 p/b=;");
    expect("{\"count\": 0, \"header\": {}}", "");
    expect(
        "[{\"key\":\"p/a\",\"flags\":18446744073709551615,\"value\":\"MQ==\"},{\"key\":\"p/\",\"flags\":0,\"value\":\"\"}]",
        "1 p/=;1 p/a=1;");
    expect("{\"revision\":2,\"count\":1,\"more\":false,\"kvs\":[" A_1 "]}", "1 p/a=1;");
    expect("[{\"key\":\"p/a\",\"value\":\"1\",\"lease\":\"0\"},{\"key\":\"p/b\",\"value\":\"2\",\"lease\":\"7\"}]",
           "1 p/a=1;");
}

static void incomplete_answers_are_refused(void)
{
    expect("{\"header\":{},\"kvs\":[],\n\"more\":true}", "f:2: a limit has cut this list");
    expect("{\"header\":{},\"kvs\":[{\"key\":\"cC9h\"}]}", "f:1: no key has a value");
    expect("{\"revision\":2,\"kvs\":[{\"key\":\"p/a\",\"value\":\"\"}]}", "f:1: no key has a value");
    expect("{\"kvs\":[],\"header\":{}}", "f:1: expected \"header\" before \"kvs\"");
    expect("{\"revision\":2,\"key\":\"p/a\",\"value\":\"1\"}", "f:1: this pair has a field of an answer");
    expect("{\"header\":{},\"kvs\":[]", "f:1: the text ends; expected a comma or }");
    expect("{\"header\":{},\"kvs\":7}", "f:1: found \"7\"; expected [");
    expect("{\"header\"}", "f:1: found \"}\"; expected a colon");
    expect("{\"header\":{},}", "f:1: found \"}\"; expected the name of a field");
    expect("[" A_1 ",\n", "f:2: the text ends; expected a pair");
    expect("[" A_1 "\n" B_2 "]", "f:2: found \"{\"; expected a comma or ]");
}

static void mistakes_name_their_line(void)
{
    expect(A_1 "\n" B_2 "\n" A_1, "f:3: the key \"p/a\" is also in f:1");
    expect(A_1 "\n{\"key\":\"q\\u001b\",\"value\":\"\"}",
           "f:2: the key \"q\\x1b\" does not begin with the prefix \"p/\"");
    expect("\n{\"key\":\"\",\"value\":\"\"}", "f:2: the key is empty");
    expect("\n{\"key\":\"p/a\"}", "f:2: \"value\" is missing");
    expect("\n{\"value\":\"1\"}", "f:2: \"key\" is missing");
    expect("\n{\"key\":\"p/a\",\"vaule\":\"1\"}", "f:2: unknown field \"vaule\"");
    expect("\n{\"key\":\"p/a\",\"value\":1}", "f:2: \"value\" is not a string");
    expect("\n{\"key\":\"p/a\",\"value_base64\":\"*\"}", "f:2: \"value_base64\" is not base64");
    expect("\n{\"key\":\"p/a\",\"value\":\"\",\"value_base64\":\"\"}",
           "f:2: \"value\" and \"value_base64\" are mutually exclusive");
    expect("\n{\"key\":\"p/a\",\"value\":\"\",\"value\":\"\"}", "f:2: duplicate object key");
    expect("\n{\"key\":\"p/a\",\"value\":\"1\"\n" B_2,
           "f:3: '}' expected near '{', in the object that begins in line 2");
    expect("\n{\"key\":\"p/a\",\"value\":\"\xfc\"}", "f:2: the text is not UTF-8");
    expect("\n{\"key\":\u201cp/a\u201d}", "f:2: \u201c (U+201C) is a typographic quote");
    expect("\n\u00a0" A_1, "f:2: \u00a0 (U+00A0) is a no-break space");
    expect("[{\"key\":\"p/b\",\"flags\":0,\"value\":\"\"},\n" A_1 "]", "f:2: expected \"flags\" in all pairs");
    expect("\n# a comment", "f:2: JSON has no comments");
    expect(A_1 "\n<<<<<<< HEAD", "f:2: found \"<\"; expected a pair");
}

static void consul_enterprise(void)
{
#define CONSUL(key, more) "{\"key\":\"" key "\",\"flags\":0,\"value\":\"MQ==\"," more "}"
    expect("[" CONSUL("p/a", "\"namespace\":\"x\"") ",\n" CONSUL("p/b", "\"partition\":\"y\"") "]", "1 p/a=1;2 p/b=1;");
    expect("[" CONSUL("p/a", "\"namespace\":\"default\"") ",\n" CONSUL("p/a", "\"namespace\":\"x\"") "]",
           "f:2: the key \"p/a\" is also in f:1; Consul's namespaces");
    expect(CONSUL("p/a", "\"partition\":1"), "f:1: expected \"partition\" only as consul");
    expect("{\"key\":\"p/a\",\"value\":\"MQ==\",\"namespace\":\"x\"}", "f:1: expected \"namespace\" only as consul");
}

static void expect_repeated(const char *first, const char *piece, const char *last, const char *expected)
{
    struct buffer text = {0};
    buffer_printf(&text, "%s", first);
    for (size_t i = 0; i < 3000; i++) {
        buffer_printf(&text, "%s", piece);
    }
    buffer_printf(&text, "%s", last);
    expect_bytes(view_of(text.data, text.size), expected);
    buffer_free(&text);
}

static void a_large_foreign_document_is_not_parsed(void)
{
    static const char too_many[] = "f:1: this JSON value has more than 1024 fields or elements";
    expect_repeated("{\"items\":[", "{\"a\":1},", "1]}", too_many);
    expect_repeated("[{\"items\":[", "1,", "1]}]", too_many);
    expect_repeated("{\"count\":1,\"items\":", "[", "", too_many);
    expect_repeated("{\"key\":\"p/a\",\"value\":\"1\"\n", B_2 "\n", "", "f:2: '}' expected near '{'");
    expect_repeated("{\"key\":\"p/a\",\"value\":\"1\",\"version\":\"", "\\\",[{", "\\\\\"}", "1 p/a=1;");
    expect("SQLite format 3", "f:1: this is an SQLite database");
}

static void expect_every_start_to_pass(struct view text)
{
    struct problem problem;
    for (size_t size = 0; size <= text.size; size++) {
        enum err error =
            pair_json_check_start(view_of_text("p/"), "f", view_of(text.data, size), view_of_text(""), &problem);
        CU_ASSERT_EQUAL(error, OK);
    }
}

static void a_cut_is_no_mistake_in_the_start(void)
{
#define LONG "0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 "
    static const char text[] =
        "{\"key\":\"p/a\",\"value\":\"" LONG "\\ud83d\\ude00 \u00fc\"}\n\ufeff[" B_2 ",\n" B_2 "]\n"
        "{\"header\":{\"revision\":12},\"kvs\":[{\"key\":\"cC9h\",\"value\":\"MQ==\"}],\"more\":false,\"count\":1}";
    static const uint_least16_t wide[] = u"\ufeff{\"key\":\"p/a\",\"value\":\"" LONG "\U0001f600\"}\n" B_2;
    expect_every_start_to_pass(view_of_text(text));
    expect_every_start_to_pass(view_of(wide, sizeof(wide) - sizeof(wide[0])));

    struct problem problem;
    enum err error = pair_json_check_start(view_of_text("p/"), "f", view_of_text(A_1 "\n{\"level\":\"info\"}" LONG),
                                           view_of_text(""), &problem);
    CU_ASSERT_EQUAL_FATAL(error, ERR_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "f:2: unknown field"));
}

SUITE("pairs as JSON", TEST(lines_as_editors_save_them), TEST(utf16_in_both_orders), TEST(output_of_other_programs),
      TEST(incomplete_answers_are_refused), TEST(mistakes_name_their_line), TEST(consul_enterprise),
      TEST(a_large_foreign_document_is_not_parsed), TEST(a_cut_is_no_mistake_in_the_start))
