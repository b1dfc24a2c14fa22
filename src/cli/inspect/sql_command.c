/* SPDX-License-Identifier: Apache-2.0 */
/* sql_command.c: `sql` finds the files of the node on this machine, and runs a query, a script or a dialogue on them
 * (inspect.h). */
#include "sql_output.h"

#include "base/go_quote.h"
#include "cli/commands.h"
#include "cli/options.h"
#include "cli/output/listing.h"
#include "cli/output/local_zone.h"
#include "config_dev.h"
#include "store/sqlite/file_format.h"

#include <editline/readline.h>
#include <errno.h>
#include <fcntl.h>
#include <locale.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLANKS            " \t\r\n"
#define HISTORY_LINES_MAX 1000

struct sql_options {
    bool csv, raw;
    const char *save_file; /* NULL: not given */
};

static const struct usage_option option_rows[] = {
    OPTION_FLAG(sql_options, csv, "csv", "Print CSV with a header row"),
    OPTION_FLAG(sql_options, raw, "raw", "With --csv: do not escape text that a spreadsheet would run as a formula"),
    OPTION_TEXT(sql_options, save_file, "save", USAGE_FILE, "FILE", NULL,
                "Save all views to a new SQLite file, with the keys at a single revision"),
};
const struct usage_set sql_options = OPTION_SET(sql_options, option_rows);

static const char help[] = "End a query with a semicolon. Ctrl-C cancels it.\n"
                           "  .tables                 the views and their columns\n"
                           "  .mode " SQL_FORMATS "    output format\n"
                           "  .quit                   or Ctrl-D\n";
static const char views[] =
    "SELECT s.name AS view, (SELECT group_concat(name, ', ') FROM pragma_table_info(s.name)) AS columns"
    " FROM sqlite_schema s WHERE s.name NOT GLOB '_*' ORDER BY 1";

struct shell {
    struct inspect *inspect;
    enum sql_format format;
    bool raw;
    uint64_t notes_checksum; /* of the notes (inspect_notes) that were printed last */
    bool ended;
};

static volatile sig_atomic_t interrupted;

static void on_signal(int number)
{
    interrupted = number;
}

static bool is_interrupted(void)
{
    return interrupted != 0;
}

static void catch_signal(int number)
{
    (void)sigaction(number, &(struct sigaction){.sa_handler = on_signal}, NULL);
}

/* Prints a message to stderr, quoted if necessary, because an error of SQLite may contain a key or a value. */
static void say(struct view text)
{
    struct buffer shown = {0};
    go_quote_if_needed(text, &shown);
    buffer_u8(&shown, 0);
    fprintf(stderr, "holdfastctl: %s\n", (const char *)shown.data);
    buffer_free(&shown);
}

static void say_new_notes(struct shell *shell)
{
    const char *notes = inspect_notes(shell->inspect);
    uint64_t checksum = checksum64(view_of_text(notes));
    while (checksum != shell->notes_checksum && *notes != '\0') {
        size_t size = strcspn(notes, "\n");
        say(view_of(notes, size));
        notes += size + 1;
    }
    shell->notes_checksum = checksum;
}

/* ---- queries ---------------------------------------------------------------------------------------- */

/* These modifiers of SQLite's date functions convert to and from local time. They may also be ordinary strings in a
 * query, so this is only a warning. */
static void warn_of_unknown_zone(const char *sql)
{
    struct problem problem;
    bool converts = strcasestr(sql, "'localtime'") != NULL || strcasestr(sql, "'utc'") != NULL;
    if (converts && !local_zone_is_known(&problem)) {
        say(view_of_text(problem.text));
        fputs("  warning: this query uses UTC as the local time\n", stderr);
    }
}

static bool run_sql(struct shell *shell, const char *sql)
{
    struct problem problem = {""};
    warn_of_unknown_zone(sql);
    while (*sql != '\0') {
        if (inspect_run(shell->inspect, &sql, &problem) != OK) {
            say(view_of_text(problem.text));
            if (strstr(problem.text, "no such table") != NULL || strstr(problem.text, "no such column") != NULL) {
                fputs("  help: the query .tables lists the views and their columns\n", stderr);
            }
            return false;
        }
        if (sql_output_print(shell->inspect, shell->format, shell->raw) != OK) {
            say(view_of_text(is_interrupted() ? "interrupted" : "the answer could not be printed to its end"));
            clearerr(stdout);
            return false;
        }
        say_new_notes(shell);
    }
    return true;
}

