/* SPDX-License-Identifier: Apache-2.0 */
/*
 * usage.h: the command line of a program as one table. The parser, --help, the error messages, the man page and the
 * completions of bash, zsh and fish all read it. A command or an option is one row: holdfastctl's rows are in
 * cli/commands.c and in the sets of options that it lists, holdfastd's in usage/holdfastd.c.
 *
 * The text that users read also describes which arguments a command accepts:
 *
 *   KEY             a required word
 *   [RANGE_END]     an optional word
 *   1|3|auto        one of these words (also in brackets)
 *   FILE            a file name, which shells complete; so is DIRECTORY
 *   --plan|--force  required options: shown here, checked by the command
 *   [-- COMMAND...] a command to run follows "--"; for commands without this, arguments that begin with "-" may
 *                   follow "--"
 *   [-- FLAG...]    the same for the flags of another program
 *
 * The parser is built on getopt_long. argp would have one help text for all commands, and its messages name neither the
 * option nor the expected value. The scripts for the shells list no words: they ask the program what may come next.
 */
#ifndef HOLDFAST_USAGE_H
#define HOLDFAST_USAGE_H

#include "base.h"

#include <stdio.h>

#define USAGE_WORDS_MAX   8
#define USAGE_OPTIONS_MAX 128 /* of a program */
#define USAGE_SETS_MAX    32
#define USAGE_PROBLEM_MAX 512

struct cli_arguments;

enum usage_kind {
    USAGE_FLAG,   /* bool; takes no value */
    USAGE_TEXT,   /* const char *; not empty */
    USAGE_FILE,   /* as USAGE_TEXT, and completions offer files */
    USAGE_NUMBER, /* int64_t */
    USAGE_COUNT,  /* uint32_t */
    USAGE_TIME,   /* uint32_t, milliseconds: 500ms, 5s, 1m30s; a number alone is seconds */
    USAGE_CHOICE, /* an enum or int: the place in `value`, "simple|json|table" */
    USAGE_OTHER,  /* read by `take` */
};

/*
 * Read an option's value into its struct of values. On error return false and write what is wrong and what is
 * expected to `problem` (USAGE_PROBLEM_MAX bytes).
 */
typedef bool usage_take_fn(const char *value, void *values, char *problem);

struct usage_option {
    const char *name; /* without "--" */
    char letter;      /* '\0': none */
    bool everywhere;  /* every command takes it */
    enum usage_kind kind;
    size_t offset;           /* of its field in the struct of values: that of its set, or the program's */
    size_t place;            /* offset of a size_t that gets the number of words before the option; 0: none */
    const char *value;       /* name of the value in texts, such as "TIME"; the words of a choice */
    int64_t least, most;     /* range of a number, count or time in ms; most 0: the type's maximum */
    const char *environment; /* environment variable that replaces the fallback, or NULL */
    const char *fallback;    /* default value as text; NULL: the field stays zero */
    usage_take_fn *take;
    const char *text; /* what it does: a sentence without its full stop */
};

/*
 * Options with a struct of values of their own, so that the file of a command can define both. Options may stand before
 * the name of the command, so all options of a program share one set of names.
 */
struct usage_set {
    const struct usage_option *options;
    size_t option_count;
    size_t values_size; /* of the struct */
};

/* What a command does to a cluster. The default is a change, so a new command gets the checks for one. */
enum usage_effect {
    USAGE_CHANGES,  /* also: it saves the cluster's data, which may replace an earlier copy */
    USAGE_READS,    /* it changes neither data nor membership */
    USAGE_DESTROYS, /* it may remove much data, a member, a user or a role */
};

struct usage_command {
    const char *group;     /* heading in --help; rows of one group follow each other */
    const char *name;      /* one or two words: "lease grant" */
    const char *arguments; /* see above */
    int (*run)(const struct cli_arguments *arguments);
    const char *text; /* as an option's */
    bool daily;       /* the short --help shows it with its text */
    /*
     * The command does not use the common options for a connection, or loads them itself. So the parser reads no
     * environment variables for it, and main.c loads no credentials.
     */
    bool offline;
    enum usage_effect effect; /* unless it is offline */
    /* Names of its own options. "rev=TEXT" replaces the option's text for this command. */
    const char *options[24];
    const char *details; /* paragraphs with empty lines between them, or NULL */
    const char *example; /* shell commands, one in each line */
};

/*
 * A command or option as another program spells it. It is accepted where it means the same, and is otherwise rejected
 * with advice. Help and completions list only the program's own words, and aliases cannot be abbreviated. The first
 * row that matches applies, even if the program has an option of that name.
 *
 *   "endpoint status"    a command of one or two words
 *   "--debug", "-l"      an option without a value
 *   "--dial-timeout="    an option with any value, which follows "=" or is the next word
 *   "--consistency=s"    an option with this value
 */
struct usage_alias {
    const char *word;
    const char *after; /* an option's row applies only after one of these first words: "get|put". NULL: anywhere */
    /*
     * The words of the program's own command, or its own option and value. Without a value, the option gets the one
     * that was typed. No words: the option asks for what the program does anyway.
     */
    const char *means[2];
    const char *advice; /* if not NULL, the word is rejected, and this says what to do instead */
};

