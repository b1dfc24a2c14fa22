/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_snapshot.c: copies a KV table as of one commit, page by page, while the table is being written.
 *
 * SQLite's backup interface copies from a connection that holds a read transaction. So commits of the writer neither
 * change the copy nor make it start again.
 *
 * The copy is written without a journal, because it is not used until it is complete and synced. After a crash the next
 * start removes it. At the end the copy leaves WAL mode. It is then a single file that any sqlite3 can open, also where
 * it has no write permission.
 *
 * The copy is synced in small steps as it grows. On a journaling file system, the sync of any other file, the log's
 * included, may have to wait for data written here. When the whole copy was synced at the end, a put took 370 ms (p99)
 * instead of 80 ms.
 *
 * A scan checks the finished copy, so that damage does not spread to other members or to a backup.
 *
 * File names contain a slot number, not a log index. So the files that a crash left are found without listing a folder,
 * which an SQLite VFS cannot do.
 */
#include "store/host_files.h"
#include "kv_fill.h"
#include "kv_meta.h"
#include "kv_scan.h"
#include "kv_schema.h"
#include "kv_snapshot.h"
#include "store/vfs_file.h"
#include "command.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define KV_SNAPSHOT_CACHE_KIB  1024
#define KV_SNAPSHOT_SCAN_KIB   16384
#define KV_SNAPSHOT_NAME_MAX   64
#define KV_SNAPSHOT_ROOM_BYTES (UINT64_C(16) << 20) /* to stay free besides the copy */

struct kv_snapshot {
    struct db source; /* the table; the copy while it is scanned */
    struct kv_scan *scan;
    bool has_checksums;
    sqlite3 *copy;
    sqlite3_backup *backup;
    char *path;
    char *folder;
    struct kv_snapshot_facts facts;
    uint32_t unsynced_pages;
    struct kv_fill fill;   /* used by kv_snapshot_fill */
    struct vfs_file *file; /* opened when the copy is complete */
};

static enum err slot_path(const char *data_dir, uint32_t group, uint32_t slot, char **out)
{
    char name[KV_SNAPSHOT_NAME_MAX];
    (void)snprintf(name, sizeof(name), "group-%" PRIu32 "/snapshot-%" PRIu32 ".db", group, slot);
    return vfs_path(data_dir, name, out);
}

enum err kv_snapshot_remove(const char *data_dir, uint32_t group, uint32_t slot)
{
    char *path = NULL;
    enum err error = slot_path(data_dir, group, slot, &path);
    if (error == OK) {
        error = db_files_remove(path);
    }
    mem_free(path);
    return error;
}

/* errno must have been 0 before the call (vfs_no_room). */
static enum err copy_error(int rc)
{
    if (vfs_no_room(rc)) {
        return ERR_DISK_FULL;
    }
    switch (rc & 0xff) {
    case SQLITE_OK:
    case SQLITE_DONE:
        return OK;
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
        return ERR_BUSY_FILE;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
        return ERR_CORRUPT;
    default:
        return ERR_IO;
    }
}

static enum err read_facts(struct kv_snapshot *s)
{
    struct kv_cursor meta = {.db = &s->source, .table = TABLE_META}, system = {.db = &s->source, .table = TABLE_SYSTEM};
    struct kv_state state = {0};
    struct kv_bounds bounds = {0};
    int64_t pages = 0;
    enum err error = db_execute(&s->source, "BEGIN");
    if (error != OK) {
        goto out;
    }
    error = kv_state_read(&meta, &state);
    if (error != OK) {
        goto out;
    }
    error = kv_bounds_read(&system, &state, &bounds);
    if (error != OK) {
        goto out;
    }
    error = db_number(&s->source, "PRAGMA page_count", &pages);
    s->has_checksums = state.has_checksums;
    s->facts = (struct kv_snapshot_facts){.applied_index = state.applied_index,
                                          .applied_term = state.applied_term,
                                          .revision = state.revision,
                                          .compact_revision = state.compact_revision,
                                          .bytes = (uint64_t)pages * DB_PAGE_BYTES,
                                          .partitioned = bounds.partitioned};
out:
    kv_bounds_free(&bounds);
    kv_cursor_free(&system);
    return error;
}

/* Checks that there is room for the whole copy, before the first page is written. */
static enum err check_room(const struct kv_snapshot *s)
{
    uint64_t free_bytes = 0;
    enum err error = host_free_bytes(s->folder, &free_bytes);
    if (error == OK && free_bytes < s->facts.bytes + KV_SNAPSHOT_ROOM_BYTES) {
        error = ERR_DISK_FULL;
    }
    return error;
}

static int copy_connect(struct kv_snapshot *s)
{
    errno = 0;
    int rc = sqlite3_open_v2(s->path, &s->copy, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL);
    if (rc == SQLITE_OK) {
        (void)sqlite3_extended_result_codes(s->copy, 1);
        /* an unfinished copy is thrown away, so it needs neither a journal nor SQLite's syncs */
        rc = sqlite3_exec(s->copy, "PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF", NULL, NULL, NULL);
    }
    return rc;
}

