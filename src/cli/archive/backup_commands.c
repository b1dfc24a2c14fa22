/* SPDX-License-Identifier: Apache-2.0 */
/* backup_commands.c: backup run, backup list, backup verify and backup restore. All of them take the archive from a node's configuration. */
#include "archive_config.h"
#include "cli/backup/restore_command.h"
#include "cli/connection/credentials.h"
#include "cli/output/listing.h"
#include "cli/output/wall_time.h"
#include "retention.h"
#include "service.h"
#include "store/writeback.h"
#include "verify.h"

#include <stdlib.h>
#include <string.h>

/* A restored cluster skips more revisions than the old one can have used since the end of the archive. */
#define SKIP_PER_MS INT64_C(1000)
#define SKIP_MIN    INT64_C(1000000000)
#define SKIP_MAX    INT64_C(100000000000)

struct setup {
    struct cli_arguments arguments; /* with the configuration's endpoint and credentials */
    struct config config;
    struct bucket *bucket;
    struct catalog catalog;
    struct problem problem;
};

typedef enum cli_exit setup_fn(struct setup *s);

static enum cli_exit failed(const struct setup *s)
{
    fprintf(stderr, "holdfastctl: %s\n", s->problem.text);
    return CLI_FAILED;
}

static int with_setup(const struct cli_arguments *arguments, enum archive_machine machine, setup_fn *run)
{
    struct setup *s = mem_zalloc(sizeof(*s));
    const char *path = arguments->file != NULL ? arguments->file : CLI_CONFIG_DEFAULT;
    enum err error = archive_config_load(arguments, &machine, &s->config, &s->problem);
    s->arguments = *arguments;
    s->arguments.node_config = machine == ON_NODE ? path : NULL;
    error = error == OK ? bucket_open(&s->config.backup, &s->bucket, &s->problem) : error;
    enum cli_exit code = error == OK ? run(s) : CLI_USAGE;
    if (error != OK) {
        (void)failed(s);
    }
    credentials_end();
    catalog_free(&s->catalog);
    bucket_close(&s->bucket);
    config_free(&s->config);
    mem_free(s);
    return code;
}

/* Options take precedence over the group `backup`. Its files are only on the machines of nodes. */
static enum cli_exit connect_as_configured(struct setup *s)
{
    struct cli_arguments *a = &s->arguments;
    const struct config_backup *b = &s->config.backup;
    bool given = a->user != NULL || a->cert_file != NULL || a->node_config == NULL;
    if (!given && b->user[0] != '\0') {
        a->user = b->user;
        a->user_is_name = true;
        a->password_file = b->password_file;
    }
    if (!given && b->cert_file[0] != '\0') {
        a->cert_file = b->cert_file;
        a->key_file = b->key_file;
    }
    writeback_install(); /* a temporary file may lie on the node's disk */
    return credentials_begin(a);
}

/* The archives of all clusters with the configuration's name: a restore makes a new cluster. */
static enum err read_catalog(struct setup *s)
{
    struct archive_folder only = archive_folder_of(s->config.cluster, 0);
    const char *id = s->arguments.cluster_id;
    if (id != NULL) {
        only = (struct archive_folder){.cluster_id = strtoull(id, NULL, 16)};
        if (only.cluster_id == 0 || strlen(id) > 16 || id[strspn(id, "0123456789abcdefABCDEF")] != '\0') {
            problem_set(&s->problem, "--cluster-id is no id of a cluster; expected 16 hexadecimal digits");
            return ERR_INVALID;
        }
    }
    return catalog_read(s->bucket, &only, &s->catalog, &s->problem);
}

/* ---- run and verify ------------------------------------------------------------------------------ */

static enum cli_exit run(struct setup *s)
{
    enum cli_exit code = connect_as_configured(s);
    if (code == CLI_OK) {
        service_run(&s->arguments, &s->config, s->bucket);
    }
    return code;
}

int command_backup_run(const struct cli_arguments *arguments)
{
    return with_setup(arguments, ON_NODE, run);
}