/* text: SQL, or a command that begins with a dot. */
static bool run_text(struct shell *shell, const char *text)
{
    char command[16] = "", word[16] = "";
    if (sscanf(text, " .%15[a-z] %15[a-z]", command, word) < 1) {
        return run_sql(shell, text);
    }
    if (usage_choice(command, "tables|schema") >= 0) {
        return run_sql(shell, views);
    }
    int format = usage_choice(word, SQL_FORMATS);
    if (strcmp(command, "mode") == 0 && format >= 0) {
        shell->format = (enum sql_format)format;
    } else if (usage_choice(command, "quit|exit") >= 0) {
        shell->ended = true;
    } else if (strcmp(command, "help") == 0) {
        fputs(help, stdout);
    } else {
        fprintf(stderr, "holdfastctl: cannot do \".%s%s%s\". %s", command, word[0] != '\0' ? " " : "", word, help);
        return false;
    }
    return true;
}

/* Adds a line to the text that waits, and runs that if it is complete. */
static bool take_line(struct shell *shell, struct buffer *waiting, const char *line)
{
    const char *start = line + strspn(line, BLANKS);
    bool first = waiting->size == 0;
    if (first && (*start == '\0' || strncmp(start, "--", 2) == 0)) {
        return true;
    }
    waiting->size -= first ? 0 : 1;
    buffer_append(waiting, line, strcspn(line, "\n"));
    buffer_append(waiting, "\n", sizeof("\n"));
    const char *text = (const char *)waiting->data;
    if (!(first && *start == '.') && !inspect_is_complete(text)) {
        return true;
    }
    waiting->size = 0;
    return run_text(shell, text);
}

static bool run_script(struct shell *shell)
{
    struct buffer waiting = {0};
    char *line = NULL;
    size_t capacity = 0, number = 0;
    bool good = true;
    for (; good && !shell->ended && getline(&line, &capacity, stdin) >= 0; number++) {
        good = take_line(shell, &waiting, line);
    }
    good = good && (waiting.size == 0 || run_text(shell, (const char *)waiting.data));
    if (!good) {
        fprintf(stderr, "holdfastctl: stopped at line %zu of the input\n", number);
    }
    free(line);
    buffer_free(&waiting);
    return good;
}

/* Within a query only the forms with a dot count, because `exit` may be a name there. */
static bool asks_to_quit(const char *line, bool in_query)
{
    char word[8] = "", more[2];
    return sscanf(line, " %7[^; \t]%*[; \t]%1s", word, more) == 1 &&
           usage_choice(word, in_query ? ".quit|.exit" : ".quit|.exit|quit|exit") >= 0;
}

static bool run_dialogue(struct shell *shell, const char *data_dir)
{
    struct buffer waiting = {0};
    struct problem problem = {""};
    const char *probe = "SELECT 1";
    if (inspect_run(shell->inspect, &probe, &problem) != OK) {
        say(view_of_text(problem.text));
        return false;
    }
    rl_outstream = stderr;
    fprintf(stderr, "Reading %s. %s", data_dir, help);
    say_new_notes(shell);
    catch_signal(SIGINT);
    using_history();
    stifle_history(HISTORY_LINES_MAX);
    rl_inhibit_completion = 1;
    while (!shell->ended) {
        interrupted = 0;
        char *line = readline(waiting.size == 0 ? "sql> " : "...> ");
        if (line == NULL) {
            shell->ended = !is_interrupted();
            waiting.size = 0;
            fputc('\n', stderr);
            continue;
        }
        if (line[0] != '\0') {
            (void)add_history(line);
        }
        interrupted = 0;
        if (asks_to_quit(line, waiting.size > 0)) {
            shell->ended = true;
        } else {
            (void)take_line(shell, &waiting, line);
        }
        free(line);
    }
    buffer_free(&waiting);
    return true;
}

/* ---- --save ----------------------------------------------------------------------------------------- */

/* Writes the views into a new SQLite file. It never replaces a file, because the path may be that of a node's file. */
static bool save(struct shell *shell, const char *path)
{
    struct problem problem = {""};
    int64_t revision = 0;
    catch_signal(SIGINT);
    catch_signal(SIGTERM);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (fd < 0) {
        fprintf(stderr, "holdfastctl: %s cannot be created: %s\n", path, strerror(errno));
        return false;
    }
    (void)close(fd);
    if (inspect_save(shell->inspect, path, &revision, &problem) != OK) {
        fprintf(stderr, "holdfastctl: %s was not saved: %s\n", path, problem.text);
        (void)unlink(path);
        return false;
    }
    say_new_notes(shell);
    if (shell->format == SQL_JSON) {
        struct listing l = {.json = true};
        listing_object(&l, NULL);
        listing_value(&l, "revision", NULL, "%" PRId64, revision);
        listing_end(&l);
    } else {
        printf("Saved revision %" PRId64 " as %s\n", revision, path);
    }
    return true;
}

