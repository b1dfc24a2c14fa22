/* SPDX-License-Identifier: Apache-2.0 */
/* table.c: finds commands and options in a program's table, and splits the text that describes a command's
 * arguments. */
#include "usage/usage_internal.h"

#include <string.h>

#define USER_COMMAND "[-- " /* as in "[-- COMMAND...]" */

bool usage_argument_next(const char **text, struct usage_argument *out)
{
    *text += strspn(*text, " ");
    size_t size = strcspn(*text, " ");
    if (size == 0 || strncmp(*text, USER_COMMAND, strlen(USER_COMMAND)) == 0) {
        return false;
    }
    const char *from = *text;
    *text += size;
    memset(out, 0, sizeof(*out));
    out->optional = from[0] == '[';
    if (out->optional) {
        from++;
        size -= 2;
    }
    ASSERT(size < sizeof(out->name));
    memcpy(out->name, from, size);
    out->option = from[0] == '-';
    out->choices = !out->option && strchr(out->name, '|') != NULL;
    return true;
}

bool usage_takes_user_command(const struct usage_command *command)
{
    return strstr(command->arguments, USER_COMMAND) != NULL;
}

const struct usage_option *usage_option_at(const struct usage_program *program, size_t i)
{
    if (i < program->option_count) {
        return &program->options[i];
    }
    i -= program->option_count;
    for (size_t set = 0; set < program->set_count; set++) {
        if (i < program->sets[set]->option_count) {
            return &program->sets[set]->options[i];
        }
        i -= program->sets[set]->option_count;
    }
    return NULL;
}

const struct usage_option *usage_option_find(const struct usage_program *program, const char *name, size_t name_size)
{
    const struct usage_option *option = NULL;
    for (size_t i = 0; (option = usage_option_at(program, i)) != NULL; i++) {
        if (strlen(option->name) == name_size && memcmp(option->name, name, name_size) == 0) {
            return option;
        }
    }
    return NULL;
}

const struct usage_option *usage_command_option(const struct usage_program *program,
                                                const struct usage_command *command, size_t i, const char **text)
{
    const char *name = i < ARRAY_COUNT(command->options) ? command->options[i] : NULL;
    if (name == NULL) {
        return NULL;
    }
    size_t size = strcspn(name, "=");
    const struct usage_option *option = usage_option_find(program, name, size);
    ASSERT(option != NULL); /* a test checks every row */
    *text = name[size] == '=' ? name + size + 1 : option->text;
    return option;
}

void usage_option_form(const struct usage_option *option, char *out, size_t out_size)
{
    bool flag = option->kind == USAGE_FLAG;
    (void)snprintf(out, out_size, "--%s%s%s", option->name, flag ? "" : "=", flag ? "" : option->value);
}

const struct usage_command *usage_command_find(const struct usage_program *program, const char *name)
{
    for (size_t i = 0; i < program->command_count; i++) {
        if (strcmp(program->commands[i].name, name) == 0) {
            return &program->commands[i];
        }
    }
    return NULL;
}

const struct usage_command *usage_command_of(const struct usage_program *program, const struct usage_line *line)
{
    char both[128];
    if (line->word_count == 0) {
        return NULL;
    }
    const struct usage_command *command = NULL;
    if (line->word_count > 1) {
        (void)snprintf(both, sizeof(both), "%s %s", line->words[0], line->words[1]);
        command = usage_command_find(program, both);
    }
    return command != NULL ? command : usage_command_find(program, line->words[0]);
}