static enum cli_exit verify(struct setup *s)
{
    struct verified v;
    enum cli_exit code = connect_as_configured(s);
    if (code != CLI_OK) {
        return code;
    }
    if (verify_archive(&s->arguments, &s->config, s->bucket, &v, &s->problem) != OK) {
        code = failed(s);
        return v.unreachable ? CLI_UNREACHABLE : code;
    }
    if (!v.restored) {
        problem_set(&s->problem, "the files of %s are whole, but encrypted; to restore them, set backup.identity_file",
                    point_text(v.point).text);
        return failed(s);
    }
    if (s->arguments.output != OUTPUT_JSON) {
        printf("restored %s from %zu %s; it has the cluster's hash, %" PRIu32 "\n", point_text(v.point).text, v.files,
               v.files == 1 ? "file" : "files", v.hash);
        return CLI_OK;
    }
    printf("{\"revision\":%" PRId64 ",\"time_ms\":%" PRId64 ",\"files\":%zu,\"hash\":%" PRIu32 "}\n", v.point.revision,
           v.point.time_ms, v.files, v.hash);
    return CLI_OK;
}

int command_backup_verify(const struct cli_arguments *arguments)
{
    return with_setup(arguments, ANYWHERE, verify);
}

/* ---- list ---------------------------------------------------------------------------------------- */

static void list_point(struct listing *l, const char *name, const char *column, const char *revision_column,
                       struct point p)
{
    listing_object(l, name);
    listing_text(l, "time", column, wall_time_text(p.time_ms).text);
    listing_value(l, "time_ms", NULL, "%" PRId64, p.time_ms);
    listing_value(l, "revision", revision_column, "%" PRId64, p.revision);
    listing_close(l);
}

/* after: the end of a span, or 0 for the time before a cluster's first span. Retention leaves gaps only before old full copies. */
static void list_hole(const struct setup *s, uint64_t cluster_id, struct point after, struct listing *l)
{
    struct problem why = {""};
    const struct listed *next = catalog_first_after(&s->catalog, cluster_id, after);
    if (next == NULL ||
        (listed_is_copy(next) && after.time_ms < retention_horizon_ms(&s->catalog, cluster_id, &s->config.backup))) {
        return;
    }
    (void)catalog_explain_end(&s->catalog, cluster_id, after, &why);
    if (l->json) {
        listing_object(l, NULL);
        list_point(l, "after", NULL, NULL, after);
        listing_text(l, "reason", NULL, why.text);
        listing_close(l);
    } else if (after.time_ms == 0) {
        printf("hole at the beginning: %s\n", why.text);
    } else {
        printf("hole after %s: %s\n", point_text(after).text, why.text);
    }
}

static void list_holes(const struct setup *s, const struct span *spans, size_t count, struct listing *l)
{
    for (const struct span *span = spans; span < spans + count; span++) {
        if (span == spans || span[-1].folder.cluster_id != span->folder.cluster_id) {
            list_hole(s, span->folder.cluster_id, (struct point){0}, l);
        }
        list_hole(s, span->folder.cluster_id, span->until, l);
    }
}

static void tell_of_other_clusters(struct setup *s)
{
    struct archive_folder told = {0};
    catalog_free(&s->catalog);
    if (catalog_read(s->bucket, &told, &s->catalog, &s->problem) == OK && s->catalog.count > 0) {
        told = s->catalog.entries[s->catalog.count - 1].file.folder;
        fprintf(stderr, "  it has backups of other clusters, such as \"%s\": --cluster-id %016" PRIx64 "\n", told.label,
                told.cluster_id);
    }
}

static enum cli_exit nothing_there(struct setup *s)
{
    fprintf(stderr, "holdfastctl: %s has no backup of the cluster \"%s\"\n", s->config.backup.to,
            s->arguments.cluster_id != NULL ? s->arguments.cluster_id : s->config.cluster);
    tell_of_other_clusters(s);
    return CLI_NOT_FOUND;
}

