/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_merged.c: builds one table with the keys of all groups, for a backup of a cluster with partitions and for a
 * salvage. It starts as a snapshot of group 0, which has the members, leases and users.
 *
 * The file has no journal, because the next start removes it after a crash.
 */
#include "command.h"
#include "store/kv/kv_fill.h"
#include "store/kv/kv_schema.h"
#include "kv_snapshot.h"
#include "store/host_files.h"
#include "store/sqlite/page_wipe.h"
#include "store/sqlite/vfs_file.h"
#include "transfer.h"

#include <errno.h>

#define MERGED_SLICE_BYTES (UINT64_C(1) << 20)
#define MERGED_ROOM_BYTES  (UINT64_C(16) << 20) /* to stay free besides the file */

struct kv_merged {
    char *path, *data_dir;
    struct kv_snapshot_facts facts;
    uint64_t copied_bytes;
    struct vfs_file *file; /* open while `copy` is not */
    sqlite3 *copy;
    struct kv_fill fill;
    sqlite3_stmt *add_row, *add_newest; /* for a file with history */
    struct page_wipe wipe;              /* once the file is complete */
};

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

static int copy_connect(struct kv_merged *s)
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

static enum err check_room(const struct kv_merged *s, uint64_t bytes)
{
    uint64_t free_bytes = 0;
    enum err error = host_free_bytes(s->data_dir, &free_bytes);
    return error == OK && free_bytes < bytes + MERGED_ROOM_BYTES ? ERR_DISK_FULL : error;
}

/* ---- the table of group 0 ------------------------------------------------------------------------ */

static enum err create_file(struct kv_merged *s, uint32_t slot)
{
    enum err error = kv_slot_path(s->data_dir, 0, slot, KV_SLOT_MERGED, &s->path);
    if (error != OK) {
        return error;
    }
    error = db_files_remove(s->path);
    if (error != OK) {
        return error;
    }
    error = check_room(s, s->facts.bytes);
    return error == OK ? vfs_file_open_write(s->path, &s->file) : error;
}

enum err kv_merged_begin(const char *data_dir, uint32_t slot, const struct kv_snapshot *source, struct kv_merged **out)
{
    struct kv_merged *s = mem_zalloc(sizeof(*s));
    s->data_dir = mem_strdup(data_dir);
    s->facts = *kv_snapshot_facts(source);
    s->facts.verified = false;
    enum err error = create_file(s, slot);
    if (error != OK) {
        kv_merged_close(&s);
        return error;
    }
    *out = s;
    return OK;
}

enum err kv_merged_copy(struct kv_merged *s, struct kv_snapshot *source, bool *done)
{
    size_t size = MIN(s->facts.bytes - s->copied_bytes, MERGED_SLICE_BYTES);
    *done = size == 0 && kv_snapshot_facts(source)->verified;
    if (*done) {
        return OK;
    }
    if (size == 0 || kv_snapshot_verify_is_due(source)) {
        return kv_snapshot_verify(source);
    }
    void *slice = mem_alloc(size);
    enum err error = kv_snapshot_read(source, s->copied_bytes, slice, size);
    if (error == OK) {
        error = vfs_file_write(s->file, s->copied_bytes, slice, size);
    }
    s->copied_bytes += size;
    mem_free(slice);
    return error;
}

/* ---- the keys of all groups ---------------------------------------------------------------------- */

/* Of the system rows, a backup keeps the users and roles. It also keeps the map, under a name that only a restore
 * reads. `kept` is a condition for further rows to keep. */
#define REMOVE_ROWS_OF_GROUP(kept)                                                                   \
    "DELETE FROM current;"                                                                           \
    "DELETE FROM system WHERE CAST(name AS TEXT) NOT GLOB '" AUTH_ROW_PREFIX "*'"                    \
    " AND CAST(name AS TEXT) <> '" KV_MAP_ROW "' AND NOT (" kept ");"                                \
    "INSERT INTO system(name, value) SELECT CAST('" KV_SAVED_MAP_ROW "' AS BLOB), value FROM system" \
    " WHERE CAST(name AS TEXT) = '" KV_MAP_ROW "';"                                                  \
    "DELETE FROM system WHERE CAST(name AS TEXT) = '" KV_MAP_ROW "'"
