/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_command.c: snapshot save FILE and snapshot status FILE.
 *
 * save streams the database of one member into FILE (backup_file.h), and checks the SHA-256 that ends the stream
 * against all bytes before it. As with etcdctl the digest stays at the end of the file, so that `status` can check it
 * later. SQLite and etcd's restore accept the file with it.
 *
 * A node with partitions, or one before 0.5, copies its whole store before it sends the first byte. Until then save
 * waits for as long as the node answers the pings of the channel. Afterwards --timeout limits each pause. A node that
 * is still checking its rows sends empty messages as keepalives, and fails the stream if it finds corruption.
 */
#include "snapshot_command.h"

#include "backup_file.h"
#include "cli/commands.h"
#include "cli/connection/failure.h"
#include "cli/connection/loop.h"

#include "api/rpc/rpc_error.h"
#include "base/sha256.h"
#include "cli/connection/message.h"
#include "cli/output/listing.h"
#include "cli/output/progress.h"
#include "cli/output/table.h"
#include "net/grpc.h"
#include "source.h"
#include "store/sqlite/file_format.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define FILE_READ_BYTES (256 * 1024)

/* A digest of all added bytes except the last SHA256_BYTES, which are kept for comparison. */
struct tail_digest {
    struct sha256 sum;
    uint8_t tail[SHA256_BYTES];
    size_t tail_size;
    uint64_t summed_bytes;
};

static void tail_start(struct tail_digest *t)
{
    sha256_drop(&t->sum);
    memset(t, 0, sizeof(*t));
    sha256_start(&t->sum);
}

static void tail_sum(struct tail_digest *t, struct view bytes)
{
    sha256_add(&t->sum, bytes);
    t->summed_bytes += bytes.size;
}

static void tail_add(struct tail_digest *t, struct view bytes)
{
    if (bytes.size >= SHA256_BYTES) {
        tail_sum(t, view_of(t->tail, t->tail_size));
        tail_sum(t, view_of(bytes.data, bytes.size - SHA256_BYTES));
        memcpy(t->tail, bytes.data + bytes.size - SHA256_BYTES, SHA256_BYTES);
        t->tail_size = SHA256_BYTES;
        return;
    }
    for (size_t i = 0; i < bytes.size; i++) { /* slow, but it runs for few bytes */
        if (t->tail_size == SHA256_BYTES) {
            tail_sum(t, view_of(t->tail, 1));
            memmove(t->tail, t->tail + 1, --t->tail_size);
        }
        t->tail[t->tail_size++] = bytes.data[i];
    }
}

/* Finish the digest, and return whether the last SHA256_BYTES bytes equal it. */
static bool tail_is_right(struct tail_digest *t)
{
    uint8_t digest[SHA256_BYTES];
    sha256_finish(&t->sum, digest);
    return t->tail_size == SHA256_BYTES && memcmp(digest, t->tail, SHA256_BYTES) == 0;
}

/* ---- save ------------------------------------------------------------------------------------------ */

struct save {
    const struct cli_arguments *arguments;
    struct cli_loop loop;
    struct grpc_call *call;
    struct backup_file file;
    struct tail_digest digest;
    struct progress progress;
    bool has_live_line;
    uint64_t began_ms, heard_ms, reported_ms;
};

static enum cli_exit file_problem(const char *path, const char *what)
{
    fprintf(stderr, "holdfastctl: %s: %s: %s\n", path, what, strerror(errno));
    return CLI_FAILED;
}

static void on_message(void *context, struct view message)
{
    struct save *save = context;
    Etcdserverpb__SnapshotResponse *response = cli_unpack(METHOD_SNAPSHOT, message);
    if (response == NULL) {
        cli_loop_break(&save->loop, "its answer cannot be read; is it an etcd v3 server?");
        grpc_call_cancel(&save->call);
        return;
    }
    struct view blob = cli_view(&response->blob);
    if (blob.size > 0) {
        tail_add(&save->digest, blob);
        save->progress.all_bytes = save->progress.bytes + blob.size + response->remaining_bytes;
        progress_add(&save->progress, blob.size);
        if (!backup_file_write(&save->file, blob)) {
            cli_loop_stop(&save->loop, CLI_FAILED);
            grpc_call_cancel(&save->call);
        }
    }
    save->heard_ms = grpc_channel_clock_ms(); /* the write may have waited for a slow reader */
    cli_free(response);
}

