/* SPDX-License-Identifier: Apache-2.0 */
/* restore_groups.c: see restore_groups.h. system_rows.h describes the system rows. */
#include "restore_groups.h"

#include "feature.h"
#include "files/backup/backup.h"
#include "store/kv/kv_rows.h"
#include "store/kv/kv_schema.h"
#include "store/sqlite/vfs_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CACHE_KIB 32768 /* of all groups together */

/* A table that is being filled. An interrupted restore begins again, so it needs no journal. */
struct target {
    sqlite3 *db;
    sqlite3_stmt *insert;
};

/*
 * Makes the first partition map of the new cluster from the backup's map. The groups other than 0 are numbered again
 * from 1 on, in the order of their keys. Group 0 cannot be loaded, so its partition gets a new group if there is a
 * load.
 */
static void first_map(const struct backup *b, const struct restore_settings *s, const struct member *founder,
                      struct partition_map *out)
{
    const struct partition_map *saved = &b->facts.partitions;
    bool loads = s->awaited_bytes != NULL;
    *out = (struct partition_map){.version = 1, .next_group = 1};
    for (size_t i = 0; i < saved->count; i++) {
        struct partition p = saved->items[i];
        p.group = p.group == 0 && !loads ? 0 : out->next_group++;
        p.origin = loads ? PARTITION_BEGAN_EMPTY : PARTITION_BEGAN_SO;
        p.awaited_revision = loads ? b->facts.revision : 0;
        p.awaited_bytes = loads ? s->awaited_bytes[i] : 0;
        p.awaits_replica = s->awaits_replicas && partition_wants_replicas(&p);
        p.first_from = p.first_to = (struct bytes){0};
        p.founder_count = p.group == 0 ? 0 : 1;
        p.first_level = p.group == 0 ? 0 : FEATURE_LEVEL_NEWEST;
        p.founders[0] = founder->id;
        if (p.automatic) {
            p.node_count = 1;
            memcpy(p.nodes[0], founder->name, sizeof(p.nodes[0]));
        }
        partition_map_add(out, &p);
    }
}

static void add_range(struct kv_batch *batch, const struct partition *p)
{
    struct buffer name = {0};
    buffer_append(&name, KV_RANGE_ROW_PREFIX, strlen(KV_RANGE_ROW_PREFIX));
    buffer_append(&name, p->from.data, p->from.size);
    kv_batch_add_system(batch, view_of(name.data, name.size), bytes_view(&p->to), false);
    buffer_free(&name);
}

/* Writes the state of a table, as if entry 1 of term 1 had been applied. The table gets the format of this level. */
static enum err write_state(const char *data_dir, const struct partition *p, const struct configuration *cluster,
                            unsigned feature_level, const struct kv_batch *first, struct problem *problem)
{
    struct kv_batch *batch = kv_batch_create_first(cluster->cluster_id, feature_level);
    batch->revision = first->revision;
    batch->compact_revision = first->compact_revision;
    batch->members->members[batch->members->count++] = cluster->members[0];
    kv_batch_add_system(batch, view_of_text(KV_RANGES_ROW), view_of_text("1"), false);
    add_range(batch, p);
    enum err error = kv_writer_write_once(data_dir, p->group, 0, batch, problem);
    kv_batch_free(&batch);
    return error;
}

/* The statements that register the leases of a partition's keys, in its table and in that of group 0. ?1 is its group
 * as a u32, and ?2 the path of its table. */
static const char *const links[] = {
    "ATTACH ?2 AS other",
    "PRAGMA main.journal_mode=OFF",
    "PRAGMA other.journal_mode=OFF",
    "BEGIN",
    ("INSERT INTO other.leases(lease_id, ttl_s, deadline_us, granted_us) "
     "SELECT DISTINCT lease, 1, 1 << 62, 0 FROM other.current WHERE lease <> 0"),
    ("INSERT INTO other.system SELECT * FROM main.system WHERE name = CAST('" KV_EVENTS_FROM_ROW "' AS BLOB)"),
    ("INSERT INTO main.system(name, value) SELECT CAST(printf('" KV_LEASE_ROW_PREFIX "%u', lease_id) AS BLOB), ?1 "
     "FROM other.leases WHERE true ON CONFLICT(name) DO UPDATE SET value = CAST(value || ?1 AS BLOB)"),
    "COMMIT",
};

