/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node.c: opens the databases and creates the core actors from what they contain. This runs before any thread of the
 * node. So a problem that an operator can solve, such as files of another cluster or of a newer version, ends in a
 * sentence and an exit code.
 *
 * Order of recovery: raft.db, which names the file of the key-value table; the table, whose applied_index decides
 * whether the log is complete; the log; and the log's tail after applied_index. The tail is applied once it is known to
 * be committed.
 */
#include "node.h"

#include "restore.h"

#include <stdio.h>
#include <string.h>

/* The most replacements of raft.db in one start: first by a file with the same rows, and then by an empty one. */
#define LOG_REPLACEMENTS_MAX 2

enum exit_code node_exit_code(enum err error)
{
    switch (error) {
    case OK:
        return EXIT_CODE_OK;
    case ERR_IDENTITY:
    case ERR_CLUSTER_MISMATCH:
        return EXIT_CODE_IDENTITY;
    case ERR_NEWER_FORMAT:
    case ERR_CORRUPT:
    case ERR_CHECKSUM:
    case ERR_FOREIGN_WRITE:
    case ERR_TOO_FAR_BEHIND:
        return EXIT_CODE_DATA_FORMAT;
    case ERR_DISK_FULL:
        return EXIT_CODE_DISK_FULL;
    case ERR_IO:
        return EXIT_CODE_DISK;
    default:
        return EXIT_CODE_FAILURE;
    }
}

static enum err open_generation(const struct config *config, uint32_t group, uint64_t generation,
                                struct node_stores *out, struct problem *problem)
{
    enum err error = kv_writer_open(config->data_dir, group, generation, &out->writer, &out->meta, problem);
    if (error != OK) {
        return error;
    }
    error = kv_reader_open(config->data_dir, group, generation, &out->reader, problem);
    if (error != OK) {
        return error;
    }
    return kv_reader_open(config->data_dir, group, generation, &out->watch_reader, problem);
}

static enum err read_damage(const struct config *config, uint32_t group, uint64_t generation, struct node_stores *out,
                            struct problem *problem)
{
    enum err error = kv_damage_read(config->data_dir, group, generation, config->store.repairs_per_day, &out->damage);
    if (error != OK) {
        problem_set(problem, "%s/group-%" PRIu32 " cannot be read: %s", config->data_dir, group, err_text(error));
    }
    return error;
}

static void close_table(struct node_stores *stores)
{
    kv_writer_close(&stores->writer);
    kv_reader_close(&stores->reader);
    kv_reader_close(&stores->watch_reader);
}

/* Opens the table unless it is marked as damaged. If opening it shows damage, it is marked now. */
static enum err open_or_mark(const struct config *config, uint32_t group, uint64_t generation, struct node_stores *out,
                             struct problem *problem)
{
    enum err error = read_damage(config, group, generation, out, problem);
    if (error == OK && !out->damage.marked) {
        error = open_generation(config, group, generation, out, problem);
    }
    if (error != ERR_CORRUPT) {
        return error;
    }
    close_table(out);
    log_event(LOG_ERROR, "kv.db is damaged", "detail=\"group %" PRIu32 ": %s\"", group, kv_damage_reason(problem));
    error = kv_damage_mark(config->data_dir, group, generation, kv_damage_reason(problem));
    if (error != OK) {
        return error;
    }
    return read_damage(config, group, generation, out, problem);
}

enum err node_table_open(const struct config *config, uint32_t group, uint64_t named, struct node_stores *out,
                         struct problem *problem)
{
    uint64_t generation = named;
    enum err error = kv_generation_find(config->data_dir, group, named, &generation);
    if (error != OK) {
        problem_set(problem, "%s: the file of the key-value table cannot be found: %s", config->data_dir,
                    err_text(error));
        return error;
    }
    if (generation != named) {
        log_event(LOG_WARNING,
                  generation > named ? "raft.db names an older key-value file than the one found"
                                     : "raft.db names a key-value file that does not exist",
                  "named=kv-%" PRIu64 ".db found=kv-%" PRIu64 ".db reason=\"raft.db is older or damaged\"", named,
                  generation);
    }
    error = open_or_mark(config, group, generation, out, problem);
    if (error != OK || !out->damage.marked) {
        return error;
    }
    error = kv_damage_free_space(config->data_dir, group, generation, &out->damage, problem);
    if (error != OK) {
        return error;
    }
    error = open_generation(config, group, KV_GENERATION_EMPTY, out, problem);
    out->meta.generation = generation;
    out->meta.damaged = true;
    kv_damage_members(config->data_dir, group, generation, &out->meta.configuration);
    return error;
}

