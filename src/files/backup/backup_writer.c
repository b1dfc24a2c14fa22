/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_writer.c: see backup_writer.h. It creates an empty table, and kv_fill.h writes the keys into it. This file
 * adds what an archive or another store needs beyond that: sorting, replacing and deleting keys, and a history.
 */
#include "backup_writer.h"

#include "feature.h"
#include "store/kv/kv_fill.h"
#include "store/kv/kv_schema.h"
#include "store/vfs_file.h"

#include <byteswap.h>
#include <errno.h>

#define SORT_CACHE    "PRAGMA cache_size=-16384" /* KiB; the sort takes as much again */
#define HISTORY_CACHE "PRAGMA cache_size=-98304" /* KiB; changes reach the table `current` in any order */

enum statement {
    DROP_VALUE,
    DROP_KEY,
    DROP_LEASE,
    ADD_LEASE,
    DROP_ROW,
    ADD_ROW,
    FIND_KEY,
    FIND_JUMP,
    ADD_CHANGE,
    SET_KEY,
    STATEMENTS
};

/* No statement here touches the tails of values (kv_tails.h), because this writer stores each value whole. */
static const char *const texts[STATEMENTS] = {
    [DROP_VALUE] = "DELETE FROM history_rows WHERE change = (SELECT change FROM current WHERE key = ?2)",
    [DROP_KEY] = "DELETE FROM current WHERE key = ?2",
    [DROP_LEASE] = "DELETE FROM leases WHERE lease_id = ?1",
    [ADD_LEASE] = "REPLACE INTO leases(lease_id, ttl_s, deadline_us, granted_us) VALUES(?1, ?2, 0, 0)",
    [DROP_ROW] = "DELETE FROM system WHERE name = ?1",
    [ADD_ROW] = "REPLACE INTO system(name, value) VALUES(?1, ?2)",
    [FIND_KEY] = "SELECT change, depth, version FROM current WHERE key = ?1",
    [FIND_JUMP] = "SELECT jump_change FROM history WHERE change = (SELECT jump_change FROM history WHERE change = ?1)",
    [ADD_CHANGE] = "INSERT INTO history_rows VALUES(" KV_WITH_CHECKSUM("?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9") ", 0)",
    [SET_KEY] = "REPLACE INTO current VALUES(" KV_WITH_CHECKSUM("?2, ?1, ?3, ?4, ?5, ?7, ?6") ")",
};

struct backup_writer {
    sqlite3 *db;
    struct kv_fill fill;
    sqlite3_stmt *statements[STATEMENTS];
    bool has_history;
};

static enum err run(struct backup_writer *w, enum statement which)
{
    errno = 0;
    (void)sqlite3_step(w->statements[which]);
    return vfs_error(sqlite3_reset(w->statements[which]));
}

static enum err execute(struct backup_writer *w, const char *sql)
{
    errno = 0;
    return vfs_error(sqlite3_exec(w->db, sql, NULL, NULL, NULL));
}

/* Creates a table without keys in the format of holdfast 0.3, which is the first version with archives. */
static enum err create_table(const char *folder, uint64_t cluster_id, struct problem *problem)
{
    struct kv_batch *batch = kv_batch_create_first(cluster_id, FEATURE_LEVEL_0_3);
    log_set_level(LOG_WARNING); /* a new table would report the upgrade of its format */
    enum err error = kv_writer_write_once(folder, 0, 0, batch, problem);
    log_set_level(LOG_INFO);
    kv_batch_free(&batch);
    return error;
}

static enum err begin(struct backup_writer *w, const char *folder, uint64_t cluster_id, struct problem *problem)
{
    char *path = NULL;
    enum err error = create_table(folder, cluster_id, problem);
    if (error != OK) {
        return error;
    }
    error = kv_path(folder, 0, 0, &path);
    if (error != OK) {
        return error;
    }
    error = vfs_error(sqlite3_open_v2(path, &w->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL));
    mem_free(path);
    if (error != OK) {
        return error;
    }
    error = execute(w, "PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; PRAGMA secure_delete=OFF");
    if (error != OK) {
        return error;
    }
    error = vfs_error(kv_fill_begin(&w->fill, w->db, true));
    for (size_t i = 0; error == OK && i < STATEMENTS; i++) {
        error = vfs_error(sqlite3_prepare_v2(w->db, texts[i], -1, &w->statements[i], NULL));
    }
    return error;
}

