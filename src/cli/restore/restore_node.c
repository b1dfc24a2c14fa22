/* SPDX-License-Identifier: Apache-2.0 */
/* restore_node.c: see restore_node.h. */
#include "restore_node.h"

#include "cli/output/listing.h"
#include "cli/output/progress.h"
#include "cli/output/wall_time.h"
#include "load.h"
#include "store/host_files.h"

#include <libgen.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#define FILES_UMASK 0027 /* as in the systemd unit, because the restored files hold all keys and values */
/* For a migration from an older file of etcd. It covers 100,000 revisions a second for 11 days. */
#define BUMP_ADVICE "100000000000"

/* This part of the usable space stays free, for the log and for the writes until the replicas have moved. */
#define SPARE_PART 8

/* What a restore will do. */
struct restore_plan {
    struct backup_facts facts; /* a shallow copy, with the count of all keys */
    int64_t revision;
    bool awaits_replicas;
    bool spreads;
    uint64_t sizes[PARTITIONS_MAX]; /* if it spreads: of each partition */
};

static struct membership_policy configured_policy(const struct config *config)
{
    struct membership_policy policy = {
        .voters = config->voters, .heal_after_s = config->heal_after_s, .remove_after_s = config->remove_after_s};
    if (config->voters == CONFIG_VOTERS_LISTED) {
        bool others_join = config->bootstrap || config_finds_others(config);
        policy.voters = others_join || config->member_count == 1 ? POLICY_VOTERS_AUTO : (uint32_t)config->member_count;
    }
    return policy;
}

struct membership_policy restore_policy_of(const struct config *config, const struct backup_facts *f)
{
    struct membership_policy policy = f->has_policy ? f->policy : configured_policy(config);
    ASSERT(!policy.paused);
    /* A member list can have any length, but `cluster scale` accepts only odd numbers up to POLICY_VOTERS_MAX. An even
     * number survives no more failures than the next lower one. Two would leave a single copy, so they become auto. */
    policy.voters = MIN(policy.voters, POLICY_VOTERS_MAX);
    if (policy.voters % 2 == 0) {
        policy.voters = policy.voters > 2 ? policy.voters - 1 : POLICY_VOTERS_AUTO;
    }
    return policy;
}

static bool is_foreign(const struct source *file)
{
    return file != NULL && file->kind != SOURCE_HOLDFAST;
}

void restore_print_backup(const char *path, const struct backup_facts *f, const struct source *file)
{
    printf("backup         %s: %" PRIu64 " keys, %" PRIu64 " leases, revision %" PRId64 "\n", path, f->key_count,
           f->lease_count, f->revision);
    if (f->cluster_id != 0) {
        printf("               from the cluster with the ID %016" PRIx64 "%s%s\n", f->cluster_id,
               f->members[0] != '\0' ? " and the members " : "", f->members);
    }
    if (is_foreign(file)) {
        printf("checked        %s\n", file->checked);
        return;
    }
    if (file == NULL) {
        printf("checked        the SHA-256 of each file of the archive that was needed\n");
        return;
    }
    printf("checked        its structure, that every key has its value, and %s\n",
           f->has_digest ? "its SHA-256" : "its length (a copy by SQLite has no SHA-256)");
    if (f->plain_copy) {
        printf(
            "               this is a plain copy of a node's file; if the node was running, it lacks recent writes\n");
    }
}

/* ---- offline ------------------------------------------------------------------------------------- */

/* Whether the backup is of a cluster with several nodes. An archive has no members, but its map names some. */
static bool had_several_nodes(const struct backup_facts *f)
{
    bool several = strchr(f->members, ',') != NULL || (f->has_policy && f->policy.voters > 1);
    for (size_t i = 0; i < f->partitions.count; i++) {
        const struct partition *p = &f->partitions.items[i];
        several = several || p->node_count > 1 || p->founder_count > 1;
    }
    return several;
}