static void on_done(void *context, const struct grpc_answer *answer)
{
    struct save *save = context;
    save->call = NULL;
    if (answer->transport || (answer->status == GRPC_UNAVAILABLE && !rpc_error_is_partition_down(answer->message))) {
        cli_loop_break(&save->loop, answer->transport ? "the stream broke off" : answer->message);
        return;
    }
    if (answer->status != GRPC_OK) {
        cli_loop_stop(&save->loop, cli_refused(cli_loop_endpoint(&save->loop), answer->status, answer->message));
        if (answer->status == GRPC_DATA_LOSS) {
            fprintf(
                stderr,
                "holdfastctl: a replica is damaged, or members differ: run holdfastctl check, and then try again\n");
        }
    } else if (!tail_is_right(&save->digest)) {
        fprintf(stderr, "holdfastctl: %s: the snapshot is damaged: its SHA-256 does not match the received data\n",
                cli_loop_endpoint(&save->loop));
        cli_loop_stop(&save->loop, CLI_FAILED);
    } else {
        cli_loop_stop(&save->loop, CLI_OK);
    }
}

static void on_up(void *context)
{
    struct save *save = context;
    if (!backup_file_rewind(&save->file)) {
        cli_loop_stop(&save->loop, CLI_FAILED);
        return;
    }
    tail_start(&save->digest);
    save->progress = (struct progress){.what = "saving the snapshot", .only_live = true};
    save->began_ms = save->reported_ms = save->loop.now_ms;
    struct grpc_stream_settings settings = {
        .method = METHOD_SNAPSHOT, .message = on_message, .done = on_done, .context = save};
    save->call = grpc_channel_stream(save->loop.channel, &settings);
}

static void on_down(void *context)
{
    struct save *save = context;
    save->call = NULL;
}

static void on_signal(void *context, int number, bool from_terminal)
{
    struct save *save = context;
    UNUSED(number);
    UNUSED(from_terminal);
    fprintf(stderr, "holdfastctl: interrupted; nothing saved\n");
    cli_loop_stop(&save->loop, CLI_FAILED);
}

static uint64_t silence_ends_ms(const struct save *save)
{
    return save->file.bytes == 0 ? UINT64_MAX : save->heard_ms + save->arguments->timeout_ms;
}

static uint64_t on_due(void *context)
{
    const struct save *save = context;
    uint64_t report_ms = save->reported_ms + CLI_PROGRESS_MS;
    if (save->call == NULL) {
        return UINT64_MAX;
    }
    return MIN(report_ms, silence_ends_ms(save));
}

static void on_tick(void *context, uint64_t now_ms)
{
    struct save *save = context;
    const char *endpoint = cli_loop_endpoint(&save->loop);
    save->reported_ms = now_ms;
    if (now_ms >= silence_ends_ms(save)) {
        grpc_call_cancel(&save->call);
        cli_loop_break(&save->loop, "no more data arrived in time");
    } else if (save->file.bytes == 0) {
        fprintf(stderr, "holdfastctl: waiting for %s to copy its store, %" PRIu64 " s so far\n", endpoint,
                (now_ms - save->began_ms) / 1000);
    } else if (!save->has_live_line) {
        fprintf(stderr, "holdfastctl: %s has sent %" PRIu64 " of %" PRIu64 " MiB\n", endpoint, save->file.bytes >> 20,
                save->progress.all_bytes >> 20);
    }
}

static void print_saved(const struct save *save, const char *path)
{
    FILE *out = save->file.is_stdout ? stderr : stdout;
    if (save->arguments->output == OUTPUT_JSON) {
        struct listing l = {.json = true, .out = out};
        listing_object(&l, NULL);
        listing_value(&l, "bytes", NULL, "%" PRIu64, save->digest.summed_bytes);
        listing_text(&l, "endpoint", NULL, cli_loop_endpoint(&save->loop));
        listing_end(&l);
    } else {
        fprintf(out, "Snapshot saved at %s\n", save->file.is_stdout ? save->file.path : path);
    }
}

