/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_identity.c: finds out which member this node is when raft.db does not say it, and gives the node a new member id
 * when it must not keep the old one.
 *
 * In: the KV table's list of members, and raft.mark. Out: the row in the table `node` of raft.db.
 *
 * Votes and acknowledgements belong to a member id. A node whose disk may have forgotten a vote never uses the id that
 * gave it (docs/decisions/0057). raft.mark, the *mark*, holds the newest vote, so a node that still has raft.mark keeps
 * its id.
 */
#include "log_state.h"

#include "log_schema.h"
#include "log_verify.h"

#include <string.h>

uint64_t log_draw_member_id(uint64_t seed)
{
    uint64_t state = seed;
    uint64_t id = 0;
    while (id == 0) {
        /* 63 bits: SQLite's integers are signed, and an operator should always see the same number. */
        id = random_next(&state) >> 1;
    }
    return id;
}

static enum err write_seal(struct log_db *db, const struct raft_mark_seal *seal)
{
    enum err error = raft_mark_write_seal(db->mark, seal);
    db->sealed = error == OK && seal->member_id != 0;
    db->db.write_failed = db->db.write_failed || error == ERR_IO;
    return error;
}

enum err log_unseal(struct log_db *db)
{
    return write_seal(db, &(struct raft_mark_seal){0});
}

enum err log_seal(struct log_db *db)
{
    const struct raft_mark_seal seal = log_seal_of(&db->identity);
    return write_seal(db, &seal);
}

static enum err write_node(struct log_db *db)
{
    const struct node_identity *id = &db->identity;
    enum err error = log_unseal(db);
    if (error != OK) {
        return error;
    }
    error =
        db_prepare_once(&db->db, "UPDATE node SET member_id = ?1, cluster_id = ?2, boot_number = ?3", &db->node_write);
    if (error != OK) {
        return error;
    }
    sqlite3_stmt *update = db->node_write;
    db_bind_u64(update, 1, id->member_id);
    db_bind_u64(update, 2, id->cluster_id);
    db_bind_u64(update, 3, id->boot_number);
    return db_run(&db->db, update);
}

enum err log_mark_start(struct log_db *db)
{
    const struct raft_mark_start start = {.member_id = db->identity.member_id, .boot_number = db->identity.boot_number};
    return raft_mark_write_start(db->mark, &start);
}

/*
 * The boot number of this start. Boot numbers must not fall, or the other nodes take this node for a copy. A mark of an
 * earlier version has no boot number. The number of persists (writes of Raft's state) then takes its place, because
 * nearly every start has at least one.
 */
static uint64_t next_boot(const struct raft_mark_start *start, uint64_t member_id, const struct raft_mark_slot *slot)
{
    bool noted = start->member_id == member_id;
    return (noted ? start->boot_number : slot->persist_sequence) + 1;
}

enum err log_identity_restore(struct log_db *db, uint32_t group, const struct kv_meta *kv, bool mark_is_newest,
                              bool *found)
{
    const struct configuration *c = &kv->configuration;
    struct node_identity *id = &db->identity;
    *found = id->cluster_id == 0 && c->cluster_id != 0 && c->count > 0;
    if (!*found) {
        return OK;
    }
    struct raft_mark_slot slot = {0};
    struct raft_mark_start start;
    enum raft_mark_state state = RAFT_MARK_NONE;
    int own = configuration_find_name(c, id->name);
    uint64_t own_id = own >= 0 ? c->members[own].id : 0;
    enum err error = raft_mark_read_start(db->mark, &start);
    if (error == OK && own >= 0) {
        error = raft_mark_load(db->mark, own_id, group, &state, &slot);
    }
    if (error != OK) {
        return error;
    }
    /* The only member of a cluster may keep its id, because no other member relies on its votes or acknowledgements. */
    bool alone = own >= 0 && c->count == 1;
    if (alone || (mark_is_newest && state == RAFT_MARK_FOUND)) {
        id->member_id = own_id;
        id->boot_number = next_boot(&start, own_id, &slot);
    }
    id->cluster_id = c->cluster_id;
    error = db_begin(&db->db);
    if (error != OK) {
        return error;
    }
    error = db_end(&db->db, write_node(db));
    if (error != OK) {
        return error;
    }
    return log_mark_start(db);
}

/* Reads the data of the newest configuration in the log. ERR_NOT_FOUND: it holds none. */
static enum err read_newest_configuration(struct log_db *db, uint32_t group, struct configuration *out)
{
    sqlite3_stmt *newest = NULL;
    bool row = false;
    enum err error = db_prepare(
        &db->db, "SELECT data FROM log WHERE id BETWEEN ?1 AND ?2 AND type = ?3 ORDER BY id DESC LIMIT 1", &newest);
    if (error != OK) {
        return error;
    }
    db_bind_u64(newest, 1, log_row_id(group, 0));
    db_bind_u64(newest, 2, log_row_id(group, LOG_INDEX_MAX));
    db_bind_u64(newest, 3, ENTRY_CONFIG);
    error = db_step(&db->db, newest, &row);
    if (error == OK) {
        error = row ? configuration_decode(db_column_view(newest, 0), out) : ERR_NOT_FOUND;
    }
    db_done(newest);
    return error;
}

static bool knows(const struct configuration *c, uint64_t id)
{
    return configuration_find(c, id) >= 0 || configuration_was_removed(c, id);
}

enum err log_identity_check_table(struct log_db *db, uint32_t group, const struct kv_meta *kv)
{
    const struct configuration *table = &kv->configuration;
    uint64_t own = db->identity.cluster_id;
    if (own == 0 || table->cluster_id == 0 || own == table->cluster_id) {
        return OK;
    }
    struct configuration *newest = mem_zalloc(sizeof(*newest));
    enum err error = read_newest_configuration(db, group, newest);
    bool known = false;
    for (size_t i = 0; error == OK && i < table->count; i++) {
        known = known || knows(newest, table->members[i].id);
    }
    bool confirmed = error == OK && newest->cluster_id == own;
    mem_free(newest);
    if ((error == OK || error == ERR_NOT_FOUND) && !confirmed && !db->sealed &&
        configuration_find(table, db->identity.member_id) >= 0) {
        return db_damaged(&db->db, "it has another cluster id than this member's kv.db");
    }
    if (error == OK || error == ERR_NOT_FOUND) {
        return known ? OK : ERR_CLUSTER_MISMATCH;
    }
    return error;
}

enum err log_db_renew(struct log_db *db, uint64_t given_id, uint64_t seed)
{
    db->identity.member_id = given_id != 0 ? given_id : log_draw_member_id(seed);
    db->identity.boot_number = 0;
    enum err error = db_begin(&db->db);
    if (error != OK) {
        return error;
    }
    error = write_node(db);
    if (error == OK) {
        error = db_execute(&db->db, "UPDATE hard_state SET voted_for = 0");
    }
    error = db_end(&db->db, error);
    if (error != OK) {
        return error;
    }
    return log_mark_start(db);
}

enum err log_db_leave(struct log_db *db, uint64_t seed)
{
    db->identity.cluster_id = 0;
    return log_db_renew(db, 0, seed);
}

enum err log_db_member_starts(struct log_db *db, struct member_starts *out)
{
    return raft_mark_read_members(db->mark, out);
}

enum err log_db_set_member_starts(struct log_db *db, const struct member_starts *starts)
{
    enum err error = raft_mark_write_members(db->mark, starts);
    return error == OK ? raft_mark_sync(db->mark) : error;
}
