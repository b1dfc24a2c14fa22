/* SPDX-License-Identifier: Apache-2.0 */
/*
 * parse.c: parses a command line according to a program's table. getopt_long reads the options, so they may be
 * anywhere, may be abbreviated, and take their value after "=" or as the next word.
 *
 * The first mistake is reported after all words have been read, because the message names the command.
 */
#include "usage/usage_internal.h"

#include <getopt.h>
#include <stdlib.h>
#include <string.h>

/* Values that getopt_long returns: OPTION_TABLE + index for the table's options. */
enum { OPTION_WORD = 1, OPTION_HELP = 500, OPTION_USAGE, OPTION_VERSION, OPTION_TABLE = 1000 };

/* An option of the program, or of one of its sets. */
struct known_option {
    const struct usage_option *row;
    void *values; /* the struct that has its field */
    bool given;
};

struct parse {
    const struct usage_program *program;
    struct known_option options[USAGE_OPTIONS_MAX];
    size_t option_count;
    struct usage_line *line;
    bool help, synopsis, version;
    bool all;                             /* --all was given. It is an option only together with help */
    char problem[USAGE_MESSAGE_MAX + 64]; /* the first mistake; "" if there is none */
    const char *dashed;                   /* an unknown option that may be meant as an argument, or NULL */
    size_t dashed_at;                     /* number of words before it */
};

/* ---- options --------------------------------------------------------------------------------------------- */

static void add_options(struct parse *p, const struct usage_option *rows, size_t count, void *values)
{
    ASSERT(p->option_count + count <= USAGE_OPTIONS_MAX);
    for (size_t i = 0; i < count; i++) {
        p->options[p->option_count++] = (struct known_option){.row = &rows[i], .values = values};
    }
}

/*
 * Collects the options of the program and of its sets (usage.h). `values` is the program's struct. The structs of the
 * sets are allocated here.
 */
static void collect_options(struct parse *p, void *values)
{
    ASSERT(p->program->set_count <= USAGE_SETS_MAX);
    add_options(p, p->program->options, p->program->option_count, values);
    for (size_t i = 0; i < p->program->set_count; i++) {
        const struct usage_set *set = p->program->sets[i];
        p->line->set_values[i] = mem_zalloc(set->values_size);
        add_options(p, set->options, set->option_count, p->line->set_values[i]);
    }
}

/* The options in the form that getopt_long takes. */
struct getopt_table {
    struct option names[USAGE_OPTIONS_MAX + 4];
    char letters[2 * USAGE_OPTIONS_MAX + 8];
};

static void fill_getopt_table(const struct parse *p, struct getopt_table *out)
{
    memset(out, 0, sizeof(*out));
    size_t letters = 0;
    out->letters[letters++] = '-'; /* return other words in their order, too */
    out->letters[letters++] = ':'; /* distinguish a missing value from an unknown option */
    for (size_t i = 0; i < p->option_count; i++) {
        const struct usage_option *option = p->options[i].row;
        bool value = option->kind != USAGE_FLAG;
        out->names[i].name = option->name;
        out->names[i].has_arg = value ? required_argument : no_argument;
        out->names[i].val = OPTION_TABLE + (int)i;
        if (option->letter != '\0') {
            out->letters[letters++] = option->letter;
            if (value) {
                out->letters[letters++] = ':';
            }
        }
    }
    memcpy(out->letters + letters, "hV", 2);
    struct option *own = &out->names[p->option_count];
    own[0] = (struct option){.name = "help", .val = OPTION_HELP};
    own[1] = (struct option){.name = "usage", .val = OPTION_USAGE};
    own[2] = (struct option){.name = "version", .val = OPTION_VERSION};
}

/* found: what getopt_long has returned. NULL: it is no option of the table. */
static struct known_option *option_of(struct parse *p, int found)
{
    if (found >= OPTION_TABLE) {
        return &p->options[found - OPTION_TABLE];
    }
    for (size_t i = 0; i < p->option_count; i++) {
        if (p->options[i].row->letter != '\0' && p->options[i].row->letter == found) {
            return &p->options[i];
        }
    }
    return NULL;
}

