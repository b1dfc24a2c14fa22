/* SPDX-License-Identifier: Apache-2.0 */
/* backup_commands.c: backup run, backup list, backup verify and backup restore. All of them take the archive from a
 * node's configuration. */
#include "archive_config.h"
#include "archive_list.h"
#include "archive_load.h"
#include "backup_report.h"
#include "cli/commands.h"
#include "cli/options.h"
#include "cli/output/listing.h"
#include "cli/restore/load.h"
#include "cli/restore/restore_node.h"
#include "cli/connection/credentials.h"
#include "cli/output/wall_time.h"
#include "drill.h"
#include "scratch.h"
#include "service.h"
#include "store/host_files.h"
#include "store/sqlite/io_hooks.h"
#include "verify.h"

#include <stdlib.h>
#include <string.h>

#define TEMPORARY_FACTOR 2

struct backup_restore_options {
    const char *drill_dir; /* NULL: not given */
};

static const struct usage_option option_rows[] = {
    OPTION_TEXT(backup_restore_options, drill_dir, "drill", USAGE_FILE, "DIR", NULL,
                "Restore into DIR as a standalone node that can run alongside the cluster and never writes to the "
                "archive"),
};
const struct usage_set backup_restore_options = OPTION_SET(backup_restore_options, option_rows);

struct setup {
    struct cli_arguments arguments; /* with the configuration's endpoint and credentials */
    struct config config;
    struct bucket *bucket;
    struct family family;
    uint64_t cluster_id; /* of --cluster-id; 0: it is not given */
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
    if (error == OK) {
        error = bucket_open(&s->config.backup, &s->bucket, &s->problem);
    }
    enum cli_exit code = error == OK ? run(s) : CLI_USAGE;
    if (error != OK) {
        (void)failed(s);
    }
    credentials_free(&s->arguments.credentials);
    family_free(&s->family);
    bucket_close(&s->bucket);
    config_free(&s->config);
    mem_free(s);
    return code;
}

/*
 * Loads the credentials for the cluster. Those on the command line take precedence over the configuration's group
 * `backup`. That group is used only on a node's machine, because its files exist only there.
 */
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
    return credentials_load(a);
}

static void tell_of_other_clusters(struct setup *s)
{
    family_free(&s->family);
    if (family_read(s->bucket, "", &s->family, &s->problem) == OK && s->family.count > 0) {
        const struct archive_folder *other = &s->family.clusters[s->family.count - 1].folder;
        fprintf(stderr, "  it has backups of other clusters, such as \"%s\": --cluster-id %016" PRIx64 "\n",
                other->label, other->cluster_id);
    }
}

static bool is_meant(const struct setup *s, const struct relative *r)
{
    return r->catalog.count > 0 && (s->cluster_id == 0 || r->folder.cluster_id == s->cluster_id);
}

/*
 * Lists the archive's clusters that have the configuration's name. There may be several, because each restore makes a
 * new cluster. It lists the clusters of all names with --cluster-id, or with --archive if none has that name.
 */
static enum cli_exit read_family(struct setup *s)
{
    const struct archive_folder named = archive_folder_of(s->config.cluster, 0);
    if (archive_config_cluster_id(&s->arguments, &s->cluster_id, &s->problem) != OK ||
        family_read(s->bucket, s->cluster_id != 0 ? "" : named.label, &s->family, &s->problem) != OK) {
        return failed(s);
    }
    bool any_name = s->family.count == 0 && CLI_OPTIONS(&s->arguments, archive_options)->archive != NULL;
    if (any_name) {
        family_free(&s->family);
        if (family_read(s->bucket, "", &s->family, &s->problem) != OK) {
            return failed(s);
        }
    }
    for (size_t i = 0; i < s->family.count; i++) {
        if (is_meant(s, &s->family.clusters[i])) {
            return CLI_OK;
        }
    }
    const char *given_id = CLI_OPTIONS(&s->arguments, archive_options)->cluster_id;
    if (any_name && given_id == NULL) {
        fprintf(stderr, "holdfastctl: %s has no backups\n", s->config.backup.to);
        return CLI_NOT_FOUND;
    }
    fprintf(stderr, "holdfastctl: %s has no backup of the cluster \"%s\"\n", s->config.backup.to,
            given_id != NULL ? given_id : s->config.cluster);
    tell_of_other_clusters(s);
    return CLI_NOT_FOUND;
}

/* ---- run and verify ------------------------------------------------------------------------------ */

static volatile sig_atomic_t stopping;

static void on_signal(int number)
{
    UNUSED(number);
    stopping = 1;
}

