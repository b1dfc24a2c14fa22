/* SPDX-License-Identifier: Apache-2.0 */
/* log_verify.c: see log_verify.h. */
#include "log_verify.h"

#include "log_schema.h"

#include <endian.h>
#include <stdio.h>
#include <string.h>

/*
 * Counts the rows that holdfast would never write, with one rule per line. A group that has left this node rightly has
 * a row in hard_state, no entries, and no row in `groups`.
 */
/* clang-format off */
#define COUNT_WRONG_ROWS \
    "SELECT (SELECT count(*) FROM node WHERE member_id = 0 OR boot_number < 0)" \
    " + (SELECT count(*) FROM hard_state WHERE NOT EXISTS(SELECT 1 FROM node)" \
    "  OR group_id NOT BETWEEN 0 AND 65535" \
    "  OR min(current_term, persist_seq, trimmed_index, trimmed_term, last_log_term) < 0" \
    "  OR last_log_index NOT BETWEEN trimmed_index AND 281474976710655" \
    "  OR (trimmed_index = 0) <> (trimmed_term = 0)" \
    "  OR (group_id <> 0 AND last_log_index > 0 AND group_id NOT IN (SELECT group_id FROM groups)))"
/* clang-format on */
_Static_assert(RAFT_MARK_GROUPS_MAX == 65536 && LOG_INDEX_MAX == 281474976710655, "the query contains these numbers");

/* ---- tables and views ------------------------------------------------------------------------------ */

/* A table or view of the formats from first_format to last_format. */
struct definition {
    int first_format, last_format;
    const char *name, *sql;
};

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Woverlength-strings" /* gcc and clang have no limit of 4095 characters */
static const struct definition tables[] = {
    {2, LOG_DB_FORMAT, "node", LOG_TABLE_NODE},
    {2, LOG_DB_FORMAT, "groups", LOG_TABLE_GROUPS},
    {2, LOG_DB_FORMAT, "hard_state", LOG_TABLE_HARD_STATE},
    {2, 4, "log", LOG_TABLE_ROWS("log")},
    {5, LOG_DB_FORMAT, "log_rows", LOG_TABLE_LOG_ROWS},
    {5, LOG_DB_FORMAT, "log_blocks", LOG_TABLE_BLOCKS},
    {5, LOG_DB_FORMAT, "log_start", LOG_TABLE_START},
};

static const struct definition views[] = {
    {5, LOG_DB_FORMAT, "status", LOG_STATUS},
    {5, LOG_DB_FORMAT, "log", LOG_VIEW},
    {5, LOG_DB_FORMAT, "log_readable", LOG_READABLE},
};
#pragma GCC diagnostic pop

/* *out: the format of the file has this table or view, but the file lacks it, or defines it in another way. */
static enum err differs(struct db *db, sqlite3_stmt **select, const struct definition *wanted, bool *out)
{
    bool found = false;
    *out = false;
    if (db->format < wanted->first_format || db->format > wanted->last_format) {
        return OK;
    }
    enum err error = db_prepare_once(db, "SELECT 1 FROM sqlite_master WHERE name = ? AND sql || ';' = ?", select);
    if (error != OK) {
        return error;
    }
    db_bind_text(*select, 1, wanted->name);
    db_bind_text(*select, 2, wanted->sql);
    error = db_step(db, *select, &found);
    db_done(*select);
    *out = error == OK && !found;
    return error;
}

/* Tables that an operator has added do not count. */
static enum err verify_tables(struct db *db)
{
    sqlite3_stmt *select = NULL;
    enum err error = OK;
    for (size_t i = 0; error == OK && i < ARRAY_COUNT(tables); i++) {
        bool wrong = false;
        error = differs(db, &select, &tables[i], &wrong);
        if (wrong) {
            return db_damaged(db, "the table %s is not that of format %d", tables[i].name, db->format);
        }
    }
    return error;
}

static enum err renew_view(struct db *db, const struct definition *view)
{
    char drop[64];
    (void)snprintf(drop, sizeof(drop), "DROP VIEW IF EXISTS %s", view->name);
    enum err error = db_execute(db, drop);
    return error == OK ? db_execute(db, view->sql) : error;
}

enum err log_renew_views(struct db *db)
{
    ASSERT(db->in_transaction);
    sqlite3_stmt *select = NULL;
    enum err error = OK;
    for (size_t i = 0; error == OK && i < ARRAY_COUNT(views); i++) {
        bool wrong = false;
        error = differs(db, &select, &views[i], &wrong);
        error = wrong ? renew_view(db, &views[i]) : error;
    }
    return error;
}

/* ---- the identity ---------------------------------------------------------------------------------- */

uint64_t log_seal_names(const char *cluster, const char *node)
{
    const uint64_t words[] = {htole64(checksum64(view_of_text(cluster))), htole64(checksum64(view_of_text(node)))};
    return checksum64(view_of(words, sizeof(words)));
}

struct raft_mark_seal log_seal_of(const struct node_identity *identity)
{
    return (struct raft_mark_seal){.member_id = identity->member_id,
                                   .cluster_id = identity->cluster_id,
                                   .names = log_seal_names(identity->cluster, identity->name),
                                   .newest_format = LOG_DB_FORMAT};
}

/*
 * Compares the ids in the table `node` with the seal. Two cases are no damage here. A new file has no row yet. A file
 * that has lost all its transactions since the node joined has neither a cluster id nor entries, and log_recover.c
 * repairs it.
 */
static enum err verify_ids(struct db *db, const struct raft_mark_seal *seal)
{
    char query[256];
    int64_t count = 0;
    (void)snprintf(query, sizeof(query),
                   "SELECT count(*) FROM node WHERE member_id <> %" PRId64 " OR (cluster_id <> %" PRId64
                   " AND (cluster_id <> 0 OR EXISTS(SELECT 1 FROM hard_state WHERE last_log_index > 0)))",
                   (int64_t)seal->member_id, (int64_t)seal->cluster_id);
    enum err error = db_number(db, query, &count);
    if (error == OK && count > 0) {
        return db_damaged(db, "it has another member id or cluster id than raft.mark");
    }
    return error;
}

/* ---- the whole ------------------------------------------------------------------------------------- */

enum err log_verify(struct db *db, const struct raft_mark_seal *seal)
{
    int64_t wrong_rows = 0;
    enum err error = db_check_header(db);
    if (error != OK) {
        return error;
    }
    error = db_check_structure(db, NULL);
    if (error != OK) {
        return error;
    }
    error = verify_tables(db);
    if (error != OK) {
        return error;
    }
    error = db_number(db, COUNT_WRONG_ROWS, &wrong_rows);
    if (error != OK) {
        return error;
    }
    if (wrong_rows > 0) {
        return db_damaged(db, "the tables node, groups and hard_state have numbers that holdfast does not write");
    }
    return seal->member_id != 0 ? verify_ids(db, seal) : OK;
}