bool restore_expects_others(const struct config *config, const struct backup_facts *f)
{
    bool may_grow = config->bootstrap || config_finds_others(config);
    return config->member_count > 1 || config->expect > 1 || (may_grow && (f == NULL || had_several_nodes(f)));
}

uint64_t restore_room_bytes(const struct config *config)
{
    char path[PATH_MAX];
    uint64_t free_bytes = 0;
    (void)snprintf(path, sizeof(path), "%s", config->data_dir);
    /* The restore creates the directory. If its parent is missing too, the restore says so. */
    if (host_free_bytes(path, &free_bytes) != OK && host_free_bytes(dirname(path), &free_bytes) != OK) {
        return UINT64_MAX;
    }
    uint64_t kept = MAX(config->store.low_space_bytes + config->store.reserve_bytes, RESTORE_ROOM_BYTES);
    uint64_t usable = free_bytes - MIN(kept, free_bytes);
    return usable - usable / SPARE_PART;
}

static enum err count_key(void *context, uint64_t change, struct view key, size_t value_bytes)
{
    struct restore_plan *plan = context;
    UNUSED(change);
    plan->sizes[partition_map_find(&plan->facts.partitions, key)] += load_row_bytes(key.size, value_bytes);
    return OK;
}

static enum err choose_layout(const struct config *config, const struct restore_source *source,
                              struct restore_plan *plan, struct problem *problem)
{
    const struct backup_facts *f = &plan->facts;
    bool has_others = f->partitions.count > 0 && !source->is_drill && restore_expects_others(config, f);
    plan->awaits_replicas = has_others && restore_policy_of(config, f).voters != 1;
    plan->spreads = source->sizes != NULL || (has_others && f->bytes > restore_room_bytes(config));
    if (plan->spreads && f->partitions.count == PARTITIONS_MAX) { /* group 0 would be one group too many */
        problem_set(problem, "a store with %d partitions must fit on one node, but data_dir %s is too small",
                    PARTITIONS_MAX, config->data_dir);
        return ERR_DISK_FULL;
    }
    if (source->sizes != NULL) {
        ASSERT(has_others);
        memcpy(plan->sizes, source->sizes, sizeof(plan->sizes));
        plan->facts.key_count = source->key_count;
    } else if (plan->spreads && backup_each_key(source->backup, count_key, plan) != OK) {
        problem_set(problem, "%s cannot be read", source->name);
        return ERR_IO;
    }
    return OK;
}

static enum err choose_revision(const struct restore_source *source, int64_t *out, struct problem *problem)
{
    const struct backup_facts *f = backup_facts(source->backup);
    if (!source->keeps_revision) {
        return revision_jump(source->past, source->bump, wall_time_now_ms(), random_id(), out, problem);
    }
    if (source->bump > 0 && revision_jump_check(f->revision, source->bump, problem) != OK) {
        return ERR_INVALID;
    }
    *out = f->revision + source->bump;
    return OK;
}

static void print_revision(const struct restore_plan *plan, bool migrates)
{
    const struct backup_facts *f = &plan->facts;
    const int64_t revision = plan->revision;
    if (revision > f->revision) {
        printf("revision       jumps to %" PRId64 " or more; earlier revisions are compacted, so watchers resync\n",
               revision);
    } else if (plan->spreads) {
        printf("revision       continues from %" PRId64 ", but the history is lost, because only the keys are loaded\n",
               revision);
    } else if (migrates) {
        printf("revision       %" PRId64
               ", as in the file. If the old store accepted later writes, add --bump-revision " BUMP_ADVICE "\n",
               revision);
    } else {
        printf("revision       %" PRId64 ", as in the backup, because of --bump-revision 0. Restart all clients that "
               "have seen a later one\n",
               revision);
    }
}