static enum cli_exit run(struct setup *s)
{
    enum cli_exit code = connect_as_configured(s);
    if (code == CLI_OK) {
        (void)sigaction(SIGTERM, &(struct sigaction){.sa_handler = on_signal}, NULL);
        (void)sigaction(SIGINT, &(struct sigaction){.sa_handler = on_signal}, NULL);
        (void)signal(SIGPIPE, SIG_IGN);
        service_run(&s->arguments, &s->config, &stopping);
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
        problem_set(&s->problem,
                    "the files of %s are whole, but encrypted; to restore them, use --identity-file, or set "
                    "backup.identity_file",
                    point_text(v.point).text);
        return failed(s);
    }
    if (s->arguments.output != OUTPUT_JSON) {
        printf("restored %s from %zu %s; it has the cluster's hash, %" PRIu32 "\n", point_text(v.point).text, v.files,
               v.files == 1 ? "file" : "files", v.hash);
        return CLI_OK;
    }
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    listing_value(&l, "revision", NULL, "%" PRId64, v.point.revision);
    listing_value(&l, "time_ms", NULL, "%" PRId64, stamp_time_ms(v.point.stamp));
    listing_value(&l, "files", NULL, "%zu", v.files);
    listing_value(&l, "hash", NULL, "%" PRIu32, v.hash);
    listing_end(&l);
    return CLI_OK;
}

int command_backup_verify(const struct cli_arguments *arguments)
{
    return with_setup(arguments, ANYWHERE, verify);
}

/* ---- list ---------------------------------------------------------------------------------------- */

static enum cli_exit list(struct setup *s)
{
    enum cli_exit code = read_family(s);
    if (code != CLI_OK) {
        return code;
    }
    struct relative *head = NULL;
    size_t spans =
        archive_list_print(s->bucket, &s->family, s->cluster_id, &s->config.backup, s->arguments.output == OUTPUT_JSON);
    if (s->cluster_id == 0 && family_head(&s->family, &head, &s->problem) != OK) {
        fprintf(stderr, "holdfastctl: warning: %s\n", s->problem.text);
    }
    for (const struct relative *r = s->family.clusters; spans == 0 && r < s->family.clusters + s->family.count; r++) {
        if (is_meant(s, r) && catalog_find(&r->catalog, (struct target){0}, &s->problem) == NULL) {
            code = failed(s);
        }
    }
    return code;
}

int command_backup_list(const struct cli_arguments *arguments)
{
    return with_setup(arguments, ANYWHERE, list);
}

/* ---- restore ------------------------------------------------------------------------------------- */

struct restoring {
    struct setup *setup;
    const char *drill_dir; /* NULL: the data go into the directory of the configuration */
    struct relative *head; /* the cluster that the new one replaces */
    struct choice choice;
    struct restore_request request;
    /* The store does not fit on the node. Then the extracted file has no keys, and these are their count and sizes. */
    bool spreads;
    uint64_t key_count, sizes[PARTITIONS_MAX];
};

/* The greatest revision in the files of a cluster. */
static int64_t last_revision(const struct relative *r)
{
    int64_t greatest = 0;
    for (size_t i = 0; i < r->catalog.count; i++) {
        greatest = MAX(greatest, r->catalog.entries[i].file.until.revision);
    }
    return greatest;
}

/*
 * The greatest archived revision of the restored cluster, and of all clusters with the same name as r->head. Clients
 * may have seen that revision even if it lies after the restored point, so the new cluster must begin above it.
 */
static int64_t greatest_revision(const struct restoring *r)
{
    const struct family *f = &r->setup->family;
    int64_t greatest = last_revision(r->choice.cluster);
    for (size_t i = 0; i < f->count; i++) {
        if (strcmp(f->clusters[i].folder.label, r->head->folder.label) == 0) {
            greatest = MAX(greatest, last_revision(&f->clusters[i]));
        }
    }
    return greatest;
}

/* Where the revisions of the archived clusters end, and when. */
static struct revision_past past_of(const struct restoring *r)
{
    const struct catalog *newest = r->head->catalog.count > 0 ? &r->head->catalog : &r->choice.cluster->catalog;
    const struct point end = catalog_end(newest);
    return (struct revision_past){greatest_revision(r), end.revision, stamp_time_ms(end.stamp)};
}

static void announce(void *context, struct point point)
{
    const struct restoring *r = context;
    const struct relative *cluster = r->choice.cluster;
    printf("restores       cluster \"%s\" (ID %016" PRIx64 ") as of %s, revision %" PRId64 "\n", cluster->folder.label,
           cluster->folder.cluster_id, wall_time_text(stamp_time_ms(point.stamp)).text, point.revision);
    if (r->request.time_ms / 1000 > stamp_time_ms(point.stamp) / 1000 + 1 && !r->choice.ends_earlier) {
        printf("               the archive has no later change up to %s\n", wall_time_text(r->request.time_ms).text);
    }
    if (cluster != r->head) {
        printf("               that cluster was later replaced by %016" PRIx64 "\n", r->head->folder.cluster_id);
    }
    (void)fflush(stdout);
}

