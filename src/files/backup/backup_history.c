/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_history.c: gives a backup a history that was read from the cluster (restore.h). The history is a temporary
 * table, which SQLite keeps in a file without a name.
 */
#include "backup.h"

/* clang-format off */
#define MAKE_TABLE \
    "PRAGMA temp_store=FILE; PRAGMA temp.journal_mode=OFF; BEGIN;" \
    "CREATE TEMP TABLE added(revision INTEGER, deleted, key BLOB, create_revision, version, lease, value)"
/* Counts the keys that exist after the last change, and those of them that the backup has with the same revision and
 * version. */
#define COUNT_KEYS \
    "SELECT count(*), count(c.key) FROM" \
    " (SELECT key, revision, version, deleted, max(rowid * (revision >= ?1)) FROM temp.added GROUP BY key) a" \
    " LEFT JOIN current c ON c.key = a.key AND c.change >> 20 = a.revision AND c.version = a.version" \
    " WHERE NOT a.deleted"
/* clang-format on */

static enum err written(int rc, struct problem *problem)
{
    if (rc == SQLITE_OK) {
        return OK;
    }
    problem_set(problem, "the history cannot be kept in a temporary file: %s; set TMPDIR to another directory",
                sqlite3_errstr(rc));
    return ERR_IO;
}

enum err backup_history_begin(struct backup *b, struct problem *problem)
{
    ASSERT(!b->has_added);
    if (b->add != NULL) {
        return written(sqlite3_exec(b->db.handle, "DELETE FROM temp.added", NULL, NULL, NULL), problem);
    }
    int rc = sqlite3_exec(b->db.handle, MAKE_TABLE, NULL, NULL, NULL);
    if (rc == SQLITE_OK) {
        rc = sqlite3_prepare_v2(b->db.handle, "INSERT INTO temp.added VALUES(?, ?, ?, ?, ?, ?, ?)", -1, &b->add, NULL);
    }
    return written(rc, problem);
}

enum err backup_history_add(struct backup *b, const struct key_value *pair, bool deleted, struct problem *problem)
{
    db_bind_i64(b->add, 1, pair->mod_revision);
    db_bind_i64(b->add, 2, deleted);
    db_bind_blob(b->add, 3, pair->key);
    db_bind_i64(b->add, 4, pair->create_revision);
    db_bind_i64(b->add, 5, pair->version);
    db_bind_i64(b->add, 6, pair->lease);
    db_bind_blob(b->add, 7, pair->value);
    (void)sqlite3_step(b->add);
    return written(sqlite3_reset(b->add), problem);
}

enum err backup_history_end(struct backup *b, int64_t revision, int64_t compact_revision, struct problem *problem)
{
    sqlite3_stmt *s = NULL;
    int rc = sqlite3_exec(b->db.handle, "CREATE INDEX temp.in_order ON added(revision); COMMIT", NULL, NULL, NULL);
    if (rc == SQLITE_OK) {
        rc = sqlite3_prepare_v2(b->db.handle, COUNT_KEYS, -1, &s, NULL);
    }
    if (rc == SQLITE_OK) {
        db_bind_i64(s, 1, compact_revision);
        b->has_added = sqlite3_step(s) == SQLITE_ROW && db_column_u64(s, 0) == b->facts.key_count &&
                       db_column_u64(s, 1) == b->facts.key_count;
        rc = sqlite3_finalize(s);
    }
    if (rc == SQLITE_OK && !b->has_added) {
        problem_set(problem, "the cluster's history does not lead to the keys of its backup; run holdfastctl check");
        return ERR_CORRUPT;
    }
    b->facts.revision = revision;
    b->facts.compact_revision = compact_revision;
    return written(rc, problem);
}