enum err backup_writer_open(const char *folder, uint64_t cluster_id, struct backup_writer **out,
                            struct problem *problem)
{
    struct backup_writer *w = mem_zalloc(sizeof(*w));
    enum err error = begin(w, folder, cluster_id, problem);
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
    kv_fill_free(&(*w)->fill);
    (void)sqlite3_close((*w)->db);
    mem_free(*w);
    *w = NULL;
}

/* ---- the first keys ------------------------------------------------------------------------------ */

/*
 * The table `history` is ordered by revision, and `current` by key. In another order, each row would read and write
 * several pages. So SQLite sorts the pairs. It calls next_pair() for each one, and gets a blob that begins with the
 * revision, highest byte first.
 */
#define SORTED_PAIRS                                                                                                 \
    "WITH RECURSIVE pairs(pair) AS (SELECT next_pair() UNION ALL SELECT next_pair() FROM pairs WHERE pair NOT NULL)" \
    " SELECT pair FROM pairs WHERE pair NOT NULL ORDER BY pair"

struct source {
    backup_pair_fn *next;
    void *context;
    enum err error;
    struct buffer blob;
};

static void next_pair(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct source *s = sqlite3_user_data(context);
    struct key_value pair = {0};
    UNUSED(count);
    UNUSED(values);
    enum err error = s->next(s->context, &pair);
    if (error == OK) {
        s->blob.size = 0;
        buffer_u64(&s->blob, bswap_64((uint64_t)pair.mod_revision));
        buffer_u64(&s->blob, (uint64_t)pair.create_revision);
        buffer_u64(&s->blob, (uint64_t)pair.version);
        buffer_u64(&s->blob, (uint64_t)pair.lease);
        buffer_view(&s->blob, pair.key);
        buffer_view(&s->blob, pair.value);
        sqlite3_result_blob64(context, s->blob.data, s->blob.size, SQLITE_TRANSIENT);
    } else if (error != ERR_NOT_FOUND) {
        s->error = error;
        sqlite3_result_error_code(context, SQLITE_ERROR);
    }
}

static struct key_value pair_of(struct view blob)
{
    struct reader in = {.data = blob.data, .size = blob.size};
    struct key_value pair = {.mod_revision = (int64_t)bswap_64(reader_u64(&in))};
    pair.create_revision = (int64_t)reader_u64(&in);
    pair.version = (int64_t)reader_u64(&in);
    pair.lease = (int64_t)reader_u64(&in);
    pair.key = reader_view(&in);
    pair.value = reader_view(&in);
    return pair;
}

