/* SPDX-License-Identifier: Apache-2.0 */
/* alias.c: finds the row of a program's aliases (struct usage_alias) that applies to the words of a command line. */
#include "usage/usage_internal.h"

#include <string.h>

/* ---- options --------------------------------------------------------------------------------------------- */

/* Whether `word`, or `word` and `next`, spell the option of this row. */
static bool spells_option(const struct usage_alias *row, const char *word, const char *next, struct usage_spelling *out)
{
    size_t name_size = strcspn(row->word, "=");
    if (strncmp(word, row->word, name_size) != 0) {
        return false;
    }
    const char *rest = word + name_size;
    bool name_ends = *rest == '\0' || *rest == '=';
    *out = (struct usage_spelling){.row = row, .word_count = 1, .value = *rest == '=' ? rest + 1 : NULL};
    if (row->word[name_size] != '=') {
        return name_ends;
    }
    const char *wanted = row->word + name_size + 1;
    bool is_letter = row->word[1] != '-';
    /* "-wjson" is the option, but "-weird" and a final "-w" are more likely a key or value. */
    if (!name_ends) {
        return is_letter && strcmp(rest, wanted) == 0;
    }
    if (is_letter && *rest == '\0' && next == NULL) {
        return false;
    }
    if (*rest == '\0' && next != NULL) {
        out->value = next;
        out->word_count = 2;
    }
    return *wanted == '\0' || (out->value != NULL && strcmp(out->value, wanted) == 0);
}

bool usage_alias_option(const struct usage_program *program, const struct usage_line *line, const char *word,
                        const char *next, struct usage_spelling *out)
{
    for (size_t i = 0; i < program->alias_count; i++) {
        const struct usage_alias *row = &program->aliases[i];
        bool applies = row->after == NULL || (line->word_count > 0 && usage_choice(line->words[0], row->after) >= 0);
        if (row->word[0] == '-' && applies && spells_option(row, word, next, out)) {
            return true;
        }
    }
    return false;
}

/* ---- commands -------------------------------------------------------------------------------------------- */

/* The number of words at the start of the line that spell the command of this row; 0 if they do not. */
static size_t spells_command(const struct usage_alias *row, const struct usage_line *line)
{
    size_t size = strcspn(row->word, " ");
    if (row->word[0] == '-' || line->word_count == 0 ||
        !view_equal(view_of(row->word, size), view_of_text(line->words[0]))) {
        return 0;
    }
    if (row->word[size] == '\0') {
        return 1;
    }
    return line->word_count > 1 && strcmp(row->word + size + 1, line->words[1]) == 0 ? 2 : 0;
}

/* Put the row's own words in the place of the first `typed` words. */
static void replace_words(const struct usage_alias *row, size_t typed, struct usage_line *line)
{
    ASSERT(row->means[0] != NULL && typed <= line->word_count);
    size_t own = row->means[1] != NULL ? 2 : 1;
    /* No command takes USAGE_WORDS_MAX words, so a full line is still rejected without its last word. */
    size_t kept = MIN(line->word_count - typed, USAGE_WORDS_MAX - own);
    memmove(line->words + own, line->words + typed, kept * sizeof(line->words[0]));
    memcpy(line->words, row->means, own * sizeof(line->words[0]));
    line->word_count = own + kept;
}

const struct usage_alias *usage_alias_command(const struct usage_program *program, struct usage_line *line)
{
    for (size_t i = 0; i < program->alias_count; i++) {
        const struct usage_alias *row = &program->aliases[i];
        size_t typed = spells_command(row, line);
        if (typed == 0) {
            continue;
        }
        if (row->advice != NULL) {
            return row;
        }
        replace_words(row, typed, line);
        break;
    }
    return NULL;
}
