/* SPDX-License-Identifier: Apache-2.0 */
/* kv_fill.c: see kv_fill.h. Values get no tails (kv_tails.h). */
#include "kv_fill.h"

#include "kv_rows.h"
#include "kv_schema.h"

/* The parameters of both statements that add a key. Only the one for `history` has the value. */
enum parameter { CHANGE = 1, KEY, CREATE_REVISION, VERSION, LEASE, VALUE };

#define HISTORY_CELLS "?1, ?2, ?3, ?4, ?5, 0, 0, 0, ?6"
#define CURRENT_CELLS "?2, ?1, ?3, ?4, ?5, 1, 0"
#define NEXT_CHANGE   "SELECT coalesce(max(change) + 1, ?1) FROM history WHERE change BETWEEN ?1 AND ?2"

static int execute(struct kv_fill *f, const char *sql)
{
    return sqlite3_exec(f->db, sql, NULL, NULL, NULL);
}

/* Runs and frees a text from sqlite3_mprintf. */
static int execute_made(struct kv_fill *f, char *sql)
{
    int rc = sql == NULL ? SQLITE_NOMEM : execute(f, sql);
    sqlite3_free(sql);
    return rc;
}

int kv_fill_begin(struct kv_fill *f, sqlite3 *db, bool has_checksums)
{
    const char *add_value = "INSERT INTO history VALUES(" HISTORY_CELLS ")";
    const char *add_key = "REPLACE INTO current VALUES(" CURRENT_CELLS ")";
    if (has_checksums) {
        add_value = "INSERT INTO history_rows VALUES(" KV_WITH_CHECKSUM(HISTORY_CELLS) ", 0)";
        add_key = "REPLACE INTO current VALUES(" KV_WITH_CHECKSUM(CURRENT_CELLS) ")";
    }
    *f = (struct kv_fill){.db = db, .has_checksums = has_checksums};
    int rc = kv_rows_add_function(db);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = execute(f, "PRAGMA cache_size=-16384; BEGIN");
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_prepare_v2(db, add_value, -1, &f->add_value, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_prepare_v2(db, NEXT_CHANGE, -1, &f->next_change, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    return sqlite3_prepare_v2(db, add_key, -1, &f->add_key, NULL);
}

void kv_fill_free(struct kv_fill *f)
{
    (void)sqlite3_finalize(f->add_value);
    (void)sqlite3_finalize(f->add_key);
    (void)sqlite3_finalize(f->next_change);
    *f = (struct kv_fill){0};
}

static int insert(sqlite3_stmt *statement, uint64_t change, const struct key_value *pair)
{
    db_bind_u64(statement, CHANGE, change);
    db_bind_blob(statement, KEY, pair->key);
    db_bind_i64(statement, CREATE_REVISION, pair->create_revision);
    db_bind_i64(statement, VERSION, pair->version);
    db_bind_i64(statement, LEASE, pair->lease);
    (void)sqlite3_step(statement);
    return sqlite3_reset(statement);
}

int kv_fill_add_value(struct kv_fill *f, uint64_t change, const struct key_value *pair)
{
    db_bind_blob(f->add_value, VALUE, pair->value);
    return insert(f->add_value, change, pair);
}

int kv_fill_add_key(struct kv_fill *f, uint64_t change, const struct key_value *pair)
{
    return insert(f->add_key, change, pair);
}

int kv_fill_add(struct kv_fill *f, const struct key_value *pair)
{
    db_bind_u64(f->next_change, 1, change_id(pair->mod_revision, 0));
    db_bind_u64(f->next_change, 2, change_id(pair->mod_revision, CHANGE_SUB_MAX));
    uint64_t change = sqlite3_step(f->next_change) == SQLITE_ROW ? db_column_u64(f->next_change, 0) : 0;
    int rc = sqlite3_reset(f->next_change);
    if (rc == SQLITE_OK) {
        rc = kv_fill_add_value(f, change, pair);
    }
    return rc == SQLITE_OK ? kv_fill_add_key(f, change, pair) : rc;
}

int kv_fill_missing_leases(struct kv_fill *f, int64_t ttl_s, uint64_t *count)
{
    int rc = execute_made(f, sqlite3_mprintf("INSERT OR IGNORE INTO leases(lease_id, ttl_s, deadline_us, granted_us)"
                                             " SELECT DISTINCT lease, %lld, 0, 0 FROM current WHERE lease <> 0",
                                             (long long)ttl_s));
    *count = (uint64_t)sqlite3_changes(f->db);
    return rc;
}

int kv_fill_events_after(struct kv_fill *f, int64_t revision)
{
    return execute_made(
        f, sqlite3_mprintf("REPLACE INTO system(name, value) VALUES(CAST(%Q AS BLOB), CAST('%lld' AS BLOB))",
                           KV_EVENTS_FROM_ROW, (long long)revision + 1));
}

int kv_fill_commit(struct kv_fill *f, int64_t revision, int64_t compact_revision)
{
    const char *renew_checksums = f->has_checksums ? "UPDATE meta SET lacks_checksums = 0;" KV_RENEW_CHECKSUMS : "";
    return execute_made(
        f, sqlite3_mprintf("UPDATE meta SET revision = %lld, compact_revision = %lld, compact_progress = 0;"
                           "%s COMMIT",
                           (long long)revision, (long long)compact_revision, renew_checksums));
}
