/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore.c: see restore.h. The *table* (kv.db) is a copy of the backup with the new cluster's membership in it.
 * raft.db looks as it does after a node has installed a snapshot: an empty log that starts after the table. The same
 * code as in the daemon makes both files.
 *
 * Keys keep their values, revisions and versions. History stays readable only if the revision is not raised. A lease
 * starts again with its whole time to live, because its owner could not renew it while the cluster was down. Terms and
 * log indexes continue from those in the backup.
 *
 * Steps, each durable before the next:
 *   1. the file `restoring` is made: from here on holdfastd refuses the directory
 *   2. the tables and raft.db are made: after a crash the next restore removes them and starts again
 *   3. `restoring` is removed: from here on it is the data directory of the restored node
 */
#include "restore.h"

#include "auth_jump.h"
#include "feature.h"
#include "files/backup/backup.h"
#include "store/host_files.h"
#include "store/kv/kv_schema.h"
#include "data_dir.h"
#include "restore_folder.h"
#include "restore_groups.h"
#include "store/sqlite/vfs_file.h"

#include <stdio.h>
#include <string.h>

#define RESTORE_GROUP 0

/* ---- the table ----------------------------------------------------------------------------------- */

struct table_copy {
    struct vfs_file *from, *to;
    bool evicts;
    uint64_t evicted_at; /* the offset at which `from` last left the page cache */
};

/* A piece has about HOST_EVICT_WRITTEN_BYTES. */
static enum err write_piece(void *context, uint64_t offset, struct view bytes)
{
    struct table_copy *copy = context;
    enum err error = vfs_file_write(copy->to, offset, bytes.data, bytes.size);
    if (error != OK || !copy->evicts) {
        return error;
    }
    if (offset - copy->evicted_at >= HOST_EVICT_READ_BYTES) {
        copy->evicted_at = offset;
        error = vfs_file_evict(copy->from);
    }
    return error == OK ? vfs_file_evict(copy->to) : error;
}

/* As backup_read_all. ERR_CHECKSUM: the file has changed since it was checked. */
static enum err read_unchanged(const struct backup *b, backup_piece_fn *piece, void *context)
{
    uint8_t sha256[SHA256_BYTES];
    enum err error = backup_read_all(b, piece, context, sha256);
    return error != OK || b->facts.own || memcmp(sha256, b->sha256, sizeof(sha256)) == 0 ? error : ERR_CHECKSUM;
}

static enum err check_room(const char *data_dir, uint64_t copied_bytes, struct problem *problem)
{
    uint64_t free_bytes = 0;
    uint64_t needed = copied_bytes + RESTORE_ROOM_BYTES;
    enum err error = host_free_bytes(data_dir, &free_bytes);
    if (error == OK && free_bytes < needed) {
        problem_set(problem, "data_dir %s has %" PRIu64 " bytes free, the restore needs %" PRIu64, data_dir, free_bytes,
                    needed);
        error = ERR_DISK_FULL;
    }
    return error;
}

/* A moved file stays open in `b`, which is closed only after SQLite's connections to the table (trap 57). */
static enum err copy_table(const struct backup *b, const struct restore_settings *s, struct problem *problem)
{
    const char *data_dir = s->data_dir;
    struct table_copy copy = {.from = b->file, .evicts = b->facts.bytes > RESTORE_CACHED_BYTES_MAX};
    char *path = NULL;
    char *folder = NULL;
    enum err error = vfs_path(data_dir, "group-0", &folder);
    if (error != OK) {
        goto out;
    }
    error = host_folder_make(folder);
    if (error != OK) {
        goto out;
    }
    error = kv_path(data_dir, RESTORE_GROUP, 0, &path);
    if (error != OK) {
        goto out;
    }
    error = vfs_file_open_write(path, &copy.to);
    if (error != OK) {
        goto out;
    }
    if (s->may_move && host_file_replace(b->path, path)) {
        vfs_file_close(&copy.to);
        error = vfs_file_open_write(path, &copy.to);
    } else {
        error = check_room(data_dir, b->facts.bytes, problem);
        if (error == OK) {
            error = read_unchanged(b, write_piece, &copy);
        }
    }
    if (error != OK) {
        goto out;
    }
    error = vfs_file_sync(copy.to);
out:
    vfs_file_close(&copy.to); /* before SQLite opens it (trap 57) */
    mem_free(path);
    mem_free(folder);
    return error;
}

/* Removes the system rows that are true only of the old cluster. Its time marks would say that the new cluster had the
 * backup's revision until the restore. Its backup service does not archive the new cluster, and its groups and maps
 * have other numbers. */
