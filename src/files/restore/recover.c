/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recover.c: see recover.h. The code of a normal start opens and repairs the files. A recovery then writes, in one
 * transaction, a configuration entry with this node as the only member, the new term and vote, and the new cluster id.
 */
#include "recover.h"

#include "kv_check.h"
#include "kv_table.h"
#include "partition.h"
#include "store/log/raft_mark.h"
#include "restore.h"

#include <stdio.h>
#include <string.h>

struct recover {
    struct log_db *log;
    struct kv_writer *writer;
    uint32_t group;
    uint64_t persist_sequence;
    struct recover_found found;
};

static enum err find_table(struct recover *r, const char *data_dir, uint64_t *generation, struct kv_damage *damage)
{
    uint64_t named = 0;
    enum err error = log_db_generation(r->log, r->group, &named);
    if (error != OK) {
        return error;
    }
    error = kv_generation_find(data_dir, r->group, named, generation);
    if (error != OK) {
        return error;
    }
    return kv_damage_read(data_dir, r->group, *generation, 0, damage);
}

static enum err look_at_table(struct recover *r, const char *data_dir, struct problem *problem)
{
    uint64_t generation = 0;
    struct kv_damage damage = {0};
    enum err error = find_table(r, data_dir, &generation, &damage);
    if (error != OK) {
        problem_set(problem, "%s: the table's file cannot be found: %s", data_dir, err_text(error));
        return error;
    }
    if (damage.marked) {
        problem_set(problem,
                    "%s/group-%" PRIu32 "/kv.db is damaged (%s); recover from another member, restore a backup, or "
                    "save the intact keys with holdfastctl snapshot salvage",
                    data_dir, r->group, damage.reason);
        return ERR_CORRUPT;
    }
    return kv_writer_open(data_dir, r->group, generation, &r->writer, &r->found.kv, problem);
}

static void note_log(struct recover *r, const struct log_recovered *log)
{
    struct recover_found *found = &r->found;
    found->current_term = log->current_term;
    found->first_index = log->trimmed_index + 1;
    found->last_index = log->last_log_index;
    found->last_term = log->last_log_term;
    found->committed_index = log->observed_commit_index;
    if (found->committed_index < found->kv.applied_index) {
        found->committed_index = found->kv.applied_index;
    }
    /* The recorded commit index may lie beyond the log if the disk has lost the log's end. */
    if (found->committed_index > found->last_index) {
        found->committed_index = found->last_index;
    }
    found->damaged = log->may_not_vote;
    memcpy(found->damage_text, log->damage_text, sizeof(found->damage_text));
    found->configuration = log->configuration;
    r->persist_sequence = log->persist_sequence;
}

/*
 * Returns this node's index in the list of members, or a negative number. A node that lost raft.db has a new id, so it
 * is also searched by name, unless its id was removed (docs/decisions/0057).
 */
static int find_own(const struct recover_found *found)
{
    int own = configuration_find(&found->configuration, found->identity.member_id);
    bool removed = configuration_was_removed(&found->configuration, found->identity.member_id);
    return own >= 0 || removed ? own : configuration_find_name(&found->configuration, found->identity.name);
}

/* Whether the map in the table, or a replica on this disk, shows another group than 0. */
static enum err find_other_groups(struct recover *r, const char *data_dir, bool *found, struct problem *problem)
{
    struct kv_reader *reader = NULL;
    struct buffer rows = {0};
    struct partition_map map = {0};
    enum err error = kv_reader_open(data_dir, r->group, r->found.kv.generation, &reader, problem);
    if (error == OK) {
        error = kv_reader_system(reader, &rows);
    }
    for (struct reader in = {.data = rows.data, .size = rows.size}; error == OK && in.size > 0 && !in.failed;) {
        struct view name = reader_view(&in);
        struct view value = reader_view(&in);
        error = view_equal(name, view_of_text(KV_MAP_ROW)) ? partition_map_decode(value, &map) : OK;
    }
    *found = partition_map_group_count(&map) > 1;
    if (error == OK && !*found) { /* the table may not have the newest map yet */
        error = log_db_knows_group(r->log, map.next_group > 0 ? map.next_group % RAFT_MARK_GROUPS_MAX : 1, found);
    }
    partition_map_free(&map);
    buffer_free(&rows);
    kv_reader_close(&reader);
    return error;
}

/*
 * Refuses to recover a cluster with several groups. The logs of the groups on one node end at different moments, and
 * the node may lack some groups. So a recovery from them could show half of a transaction.
 */
static enum err refuse_partitions(struct recover *r, const char *data_dir, struct problem *problem)
{
    bool found = false;
    enum err error = find_other_groups(r, data_dir, &found, problem);
    if (error != OK) {
        problem_set(problem, "%s: the partitions cannot be read: %s", data_dir, err_text(error));
    } else if (found) {
        problem_set(problem,
                    "%s belongs to a cluster with several Raft groups, which cannot be recovered in place; restart "
                    "enough voters to restore quorum, or make a backup with holdfastctl snapshot salvage and restore "
                    "it with holdfastctl snapshot restore",
                    data_dir);
        error = ERR_UNIMPLEMENTED;
    }
    return error;
}

