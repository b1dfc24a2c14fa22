/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_writer.c: the one connection that writes to a group's KV table and runs its checkpoints. A batch is one
 * transaction: history in the order of changes, newest states in key order, members, applied_index.
 *
 * With synchronous=FULL a committed batch is durable. So its applied_index may be reported, and the log may be trimmed
 * up to it (traps 18 and 59).
 */
#include "store/host_files.h"
#include "kv_batch.h"
#include "kv_compact.h"
#include "kv_tombstones.h"
#include "kv_damage.h"
#include "kv_partitions.h"
#include "kv_schema.h"
#include "store/migrate/formats.h"
#include "store/migrate/kv_backfill.h"
#include "kv_snapshot.h"
#include "space.h"
#include "store/sqlite/purge.h"
#include "store/sqlite/saved_pages.h"
#include "store/sqlite/vfs_file.h"

#include <stdio.h>
#include <string.h>

#define KV_WRITER_CACHE_KIB 8192
/*
 * Changed pages stay in the cache until the commit, also beyond its limit. Once they fill it, SQLite reads the inner
 * pages of a table again for each row. So the limit is raised to this value during a batch.
 */
#define KV_WRITER_BATCH_CACHE_KIB (256 << 10)
#define KV_BUSY_TIMEOUT_MS        50
#ifndef HOLDFAST_SMALL_BOUNDS
#define KV_WAL_HARD_BYTES (16 << 20) /* checkpoint past this, unless it is postponed; an idle writer always runs one */
#else                                /* the simulator: checkpoints come within seconds */
#define KV_WAL_HARD_BYTES (256 << 10)
#endif
/* A batch and the slices that it owes change many of the same pages. They share a checkpoint, up to this size. */
#define KV_WAL_COMPACTING_BYTES (UINT64_C(4) * KV_WAL_HARD_BYTES)
#define KV_WAL_KEEP_BYTES       (128 << 20) /* one batch of 20,000 changes among 1 M keys takes 111 MiB */
#define KV_WAL_WARN_BYTES       (256 << 20)
_Static_assert(KV_WAL_COMPACTING_BYTES < KV_WAL_KEEP_BYTES && KV_WAL_KEEP_BYTES < KV_WAL_WARN_BYTES,
               "a WAL is copied before it is truncated, and only a pinned one is worth a warning");
#define KV_NAME_MAX 48
#define KV_SAVED_SCARCE_BYTES \
    (UINT64_C(16) << 20) /* of saved pages for one snapshot while the disk is short of space */

#define DROPPED_ROWS "FROM history WHERE change > ?1 AND change <= ?2 AND key >= ?3 AND (length(?4) = 0 OR key < ?4)"

struct kv_writer {
    struct db db;
    uint32_t group;
    uint64_t generation;
    struct saved_pages *frozen[KV_FROZEN_SLOTS]; /* NULL: the slot is not in use */
    uint64_t postponed_at;                       /* the number of commits when the checkpoint was postponed; 0: never */
    struct kv_compact compact;
    struct kv_backfill backfill;
    struct purge purge;
    struct kv_meta_row meta;
    struct kv_cursor meta_reads; /* reads `meta` again after an upgrade, which adds columns */
    struct kv_inserter history, current, leases, system;
    const struct kv_batch *batch; /* the batch that is being written */
    sqlite3_stmt *members_clear, *member_insert;
    sqlite3_stmt *member_drain; /* prepared when it is needed: the column exists since format 3 */
    sqlite3_stmt *removed_clear, *removed_insert;
    sqlite3_stmt *removal_write, *zone_write; /* prepared at their first use */
    sqlite3_stmt *policy_write, *declared_clear, *declared_insert;
    sqlite3_stmt *lease_delete;
    /* prepared when they are needed: the tables exist since format 4 */
    sqlite3_stmt *system_delete, *partition_write;
    sqlite3_stmt *current_drop;
    struct kv_deleter history_drop;
};

