/* SPDX-License-Identifier: Apache-2.0 */
/* Shows how a table describes a command line: option values, arguments, and error messages. usage/usage.h. */
#include "suite.h"

#include "usage/usage.h"

#include <stdlib.h>
#include <unistd.h>

struct values {
    bool flag;
    uint32_t time_ms, count;
    int64_t number;
    int choice;
    const char *file;
    size_t flag_at;
};

#define AT(field) offsetof(struct values, field)

static const struct usage_option options[] = {
    {.name = "flag", .letter = 'f', .kind = USAGE_FLAG, .offset = AT(flag), .place = AT(flag_at), .text = "A flag"},
    {.name = "timeout",
     .kind = USAGE_TIME,
     .everywhere = true,
     .offset = AT(time_ms),
     .value = "TIME",
     .most = 3600000,
     .fallback = "10s",
     .text = "A time"},
    {.name = "count",
     .kind = USAGE_COUNT,
     .offset = AT(count),
     .value = "N",
     .least = 1,
     .most = 10,
     .text = "A count"},
    {.name = "limit",
     .letter = 'l',
     .kind = USAGE_NUMBER,
     .offset = AT(number),
     .value = "N",
     .environment = "USAGE_TEST_LIMIT",
     .text = "A number"},
    {.name = "order", .kind = USAGE_CHOICE, .offset = AT(choice), .value = "none|up|down", .text = "A word"},
    {.name = "path", .kind = USAGE_FILE, .offset = AT(file), .value = "FILE", .text = "A file"},
};

static const struct usage_command commands[] = {
    {.group = "Group",
     .name = "put",
     .arguments = "KEY [VALUE]",
     .text = "Write",
     .daily = true,
     .options = {"flag", "limit"},
     .example = "tool put a"},
    {.group = "Group", .name = "run", .arguments = "NAME [-- COMMAND...]", .text = "Run", .example = "tool run a -- b"},
    {.group = "Group", .name = "set mode", .arguments = "fast|slow", .text = "Set", .example = "tool set mode fast"},
    {.group = "Group",
     .name = "set file",
     .arguments = "FILE",
     .text = "Set",
     .offline = true,
     .options = {"order=Its order here"},
     .example = "tool set file a"},
};

static const struct usage_program tool = {
    .name = "tool",
    .text = "A tool.",
    .commands = commands,
    .command_count = ARRAY_COUNT(commands),
    .options = options,
    .option_count = ARRAY_COUNT(options),
    .harmless = "count|order|path",
};

static struct values values;
static struct usage_line line;
static char printed[8192]; /* output of the last parse, on both streams */

/* Parse words with blanks between them, and keep the output. */
static int parse(const char *text)
{
    static char copy[512];
    static char program[] = "tool";
    static char *words[24]; /* `line` points into it */
    int count = 1;
    memset(words, 0, sizeof(words));
    words[0] = program;
    (void)snprintf(copy, sizeof(copy), "%s", text);
    for (char *word = strtok(copy, " "); word != NULL; word = strtok(NULL, " ")) {
        words[count++] = word;
    }
    memset(&values, 0, sizeof(values));
    FILE *caught = tmpfile();
    (void)fflush(stdout);
    int out = dup(STDOUT_FILENO);
    int err = dup(STDERR_FILENO);
    (void)dup2(fileno(caught), STDOUT_FILENO);
    (void)dup2(fileno(caught), STDERR_FILENO);
    int code = usage_parse(&tool, count, words, &values, &line);
    (void)fflush(stdout);
    (void)dup2(out, STDOUT_FILENO);
    (void)dup2(err, STDERR_FILENO);
    (void)close(out);
    (void)close(err);
    rewind(caught);
    printed[fread(printed, 1, sizeof(printed) - 1, caught)] = '\0';
    (void)fclose(caught);
    return code;
}

static void assert_refused(const char *text, const char *message)
{
    CU_ASSERT_EQUAL(parse(text), EXIT_CODE_USAGE);
    if (strstr(printed, message) == NULL) {
        printf("\n%s: expected \"%s\" in: %s", text, message, printed);
        CU_FAIL("another message");
    }
}

static void options_stand_anywhere(void)
{
    CU_ASSERT_EQUAL(parse("--limit=5 put -f a --timeout 500ms b"), USAGE_GO_ON);
    CU_ASSERT_PTR_EQUAL(line.command, &commands[0]);
    CU_ASSERT_EQUAL(line.word_count, 3);
    CU_ASSERT_STRING_EQUAL(line.words[2], "b");
    CU_ASSERT_TRUE(values.flag);
    CU_ASSERT_EQUAL(values.number, 5);
    CU_ASSERT_EQUAL(values.time_ms, 500);
    CU_ASSERT_EQUAL(parse("put a -l7 --fl"), USAGE_GO_ON); /* abbreviated */
    CU_ASSERT_EQUAL(values.number, 7);
    CU_ASSERT_TRUE(values.flag);
    CU_ASSERT_EQUAL(values.time_ms, 10000); /* the fallback */
    CU_ASSERT_STRING_EQUAL(printed, "");
}

