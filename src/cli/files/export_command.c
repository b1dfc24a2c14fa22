/* SPDX-License-Identifier: Apache-2.0 */
/*
 * export_command.c: export PREFIX [DIRECTORY] reads a prefix at one revision. It prints JSON Lines (pair_json.h), or
 * writes a directory tree (tree_export.h). Keys with a lease are left out, because an import would make them permanent.
 */
#include "files_options.h"
#include "pair_json.h"
#include "tree_export.h"
#include "cli/commands.h"
#include "cli/keys/key_range.h"
#include "cli/restore/restore_keys.h"

#include <errno.h>
#include <string.h>

struct export_job {
    const struct cli_arguments *arguments;
    const char *directory; /* NULL: the pairs are printed while they are read */
    bool prunes;
    struct pair_list list;
    struct pair_json_writer lines; /* used without a directory */
    int64_t revision;
};

static enum cli_exit take_pair(struct export_job *job, const Mvccpb__KeyValue *kv, bool has_value)
{
    struct problem problem;
    struct view key = cli_view(&kv->key);
    if (kv->lease != 0) {
        job->list.leased++;
        return CLI_OK;
    }
    if (!has_value) {
        fprintf(stderr,
                "holdfastctl: the value of %s is too large for the node to send; raise client.bytes_in_flight_max\n",
                pair_quote(key).text);
        return CLI_FAILED;
    }
    if (job->directory == NULL) {
        pair_json_write(&job->lines, key, cli_view(&kv->value));
        return CLI_OK;
    }
    if (pair_list_add(&job->list, key, cli_view(&kv->value), (struct pair_origin){0}, &problem) != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
        return CLI_FAILED;
    }
    return CLI_OK;
}

static enum cli_exit read_prefix(struct export_job *job)
{
    struct cli_session session = {.arguments = job->arguments};
    struct pager pager;
    struct view first = job->list.prefix;
    struct bytes end = {0};
    const Mvccpb__KeyValue *kv = NULL;
    enum cli_exit code = CLI_OK;
    (void)cli_key_end(&first, NULL, true, false, &end);
    restore_start_pager(&pager, &session, first, bytes_view(&end), 0);
    do {
        code = pager_next_key(&pager, &kv);
        if (kv != NULL) {
            code = take_pair(job, kv, !pager.request.keys_only);
        }
    } while (code == CLI_OK && kv != NULL && !ferror(stdout));
    if (job->directory == NULL && code == CLI_OK && !ferror(stdout)) {
        pair_json_finish(&job->lines);
    } else if (job->directory == NULL) {
        pair_json_abort(&job->lines);
    }
    if (code == CLI_OK && (fflush(stdout) != 0 || ferror(stdout))) {
        fprintf(stderr, "holdfastctl: standard output cannot be written: %s\n", strerror(errno));
        code = CLI_FAILED;
    }
    job->revision = pager.request.revision;
    pager_end(&pager);
    bytes_free(&end);
    cli_session_close(&session);
    return code;
}

static void print_outcome(const struct export_job *job, const struct tree_export *tree, struct listing *l)
{
    if (!l->json) {
        printf("done           %s at revision %" PRId64 ": %s created, %" PRIu64 " changed, %" PRIu64
               " deleted, %" PRIu64 " unchanged\n",
               KEYS_TEXT(job->list.count), job->revision, listing_counted(tree->created, "file").text, tree->changed,
               tree->deleted, tree->same);
        return;
    }
    listing_close(l); /* the files */
    listing_value(l, "revision", NULL, "%" PRId64, job->revision);
    listing_value(l, "keys", NULL, "%zu", job->list.count);
    listing_value(l, "leased", NULL, "%" PRIu64, job->list.leased);
    listing_value(l, "create", NULL, "%" PRIu64, tree->created);
    listing_value(l, "change", NULL, "%" PRIu64, tree->changed);
    listing_value(l, "delete", NULL, "%" PRIu64, tree->deleted);
    listing_value(l, "same", NULL, "%" PRIu64, tree->same);
}

static enum cli_exit write_tree(struct export_job *job)
{
    if (job->prunes && job->list.count == 0) {
        fprintf(stderr,
                "holdfastctl: the prefix %s has no keys, so --prune would delete all files; nothing was written\n",
                pair_quote(job->list.prefix).text);
        return CLI_FAILED;
    }
    struct problem problem;
    struct listing l = {.json = job->arguments->output == OUTPUT_JSON};
    struct tree_export tree = {.directory = job->directory, .list = &job->list, .prunes = job->prunes, .files = &l};
    listing_object(&l, NULL);
    listing_array(&l, "files");
    enum err error = pair_list_sort(&job->list, &problem);
    if (error == OK) {
        error = tree_export_run(&tree, &problem);
    }
    if (error == OK) {
        print_outcome(job, &tree, &l);
    }
    if (l.json) {
        listing_end(&l);
    }
    if (error != OK) {
        (void)fflush(stdout);
        fprintf(stderr, "holdfastctl: %s\n  %s\n", problem.text,
                error == ERR_INVALID ? "nothing was written" : "fix the cause and run the command again");
        return CLI_FAILED;
    }
    return CLI_OK;
}

static bool is_named_as_json(const char *path)
{
    const char *dot = strrchr(path, '.');
    return dot != NULL && (strcmp(dot, ".json") == 0 || strcmp(dot, ".jsonl") == 0);
}

int command_export(const struct cli_arguments *arguments)
{
    struct export_job job = {.arguments = arguments,
                             .directory = arguments->word_count > 2 ? arguments->words[2] : NULL,
                             .prunes = CLI_OPTIONS(arguments, files_options)->prunes,
                             .lines = {.out = stdout, .prefix = view_of_text(arguments->words[1])},
                             .list.prefix = view_of_text(arguments->words[1])};
    if (job.directory != NULL && strcmp(job.directory, "-") == 0) {
        job.directory = NULL;
    }
    if (job.directory != NULL && is_named_as_json(job.directory)) {
        return cli_misuse(arguments, "JSON Lines go to standard output; use > to redirect them to a file");
    }
    if (job.directory == NULL && job.prunes) {
        return cli_misuse(arguments, "--prune needs a DIRECTORY");
    }
    cli_warn_of_open_prefix(job.list.prefix, CLI_SELECTS_LONGER_NAMES);
    enum cli_exit code = read_prefix(&job);
    if (code == CLI_OK && job.list.leased > 0) {
        fprintf(stderr, "holdfastctl: skipping %s with a lease or TTL\n", KEYS_TEXT(job.list.leased));
    }
    if (code == CLI_OK && job.directory != NULL) {
        code = write_tree(&job);
    }
    pair_list_free(&job.list);
    return code;
}