static enum err copy_open(struct kv_snapshot *s)
{
    int rc = copy_connect(s);
    if (rc != SQLITE_OK) {
        return copy_error(rc);
    }
    s->backup = sqlite3_backup_init(s->copy, "main", s->source.handle, "main");
    return s->backup != NULL ? OK : copy_error(sqlite3_errcode(s->copy));
}

static enum err begin_copy(struct kv_snapshot *s, const char *data_dir, uint32_t group, const char *table_path,
                           uint32_t slot, struct problem *problem)
{
    s->folder = mem_strdup(data_dir);
    enum err error = slot_path(data_dir, group, slot, &s->path);
    if (error != OK) {
        return error;
    }
    error = kv_snapshot_remove(data_dir, group, slot);
    if (error != OK) {
        return error;
    }
    error = kv_connect(&s->source, table_path, "kv.db", KV_SNAPSHOT_CACHE_KIB, problem);
    if (error != OK) {
        return error;
    }
    error = read_facts(s);
    if (error != OK) {
        return error;
    }
    error = check_room(s);
    if (error != OK) {
        return error;
    }
    return copy_open(s);
}

enum err kv_snapshot_begin(const char *data_dir, uint32_t group, uint64_t generation, uint32_t slot,
                           struct kv_snapshot **out, struct problem *problem)
{
    struct kv_snapshot *s = mem_zalloc(sizeof(*s));
    char *path = NULL;
    problem->text[0] = '\0';
    enum err error = kv_path(data_dir, group, generation, &path);
    if (error == OK) {
        error = begin_copy(s, data_dir, group, path, slot, problem);
    }
    if (error != OK) {
        if (problem->text[0] == '\0') {
            problem_set(problem, "kv.db cannot be copied to snapshot-%" PRIu32 ".db: %s", slot, err_text(error));
        }
        kv_snapshot_close(&s);
    } else {
        *out = s;
    }
    mem_free(path);
    return error;
}

static void sources_close(struct kv_snapshot *s)
{
    kv_fill_free(&s->fill);
    if (s->backup != NULL) {
        (void)sqlite3_backup_finish(s->backup);
        s->backup = NULL;
    }
    if (s->copy != NULL) {
        (void)sqlite3_close(s->copy);
        s->copy = NULL;
    }
    kv_scan_close(&s->scan);
    db_close(&s->source);
}

