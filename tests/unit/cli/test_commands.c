/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Shows that holdfastctl's table of commands is complete, and that docs/holdfastctl.md says the same: every command and
 * exit code of the table is in the document, and every command line of the document is one that the table allows.
 */
#include "suite.h"

#include "cli/commands.h"

#include <glob.h>
#include <stdlib.h>

#define DOCUMENT "docs/holdfastctl.md"

static char document[128 * 1024];

static void read_file(const char *path)
{
    FILE *file = fopen(path, "re");
    CU_ASSERT_PTR_NOT_NULL_FATAL(file);
    size_t size = fread(document, 1, sizeof(document) - 1, file);
    (void)fclose(file);
    CU_ASSERT_TRUE_FATAL(size > 0 && size < sizeof(document) - 1);
    document[size] = '\0';
}

/* Take the next word of a shell's line; false at its end, at a comment, a pipe or a redirection. */
static bool next_word(const char **line, char *out, size_t out_size)
{
    size_t used = 0;
    *line += strspn(*line, " ");
    if (**line == '\0' || strchr("#<>|;\n", **line) != NULL) {
        return false;
    }
    char quote = '\0';
    for (; **line != '\0' && **line != '\n' && (quote != '\0' || **line != ' '); ++*line) {
        if (**line == quote) {
            quote = '\0';
        } else if (quote == '\0' && (**line == '"' || **line == '\'')) {
            quote = **line;
        } else if (used + 1 < out_size) {
            out[used++] = **line;
        }
    }
    out[used] = '\0';
    return true;
}

/* Whether holdfastctl accepts this line. Prints what is wrong. */
static bool is_command(const char *line, const struct usage_command **command)
{
    static char words[32][256];
    char *argv[33] = {NULL};
    int argc = 0;
    while (argc < 32 && next_word(&line, words[argc], sizeof(words[argc]))) {
        argv[argc] = words[argc];
        argc++;
    }
    struct cli_arguments *arguments = mem_zalloc(sizeof(*arguments));
    int code = cli_arguments_parse(argc, argv, arguments);
    *command = arguments->usage;
    cli_arguments_free(arguments);
    mem_free(arguments);
    return code == USAGE_GO_ON;
}

static void table_describes_each_command(void)
{
    for (size_t i = 0; i < cli_program.command_count; i++) {
        const struct usage_command *c = &cli_program.commands[i];
        const char *text = NULL;
        CU_ASSERT_PTR_NOT_NULL(c->run);
        CU_ASSERT_PTR_EQUAL(usage_command_find(&cli_program, c->name), c);
        CU_ASSERT_NOT_EQUAL(c->text[strlen(c->text) - 1], '.');
        for (size_t k = 0; usage_command_option(&cli_program, c, k, &text) != NULL; k++) {}
        for (const char *line = c->example; line != NULL; line = strchr(line, '\n')) {
            const struct usage_command *shown = NULL;
            line += *line == '\n';
            if (strncmp(line, "holdfastctl ", 12) == 0) {
                CU_ASSERT_TRUE(is_command(line, &shown));
                CU_ASSERT_PTR_EQUAL(shown, c);
            }
        }
    }
}

static bool is_used_by_a_command(const struct usage_option *option)
{
    for (size_t i = 0; i < cli_program.command_count; i++) {
        const struct usage_option *used = NULL;
        const char *text = NULL;
        for (size_t k = 0; (used = usage_command_option(&cli_program, &cli_program.commands[i], k, &text)) != NULL;
             k++) {
            if (used == option) {
                return true;
            }
        }
    }
    return false;
}

/* The sets of options are in many files, but they share their names and letters. */
static void each_option_is_unique_and_used(void)
{
    const struct usage_option *option = NULL;
    for (size_t i = 0; (option = usage_option_at(&cli_program, i)) != NULL; i++) {
        CU_ASSERT_TRUE(option->everywhere ? i < cli_program.option_count : is_used_by_a_command(option));
        for (size_t k = 0; k < i; k++) {
            const struct usage_option *earlier = usage_option_at(&cli_program, k);
            CU_ASSERT_STRING_NOT_EQUAL(earlier->name, option->name);
            CU_ASSERT_TRUE(option->letter == '\0' || earlier->letter != option->letter);
        }
    }
}

/* Advice must not send the user to an option that does not exist. */
static void check_options_in(const char *advice)
{
    for (const char *at = strstr(advice, "--"); at != NULL; at = strstr(at, "--")) {
        at += strlen("--");
        CU_ASSERT_PTR_NOT_NULL(usage_option_find(&cli_program, at, strcspn(at, " ,;")));
    }
}

static void aliases_lead_to_own_words(void)
{
    for (size_t i = 0; i < cli_program.alias_count; i++) {
        const struct usage_alias *row = &cli_program.aliases[i];
        const char *first = row->means[0], *second = row->means[1];
        CU_ASSERT_PTR_NULL(usage_command_find(&cli_program, row->word));
        if (row->advice != NULL) {
            CU_ASSERT_PTR_NULL(first);
            check_options_in(row->advice);
        } else if (row->word[0] != '-') {
            char name[64];
            (void)snprintf(name, sizeof(name), "%s%s%s", first, second != NULL ? " " : "",
                           second != NULL ? second : "");
            CU_ASSERT_PTR_NOT_NULL(usage_command_find(&cli_program, name));
        } else if (first != NULL) {
            const struct usage_option *own = usage_option_find(&cli_program, first + 2, strlen(first + 2));
            CU_ASSERT_PTR_NOT_NULL_FATAL(own);
            bool gives_value = second != NULL || row->word[strlen(row->word) - 1] == '=';
            CU_ASSERT_EQUAL(gives_value, own->kind != USAGE_FLAG);
        }
    }
    for (size_t i = 0; i < cli_program.ignored_variable_count; i++) {
        const char *name = cli_program.ignored_variables[i].option;
        const struct usage_option *own = usage_option_find(&cli_program, name, strlen(name));
        CU_ASSERT_TRUE(own != NULL && own->environment != NULL);
    }
}

