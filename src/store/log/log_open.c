/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_open.c: opens and closes raft.db. Steps at opening, in this order:
 *
 *   1. Read the *mark* (raft_mark.h): does it hold a note about a failed sync?
 *   2. Scan the WAL, before SQLite opens the file and drops all frames after the first spoiled one.
 *   3. Let SQLite open the file. It recovers the WAL up to the first spoiled frame. Verify the file (log_verify.h).
 *   4. In one transaction, write the boot number, today's views, and the may-not-vote flag of all groups if step 1 or 2
 *      found damage. Only now may the evidence be destroyed.
 *   5. Copy the WAL into the file and truncate it. From here on, this process has written every frame with the WAL's
 *      salts. The scan at the next start relies on that.
 *   6. Record this start in the mark, and clear the note of step 1.
 */
#include "log_state.h"

#include "log_schema.h"
#include "log_verify.h"
#include "store/migrate/formats.h"
#include "store/sqlite/vfs_file.h"
#include "store/sqlite/wal_scan.h"

#include <stdio.h>
#include <string.h>

#define LOG_CACHE_KIB       2048
#define LOG_BUSY_TIMEOUT_MS 50 /* wait this long for another program's write lock, then report it */
#ifndef HOLDFAST_SMALL_BOUNDS
#define LOG_WAL_SOFT_BYTES (1 << 20) /* run a checkpoint when idle past this size ... */
#define LOG_WAL_HARD_BYTES (4 << 20) /* ... and else past this one, unless log_upkeep.c postpones it */
#else                                /* the simulator: checkpoints come within seconds */
#define LOG_WAL_SOFT_BYTES (64 << 10)
#define LOG_WAL_HARD_BYTES (256 << 10)
#endif
#define LOG_WAL_KEEP_BYTES (8 << 20)
#define LOG_WAL_WARN_BYTES (16 << 20)
_Static_assert(LOG_WAL_SOFT_BYTES < LOG_WAL_HARD_BYTES && LOG_WAL_HARD_BYTES < LOG_WAL_KEEP_BYTES &&
                   LOG_WAL_KEEP_BYTES < LOG_WAL_WARN_BYTES,
               "a WAL is copied before it is truncated, and only a pinned one is worth a warning");

/* ---- statements -------------------------------------------------------------------------------- */