static enum err remove_old_rows(struct kv_reader *reader, struct kv_batch *batch)
{
    const struct view times = view_of_text(KV_TIME_ROW_PREFIX), ledger = view_of_text(KV_LEDGER_ROW_PREFIX);
    struct buffer rows = {0};
    enum err error = kv_reader_system(reader, &rows);
    struct reader in = {.data = rows.data, .size = rows.size};
    while (error == OK && in.size > 0 && !in.failed) {
        struct view name = reader_view(&in);
        (void)reader_view(&in);
        if (view_shared(name, times) == times.size || view_shared(name, ledger) == ledger.size ||
            view_equal(name, view_of_text(KV_CLOSURE_ROW)) || view_equal(name, view_of_text(KV_BACKUP_ROW)) ||
            view_equal(name, view_of_text(KV_ORIGIN_ROW)) || view_equal(name, view_of_text(KV_SAVED_POLICY_ROW))) {
            kv_batch_add_system(batch, name, view_of(NULL, 0), true);
        }
    }
    buffer_free(&rows);
    return error;
}

/* Starts each lease again at the cluster time of the backup, and removes the rows about the old cluster. */
static enum err renew_rows(const struct restore_settings *s, const struct kv_meta *kv, struct kv_batch *batch,
                           struct problem *problem)
{
    struct kv_reader *reader = NULL;
    struct kv_lease *leases = NULL;
    size_t count = 0;
    enum err error = kv_reader_open(s->data_dir, RESTORE_GROUP, 0, &reader, problem);
    if (error != OK) {
        goto out;
    }
    error = remove_old_rows(reader, batch);
    if (error == OK && s->now_ms != 0) {
        error = auth_jump_add(reader, kv, s->now_ms, batch);
    }
    if (error != OK) {
        goto out;
    }
    error = kv_reader_leases(reader, &leases, &count);
    for (size_t i = 0; error == OK && i < count; i++) {
        leases[i].deadline_us = kv->cluster_time_us + (uint64_t)leases[i].ttl_s * 1000000;
        kv_batch_add_lease(batch, &leases[i], false);
    }
out:
    mem_free(leases);
    kv_reader_close(&reader);
    return error;
}

/* Records where the data comes from. Data of etcd has no cluster id. */
static void add_origin(const struct backup *b, const struct restore_settings *s, struct kv_batch *batch)
{
    struct backup_origin origin = {.cluster_id = b->facts.cluster_id, .revision = b->facts.revision};
    struct buffer row = {0};
    if (s->origin != NULL) {
        origin = *s->origin;
    }
    origin.heir_id = s->cluster_id;
    origin.cluster_id = origin.cluster_id != 0 ? origin.cluster_id : BACKUP_FOREIGN_ORIGIN;
    backup_origin_encode(&origin, &row);
    kv_batch_add_system(batch, view_of_text(KV_ORIGIN_ROW), view_of(row.data, row.size), false);
    buffer_free(&row);
}

static void add_predecessor(struct configuration *c, uint64_t cluster_id)
{
    if (cluster_id != 0 && !configuration_was_removed(c, cluster_id)) {
        configuration_add_removed(c, cluster_id);
    }
}

/* The members change, and the feature level becomes the newest, which also upgrades the tables. The removed ids stay,
 * because they include the earlier predecessors. */
static void describe_cluster(const struct backup *b, const struct restore_settings *s, uint64_t member_id,
                             struct configuration *out)
{
    out->feature_level = FEATURE_LEVEL_NEWEST;
    memset(out->members, 0, sizeof(out->members));
    memset(out->declared, 0, sizeof(out->declared));
    out->declared_count = 0;
    add_predecessor(out, b->facts.cluster_id);
    add_predecessor(out, s->origin != NULL ? s->origin->cluster_id : 0);
    out->cluster_id = s->cluster_id;
    out->policy = s->policy;
    out->count = 1;
    out->members[0] = *s->own;
    out->members[0].id = member_id;
    out->members[0].voter_incoming = out->members[0].voter_outgoing = true;
    out->members[0].leaving = false;
    out->members[0].added_as = 0;
}

/* Writes the new membership and the revision. The membership counts as one more log entry, of a later term. */
static enum err adapt_table(const struct backup *b, const struct restore_settings *s, uint64_t member_id,
                            struct kv_meta *kv, struct problem *problem)
{
    struct kv_writer *writer = NULL;
    struct kv_batch *batch = mem_zalloc(sizeof(*batch));
    enum err error = kv_writer_open(s->data_dir, RESTORE_GROUP, 0, &writer, kv, problem);
    if (error != OK) {
        goto out;
    }
    error = renew_rows(s, kv, batch, problem);
    if (error != OK) {
        goto out;
    }
    add_origin(b, s, batch);
    describe_cluster(b, s, member_id, &kv->configuration);
    kv->applied_index++;
    kv->applied_term++;
    if (s->revision > kv->revision || s->awaited_bytes != NULL) { /* a load has no history */
        kv->revision = s->revision;
        kv->compact_revision = kv->revision;
    }
    batch->number = 1;
    batch->applied_index = kv->applied_index;
    batch->applied_term = kv->applied_term;
    batch->revision = kv->revision;
    batch->compact_revision = kv->compact_revision;
    batch->cluster_time_us = kv->cluster_time_us;
    batch->digest = kv->digest;
    batch->members = mem_dup(&kv->configuration, sizeof(kv->configuration));
    if (b->facts.partitions.count == 0) {
        error = kv_writer_write(writer, batch);
        goto out;
    }
    kv_writer_close(&writer); /* restore_groups changes the table on a connection of its own */
    error = restore_groups(b, s, &kv->configuration, batch, problem);
    if (error != OK) {
        goto out;
    }
    error = b->facts.own ? OK : read_unchanged(b, NULL, NULL);
    if (error != OK) {
        goto out;
    }
    error = kv_writer_write_once(s->data_dir, RESTORE_GROUP, 0, batch, problem);
out:
    kv_batch_free(&batch);
    kv_writer_close(&writer);
    return error;
}