static enum cli_exit choose(struct restoring *r)
{
    struct setup *s = r->setup;
    enum cli_exit code = read_family(s);
    if (code != CLI_OK) {
        return code;
    }
    r->head = family_member(&s->family, s->cluster_id);
    if ((r->head == NULL && family_head(&s->family, &r->head, &s->problem) != OK) ||
        family_choose(&s->family, r->head, r->request, &r->choice, &s->problem) != OK) {
        return failed(s);
    }
    if (r->choice.ends_earlier) {
        fprintf(stderr, "holdfastctl: the archive ends before that time, with %s\n",
                point_text(catalog_end(&r->choice.cluster->catalog)).text);
    }
    return CLI_OK;
}

static enum cli_exit restore_file(const struct restoring *r, const struct extracted *file, const struct config *node)
{
    const struct setup *s = r->setup;
    char name[PATH_TEXT_MAX + sizeof(struct archive_name)];
    int64_t time_ms = stamp_time_ms(file->point.stamp);
    (void)snprintf(name, sizeof(name), "%s at %s", s->config.backup.to, wall_time_text(time_ms).text);
    const struct backup_origin origin = {.cluster_id = r->head->folder.cluster_id,
                                         .revision = greatest_revision(r),
                                         .archive_end = catalog_end(&r->head->catalog).stamp};
    const struct restore_source source = {.backup = file->backup,
                                          .name = name,
                                          .hash = file->hash,
                                          .time_ms = time_ms,
                                          .origin = &origin,
                                          .sizes = r->spreads ? r->sizes : NULL,
                                          .key_count = r->key_count,
                                          .is_drill = r->drill_dir != NULL,
                                          .past = past_of(r)};
    ASSERT(file->cluster_id == r->choice.cluster->folder.cluster_id);
    ASSERT(source.past.revision >= backup_facts(file->backup)->revision);
    return restore_node(&s->arguments, node, &source);
}

/* The largest store that is extracted as a whole. That needs temporary space of twice its size. */
static uint64_t whole_bytes_max(const struct config *node)
{
    uint64_t free_bytes = 0;
    bool is_known = host_free_bytes(scratch_parent(), &free_bytes) == OK;
    return MAX(MIN(restore_room_bytes(node), is_known ? free_bytes / TEMPORARY_FACTOR : UINT64_MAX), 1);
}

/* The names of files do not tell the size of the store. So it is measured only if an extraction finds many bytes. */
static enum err extract_what_fits(struct restoring *r, struct extract_order order, const struct config *node,
                                  struct extracted *file)
{
    struct problem *problem = &r->setup->problem;
    bool may_spread = r->drill_dir == NULL && restore_expects_others(node, NULL);
    const uint64_t bytes_max = order.bytes_max = may_spread ? whole_bytes_max(node) : 0;
    enum err first = extract(&order, file, problem);
    if (!may_spread || (first != ERR_TOO_LARGE && first != ERR_DISK_FULL)) {
        return first;
    }
    extracted_free(file);
    order.announce = NULL;
    order.bytes_max = 0;
    enum err error = archive_measure(&order, file, &r->key_count, r->sizes, problem);
    if (error != OK) {
        return error;
    }
    const struct backup_facts *f = backup_facts(file->backup);
    uint64_t bytes = 0;
    for (size_t i = 0; i < f->partitions.count; i++) {
        bytes += r->sizes[i];
    }
    r->spreads =
        f->partitions.count > 0 && restore_expects_others(node, f) && (first == ERR_DISK_FULL || bytes > bytes_max);
    if (r->spreads) {
        return OK;
    }
    extracted_free(file);
    return extract(&order, file, problem);
}

/* A cluster that a recovery has left waiting has an archive of its own. A restored one needs that of its origin. */
static enum err choose_awaited(struct restoring *r, const struct awaited *awaited)
{
    struct setup *s = r->setup;
    const struct restore_request request = {.revision = awaited->revision};
    if (awaited->origin.archive_end == 0 && awaited->origin.revision == awaited->revision) {
        problem_set(&s->problem, "the running cluster awaits a snapshot; use holdfastctl snapshot restore");
        return ERR_INVALID;
    }
    if (r->request.revision != 0 && r->request.revision != awaited->revision) {
        problem_set(&s->problem,
                    "the running cluster awaits revision %" PRId64 "; for another one, wipe all nodes first",
                    awaited->revision);
        return ERR_INVALID;
    }
    enum err error = family_read(s->bucket, "", &s->family, &s->problem);
    if (error != OK) {
        return error;
    }
    r->head = family_member(&s->family, awaited->cluster_id);
    if (r->head == NULL || r->head->catalog.count == 0) {
        r->head = family_member(&s->family, awaited->origin.cluster_id);
    }
    if (r->head == NULL) {
        problem_set(&s->problem, "the running cluster awaits a backup of the cluster %016" PRIx64 ", which %s lacks",
                    awaited->origin.cluster_id, s->config.backup.to);
        return ERR_NOT_FOUND;
    }
    return family_choose(&s->family, r->head, request, &r->choice, &s->problem);
}

