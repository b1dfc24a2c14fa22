/* SPDX-License-Identifier: Apache-2.0 */
/* backup_contents.c: passes the users, leases and changes of a backup to a sink (restore.h), for an export to etcd. */
#include "backup.h"

#include "auth.h"
#include "kv_table.h"

/* clang-format off */
/*
 * Reads the first revision from which the backup has all events. Older revisions are exported as compacted, because
 * etcd would serve a watch from every revision that it can read.
 */
#define EVENTS_FROM "SELECT CAST(value AS INTEGER) FROM system WHERE name = CAST('" KV_EVENTS_FROM_ROW "' AS BLOB)"
#define AUTH_ROWS \
    "SELECT name, value FROM system" \
    " WHERE name >= CAST('" AUTH_ROW_PREFIX "' AS BLOB) AND name < CAST('" AUTH_ROW_PREFIX "0' AS BLOB) ORDER BY name"
#define LEASES "SELECT lease_id, ttl_s FROM leases ORDER BY lease_id < 0, lease_id"
/* All changes, without the rows that a compaction has still to remove (kv_compact.h). */
#define CHANGES \
    "SELECT change >> 20, deleted, key, value, create_revision, version, lease, change & 1048575 FROM history" \
    " WHERE change NOT IN" \
    " (SELECT previous_change FROM history WHERE change < (?1 + 1) << 20 AND previous_change <> 0)" \
    " AND NOT (deleted AND change < ?1 << 20) ORDER BY change"
/* clang-format on */

enum err backup_each_row(sqlite3 *db, const char *sql, backup_row_fn *take, struct backup_sink *sink)
{
    sqlite3_stmt *s = NULL;
    enum err error = sqlite3_prepare_v2(db, sql, -1, &s, NULL) == SQLITE_OK ? OK : ERR_CORRUPT;
    if (error == OK && sqlite3_bind_parameter_count(s) > 0) {
        db_bind_i64(s, 1, sink->compact_revision);
    }
    while (error == OK && sqlite3_step(s) == SQLITE_ROW) {
        error = take(s, sink);
    }
    return sqlite3_finalize(s) == SQLITE_OK ? error : ERR_CORRUPT;
}

static enum err take_events_from(sqlite3_stmt *row, struct backup_sink *sink)
{
    sink->compact_revision = MAX(sink->compact_revision, (int64_t)sqlite3_column_int64(row, 0));
    return OK;
}

static enum err take_auth_row(sqlite3_stmt *row, struct backup_sink *sink)
{
    return sink->row(sink, db_column_view(row, 0), db_column_view(row, 1));
}

static enum err take_lease(sqlite3_stmt *row, struct backup_sink *sink)
{
    return sink->lease(sink, sqlite3_column_int64(row, 0), sqlite3_column_int64(row, 1));
}

static enum err take_change(sqlite3_stmt *row, struct backup_sink *sink)
{
    const struct backup_change c = {.sub = sqlite3_column_int64(row, 7),
                                    .deleted = db_column_u64(row, 1) != 0,
                                    .pair = {.mod_revision = sqlite3_column_int64(row, 0),
                                             .key = db_column_view(row, 2),
                                             .value = db_column_view(row, 3),
                                             .create_revision = sqlite3_column_int64(row, 4),
                                             .version = sqlite3_column_int64(row, 5),
                                             .lease = sqlite3_column_int64(row, 6)}};
    return sink->change(sink, &c);
}

static enum err give_rows(struct backup *b, struct backup_sink *sink)
{
    sqlite3 *db = b->db.handle;
    bool has_system = b->db.format >= DB_FORMAT_0_1 + FEATURE_LEVEL_PARTITIONS;
    if (has_system) {
        enum err error = backup_each_row(db, EVENTS_FROM, take_events_from, sink);
        if (error != OK) {
            return error;
        }
        error = backup_each_row(db, AUTH_ROWS, take_auth_row, sink);
        if (error != OK) {
            return error;
        }
    }
    enum err error = backup_each_row(db, LEASES, take_lease, sink);
    if (error != OK) {
        return error;
    }
    return backup_each_row(db, CHANGES, take_change, sink);
}

enum err backup_contents(struct backup *b, struct backup_sink *sink, struct problem *problem)
{
    sqlite3 *db = b->db.handle;
    sink->revision = b->facts.revision;
    sink->compact_revision = b->facts.compact_revision;
    enum err error = backup_check_whole(b, problem);
    if (error != OK) {
        return error;
    }
    error = give_rows(b, sink);
    if (error == ERR_CORRUPT) {
        problem_set(problem, "%s cannot be read: %s", b->path,
                    sqlite3_errcode(db) != SQLITE_OK ? sqlite3_errmsg(db) : "a row is damaged");
    }
    return error;
}
