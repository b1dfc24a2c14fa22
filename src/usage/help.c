/* SPDX-License-Identifier: Apache-2.0 */
/* help.c: --help of a program, of a family of commands and of one command, wrapped for a terminal of 80 columns. */
#include "usage/usage.h"

#include <string.h>

#define LINE_WIDTH    79
#define DAILY_COLUMN  18 /* where the texts of commands begin in the overview */
#define GROUP_COLUMN  34 /* where the commands of a group begin in the overview */
#define OPTION_COLUMN 28 /* where the texts of options begin */

/* Print text from column `at` on; further lines begin at `indent`. A newline in the text is kept. */
static void print_wrapped(FILE *out, const char *text, size_t at, size_t indent)
{
    bool first = true; /* no word in this line yet */
    while (*text != '\0') {
        if (*text == '\n') {
            fprintf(out, "\n");
            at = 0;
            first = true;
            text++;
            continue;
        }
        size_t size = strcspn(text, " \n");
        if (!first && at + 1 + size > LINE_WIDTH) {
            fprintf(out, "\n");
            at = 0;
            first = true;
        }
        if (first && at < indent) {
            fprintf(out, "%*s", (int)(indent - at), "");
            at = indent;
        }
        fprintf(out, "%s%.*s", first ? "" : " ", (int)size, text);
        at += size + !first;
        first = false;
        text += size;
        text += *text == ' ';
    }
    fprintf(out, "\n");
}

/* "  name     text" with the text in a column of its own. */
static void print_term(FILE *out, const char *name, const char *text, size_t column)
{
    size_t at = strlen(name) + 2;
    fprintf(out, "  %s", name);
    if (at + 2 > column) {
        fprintf(out, "\n");
        at = 0;
    }
    print_wrapped(out, text, at, column);
}

static void print_exits(FILE *out, const struct usage_exit *exits)
{
    if (exits != NULL) {
        fprintf(out, "\nExit codes:\n");
        for (; exits->text != NULL; exits++) {
            char code[16];
            (void)snprintf(code, sizeof(code), "%d", exits->code);
            print_term(out, code, exits->text, 6);
        }
    }
}

static void print_option(FILE *out, const struct usage_option *option, const char *text)
{
    char form[128];
    char name[160];
    char line[1024];
    usage_option_form(option, form, sizeof(form));
    if (option->letter != '\0') {
        (void)snprintf(name, sizeof(name), "-%c, %s", option->letter, form);
    } else {
        (void)snprintf(name, sizeof(name), "    %s", form);
    }
    const char *from = option->environment;
    if (option->fallback == NULL) {
        (void)snprintf(line, sizeof(line), "%s", text);
    } else {
        (void)snprintf(line, sizeof(line), "%s (default: %s%s%s)", text, from != NULL ? "$" : "",
                       from != NULL ? from : "", from != NULL ? " or " : "");
        size_t used = strlen(line) - 1;
        (void)snprintf(line + used, sizeof(line) - used, "%s)", option->fallback);
    }
    print_term(out, name, line, OPTION_COLUMN);
}

/* The options that every command takes, or all options of a program without commands. */
static void print_common_options(const struct usage_program *program, FILE *out)
{
    for (size_t i = 0; i < program->option_count; i++) {
        if (program->options[i].everywhere || program->command_count == 0) {
            print_option(out, &program->options[i], program->options[i].text);
        }
    }
    print_term(out, "-h, --help", program->command_count > 0 ? "Print help for the program or a command" : "Print help",
               OPTION_COLUMN);
    print_term(out, "-V, --version", "Print the version", OPTION_COLUMN);
}

void usage_print_synopsis(const struct usage_program *program, const struct usage_command *command, FILE *out)
{
    const char *arguments = "";
    const char *name = "";
    if (command != NULL) {
        name = command->name;
        arguments = command->arguments;
    } else if (program->command_count > 0) {
        name = "COMMAND";
        arguments = "[ARGUMENT...]";
    }
    /* Options may be anywhere before "--". */
    const char *user_command = command != NULL ? strstr(arguments, "[-- ") : NULL;
    int own = user_command != NULL ? (int)(user_command - arguments) : (int)strlen(arguments);
    fprintf(out, "usage: %s%s%s%s%.*s%s[OPTION...]%s%s\n", program->name, name[0] != '\0' ? " " : "", name,
            own > 0 ? " " : "", own, arguments, user_command != NULL && own > 0 ? "" : " ",
            user_command != NULL ? " " : "", user_command != NULL ? user_command : "");
}

static void print_command_line(FILE *out, const struct usage_command *command)
{
    char name[256];
    (void)snprintf(name, sizeof(name), "%s%s%s", command->name, command->arguments[0] != '\0' ? " " : "",
                   command->arguments);
    print_term(out, name, command->text, OPTION_COLUMN + 4);
}