static void take_value(struct parse *p, const struct known_option *known, const char *source, const char *value)
{
    char message[USAGE_MESSAGE_MAX];
    if (!usage_value_take(known->row, value, known->values, message) && p->problem[0] == '\0') {
        (void)snprintf(p->problem, sizeof(p->problem), "%.48s: %s", source, message);
    }
}

static void take_option(struct parse *p, struct known_option *known, const char *value)
{
    ASSERT(known != NULL && known->row != NULL);
    const struct usage_option *option = known->row;
    char source[64];
    known->given = true;
    if (option->place != 0) {
        memcpy((uint8_t *)known->values + option->place, &p->line->word_count, sizeof(p->line->word_count));
    }
    if (option->kind == USAGE_FLAG) {
        const bool set = true;
        memcpy((uint8_t *)known->values + option->offset, &set, sizeof(set));
        return;
    }
    (void)snprintf(source, sizeof(source), "--%s", option->name);
    take_value(p, known, source, value);
}

static bool is_boolean(const char *value)
{
    return strcmp(value, "true") == 0 || strcmp(value, "false") == 0;
}

/* A flag as Go programs accept it: "--prefix=true". The last value wins, so "false" also undoes an earlier flag. */
static void take_boolean(struct parse *p, struct known_option *known, const char *value)
{
    ASSERT(known->row != NULL && known->row->kind == USAGE_FLAG && is_boolean(value));
    if (strcmp(value, "true") == 0) {
        take_option(p, known, NULL);
        return;
    }
    known->given = false;
    memset((uint8_t *)known->values + known->row->offset, 0, sizeof(bool));
}

/* For a word that getopt_long did not accept. False: it is not a flag with a boolean value. */
static bool take_flag_with_value(struct parse *p, const char *word)
{
    const char *equals = strchr(word, '=');
    /* With "=" in the word, getopt_long names a long option of the table only if that takes no value. */
    if (optopt < OPTION_TABLE || equals == NULL || !is_boolean(equals + 1)) {
        return false;
    }
    take_boolean(p, option_of(p, optopt), equals + 1);
    return true;
}

static void take_word(struct parse *p, const char *word)
{
    if (p->line->word_count < USAGE_WORDS_MAX) {
        p->line->words[p->line->word_count++] = word;
    } else if (p->problem[0] == '\0') {
        (void)snprintf(p->problem, sizeof(p->problem), "too many arguments, starting at \"%s\"", word);
    }
}

/* Note what getopt_long did not accept in `word`. */
static void refuse_option(struct parse *p, int found, const char *word)
{
    if (p->problem[0] != '\0') {
        return;
    }
    const struct known_option *known = option_of(p, optopt);
    const struct usage_option *option = known != NULL ? known->row : NULL;
    if (found == ':' && option != NULL) {
        (void)snprintf(p->problem, sizeof(p->problem), "--%s: a value is missing; expected %s", option->name,
                       option->value);
    } else if (option != NULL && option->kind == USAGE_FLAG) {
        (void)snprintf(p->problem, sizeof(p->problem), "--%s takes no value", option->name);
    } else {
        usage_unknown_option(p->program, word, p->problem);
        p->dashed = strstr(p->problem, "did you mean") == NULL ? word : NULL;
        p->dashed_at = p->line->word_count;
    }
}

/* name: without "--". The program must have this option. */
static struct known_option *option_named(struct parse *p, const char *name)
{
    size_t i = 0;
    while (i < p->option_count && strcmp(p->options[i].row->name, name) != 0) {
        i++;
    }
    ASSERT(i < p->option_count); /* a test checks every row */
    return &p->options[i];
}

/* What is wrong with an option's alias, or NULL. */
static const char *alias_problem(const struct usage_spelling *typed)
{
    const char *equals = strchr(typed->row->word, '=');
    if (typed->row->advice != NULL) {
        return typed->row->advice;
    }
    if (equals == NULL && typed->value != NULL && !is_boolean(typed->value)) {
        return "takes no value";
    }
    return equals != NULL && equals[1] == '\0' && typed->value == NULL ? "a value is missing" : NULL;
}

