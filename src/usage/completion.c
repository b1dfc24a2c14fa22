/* SPDX-License-Identifier: Apache-2.0 */
/*
 * completion.c: lists the words that may come next on a command line, for the shells. They come from the program's
 * table:
 *
 *   holdfastctl __complete get --ord        prints "--order=", a tab, and what the option does
 *
 * The last word is the one that the user types now; it may be empty. The line ":files" asks the shell to complete a
 * file name, ":command" a command and its arguments. The scripts in shell/ translate this for each shell.
 */
#include "usage/usage_internal.h"

#include <string.h>

/* The result of parsing the words before the one that is being typed. */
struct said {
    const struct usage_option *option; /* the option whose value is being typed, or NULL */
    bool user_command;                 /* after "--" */
    struct usage_line line;
};

static const struct usage_option *option_with_letter(const struct usage_program *program, char letter)
{
    const struct usage_option *option = NULL;
    for (size_t i = 0; (option = usage_option_at(program, i)) != NULL; i++) {
        if (option->letter == letter) {
            return option;
        }
    }
    return NULL;
}

/* The option that takes the next word as its value. */
static const struct usage_option *option_open(const struct usage_program *program, const char *word)
{
    const struct usage_option *option = NULL;
    if (strncmp(word, "--", 2) == 0) {
        option = usage_option_find(program, word + 2, strlen(word + 2));
    } else if (word[0] == '-' && word[1] != '\0' && word[2] == '\0') {
        option = option_with_letter(program, word[1]);
    }
    return option != NULL && option->kind != USAGE_FLAG ? option : NULL;
}

/* count: of the words before the one that is being typed, which is words[count]. */
static void read_said(const struct usage_program *program, char **words, size_t count, struct said *out)
{
    static const struct usage_option any_value = {.kind = USAGE_TEXT};
    struct usage_spelling alias;
    memset(out, 0, sizeof(*out));
    for (size_t i = 0; i < count && !out->user_command; i++) {
        if (out->option != NULL) {
            out->option = NULL; /* this word was its value */
        } else if (strcmp(words[i], "--") == 0) {
            out->user_command = true;
        } else if (usage_alias_option(program, &out->line, words[i], words[i + 1], &alias)) {
            out->option = alias.word_count == 2 ? &any_value : NULL;
        } else if (words[i][0] == '-') {
            out->option = option_open(program, words[i]);
        } else if (out->line.word_count < USAGE_WORDS_MAX) {
            out->line.words[out->line.word_count++] = words[i];
        }
    }
    if (usage_alias_command(program, &out->line) == NULL) {
        out->line.command = usage_command_of(program, &out->line);
    }
}

static void offer(const char *before, const char *word, size_t word_size, const char *typed, const char *text)
{
    char whole[128];
    (void)snprintf(whole, sizeof(whole), "%s%.*s", before, (int)word_size, word);
    if (strncmp(whole, typed, strlen(typed)) == 0) {
        printf("%s\t%s\n", whole, text);
    }
}

static void offer_choices(const char *before, const char *choices, const char *typed)
{
    while (*choices != '\0') {
        size_t size = strcspn(choices, "|");
        offer(before, choices, size, typed, "");
        choices += size + (choices[size] == '|');
    }
}

static void offer_value(const struct usage_option *option, const char *before, const char *typed)
{
    if (option->kind == USAGE_CHOICE) {
        offer_choices(before, option->value, typed);
    } else if (option->kind == USAGE_FILE) {
        printf(":files\n");
    }
}

static void offer_option(const struct usage_option *option, const char *text, const char *typed)
{
    char word[128];
    (void)snprintf(word, sizeof(word), "--%s%s", option->name, option->kind == USAGE_FLAG ? "" : "=");
    offer("", word, strlen(word), typed, text);
}

static void offer_options(const struct usage_program *program, const struct usage_command *command, const char *typed)
{
    const char *text = NULL;
    const struct usage_option *option = NULL;
    for (size_t i = 0; command != NULL && (option = usage_command_option(program, command, i, &text)) != NULL; i++) {
        offer_option(option, text, typed);
    }
    for (size_t i = 0; i < program->option_count; i++) {
        if (program->options[i].everywhere || program->command_count == 0) {
            offer_option(&program->options[i], program->options[i].text, typed);
        }
    }
    offer("", "--help", strlen("--help"), typed, "Print help");
}

/* Offer the first words of all commands, or the second words of the commands that begin with `first`. */
static void offer_commands(const struct usage_program *program, const char *first, const char *typed)
{
    const char *last = "";
    size_t last_size = 0;
    for (size_t i = 0; i < program->command_count; i++) {
        const struct usage_command *command = &program->commands[i];
        size_t size = strcspn(command->name, " ");
        bool family = command->name[size] == ' ';
        if (first != NULL) {
            if (family && strlen(first) == size && strncmp(command->name, first, size) == 0) {
                offer("", command->name + size + 1, strlen(command->name + size + 1), typed, command->text);
            }
        } else if (size != last_size || strncmp(command->name, last, size) != 0) { /* each first word once */
            offer("", command->name, size, typed, family ? "" : command->text);
            last = command->name;
            last_size = size;
        }
    }
}

static void offer_argument(const struct usage_line *line, const char *typed)
{
    size_t at = strchr(line->command->name, ' ') != NULL ? 2 : 1;
    const char *text = line->command->arguments;
    struct usage_argument argument;
    while (usage_argument_next(&text, &argument)) {
        if (argument.option || at++ < line->word_count) {
            continue;
        }
        if (argument.choices) {
            offer_choices("", argument.name, typed);
        } else if (strcmp(argument.name, "FILE") == 0 || strcmp(argument.name, "DIRECTORY") == 0) {
            printf(":files\n");
        }
        return;
    }
}

void usage_complete(const struct usage_program *program, int count, char **words)
{
    struct said said;
    const char *typed = count > 0 ? words[count - 1] : "";
    read_said(program, words, count > 0 ? (size_t)count - 1 : 0, &said);
    const char *equals = strchr(typed, '=');
    if (said.user_command) {
        if (said.line.command != NULL && usage_takes_user_command(said.line.command)) {
            printf(":command\n");
        }
    } else if (said.option != NULL) {
        offer_value(said.option, "", typed);
    } else if (strncmp(typed, "--", 2) == 0 && equals != NULL) {
        char before[128];
        (void)snprintf(before, sizeof(before), "%.*s", (int)(equals - typed) + 1, typed);
        const struct usage_option *option = usage_option_find(program, typed + 2, (size_t)(equals - typed) - 2);
        if (option != NULL && option->kind != USAGE_FLAG) {
            offer_value(option, before, typed);
        }
    } else if (typed[0] == '-') {
        offer_options(program, said.line.command, typed);
    } else if (said.line.command != NULL) {
        offer_argument(&said.line, typed);
    } else if (said.line.word_count < 2) {
        offer_commands(program, said.line.word_count == 1 ? said.line.words[0] : NULL, typed);
    }
}