/* 0: the file is missing, or is no snapshot of holdfast. */
static uint64_t cluster_of_file(const char *path)
{
    struct backup *backup = NULL;
    struct problem ignored;
    uint64_t cluster_id = backup_open_own(path, &backup, &ignored) == OK ? backup_facts(backup)->cluster_id : 0;
    backup_close(&backup);
    return cluster_id;
}

/*
 * A snapshot replaces only one of the same cluster. Otherwise a cron job that runs against a new, empty cluster after a
 * disaster would destroy the last copy of the data. The old file is renamed, so that such a job does not fail either.
 */
static bool keep_other_cluster(const struct backup_file *file)
{
    uint64_t old_id = file->is_stream ? 0 : cluster_of_file(file->path);
    if (old_id == 0 || old_id == cluster_of_file(file->part_path)) {
        return true;
    }
    char kept[sizeof(file->path) + sizeof(".0123456789abcdef")];
    (void)snprintf(kept, sizeof(kept), "%s.%016" PRIx64, file->path, old_id);
    if (rename(file->path, kept) != 0) {
        (void)file_problem(file->path, "is a snapshot of another cluster, and cannot be renamed");
        return false;
    }
    fprintf(stderr, "holdfastctl: %s was a snapshot of another cluster, so it is kept as %s\n", file->path, kept);
    return true;
}

static enum cli_exit save_to(const struct cli_arguments *arguments, const char *path, bool prints)
{
    static const struct cli_loop_user loop_user = {
        .up = on_up, .down = on_down, .signal = on_signal, .due_ms = on_due, .tick = on_tick};
    struct save save = {.arguments = arguments};
    (void)signal(SIGPIPE, SIG_IGN);
    cli_loop_start(&save.loop, arguments, &loop_user, &save); /* from here on a signal also removes FILE.part */
    save.has_live_line = progress_live_begin();
    enum cli_exit code =
        backup_file_open(&save.file, path, &save.loop.mask_before) ? cli_loop_run(&save.loop) : CLI_FAILED;
    if (code == CLI_OK && !(keep_other_cluster(&save.file) && backup_file_finish(&save.file))) {
        code = CLI_FAILED;
    }
    progress_live_end();
    if (code == CLI_OK && prints) {
        print_saved(&save, path);
    }
    backup_file_close(&save.file);
    cli_loop_end(&save.loop);
    sha256_drop(&save.digest.sum);
    return code;
}

enum cli_exit snapshot_fetch(const struct cli_arguments *arguments, const char *path)
{
    return save_to(arguments, path, false);
}

int command_snapshot_save(const struct cli_arguments *arguments)
{
    const char *path = arguments->words[2];
    return path[0] == '\0' ? cli_misuse(arguments, "FILE is empty") : (int)save_to(arguments, path, true);
}

/* ---- status ---------------------------------------------------------------------------------------- */

static const char *kind_of(const uint8_t *start, size_t size)
{
    return file_header_has_magic(view_of(start, size)) ? "holdfast (SQLite)" : "unknown";
}

/* Read the whole file, to compute its digest and find its format. */
static enum cli_exit read_whole(const char *path, struct tail_digest *digest, const char **kind)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return file_problem(path, "cannot be opened");
    }
    uint8_t *bytes = mem_alloc(FILE_READ_BYTES);
    ssize_t count = 0;
    *kind = NULL;
    while ((count = read(fd, bytes, FILE_READ_BYTES)) > 0) {
        *kind = *kind != NULL ? *kind : kind_of(bytes, (size_t)count);
        tail_add(digest, view_of(bytes, (size_t)count));
    }
    *kind = *kind != NULL ? *kind : "unknown";
    enum cli_exit code = count < 0 ? file_problem(path, "cannot be read") : CLI_OK;
    mem_free(bytes);
    (void)close(fd);
    return code;
}

static const char *digest_text(bool has_digest, bool is_right)
{
    if (is_right) {
        return "right";
    }
    return has_digest ? "wrong" : "none";
}