/* The configuration file names other nodes, or a way to find them. */
static bool names_others(const struct config *config)
{
    return config->member_count > 1 || config_finds_others(config);
}

static void explain_log(const struct config *config, const struct log_db *log, enum err error, struct problem *problem)
{
    const char *damage = log_db_damage(log);
    problem_set(problem, "%s/raft.db cannot be read: %s", config->data_dir, damage != NULL ? damage : err_text(error));
}

/* The members as kv.db has them, without a change of any file. None if it cannot be read. */
static struct configuration *read_members(const struct config *config)
{
    struct configuration *members = mem_zalloc(sizeof(*members));
    uint64_t generation = 0;
    if (kv_generation_find(config->data_dir, GROUP_DEFAULT, 0, &generation) == OK) {
        kv_damage_members(config->data_dir, GROUP_DEFAULT, generation, members);
    }
    return members;
}

/* Call it when raft.db names a format that this version does not know. That is damage if no version after 0.3 has used
 * the data directory. Each such version writes its owner into raft.mark at its first start, so a file without one shows
 * that none has. */
static bool format_is_damaged(const struct config *config)
{
    struct configuration *members = read_members(config);
    bool is_of_0_3 = members->count > 0 && members->feature_level < FEATURE_LEVEL_0_4 &&
                     log_db_find_owner(config->data_dir, config->cluster, config->node) == ERR_NOT_FOUND;
    mem_free(members);
    return is_of_0_3;
}

/* On an error nothing stays open. *log_damaged: the error is damage of raft.db that was not repaired. */
static enum err open_stores(const struct config *config, uint64_t seed, struct node_stores *out, bool *log_damaged,
                            struct problem *problem)
{
    memset(out, 0, sizeof(*out));
    problem->text[0] = '\0';
    uint64_t generation = 0;
    enum err error = restore_check_marker(config->data_dir, problem);
    if (error != OK) {
        goto fail;
    }
    error = log_db_open(config->data_dir, config->cluster, config->node, seed, &out->log, problem);
    *log_damaged =
        error == ERR_CORRUPT || error == ERR_CHECKSUM || (error == ERR_NEWER_FORMAT && format_is_damaged(config));
    if (error != OK) {
        goto fail;
    }
    error = log_db_generation(out->log, GROUP_DEFAULT, &generation);
    if (error != OK) {
        explain_log(config, out->log, error, problem);
        goto fail;
    }
    error = node_table_open(config, GROUP_DEFAULT, generation, out, problem);
    if (error != OK) {
        goto fail;
    }
    log_db_set_has_others(out->log, names_others(config));
    error = log_db_recover(out->log, GROUP_DEFAULT, &out->meta, &out->recovered);
    if (error == ERR_CLUSTER_MISMATCH) {
        restore_explain_foreign(config->data_dir, problem);
        goto fail;
    }
    if (error == ERR_TOO_FAR_BEHIND) {
        problem_set(
            problem,
            "%s has lost keys: kv.db is gone, empty or too old, and raft.db no longer has the missing entries. Put "
            "back the kv.db that belongs here, or restore a backup with holdfastctl snapshot restore. If the cluster "
            "has other members, set 'join' to the peer address of one and restart",
            config->data_dir);
        goto fail;
    }
    if (error != OK) {
        explain_log(config, out->log, error, problem);
        goto fail;
    }
    log_db_identity(out->log, &out->identity);
    if (out->identity.cluster_id == 0) { /* else this node would create an empty cluster although a backup is there */
        error = restore_check_stray(config->data_dir, problem);
        if (error != OK) {
            goto fail;
        }
    }
    error = log_db_member_starts(out->log, &out->starts);
    if (error != OK) {
        problem_set(problem, "%s/raft.mark cannot be read: %s", config->data_dir, err_text(error));
        goto fail;
    }
    error = kv_generations_clean(config->data_dir, GROUP_DEFAULT, out->meta.generation);
    if (error != OK) {
        problem_set(problem, "%s: old files of the key-value table cannot be removed: %s", config->data_dir,
                    err_text(error));
        goto fail;
    }
    uint64_t after = out->recovered.applied_index;
    if (after < out->recovered.last_log_index) {
        error = log_db_read_after(out->log, GROUP_DEFAULT, after, out->recovered.last_log_index, &out->tail);
        if (error != OK) {
            explain_log(config, out->log, error, problem);
            goto fail;
        }
    }
    return OK;
fail:
    *log_damaged = *log_damaged || (out->log != NULL && log_db_damage(out->log) != NULL);
    node_stores_close(out);
    return error;
}

