/* SPDX-License-Identifier: Apache-2.0 */
/*
 * options.h: how the file of a command defines the options that only this command has:
 *
 *     struct du_options {
 *         const char *separator;
 *     };
 *     static const struct usage_option option_rows[] = {
 *         OPTION_TEXT(du_options, separator, "separator", USAGE_TEXT, "TEXT", "/", "What ends the name of a folder"),
 *     };
 *     const struct usage_set du_options = OPTION_SET(du_options, option_rows);
 *
 * commands.h declares the set, and commands.c lists it in `sets`. The command reads CLI_OPTIONS(arguments, du_options).
 * Options that unrelated commands share are rows of commands.c, and fields of struct cli_arguments.
 */
#ifndef HOLDFAST_CLI_OPTIONS_H
#define HOLDFAST_CLI_OPTIONS_H

#include "cli/arguments.h"

/* The values of a set: a pointer to the struct that has the same name as the set. */
#define CLI_OPTIONS(arguments, set) ((const struct set *)cli_arguments_of_set(arguments, &(set)))

#define OPTION_SET(tag, rows)                                                                   \
    {                                                                                           \
        .options = (rows), .option_count = ARRAY_COUNT(rows), .values_size = sizeof(struct tag) \
    }

/* The offset of a field in `struct tag`. A field of another type does not compile. */
#define OPTION_FIELD(tag, field, type) \
    (offsetof(struct tag, field) + 0 * sizeof(_Generic(((struct tag *)0)->field, type : 0)))

/* Rows for the usual kinds. struct usage_option explains the other arguments. */
#define OPTION_FLAG(tag, field, name_, text_)                                                          \
    {                                                                                                  \
        .name = (name_), .kind = USAGE_FLAG, .offset = OPTION_FIELD(tag, field, bool), .text = (text_) \
    }
#define OPTION_NUMBER(tag, field, name_, value_, text_)                                                        \
    {                                                                                                          \
        .name = (name_), .kind = USAGE_NUMBER, .offset = OPTION_FIELD(tag, field, int64_t), .value = (value_), \
        .text = (text_)                                                                                        \
    }
#define OPTION_TIME(tag, field, name_, text_)                                                               \
    {                                                                                                       \
        .name = (name_), .kind = USAGE_TIME, .offset = OPTION_FIELD(tag, field, uint32_t), .value = "TIME", \
        .text = (text_)                                                                                     \
    }
#define OPTION_COUNT(tag, field, name_, value_, least_, most_, fallback_, text_)                               \
    {                                                                                                          \
        .name = (name_), .kind = USAGE_COUNT, .offset = OPTION_FIELD(tag, field, uint32_t), .value = (value_), \
        .least = (least_), .most = (most_), .fallback = (fallback_), .text = (text_)                           \
    }
#define OPTION_CHOICE(tag, field, name_, value_, text_)                                                    \
    {                                                                                                      \
        .name = (name_), .kind = USAGE_CHOICE, .offset = OPTION_FIELD(tag, field, int), .value = (value_), \
        .text = (text_)                                                                                    \
    }
#define OPTION_TEXT(tag, field, name_, kind_, value_, fallback_, text_)                                        \
    {                                                                                                          \
        .name = (name_), .kind = (kind_), .offset = OPTION_FIELD(tag, field, const char *), .value = (value_), \
        .fallback = (fallback_), .text = (text_)                                                               \
    }

#endif