static int sort_and_add(struct backup_writer *w, sqlite3 *sorter, struct source *source)
{
    sqlite3_stmt *sorted = NULL;
    int rc = sqlite3_exec(sorter, SORT_CACHE, NULL, NULL, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_create_function(sorter, "next_pair", 0, SQLITE_UTF8, source, next_pair, NULL, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_prepare_v2(sorter, SORTED_PAIRS, -1, &sorted, NULL);
    while (rc == SQLITE_OK && sqlite3_step(sorted) == SQLITE_ROW) {
        const struct key_value pair = pair_of(db_column_view(sorted, 0));
        errno = 0;
        rc = kv_fill_add_value(&w->fill, &pair);
    }
    int sort_rc = sqlite3_finalize(sorted);
    return rc != SQLITE_OK ? rc : sort_rc;
}

enum err backup_writer_fill(struct backup_writer *w, backup_pair_fn *next, void *context)
{
    struct source source = {.next = next, .context = context};
    sqlite3 *sorter = NULL;
    errno = 0;
    int rc = sqlite3_open_v2("", &sorter, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
    if (rc == SQLITE_OK) {
        rc = sort_and_add(w, sorter, &source);
    }
    enum err error = source.error != OK ? source.error : vfs_error(rc);
    (void)sqlite3_close(sorter);
    buffer_free(&source.blob);
    if (error != OK) {
        return error;
    }
    errno = 0;
    return vfs_error(kv_fill_keys_from_values(&w->fill));
}

/* ---- changes ------------------------------------------------------------------------------------- */

static enum err run_on_key(struct backup_writer *w, enum statement which, struct view key)
{
    db_bind_blob(w->statements[which], 2, key);
    return run(w, which);
}

enum err backup_writer_put(struct backup_writer *w, const struct key_value *pair)
{
    enum err error = run_on_key(w, DROP_VALUE, pair->key);
    if (error != OK) {
        return error;
    }
    errno = 0;
    return vfs_error(kv_fill_add(&w->fill, pair));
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

/* ---- history ------------------------------------------------------------------------------------- */

/* Reads the numbers of a statement's only row. Without a row they stay as they are. */
static enum err find(sqlite3_stmt *s, uint64_t *const *numbers, int count)
{
    errno = 0;
    if (sqlite3_step(s) == SQLITE_ROW) {
        for (int i = 0; i < count; i++) {
            *numbers[i] = db_column_u64(s, i);
        }
    }
    return vfs_error(sqlite3_reset(s));
}

static void bind_change(sqlite3_stmt *s, const struct backup_change *c, uint64_t version_before)
{
    db_bind_u64(s, 1, change_id(c->pair.mod_revision, (uint32_t)c->sub));
    db_bind_blob(s, 2, c->pair.key);
    db_bind_i64(s, 3, c->pair.create_revision);
    db_bind_i64(s, 4, c->deleted || c->pair.version != 0 ? c->pair.version : (int64_t)version_before + 1);
    db_bind_i64(s, 5, c->pair.lease);
    db_bind_i64(s, 6, c->deleted);
}

enum err backup_writer_change(struct backup_writer *w, const struct backup_change *change)
{
    sqlite3_stmt **s = w->statements;
    uint64_t parent = 0, depth = 0, version = 0, jump = 0;
    if (!w->has_history) {
        w->has_history = true;
        enum err error = execute(w, HISTORY_CACHE);
        if (error != OK) {
            return error;
        }
    }
    db_bind_blob(s[FIND_KEY], 1, change->pair.key);
    enum err error = find(s[FIND_KEY], (uint64_t *[]){&parent, &depth, &version}, 3);
    if (error != OK) {
        return error;
    }
    if (parent != 0 && version == 0 && (change->deleted || change->pair.version > 1)) {
        return ERR_INVALID; /* the key is deleted, and a scan would later miss the put before this change (kv_scan.c) */
    }
    if (history_jump_width(depth + 1) == 1) {
        jump = parent;
    } else {
        db_bind_u64(s[FIND_JUMP], 1, parent);
        error = find(s[FIND_JUMP], (uint64_t *[]){&jump}, 1);
        if (error != OK) {
            return error;
        }
    }
    bind_change(s[ADD_CHANGE], change, version);
    db_bind_u64(s[ADD_CHANGE], 7, parent);
    db_bind_u64(s[ADD_CHANGE], 8, jump);
    db_bind_blob(s[ADD_CHANGE], 9, change->pair.value);
    bind_change(s[SET_KEY], change, version);
    db_bind_u64(s[SET_KEY], 7, depth + 1);
    error = run(w, ADD_CHANGE);
    if (error != OK) {
        return error;
    }
    return run(w, SET_KEY);
}

/* ---- the end ------------------------------------------------------------------------------------- */

enum err backup_writer_missing_leases(struct backup_writer *w, int64_t ttl_s, uint64_t *count)
{
    errno = 0;
    return vfs_error(kv_fill_missing_leases(&w->fill, ttl_s, count));
}

enum err backup_writer_finish_history(struct backup_writer *w, int64_t revision, int64_t compact_revision)
{
    errno = 0;
    return vfs_error(kv_fill_commit(&w->fill, revision, compact_revision));
}

enum err backup_writer_finish(struct backup_writer *w, int64_t revision)
{
    uint64_t count = 0;
    enum err error = backup_writer_missing_leases(w, KV_FILL_ENDED_TTL_S, &count);
    if (error != OK) {
        return error;
    }
    error = vfs_error(kv_fill_events_after(&w->fill, revision));
    if (error != OK) {
        return error;
    }
    return backup_writer_finish_history(w, revision, revision);
}