static void print_policy(struct membership_policy policy, bool from_backup)
{
    char voters[sizeof("4294967295")] = "auto";
    if (policy.voters != POLICY_VOTERS_AUTO) {
        (void)snprintf(voters, sizeof(voters), "%" PRIu32, policy.voters);
    }
    printf("voters         %s once the other nodes have joined; the membership policy comes from the %s\n", voters,
           from_backup ? "backup" : "configuration");
}

static bool lists_a_node(const struct config *config, const struct partition *p)
{
    for (size_t k = 0; k < p->node_count; k++) {
        if (config_member_find(config, p->nodes[k]) != SIZE_MAX) {
            return true;
        }
    }
    return false;
}

static void print_partitions(const struct restore_plan *plan, const struct config *config)
{
    const struct partition_map *map = &plan->facts.partitions;
    if (plan->spreads) {
        printf("partitions     %zu, as in the backup; they do not fit into the free space of this node or of TMPDIR, "
               "so they\n               start empty and are loaded in a second step\n",
               map->count);
    } else if (map->count > 0) {
        printf("partitions     %zu, as in the backup; they start on this node and move as the other nodes join\n",
               map->count);
    } else if (config->partitions != NULL) {
        printf("partitions     none, as in the backup; once the cluster runs, 'holdfastctl partition apply' creates "
               "those in the configuration\n");
    }
    for (const struct partition *p = map->items; map->count > 0 && p < map->items + map->count; p++) {
        if (p->node_count > 0 && !p->automatic && !lists_a_node(config, p)) {
            printf("               %s stays on this node until %s joins; use 'holdfastctl partition move' to "
                   "choose other nodes\n",
                   p->name, p->nodes[0]);
        }
    }
    if (plan->awaits_replicas) {
        printf("writes         are rejected until their partition is replicated\n");
    }
}

/* After a migration, the other nodes' directories may have files of the old store, so they are not to be emptied. */
void restore_print_next(const struct config *config, bool migrates)
{
    const struct config_member *own = &config->members[config->node_index];
    if (config_discovers(config)) {
        printf("next           start holdfastd here, and on the other nodes with empty data directories. They join "
               "this one\n");
        if (config->expect > 0) { /* so many empty nodes would bootstrap a second cluster */
            printf("               Start no more than %" PRIu32 " of them before DNS has this node\n",
                   config->expect - 1);
        }
        return;
    }
    if (config->member_count == 1) {
        printf("next           start holdfastd here. Other nodes need empty data directories and join = \"%s\"\n",
               own->peer);
        return;
    }
    if (migrates) {
        printf("next           start all members. Do not restore the others: they join and receive the data\n");
        return;
    }
    printf("next           on ");
    for (size_t i = 0, told = 0; i < config->member_count; i++) {
        if (i != config->node_index) {
            printf("%s%s", told++ > 0 ? ", " : "", config->members[i].name);
        }
    }
    printf(", stop holdfastd and empty the data directory; do not restore or recover there.\n"
           "               Then start all nodes. The others join this one and receive the data\n");
}

static void print_json(const struct config *config, const struct restore_source *source,
                       const struct restore_plan *plan, const struct restored *done)
{
    const struct backup_facts *f = &plan->facts;
    const int64_t revision = plan->revision;
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    listing_text(&l, "data_dir", NULL, config->data_dir);
    listing_text(&l, "node", NULL, config->node);
    listing_value(&l, "keys", NULL, "%" PRIu64, f->key_count);
    listing_value(&l, "leases", NULL, "%" PRIu64, f->lease_count);
    listing_value(&l, "backup_revision", NULL, "%" PRId64, f->revision);
    listing_value(&l, "revision", NULL, "%" PRId64, revision);
    listing_value(&l, "compact_revision", NULL, "%" PRId64,
                  revision > f->revision || plan->spreads ? revision : f->compact_revision);
    listing_flag(&l, "sha256", NULL, source->file == NULL || source->file->has_digest || f->has_digest);
    if (plan->spreads) {
        listing_flag(&l, "needs_load", NULL, true);
    } else if (source->file == NULL) {
        listing_value(&l, "hash", NULL, "%" PRIu32, source->hash);
    }
    if (source->file == NULL) {
        listing_id(&l, "backup_cluster_id", NULL, f->cluster_id);
        listing_value(&l, "backup_time_ms", NULL, "%" PRId64, source->time_ms);
    }
    listing_flag(&l, "done", NULL, done != NULL);
    if (done != NULL) {
        listing_id(&l, "member_id", NULL, done->identity.member_id);
        listing_id(&l, "cluster_id", NULL, done->identity.cluster_id);
    }
    listing_end(&l);
}

