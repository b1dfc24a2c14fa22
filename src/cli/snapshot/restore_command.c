/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_command.c: snapshot restore FILE. Without --prefix it works offline and makes the data directory that a
 * configuration names from a backup (restore_node.h); with --prefix it writes keys into a running cluster
 * (restore_keys.h). If the configured node runs and awaits the backup, it loads the partitions (load.h). --plan checks
 * everything and says what would happen.
 */
#include "cli/commands.h"
#include "cli/connection/credentials.h"
#include "cli/keys/key_range.h"
#include "cli/options.h"
#include "cli/restore/load.h"
#include "cli/restore/restore_keys.h"
#include "cli/restore/restore_node.h"

#include "backup_file.h"

#include <string.h>
#include <sys/stat.h>

struct snapshot_restore_options {
    int64_t bump_revision;
    bool has_bump, exact;
};

static bool take_bump(const char *value, void *values, char *problem)
{
    struct snapshot_restore_options *options = values;
    options->has_bump = true;
    (void)snprintf(problem, USAGE_PROBLEM_MAX, "is not a valid number; expected digits only, 0 or more");
    return usage_number(value, 0, INT64_MAX, &options->bump_revision);
}

static const struct usage_option option_rows[] = {
    {.name = "bump-revision",
     .kind = USAGE_OTHER,
     .take = take_bump,
     .value = "N",
     .text = "Raise the revision by at least N, also for a file of etcd or kine. 0 keeps the revision and the history"},
    OPTION_FLAG(snapshot_restore_options, exact, "exact", "With --prefix: also delete keys that are not in FILE"),
};
const struct usage_set snapshot_restore_options = OPTION_SET(snapshot_restore_options, option_rows);

/*
 * Warn if fewer members will vote than etcd had. That happens if the configuration comes from etcd's flags, because
 * these do not list the members that were added later.
 */
static void warn_of_fewer_voters(const struct config *config, const struct source *file)
{
    uint32_t voters = restore_policy_of(config, backup_facts(file->backup)).voters;
    if (voters != POLICY_VOTERS_AUTO && voters < file->members) {
        fprintf(stderr,
                "holdfastctl: warning: etcd had %" PRIu64 " members, but only %" PRIu32 " will vote here. List all "
                "members, and once they are running, use holdfastctl cluster scale or member promote\n",
                file->members, voters);
    }
}

/*
 * With etcd, operators restore a snapshot on every member. In holdfast each restore would make a cluster of its own. So
 * only the member with the alphabetically first name accepts etcd's data, unless `bootstrap` is set.
 */
static enum err check_founder(const struct config *config, const struct source *file, struct problem *problem)
{
    const char *first = config->node;
    for (size_t i = 0; i < config->member_count; i++) {
        first = strcmp(config->members[i].name, first) < 0 ? config->members[i].name : first;
    }
    if (file->kind != SOURCE_ETCD || config->bootstrap || first == config->node) {
        return OK;
    }
    problem_set(problem,
                "restore the data of etcd only on %s, because each restore creates a separate cluster. Then start %s "
                "without a restore: it joins, and receives the data. To restore here instead, set bootstrap = true",
                first, config->node);
    return ERR_INVALID;
}

/* The snapshot of a partitioned cluster has no time marks, so the time of its file stands in. */
static struct revision_past past_of(const struct source *source)
{
    struct revision_past past = backup_facts(source->backup)->past;
    struct stat file;
    if (past.marked_ms == 0 && stat(source->path, &file) == 0) {
        past.marked_revision = past.revision;
        past.marked_ms = (int64_t)file.st_mtim.tv_sec * 1000 + file.st_mtim.tv_nsec / 1000000;
    }
    return past;
}

/* ---- loading a running cluster ------------------------------------------------------------------- */

/* The place of a row is its change. */
static enum err add_key(void *load, uint64_t change, struct view key, size_t value_bytes)
{
    return load_add(load, load_partition_of(load, key), change, key.size + value_bytes, change);
}

static enum err explain(const struct source *file, enum err error, struct problem *problem)
{
    if (error != OK && error != ERR_DISK_FULL) {
        problem_set(problem, "%s or a temporary file cannot be read: %s", file->path, err_text(error));
    }
    return error;
}

static enum err list_keys(void *context, struct load *load, struct problem *problem)
{
    const struct source *file = context;
    return explain(file, backup_each_key(file->backup, add_key, load), problem);
}

static enum err read_pair(void *context, uint64_t change, struct key_value *out, struct problem *problem)
{
    const struct source *file = context;
    return explain(file, backup_pair_at(file->backup, change, out), problem);
}