/* Takes the copy out of WAL mode, which its header has inherited from the original. */
static enum err leave_wal(const char *path)
{
    sqlite3 *copy = NULL;
    errno = 0;
    int rc = sqlite3_open_v2(path, &copy, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
    if (rc == SQLITE_OK) {
        (void)sqlite3_extended_result_codes(copy, 1);
        rc = sqlite3_exec(copy, "PRAGMA journal_mode=DELETE", NULL, NULL, NULL);
    }
    int closed = sqlite3_close(copy);
    return copy_error(rc != SQLITE_OK ? rc : closed);
}

static enum err end_writing(struct kv_snapshot *s)
{
    int rc = sqlite3_backup_finish(s->backup);
    s->backup = NULL;
    enum err error = copy_error(rc);
    sources_close(s);
    return error == OK ? leave_wal(s->path) : error;
}

static enum err complete(struct kv_snapshot *s)
{
    sources_close(s);
    enum err error = vfs_file_open_write(s->path, &s->file);
    if (error != OK) {
        return error;
    }
    error = vfs_file_sync(s->file);
    if (error != OK) {
        return error;
    }
    return vfs_file_size(s->file, &s->facts.bytes);
}

static enum err begin_scan(struct kv_snapshot *s)
{
    struct problem problem;
    enum err error = end_writing(s);
    if (error != OK) {
        return error;
    }
    error = kv_connect(&s->source, s->path, "copy of kv.db", KV_SNAPSHOT_SCAN_KIB, &problem);
    if (error != OK) {
        return error;
    }
    s->scan = kv_scan_on(&s->source, KV_STRUCTURE_FAST_BYTES);
    return OK;
}

static enum err scan_some(struct kv_snapshot *s, uint32_t pages, bool *done)
{
    uint64_t bytes = 0;
    bool scanned = false;
    for (uint64_t all = 0; !scanned && all < (uint64_t)pages * DB_PAGE_BYTES; all += bytes) {
        enum err error = kv_scan_step(s->scan, &bytes, &scanned);
        if (error != OK) {
            return error;
        }
    }
    if (!scanned) {
        return OK;
    }
    enum err error = complete(s);
    *done = error == OK;
    return error;
}

static enum err sync_some(struct kv_snapshot *s, uint32_t pages)
{
    sqlite3_file *file = NULL;
    s->unsynced_pages += pages;
    if (s->unsynced_pages < KV_COPY_SYNC_BYTES / DB_PAGE_BYTES) {
        return OK;
    }
    s->unsynced_pages = 0;
    int rc = sqlite3_file_control(s->copy, "main", SQLITE_FCNTL_FILE_POINTER, &file);
    if (rc == SQLITE_OK && file->pMethods != NULL) {
        rc = file->pMethods->xSync(file, SQLITE_SYNC_NORMAL | SQLITE_SYNC_DATAONLY);
    }
    return copy_error(rc);
}

enum err kv_snapshot_step(struct kv_snapshot *s, uint32_t pages, bool *done)
{
    *done = false;
    if (s->scan != NULL) {
        return scan_some(s, pages, done);
    }
    ASSERT(s->backup != NULL);
    errno = 0;
    int rc = sqlite3_backup_step(s->backup, (int)pages);
    if (rc == SQLITE_DONE) {
        return begin_scan(s);
    }
    return rc == SQLITE_OK ? sync_some(s, pages) : copy_error(rc);
}

/* ---- the keys of all groups ---------------------------------------------------------------------- */

/* Of the system rows, a backup keeps the users and roles. It also keeps the map, under a name that only a restore
 * reads. */
#define REMOVE_ROWS_OF_GROUP                                                                         \
    "DELETE FROM system WHERE CAST(name AS TEXT) NOT GLOB '" AUTH_ROW_PREFIX "*'"                    \
    " AND CAST(name AS TEXT) <> '" KV_MAP_ROW "';"                                                   \
    "INSERT INTO system(name, value) SELECT CAST('" KV_SAVED_MAP_ROW "' AS BLOB), value FROM system" \
    " WHERE CAST(name AS TEXT) = '" KV_MAP_ROW "';"                                                  \
    "DELETE FROM system WHERE CAST(name AS TEXT) = '" KV_MAP_ROW "'"

/* Opens the complete copy again, and removes its keys. It will count as compacted at the revision. */
static int fill_begin(struct kv_snapshot *s, int64_t revision)
{
    const char *remove_history =
        s->has_checksums ? "DELETE FROM history_rows; DELETE FROM history_tails" : "DELETE FROM history";
    s->facts.revision = s->facts.compact_revision = revision;
    vfs_file_close(&s->file);
    int rc = copy_connect(s);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = kv_fill_begin(&s->fill, s->copy, s->has_checksums);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_exec(s->copy, remove_history, NULL, NULL, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    return sqlite3_exec(s->copy, "DELETE FROM current;" REMOVE_ROWS_OF_GROUP, NULL, NULL, NULL);
}

static int fill_end(struct kv_snapshot *s)
{
    int rc = kv_fill_missing_leases(&s->fill, KV_FILL_ENDED_TTL_S, &s->facts.unknown_leases);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = kv_fill_events_after(&s->fill, s->facts.revision);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = kv_fill_commit(&s->fill, s->facts.revision, s->facts.revision);
    if (rc != SQLITE_OK) {
        return rc;
    }
    return sqlite3_exec(s->copy, "PRAGMA incremental_vacuum", NULL, NULL, NULL);
}

enum err kv_snapshot_fill(struct kv_snapshot *s, const struct result *part)
{
    s->facts.bytes = part->bytes;
    enum err error = check_room(s);
    if (error != OK) {
        return error;
    }
    errno = 0;
    int rc = s->copy == NULL ? fill_begin(s, part->revision) : SQLITE_OK;
    for (size_t i = 0; rc == SQLITE_OK && i < part->kv_count; i++) {
        rc = kv_fill_add(&s->fill, &part->kvs[i]);
    }
    if (rc != SQLITE_OK) {
        return copy_error(rc);
    }
    if (part->partial) {
        return sync_some(s, (uint32_t)(part->bytes / DB_PAGE_BYTES));
    }
    error = copy_error(fill_end(s));
    if (error != OK) {
        return error;
    }
    error = end_writing(s);
    if (error != OK) {
        return error;
    }
    return complete(s);
}

/* ---- the complete copy --------------------------------------------------------------------------- */

void kv_snapshot_facts(const struct kv_snapshot *s, struct kv_snapshot_facts *out)
{
    *out = s->facts;
}

enum err kv_snapshot_read(struct kv_snapshot *s, uint64_t offset, void *out, size_t size)
{
    ASSERT(s->file != NULL);
    ASSERT(offset + size <= s->facts.bytes);
    return vfs_file_read(s->file, offset, out, size);
}

bool kv_snapshot_shrink(struct kv_snapshot *s)
{
    uint64_t bytes = 0;
    sources_close(s);
    if (s->file == NULL && vfs_file_open_write(s->path, &s->file) != OK) {
        return false;
    }
    /* The sync is for journaling file systems, which free blocks only at a commit. */
    return vfs_file_size(s->file, &bytes) == OK && bytes > KV_SNAPSHOT_SHRINK_BYTES &&
           vfs_file_truncate(s->file, bytes - KV_SNAPSHOT_SHRINK_BYTES) == OK && vfs_file_sync(s->file) == OK;
}

void kv_snapshot_close(struct kv_snapshot **s)
{
    struct kv_snapshot *freed = *s;
    *s = NULL;
    if (freed == NULL) {
        return;
    }
    sources_close(freed);
    vfs_file_close(&freed->file);
    mem_free(freed->path);
    mem_free(freed->folder);
    mem_free(freed);
}