static void environment_counts_if_nothing_is_given(void)
{
    setenv("USAGE_TEST_LIMIT", "12", 1);
    CU_ASSERT_EQUAL(parse("put a"), USAGE_GO_ON);
    CU_ASSERT_EQUAL(values.number, 12);
    CU_ASSERT_EQUAL(parse("put a --limit 3"), USAGE_GO_ON);
    CU_ASSERT_EQUAL(values.number, 3);
    setenv("USAGE_TEST_LIMIT", "", 1);
    CU_ASSERT_EQUAL(parse("put a"), USAGE_GO_ON);
    setenv("USAGE_TEST_LIMIT", "x", 1);
    assert_refused("put a", "USAGE_TEST_LIMIT: \"x\" is not a whole number");
    CU_ASSERT_EQUAL(parse("set file a"), USAGE_GO_ON);
    unsetenv("USAGE_TEST_LIMIT");
}

static void times(void)
{
    static const struct {
        const char *text;
        uint64_t ms;
    } right[] = {{"500ms", 500},  {"5s", 5000},     {"5", 5000},   {"2m", 120000},
                 {"1h", 3600000}, {"1m30s", 90000}, {"0.5s", 500}, {"1500us", 1}};
    static const char *const wrong[] = {"",     "5sec", "s",   "5 s", "-5s", "1e3",   "5s5",
                                        "0x5s", "inf",  "nan", ".",   "5.",  "1..5s", "1,5s"};
    for (size_t i = 0; i < ARRAY_COUNT(right); i++) {
        uint64_t ms = 0;
        CU_ASSERT_TRUE(usage_time(right[i].text, &ms));
        CU_ASSERT_EQUAL(ms, right[i].ms);
    }
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        uint64_t ms = 0;
        CU_ASSERT_FALSE(usage_time(wrong[i], &ms));
    }
}

static void bad_values_name_their_option(void)
{
    assert_refused("put a --timeout 5sec", "tool: put: --timeout: \"5sec\" is not a time; expected 500ms, 5s, 2m\n");
    assert_refused("put a --timeout 2h", "--timeout: \"2h\" is out of range; expected 1ms to 1h");
    assert_refused("put a --limit 1,000", "--limit: \"1,000\" is not a whole number; expected digits only, 0 or more");
    assert_refused("put a --count 11", "--count: \"11\" is out of range; expected 1 to 10");
    assert_refused("put a --order sideways", "--order: \"sideways\" is not a valid choice; expected none, up or down");
    assert_refused("put a --path=", "--path: \"\" is empty; expected FILE");
    assert_refused("put a --limit", "--limit: a value is missing; expected N");
    assert_refused("put a --flag=1", "--flag takes no value");
    CU_ASSERT_EQUAL(parse("put a --order DOWN"), USAGE_GO_ON);
    CU_ASSERT_EQUAL(values.choice, 2);
}

static void unknown_words_get_a_suggestion(void)
{
    assert_refused("put a --limt 5", "there is no option --limt; did you mean --limit?");
    assert_refused("pit a", "unknown command \"pit\"; did you mean put?");
    assert_refused("set", "set: a subcommand is missing; expected mode, file");
    assert_refused("set nothing", "set: \"nothing\" is not known; expected mode, file");
    assert_refused("", "a command is missing");
}

static void words_are_those_of_the_arguments(void)
{
    assert_refused("put", "put: KEY is missing\n  usage: tool put KEY [VALUE] [OPTION...]\n  help: tool put --help");
    assert_refused("put a b c", "\"c\" is one argument too many; quote arguments that contain spaces");
    assert_refused("set mode medium", "\"medium\" is not one of fast|slow");
    CU_ASSERT_EQUAL(parse("set mode slow"), USAGE_GO_ON);
    CU_ASSERT_PTR_EQUAL(line.command, &commands[2]);
    assert_refused("put a b c d e f g h i", "too many arguments, starting at \"h\"");
}

static void words_behind_dashes(void)
{
    assert_refused("put a -5", "there is no option -5");
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, "write -- before it: tool put a -- -5\n"));
    assert_refused("put -5 b", "write -- before it: tool put -- -5 b\n");
    CU_ASSERT_EQUAL(parse("put a -- -5"), USAGE_GO_ON);
    CU_ASSERT_STRING_EQUAL(line.words[2], "-5");
    CU_ASSERT_EQUAL(parse("-- put a"), USAGE_GO_ON);
    CU_ASSERT_PTR_EQUAL(line.command, &commands[0]);
    CU_ASSERT_EQUAL(parse("run a -- b --help"), USAGE_GO_ON);
    CU_ASSERT_EQUAL(line.word_count, 2);
    CU_ASSERT_STRING_EQUAL(line.user_command[1], "--help");
    CU_ASSERT_EQUAL(parse("run a"), USAGE_GO_ON);
    CU_ASSERT_PTR_NULL(line.user_command);
}