/* Whether another voter has the log. A standby may lack its end. */
static bool has_other_voter(const struct config *config, const struct configuration *members)
{
    for (const struct member *m = members->members; m < members->members + members->count; m++) {
        if ((m->voter_incoming || m->voter_outgoing) && strcmp(m->name, config->node) != 0) {
            return true;
        }
    }
    return members->count == 0 && names_others(config);
}

/*
 * Replaces a damaged raft.db of this node. Its rows are kept if all of them can be read. Otherwise the node goes on as
 * after the loss of the file (docs/decisions/0057), unless a write can be only there. `problem` has the damage; on an
 * error it also says what to do.
 */
static enum err replace_log(const struct config *config, bool accept_damaged_log, struct problem *problem)
{
    const struct problem found = *problem;
    struct configuration *members = read_members(config);
    enum err error = log_db_find_owner(config->data_dir, config->cluster, config->node);
    if (error == ERR_NOT_FOUND && configuration_find_name(members, config->node) >= 0) {
        error = OK;
    }
    bool replaceable = accept_damaged_log || has_other_voter(config, members);
    mem_free(members);
    if (error == ERR_IDENTITY) {
        problem_set(problem, "%s belongs to another node or cluster than the configuration says, and %s",
                    config->data_dir, found.text);
    }
    if (error != OK) {
        return error == ERR_NOT_FOUND ? ERR_CORRUPT : error;
    }
    bool rebuilt = false;
    error = log_db_rebuild(config->data_dir, &rebuilt);
    if (error == ERR_DISK_FULL && replaceable) {
        /* Go on with an empty file. If no other voter had the log, the start would wait for room instead, because a
         * copy may save it. */
        error = OK;
    }
    if (error == OK && !rebuilt && !replaceable) {
        problem_set(problem,
                    "raft.db is damaged, and no other voter has the log. Nothing was changed. Put back an intact "
                    "file or restore a backup; or start once with --accept-damaged-log, which keeps only what kv.db "
                    "has. %s",
                    found.text);
        return ERR_CORRUPT;
    }
    if (error == OK && !rebuilt) {
        error = log_db_set_aside(config->data_dir);
    }
    if (error != OK) {
        problem_set(problem, "raft.db is damaged, and cannot be replaced: %s. %s", err_text(error), found.text);
        return error;
    }
    log_event(LOG_ERROR, "raft.db is damaged",
              "kept=" LOG_KEPT_NAME " new_file=%s next=\"check the disk\" found=\"%s\"", rebuilt ? "complete" : "empty",
              found.text);
    return OK;
}

enum exit_code node_stores_open(const struct config *config, uint64_t seed, bool accept_damaged_log,
                                struct node_stores *out, struct problem *problem)
{
    bool log_damaged = false;
    enum err error = open_stores(config, seed, out, &log_damaged, problem);
    for (int i = 0; log_damaged && i < LOG_REPLACEMENTS_MAX; i++) {
        log_damaged = false;
        error = replace_log(config, accept_damaged_log, problem);
        if (error == OK) {
            error = open_stores(config, seed, out, &log_damaged, problem);
        }
    }
    return node_exit_code(error);
}

void node_stores_close(struct node_stores *stores)
{
    log_db_close(&stores->log);
    close_table(stores);
    entries_free(&stores->tail);
    log_recovered_free(&stores->recovered);
    memset(stores, 0, sizeof(*stores));
}

/* A sole member that has led has voted for itself. A cluster that was bootstrapped begins with entry 1. */
bool node_is_dormant(const struct node_stores *stores)
{
    const struct log_recovered *log = &stores->recovered;
    bool alone = log->configuration.count == 1 && log->configuration.members[0].id == stores->identity.member_id;
    return alone && log->voted_for == 0 && log->last_log_index > 1;
}

void node_hello(const struct config *config, const struct node_stores *stores, uint64_t boot_id, struct peer_hello *out)
{
    memset(out, 0, sizeof(*out));
    memcpy(out->cluster, config->cluster, sizeof(out->cluster));
    memcpy(out->name, config->node, sizeof(out->name));
    out->member_id = stores->identity.member_id;
    out->cluster_id = stores->identity.cluster_id;
    out->boot_id = boot_id;
    out->boot_number = stores->identity.boot_number;
    out->list_digest = config_members_digest(config);
    out->empty = stores->identity.cluster_id == 0 && stores->recovered.last_log_index == 0;
    out->dormant = out->unjoinable = node_is_dormant(stores);
    out->bootstrap = config->bootstrap || (config->joins_only && !config_finds_others(config));
    const struct config_member *own = &config->members[config->node_index];
    memcpy(out->peer, own->peer, sizeof(out->peer));
    memcpy(out->client, own->client, sizeof(out->client));
    memcpy(out->zone, own->zone, sizeof(out->zone));
    out->preference = (int8_t)((int)own->leader_priority - LEADER_PRIORITY_DEFAULT);
    out->unlisted = config->unlisted;
    out->expects = config->expect != 0;
    out->feature_level = FEATURE_LEVEL_NEWEST;
    (void)snprintf(out->release, sizeof(out->release), "%s", HOLDFAST_VERSION);
}

