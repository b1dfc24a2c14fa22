/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_writer.c: see backup_writer.h. It creates an empty table, and kv_fill.h writes the keys into it. This file
 * adds what an archive or another store needs beyond that: sorting, replacing and deleting keys, and a history.
 *
 * The table `history` is ordered by revision, and `current` by key. In another order, each row would read and write
 * several pages. So keys without a history pass through sorters, and all I/O is sequential. Each put has an *id*: its
 * revision and its number of arrival.
 *
 *  1. `latest` keeps the last put or deletion of each key. The values of backup_writer_put_once skip it, and go
 *     directly to `values`.
 *  2. The ids of the remaining puts go to `wanted`, and their values to `values` unless they are there already.
 *  3. The items of `values` that are wanted fill `history`, in the order of their ids. Their keys go to `keys`.
 *  4. `keys` fills `current`.
 */
#include "backup_writer.h"

#include "feature.h"
#include "sorter.h"
#include "store/kv/kv_fill.h"
#include "store/kv/kv_schema.h"
#include "store/sqlite/vfs_file.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#define VALUES_SORT_BYTES ((size_t)32 << 20)
#define KEYS_SORT_BYTES   ((size_t)8 << 20)
#define ID_BYTES          16
#define HISTORY_CACHE     "PRAGMA cache_size=-98304" /* KiB; changes reach the table `current` in any order */

enum statement { DROP_LEASE, ADD_LEASE, DROP_ROW, ADD_ROW, FIND_KEY, FIND_JUMP, ADD_CHANGE, SET_KEY, STATEMENTS };