static void document_has_every_command(void)
{
    read_file(DOCUMENT);
    bool *shown = mem_zalloc(cli_program.command_count * sizeof(*shown));
    size_t lines = 0;
    for (const char *line = document; line != NULL; line = strchr(line, '\n')) {
        const struct usage_command *command = NULL;
        line += *line == '\n';
        if (strncmp(line, "holdfastctl ", 12) != 0) {
            continue;
        }
        lines++;
        if (!is_command(line, &command)) {
            CU_FAIL("a command line of the document is refused (above)");
        } else {
            shown[command - cli_program.commands] = true;
        }
    }
    CU_ASSERT_TRUE(lines > 0);
    for (size_t i = 0; i < cli_program.command_count; i++) {
        if (!shown[i]) {
            printf("\n" DOCUMENT " has no example of holdfastctl %s", cli_program.commands[i].name);
            CU_FAIL("a command is missing in the document");
        }
    }
    mem_free(shown);
}

/* Also in the other documents, but for lines whose words come from the shell. */
static void command_lines_of_all_documents_are_right(void)
{
    glob_t pages = {0};
    size_t lines = 0;
    CU_ASSERT_EQUAL_FATAL(glob("docs/*.md", 0, NULL, &pages), 0);
    for (size_t i = 0; i < pages.gl_pathc; i++) {
        read_file(pages.gl_pathv[i]);
        bool in_block = false;
        for (const char *line = document; line != NULL; line = strchr(line, '\n')) {
            const struct usage_command *command = NULL;
            line += *line == '\n';
            const char *unindented = line + strspn(line, " ");
            if (strncmp(unindented, "```", 3) == 0) {
                in_block = !in_block;
            }
            if (in_block) { /* code blocks in numbered steps are indented */
                line = unindented;
            }
            size_t size = strcspn(line, "\n");
            if (strncmp(line, "holdfastctl ", 12) == 0 && memchr(line, '$', size) == NULL) {
                lines++;
                if (!is_command(line, &command)) {
                    printf("\n%s: %.*s", pages.gl_pathv[i], (int)size, line);
                    CU_FAIL("a command line of a document is refused");
                }
            }
        }
    }
    CU_ASSERT_TRUE(lines > 0);
    globfree(&pages);
}

static void document_has_every_exit_code(void)
{
    read_file(DOCUMENT);
    for (const struct usage_exit *code = cli_program.exits; code->text != NULL; code++) {
        char row[512];
        (void)snprintf(row, sizeof(row), "\n| %d | %s |\n", code->code, code->text);
        if (strstr(document, row) == NULL) {
            printf("\n" DOCUMENT " lacks the row:%s", row);
            CU_FAIL("an exit code is missing in the document, or has another text");
        }
    }
}

/* As etcdctl takes them. */
static void endpoints_as_they_are_typed(void)
{
    static const struct {
        const char *text, *first, *last;
        size_t count;
    } right[] = {
        {"a:2379", "a:2379", "a:2379", 1},
        {"a:2379, b:2379", "a:2379", "b:2379", 2},
        {" a:2379\t,\nb:2379 ,", "a:2379", "b:2379", 2},
        {"https://a:2379/,HTTPS://b:1", "a:2379", "b:1", 2},
        {"http://a:2379/", "a:2379", "a:2379", 1},
        {"HTTP://a:2379, http://[::1]:1/", "a:2379", "[::1]:1", 2},
    };
    static const struct {
        const char *text, *message;
    } wrong[] = {
        {"", "expected host:port"},        {" , ", "expected host:port"},  {"a", "\"a\""},
        {"a:2379;b:2379", "host:port"},    {"a:2379 b:2379", "host:port"}, {"unix://", "host:port"},
        {"http://a:2379/v3", "host:port"}, {"a:99999", "host:port"},       {"a\u00a0:2379", "no-break space"},
    };
    struct cli_arguments *a = mem_zalloc(sizeof(*a));
    char problem[USAGE_PROBLEM_MAX];
    for (size_t i = 0; i < ARRAY_COUNT(right); i++) {
        CU_ASSERT_TRUE(cli_take_endpoints(right[i].text, a, problem));
        CU_ASSERT_EQUAL(a->endpoint_count, right[i].count);
        CU_ASSERT_STRING_EQUAL(a->endpoints[0], right[i].first);
        CU_ASSERT_STRING_EQUAL(a->endpoints[right[i].count - 1], right[i].last);
    }
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        CU_ASSERT_FALSE(cli_take_endpoints(wrong[i].text, a, problem));
        CU_ASSERT_PTR_NOT_NULL(strstr(problem, wrong[i].message));
    }
    mem_free(a);
}

SUITE("holdfastctl's commands", TEST(table_describes_each_command), TEST(each_option_is_unique_and_used),
      TEST(aliases_lead_to_own_words), TEST(document_has_every_command), TEST(command_lines_of_all_documents_are_right),
      TEST(document_has_every_exit_code), TEST(endpoints_as_they_are_typed))
