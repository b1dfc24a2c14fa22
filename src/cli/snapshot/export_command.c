/* SPDX-License-Identifier: Apache-2.0 */
/* export_command.c: snapshot export --etcd FILE. It converts a backup: the file of --from, or a temporary one of the
 * running cluster. */
#include "backup_file.h"
#include "cli/backup/scratch.h"
#include "cli/commands.h"
#include "cli/options.h"
#include "cli/output/listing.h"
#include "files/foreign/etcd_file.h"
#include "cli/output/progress.h"
#include "snapshot_command.h"
#include "source.h"

#include <sys/stat.h>

#define ETCD_QUOTA_BYTES (UINT64_C(2) << 30) /* etcd's default */

struct export_options {
    const char *etcd_file, *from_file; /* NULL: not given */
};

static const struct usage_option option_rows[] = {
    OPTION_TEXT(export_options, etcd_file, "etcd", USAGE_FILE, "FILE", NULL, "Write an etcd snapshot to this file"),
    OPTION_TEXT(export_options, from_file, "from", USAGE_FILE, "BACKUP", NULL,
                "Convert this backup instead of contacting a node"),
};
const struct usage_set export_options = OPTION_SET(export_options, option_rows);

struct target {
    struct backup_file file;
    struct progress progress;
    /* the signals that stop the command; blocked and polled, so that FILE.part can be removed first */
    sigset_t stops;
};

static bool write_piece(void *context, struct view bytes)
{
    struct target *t = context;
    if (sigtimedwait(&t->stops, NULL, &(struct timespec){0}) > 0) {
        fprintf(stderr, "holdfastctl: interrupted; nothing saved\n");
        return false;
    }
    progress_add(&t->progress, bytes.size);
    return backup_file_write(&t->file, bytes);
}

static void block_stops(struct target *t, sigset_t *before)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
    (void)sigemptyset(&t->stops);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        struct sigaction action;
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN) {
            (void)sigaddset(&t->stops, numbers[i]);
        }
    }
    (void)sigprocmask(SIG_BLOCK, &t->stops, before);
}

static void print_exported(const struct cli_arguments *arguments, const struct backup_file *file,
                           const struct backup_facts *f, const struct etcd_output *done)
{
    FILE *out = file->is_stdout ? stderr : stdout;
    if (arguments->output == OUTPUT_JSON) {
        struct listing l = {.json = true, .out = out};
        listing_object(&l, NULL);
        listing_value(&l, "bytes", NULL, "%" PRIu64, file->bytes);
        listing_value(&l, "revision", NULL, "%" PRId64, done->revision);
        listing_value(&l, "compact_revision", NULL, "%" PRId64, done->compact_revision);
        listing_value(&l, "keys", NULL, "%" PRIu64, f->key_count);
        listing_value(&l, "leases", NULL, "%" PRIu64, f->lease_count);
        listing_end(&l);
    } else {
        fprintf(out, "Snapshot for etcd saved at %s: revision %" PRId64 ", %" PRIu64 " keys, %" PRIu64 " leases%s\n",
                file->path, done->revision, f->key_count, f->lease_count,
                done->compact_revision == done->revision ? ", no history" : "");
    }
    if (file->bytes > ETCD_QUOTA_BYTES / 4 * 3) {
        fprintf(stderr,
                "holdfastctl: note: etcd rejects writes at 2 GiB, unless you raise its --quota-backend-bytes\n");
    }
}

static enum cli_exit convert(const struct cli_arguments *arguments, struct backup *backup, struct problem *problem)
{
    struct target t = {.progress.what = "writing etcd's snapshot"};
    struct etcd_output output = {.write = write_piece, .context = &t};
    sigset_t before;
    block_stops(&t, &before);
    bool done = backup_file_open(&t.file, CLI_OPTIONS(arguments, export_options)->etcd_file, &before) &&
                etcd_write(backup, &output, problem) == OK && backup_file_finish(&t.file);
    if (done) {
        print_exported(arguments, &t.file, backup_facts(backup), &output);
    }
    backup_file_close(&t.file);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    return done ? CLI_OK : CLI_FAILED;
}

static enum cli_exit open_cluster(const struct cli_arguments *arguments, struct source *out, struct problem *problem)
{
    const char *folder = NULL;
    enum cli_exit code = scratch_make(&folder, problem) == OK ? snapshot_fetch(arguments, scratch_file()) : CLI_FAILED;
    if (code != CLI_OK) {
        return code;
    }
    /* The node has checked the rows of its copy, and snapshot_fetch the SHA-256. */
    return backup_open_own(scratch_file(), &out->backup, problem) == OK ? CLI_OK : CLI_FAILED;
}

static enum cli_exit open_source(const struct cli_arguments *arguments, struct source *out, struct problem *problem)
{
    const char *from = CLI_OPTIONS(arguments, export_options)->from_file;
    if (from == NULL) {
        return open_cluster(arguments, out, problem);
    }
    return backup_file_check_source(from) && source_open(from, arguments->force, out, problem) == OK ? CLI_OK
                                                                                                     : CLI_FAILED;
}

static bool is_same_file(const char *one, const char *other)
{
    struct stat a, b;
    return stat(one, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

int command_snapshot_export(const struct cli_arguments *arguments)
{
    const struct export_options *options = CLI_OPTIONS(arguments, export_options);
    struct source source = {0};
    struct problem problem = {""};
    if (options->etcd_file == NULL || options->etcd_file[0] == '\0') {
        return cli_misuse(arguments, "expected --etcd FILE");
    }
    if (options->from_file != NULL && is_same_file(options->from_file, options->etcd_file)) {
        return cli_misuse(arguments, "--from and --etcd name the same file");
    }
    (void)signal(SIGPIPE, SIG_IGN);
    enum cli_exit code = open_source(arguments, &source, &problem);
    if (code == CLI_OK) {
        code = convert(arguments, source.backup, &problem);
    }
    if (code != CLI_OK && problem.text[0] != '\0') {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    }
    source_close(&source);
    return code;
}