static enum err load_awaited_partitions(struct restoring *r, const struct cli_arguments *to_node,
                                        const struct awaited *awaited)
{
    struct setup *s = r->setup;
    enum err error = choose_awaited(r, awaited);
    if (error != OK) {
        return error;
    }
    const struct extract_order order = {.settings = &s->config.backup,
                                        .bucket = s->bucket,
                                        .catalog = &r->choice.cluster->catalog,
                                        .target = r->choice.target};
    if (catalog_find(order.catalog, order.target, &s->problem) == NULL) {
        return ERR_NOT_FOUND;
    }
    if (r->request.time_ms != 0) {
        fprintf(stderr, "holdfastctl: --at has no effect, because the first step has chosen the revision\n");
    }
    load_print(to_node, awaited, s->config.backup.to, false);
    if (to_node->plan) {
        return OK;
    }
    error = archive_load(&order, to_node, &s->problem);
    if (error == OK) {
        load_print(to_node, awaited, s->config.backup.to, true);
    }
    return error;
}

/* The node is running. The setup's problem says so, and stays unless the cluster awaits a backup. */
static enum cli_exit load_running(struct restoring *r)
{
    struct cli_arguments to_node;
    struct awaited awaited;
    bool is_done = load_awaits_restore(&r->setup->arguments, &r->setup->config, &to_node, &awaited) &&
                   load_awaited_partitions(r, &to_node, &awaited) == OK;
    partition_map_free(&awaited.map);
    credentials_free(&to_node.credentials);
    return is_done ? CLI_OK : failed(r->setup);
}

/* node: the configuration of the node that gets the data. */
static enum cli_exit restore_into(struct restoring *r, const struct config *node)
{
    struct setup *s = r->setup;
    enum err error = restore_look(node->data_dir, &s->problem);
    if (error != OK) {
        return error == ERR_BUSY_FILE && r->drill_dir == NULL ? load_running(r) : failed(s);
    }
    enum cli_exit code = choose(r);
    if (code != CLI_OK) {
        return code;
    }
    const struct extract_order order = {.settings = &s->config.backup,
                                        .bucket = s->bucket,
                                        .catalog = &r->choice.cluster->catalog,
                                        .target = r->choice.target,
                                        .without_log_in = r->drill_dir != NULL,
                                        .announce = s->arguments.output != OUTPUT_JSON ? announce : NULL,
                                        .context = r};
    struct extracted file = {0};
    if (extract_what_fits(r, order, node, &file) == OK) {
        code = restore_file(r, &file, node);
    } else {
        code = failed(s);
    }
    extracted_free(&file);
    return code;
}

static enum cli_exit restore_into_drill(struct restoring *r, struct drill *drill)
{
    struct setup *s = r->setup;
    if (drill_begin(r->drill_dir, drill, &s->problem) != OK) {
        return failed(s);
    }
    return restore_into(r, &drill->config);
}

static enum cli_exit restore_drill(struct restoring *r)
{
    struct setup *s = r->setup;
    struct drill *drill = mem_zalloc(sizeof(*drill));
    enum cli_exit code = restore_into_drill(r, drill);
    bool restored = code == CLI_OK && !s->arguments.plan;
    if (restored && s->arguments.output != OUTPUT_JSON) {
        drill_print_next(drill);
    }
    drill_end(drill, restored);
    mem_free(drill);
    return code;
}

static enum cli_exit restore(struct setup *s)
{
    const struct cli_arguments *a = &s->arguments;
    struct restoring r = {.setup = s,
                          .drill_dir = CLI_OPTIONS(a, backup_restore_options)->drill_dir,
                          .request = {.revision = a->revision, .now_ms = wall_time_now_ms(), .may_be_earlier = true}};
    if (a->at != NULL && a->revision != 0) {
        return cli_misuse(a, "--at and --rev are mutually exclusive");
    }
    if (a->at != NULL && !wall_time_parse(a->at, r.request.now_ms, &r.request.time_ms, &s->problem)) {
        return cli_misuse(a, s->problem.text);
    }
    return r.drill_dir != NULL ? restore_drill(&r) : restore_into(&r, &s->config);
}

int command_backup_restore(const struct cli_arguments *arguments)
{
    bool is_drill = CLI_OPTIONS(arguments, backup_restore_options)->drill_dir != NULL;
    return with_setup(arguments, is_drill ? ANYWHERE : ON_NODE, restore);
}