static enum err load_file(const struct cli_arguments *to_node, const struct awaited *awaited, struct source *file,
                          struct problem *problem)
{
    const struct backup_facts *f = backup_facts(file->backup);
    const struct backup_origin *origin = &awaited->origin;
    if (origin->archive_end != 0 || origin->revision != awaited->revision) {
        problem_set(problem, "the running cluster awaits the archive; use holdfastctl backup restore");
        return ERR_INVALID;
    }
    if (f->partial || f->cluster_id != origin->cluster_id || f->revision != awaited->revision) {
        problem_set(problem,
                    "the running cluster awaits another snapshot: revision %" PRId64 " of the cluster %016" PRIx64
                    ", but %s has revision %" PRId64 " of %016" PRIx64,
                    awaited->revision, origin->cluster_id, file->path, f->revision, f->cluster_id);
        return ERR_INVALID;
    }
    load_print(to_node, awaited, file->path, false);
    if (to_node->plan) {
        return OK;
    }
    const struct load_source source = {.revision = f->revision, .list = list_keys, .read = read_pair, .context = file};
    enum err error = load_run(to_node, &source, problem);
    if (error == OK) {
        load_print(to_node, awaited, file->path, true);
    }
    return error;
}

/* The node is running. `problem` says so, and stays unless its cluster awaits a backup. */
static enum err load_running(const struct cli_arguments *arguments, const struct config *config, const char *path,
                             struct problem *problem)
{
    struct cli_arguments to_node;
    struct awaited awaited;
    struct source file = {0};
    enum err error = ERR_BUSY_FILE;
    if (load_awaits_restore(arguments, config, &to_node, &awaited)) {
        error = source_open(path, false, &file, problem);
    }
    if (error == OK) {
        error = load_file(&to_node, &awaited, &file, problem);
    }
    source_close(&file);
    partition_map_free(&awaited.map);
    credentials_free(&to_node.credentials);
    return error;
}

/* ---- the command --------------------------------------------------------------------------------- */

static enum cli_exit restore_file(const struct cli_arguments *arguments, const char *path)
{
    struct config *config = mem_zalloc(sizeof(*config));
    struct problem problem = {""};
    struct source file = {0};
    enum cli_exit code = CLI_FAILED;
    enum err error = config_load(arguments->file != NULL ? arguments->file : CLI_CONFIG_DEFAULT, config, &problem);
    if (error == OK) { /* the directory comes first, because checking the backup may take long */
        error = restore_look(config->data_dir, &problem);
    }
    if (error == ERR_BUSY_FILE && load_running(arguments, config, path, &problem) == OK) {
        code = CLI_OK;
    } else if (error == OK && source_open(path, arguments->force, &file, &problem) == OK &&
               check_founder(config, &file, &problem) == OK) {
        warn_of_fewer_voters(config, &file);
        const struct snapshot_restore_options *options = CLI_OPTIONS(arguments, snapshot_restore_options);
        const struct restore_source source = {.backup = file.backup,
                                              .file = &file,
                                              .name = path,
                                              .keeps_revision = file.kind != SOURCE_HOLDFAST ||
                                                                (options->has_bump && options->bump_revision == 0),
                                              .bump = options->bump_revision,
                                              .past = past_of(&file)};
        code = restore_node(arguments, config, &source);
    } else {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    }
    source_close(&file);
    config_free(config);
    mem_free(config);
    return code;
}

int command_snapshot_restore(const struct cli_arguments *arguments)
{
    const struct snapshot_restore_options *options = CLI_OPTIONS(arguments, snapshot_restore_options);
    static const char needs_prefix[] = "expected --prefix PREFIX";
    size_t prefix_at = arguments->prefix_at;
    size_t file_at = 2;
    if (!arguments->prefix && arguments->word_count != 3) {
        return cli_misuse(arguments, needs_prefix);
    }
    if (arguments->prefix) { /* FILE and PREFIX in either order */
        if (arguments->word_count != 4 || prefix_at < 2 || prefix_at > 3) {
            return cli_misuse(arguments, needs_prefix);
        }
        file_at = prefix_at == 2 ? 3 : 2;
    }
    const char *path = arguments->words[file_at];
    if (path[0] == '\0') {
        return cli_misuse(arguments, "FILE is empty");
    }
    if (!backup_file_check_source(path)) {
        return CLI_FAILED;
    }
    if (!arguments->prefix) {
        return options->exact || arguments->revision > 0 ? cli_misuse(arguments, needs_prefix)
                                                         : (int)restore_file(arguments, path);
    }
    if (arguments->file != NULL || options->has_bump) {
        return cli_misuse(arguments,
                          "--file and --bump-revision cannot be combined with --prefix, which changes a running "
                          "cluster");
    }
    struct view prefix = view_of_text(arguments->words[prefix_at]);
    cli_warn_of_open_prefix(prefix, CLI_SELECTS_LONGER_NAMES);
    return (int)restore_keys(arguments, path, prefix, options->exact);
}