/* ---- the log ------------------------------------------------------------------------------------- */

static enum err open_log(const struct restore_settings *s, struct log_db **out, struct log_recovered *found,
                         struct problem *problem)
{
    static const struct kv_meta none = {.revision = 1};
    enum err error = log_db_open(s->data_dir, s->cluster, s->own->name, s->seed, out, problem);
    return error == OK ? log_db_recover(*out, RESTORE_GROUP, &none, found) : error;
}

/* Makes the log as it is after the installation of a snapshot: no entry, and the next one follows the table. */
static enum err begin_log(struct log_db *log, const struct log_recovered *found, uint64_t cluster_id,
                          const struct kv_meta *kv)
{
    const struct raft_persist persist = {
        .sequence = found->persist_sequence + 1,
        .current_term = kv->applied_term,
        .reset_index = kv->applied_index,
        .reset_term = kv->applied_term,
        .feature_level = kv->configuration.feature_level,
    };
    enum err error = log_db_begin(log);
    if (error != OK) {
        return error;
    }
    error = log_db_set_cluster_id(log, cluster_id);
    if (error != OK) {
        return error;
    }
    error = log_db_set_generation(log, RESTORE_GROUP, 0);
    if (error != OK) {
        return error;
    }
    error = log_db_persist(log, RESTORE_GROUP, &persist);
    if (error != OK) {
        return error;
    }
    return log_db_commit(log);
}

/* ---- the whole ----------------------------------------------------------------------------------- */

/* Creates raft.db and adapts the copied table. raft.db comes first, because it draws the member id. */
static enum err make_node(const struct backup *b, const struct restore_settings *s, struct restored *out,
                          struct problem *problem)
{
    struct log_db *log = NULL;
    struct log_recovered found = {0};
    enum err error = open_log(s, &log, &found, problem);
    if (error != OK) {
        goto out;
    }
    log_db_identity(log, &out->identity);
    error = adapt_table(b, s, out->identity.member_id, &out->kv, problem);
    if (error != OK) {
        goto out;
    }
    error = begin_log(log, &found, s->cluster_id, &out->kv);
    out->identity.cluster_id = s->cluster_id;
out:
    log_recovered_free(&found);
    log_db_close(&log);
    return error;
}

static enum err make_all(struct backup *b, const struct restore_settings *s, struct restored *out,
                         struct problem *problem)
{
    enum err error = restore_folder_begin(s->data_dir);
    if (error != OK) {
        return error;
    }
    error = b->facts.partitions.count > 0 ? restore_groups_begin(b, s->data_dir, problem) : copy_table(b, s, problem);
    if (error != OK) {
        return error;
    }
    error = make_node(b, s, out, problem);
    if (error != OK) {
        return error;
    }
    error = restore_folder_give_to_owner(s->data_dir);
    if (error != OK) {
        return error;
    }
    return restore_folder_end(s->data_dir);
}

enum err restore_run(struct backup *b, const struct restore_settings *settings, struct restored *out,
                     struct problem *problem)
{
    const char *data_dir = settings->data_dir;
    ASSERT(settings->cluster_id != 0);
    ASSERT(settings->revision >= b->facts.revision && settings->revision <= REVISION_MAX);
    ASSERT(b->facts.own || !settings->may_move);
    ASSERT(b->facts.partitions.count > 0 || settings->awaited_bytes == NULL);
    memset(out, 0, sizeof(*out));
    problem->text[0] = '\0';
    enum err error = backup_check_whole(b, problem);
    if (error != OK) {
        return error;
    }
    error = restore_look(data_dir, problem);
    if (error != OK) {
        return error;
    }
    error = data_dir_take(data_dir, true, problem);
    if (error != OK) {
        return error;
    }
    /* check again, now that the lock keeps other processes out */
    error = restore_folder_check_empty(data_dir, problem);
    if (error != OK) {
        return error;
    }
    bool may_move = settings->may_move && b->facts.partitions.count == 0; /* if it cannot, copy_table checks again */
    error = check_room(data_dir, may_move || settings->awaited_bytes != NULL ? 0 : b->facts.bytes, problem);
    if (error != OK) {
        return error;
    }
    error = make_all(b, settings, out, problem);
    if (error == OK) {
        return OK;
    }
    if (problem->text[0] == '\0') {
        problem_set(problem, "%s cannot be restored to %s: %s", b->path, data_dir,
                    error == ERR_CHECKSUM ? "the file changed while it was copied" : err_text(error));
    }
    if (restore_folder_abandon(data_dir) != OK) {
        log_event(LOG_WARNING, "an interrupted restore is left", "data_dir=\"%s\"", data_dir);
    }
    return error;
}
