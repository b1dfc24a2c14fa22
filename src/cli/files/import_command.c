/* SPDX-License-Identifier: Apache-2.0 */
/*
 * import_command.c: import PREFIX FILE makes the keys below a prefix what they are in files. It reads and checks all
 * files first (import_source.h). restore_keys.h then compares and writes, as for `undo`.
 */
#include "files_options.h"
#include "import_source.h"
#include "pair_json.h"
#include "tree_mark.h"
#include "cli/commands.h"
#include "cli/keys/key_range.h"
#include "cli/output/escape.h"
#include "cli/restore/restore_keys.h"

#include <string.h>

static const struct usage_option option_rows[] = {
    OPTION_FLAG(files_options, prunes, "prune", "Delete keys under PREFIX that are not in FILE"),
};
const struct usage_set files_options = OPTION_SET(files_options, option_rows);

/* Without --prune it is only a warning, because scripts import selected lines of an export. */
static enum err reject_truncated(const struct restore_job *job, const struct pair_list *list, struct problem *problem)
{
    enum err error =
        pair_mistake(problem, list->truncated,
                     "the export that begins here is truncated: its last line is missing. Export again; if "
                     "you removed that line on purpose, end the file with the line {\"complete\":PREFIX}");
    if (job->deletes) {
        return error;
    }
    fprintf(stderr, "holdfastctl: warning: %s\n", problem->text);
    return OK;
}

static enum cli_exit read_source(const struct restore_job *job, struct pair_list *list, const char *path)
{
    struct problem problem;
    enum err error = import_source_read(list, path, &problem);
    if (error == OK && job->deletes && list->count == 0) {
        /* A command that has failed leaves an empty file or pipe. */
        error = pair_mistake(&problem, (struct pair_origin){.file = path},
                             "it has no keys, so --prune would delete all; del --prefix does that");
    }
    if (error == OK && list->truncated.file != NULL) {
        error = reject_truncated(job, list, &problem);
    }
    if (error != OK) {
        fprintf(stderr, "holdfastctl: %s\n  nothing was written\n", problem.text);
        return CLI_FAILED;
    }
    if (list->may_be_base64.file != NULL) {
        (void)pair_mistake(
            &problem, list->may_be_base64,
            "the values are stored as they are; if they are base64 for Consul, add \"flags\":0 to each pair");
        fprintf(stderr, "holdfastctl: warning: %s\n", problem.text);
    }
    if (list->leased > 0) {
        fprintf(stderr, "holdfastctl: skipping %s with a lease\n", KEYS_TEXT(list->leased));
    }
    if (list->flagged > 0) {
        fprintf(stderr, "holdfastctl: dropping the Consul flags of %s\n", KEYS_TEXT(list->flagged));
    }
    if (list->namespaced > 0) {
        fprintf(stderr, "holdfastctl: dropping the Consul namespace or partition of %s\n", KEYS_TEXT(list->namespaced));
    }
    return CLI_OK;
}

/* A missing key is deleted only where the source proves that it is complete (pair_json.h, tree_mark.h). */
static enum cli_exit approve_deletes(const struct restore_job *job)
{
    if (job->unproven == 0) {
        return CLI_OK;
    }
    const char *path = job->arguments->words[2];
    fprintf(stderr,
            "holdfastctl: --prune would delete %s, starting with %s, but nothing proves that %s has all keys under %s. "
            "It may be one page, a filtered list, or the export of another prefix\n"
            "  nothing was written. Use the output of holdfastctl export, which also reads etcd, or omit --prune\n"
            "  if you know that no key is missing, %s: ",
            KEYS_TEXT(job->unproven), job->first_unproven.text,
            strcmp(path, "-") == 0 ? "the input" : escape_line(path).text, pair_quote(job->prefix).text,
            job->list->is_tree ? "make this the content of the file " TREE_MARK " in that directory"
                               : "end the input with this line");
    pair_json_declare_complete(stderr, job->prefix);
    return CLI_FAILED;
}

static void print_outcome(const struct restore_job *job, struct listing *l)
{
    listing_close(l); /* the keys */
    restore_job_print(job, l);
    if (l->json) {
        listing_flag(l, "one_transaction", NULL, job->is_atomic);
        return;
    }
    if (job->only_here > 0) {
        printf("not deleted    %s missing from the input%s\n", KEYS_TEXT(job->only_here),
               job->deletes ? ", but with a live lease" : "; --prune deletes such keys unless they have a lease");
    }
    if (job->arguments->plan) {
        printf("next           nothing was changed. To apply this plan%s, rerun with --seen-rev %" PRId64
               " instead of --plan\n",
               job->is_atomic ? " in one transaction" : "", job->seen_revision);
    } else {
        restore_job_print_done(job);
    }
}

static enum cli_exit run(struct restore_job *job)
{
    struct listing l = {.json = job->arguments->output == OUTPUT_JSON};
    job->keys = &l;
    listing_object(&l, NULL);
    listing_array(&l, job->arguments->plan ? "changes" : "kept_keys");
    enum cli_exit code = restore_job_run(job);
    job->keys = NULL;
    if (job->finished) {
        print_outcome(job, &l);
    }
    if (l.json) {
        listing_end(&l);
    }
    (void)fflush(stdout);
    if (!job->finished && job->written > 0) {
        fprintf(stderr, "holdfastctl: the import stopped after %s; run it again to write the rest\n",
                KEYS_TEXT(job->written));
    } else if (job->finished && job->kept > 0) {
        fprintf(stderr,
                "holdfastctl: clients changed %s after revision %" PRId64 ", so %s; run --plan "
                "again to see the differences\n",
                KEYS_TEXT(job->kept), job->seen_revision,
                job->is_atomic ? "nothing was written" : "the import is incomplete");
        code = CLI_FAILED;
    }
    return code;
}

int command_import(const struct cli_arguments *arguments)
{
    struct pair_list list = {.prefix = view_of_text(arguments->words[1])};
    struct restore_job job = {.arguments = arguments,
                              .prefix = list.prefix,
                              .list = &list,
                              .seen_revision = arguments->seen_revision,
                              .approve = approve_deletes,
                              .deletes = CLI_OPTIONS(arguments, files_options)->prunes};
    /* An empty prefix is rejected too, because it often is a variable that was not set. */
    if (job.deletes && !cli_prefix_is_closed(list.prefix)) {
        return cli_misuse(arguments, "--prune needs a PREFIX that ends with a separator, such as config/");
    }
    enum cli_exit code = read_source(&job, &list, arguments->words[2]);
    if (code == CLI_OK) {
        code = run(&job);
    }
    pair_list_free(&list);
    return code;
}
