/* SPDX-License-Identifier: Apache-2.0 */
/* backup_writer.c: see backup_writer.h. The file is like a snapshot of a cluster with partitions (kv_snapshot_fill). */
#include "backup_writer.h"

#include "feature.h"
#include "kv_rows.h"
#include "kv_schema.h"
#include "vfs_file.h"

#include <errno.h>

enum statement { DROP_VALUE, DROP_KEY, ADD_VALUE, ADD_KEY, DROP_LEASE, ADD_LEASE, DROP_ROW, ADD_ROW, STATEMENTS };

static const char *const texts[STATEMENTS] = {
    [DROP_VALUE] = "DELETE FROM history WHERE change = (SELECT change FROM current WHERE key = ?2)",
    [DROP_KEY] = "DELETE FROM current WHERE key = ?2",
    [ADD_VALUE] = KV_FILL_HISTORY KV_FILL_HISTORY_CHECKSUM KV_FILL_HISTORY_END,
    [ADD_KEY] = KV_FILL_CURRENT KV_FILL_CURRENT_CHECKSUM ")",
    [DROP_LEASE] = "DELETE FROM leases WHERE lease_id = ?1",
    [ADD_LEASE] = "REPLACE INTO leases(lease_id, ttl_s, deadline_us, granted_us) VALUES(?1, ?2, 0, 0)",
    [DROP_ROW] = "DELETE FROM system WHERE name = ?1",
    [ADD_ROW] = "REPLACE INTO system(name, value) VALUES(?1, ?2)",
};

struct backup_writer {
    sqlite3 *db;
    sqlite3_stmt *statements[STATEMENTS];
};

static enum err error_of(int rc)
{
    return rc == SQLITE_OK ? OK : vfs_no_room(rc) ? ERR_DISK_FULL : ERR_IO;
}

static enum err run(struct backup_writer *w, enum statement which)
{
    errno = 0;
    (void)sqlite3_step(w->statements[which]);
    return error_of(sqlite3_reset(w->statements[which]));
}

static enum err execute(struct backup_writer *w, const char *sql)
{
    errno = 0;
    return error_of(sql == NULL ? SQLITE_NOMEM : sqlite3_exec(w->db, sql, NULL, NULL, NULL));
}

/* A table without keys in the format of holdfast 0.3, which is the first version with archives. */
static enum err make_table(const char *folder, uint64_t cluster_id, struct problem *problem)
{
    struct kv_writer *writer = NULL;
    struct kv_meta *meta = mem_zalloc(sizeof(*meta));
    struct kv_batch *batch = mem_zalloc(sizeof(*batch));
    batch->applied_index = batch->applied_term = 1;
    batch->revision = 1;
    batch->members = mem_zalloc(sizeof(*batch->members));
    batch->members->cluster_id = cluster_id;
    batch->members->feature_level = FEATURE_LEVEL_0_3;
    enum err error = kv_writer_open(folder, 0, 0, &writer, meta, problem);
    error = error == OK ? kv_writer_write(writer, batch) : error;
    kv_writer_close(&writer);
    kv_batch_free(&batch);
    mem_free(meta);
    return error;
}

enum err backup_writer_open(const char *folder, uint64_t cluster_id, struct backup_writer **out,
                            struct problem *problem)
{
    struct backup_writer *w = mem_zalloc(sizeof(*w));
    char *path = NULL;
    enum err error = make_table(folder, cluster_id, problem);
    error = error == OK ? kv_path(folder, 0, 0, &path) : error;
    error = error == OK ? error_of(sqlite3_open_v2(path, &w->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL))
                        : error;
    error = error == OK ? error_of(kv_rows_add_function(w->db)) : error;
    if (error == OK) {
        error = execute(w, "PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; PRAGMA secure_delete=OFF;"
                           "PRAGMA cache_size=-16384; BEGIN");
    }
    for (size_t i = 0; error == OK && i < STATEMENTS; i++) {
        error = error_of(sqlite3_prepare_v2(w->db, texts[i], -1, &w->statements[i], NULL));
    }
    mem_free(path);
    if (error != OK) {
        problem_set(problem, "a file cannot be made in %s: %s", folder, err_text(error));
        backup_writer_close(&w);
        return error;
    }
    *out = w;
    return OK;
}

void backup_writer_close(struct backup_writer **w)
{
    if (*w == NULL) {
        return;
    }
    for (size_t i = 0; i < STATEMENTS; i++) {
        (void)sqlite3_finalize((*w)->statements[i]);
    }
    (void)sqlite3_close((*w)->db);
    mem_free(*w);
    *w = NULL;
}

static enum err run_on_key(struct backup_writer *w, enum statement which, struct view key)
{
    db_bind_blob(w->statements[which], 2, key);
    return run(w, which);
}

enum err backup_writer_put(struct backup_writer *w, const struct key_value *pair)
{
    enum err error = run_on_key(w, DROP_VALUE, pair->key);
    db_bind_blob(w->statements[ADD_VALUE], 6, pair->value);
    for (enum statement which = ADD_VALUE; error == OK && which <= ADD_KEY; which++) {
        kv_fill_bind(w->statements[which], pair);
        error = run(w, which);
    }
    return error;
}

enum err backup_writer_delete(struct backup_writer *w, struct view key)
{
    enum err error = run_on_key(w, DROP_VALUE, key);
    return error == OK ? run_on_key(w, DROP_KEY, key) : error;
}

enum err backup_writer_lease(struct backup_writer *w, int64_t id, int64_t ttl_s)
{
    enum statement which = ttl_s > 0 ? ADD_LEASE : DROP_LEASE;
    db_bind_i64(w->statements[which], 1, id);
    db_bind_i64(w->statements[ADD_LEASE], 2, ttl_s);
    return run(w, which);
}

enum err backup_writer_row(struct backup_writer *w, struct view name, const struct view *value)
{
    enum statement which = value != NULL ? ADD_ROW : DROP_ROW;
    db_bind_blob(w->statements[which], 1, name);
    if (value != NULL) {
        db_bind_blob(w->statements[which], 2, *value);
    }
    return run(w, which);
}

enum err backup_writer_forget_state(struct backup_writer *w)
{
    return execute(w, "DELETE FROM leases; DELETE FROM system");
}

enum err backup_writer_finish(struct backup_writer *w, int64_t revision)
{
    char *sql = sqlite3_mprintf("INSERT OR IGNORE INTO leases(lease_id, ttl_s, deadline_us, granted_us)"
                                " SELECT DISTINCT lease, 1, 0, 0 FROM current WHERE lease <> 0;"
                                "REPLACE INTO system(name, value) VALUES(CAST('" KV_EVENTS_FROM_ROW
                                "' AS BLOB), CAST('%lld' AS BLOB));"
                                "UPDATE meta SET revision = %lld, compact_revision = %lld;" KV_RENEW_CHECKSUMS "COMMIT",
                                (long long)revision + 1, (long long)revision, (long long)revision);
    enum err error = execute(w, sql);
    sqlite3_free(sql);
    return error;
}
