/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_damage.c: what becomes of a damaged raft.db (docs/decisions/0020-sqlite-files.md). log_db.h has the functions.
 *
 *   entries, or the state of a group   the file is copied, and log_recover.c repairs it
 *   only SQLite's structure            the rows go into a new file, and nothing is lost
 *   anything else                      the file is set aside, and the node goes on as if it were lost
 *
 * All three keep the bad file under one name, so only the newest one stays.
 */
#include "log_state.h"

#include "store/host_files.h"
#include "log_verify.h"
#include "store/sqlite/vfs_file.h"
#include "store/sqlite/wal_scan.h"

#define COPY_PIECE_BYTES 65536
#define REBUILT_NAME     "raft-rebuilt.db"

/* ERR_DISK_FULL: the disk has no room for twice file_bytes. The copy takes one half, and the repair may need the
 * other. */
static enum err check_room(const char *data_dir, uint64_t file_bytes)
{
    uint64_t free_bytes = 0;
    enum err error = host_free_bytes(data_dir, &free_bytes);
    if (error != OK) {
        return error;
    }
    return free_bytes / 2 < file_bytes ? ERR_DISK_FULL : OK;
}

/* ---- a copy before a repair ------------------------------------------------------------------------ */

static enum err copy_file(struct db *db, enum db_file from, const char *to_path, const char *data_dir)
{
    struct vfs_file *to = NULL;
    uint64_t size = 0;
    enum err error = db_file_size(db, from, &size);
    if (error != OK) {
        return error;
    }
    error = check_room(data_dir, size);
    if (error != OK) {
        return error;
    }
    uint8_t *piece = mem_alloc(COPY_PIECE_BYTES);
    error = vfs_file_open_write(to_path, &to);
    if (error != OK) {
        goto out;
    }
    for (uint64_t at = 0; at < size; at += COPY_PIECE_BYTES) {
        size_t count = MIN(size - at, (uint64_t)COPY_PIECE_BYTES);
        error = db_file_read(db, from, at, piece, count);
        if (error != OK) {
            goto out;
        }
        error = vfs_file_write(to, at, piece, count);
        if (error != OK) {
            goto out;
        }
    }
    error = vfs_file_sync(to);
out:
    vfs_file_close(&to);
    mem_free(piece);
    return error;
}

static enum err copy_with_wal(struct log_db *db, const char *kept)
{
    char *kept_wal = db_path_with(kept, "-wal");
    enum err error = db_files_remove(kept);
    if (error != OK) {
        goto out;
    }
    error = copy_file(&db->db, DB_FILE_MAIN, kept, db->data_dir);
    if (error != OK) {
        goto out;
    }
    error = copy_file(&db->db, DB_FILE_WAL, kept_wal, db->data_dir);
out:
    mem_free(kept_wal);
    if (error != OK && db_files_remove(kept) != OK) {
        return ERR_IO;
    }
    return error;
}

void log_keep_copy(struct log_db *db)
{
    char *kept = NULL;
    if (db->replaced_or_copied) {
        return;
    }
    db->replaced_or_copied = true;
    enum err error = vfs_path(db->data_dir, LOG_KEPT_NAME, &kept);
    if (error == OK) {
        error = copy_with_wal(db, kept);
    }
    if (error == OK) {
        log_event(LOG_WARNING, "damaged raft.db is kept", "file=\"%s\"", kept);
    } else {
        log_event(LOG_WARNING, "damaged raft.db cannot be kept", "error=\"%s\"", err_text(error));
    }
    mem_free(kept);
}

/* ---- a file that cannot be repaired ---------------------------------------------------------------- */

enum err log_db_find_owner(const char *data_dir, const char *cluster, const char *node)
{
    struct raft_mark_seal seal = {0};
    enum err error = raft_mark_read_seal(data_dir, &seal);
    if (error != OK || seal.member_id == 0) {
        return error != OK ? error : ERR_NOT_FOUND;
    }
    return seal.names == log_seal_names(cluster, node) ? OK : ERR_IDENTITY;
}

enum err log_db_set_aside(const char *data_dir)
{
    char *path = NULL, *kept = NULL;
    enum err error = vfs_path(data_dir, "raft.db", &path);
    if (error != OK) {
        goto out;
    }
    error = vfs_path(data_dir, LOG_KEPT_NAME, &kept);
    if (error != OK) {
        goto out;
    }
    error = db_files_remove(kept);
    if (error != OK) {
        goto out;
    }
    error = host_database_rename(path, kept);
    if (error != OK) {
        goto out;
    }
    error = db_files_remove(path);
out:
    mem_free(path);
    mem_free(kept);
    return error;
}

/* ---- a new file with the same rows ----------------------------------------------------------------- */

/* False also if that cannot be found out. */
static bool has_room_for_copy(struct db *db, const char *data_dir)
{
    int64_t pages = 0, page_bytes = 0;
    if (db_number(db, "PRAGMA page_count", &pages) != OK || db_number(db, "PRAGMA page_size", &page_bytes) != OK) {
        return false;
    }
    return check_room(data_dir, (uint64_t)(pages * page_bytes)) == OK;
}