static void take_alias(struct parse *p, const struct usage_spelling *typed)
{
    const struct usage_alias *row = typed->row;
    const char *problem = alias_problem(typed);
    if (problem != NULL && p->problem[0] == '\0') {
        int size = (int)strlen(row->word);
        (void)snprintf(p->problem, sizeof(p->problem), "%.*s: %s", size - (row->word[size - 1] == '='), row->word,
                       problem);
    }
    if (problem != NULL || row->means[0] == NULL) {
        return;
    }
    struct known_option *known = option_named(p, row->means[0] + strlen("--"));
    if (strchr(row->word, '=') == NULL && typed->value != NULL) {
        take_boolean(p, known, typed->value);
    } else {
        take_option(p, known, row->means[1] != NULL ? row->means[1] : typed->value);
    }
}

/* getopt_long does not know the aliases, because they would make abbreviations of the own options ambiguous. */
static void read_words(struct parse *p, int argc, char **argv)
{
    struct getopt_table table;
    fill_getopt_table(p, &table);
    opterr = 0;
    optind = 0; /* start again: getopt_long keeps its position between calls */
    (void)getopt_long(1, argv, table.letters, table.names, NULL); /* reads no word; now optind can skip an alias */
    while (optind < argc) {
        int at = optind;
        struct usage_spelling alias;
        if (usage_alias_option(p->program, p->line, argv[at], at + 1 < argc ? argv[at + 1] : NULL, &alias)) {
            take_alias(p, &alias);
            optind += alias.word_count;
            continue;
        }
        int found = getopt_long(argc, argv, table.letters, table.names, NULL);
        switch (found) {
        case -1:
            return;
        case OPTION_WORD:
            take_word(p, optarg);
            break;
        case 'h':
        case OPTION_HELP:
            p->help = true;
            break;
        case OPTION_USAGE:
            p->synopsis = true;
            break;
        case 'V':
        case OPTION_VERSION:
            p->version = true;
            break;
        case '?':
            if (optopt == '?') { /* -? */
                p->help = true;
                break;
            }
            p->all = p->all || strcmp(argv[at], "--all") == 0;
            if (!take_flag_with_value(p, argv[at])) {
                refuse_option(p, found, argv[at]);
            }
            break;
        case ':':
            refuse_option(p, found, argv[at]);
            break;
        default:
            take_option(p, option_of(p, found), optarg);
        }
    }
}

static void take_fallbacks(struct parse *p)
{
    for (size_t i = 0; i < p->option_count; i++) {
        const struct usage_option *option = p->options[i].row;
        if (option->fallback != NULL) {
            take_value(p, &p->options[i], option->name, option->fallback);
        }
    }
    ASSERT(p->problem[0] == '\0');
}

/* An empty variable counts as one that is not set. */
static void take_environment(struct parse *p)
{
    for (size_t i = 0; i < p->option_count; i++) {
        const struct usage_option *option = p->options[i].row;
        const char *value = option->environment != NULL && !p->options[i].given ? getenv(option->environment) : NULL;
        if (value != NULL && value[0] != '\0') {
            take_value(p, &p->options[i], option->environment, value);
        }
    }
}

/*
 * Whether the user may expect an effect from this variable. The program's own variable settles that only if it has the
 * same value, because it may come from a shell profile while the ignored one was set for this very command.
 */
static bool may_mislead(struct parse *p, const struct usage_ignored_variable *variable)
{
    const struct known_option *own = option_named(p, variable->option);
    ASSERT(own->row->environment != NULL);
    const char *value = getenv(variable->name);
    const char *own_value = getenv(own->row->environment);
    if (value == NULL || value[0] == '\0' || own->given || (own_value != NULL && strcmp(value, own_value) == 0)) {
        return false;
    }
    for (size_t i = 0; variable->unless != NULL && i < p->option_count; i++) {
        if (p->options[i].given && usage_choice(p->options[i].row->name, variable->unless) >= 0) {
            return false;
        }
    }
    return true;
}

/* Values are never printed, because they may be passwords. */
static void warn_of_ignored_variables(struct parse *p)
{
    for (size_t i = 0; i < p->program->ignored_variable_count; i++) {
        const struct usage_ignored_variable *variable = &p->program->ignored_variables[i];
        if (may_mislead(p, variable)) {
            fprintf(stderr, "%s: warning: %s is ignored; use %s or --%s\n", p->program->name, variable->name,
                    option_named(p, variable->option)->row->environment, variable->option);
        }
    }
}