static void print_status(const struct cli_arguments *arguments, const char *kind, uint64_t bytes, const char *sha256,
                         const struct backup_facts *store)
{
    if (arguments->output == OUTPUT_JSON) {
        struct listing l = {.json = true};
        listing_object(&l, NULL);
        listing_text(&l, "kind", NULL, kind);
        listing_value(&l, "bytes", NULL, "%" PRIu64, bytes);
        listing_text(&l, "sha256", NULL, sha256);
        if (store != NULL) {
            listing_value(&l, "revision", NULL, "%" PRId64, store->revision);
            listing_value(&l, "keys", NULL, "%" PRIu64, store->key_count);
            listing_value(&l, "leases", NULL, "%" PRIu64, store->lease_count);
            listing_flag(&l, "checksums", NULL, store->has_checksums);
        }
        listing_end(&l);
        return;
    }
    printf("%s, %" PRIu64 " bytes, SHA-256 %s", kind, bytes, sha256);
    if (store != NULL) {
        printf(", revision %" PRId64 ", %" PRIu64 " keys, %" PRIu64 " leases", store->revision, store->key_count,
               store->lease_count);
    }
    printf("\n");
    if (store != NULL && !store->own && !store->has_checksums) {
        fprintf(
            stderr,
            "holdfastctl: note: rows from before holdfast 0.3 have no checksums, so their values were not checked\n");
    }
}

/* A snapshot of etcd with the right SHA-256 is a good backup of etcd, even if holdfast cannot restore it here. */
static enum cli_exit status_of_foreign(const struct cli_arguments *arguments, const struct source *s, enum err error,
                                       const struct problem *problem)
{
    bool sound = error == OK || (s->digest_right && error != ERR_CORRUPT && error != ERR_IO);
    print_status(arguments, s->kind == SOURCE_ETCD ? "etcd (bbolt)" : "kine (SQLite)", s->bytes,
                 digest_text(s->has_digest, s->digest_right), error == OK ? backup_facts(s->backup) : NULL);
    if (error != OK) {
        fprintf(stderr, "holdfastctl: %s%s\n", sound ? "warning: " : "", problem->text);
    }
    return sound ? CLI_OK : CLI_FAILED;
}

static enum cli_exit status_of_backup(const struct cli_arguments *arguments, const struct source *s, enum err error,
                                      const struct problem *problem)
{
    const char *path = s->path, *kind = NULL;
    const struct backup *store = s->backup; /* NULL if the file is not from holdfast */
    struct tail_digest digest = {0};
    tail_start(&digest);
    enum cli_exit code = read_whole(path, &digest, &kind);
    bool right = tail_is_right(&digest);
    if (code != CLI_OK) {
        return code;
    }
    bool has_digest = error == ERR_INVALID || (digest.summed_bytes + SHA256_BYTES) % DB_PAGE_BYTES != 0;
    if (error == OK && !right) { /* a copy made by SQLite has no digest */
        print_status(arguments, kind, backup_facts(store)->bytes, "none", backup_facts(store));
    } else {
        print_status(arguments, kind, digest.summed_bytes, digest_text(has_digest, right),
                     error == OK ? backup_facts(store) : NULL);
    }
    if (error != OK && error != ERR_INVALID) {
        fprintf(stderr, "holdfastctl: %s\n", problem->text);
        code = CLI_FAILED;
    } else if (error != OK && !right) {
        fprintf(stderr,
                "holdfastctl: %s: damaged, or no snapshot: the SHA-256 at its end does not match the data before it\n",
                path);
        code = CLI_FAILED;
    }
    return code;
}

int command_snapshot_status(const struct cli_arguments *arguments)
{
    const char *path = arguments->words[2];
    struct problem problem = {""};
    struct source source;
    if (path[0] == '\0') {
        return cli_misuse(arguments, "FILE is empty");
    }
    if (!backup_file_check_source(path)) {
        return CLI_FAILED;
    }
    enum err error = source_open(path, arguments->force, &source, &problem);
    enum cli_exit code = source.kind == SOURCE_HOLDFAST ? status_of_backup(arguments, &source, error, &problem)
                                                        : status_of_foreign(arguments, &source, error, &problem);
    source_close(&source);
    return code;
}
