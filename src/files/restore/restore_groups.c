/* SPDX-License-Identifier: Apache-2.0 */
/* restore_groups.c: see restore_groups.h. system_rows.h describes the system rows. */
#include "restore_groups.h"

#include "feature.h"
#include "store/kv/kv_rows.h"
#include "store/kv/kv_schema.h"
#include "store/vfs_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/*
 * Makes the first partition map of the new cluster from the backup's map. The groups other than 0 are numbered again
 * from 1 on, in the order of their keys.
 */
static void first_map(const struct partition_map *saved, const struct member *founder, struct partition_map *out)
{
    *out = (struct partition_map){.version = 1, .next_group = 1};
    for (size_t i = 0; i < saved->count; i++) {
        struct partition p = saved->items[i];
        p.group = p.group == 0 ? 0 : out->next_group++;
        p.origin = PARTITION_BEGAN_SO;
        p.first_from = p.first_to = (struct bytes){0};
        p.founder_count = p.group == 0 ? 0 : 1;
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

/* A table without keys, as if entry 1 of term 1 had been applied. */
static enum err begin_table(const char *data_dir, const struct partition *p, const struct configuration *cluster,
                            const struct kv_batch *first, struct problem *problem)
{
    /* The rows move between tables of one format, so the table gets the cluster's feature level. */
    struct kv_batch *batch = kv_batch_create_first(cluster->cluster_id, cluster->feature_level);
    batch->revision = first->revision;
    batch->compact_revision = first->compact_revision;
    batch->members->members[batch->members->count++] = cluster->members[0];
    kv_batch_add_system(batch, view_of_text(KV_RANGES_ROW), view_of_text("1"), false);
    add_range(batch, p);
    enum err error = kv_writer_write_once(data_dir, p->group, 0, batch, problem);
    kv_batch_free(&batch);
    return error;
}

/* The statements that move the keys of a partition from the table of group 0 to its own. ?1 and ?2 are its bounds, ?3
 * is its group as a u32, and ?4 the path of its table. %s is the table with the rows of history. Such a backup has one
 * of these rows for each key, and no tails. An interrupted restore begins again, so no journals are needed. */
static const char *const moves[] = {
    "ATTACH ?4 AS other",
    "PRAGMA main.journal_mode=OFF",
    "PRAGMA other.journal_mode=OFF",
    "BEGIN",
    "INSERT INTO other.current SELECT * FROM main.current WHERE key >= ?1 AND key < ?2",
    "INSERT INTO other.current SELECT * FROM main.current WHERE key >= ?1 AND length(?2) = 0",
    "INSERT INTO other.%s SELECT * FROM main.%s WHERE change IN (SELECT change FROM other.current)",
    ("INSERT INTO other.leases(lease_id, ttl_s, deadline_us, granted_us) "
     "SELECT DISTINCT lease, 1, 1 << 62, 0 FROM other.current WHERE lease <> 0"),
    ("INSERT INTO other.system SELECT * FROM main.system WHERE name = CAST('" KV_EVENTS_FROM_ROW "' AS BLOB)"),
    ("INSERT INTO main.system(name, value) SELECT CAST(printf('" KV_LEASE_ROW_PREFIX "%%u', lease_id) AS BLOB), ?3 "
     "FROM other.leases WHERE true ON CONFLICT(name) DO UPDATE SET value = CAST(value || ?3 AS BLOB)"),
    "DELETE FROM main.%s WHERE change IN (SELECT change FROM other.current)",
    "DELETE FROM main.current WHERE key IN (SELECT key FROM other.current)",
    "COMMIT",
    "PRAGMA main.incremental_vacuum",
};

static int run_move(sqlite3 *db, const char *sql, const struct partition *p, const char *path)
{
    const uint8_t group[] = {(uint8_t)p->group, (uint8_t)(p->group >> 8), 0, 0};
    const struct view blobs[] = {bytes_view(&p->from), bytes_view(&p->to), view_of(group, sizeof(group))};
    sqlite3_stmt *s = NULL;
    int rc = sqlite3_prepare_v2(db, sql, -1, &s, NULL);
    for (int i = 1; rc == SQLITE_OK && i <= sqlite3_bind_parameter_count(s); i++) {
        if (i <= (int)ARRAY_COUNT(blobs)) {
            db_bind_blob(s, i, blobs[i - 1]);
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

static enum err move_keys(const char *data_dir, const struct partition *p, const char *history)
{
    char *to = NULL;
    sqlite3 *db = NULL;
    enum err error = kv_path(data_dir, p->group, 0, &to);
    if (error != OK) {
        return error;
    }
    error = connect_to(data_dir, 0, &db);
    for (size_t i = 0; error == OK && i < ARRAY_COUNT(moves); i++) {
        char *sql = sqlite3_mprintf(moves[i], history, history);
        error = vfs_error(sql == NULL ? SQLITE_NOMEM : run_move(db, sql, p, to));
        sqlite3_free(sql);
    }
    (void)sqlite3_close(db);
    mem_free(to);
    return error;
}

/* The moves have added rows to `leases` and `system`, and have changed only such new rows. These have no checksum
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

enum err restore_groups(const char *data_dir, const struct partition_map *saved, const struct configuration *cluster,
                        struct kv_batch *first, struct problem *problem)
{
    struct partition_map map;
    struct buffer encoded = {0};
    enum err error = OK;
    first_map(saved, &cluster->members[0], &map);
    kv_batch_add_system(first, view_of_text(KV_RANGES_ROW), view_of_text("1"), false);
    for (const struct partition *p = map.items; error == OK && p < map.items + map.count; p++) {
        if (p->group == 0) {
            add_range(first, p);
        } else {
            error = begin_table(data_dir, p, cluster, first, problem);
            if (error == OK) {
                error = move_keys(data_dir, p, kv_history_table(cluster->feature_level >= FEATURE_LEVEL_0_3));
            }
        }
    }
    for (size_t i = 0;
         error == OK && cluster->feature_level >= FEATURE_LEVEL_0_3 && i < partition_map_group_count(&map); i++) {
        error = renew_checksums(data_dir, partition_map_group_at(&map, i)->group);
    }
    partition_map_encode(&map, &encoded);
    kv_batch_add_system(first, view_of_text(KV_MAP_ROW), view_of(encoded.data, encoded.size), false);
    kv_batch_add_system(first, view_of_text(KV_SAVED_MAP_ROW), view_of(NULL, 0), true);
    buffer_free(&encoded);
    partition_map_free(&map);
    return error;
}