/* Makes group-<g>/ and the link kv.db for operators. */
static enum err folder_make(const char *data_dir, uint32_t group, struct problem *problem)
{
    size_t size = strlen(data_dir) + KV_NAME_MAX;
    char *folder = mem_alloc(size);
    (void)snprintf(folder, size, "%s/group-%" PRIu32, data_dir, group);
    enum err error = host_folder_make(folder);
    if (error != OK) {
        problem_set(problem, "the folder %s cannot be made: %s", folder, err_text(error));
    }
    mem_free(folder);
    return error;
}

static void link_make(const char *data_dir, uint32_t group, uint64_t generation)
{
    char target[KV_NAME_MAX];
    size_t size = strlen(data_dir) + KV_NAME_MAX;
    char *path = mem_alloc(size);
    (void)snprintf(path, size, "%s/group-%" PRIu32 "/kv.db", data_dir, group);
    (void)snprintf(target, sizeof(target), "kv-%" PRIu64 ".db", generation);
    if (host_link_make(path, target) != OK) {
        /* Only operators use the link, so the node goes on without it. */
        log_event(LOG_WARNING, "link cannot be made", "path=\"%s\" target=%s", path, target);
    }
    mem_free(path);
}

static enum err prepare_all(struct kv_writer *w)
{
    const struct {
        sqlite3_stmt **out;
        const char *sql;
    } list[] = {
        {&w->members_clear, "DELETE FROM members"},
        {&w->member_insert, "INSERT INTO members(position, member_id, name, peer, client, "
                            "voter_incoming, voter_outgoing, leaving, added_as) "
                            "VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)"},
        {&w->removed_clear, "DELETE FROM removed_members"},
        {&w->removed_insert, "INSERT INTO removed_members(position, member_id) VALUES(?1, ?2)"},
        {&w->policy_write, "UPDATE wish SET voters = ?1, heal_after_s = ?2, paused = ?3"},
        {&w->declared_clear, "DELETE FROM declared_members"},
        {&w->declared_insert, "INSERT INTO declared_members(position, member_id, peer, learner) "
                              "VALUES(?1, ?2, ?3, ?4)"},
        {&w->lease_delete, "DELETE FROM leases WHERE lease_id = ?1"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(list); i++) {
        enum err error = db_prepare(&w->db, list[i].sql, list[i].out);
        if (error != OK) {
            return error;
        }
    }
    w->history = (struct kv_inserter){.db = &w->db, .table = TABLE_HISTORY};
    w->current = (struct kv_inserter){.db = &w->db, .table = TABLE_CURRENT};
    w->leases = (struct kv_inserter){.db = &w->db, .table = TABLE_LEASES};
    w->system = (struct kv_inserter){.db = &w->db, .table = TABLE_SYSTEM};
    w->meta.writes = (struct kv_inserter){.db = &w->db, .table = TABLE_META};
    w->meta_reads = (struct kv_cursor){.db = &w->db, .table = TABLE_META};
    w->history_drop = (struct kv_deleter){.db = &w->db, .condition = "change IN (SELECT change " DROPPED_ROWS ")"};
    w->backfill.meta = &w->meta;
    return db_error(&w->db, kv_rows_add_function(w->db.handle), "open");
}

/* ---- opening ----------------------------------------------------------------------------------- */

/*
 * If the last process ended at a failed sync, the WAL may have frames that are only in the kernel's cache, and that no
 * later sync writes (trap 20). The checkpoint at the start would copy them. After a power cut the frames before them
 * would then hide a part of the new pages.
 */
static enum err wal_rewrite(const char *path)
{
    char *wal = db_path_with(path, "-wal");
    enum err error = vfs_file_rewrite(wal);
    mem_free(wal);
    return error == ERR_DISK_FULL ? OK : error; /* a node with a full disk must be able to start */
}

enum err kv_writer_open(const char *data_dir, uint32_t group, uint64_t generation, struct kv_writer **out,
                        struct kv_meta *meta, struct problem *problem)
{
    struct kv_writer *w = mem_zalloc(sizeof(*w));
    struct kv_meta found = {0};
    char *path = NULL;
    bool created = false;
    problem->text[0] = '\0';
    w->group = group;
    w->generation = generation;
    enum err error = folder_make(data_dir, group, problem);
    if (error != OK) {
        goto out;
    }
    error = kv_generation_remove(data_dir, group, KV_GENERATION_EMPTY);
    if (error != OK) {
        goto out;
    }
    error = kv_path(data_dir, group, generation, &path);
    if (error != OK) {
        goto out;
    }
    error = wal_rewrite(path);
    if (error != OK) {
        goto out;
    }
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Woverlength-strings" /* gcc and clang have no limit of 4095 characters */
    static const char schema[] = KV_TABLES KV_VIEWS;
#pragma GCC diagnostic pop
    const struct db_settings settings = {
        .path = path,
        .name = "kv.db",
        .application_id = DB_APPLICATION_KV,
        .format = KV_DB_FORMAT,
        .first_format = DB_FORMAT_0_1,
        .schema = schema,
        .complete_schema = kv_meta_add_checksums,
        .schema_format = DB_FORMAT_OF_NEW_FILES,
        .upgrades = formats_kv_upgrades,
        .cache_kib = KV_WRITER_CACHE_KIB,
        .busy_timeout_ms = KV_BUSY_TIMEOUT_MS,
        .idle_bytes = 0,
        .limit_bytes = KV_WAL_HARD_BYTES,
        .keep_bytes = KV_WAL_KEEP_BYTES,
        .warn_bytes = KV_WAL_WARN_BYTES,
    };
    error = db_open(&w->db, &settings, &created, problem);
    if (error != OK) {
        goto out;
    }
    w->db.cold.is_enabled = true;
    error = prepare_all(w);
    if (error != OK) {
        goto out;
    }
    error = kv_meta_read(&w->db, &found, &w->meta.state);
    w->db.is_new = found.applied_index == 0;
    if (error != OK) {
        goto out;
    }
    if (!created) {
        error = kv_damage_check_wal(&w->db, found.applied_index);
        if (error != OK) {
            goto out;
        }
    }
    error = kv_compact_open(&w->compact, &w->meta);
    if (error != OK) {
        goto out;
    }
    error = db_drop_statistics(&w->db);
    if (error != OK) {
        goto out;
    }
    error = db_checkpoint_all(&w->db);
    if (error != OK) {
        goto out;
    }
    error = db_remember_names(&w->db);
out:
    if (error != OK) {
        if (error == ERR_CORRUPT && w->db.damage[0] != '\0') {
            problem_set(problem, "%s/group-%" PRIu32 KV_IS_DAMAGED "%s", data_dir, group, w->db.damage);
        } else if (problem->text[0] == '\0') {
            problem_set(problem, "%s/group-%" PRIu32 "/kv.db cannot be used: %s", data_dir, group, err_text(error));
        }
        kv_writer_close(&w);
    } else {
        if (generation != KV_GENERATION_EMPTY) {
            link_make(data_dir, group, generation);
        }
        found.generation = generation;
        *meta = found;
        *out = w;
    }
    mem_free(path);
    return error;
}

void kv_writer_leave(struct kv_writer **w)
{
    if (*w != NULL) {
        db_keep_wal(&(*w)->db);
    }
    kv_writer_close(w);
}

void kv_writer_close(struct kv_writer **w)
{
    struct kv_writer *writer = *w;
    *w = NULL;
    if (writer != NULL) {
        for (uint32_t slot = 0; slot < KV_FROZEN_SLOTS; slot++) {
            saved_pages_end(&writer->frozen[slot]);
        }
        kv_compact_free(&writer->compact);
        kv_backfill_free(&writer->backfill);
        purge_free(&writer->purge);
        db_close(&writer->db);
        mem_free(writer);
    }
}

/* ---- snapshots --------------------------------------------------------------------------------- */

static bool is_frozen(const struct kv_writer *w)
{
    bool frozen = false;
    for (size_t slot = 0; slot < KV_FROZEN_SLOTS; slot++) {
        frozen = frozen || w->frozen[slot] != NULL;
    }
    return frozen;
}

static enum err on_write(void *context, struct db_page_write write)
{
    struct kv_writer *w = context;
    enum err error = OK;
    purge_on_write(&w->purge, write);
    for (size_t slot = 0; error == OK && slot < KV_FROZEN_SLOTS; slot++) {
        error = w->frozen[slot] != NULL ? saved_pages_on_write(w->frozen[slot], write) : OK;
    }
    return error;
}

/* Call it when a freeze or a purge has begun or ended. At other times, commits pay nothing for either. */
static void follow_writes(struct kv_writer *w)
{
    db_follow_writes(&w->db, is_frozen(w) || w->purge.stage == PURGE_WIPES ? on_write : NULL, w);
}

enum err kv_writer_freeze(struct kv_writer *w, const char *data_dir, uint32_t slot, struct kv_frozen *out)
{
    ASSERT(slot < KV_FROZEN_SLOTS && w->frozen[slot] == NULL);
    char *path = NULL;
    *out = (struct kv_frozen){.group = w->group, .slot = slot, .generation = w->generation};
    enum err error = kv_slot_path(data_dir, w->group, slot, KV_SLOT_PAGES, &path);
    if (error == OK) {
        error = saved_pages_begin(&w->db, path, &w->frozen[slot], &out->page_count);
    }
    mem_free(path);
    follow_writes(w);
    return error;
}

void kv_writer_thaw(struct kv_writer *w, uint32_t slot)
{
    ASSERT(slot < KV_FROZEN_SLOTS);
    saved_pages_end(&w->frozen[slot]);
    follow_writes(w);
}

static uint64_t saved_pages_max(const struct saved_pages *s, const struct disk_usage *disk)
{
    if (disk->low) {
        return KV_SAVED_SCARCE_BYTES;
    }
    return disk->tight ? space_for_saved_pages(disk->room_bytes, saved_pages_written_bytes(s)) : UINT64_MAX;
}

void kv_writer_limit_saved_pages(struct kv_writer *w, const struct disk_usage *disk)
{
    for (size_t slot = 0; slot < KV_FROZEN_SLOTS; slot++) {
        if (w->frozen[slot] != NULL) {
            saved_pages_set_limit(w->frozen[slot], saved_pages_max(w->frozen[slot], disk));
        }
    }
}

/* ---- writing ----------------------------------------------------------------------------------- */

static enum err write_history(struct kv_writer *w, const struct kv_batch *batch)
{
    struct kv_batch_cursor at;
    struct kv_history row;
    enum err error = OK;
    kv_batch_history_start(batch, &at);
    while (error == OK && kv_batch_history_next(&at, &row)) {
        error = kv_insert_history(&w->history, &row, at.left + 1);
    }
    return error;
}

/* Call before write_current, which updates those of the keys that were written again since the deletion. */
static enum err write_deleted(struct kv_writer *w, const struct kv_batch *batch)
{
    const struct kv_tombstone_tables tables = {
        .rows = &w->compact.rows, .keys = &w->compact.keys, .history = &w->history, .current = &w->current};
    enum err error = OK;
    for (const struct kv_deleted_keys *d = batch->deleted; error == OK && d != NULL; d = d->next) {
        error = kv_tombstones_write(&tables, d);
    }
    return error;
}

/* Starts to read the pages of the next rows, so that the disk works on them in parallel. */
static enum err prefetch_current(struct kv_writer *w, struct kv_batch_cursor at)
{
    struct kv_current row;
    enum err error = OK;
    for (size_t i = 0; error == OK && i < EXTENTS_IN_FLIGHT && kv_batch_current_next(&at, &row); i++) {
        error = kv_cursor_prefetch(&w->compact.keys, (union kv_cell){.bytes = row.key});
    }
    return error;
}

static enum err write_current(struct kv_writer *w, const struct kv_batch *batch)
{
    struct kv_batch_cursor at;
    struct kv_current row;
    enum err error = OK;
    kv_batch_current_start(batch, &at);
    while (error == OK && kv_batch_current_next(&at, &row)) {
        if (at.left % EXTENTS_IN_FLIGHT == 0 && cold_reads_are_likely(&w->db.cold)) {
            error = prefetch_current(w, at);
        }
        if (error == OK) {
            error = kv_insert_current(&w->current, &row);
        }
    }
    return error;
}

static enum err write_draining(struct kv_writer *w, size_t position)
{
    enum err error = db_prepare_once(&w->db, "UPDATE members SET draining = 1 WHERE position = ?1", &w->member_drain);
    if (error == OK) {
        db_bind_u64(w->member_drain, 1, position);
        error = db_run(&w->db, w->member_drain);
    }
    return error;
}

/* Writes the columns that format 5 has added to `members` and `wish`. */
static enum err write_zones(struct kv_writer *w, const struct configuration *c)
{
    enum err error = db_prepare_once(&w->db, "UPDATE wish SET remove_after_s = ?1", &w->removal_write);
    if (error != OK) {
        return error;
    }
    db_bind_u64(w->removal_write, 1, c->policy.remove_after_s);
    error = db_run(&w->db, w->removal_write);
    if (error != OK) {
        return error;
    }
    error = db_prepare_once(&w->db,
                            "UPDATE members SET zone = ?2, leader_priority = ?3, joined_as = ?4 WHERE position = ?1",
                            &w->zone_write);
    for (size_t i = 0; error == OK && i < c->count; i++) {
        db_bind_u64(w->zone_write, 1, i + 1);
        db_bind_text(w->zone_write, 2, c->members[i].zone);
        db_bind_u64(w->zone_write, 3, (uint8_t)(c->members[i].preference + LEADER_PRIORITY_DEFAULT));
        db_bind_u64(w->zone_write, 4, c->members[i].joined_as);
        error = db_run(&w->db, w->zone_write);
    }
    return error;
}

static enum err write_members(struct kv_writer *w, const struct configuration *c)
{
    w->meta.state.cluster_id = c->cluster_id;
    w->meta.state.members_checksum = kv_members_checksum(c);
    enum err error = db_run(&w->db, w->members_clear);
    for (size_t i = 0; error == OK && i < c->count; i++) {
        const struct member *m = &c->members[i];
        sqlite3_stmt *s = w->member_insert;
        db_bind_u64(s, 1, i + 1);
        db_bind_u64(s, 2, m->id);
        db_bind_text(s, 3, m->name);
        db_bind_text(s, 4, m->peer);
        db_bind_text(s, 5, m->client);
        db_bind_u64(s, 6, m->voter_incoming ? 1 : 0);
        db_bind_u64(s, 7, m->voter_outgoing ? 1 : 0);
        db_bind_u64(s, 8, m->leaving ? 1 : 0);
        db_bind_u64(s, 9, m->added_as);
        error = db_run(&w->db, s);
        if (error == OK && m->draining) {
            error = write_draining(w, i + 1);
        }
    }
    if (error != OK) {
        return error;
    }
    error = db_run(&w->db, w->removed_clear);
    for (size_t i = 0; error == OK && i < c->removed_count; i++) {
        db_bind_u64(w->removed_insert, 1, i + 1);
        db_bind_u64(w->removed_insert, 2, c->removed[i]);
        error = db_run(&w->db, w->removed_insert);
    }
    if (error != OK) {
        return error;
    }
    db_bind_u64(w->policy_write, 1, c->policy.voters);
    db_bind_u64(w->policy_write, 2, c->policy.heal_after_s);
    db_bind_u64(w->policy_write, 3, c->policy.paused ? 1 : 0);
    error = db_run(&w->db, w->policy_write);
    if (error != OK) {
        return error;
    }
    error = db_run(&w->db, w->declared_clear);
    for (size_t i = 0; error == OK && i < c->declared_count; i++) {
        db_bind_u64(w->declared_insert, 1, i + 1);
        db_bind_u64(w->declared_insert, 2, c->declared[i].id);
        db_bind_text(w->declared_insert, 3, c->declared[i].peer);
        db_bind_u64(w->declared_insert, 4, c->declared[i].learner ? 1 : 0);
        error = db_run(&w->db, w->declared_insert);
    }
    if (error != OK) {
        return error;
    }
    return c->feature_level >= FEATURE_LEVEL_0_3 ? write_zones(w, c) : OK;
}

/* Runs a deletion of one row, and then writes the new row unless `cells` is NULL. Keeps *count equal to the number of
 * rows. */
static enum err replace_counted(struct kv_inserter *in, sqlite3_stmt *deletion, const union kv_cell *cells,
                                uint64_t *count)
{
    enum err error = db_run(in->db, deletion);
    *count += (uint64_t)(cells != NULL) - (uint64_t)sqlite3_changes(in->db->handle);
    return error == OK && cells != NULL ? kv_insert(in, cells, 1) : error;
}

static enum err write_leases(struct kv_writer *w, const struct kv_batch *batch)
{
    struct kv_batch_cursor at;
    struct kv_lease row;
    bool ended = false;
    enum err error = OK;
    kv_batch_lease_start(batch, &at);
    while (error == OK && kv_batch_lease_next(&at, &row, &ended)) {
        const union kv_cell cells[] = {{(uint64_t)row.id}, {(uint64_t)row.ttl_s}, {row.deadline_us}, {row.granted_us}};
        db_bind_i64(w->lease_delete, 1, row.id);
        error = replace_counted(&w->leases, w->lease_delete, ended ? NULL : cells, &w->meta.state.lease_count);
    }
    return error;
}

static enum err write_system(struct kv_writer *w, const struct kv_batch *batch)
{
    struct kv_batch_cursor at;
    struct view name;
    struct view value;
    bool removed = false;
    enum err error =
        batch->system_count > 0 ? db_prepare_once(&w->db, "DELETE FROM system WHERE name = ?1", &w->system_delete) : OK;
    kv_batch_system_start(batch, &at);
    while (error == OK && kv_batch_system_next(&at, &name, &value, &removed)) {
        const union kv_cell cells[] = {{.bytes = name}, {.bytes = value}};
        db_bind_blob(w->system_delete, 1, name);
        error = replace_counted(&w->system, w->system_delete, removed ? NULL : cells, &w->meta.state.system_count);
        if (error == OK && !removed && view_equal(name, view_of_text(KV_MAP_ROW))) {
            error = kv_partitions_write(&w->db, &w->partition_write, value);
        }
    }
    return error;
}

static void bind_dropped(sqlite3_stmt *s, const void *context)
{
    const struct kv_dropped *d = context;
    db_bind_u64(s, 1, d->after);
    db_bind_u64(s, 2, d->through);
    db_bind_blob(s, 3, bytes_view(&d->from));
    db_bind_blob(s, 4, bytes_view(&d->to));
}

static enum err write_dropped(struct kv_writer *w, const struct kv_dropped *d)
{
    if (d->through == 0) {
        return OK;
    }
    enum err error =
        db_prepare_once(&w->db, "DELETE FROM current WHERE key IN (SELECT key " DROPPED_ROWS ")", &w->current_drop);
    if (error == OK) {
        bind_dropped(w->current_drop, d);
        error = db_run(&w->db, w->current_drop);
    }
    return error == OK ? kv_delete_history(&w->history_drop, bind_dropped, d) : error;
}

static enum err follow_level(struct kv_writer *w, unsigned feature_level)
{
    const int before = w->db.format, wanted = DB_FORMAT_0_1 + (int)feature_level;
    bool is_new_and_newer = w->meta.state.applied_index == 0 && wanted < before && before == DB_FORMAT_OF_NEW_FILES;
    enum err error = is_new_and_newer ? formats_kv_rewind(&w->db) : OK;
    if (error != OK) {
        return error;
    }
    error = db_raise_format(&w->db, wanted);
    return error == OK && w->db.format != before ? kv_state_read(&w->meta_reads, &w->meta.state) : error;
}

static enum err write_batch(void *context)
{
    struct kv_writer *w = context;
    const struct kv_batch *batch = w->batch;
    bool pays_first = kv_compact_pays_first(&w->compact);
    enum err error = pays_first ? kv_compact_pay(&w->compact, batch) : OK;
    if (error != OK) {
        return error;
    }
    if (batch->members != NULL) {
        error = follow_level(w, batch->members->feature_level);
        if (error != OK) {
            return error;
        }
    }
    error = write_history(w, batch);
    if (error != OK) {
        return error;
    }
    error = write_deleted(w, batch);
    if (error != OK) {
        return error;
    }
    error = write_current(w, batch);
    if (error != OK) {
        return error;
    }
    error = write_dropped(w, &batch->dropped);
    if (error != OK) {
        return error;
    }
    error = write_leases(w, batch);
    if (error != OK) {
        return error;
    }
    if (batch->members != NULL) {
        error = write_members(w, batch->members);
        if (error != OK) {
            return error;
        }
    }
    error = write_system(w, batch);
    if (error != OK) {
        return error;
    }
    error = pays_first ? OK : kv_compact_pay(&w->compact, batch);
    if (error != OK) {
        return error;
    }
    w->meta.state.applied_index = batch->applied_index;
    w->meta.state.applied_term = batch->applied_term;
    w->meta.state.revision = batch->revision;
    w->meta.state.compact_revision = batch->compact_revision;
    w->meta.state.cluster_time_us = batch->cluster_time_us;
    w->meta.state.digest = batch->digest;
    return kv_meta_write(&w->meta);
}

/* If a batch had clearly more keys than pages, the next one may change many of these pages again. Then they stay in the
 * cache. Only group 0 keeps them, so that this memory does not grow with the number of partitions. */
static uint64_t cache_after_batch_kib(const struct kv_writer *w, uint64_t keys, uint32_t cut_permille)
{
    uint64_t least_kib = mem_cut(KV_WRITER_CACHE_KIB, cut_permille);
    uint64_t pages = w->db.commit_pages;
    uint64_t kib = pages * (DB_PAGE_BYTES / 1024);
    bool keep =
        w->group == 0 && keys > pages + pages / 2 && kib * 1024 <= mem_cut(KV_WRITER_KEPT_BYTES_MAX, cut_permille);
    return keep && kib > least_kib ? kib : least_kib;
}

/*
 * Whether the checkpoint after this batch should wait for the next one. That pays if most pages of the batch are old
 * ones, which the next batch may change again. One checkpoint then copies them for both.
 */
static bool may_share_checkpoint(const struct kv_writer *w, const struct kv_batch *batch, uint64_t kept_kib)
{
    bool alone_in_wal = w->db.wal_frames <= w->db.commit_pages;
    return alone_in_wal && kept_kib > KV_WRITER_CACHE_KIB && kept_kib * 1024 > 2 * batch->history_bytes;
}

enum err kv_writer_write(struct kv_writer *w, const struct kv_batch *batch)
{
    enum err error = w->db.failed ? db_failure(&w->db) : kv_compact_charge(&w->compact, batch);
    if (error == OK) {
        error = db_set_cache(&w->db, KV_WRITER_BATCH_CACHE_KIB);
    }
    if (error == OK) {
        w->batch = batch;
        error = kv_meta_transaction(&w->meta, true, write_batch, w);
    }
    kv_compact_settle(&w->compact, error);
    if (error == OK) {
        kv_compact_want(&w->compact, batch->compact_revision);
    }
    if (w->db.failed) {
        return error;
    }
    uint64_t kept_kib = cache_after_batch_kib(w, error == OK ? batch->current_count : 0, batch->memory_cut_permille);
    if (may_share_checkpoint(w, batch, kept_kib)) {
        w->postponed_at = w->db.figures.commits;
    }
    enum err lowered = db_set_cache(&w->db, kept_kib);
    return error != OK ? error : lowered;
}

enum err kv_writer_write_once(const char *data_dir, uint32_t group, uint64_t generation, const struct kv_batch *batch,
                              struct problem *problem)
{
    struct kv_writer *w = NULL;
    struct kv_meta *meta = mem_zalloc(sizeof(*meta));
    enum err error = kv_writer_open(data_dir, group, generation, &w, meta, problem);
    mem_free(meta);
    if (error != OK) {
        return error;
    }
    error = kv_writer_write(w, batch);
    kv_writer_close(&w);
    return error;
}

bool kv_writer_postpones_checkpoint(const struct kv_writer *w)
{
    return w->postponed_at != 0 && w->postponed_at == w->db.figures.commits;
}

enum err kv_writer_compact_slice(struct kv_writer *w)
{
    return kv_compact_slice(&w->compact);
}

bool kv_writer_has_checksums(const struct kv_writer *w)
{
    return w->meta.state.has_checksums && !w->meta.state.lacks_checksums;
}

bool kv_writer_lacks_checksums(const struct kv_writer *w)
{
    return w->meta.state.lacks_checksums;
}

enum err kv_writer_backfill_slice(struct kv_writer *w)
{
    return kv_backfill_slice(&w->backfill);
}

bool kv_writer_is_damaged(const struct kv_writer *w)
{
    return w->db.damage[0] != '\0';
}

enum err kv_writer_mark_damaged(const struct kv_writer *w, const char **reason)
{
    return kv_damage_mark_db(&w->db, reason);
}

void kv_writer_hold(struct kv_writer *w, int64_t revision)
{
    kv_compact_hold(&w->compact, revision);
}

void kv_writer_set_compact_bounds(struct kv_writer *w, const struct kv_compact_bounds *bounds)
{
    w->compact.bounds = *bounds;
}

void kv_writer_defer_compaction(struct kv_writer *w, bool defers)
{
    kv_compact_defer(&w->compact, defers);
}

bool kv_writer_has_dead_rows(const struct kv_writer *w)
{
    return w->compact.done < w->compact.wanted;
}

bool kv_writer_compacting(const struct kv_writer *w)
{
    return kv_compact_is_due(&w->compact);
}

bool kv_writer_owes_compaction(const struct kv_writer *w)
{
    return w->compact.debt > 0;
}

int64_t kv_writer_compacted(const struct kv_writer *w)
{
    return w->compact.done;
}

enum err kv_writer_maintain(struct kv_writer *w, bool idle)
{
    w->db.settings.limit_bytes = kv_writer_owes_compaction(w) ? KV_WAL_COMPACTING_BYTES : KV_WAL_HARD_BYTES;
    enum err error = !idle && kv_writer_postpones_checkpoint(w) ? OK : db_maintain(&w->db, idle);
    return error == OK ? db_check_names(&w->db) : error;
}

enum err kv_writer_prepare_restart(struct kv_writer *w, bool *pinned)
{
    *pinned = false;
    return kv_writer_postpones_checkpoint(w) ? OK : db_prepare_restart(&w->db, pinned);
}

bool kv_writer_is_being_copied(const struct kv_writer *w)
{
    for (size_t slot = 0; slot < KV_FROZEN_SLOTS; slot++) {
        if (w->frozen[slot] != NULL && slot != KV_SCRUB_SLOT) {
            return true;
        }
    }
    return false;
}

enum err kv_writer_give_back(struct kv_writer *w, bool scarce, bool *more)
{
    *more = false;
    /* Each page that moves would have to be saved. Only a scrub takes too long to wait for. */
    return kv_writer_is_being_copied(w) ? OK : db_give_back(&w->db, scarce, more);
}

enum err kv_writer_purge_slice(struct kv_writer *w, bool *done)
{
    ASSERT(!kv_writer_is_being_copied(w));
    *done = false;
    /* The saved pages of a scrub have dead data too. It continues on the live table. */
    enum err error = w->frozen[KV_SCRUB_SLOT] != NULL ? saved_pages_abandon(w->frozen[KV_SCRUB_SLOT]) : OK;
    if (error == OK) {
        error = purge_slice(&w->purge, &w->db, done);
    }
    follow_writes(w);
    return error;
}

void kv_writer_release_idle(struct kv_writer *w)
{
    db_release_idle(&w->db);
}

uint64_t kv_writer_commit_pages(const struct kv_writer *w)
{
    return w->db.commit_pages;
}

void kv_writer_figures(struct kv_writer *w, struct db_figures *out)
{
    db_figures(&w->db, out);
}
