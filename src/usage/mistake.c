/* SPDX-License-Identifier: Apache-2.0 */
/* mistake.c: error messages about a wrong command line, with a suggestion where a word looks misspelled. */
#include "usage/usage_internal.h"

#include <string.h>

void usage_mistake(const struct usage_program *program, const struct usage_command *command, const char *problem)
{
    const char *name = command != NULL ? command->name : "";
    fprintf(stderr, "%s: %s%s%s\n", program->name, name, command != NULL ? ": " : "", problem);
    if (command != NULL) {
        fprintf(stderr, "  ");
        usage_print_synopsis(program, command, stderr);
    }
    fprintf(stderr, "  help: %s%s%s --help\n", program->name, command != NULL ? " " : "", name);
}

/* ---- suggestions -------------------------------------------------------------------- */

struct nearest {
    const char *typed, *word;
    size_t by;
};

#define LETTERS_MAX 32
#define NEAR_MAX    2

/* The edit distance of two words: letters added, removed or replaced. */
static size_t distance(const char *a, const char *b)
{
    size_t row[LETTERS_MAX + 1];
    size_t size = strlen(b);
    if (size > LETTERS_MAX) {
        return SIZE_MAX;
    }
    for (size_t k = 0; k <= size; k++) {
        row[k] = k;
    }
    for (size_t i = 0; a[i] != '\0'; i++) {
        size_t diagonal = row[0];
        row[0] = i + 1;
        for (size_t k = 0; k < size; k++) {
            size_t best = diagonal + (a[i] != b[k]);
            best = MIN(row[k] + 1, best);
            best = MIN(row[k + 1] + 1, best);
            diagonal = row[k + 1];
            row[k + 1] = best;
        }
    }
    return row[size];
}

static void consider(struct nearest *n, const char *word)
{
    size_t by = distance(n->typed, word);
    if (by <= NEAR_MAX && by < strlen(word) && (n->word == NULL || by < n->by)) {
        n->word = word;
        n->by = by;
    }
}

/* "; did you mean WORD?", or nothing. */
static void suggest(const struct nearest *n, const char *dashes, char *problem)
{
    size_t used = strlen(problem);
    if (n->word != NULL) {
        (void)snprintf(problem + used, USAGE_PROBLEM_MAX - used, "; did you mean %s%s?", dashes, n->word);
    }
}

/* ---- options and commands ---------------------------------------------------------------------------------- */

void usage_unknown_option(const struct usage_program *program, const char *word, char *problem)
{
    char name[LETTERS_MAX + 1] = "";
    struct nearest nearest = {.typed = name};
    size_t beginnings = 0;
    if (strncmp(word, "--", 2) != 0) {
        (void)snprintf(problem, USAGE_PROBLEM_MAX, "there is no option %s", word);
        return;
    }
    (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(word + 2, "="), word + 2);
    const struct usage_option *option = NULL;
    for (size_t i = 0; (option = usage_option_at(program, i)) != NULL; i++) {
        const char *known = option->name;
        beginnings += strncmp(known, name, strlen(name)) == 0;
        consider(&nearest, known);
    }
    if (beginnings > 1) {
        (void)snprintf(problem, USAGE_PROBLEM_MAX, "several options begin with --%s", name);
        return;
    }
    (void)snprintf(problem, USAGE_PROBLEM_MAX, "there is no option --%s", name);
    suggest(&nearest, "--", problem);
}

/* Append the second words of the commands that begin with `first`. False if no command does. */
static bool list_family(const struct usage_program *program, const char *first, char *out, size_t out_size)
{
    size_t size = strlen(first);
    size_t used = strlen(out);
    const char *between = "";
    for (size_t i = 0; i < program->command_count && used < out_size; i++) {
        const char *name = program->commands[i].name;
        if (strncmp(name, first, size) == 0 && name[size] == ' ') {
            int written = snprintf(out + used, out_size - used, "%s%s", between, name + size + 1);
            used += written > 0 ? (size_t)written : 0;
            between = ", ";
        }
    }
    return between[0] != '\0';
}

void usage_unknown_command(const struct usage_program *program, const char *first, const char *second)
{
    char problem[USAGE_PROBLEM_MAX];
    char words[USAGE_PROBLEM_MAX] = "";
    struct nearest nearest = {.typed = first};
    if (list_family(program, first, words, sizeof(words))) {
        if (second == NULL) {
            fprintf(stderr, "%s: %s: a subcommand is missing; expected %s\n", program->name, first, words);
        } else {
            fprintf(stderr, "%s: %s: \"%s\" is not known; expected %s\n", program->name, first, second, words);
        }
        fprintf(stderr, "  usage: %s %s COMMAND [ARGUMENT...] [OPTION...]\n  help: %s %s --help\n", program->name,
                first, program->name, first);
        return;
    }
    for (size_t i = 0; i < program->command_count; i++) {
        consider(&nearest, program->commands[i].name);
    }
    (void)snprintf(problem, sizeof(problem), "unknown command \"%s\"", first);
    suggest(&nearest, "", problem);
    usage_mistake(program, NULL, problem);
}