void usage_print_program(const struct usage_program *program, FILE *out)
{
    usage_print_synopsis(program, NULL, out);
    fprintf(out, "\n");
    print_wrapped(out, program->text, 0, 0);
    const char *group = "";
    for (size_t i = 0; i < program->command_count; i++) {
        const struct usage_command *command = &program->commands[i];
        if (strcmp(command->group, group) != 0) {
            group = command->group;
            fprintf(out, "\n%s:\n", group);
        }
        print_command_line(out, command);
    }
    fprintf(out, "\n%s:\n", program->command_count > 0 ? "Global options" : "Options");
    print_common_options(program, out);
    print_exits(out, program->exits);
    if (program->command_count > 0) {
        fprintf(out, "\n%s COMMAND --help shows the command's options and an example.\n", program->name);
    }
}

/*
 * Print the heading of the group that begins with commands[first], and the first words of its commands that are not of
 * daily use. Return the index of the first command of the next group.
 */
static size_t print_group_names(const struct usage_program *program, size_t first, FILE *out)
{
    const char *group = program->commands[first].group;
    struct buffer names = {0};
    struct view last = {0};
    size_t at = first;
    for (; at < program->command_count && strcmp(program->commands[at].group, group) == 0; at++) {
        const struct usage_command *command = &program->commands[at];
        struct view word = view_of(command->name, strcspn(command->name, " "));
        if (!command->daily && !view_equal(word, last)) {
            buffer_printf(&names, "%s%.*s", names.size > 0 ? ", " : "", (int)word.size, command->name);
            last = word;
        }
    }
    if (names.size > 0) {
        buffer_u8(&names, '\0');
        print_term(out, group, (const char *)names.data, GROUP_COLUMN);
    }
    buffer_free(&names);
    return at;
}

static void print_common_names(const struct usage_program *program, FILE *out)
{
    struct buffer names = {0};
    for (size_t i = 0; i < program->option_count; i++) {
        if (program->options[i].everywhere) {
            buffer_printf(&names, "%s--%s", names.size > 0 ? ", " : "", program->options[i].name);
        }
    }
    buffer_u8(&names, '\0');
    print_wrapped(out, (const char *)names.data, 0, 2);
    buffer_free(&names);
}

void usage_print_overview(const struct usage_program *program, FILE *out)
{
    usage_print_synopsis(program, NULL, out);
    fprintf(out, "\n");
    print_wrapped(out, program->text, 0, 0);

    fprintf(out, "\nCommon commands:\n");
    for (size_t i = 0; i < program->command_count; i++) {
        if (program->commands[i].daily) {
            print_term(out, program->commands[i].name, program->commands[i].text, DAILY_COLUMN);
        }
    }

    fprintf(out, "\nOther commands and command groups:\n");
    for (size_t i = 0; i < program->command_count;) {
        i = print_group_names(program, i, out);
    }

    fprintf(out, "\nGlobal options:\n");
    print_common_names(program, out);

    fprintf(out, "\nMore help:\n");
    fprintf(out, "  %s help COMMAND   Arguments, options and an example\n", program->name);
    fprintf(out, "  %s help GROUP     The commands in a group\n", program->name);
    fprintf(out, "  %s help --all     All commands, global options and exit codes\n", program->name);
    fprintf(out, "  man %s            The full manual\n", program->name);
}

bool usage_print_family(const struct usage_program *program, const char *first, FILE *out)
{
    size_t size = strlen(first);
    bool found = false;
    for (size_t i = 0; i < program->command_count; i++) {
        const struct usage_command *command = &program->commands[i];
        if (strncmp(command->name, first, size) == 0 && command->name[size] == ' ') {
            if (!found) {
                fprintf(out, "usage: %s %s COMMAND [ARGUMENT...] [OPTION...]\n\n", program->name, first);
            }
            found = true;
            print_command_line(out, command);
        }
    }
    if (found) {
        fprintf(out, "\n%s %s COMMAND --help shows the command's options and an example.\n", program->name, first);
    }
    return found;
}

void usage_print_command(const struct usage_program *program, const struct usage_command *command, FILE *out)
{
    const char *text = NULL;
    const struct usage_option *option = NULL;
    usage_print_synopsis(program, command, out);
    fprintf(out, "\n%s.\n", command->text);
    if (command->details != NULL) {
        fprintf(out, "\n");
        print_wrapped(out, command->details, 0, 0);
    }
    for (size_t i = 0; (option = usage_command_option(program, command, i, &text)) != NULL; i++) {
        fprintf(out, "%s", i == 0 ? "\nOptions:\n" : "");
        print_option(out, option, text);
    }
    fprintf(out, "\nGlobal options:\n");
    print_common_options(program, out);
    fprintf(out, "\nExample:\n");
    for (const char *line = command->example; *line != '\0';) {
        size_t size = strcspn(line, "\n");
        fprintf(out, "  %.*s\n", (int)size, line);
        line += size + (line[size] == '\n');
    }
}