static enum err restore(const struct config *config, const struct restore_source *source,
                        const struct restore_plan *plan, struct restored *done, struct problem *problem)
{
    const struct config_member *listed = &config->members[config->node_index];
    struct member own = {0};
    memcpy(own.name, config->node, sizeof(own.name));
    memcpy(own.peer, listed->peer, sizeof(own.peer));
    memcpy(own.client, listed->client, sizeof(own.client));
    const struct backup_facts *f = backup_facts(source->backup);
    bool loses_nothing = f->cluster_id == 0 && plan->revision == f->revision; /* a migration from etcd */
    const struct restore_settings settings = {
        .data_dir = config->data_dir,
        .cluster = config->cluster,
        .own = &own,
        .policy = restore_policy_of(config, backup_facts(source->backup)),
        .revision = plan->revision,
        .awaits_replicas = plan->awaits_replicas,
        .awaited_bytes = plan->spreads ? plan->sizes : NULL,
        .origin = source->origin,
        .now_ms = loses_nothing ? 0 : (uint64_t)MAX(wall_time_now_ms(), 1),
        .seed = random_id(),
        .cluster_id = random_id(),
        .may_move = source->file == NULL,
    };
    struct progress writing = {.what = "writing the data directory", .all_bytes = backup_facts(source->backup)->bytes};
    (void)progress_live_begin();
    progress_follow_sqlite(&writing);
    enum err error = restore_run(source->backup, &settings, done, problem);
    progress_follow_sqlite(NULL);
    progress_live_end();
    return error == OK ? former_members_write(config, backup_facts(source->backup)->peers, problem) : error;
}

enum cli_exit restore_node(const struct cli_arguments *arguments, const struct config *config,
                           const struct restore_source *source)
{
    struct restored *done = mem_zalloc(sizeof(*done));
    struct backup *b = source->backup;
    struct restore_plan plan = {.facts = *backup_facts(b)};
    struct problem problem = {""};
    bool json = arguments->output == OUTPUT_JSON;
    enum err error = choose_revision(source, &plan.revision, &problem);
    if (error == OK) {
        error = choose_layout(config, source, &plan, &problem);
    }
    if (error == OK && !json) {
        restore_print_backup(source->name, &plan.facts, source->file);
        printf("restored to    data directory %s of node %s\n", config->data_dir, config->node);
        print_partitions(&plan, config);
        print_policy(restore_policy_of(config, backup_facts(b)), backup_facts(b)->has_policy);
        print_revision(&plan, is_foreign(source->file));
        (void)fflush(stdout);
    }
    if (error == OK && !arguments->plan) {
        (void)umask(FILES_UMASK);
        error = restore(config, source, &plan, done, &problem);
    }
    if (error != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    } else if (json) {
        print_json(config, source, &plan, arguments->plan ? NULL : done);
    } else if (arguments->plan) {
        printf("next           Nothing was changed. Rerun without --plan to restore\n");
    } else {
        printf("done           %s is the only member of a new cluster with the ID %016" PRIx64 "\n", config->node,
               done->identity.cluster_id);
        if (!source->is_drill) {
            restore_print_next(config, is_foreign(source->file));
        }
        if (plan.spreads) {
            printf(
                "then           once all nodes run, rerun this command to load the keys. Keep the backup until then\n");
        }
    }
    mem_free(done);
    return error == OK ? CLI_OK : CLI_FAILED;
}