static enum cli_exit list(struct setup *s)
{
    if (read_catalog(s) != OK) {
        return failed(s);
    }
    if (s->catalog.count == 0) {
        return nothing_there(s);
    }
    struct span *spans = NULL;
    size_t count = catalog_spans(&s->catalog, &spans);
    uint64_t bytes = 0, copies = 0;
    struct listing l = {.json = s->arguments.output == OUTPUT_JSON};
    for (const struct listed *e = s->catalog.entries; e < s->catalog.entries + s->catalog.count; e++) {
        bytes += e->bytes;
        copies += e->restorable && listed_is_copy(e);
    }
    listing_object(&l, NULL);
    listing_value(&l, "full_copies", NULL, "%" PRIu64, copies);
    listing_value(&l, "files", NULL, "%zu", s->catalog.count);
    listing_value(&l, "bytes", NULL, "%" PRIu64, bytes);
    listing_array(&l, "restorable");
    for (size_t i = 0; i < count; i++) {
        listing_row(&l);
        listing_id(&l, "cluster_id", "CLUSTER ID", spans[i].folder.cluster_id);
        list_point(&l, "from", "FROM", "REVISION", spans[i].from);
        list_point(&l, "until", "UNTIL", "REVISION", spans[i].until);
        listing_close(&l);
    }
    listing_close(&l);
    if (l.json) {
        listing_array(&l, "holes");
        list_holes(s, spans, count, &l);
    }
    listing_end(&l);
    if (!l.json) {
        list_holes(s, spans, count, &l);
        printf("%s: full copies %" PRIu64 ", files %zu, %" PRIu64 " KiB\n", s->config.backup.to, copies,
               s->catalog.count, (bytes + 1023) >> 10);
    }
    if (s->catalog.stranger_count > 0) {
        fprintf(stderr, "holdfastctl: files that holdfast has not written are ignored (%zu), such as %s\n",
                s->catalog.stranger_count, s->catalog.stranger.text);
    }
    mem_free(spans);
    return count > 0 || catalog_find(&s->catalog, (struct target){0}, &s->problem) != NULL ? CLI_OK : failed(s);
}

int command_backup_list(const struct cli_arguments *arguments)
{
    return with_setup(arguments, ANYWHERE, list);
}

/* ---- restore ------------------------------------------------------------------------------------- */

/* The first revision of the new cluster. It is above those of all clusters in the catalog, also after the restored point. */
static int64_t revision_after(const struct catalog *c)
{
    int64_t greatest = 0, silent_ms = wall_time_now_ms() - c->entries[c->count - 1].file.until.time_ms;
    for (size_t i = 0; i < c->count; i++) {
        greatest = MAX(greatest, c->entries[i].file.until.revision);
    }
    return greatest + MIN(MAX(silent_ms * SKIP_PER_MS, SKIP_MIN), SKIP_MAX);
}

static enum cli_exit restore(struct setup *s)
{
    const struct cli_arguments *a = &s->arguments;
    struct extract_order order = {.settings = &s->config.backup,
                                  .bucket = s->bucket,
                                  .catalog = &s->catalog,
                                  .target = {.revision = a->revision, .may_be_earlier = true}};
    struct extracted file = {0};
    if (a->at != NULL && a->revision != 0) {
        return cli_misuse(a, "--at and --rev do not go together");
    }
    if (a->at != NULL && !wall_time_parse(a->at, wall_time_now_ms(), &order.target.time_ms, &s->problem)) {
        return cli_misuse(a, s->problem.text);
    }
    if (restore_look(s->config.data_dir, &s->problem) != OK || read_catalog(s) != OK) {
        return failed(s);
    }
    if (s->catalog.count == 0) {
        return nothing_there(s);
    }
    enum cli_exit code = extract(&order, &file, &s->problem) == OK ? CLI_OK : failed(s);
    if (code == CLI_OK) {
        const struct point end = s->catalog.entries[s->catalog.count - 1].file.until;
        char name[PATH_TEXT_MAX + sizeof(struct archive_name)];
        (void)snprintf(name, sizeof(name), "%s at %s", s->config.backup.to, wall_time_text(file.time_ms).text);
        if (order.target.time_ms > end.time_ms) {
            fprintf(stderr, "holdfastctl: the archive ends before that time, with %s\n", point_text(end).text);
        }
        const struct restore_source source = {.backup = file.backup,
                                              .name = name,
                                              .hash = file.hash,
                                              .bump = revision_after(&s->catalog) - file.revision};
        code = restore_node(a, &s->config, &source);
    }
    extracted_free(&file);
    return code;
}

int command_backup_restore(const struct cli_arguments *arguments)
{
    return with_setup(arguments, ON_NODE, restore);
}