static enum err prepare_all(struct log_db *db)
{
    const struct {
        sqlite3_stmt **out;
        const char *sql;
    } list[] = {
        {&db->state_read, "SELECT current_term, voted_for, persist_seq, may_not_vote, "
                          "trimmed_index, trimmed_term, last_log_index, last_log_term, leader, "
                          "commit_index FROM hard_state WHERE group_id = ?1"},
        {&db->state_write, "INSERT INTO hard_state(group_id, current_term, voted_for, persist_seq, may_not_vote, "
                           "trimmed_index, trimmed_term, last_log_index, last_log_term, leader, commit_index) "
                           "VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11) "
                           "ON CONFLICT(group_id) DO UPDATE SET current_term = ?2, voted_for = ?3, persist_seq = ?4, "
                           "may_not_vote = ?5, trimmed_index = ?6, trimmed_term = ?7, last_log_index = ?8, "
                           "last_log_term = ?9, leader = ?10, commit_index = ?11"},
        {&db->generation_read, "SELECT kv_generation FROM groups WHERE group_id = ?1"},
        {&db->generation_write, "REPLACE INTO groups(group_id, kv_generation) VALUES(?1, ?2)"},
        {&db->cluster_write, "UPDATE node SET cluster_id = ?1"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(list); i++) {
        enum err error = db_prepare(&db->db, list[i].sql, list[i].out);
        if (error != OK) {
            return error;
        }
    }
    return OK;
}

/* ---- identity ---------------------------------------------------------------------------------- */

static enum err identity_create(struct log_db *db, uint64_t seed)
{
    struct node_identity *id = &db->identity;
    id->member_id = log_draw_member_id(seed);
    id->cluster_id = 0;
    id->boot_number = 0;
    sqlite3_stmt *insert = NULL;
    enum err error = log_unseal(db);
    if (error != OK) {
        return error;
    }
    error = db_prepare(&db->db,
                       "INSERT INTO node(one, cluster, name, member_id, cluster_id, "
                       "boot_number) VALUES(1, ?1, ?2, ?3, 0, 0)",
                       &insert);
    if (error != OK) {
        return error;
    }
    db_bind_text(insert, 1, id->cluster);
    db_bind_text(insert, 2, id->name);
    db_bind_u64(insert, 3, id->member_id);
    return db_run(&db->db, insert);
}

/* Reads the row of `node` into the identity, and compares its names with the configured ones. *there: the file has that
 * row. */
static enum err identity_read(struct log_db *db, const struct raft_mark_seal *seal, bool *there,
                              struct problem *problem)
{
    struct node_identity *id = &db->identity;
    sqlite3_stmt *select = NULL;
    enum err error = db_prepare(&db->db, "SELECT member_id, cluster_id, boot_number, cluster, name FROM node", &select);
    if (error == OK) {
        error = db_step(&db->db, select, there);
    }
    if (error == OK && *there) {
        const char *cluster = (const char *)sqlite3_column_text(select, 3);
        const char *name = (const char *)sqlite3_column_text(select, 4);
        bool same = cluster != NULL && name != NULL && strcmp(cluster, id->cluster) == 0 && strcmp(name, id->name) == 0;
        if (cluster == NULL || name == NULL || (!same && seal->names == log_seal_names(id->cluster, id->name))) {
            error = db_damaged(&db->db, "it has another name of the node or the cluster than raft.mark");
        } else if (!same) {
            problem_set(problem,
                        "%s belongs to node \"%s\" of cluster \"%s\", the configuration says node "
                        "\"%s\" of cluster \"%s\"; correct the configuration or use an empty data "
                        "directory",
                        db->db.path, name, cluster, id->name, id->cluster);
            error = ERR_IDENTITY;
        }
        id->member_id = db_column_u64(select, 0);
        id->cluster_id = db_column_u64(select, 1);
        id->boot_number = db_column_u64(select, 2);
    }
    if (select != NULL) {
        db_done(select);
    }
    return error;
}

/* ---- opening ----------------------------------------------------------------------------------- */

/* Steps 1 and 2: looks for damage that opening the file would hide. */
static enum err find_damage(struct log_db *db, const char *wal_path, bool *wal_spoiled)
{
    enum raft_mark_note note = RAFT_MARK_NO_NOTE;
    enum err error = raft_mark_read_note(db->mark, &note);
    if (error != OK) {
        return error;
    }
    db->follows_damage = note == RAFT_MARK_DAMAGE_SEEN;
    if (note == RAFT_MARK_WRITE_FAILED) {
        (void)snprintf(db->damage_text, sizeof(db->damage_text),
                       "the last run ended with a failed write or sync of raft.db");
        db->lost_commits = true;
    }
    struct wal_scan scan;
    error = wal_scan_file(wal_path, &scan);
    *wal_spoiled = error == OK && scan.damaged;
    if (*wal_spoiled && !db->lost_commits) {
        (void)snprintf(db->damage_text, sizeof(db->damage_text),
                       "frame %" PRIu64 " of raft.db-wal is spoiled and at least %" PRIu64
                       " committed transactions lie behind it",
                       scan.spoiled_frame, scan.lost_commits);
        db->lost_commits = true;
    }
    if (note == RAFT_MARK_WAS_MISSING && !db->lost_commits) {
        (void)snprintf(db->damage_text, sizeof(db->damage_text),
                       "raft.mark was missing, which says what raft.db must at least contain");
    }
    return error;
}

/* raft.db may have lost starts that other nodes have seen. raft.mark records them too, so take the greater number. */
static enum err take_greater_boot(struct log_db *db)
{
    struct raft_mark_start start;
    enum err error = raft_mark_read_start(db->mark, &start);
    if (error == OK && start.member_id == db->identity.member_id && start.boot_number > db->identity.boot_number) {
        db->identity.boot_number = start.boot_number;
    }
    return error;
}

/*
 * Records this start in the mark, with one exception. A new raft.db has a random member id, but kv.db may yet show that
 * the node is the member that the mark names. Until that is decided, the mark keeps that member's start
 * (log_identity_restore).
 */
static enum err note_start(struct log_db *db)
{
    struct raft_mark_start start = {0};
    enum err error = raft_mark_read_start(db->mark, &start);
    const struct node_identity *id = &db->identity;
    bool own = start.member_id == id->member_id && start.boot_number < id->boot_number;
    if (error != OK || (id->cluster_id == 0 && start.member_id != 0 && !own)) {
        return error;
    }
    return log_mark_start(db);
}

static enum err write_boot(struct log_db *db)
{
    sqlite3_stmt *update = NULL;
    enum err error = db_prepare(&db->db, "UPDATE node SET boot_number = ?1", &update);
    if (error == OK) {
        db_bind_u64(update, 1, db->identity.boot_number);
        error = db_run(&db->db, update);
    }
    return error;
}

/*
 * Sets may_not_vote for every group, because damage that is found at opening may concern any of them. A group that is
 * known to have lost entries keeps that value.
 */
static enum err write_doubt(struct log_db *db)
{
    sqlite3_stmt *update = NULL;
    enum err error = db_prepare(&db->db, "UPDATE hard_state SET may_not_vote = ?1 WHERE may_not_vote <> ?2", &update);
    if (error == OK) {
        db_bind_u64(update, 1, db->lost_commits ? LOG_DOUBT_LOST_ENTRIES : LOG_DOUBT_OTHER);
        db_bind_u64(update, 2, LOG_DOUBT_LOST_ENTRIES);
        error = db_run(&db->db, update);
    }
    return error;
}

/* The work of step 4. has_identity: the table `node` has its row. */
static enum err write_start(struct log_db *db, bool has_identity, bool wal_spoiled, uint64_t seed)
{
    db->entries.blocks.db = &db->db;
    enum err error = log_renew_views(&db->db);
    if (error != OK) {
        return error;
    }
    error = log_entries_load(&db->entries);
    if (error != OK) {
        return error;
    }
    if (wal_spoiled || db->entries.blocks.found_damage) {
        log_keep_copy(db);
    }
    db->checkpointed_end = db->entries.blocks.end;
    db->checkpointed_slot = db->entries.blocks.greatest_slot;
    if (!has_identity) {
        error = identity_create(db, seed);
        if (error != OK) {
            return error;
        }
    }
    db->identity.boot_number++;
    error = write_boot(db);
    if (error != OK) {
        return error;
    }
    return db->damage_text[0] != '\0' ? write_doubt(db) : OK;
}

/* The checks of step 3, and steps 4 to 6. */
static enum err verify_and_start(struct log_db *db, const struct raft_mark_seal *seal, bool wal_spoiled, uint64_t seed,
                                 struct problem *problem)
{
    bool has_identity = false;
    enum err error = log_verify(&db->db, seal);
    if (error != OK) {
        return error;
    }
    error = prepare_all(db);
    if (error != OK) {
        return error;
    }
    error = identity_read(db, seal, &has_identity, problem);
    if (error != OK) {
        return error;
    }
    db->db.is_new = db->identity.cluster_id == 0;
    if (has_identity) {
        error = take_greater_boot(db);
        if (error != OK) {
            return error;
        }
    }
    error = db_begin(&db->db);
    if (error != OK) {
        return error;
    }
    error = db_end(&db->db, write_start(db, has_identity, wal_spoiled, seed));
    if (error != OK) {
        return error;
    }
    error = db_drop_statistics(&db->db);
    if (error != OK) {
        return error;
    }
    error = db_checkpoint_all(&db->db);
    if (error != OK) {
        return error;
    }
    error = db_remember_names(&db->db);
    if (error != OK) {
        return error;
    }
    error = note_start(db);
    if (error != OK) {
        return error;
    }
    return raft_mark_write_note(db->mark, RAFT_MARK_NO_NOTE);
}

static enum err open_all(struct log_db *db, const char *data_dir, uint64_t seed, struct problem *problem)
{
    char *path = NULL;
    char *wal_path = NULL;
    char *mark_path = NULL;
    bool created = false;
    bool wal_spoiled = false;
    struct raft_mark_seal seal = {0};
    enum err error = ERR_IO;
    if (vfs_path(data_dir, "raft.db", &path) != OK || vfs_path(data_dir, "raft.db-wal", &wal_path) != OK ||
        vfs_path(data_dir, "raft.mark", &mark_path) != OK) {
        problem_set(problem,
                    "the data directory %s cannot be used: its path is too "
                    "long or not readable",
                    data_dir);
        goto out;
    }
    bool expected = false;
    error = vfs_file_exists(path, &expected);
    if (error == OK) {
        error = raft_mark_open(mark_path, expected, &db->mark);
    }
    if (error != OK) {
        problem_set(problem, "%s cannot be opened or written: %s", mark_path, err_text(error));
        goto out;
    }
    error = find_damage(db, wal_path, &wal_spoiled);
    if (error == OK) {
        error = raft_mark_read_seal(data_dir, &seal);
    }
    if (error != OK) {
        problem_set(problem, "%s or %s cannot be read: %s", wal_path, mark_path, err_text(error));
        goto out;
    }
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Woverlength-strings" /* gcc and clang have no limit of 4095 characters */
    static const char schema[] = LOG_SCHEMA;
#pragma GCC diagnostic pop
    const struct db_settings settings = {
        .path = path,
        .name = "raft.db",
        .application_id = DB_APPLICATION_RAFT,
        .format = LOG_DB_FORMAT,
        .first_format = DB_FORMAT_0_1,
        .schema = schema,
        .schema_format = DB_FORMAT_OF_NEW_FILES,
        .upgrades = formats_log_upgrades,
        .cache_kib = LOG_CACHE_KIB,
        .busy_timeout_ms = LOG_BUSY_TIMEOUT_MS,
        .idle_bytes = LOG_WAL_SOFT_BYTES,
        .limit_bytes = LOG_WAL_HARD_BYTES,
        .keep_bytes = LOG_WAL_KEEP_BYTES,
        .warn_bytes = LOG_WAL_WARN_BYTES,
        .urgent = true,
    };
    error = db_open(&db->db, &settings, &created, problem);
    if (error == ERR_NEWER_FORMAT && seal.member_id != 0 && seal.newest_format <= LOG_DB_FORMAT) {
        error = ERR_CORRUPT; /* a newer holdfast would have written its own seal */
    }
    if (error != OK) {
        goto out;
    }
    db_keep_wal(&db->db);
    db->replaced_or_copied = created;
    db->sealed = seal.member_id != 0;
    error = verify_and_start(db, &seal, wal_spoiled, seed, problem);
    if (error != OK && problem->text[0] == '\0') {
        problem_set(problem, "%s cannot be used: %s", path, db->db.damage[0] != '\0' ? db->db.damage : err_text(error));
    }
out:
    mem_free(path);
    mem_free(wal_path);
    mem_free(mark_path);
    return error;
}

enum err log_db_open(const char *data_dir, const char *cluster, const char *node, uint64_t seed, struct log_db **out,
                     struct problem *problem)
{
    ASSERT(strlen(cluster) <= MEMBER_NAME_MAX);
    ASSERT(strlen(node) <= MEMBER_NAME_MAX);
    struct log_db *db = mem_zalloc(sizeof(*db));
    (void)snprintf(db->identity.cluster, sizeof(db->identity.cluster), "%s", cluster);
    (void)snprintf(db->identity.name, sizeof(db->identity.name), "%s", node);
    db->data_dir = mem_strdup(data_dir);
    problem->text[0] = '\0';
    enum err error = open_all(db, data_dir, seed, problem);
    if (error != OK) {
        /* Opening failed, so leave the WAL as it is: it is evidence. */
        db->db.failed = true;
        log_db_close(&db);
        return error;
    }
    *out = db;
    return OK;
}

void log_db_close(struct log_db **db)
{
    struct log_db *d = *db;
    *db = NULL;
    if (d == NULL) {
        return;
    }
    db_rollback(&d->db); /* a transaction that was not committed was never acknowledged */
    if (d->mark != NULL && !d->db.failed && log_db_note(d, raft_mark_sync(d->mark)) != OK) {
        log_event(LOG_ERROR, "raft.mark cannot be synced", "at=close");
    }
    db_close(&d->db);
    raft_mark_close(&d->mark);
    log_entries_free(&d->entries);
    mem_free(d->data_dir);
    mem_free(d->groups);
    mem_free(d->saved_groups);
    mem_free(d);
}

void log_db_identity(const struct log_db *db, struct node_identity *out)
{
    *out = db->identity;
}

void log_db_set_has_others(struct log_db *db, bool has_others)
{
    db->has_others = has_others;
}