static void unused_options_are_named(void)
{
    assert_refused("run a --limit 2", "does not use --limit; nothing was done");
    CU_ASSERT_EQUAL(parse("put a --order up"), USAGE_GO_ON);
    CU_ASSERT_STRING_EQUAL(printed, "tool: put does not use --order\n");
}

static void help_is_about_what_was_asked(void)
{
    CU_ASSERT_EQUAL(parse("put --help"), EXIT_CODE_OK);
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, "usage: tool put KEY [VALUE]"));
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, "--limit=N"));
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, "Example:\n  tool put a\n"));
    CU_ASSERT_PTR_NULL(strstr(printed, "--order"));
    CU_ASSERT_PTR_NULL(strstr(printed, "set mode"));
    CU_ASSERT_EQUAL(parse("help set file"), EXIT_CODE_OK);
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, "Its order here"));
    CU_ASSERT_EQUAL(parse("set --help"), EXIT_CODE_OK);
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, "set mode fast|slow"));
    CU_ASSERT_PTR_NULL(strstr(printed, "put"));
    CU_ASSERT_EQUAL(parse("--help"), EXIT_CODE_OK);
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, "Write"));
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, " run, set\n"));
    CU_ASSERT_PTR_NULL(strstr(printed, "set mode"));
    CU_ASSERT_EQUAL(parse("help --all"), EXIT_CODE_OK);
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, "put KEY [VALUE]"));
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, "set mode fast|slow"));
    assert_refused("put a --all", "there is no option --all");
    CU_ASSERT_EQUAL(parse("-?"), EXIT_CODE_OK);
    CU_ASSERT_EQUAL(parse("--usage"), EXIT_CODE_OK);
    CU_ASSERT_EQUAL(parse("--version"), EXIT_CODE_OK);
    CU_ASSERT_EQUAL(strncmp(printed, "tool ", 5), 0);
}

/* The completions must be the lines of `expected`, in this order. */
static void assert_offered(const char *words, const char *expected)
{
    char text[512];
    char offered[sizeof(printed)] = "";
    size_t used = 0;
    (void)snprintf(text, sizeof(text), "__complete %s", words);
    CU_ASSERT_EQUAL(parse(text), EXIT_CODE_OK);
    for (const char *at = printed; *at != '\0'; at += strcspn(at, "\n") + 1) {
        size_t size = strcspn(at, "\t\n");
        memcpy(offered + used, at, size);
        used += size;
        offered[used++] = ' ';
    }
    offered[used] = '\0';
    CU_ASSERT_STRING_EQUAL(offered, expected);
}

static void completion_offers_what_may_come_next(void)
{
    assert_offered("p", "put ");
    assert_offered("s", "set ");
    assert_offered("set m", "mode ");
    assert_offered("set mode f", "fast ");
    assert_offered("set file x", ":files ");
    assert_offered("put a --f", "--flag ");
    assert_offered("put a --l", "--limit= ");
    assert_offered("set file --o", "--order= ");
    assert_offered("set file --order=", "--order=none --order=up --order=down ");
    assert_offered("set file --order d", "down ");
    assert_offered("put a --timeout 5s --fl", "--flag ");
    assert_offered("put --path x", ":files ");
    assert_offered("run a -- x", ":command ");
    assert_offered("nothing x", "");
}

/* For a word that belongs to a flag: "put a --flag b" and "put --flag b a" mean the same b. */
static void place_of_an_option(void)
{
    CU_ASSERT_EQUAL(parse("put a --flag b"), USAGE_GO_ON);
    CU_ASSERT_EQUAL_FATAL(values.flag_at, 2);
    CU_ASSERT_STRING_EQUAL(line.words[values.flag_at], "b");
    CU_ASSERT_EQUAL(parse("put -f b a"), USAGE_GO_ON);
    CU_ASSERT_EQUAL_FATAL(values.flag_at, 1);
    CU_ASSERT_STRING_EQUAL(line.words[values.flag_at], "b");
}

SUITE("usage", TEST(options_stand_anywhere), TEST(environment_counts_if_nothing_is_given), TEST(times),
      TEST(bad_values_name_their_option), TEST(unknown_words_get_a_suggestion), TEST(words_are_those_of_the_arguments),
      TEST(words_behind_dashes), TEST(unused_options_are_named), TEST(help_is_about_what_was_asked),
      TEST(completion_offers_what_may_come_next), TEST(place_of_an_option))