/* Group 0 is copied after the revision was chosen, so it may have later time marks. */
#define DESCRIBES_HISTORY                               \
    "CAST(name AS TEXT) = '" KV_EVENTS_FROM_ROW "' OR " \
    "(" KV_IS_MARK " AND CAST(substr(name, 6) AS INTEGER) <= %lld)"

/* Opens the complete copy again, and removes its keys. */
static int fill_begin(struct kv_merged *s, int64_t revision, bool has_history)
{
    const char *remove_history =
        s->facts.has_checksums ? "DELETE FROM history_rows; DELETE FROM history_tails" : "DELETE FROM history";
    s->facts.revision = revision;
    vfs_file_close(&s->file);
    int rc = copy_connect(s);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = kv_fill_begin(&s->fill, s->copy, s->facts.has_checksums);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_exec(s->copy, remove_history, NULL, NULL, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    char *remove_rows = has_history ? sqlite3_mprintf(REMOVE_ROWS_OF_GROUP(DESCRIBES_HISTORY), (long long)revision)
                                    : sqlite3_mprintf(REMOVE_ROWS_OF_GROUP("false"));
    rc = remove_rows != NULL ? sqlite3_exec(s->copy, remove_rows, NULL, NULL, NULL) : SQLITE_NOMEM;
    sqlite3_free(remove_rows);
    return rc == SQLITE_OK && !has_history ? kv_fill_events_after(&s->fill, revision) : rc;
}

static int fill_end(struct kv_merged *s, int64_t compact_revision)
{
    int rc = kv_fill_missing_leases(&s->fill, KV_FILL_ENDED_TTL_S, &s->facts.unknown_leases);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = kv_fill_commit(&s->fill, s->facts.revision, compact_revision);
    if (rc != SQLITE_OK) {
        return rc;
    }
    return sqlite3_exec(s->copy, "PRAGMA incremental_vacuum", NULL, NULL, NULL);
}

static void copy_close(struct kv_merged *s)
{
    (void)sqlite3_finalize(s->add_row);
    (void)sqlite3_finalize(s->add_newest);
    s->add_row = s->add_newest = NULL;
    kv_fill_free(&s->fill);
    (void)sqlite3_close(s->copy);
    s->copy = NULL;
}

static enum err read_for_wipe(void *file, uint64_t offset, uint8_t page[DB_PAGE_BYTES])
{
    return vfs_file_read(file, offset, page, DB_PAGE_BYTES);
}

/* The sync reports a failed writeback, after which reads could return wrong bytes. */
static enum err complete(struct kv_merged *s)
{
    copy_close(s);
    enum err error = vfs_file_open_write(s->path, &s->file);
    if (error != OK) {
        return error;
    }
    error = vfs_file_sync(s->file);
    if (error != OK) {
        return error;
    }
    error = vfs_file_size(s->file, &s->facts.bytes);
    s->facts.verified = error == OK;
    s->wipe = (struct page_wipe){
        .read = read_for_wipe, .context = s->file, .page_count = (uint32_t)(s->facts.bytes / DB_PAGE_BYTES)};
    return error;
}

enum err kv_merged_fill(struct kv_merged *s, const struct result *part)
{
    ASSERT(s->copied_bytes == s->facts.bytes && !s->facts.verified);
    enum err error = check_room(s, part->bytes);
    if (error != OK) {
        return error;
    }
    errno = 0;
    int rc = s->copy == NULL ? fill_begin(s, part->revision, false) : SQLITE_OK;
    for (size_t i = 0; rc == SQLITE_OK && i < part->kv_count; i++) {
        rc = kv_fill_add(&s->fill, &part->kvs[i]);
    }
    if (rc != SQLITE_OK || part->partial) {
        return copy_error(rc);
    }
    error = copy_error(fill_end(s, s->facts.revision));
    return error == OK ? complete(s) : error;
}

/* ---- the history of all groups ------------------------------------------------------------------- */

enum parameter { CHANGE = 1, KEY, CREATE_REVISION, VERSION, LEASE, DELETED, PREVIOUS_CHANGE, JUMP_CHANGE, VALUE };

/* clang-format off */
#define ADD_ROW "INSERT INTO history_rows VALUES(" KV_WITH_CHECKSUM("?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9") ", 0)"
/* The depth only decides how far later rows jump back, so it begins again at 1. */
#define ADD_NEWEST \
    "INSERT INTO current VALUES(" KV_WITH_CHECKSUM("?2, ?1, ?3, ?4, ?5, 1, ?6") ") ON CONFLICT(key) DO UPDATE" \
    " SET change = ?1, create_revision = ?3, version = ?4, lease = ?5, deleted = ?6, checksum = excluded.checksum" \
    " WHERE change < ?1"
/* clang-format on */

static int history_begin(struct kv_merged *s, int64_t revision)
{
    int rc = fill_begin(s, revision, true);
    if (rc == SQLITE_OK) {
        rc = sqlite3_prepare_v2(s->copy, ADD_ROW, -1, &s->add_row, NULL);
    }
    return rc == SQLITE_OK ? sqlite3_prepare_v2(s->copy, ADD_NEWEST, -1, &s->add_newest, NULL) : rc;
}

static int insert(sqlite3_stmt *statement, const struct kv_history *row)
{
    db_bind_u64(statement, CHANGE, row->change);
    db_bind_blob(statement, KEY, row->key);
    db_bind_i64(statement, CREATE_REVISION, row->create_revision);
    db_bind_i64(statement, VERSION, row->version);
    db_bind_i64(statement, LEASE, row->lease);
    db_bind_i64(statement, DELETED, row->deleted);
    (void)sqlite3_step(statement);
    return sqlite3_reset(statement);
}

static int add_row(struct kv_merged *s, const struct kv_history *row)
{
    db_bind_u64(s->add_row, PREVIOUS_CHANGE, row->previous_change);
    db_bind_u64(s->add_row, JUMP_CHANGE, row->jump_change);
    db_bind_blob(s->add_row, VALUE, row->value);
    int rc = insert(s->add_row, row);
    return rc == SQLITE_OK ? insert(s->add_newest, row) : rc;
}

enum err kv_merged_fill_history(struct kv_merged *s, const struct kv_merged_history *part)
{
    struct reader in = {.data = part->rows.data, .size = part->rows.size};
    struct kv_history row;
    ASSERT(s->copied_bytes == s->facts.bytes && !s->facts.verified);
    ASSERT(part->compact_revision <= part->revision);
    enum err error = s->facts.has_checksums ? check_room(s, part->rows.size) : ERR_NOT_AGREED;
    if (error != OK) {
        return error;
    }
    errno = 0;
    int rc = s->copy == NULL ? history_begin(s, part->revision) : SQLITE_OK;
    while (rc == SQLITE_OK && transfer_row_decode(&in, &row)) {
        rc = add_row(s, &row);
    }
    error = in.failed ? ERR_MALFORMED : copy_error(rc);
    if (error != OK || !part->last) {
        return error;
    }
    error = copy_error(fill_end(s, part->compact_revision));
    return error == OK ? complete(s) : error;
}

/* ---- the complete file --------------------------------------------------------------------------- */

const struct kv_snapshot_facts *kv_merged_facts(const struct kv_merged *s)
{
    return &s->facts;
}

enum err kv_merged_read(struct kv_merged *s, uint64_t offset, void *out, size_t size)
{
    ASSERT(s->facts.verified);
    ASSERT(offset + size <= s->facts.bytes && size % DB_PAGE_BYTES == 0);
    enum err error = vfs_file_read(s->file, offset, out, size);
    for (size_t at = 0; error == OK && at < size; at += DB_PAGE_BYTES) {
        error = page_wipe(&s->wipe, offset + at, (uint8_t *)out + at);
    }
    return error;
}

void kv_merged_close(struct kv_merged **s)
{
    struct kv_merged *freed = *s;
    *s = NULL;
    if (freed == NULL) {
        return;
    }
    copy_close(freed);
    page_wipe_free(&freed->wipe);
    vfs_file_close(&freed->file);
    mem_free(freed->path);
    mem_free(freed->data_dir);
    mem_free(freed);
}