/* ---- the command ----------------------------------------------------------------------------------------- */

/* Set the line's command, if its words name one. False: they name a rejected alias, whose advice has been printed. */
static bool find_command(const struct parse *p)
{
    const struct usage_alias *rejected = usage_alias_command(p->program, p->line);
    if (rejected != NULL) {
        char problem[USAGE_PROBLEM_MAX];
        (void)snprintf(problem, sizeof(problem), "%s: %s", rejected->word, rejected->advice);
        usage_mistake(p->program, NULL, problem);
        return false;
    }
    p->line->command = usage_command_of(p->program, p->line);
    return true;
}

/* Check the words against the command's arguments. */
static void check_words(struct parse *p)
{
    const struct usage_line *line = p->line;
    size_t at = strchr(line->command->name, ' ') != NULL ? 2 : 1;
    const char *text = line->command->arguments;
    struct usage_argument argument;
    while (p->problem[0] == '\0' && usage_argument_next(&text, &argument)) {
        if (argument.option) {
            continue;
        }
        if (at == line->word_count && !argument.optional) {
            (void)snprintf(p->problem, sizeof(p->problem), "%s is missing", argument.name);
        } else if (at < line->word_count && argument.choices && usage_choice(line->words[at], argument.name) < 0) {
            (void)snprintf(p->problem, sizeof(p->problem), "\"%s\" is not one of %s", line->words[at], argument.name);
        }
        at += at < line->word_count;
    }
    if (p->problem[0] == '\0' && at < line->word_count) {
        (void)snprintf(p->problem, sizeof(p->problem), "\"%s\" is one argument too many; %s", line->words[at],
                       usage_takes_user_command(line->command)
                           ? "quote arguments that contain spaces, and write -- where the usage line has it"
                           : "quote arguments that contain spaces");
    }
}

static bool takes_option(const struct usage_program *program, const struct usage_command *command,
                         const struct usage_option *option)
{
    const char *text = NULL;
    const struct usage_option *taken = NULL;
    for (size_t i = 0; (taken = usage_command_option(program, command, i, &text)) != NULL; i++) {
        if (taken == option) {
            return true;
        }
    }
    return option->everywhere;
}

/* An option that the command does not use is a mistake, because the user expects an effect. A harmless one gets a
 * warning. */
static void check_unused_options(struct parse *p)
{
    const char *command = p->line->command->name;
    for (size_t i = 0; p->problem[0] == '\0' && i < p->option_count; i++) {
        const struct usage_option *option = p->options[i].row;
        if (!p->options[i].given || takes_option(p->program, p->line->command, option)) {
            continue;
        }
        if (p->program->harmless != NULL && usage_choice(option->name, p->program->harmless) >= 0) {
            fprintf(stderr, "%s: %s does not use --%s\n", p->program->name, command, option->name);
        } else {
            (void)snprintf(p->problem, sizeof(p->problem), "does not use --%s; nothing was done", option->name);
        }
    }
}

/* Take the words after "--": arguments, or a command to run. */
static void take_rest(struct parse *p, char **rest)
{
    if (p->line->command != NULL && usage_takes_user_command(p->line->command)) {
        p->line->user_command = rest[0] == NULL ? NULL : rest;
        return;
    }
    for (; *rest != NULL; rest++) {
        take_word(p, *rest);
    }
}

/* ---- help -------------------------------------------------------------------------------------------------- */

/* `holdfastctl help get` is `holdfastctl get --help`, and `holdfastctl version` is `holdfastctl --version`. */
static void take_help_command(struct parse *p)
{
    struct usage_line *line = p->line;
    if (p->program->command_count > 0 && line->word_count == 1 && strcmp(line->words[0], "version") == 0) {
        p->version = true;
    }
    if (p->program->command_count > 0 && line->word_count > 0 && strcmp(line->words[0], "help") == 0) {
        p->help = true;
        line->word_count--;
        memmove(line->words, line->words + 1, line->word_count * sizeof(line->words[0]));
    }
}