/* No statement here touches the tails of values (kv_tails.h), because this writer stores each value whole. */
static const char *const texts[STATEMENTS] = {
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

    char *folder;
    struct sorter *latest, *wanted, *values, *keys;
    uint64_t put_count;
    struct buffer item;
    backup_progress_fn *progress;
    void *context;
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

static enum err create_table(const char *folder, uint64_t cluster_id, struct problem *problem)
{
    struct kv_batch *batch = kv_batch_create_first(cluster_id, FEATURE_LEVEL_NEWEST);
    enum err error = kv_writer_write_once(folder, 0, 0, batch, problem);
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
    error = execute(w, "PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; PRAGMA secure_delete=ON");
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
    w->folder = mem_strdup(folder);
    w->latest = sorter_create(&(struct sorter_settings){w->folder, KEYS_SORT_BYTES, .has_repeats = true});
    w->wanted = sorter_create(&(struct sorter_settings){w->folder, KEYS_SORT_BYTES, .has_repeats = false});
    w->values = sorter_create(&(struct sorter_settings){w->folder, VALUES_SORT_BYTES, .has_repeats = false});
    w->keys = sorter_create(&(struct sorter_settings){w->folder, KEYS_SORT_BYTES, .has_repeats = false});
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
    sorter_free(&(*w)->latest);
    sorter_free(&(*w)->wanted);
    sorter_free(&(*w)->values);
    sorter_free(&(*w)->keys);
    buffer_free(&(*w)->item);
    mem_free((*w)->folder);
    mem_free(*w);
    *w = NULL;
}

/* ---- keys without a history ---------------------------------------------------------------------- */

/* Both numbers are big-endian, so that ids sort as bytes. */
static void append_id(struct backup_writer *w, const struct key_value *pair)
{
    const uint64_t id[] = {htobe64((uint64_t)pair->mod_revision), htobe64(w->put_count++)};
    _Static_assert(sizeof(id) == ID_BYTES, "two numbers");
    ASSERT(pair->mod_revision > 0);
    buffer_append(&w->item, id, sizeof(id));
}

static int64_t revision_of(struct view id)
{
    uint64_t revision = 0;
    memcpy(&revision, id.data, sizeof(revision));
    return (int64_t)be64toh(revision);
}

/* Leaves out the mod revision. */
static void append_pair(struct buffer *out, const struct key_value *pair)
{
    buffer_u64(out, (uint64_t)pair->create_revision);
    buffer_u64(out, (uint64_t)pair->version);
    buffer_u64(out, (uint64_t)pair->lease);
    buffer_view(out, pair->key);
    buffer_view(out, pair->value);
}

static struct key_value read_pair(struct reader *in)
{
    struct key_value pair = {.create_revision = (int64_t)reader_u64(in)};
    pair.version = (int64_t)reader_u64(in);
    pair.lease = (int64_t)reader_u64(in);
    pair.key = reader_view(in);
    pair.value = reader_view(in);
    return pair;
}

/* Returns the id followed by the pair, borrowed until the next call. */
static struct view item_of(struct backup_writer *w, const struct key_value *pair)
{
    w->item.size = 0;
    append_id(w, pair);
    append_pair(&w->item, pair);
    return view_of(w->item.data, w->item.size);
}

static enum err add_value(struct backup_writer *w, struct view item)
{
    return sorter_add(w->values, view_of(item.data, ID_BYTES), view_of(item.data + ID_BYTES, item.size - ID_BYTES));
}

enum err backup_writer_put_once(struct backup_writer *w, const struct key_value *pair)
{
    struct view item = item_of(w, pair);
    enum err error = add_value(w, item);
    return error == OK ? sorter_add(w->latest, pair->key, view_of(item.data, ID_BYTES)) : error;
}

enum err backup_writer_put(struct backup_writer *w, const struct key_value *pair)
{
    return sorter_add(w->latest, pair->key, item_of(w, pair));
}

enum err backup_writer_delete(struct backup_writer *w, struct view key)
{
    return sorter_add(w->latest, key, view_of(NULL, 0));
}

static enum err next_item(struct backup_writer *w, struct sorter *sorter, struct view *key, struct view *value)
{
    enum err error = sorter_next(sorter, key, value);
    if (error == OK) {
        w->progress(w->context, key->size + value->size);
    }
    return error;
}

/* Step 2. Like the other steps, it returns ERR_NOT_FOUND when it is done. */
static enum err choose_values(struct backup_writer *w)
{
    struct view key, item;
    enum err error = OK;
    while (error == OK && (error = next_item(w, w->latest, &key, &item)) == OK) {
        if (item.size >= ID_BYTES) {
            error = sorter_add(w->wanted, view_of(item.data, ID_BYTES), view_of(NULL, 0));
        }
        if (error == OK && item.size > ID_BYTES) {
            error = add_value(w, item);
        }
    }
    return error;
}

/* *change: that of the row before, and then that of this one. */
static enum err write_value(struct backup_writer *w, struct view id, struct view item, uint64_t *change)
{
    struct reader in = {.data = item.data, .size = item.size};
    struct key_value pair = read_pair(&in);
    if (in.failed || id.size != ID_BYTES) {
        return ERR_IO;
    }
    *change = MAX(*change + 1, change_id(revision_of(id), 0));
    if (change_revision(*change) != revision_of(id)) {
        return ERR_TOO_LARGE;
    }
    errno = 0;
    enum err error = vfs_error(kv_fill_add_value(&w->fill, *change, &pair));
    const struct view key = pair.key;
    pair.key = pair.value = view_of(NULL, 0);
    w->item.size = 0;
    buffer_u64(&w->item, *change);
    append_pair(&w->item, &pair);
    return error == OK ? sorter_add(w->keys, key, view_of(w->item.data, w->item.size)) : error;
}

/* Step 3. It reads both sorters to their ends, where they check their files. */
static enum err write_values(struct backup_writer *w)
{
    struct view wanted, nothing, id, item;
    uint64_t change = 0;
    enum err of_wanted = sorter_next(w->wanted, &wanted, &nothing), error = OK;
    while (error == OK && (error = next_item(w, w->values, &id, &item)) == OK) {
        if (of_wanted == OK && view_equal(id, wanted)) {
            error = write_value(w, id, item, &change);
            of_wanted = sorter_next(w->wanted, &wanted, &nothing);
        }
    }
    if (error != ERR_NOT_FOUND) {
        return error;
    }
    return of_wanted == OK ? ERR_IO : of_wanted;
}

/* Step 4. */
static enum err write_keys(struct backup_writer *w)
{
    struct view key, item;
    enum err error = OK;
    while (error == OK && (error = next_item(w, w->keys, &key, &item)) == OK) {
        struct reader in = {.data = item.data, .size = item.size};
        uint64_t change = reader_u64(&in);
        struct key_value pair = read_pair(&in);
        pair.key = key;
        errno = 0;
        error = vfs_error(kv_fill_add_key(&w->fill, change, &pair));
    }
    return error;
}

static enum err write_sorted(struct backup_writer *w)
{
    enum err error = choose_values(w);
    sorter_free(&w->latest);
    if (error != ERR_NOT_FOUND) {
        return error;
    }
    error = write_values(w);
    sorter_free(&w->values);
    sorter_free(&w->wanted);
    if (error != ERR_NOT_FOUND) {
        return error;
    }
    error = execute(w, "DROP INDEX current_lease"); /* SQLite sorts its entries when it creates it again */
    if (error != OK) {
        return error;
    }
    error = write_keys(w);
    sorter_free(&w->keys);
    return error == ERR_NOT_FOUND ? execute(w, KV_LEASE_INDEX) : error;
}

/* ---- leases and system rows ---------------------------------------------------------------------- */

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
        return ERR_INVALID; /* the key is deleted, and a scrub would later miss the put before this change */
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

enum err backup_writer_finish(struct backup_writer *w, int64_t revision, backup_progress_fn *progress, void *context)
{
    uint64_t count = 0;
    ASSERT(!w->has_history);
    w->progress = progress;
    w->context = context;
    enum err error = write_sorted(w);
    if (error != OK) {
        return error;
    }
    error = backup_writer_missing_leases(w, KV_FILL_ENDED_TTL_S, &count);
    if (error != OK) {
        return error;
    }
    error = vfs_error(kv_fill_events_after(&w->fill, revision));
    if (error != OK) {
        return error;
    }
    return backup_writer_finish_history(w, revision, revision);
}