static int run_link(sqlite3 *db, const char *sql, const struct partition *p, const char *path)
{
    const uint8_t group[] = {(uint8_t)p->group, (uint8_t)(p->group >> 8), 0, 0};
    sqlite3_stmt *s = NULL;
    int rc = sqlite3_prepare_v2(db, sql, -1, &s, NULL);
    for (int i = 1; rc == SQLITE_OK && i <= sqlite3_bind_parameter_count(s); i++) {
        if (i == 1) {
            db_bind_blob(s, i, view_of(group, sizeof(group)));
        } else {
            db_bind_text(s, i, path);
        }
    }
    while (rc == SQLITE_OK || rc == SQLITE_ROW) {
        rc = sqlite3_step(s);
    }
    (void)sqlite3_finalize(s);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Opens the table of a group. Close *db also after an error. */
static enum err connect_to(const char *data_dir, uint32_t group, sqlite3 **db)
{
    char *path = NULL;
    enum err error = kv_path(data_dir, group, 0, &path);
    if (error != OK) {
        return error;
    }
    errno = 0;
    error = vfs_error(sqlite3_open_v2(path, db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL));
    mem_free(path);
    if (error != OK) {
        return error;
    }
    return vfs_error(sqlite3_exec(*db, "PRAGMA trusted_schema=OFF", NULL, NULL, NULL));
}

static enum err link_leases(const char *data_dir, const struct partition *p)
{
    char *to = NULL;
    sqlite3 *db = NULL;
    enum err error = kv_path(data_dir, p->group, 0, &to);
    if (error != OK) {
        return error;
    }
    error = connect_to(data_dir, 0, &db);
    for (size_t i = 0; error == OK && i < ARRAY_COUNT(links); i++) {
        error = vfs_error(run_link(db, links[i], p, to));
    }
    (void)sqlite3_close(db);
    mem_free(to);
    return error;
}

/* The links have added rows to `leases` and `system`, and have changed only such new rows. These have no checksum
 * yet. */
static enum err renew_checksums(const char *data_dir, uint32_t group)
{
    sqlite3 *db = NULL;
    enum err error = connect_to(data_dir, group, &db);
    if (error != OK) {
        goto out;
    }
    error = vfs_error(kv_rows_add_function(db));
    if (error != OK) {
        goto out;
    }
    error = vfs_error(sqlite3_exec(db, KV_RENEW_CHECKSUMS, NULL, NULL, NULL));
out:
    (void)sqlite3_close(db);
    return error;
}

/* ---- rows ---------------------------------------------------------------------------------------- */

static enum err target_open(struct target *t, const char *data_dir, uint32_t group, size_t cache_kib)
{
    char sql[DB_FORMATTED_SQL_MAX];
    (void)snprintf(sql, sizeof(sql), "PRAGMA journal_mode=OFF; PRAGMA cache_size=-%zu; BEGIN", cache_kib);
    enum err error = connect_to(data_dir, group, &t->db);
    return error == OK ? vfs_error(sqlite3_exec(t->db, sql, NULL, NULL, NULL)) : error;
}

static int target_execute(const struct target *t, const char *sql)
{
    return sqlite3_exec(t->db, sql, NULL, NULL, NULL);
}

/* Commits, unless there was an error. Returns the first error. */
static enum err target_close(struct target *t, enum err error)
{
    errno = 0;
    if (error == OK) {
        error = vfs_error(target_execute(t, "COMMIT"));
    }
    (void)sqlite3_close(t->db);
    return error;
}

/* Empties the table, and prepares the insertion of rows. */
static int target_prepare(struct target *t, const char *table, int columns)
{
    struct buffer sql = {0};
    const char *insert = NULL;
    sqlite3_stmt *empty = NULL;
    buffer_printf(&sql, "DELETE FROM %s; INSERT INTO %s VALUES(?", table, table);
    for (int i = 1; i < columns; i++) {
        buffer_printf(&sql, ", ?");
    }
    buffer_append(&sql, ")", sizeof(")"));
    int rc = sqlite3_prepare_v2(t->db, (const char *)sql.data, -1, &empty, &insert);
    if (rc == SQLITE_OK) {
        (void)sqlite3_step(empty);
        rc = sqlite3_finalize(empty);
    }
    if (rc == SQLITE_OK) {
        rc = sqlite3_prepare_v2(t->db, insert, -1, &t->insert, NULL);
    }
    buffer_free(&sql);
    return rc;
}

static int target_insert(const struct target *t, sqlite3_stmt *row)
{
    int rc = SQLITE_OK;
    for (int i = 0; rc == SQLITE_OK && i < sqlite3_bind_parameter_count(t->insert); i++) {
        rc = sqlite3_bind_value(t->insert, i + 1, sqlite3_column_value(row, i));
    }
    if (rc != SQLITE_OK) {
        return rc;
    }
    (void)sqlite3_step(t->insert);
    return sqlite3_reset(t->insert);
}

/*
 * Copies a table of the backup in one pass, with the checksums of its rows. With a map, there is a target for each
 * partition, and a row goes to that of its key, which the SQL expression `key` yields. Otherwise there is one target.
 */
static enum err copy_rows(const struct backup *b, const char *table, const struct partition_map *map, const char *key,
                          struct target *targets)
{
    char sql[DB_FORMATTED_SQL_MAX];
    sqlite3_stmt *rows = NULL;
    size_t count = map != NULL ? map->count : 1;
    (void)snprintf(sql, sizeof(sql), "SELECT *, %s FROM %s t", key, table);
    errno = 0;
    int rc = sqlite3_prepare_v2(b->db.handle, sql, -1, &rows, NULL);
    const int key_column = sqlite3_column_count(rows) - 1;
    for (size_t i = 0; rc == SQLITE_OK && i < count; i++) {
        rc = target_prepare(&targets[i], table, key_column);
    }
    while (rc == SQLITE_OK && (rc = sqlite3_step(rows)) == SQLITE_ROW) {
        rc = target_insert(&targets[map != NULL ? partition_map_find(map, db_column_view(rows, key_column)) : 0], rows);
    }
    enum err error = vfs_error(rc == SQLITE_DONE ? SQLITE_OK : rc);
    for (size_t i = 0; i < count; i++) {
        (void)sqlite3_finalize(targets[i].insert);
        targets[i].insert = NULL;
    }
    (void)sqlite3_finalize(rows);
    return error;
}

/* A row of history refers only to earlier rows of the same key, so each partition gets a complete history. */
static enum err distribute_keys(const struct backup *b, const char *data_dir, const struct partition_map *map)
{
    bool has_tails = b->db.format >= KV_FORMAT_CHECKSUMS;
    struct target *targets = mem_zalloc(map->count * sizeof(*targets));
    enum err error = OK;
    for (size_t i = 0; error == OK && i < map->count; i++) {
        error = target_open(&targets[i], data_dir, map->items[i].group, CACHE_KIB / map->count);
        if (error == OK) { /* SQLite sorts the entries when it creates the index again */
            error = vfs_error(target_execute(&targets[i], "DROP INDEX current_lease"));
        }
    }
    if (error == OK) {
        error = copy_rows(b, kv_history_table(has_tails), map, "key", targets);
    }
    if (error == OK && has_tails) {
        error = copy_rows(b, "history_tails", map, "(SELECT key FROM history_rows WHERE change = t.change)", targets);
    }
    if (error == OK) {
        error = copy_rows(b, "current", map, "key", targets);
    }
    for (size_t i = 0; i < map->count; i++) {
        if (error == OK) {
            error = vfs_error(target_execute(&targets[i], KV_LEASE_INDEX));
        }
        error = target_close(&targets[i], error);
    }
    mem_free(targets);
    return error;
}

static enum err copy_other_tables(const struct backup *b, struct target *t)
{
    sqlite3_stmt *names = NULL;
    enum err error =
        vfs_error(sqlite3_prepare_v2(t->db,
                                     "SELECT name FROM sqlite_schema WHERE type = 'table'"
                                     " AND name NOT IN ('current', 'history', 'history_rows', 'history_tails')",
                                     -1, &names, NULL));
    while (error == OK && sqlite3_step(names) == SQLITE_ROW) {
        error = copy_rows(b, (const char *)sqlite3_column_text(names, 0), NULL, "NULL", t);
    }
    int rc = sqlite3_finalize(names);
    return error == OK ? vfs_error(rc) : error;
}

/* ---- the whole ----------------------------------------------------------------------------------- */

enum err restore_groups_begin(const struct backup *b, const char *data_dir, struct problem *problem)
{
    struct target t = {0};
    ASSERT(b->facts.partitions.count > 0 && b->db.format >= DB_FORMAT_0_1);
    struct kv_batch *batch = kv_batch_create_first(b->facts.cluster_id, (unsigned)(b->db.format - DB_FORMAT_0_1));
    enum err error = kv_writer_write_once(data_dir, 0, 0, batch, problem);
    kv_batch_free(&batch);
    if (error != OK) {
        return error;
    }
    error = target_open(&t, data_dir, 0, CACHE_KIB);
    return target_close(&t, error == OK ? copy_other_tables(b, &t) : error);
}

static enum err fill_groups(const struct backup *b, const char *data_dir, const struct configuration *cluster,
                            const struct partition_map *map, struct kv_batch *first, struct problem *problem)
{
    enum err error = OK;
    /* Rows move between tables of one format, so the tables are upgraded last. */
    const unsigned backup_level = (unsigned)(b->db.format - DB_FORMAT_0_1);
    for (const struct partition *p = map->items; error == OK && p < map->items + map->count; p++) {
        if (p->group == 0) {
            add_range(first, p);
        } else {
            error = write_state(data_dir, p, cluster, backup_level, first, problem);
        }
    }
    if (error == OK) {
        error = distribute_keys(b, data_dir, map);
    }
    for (const struct partition *p = map->items; error == OK && p < map->items + map->count; p++) {
        error = p->group != 0 ? link_leases(data_dir, p) : OK;
    }
    for (size_t i = 0; error == OK && b->db.format >= KV_FORMAT_CHECKSUMS && i < partition_map_group_count(map); i++) {
        error = renew_checksums(data_dir, partition_map_group_at(map, i)->group);
    }
    for (const struct partition *p = map->items; error == OK && p < map->items + map->count; p++) {
        if (p->group != 0 && backup_level < cluster->feature_level) {
            error = write_state(data_dir, p, cluster, cluster->feature_level, first, problem);
        }
    }
    return error;
}

enum err restore_groups(const struct backup *b, const struct restore_settings *s, const struct configuration *cluster,
                        struct kv_batch *first, struct problem *problem)
{
    struct partition_map map;
    struct buffer encoded = {0};
    first_map(b, s, &cluster->members[0], &map);
    kv_batch_add_system(first, view_of_text(KV_RANGES_ROW), view_of_text("1"), false);
    enum err error = s->awaited_bytes == NULL ? fill_groups(b, s->data_dir, cluster, &map, first, problem) : OK;
    partition_map_encode(&map, &encoded);
    kv_batch_add_system(first, view_of_text(KV_MAP_ROW), view_of(encoded.data, encoded.size), false);
    kv_batch_add_system(first, view_of_text(KV_SAVED_MAP_ROW), view_of(NULL, 0), true);
    buffer_free(&encoded);
    partition_map_free(&map);
    return error;
}