/* A variable that selects the server or identity for another program. It is never used, but gets a warning. */
struct usage_ignored_variable {
    const char *name;
    const char *option; /* the program's own option for this purpose, which has a variable too */
    const char *unless; /* further options that, like `option`, show on the command line what the user wants: "a|b" */
};

struct usage_term {
    const char *name, *text;
};

struct usage_exit {
    int code;
    const char *text;
};

struct usage_program {
    const char *name;
    const char *section;     /* of the manual: "1", "8" */
    const char *title;       /* a few words for lists of manual pages */
    const char *text;        /* a sentence */
    const char *description; /* paragraphs */
    const struct usage_command *commands;
    size_t command_count;               /* 0: the program has options only */
    const struct usage_option *options; /* those outside of sets. Only they may be `everywhere` */
    size_t option_count;
    const struct usage_set *const *sets;
    size_t set_count;
    const struct usage_alias *aliases;
    size_t alias_count;
    const struct usage_ignored_variable *ignored_variables;
    size_t ignored_variable_count;
    /* Options that a command may ignore, because they cannot change its result: "force|detail". Others are refused. May
     * be NULL. */
    const char *harmless;
    const struct usage_exit *exits;               /* the last has no text; may be NULL */
    const struct usage_term *environment, *files; /* the last has no name; may be NULL */
    const char *example;
    const char *also; /* other manual pages, "etcdctl(1), sqlite3(1)" */
};

/* ---- parsing ------------------------------------------------------------------------------------------- */

struct usage_line {
    const struct usage_command *command; /* NULL if the program has none */
    size_t word_count;                   /* includes the words of the command's name */
    const char *words[USAGE_WORDS_MAX];
    char *const *user_command;        /* the command after "--", ended by NULL; NULL if there is none */
    void *set_values[USAGE_SETS_MAX]; /* the struct of each set of the program; owned */
};

#define USAGE_GO_ON (-1)

/*
 * Read defaults, the environment and the command line.
 *
 * argv    borrowed; options may stand anywhere before "--"
 * values  the struct that the options' offsets count in, zeroed; it points into argv afterwards
 * out     if the program has sets, the caller frees its set_values with mem_free, after any result
 *
 * USAGE_GO_ON, or the code to exit with: 0 when help or the version was asked for, EXIT_CODE_USAGE when a mistake has
 * been printed to standard error.
 */
MUST_USE int usage_parse(const struct usage_program *program, int argc, char **argv, void *values,
                         struct usage_line *out);

/* Parse a number in the form that options accept. False if it is malformed or out of range. */
MUST_USE bool usage_number(const char *text, int64_t least, int64_t most, int64_t *out);
MUST_USE bool usage_time(const char *text, uint64_t *out_ms);
/* The index of a word in "simple|json|table", or -1. */
int usage_choice(const char *text, const char *choices);

/* ---- access to the table, for help, manual pages and completions ------------------------------------------------- */

/* One word of a command's arguments. */
struct usage_argument {
    char name[96]; /* without brackets: "FILE", "1|3|5|7|auto", "--plan|--force" */
    bool optional;
    bool option;  /* begins with "-" */
    bool choices; /* words with "|" between them */
};
/* Take the next argument from *text. False at the end. "[-- COMMAND...]" is skipped. */
bool usage_argument_next(const char **text, struct usage_argument *out);
bool usage_takes_user_command(const struct usage_command *command);

/* Option `i` of a program: first those outside of sets, then those of each set. NULL after the last. */
const struct usage_option *usage_option_at(const struct usage_program *program, size_t i);
const struct usage_option *usage_option_find(const struct usage_program *program, const char *name, size_t name_size);
/* Option `i` of a command, with its text for this command. NULL after the last. */
const struct usage_option *usage_command_option(const struct usage_program *program,
                                                const struct usage_command *command, size_t i, const char **text);
/* "--timeout=TIME", "--prefix" */
void usage_option_form(const struct usage_option *option, char *out, size_t out_size);
/* The command with this name, or NULL. */
const struct usage_command *usage_command_find(const struct usage_program *program, const char *name);

/* ---- texts ----------------------------------------------------------------------------------------------- */

/* The commit that the program was built from. It ends in "-modified" if files differed from it. */
extern const char *usage_commit;
/* Print one line: `name`, the version, the commit, and the versions of the SQLite and the OpenSSL that are in use. */
void usage_print_version(const char *name, FILE *out);
/* The short --help of a program with commands: the commands of daily use, and only the first words of the others. */
void usage_print_overview(const struct usage_program *program, FILE *out);
/* Print all commands, one in each line, the common options and the exit codes. */
void usage_print_program(const struct usage_program *program, FILE *out);
/* Print one command's arguments, options and example. */
void usage_print_command(const struct usage_program *program, const struct usage_command *command, FILE *out);
/* Print the commands with this first word, one in each line. False if there are none. */
MUST_USE bool usage_print_family(const struct usage_program *program, const char *first, FILE *out);
/* Print a mistake to standard error, with the command's usage line. command: NULL if unknown. */
void usage_mistake(const struct usage_program *program, const struct usage_command *command, const char *problem);
/* "usage: holdfastctl get KEY [RANGE_END] [OPTION...]", one line. */
void usage_print_synopsis(const struct usage_program *program, const struct usage_command *command, FILE *out);

#endif
