/* SPDX-License-Identifier: Apache-2.0 */
/* usage_internal.h: declarations shared by the files of this folder. */
#ifndef HOLDFAST_USAGE_INTERNAL_H
#define HOLDFAST_USAGE_INTERNAL_H

#include "usage/usage.h"

#define USAGE_MESSAGE_MAX (2 * USAGE_PROBLEM_MAX) /* a problem with the option or word in question */

/*
 * Read an option's value into its field. On error return false and write the value, what is wrong with it and what is
 * expected to `message` (USAGE_MESSAGE_MAX bytes).
 */
MUST_USE bool usage_value_take(const struct usage_option *option, const char *value, void *values, char *message);

/* Describe an unknown option. problem: USAGE_PROBLEM_MAX bytes. */
void usage_unknown_option(const struct usage_program *program, const char *word, char *problem);
/* Print that there is no such command, with a suggestion. second: NULL if there is only one word. */
void usage_unknown_command(const struct usage_program *program, const char *first, const char *second);

/* An option's alias on a command line. */
struct usage_spelling {
    const struct usage_alias *row;
    const char *value; /* as typed; NULL if there is none */
    int word_count;    /* 2 if the value is the next word, else 1 */
};
/* Whether `word` is the alias of an option. line: has the words before it. next: the word after it, or NULL. */
MUST_USE bool usage_alias_option(const struct usage_program *program, const struct usage_line *line, const char *word,
                                 const char *next, struct usage_spelling *out);
/* If the line begins with the alias of a command, replace it by the own words. Return its row if it is rejected. */
const struct usage_alias *usage_alias_command(const struct usage_program *program, struct usage_line *line);

/* The command that the first one or two words name, or NULL. */
const struct usage_command *usage_command_of(const struct usage_program *program, const struct usage_line *line);
/* Print the words that may come next. The user is typing words[count - 1]. See completion.c. */
void usage_complete(const struct usage_program *program, int count, char **words);

#endif