/* Copies all rows into a new file, if only the structure is damaged. ERR_CORRUPT: a copy would not help, or it would
 * hide a spoiled WAL from the next start. */
static enum err copy_rows(const char *data_dir, const char *path, const char *to_path)
{
    struct db db = {0};
    struct problem problem;
    struct wal_scan scan = {0};
    char *wal_path = db_path_with(path, "-wal");
    char *vacuum = sqlite3_mprintf("VACUUM INTO %Q", to_path);
    ASSERT(vacuum != NULL);
    enum err error = wal_scan_file(wal_path, &scan);
    if (error == OK) {
        error = log_open_read_only(&db, path, &problem);
    }
    if (error == OK) {
        bool broken = db_check_header(&db) == ERR_CORRUPT || db_check_structure(&db, NULL) == ERR_CORRUPT;
        error = broken && !scan.damaged ? db_execute(&db, vacuum) : ERR_CORRUPT;
    }
    if (error == ERR_DISK_FULL && has_room_for_copy(&db, data_dir)) {
        error = ERR_CORRUPT; /* SQLite also reports a full disk for some damaged cells */
    }
    db_close(&db);
    sqlite3_free(vacuum);
    mem_free(wal_path);
    return error;
}

static enum err sync_file(const char *path)
{
    struct vfs_file *file = NULL;
    enum err error = vfs_file_open_write(path, &file);
    if (error == OK) {
        error = vfs_file_sync(file);
    }
    vfs_file_close(&file);
    return error;
}

/*
 * Removes the note RAFT_MARK_DAMAGE_SEEN of the last run from raft.mark, because the rebuilt file is free of that
 * damage.
 */
static enum err clear_damage_note(const char *data_dir)
{
    struct raft_mark *mark = NULL;
    enum raft_mark_note note = RAFT_MARK_NO_NOTE;
    char *path = NULL;
    enum err error = vfs_path(data_dir, "raft.mark", &path);
    if (error != OK) {
        goto out;
    }
    error = raft_mark_open(path, true, &mark);
    if (error != OK) {
        goto out;
    }
    error = raft_mark_read_note(mark, &note);
    if (error != OK) {
        goto out;
    }
    if (note == RAFT_MARK_DAMAGE_SEEN) {
        error = raft_mark_write_note(mark, RAFT_MARK_NO_NOTE);
    }
out:
    raft_mark_close(&mark);
    mem_free(path);
    return error;
}

/* OK: `rebuilt` is on the disk, has all rows of `path`, and passes each check. */
static enum err make_sound_copy(const char *data_dir, const char *path, const char *rebuilt)
{
    if (!vfs_is_host()) {
        return ERR_CORRUPT;
    }
    enum err error = copy_rows(data_dir, path, rebuilt);
    if (error != OK) {
        return error;
    }
    struct problem problem = {""};
    bool sound = sync_file(rebuilt) == OK && log_check_file(data_dir, REBUILT_NAME, &problem) == OK;
    return sound ? OK : ERR_CORRUPT;
}

/* Replaces raft.db by the rebuilt file. After a crash between the two renames, the next start finds raft.db lost. */
static enum err put_in_place(const char *data_dir, const char *path, const char *rebuilt)
{
    enum err error = clear_damage_note(data_dir);
    if (error != OK) {
        return error;
    }
    error = log_db_set_aside(data_dir);
    if (error != OK) {
        return error;
    }
    return host_database_rename(rebuilt, path);
}

static enum err rebuild(const char *data_dir, const char *path, const char *rebuilt, bool *done)
{
    enum err error = db_files_remove(rebuilt);
    if (error != OK) {
        return error;
    }
    enum err copied = make_sound_copy(data_dir, path, rebuilt);
    if (copied == OK) {
        *done = true;
        return put_in_place(data_dir, path, rebuilt);
    }
    error = db_files_remove(rebuilt);
    if (error != OK) {
        return error;
    }
    return copied == ERR_DISK_FULL ? ERR_DISK_FULL : OK;
}

enum err log_db_rebuild(const char *data_dir, bool *done)
{
    char *path = NULL, *rebuilt = NULL;
    *done = false;
    enum err error = vfs_path(data_dir, "raft.db", &path);
    if (error == OK) {
        error = vfs_path(data_dir, REBUILT_NAME, &rebuilt);
    }
    if (error == OK) {
        error = rebuild(data_dir, path, rebuilt, done);
    }
    mem_free(path);
    mem_free(rebuilt);
    return error;
}

/* ---- while the node runs --------------------------------------------------------------------------- */

const char *log_db_damage(const struct log_db *db)
{
    return db->db.damage_failed ? db->db.damage : NULL;
}

bool log_db_new_start_has_not_helped(struct log_db *db)
{
    const struct log_group *g = log_group_find(db, 0);
    return db->follows_damage && (!db->replaced_or_copied || (g != NULL && g->may_not_vote));
}

enum err log_db_note_damage(struct log_db *db)
{
    ASSERT(db->db.damage_failed);
    /* The note's sync also makes the groups' newest slots in raft.mark durable. */
    return raft_mark_write_note(db->mark, RAFT_MARK_DAMAGE_SEEN);
}