/* ---- the command ------------------------------------------------------------------------------------ */

static bool is_folder(const char *path)
{
    struct stat facts;
    return stat(path, &facts) == 0 && S_ISDIR(facts.st_mode);
}

static bool is_database(const char *path)
{
    uint8_t head[FILE_HEADER_BYTES];
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    ssize_t size = pread(fd, head, sizeof(head), 0);
    (void)close(fd);
    return size > 0 && file_header_has_magic(view_of(head, (size_t)size));
}

/* Returns the path of the data directory; free it with mem_free. NULL: the reason has been printed. */
static char *find_data_dir(const struct cli_arguments *arguments)
{
    const char *named = arguments->file != NULL ? arguments->file : arguments->node_config;
    const char *inherited =
        getenv("HOLDFASTCTL_NODE_CONFIG"); /* the parser reads no variables for an offline command */
    named = named == NULL && inherited != NULL && inherited[0] != '\0' ? inherited : named;
    if (named != NULL && is_folder(named)) {
        return mem_strdup(named);
    }
    struct config *config = mem_zalloc(sizeof(*config));
    struct problem problem = {""};
    char *found = NULL;
    char path[PATH_MAX];
    enum err error = named != NULL ? OK : config_dev_or_default(CLI_CONFIG_DEFAULT, path, &problem);
    /* Unlike config_load, this needs neither the network nor the environment of the service. */
    if (error == OK && config_load_declared(named != NULL ? named : path, config, &problem) == OK) {
        found = mem_strdup(config->data_dir[0] != '\0' ? config->data_dir : CONFIG_DATA_DIR);
    } else if (named != NULL && is_database(named)) {
        fprintf(stderr,
                "holdfastctl: %s is a single SQLite file; expected a data directory or a configuration\n"
                "  help: specify the directory that contains raft.db, or open this file with sqlite3 -readonly\n",
                named);
    } else {
        fprintf(stderr,
                "holdfastctl: %s\n"
                "  help: sql reads a node on this machine; use -f to specify its configuration file or data "
                "directory\n",
                problem.text);
    }
    if (found != NULL && arguments->endpoints_given) {
        fprintf(stderr, "holdfastctl: sql asks no endpoint; it reads %s\n", found);
    }
    config_free(config);
    mem_free(config);
    return found;
}

/* Raises the limit of open files. Each group has three files, and a shell usually allows only 1024. */
static void allow_many_files(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

static bool run(struct shell *shell, const struct cli_arguments *arguments, const char *data_dir)
{
    const struct sql_options *options = CLI_OPTIONS(arguments, sql_options);
    if (options->save_file != NULL) {
        return save(shell, options->save_file);
    }
    if (arguments->word_count > 1) {
        return run_text(shell, arguments->words[1]);
    }
    return isatty(STDIN_FILENO) ? run_dialogue(shell, data_dir) : run_script(shell);
}

static enum sql_format format_of(const struct cli_arguments *arguments)
{
    if (CLI_OPTIONS(arguments, sql_options)->csv) {
        return SQL_CSV;
    }
    return arguments->output == OUTPUT_JSON ? SQL_JSON : SQL_TABLE;
}

int command_sql(const struct cli_arguments *arguments)
{
    const struct sql_options *options = CLI_OPTIONS(arguments, sql_options);
    if (options->save_file != NULL && (arguments->word_count > 1 || options->csv)) {
        return cli_misuse(arguments, "--save writes all views into an SQLite file; expected no QUERY and no --csv");
    }
    if (options->save_file != NULL && strcmp(options->save_file, "-") == 0) {
        return cli_misuse(arguments, "--save cannot write to standard output; expected the name of a new file");
    }
    if (options->csv && arguments->output != OUTPUT_SIMPLE) {
        return cli_misuse(arguments, "expected --csv or --output, not both");
    }
    if (options->raw && !options->csv) {
        return cli_misuse(arguments, "--raw applies only to CSV output; expected --csv");
    }
    struct shell shell = {.format = format_of(arguments), .raw = options->raw};
    struct problem problem = {""};
    bool good = false;
    char *data_dir = find_data_dir(arguments);
    if (data_dir == NULL) {
        return CLI_FAILED;
    }
    (void)setlocale(LC_CTYPE, "C.UTF-8"); /* for the line editor */
    allow_many_files();
    if (inspect_open(data_dir, is_interrupted, &shell.inspect, &problem) == OK) {
        good = run(&shell, arguments, data_dir);
        inspect_close(&shell.inspect);
    } else {
        say(view_of_text(problem.text));
    }
    mem_free(data_dir);
    return good ? CLI_OK : CLI_FAILED;
}