static int print_help(const struct parse *p)
{
    const struct usage_line *line = p->line;
    if (line->command != NULL) {
        usage_print_command(p->program, line->command, stdout);
    } else if (p->program->command_count == 0 || (line->word_count == 0 && p->all)) {
        usage_print_program(p->program, stdout);
    } else if (line->word_count == 0) {
        usage_print_overview(p->program, stdout);
    } else if (!usage_print_family(p->program, line->words[0], stdout)) {
        usage_unknown_command(p->program, line->words[0], NULL);
        return EXIT_CODE_USAGE;
    }
    return EXIT_CODE_OK;
}

/* Suggest a command line with "--" before a key or value that begins with "-". */
static void show_dashes(const struct parse *p)
{
    fprintf(stderr, "  if %s is a key or a value, write -- before it: %s", p->dashed, p->program->name);
    for (size_t i = 0; i <= p->line->word_count; i++) {
        if (i == p->dashed_at) {
            fprintf(stderr, " -- %s", p->dashed);
        }
        if (i < p->line->word_count) {
            fprintf(stderr, " %s", p->line->words[i]);
        }
    }
    fprintf(stderr, "\n");
}

static int refuse(const struct parse *p)
{
    const struct usage_command *command = p->line->command;
    usage_mistake(p->program, command, p->problem);
    if (p->dashed != NULL && command != NULL && command->arguments[0] != '\0' && !usage_takes_user_command(command)) {
        show_dashes(p);
    }
    return EXIT_CODE_USAGE;
}

/* Print help or the version if the user asked for it. */
static int answer_question(const struct parse *p)
{
    if (p->version) {
        usage_print_version(p->program->name, stdout);
        return EXIT_CODE_OK;
    }
    if (p->help) {
        return print_help(p);
    }
    if (p->synopsis) {
        usage_print_synopsis(p->program, p->line->command, stdout);
        return EXIT_CODE_OK;
    }
    return USAGE_GO_ON;
}

/* A program without commands takes no words. Others need a command and its arguments. */
static int check_line(struct parse *p)
{
    const struct usage_line *line = p->line;
    if (p->program->command_count == 0) {
        if (line->word_count > 0 && p->problem[0] == '\0') {
            (void)snprintf(p->problem, sizeof(p->problem), "unexpected argument \"%s\"", line->words[0]);
        }
    } else if (line->command != NULL) {
        check_words(p);
        check_unused_options(p);
    } else if (line->word_count > 0) {
        usage_unknown_command(p->program, line->words[0], line->word_count > 1 ? line->words[1] : NULL);
        return EXIT_CODE_USAGE;
    } else if (p->problem[0] == '\0') {
        (void)snprintf(p->problem, sizeof(p->problem), "a command is missing");
    }
    return p->problem[0] != '\0' ? refuse(p) : USAGE_GO_ON;
}

int usage_parse(const struct usage_program *program, int argc, char **argv, void *values, struct usage_line *out)
{
    struct parse p = {.program = program, .line = out};
    memset(out, 0, sizeof(*out));
    if (argc > 1 && strcmp(argv[1], "__complete") == 0) {
        usage_complete(program, argc - 2, argv + 2);
        return EXIT_CODE_OK;
    }
    int own = 1; /* words before "--" */
    while (own < argc && strcmp(argv[own], "--") != 0) {
        own++;
    }
    collect_options(&p, values);
    take_fallbacks(&p);
    read_words(&p, own, argv);
    take_help_command(&p);
    if (!find_command(&p)) {
        return EXIT_CODE_USAGE;
    }
    int code = answer_question(&p);
    if (code != USAGE_GO_ON) {
        return code;
    }
    if (own < argc) {
        take_rest(&p, argv + own + 1);
    }
    if (out->command == NULL && !find_command(&p)) { /* its name may follow "--" */
        return EXIT_CODE_USAGE;
    }
    if (out->command != NULL && out->command->offline) {
        return check_line(&p);
    }
    take_environment(&p);
    code = check_line(&p);
    if (code == USAGE_GO_ON) {
        warn_of_ignored_variables(&p);
    }
    return code;
}
