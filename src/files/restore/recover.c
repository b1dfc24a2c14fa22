/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recover.c: see recover.h. The code of a normal start opens and repairs the files. A recovery then writes, in one
 * transaction, a configuration entry with this node as the only member, an entry that raises the revision, the new
 * term, and the new cluster id.
 */
#include "recover.h"

#include "auth_jump.h"
#include "command.h"
#include "former_members.h"
#include "kv_check.h"
#include "kv_table.h"
#include "partition.h"
#include "store/log/raft_mark.h"
#include "restore.h"
#include "roll_call.h"
#include "text.h"

#include <stdio.h>
#include <string.h>

struct recover {
    struct log_db *log;
    struct kv_writer *writer;
    uint32_t group;
    int64_t now_ms;
    uint64_t seed;
    uint64_t persist_sequence;
    struct revision_past past;
    bool has_other_groups;
    bool ends_with_jump;         /* nothing has happened since a restore or recovery raised the revision */
    const struct config *config; /* of recover_ask; borrowed */
    struct buffer peers;         /* the members' addresses, as in former_members.h */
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

/* Reads the time marks, and whether the map in the table, or a replica on this disk, shows another group than 0. */
static enum err read_system_rows(struct recover *r, const char *data_dir, struct problem *problem)
{
    struct kv_reader *reader = NULL;
    struct buffer rows = {0};
    struct partition_map map = {0};
    r->past.revision = r->found.kv.revision;
    enum err error = kv_reader_open(data_dir, r->group, r->found.kv.generation, &reader, problem);
    if (error == OK) {
        error = kv_reader_system(reader, &rows);
    }
    for (struct reader in = {.data = rows.data, .size = rows.size}; error == OK && in.size > 0 && !in.failed;) {
        struct view name = reader_view(&in);
        struct view value = reader_view(&in);
        revision_jump_note_row(&r->past, name, value);
        error = view_equal(name, view_of_text(KV_MAP_ROW)) ? partition_map_decode(value, &map) : OK;
    }
    r->has_other_groups = partition_map_group_count(&map) > 1;
    if (error == OK && !r->has_other_groups) { /* the table may not have the newest map yet */
        uint32_t next_group = map.next_group > 0 ? map.next_group % RAFT_MARK_GROUPS_MAX : 1;
        error = log_db_knows_group(r->log, next_group, &r->has_other_groups);
    }
    if (error != OK) {
        problem_set(problem, "%s: the system rows of kv.db cannot be read: %s", data_dir, err_text(error));
    }
    partition_map_free(&map);
    buffer_free(&rows);
    kv_reader_close(&reader);
    return error;
}

/* Raises past->revision to at least the revision that the store has after this entry. */
static void note_entry(struct revision_past *past, const struct entry *e)
{
    struct command c;
    if (e->type != ENTRY_COMMAND || command_decode(e->data, &c) != OK) {
        return;
    }
    if (c.op == COMMAND_AT || c.op == COMMAND_BOUND) {
        past->revision = MAX(c.revision, past->revision);
        return;
    }
    if (c.op == COMMAND_TIME && c.revision > past->marked_revision) {
        past->marked_revision = c.revision;
        past->marked_ms = c.time_ms;
    }
    if (command_decode(command_innermost(e->data), &c) == OK) {
        past->revision += c.op == COMMAND_LEASE_REVOKE || c.op == COMMAND_LEASE_EXPIRE ? COMMAND_WIDE_REVISIONS : 1;
    }
}

static bool is_jump(const struct entry *e)
{
    struct command c;
    return e->type == ENTRY_COMMAND && command_decode(command_innermost(e->data), &c) == OK && c.op == COMMAND_COMPACT;
}

/* Takes the entries into account that the table does not have yet. */
static enum err read_tail(struct recover *r, const struct log_recovered *log)
{
    struct entries *tail = NULL;
    if (log->applied_index >= log->last_log_index) {
        r->ends_with_jump = r->found.kv.compact_revision == r->found.kv.revision;
        return OK;
    }
    enum err error = log_db_read_after(r->log, r->group, log->applied_index, log->last_log_index, &tail);
    for (size_t i = 0; error == OK && i < tail->count; i++) {
        note_entry(&r->past, &tail->items[i]);
    }
    r->ends_with_jump = error == OK && is_jump(&tail->items[tail->count - 1]);
    entries_free(&tail);
    return error;
}

static enum err read_log(struct recover *r, const char *data_dir, struct problem *problem)
{
    struct log_recovered log = {0};
    enum err error = log_db_recover(r->log, r->group, &r->found.kv, &log);
    log_db_identity(r->log, &r->found.identity);
    if (error == OK) {
        note_log(r, &log);
        error = read_tail(r, &log);
    }
    if (error == ERR_CLUSTER_MISMATCH) {
        restore_explain_foreign(data_dir, problem);
    } else if (error != OK) {
        problem_set(problem, "%s/raft.db cannot be read: %s", data_dir, err_text(error));
    }
    log_recovered_free(&log);
    return error;
}

static enum err find_membership(struct recover *r, const char *data_dir, struct problem *problem)
{
    int own = find_own(&r->found);
    if (r->found.identity.cluster_id == 0 || r->found.configuration.count == 0) {
        problem_set(problem, "%s has no data to recover: this node has not joined a cluster yet", data_dir);
        return ERR_NO_CLUSTER;
    }
    if (own < 0) {
        problem_set(problem,
                    "%s belongs to a node that was removed or replaced, so it may lack later writes. Recover from "
                    "a current member, or restore a backup with holdfastctl snapshot restore",
                    data_dir);
        return ERR_NOT_FOUND;
    }
    r->found.own_index = (size_t)own;
    return OK;
}

static struct recover *recover_create(uint32_t group, int64_t now_ms, uint64_t seed)
{
    struct recover *r = mem_zalloc(sizeof(*r));
    r->group = group;
    r->now_ms = now_ms;
    r->seed = seed;
    return r;
}

/* Opens raft.db and the table. */
static enum err open_files(struct recover *r, const char *data_dir, const char *cluster, const char *node,
                           struct problem *problem)
{
    problem->text[0] = '\0';
    enum err error = restore_check_marker(data_dir, problem);
    if (error != OK) {
        return error;
    }
    error = log_db_open(data_dir, cluster, node, r->seed, &r->log, problem);
    if (error != OK) {
        return error;
    }
    error = look_at_table(r, data_dir, problem);
    return error == OK ? read_system_rows(r, data_dir, problem) : error;
}

/* Fills r->found from the open files. */
static enum err examine(struct recover *r, const char *data_dir, struct problem *problem)
{
    enum err error = read_log(r, data_dir, problem);
    if (error != OK) {
        return error;
    }
    error = find_membership(r, data_dir, problem);
    return error == OK ? revision_jump(r->past, 0, r->now_ms, r->seed, &r->found.new_revision, problem) : error;
}

enum err recover_look(const char *data_dir, const char *cluster, const char *node, uint32_t group, int64_t now_ms,
                      uint64_t seed, struct recover **out, struct problem *problem)
{
    struct recover *r = recover_create(group, now_ms, seed);
    enum err error = open_files(r, data_dir, cluster, node, problem);
    if (error != OK) {
        goto out;
    }
    /* The logs of the groups on one node end at different moments, and the node may lack some groups. So a recovery
     * from them could show half of a transaction. */
    if (r->has_other_groups) {
        problem_set(problem,
                    "%s belongs to a partitioned cluster, which is recovered while it runs; start all surviving nodes, "
                    "and rerun the command",
                    data_dir);
        error = ERR_UNIMPLEMENTED;
        goto out;
    }
    error = examine(r, data_dir, problem);
    if (error == OK) {
        *out = r;
        r = NULL;
    }
out:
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

/* ---- the nodes that are given up ----------------------------------------------------------------- */

static void ask_node(struct recover *r, const struct roll_call *call, const char *name, const char *address)
{
    struct recover_found *found = &r->found;
    bool is_known = strcmp(name, found->identity.name) == 0;
    for (size_t i = 0; i < found->asked_count; i++) {
        is_known = is_known || strcmp(found->asked[i].address, address) == 0;
    }
    if (is_known) {
        return;
    }
    ASSERT(found->asked_count < RECOVER_ASKED_MAX);
    struct recover_asked *asked = &found->asked[found->asked_count++];
    text_copy(asked->name, sizeof(asked->name), name);
    text_copy(asked->address, sizeof(asked->address), address);
    roll_call_ask(call, asked);
}

/* The log may be too old to know all members and their addresses, so the configuration file counts too. */
enum err recover_ask(struct recover *r, const struct config *config, struct problem *problem)
{
    const struct configuration *members = &r->found.configuration;
    struct roll_call call;
    ASSERT(r->config == NULL);
    enum err error = roll_call_begin(config, &r->found.identity, r->seed, &call, problem);
    if (error != OK) {
        goto out;
    }
    r->config = config;
    for (size_t i = 0; i < members->count; i++) {
        buffer_printf(&r->peers, "%s\n", members->members[i].peer);
    }
    buffer_u8(&r->peers, 0);
    bool continues = former_members_continue(config, (const char *)r->peers.data);
    for (size_t i = 0; continues && i < members->count; i++) {
        ask_node(r, &call, members->members[i].name, members->members[i].peer);
    }
    for (size_t i = 0; i < config->member_count; i++) {
        ask_node(r, &call, config->members[i].name, config->members[i].peer);
    }
    for (size_t i = 0; i < config->join_count; i++) {
        ask_node(r, &call, "", config->join[i]);
    }
out:
    roll_call_end(&call);
    return error;
}

enum err recover_check_gone(const struct recover *r, struct problem *problem)
{
    struct buffer names = {0};
    size_t count = 0;
    ASSERT(r->config != NULL);
    for (const struct recover_asked *a = r->found.asked; a < r->found.asked + r->found.asked_count; a++) {
        if (a->runs) {
            buffer_printf(&names, "%s%s", count++ > 0 ? ", " : "", a->name[0] != '\0' ? a->name : a->address);
        }
    }
    if (count == 0) {
        return OK;
    }
    problem_set(problem,
                "%.*s %s still running, so a recovery would split the cluster. Nothing was changed. If a quorum can "
                "be started, start it, and do not recover. Otherwise stop all nodes, and recover the one with the "
                "most recent log",
                (int)names.size, (const char *)names.data, count == 1 ? "is" : "are");
    buffer_free(&names);
    return ERR_UNHEALTHY;
}

/* ---- writing ------------------------------------------------------------------------------------- */

/* A compaction raises the revision to its own, if that is not beyond the one that AT names. */
static struct bytes jump_command(int64_t revision)
{
    struct bytes compact = command_bytes(&(struct command){.op = COMMAND_COMPACT, .revision = revision});
    struct bytes at =
        command_bytes(&(struct command){.op = COMMAND_AT, .revision = revision + 1, .inner = bytes_view(&compact)});
    bytes_free(&compact);
    return at;
}

/* members: the configuration of a new cluster, which comes first; NULL: the cluster stays. */
static struct entries *new_entries(const struct recover_found *found, const struct configuration *members)
{
    struct buffer text = {0};
    struct bytes jump = jump_command(found->new_revision);
    struct entry e = {.index = found->last_index + 1, .term = found->current_term + 1};
    if (members != NULL) {
        configuration_encode(members, &text);
    }
    struct entries *entries = entries_create(2, text.size + jump.size);
    if (members != NULL) {
        e.type = ENTRY_CONFIG;
        e.data = view_of(text.data, text.size);
        entries_add(entries, &e);
        e.index++;
    }
    e.type = ENTRY_COMMAND;
    e.data = bytes_view(&jump);
    entries_add(entries, &e);
    bytes_free(&jump);
    buffer_free(&text);
    return entries;
}

/* The node has not voted in the new term, so it starts dormant. */
static enum err write_entries(struct recover *r, const struct configuration *members, struct problem *problem)
{
    struct raft_persist persist = {.sequence = r->persist_sequence + 1,
                                   .current_term = r->found.current_term + 1,
                                   .entries = new_entries(&r->found, members)};
    enum err error = log_db_begin(r->log);
    if (error == OK && members != NULL) {
        error = log_db_set_cluster_id(r->log, members->cluster_id);
    }
    if (error == OK) {
        error = log_db_persist(r->log, r->group, &persist);
    }
    if (error == OK) {
        error = log_db_commit(r->log);
    }
    if (error == OK) {
        r->persist_sequence = persist.sequence;
    } else {
        problem_set(problem, "raft.db cannot be written: %s. Nothing was changed", err_text(error));
    }
    entries_free(&persist.entries);
    return error;
}

enum err recover_force(struct recover *r, const struct config_member *own, uint64_t cluster_id,
                       struct configuration *out, struct problem *problem)
{
    const struct recover_found *found = &r->found;
    ASSERT(cluster_id != 0);
    enum err error = recover_check_gone(r, problem);
    if (error != OK) {
        return error;
    }
    error = former_members_write(r->config, (const char *)r->peers.data, problem);
    if (error != OK) {
        return error;
    }
    struct configuration alone = found->configuration;
    alone.cluster_id = cluster_id;
    alone.policy.paused = false; /* or the nodes that join would never vote */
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
    configuration_add_removed(&alone, found->identity.cluster_id);
    error = write_entries(r, &alone, problem);
    if (error == OK) {
        *out = alone;
    }
    return error;
}

enum err recover_jump(const struct config *config, bool lost_writes, int64_t now_ms, uint64_t seed, int64_t *revision,
                      struct problem *problem)
{
    struct recover *r = recover_create(GROUP_DEFAULT, now_ms, seed);
    *revision = 0;
    enum err error = open_files(r, config->data_dir, config->cluster, config->node, problem);
    if (error != OK) {
        goto out;
    }
    error = examine(r, config->data_dir, problem);
    if (error != OK) {
        goto out;
    }
    ASSERT(r->found.configuration.count == 1);
    bool went_back = lost_writes || (r->ends_with_jump && r->past.revision >= REVISION_JUMP_MIN);
    if (went_back && config->auth.jwt_key[0] != '\0') {
        kv_writer_close(&r->writer);
        error = auth_jump_in_place(config->data_dir, r->found.kv.generation, r->log, r->found.last_index,
                                   (uint64_t)MAX(now_ms, 0), problem);
    }
    if (error != OK) {
        goto out;
    }
    if (!lost_writes) {
        r->found.new_revision = r->ends_with_jump ? revision_jump_again(r->past.revision, now_ms) : 0;
    }
    if (r->found.new_revision != 0) {
        error = write_entries(r, NULL, problem);
        *revision = r->found.new_revision;
    }
out:
    recover_close(&r);
    return error;
}

void recover_close(struct recover **r)
{
    if (*r != NULL) {
        kv_writer_close(&(*r)->writer);
        log_db_close(&(*r)->log);
        buffer_free(&(*r)->peers);
        mem_free(*r);
        *r = NULL;
    }
}