enum err recover_look(const char *data_dir, const char *cluster, const char *node, uint32_t group, uint64_t seed,
                      struct recover **out, struct problem *problem)
{
    struct recover *r = mem_zalloc(sizeof(*r));
    struct log_recovered log = {0};
    problem->text[0] = '\0';
    r->group = group;
    enum err error = restore_check_marker(data_dir, problem);
    if (error != OK) {
        goto out;
    }
    error = log_db_open(data_dir, cluster, node, seed, &r->log, problem);
    if (error != OK) {
        goto out;
    }
    error = look_at_table(r, data_dir, problem);
    if (error != OK) {
        goto out;
    }
    error = refuse_partitions(r, data_dir, problem);
    if (error != OK) {
        goto out;
    }
    error = log_db_recover(r->log, r->group, &r->found.kv, &log);
    log_db_identity(r->log, &r->found.identity);
    if (error == ERR_CLUSTER_MISMATCH) {
        restore_explain_foreign(data_dir, problem);
        goto out;
    }
    if (error != OK) {
        problem_set(problem, "%s/raft.db cannot be read: %s", data_dir, err_text(error));
        goto out;
    }
    note_log(r, &log);
    int own = find_own(&r->found);
    if (r->found.identity.cluster_id == 0 || r->found.configuration.count == 0) {
        problem_set(problem, "%s holds no member of a cluster: this node has not joined one yet", data_dir);
        error = ERR_NO_CLUSTER;
    } else if (own < 0) {
        problem_set(problem,
                    "%s belongs to a node that is no member of its cluster any more: it was "
                    "removed or replaced, and may lack what was written since; recover from a "
                    "member, or restore a backup with holdfastctl snapshot restore",
                    data_dir);
        error = ERR_NOT_FOUND;
    } else {
        r->found.own_index = (size_t)own;
        *out = r;
        r = NULL;
    }
out:
    log_recovered_free(&log);
    recover_close(&r);
    return error;
}

const struct recover_found *recover_found(const struct recover *r)
{
    return &r->found;
}

bool recover_is_alone(const struct recover *r)
{
    return r->found.configuration.count == 1 && !r->found.damaged &&
           configuration_is_voter(&r->found.configuration, r->found.identity.member_id);
}

enum err recover_force(struct recover *r, const struct config_member *own, uint64_t cluster_id,
                       struct configuration *out)
{
    const struct recover_found *found = &r->found;
    struct configuration alone = found->configuration;
    ASSERT(cluster_id != 0);
    alone.cluster_id = cluster_id;
    alone.count = 1;
    alone.declared_count = 0;
    memset(alone.declared, 0, sizeof(alone.declared));
    memset(alone.members, 0, sizeof(alone.members));
    memcpy(alone.members[0].peer, own->peer, sizeof(own->peer));
    memcpy(alone.members[0].client, own->client, sizeof(own->client));
    alone.members[0].id = found->identity.member_id;
    memcpy(alone.members[0].name, found->identity.name, sizeof(alone.members[0].name));
    alone.members[0].voter_incoming = alone.members[0].voter_outgoing = true;
    for (size_t i = 0; i < found->configuration.count; i++) {
        if (found->configuration.members[i].id != found->identity.member_id) {
            configuration_add_removed(&alone, found->configuration.members[i].id);
        }
    }

    struct buffer text = {0};
    configuration_encode(&alone, &text);
    const struct entry e = {.index = found->last_index + 1,
                            .term = found->current_term + 1,
                            .type = ENTRY_CONFIG,
                            .data = view_of(text.data, text.size)};
    struct raft_persist persist = {
        .sequence = r->persist_sequence + 1, .current_term = e.term, .voted_for = found->identity.member_id};
    persist.entries = entries_create(1, e.data.size);
    entries_add(persist.entries, &e);

    enum err error = log_db_begin(r->log);
    if (error != OK) {
        goto out;
    }
    error = log_db_set_cluster_id(r->log, cluster_id);
    if (error != OK) {
        goto out;
    }
    error = log_db_persist(r->log, r->group, &persist);
    if (error != OK) {
        goto out;
    }
    error = log_db_commit(r->log);
    if (error != OK) {
        goto out;
    }
    r->persist_sequence = persist.sequence;
    *out = alone;
out:
    entries_free(&persist.entries);
    buffer_free(&text);
    return error;
}

void recover_close(struct recover **r)
{
    if (*r != NULL) {
        kv_writer_close(&(*r)->writer);
        log_db_close(&(*r)->log);
        mem_free(*r);
        *r = NULL;
    }
}