const struct configuration *node_configuration(const struct node_stores *stores)
{
    return &stores->meta.configuration;
}

void node_create_group(const struct config *config, const struct peer_hello *hello, struct node_stores *stores,
                       uint64_t seed, struct node_actors *actors)
{
    const struct kv_limits limits = {
        .batch_changes_max = config->kv.flush_changes_max,
        .batch_bytes_max = config->kv.flush_bytes_max,
        .batch_age_us = (uint64_t)config->kv.flush_interval_ms * 1000,
        .overlay_bytes_max = config->kv.overlay_bytes_max,
        .cache_bytes_max = config->kv.cache_bytes_max,
        .key_cache_bytes_max = config->kv.key_cache_bytes_max,
        .memory_cut_permille = config->memory.cut_permille,
    };
    const struct log_recovered *found = &stores->recovered;
    struct raft_actor_settings settings = {.config = *config, .hello = *hello, .actors = actors};
    settings.configuration = *node_configuration(stores);
    settings.starts = stores->starts;
    settings.checks = (struct checks_boot){.damage = stores->damage,
                                           .digest = stores->meta.digest,
                                           .revision = stores->meta.revision,
                                           .has_checksums = stores->meta.has_checksums};
    settings.term_runs = found->term_run_count > 0
                             ? mem_dup(found->term_runs, found->term_run_count * sizeof(found->term_runs[0]))
                             : NULL;
    settings.boot = (struct raft_boot){
        .id = hello->member_id,
        .seed = seed,
        .current_term = found->current_term,
        .voted_for = found->voted_for,
        .trimmed_index = found->trimmed_index,
        .trimmed_term = found->trimmed_term,
        .term_run_count = found->term_run_count,
        .tail = stores->tail,
        .last_log_index = found->last_log_index,
        .applied_index = found->applied_index,
        .lacks_table = stores->meta.damaged,
        .dormant = hello->dormant && actors->group == GROUP_DEFAULT,
        .cluster_time_us = stores->meta.cluster_time_us,
        .configuration_index = MIN(found->configuration_index, found->applied_index),
        .voting_suspended = found->may_not_vote,
        .last_persist_sequence = found->persist_sequence,
        .election_timeout_ms = config->raft.election_timeout_ms,
        .heartbeat_ms = config->raft.heartbeat_ms,
        .idle_heartbeat_ms = config_idle_heartbeat_ms(config),
        .leader_lease = config->raft.leader_lease,
        .vote_guard = true,
        .data_group = actors->group != GROUP_DEFAULT,
        .pace_us = (uint64_t)config->raft.pace_ms * 1000,
        .window_bytes = config->raft.window_bytes,
        .append_bytes_max = config->raft.append_bytes_max,
        .cache_bytes_max = config->raft.cache_bytes_max,
        .uncommitted_bytes_max = config->raft.uncommitted_bytes_max,
        .apply_bytes_max = config->raft.apply_bytes_max,
        .disk_stall_ms = config->raft.disk_stall_ms,
        .log_keep_bytes = config->raft.log_keep_bytes,
    };
    stores->tail = NULL;

    actors->flush = flush_actor_create(stores->writer, config->data_dir, actors);
    actors->snapshot = snapshot_actor_create(config, &stores->meta, actors);
    struct kv *kv = kv_create(&stores->reader, &stores->meta, &limits);
    if (actors->group == GROUP_DEFAULT) {
        actors->starts_with_map = kv_map_version(kv) != 0;
    }
    actors->apply = apply_actor_create(kv, hello->boot_id, config, actors);
    actors->watch = watch_actor_create(&stores->watch_reader, config, seed, actors);
    actors->raft = raft_actor_create(&settings);
    stores->writer = NULL;
    log_recovered_free(&stores->recovered);
}

void node_create_core(const struct config *config, struct node_stores *stores, uint64_t seed, uint64_t boot_id,
                      struct node_actors *actors)
{
    struct peer_hello hello;
    node_hello(config, stores, boot_id, &hello);
    actors->timer = timer_actor_create();
    actors->log = log_actor_create(stores->log, actors);
    stores->log = NULL;
    node_create_group(config, &hello, stores, seed, actors);
}
