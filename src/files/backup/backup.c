/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup.c: opens, checks and reads a backup file (restore.h). The cheap checks come first. Each check has its own
 * error message:
 *
 *   1. the first 100 bytes: file type, format, expected length
 *   2. the length, and the SHA-256 that `snapshot save` writes at the end
 *   3. SQLite's integrity_check, then a scan of all rows with their checksums (kv_check.h)
 *
 * The integrity check and the search for each key's value read in no useful order. So in a large file the scan
 * replaces both, as for a stopped node: it checks the structure in one more sequential pass, and finds a missing value
 * by sums (kv_references.h).
 *
 * SQLite opens the file as immutable: it takes no locks, looks for no journal and writes nothing. So a backup may lie
 * on a read-only file system.
 */
#include "backup.h"

#include "store/kv/kv_rows.h"
#include "store/kv/image/kv_scrub.h"
#include "kv_table.h"
#include "store/sqlite/vfs_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BOLT_MAGIC_AT     16 /* bbolt's first page, which begins every etcd snapshot */
#define BACKUP_READ_BYTES ((size_t)1 << 20)
#define BACKUP_CACHE_KIB  65536 /* integrity_check looks at indexes in their own order */

/* ---- 1. whose file it is ------------------------------------------------------------------------- */

static enum err check_kind(struct backup *b, const uint8_t header[FILE_HEADER_BYTES], uint64_t size,
                           struct problem *problem)
{
    static const uint8_t bolt_magic[] = {0xed, 0xda, 0x0c, 0xed};
    if (memcmp(header + BOLT_MAGIC_AT, bolt_magic, sizeof(bolt_magic)) == 0) {
        problem_set(problem, "%s is a snapshot of etcd; expected one of holdfast", b->path);
        return ERR_INVALID;
    }
    if (size < FILE_HEADER_BYTES || !file_header_has_magic(view_of(header, FILE_HEADER_BYTES))) {
        problem_set(problem, "%s is not a backup: it is %s", b->path, size == 0 ? "empty" : "no SQLite database");
        return ERR_INVALID;
    }
    const struct file_header fields = file_header_read(header);
    if (fields.application_id != DB_APPLICATION_KV) {
        problem_set(problem, "%s is not a backup: it is %s", b->path,
                    fields.application_id == DB_APPLICATION_RAFT
                        ? "raft.db, the log of a node; the keys are in group-0/kv.db"
                        : "a database of another program");
        return ERR_INVALID;
    }
    uint32_t format = fields.user_version;
    if (format < DB_FORMAT_0_1) {
        problem_set(problem, "%s is not a backup: it has format %" PRIu32 ", which no release of holdfast wrote",
                    b->path, format);
        return ERR_INVALID;
    }
    if (format > KV_DB_FORMAT) {
        problem_set(problem,
                    "%s was written by a newer holdfast: it has format %" PRIu32
                    ", this one knows formats up to %d; restore it with the newer version",
                    b->path, format, KV_DB_FORMAT);
        return ERR_NEWER_FORMAT;
    }
    if (fields.page_bytes != DB_PAGE_BYTES) {
        problem_set(problem,
                    "%s has pages of %" PRIu32 " bytes, holdfast uses %d; make the copy again without PRAGMA page_size",
                    b->path, fields.page_bytes, DB_PAGE_BYTES);
        return ERR_INVALID;
    }
    if (fields.reserved_bytes != 0 || fields.is_utf16) {
        problem_set(problem, "%s is damaged, or was rebuilt with %s; use the original backup", b->path,
                    fields.is_utf16 ? "text in UTF-16" : "reserved bytes in each page");
        return ERR_INVALID;
    }
    b->db.format = (int)format;
    b->db.settings = (struct db_settings){.name = "backup", .application_id = DB_APPLICATION_KV};
    b->facts.plain_copy = fields.uses_wal;
    b->facts.bytes = (uint64_t)fields.page_count * DB_PAGE_BYTES;
    return OK;
}

/*
 * Refuses a file with a write-ahead log beside it. It is a database that was in use, and its newest commits may be only
 * in that log.
 */
static enum err check_no_wal(const struct backup *b, struct problem *problem)
{
    char *wal = db_path_with(b->path, "-wal");
    bool there = false;
    enum err error = vfs_file_exists(wal, &there);
    mem_free(wal);
    if (error == OK && there) {
        problem_set(problem,
                    "%s has a write-ahead log beside it, so it is not a complete copy; make one with: sqlite3 "
                    "-readonly %s \"VACUUM INTO 'copy.db'\"",
                    b->path, b->path);
        return ERR_INVALID;
    }
    return error;
}

/* ---- 2. length and digest ------------------------------------------------------------------------ */

static enum err check_length(struct backup *b, uint64_t size, struct problem *problem)
{
    uint64_t wanted = b->facts.bytes;
    if (size < wanted || wanted == 0) {
        problem_set(problem, "%s is cut off: it has %" PRIu64 " of %" PRIu64 " bytes", b->path, size, wanted);
        return ERR_TRUNCATED;
    }
    b->facts.has_digest = size == wanted + SHA256_BYTES;
    if (size != wanted && !b->facts.has_digest) {
        problem_set(problem,
                    "%s is damaged: behind the database of %" PRIu64 " bytes are %" PRIu64
                    " more, where a snapshot has %d or none",
                    b->path, wanted, size - wanted, SHA256_BYTES);
        return size - wanted < SHA256_BYTES ? ERR_TRUNCATED : ERR_CORRUPT;
    }
    return OK;
}

enum err backup_read_all(const struct backup *b, backup_piece_fn *piece, void *context, uint8_t sha256[SHA256_BYTES])
{
    struct sha256 sum;
    uint8_t *bytes = mem_alloc(BACKUP_READ_BYTES);
    enum err error = OK;
    sha256_start(&sum);
    for (uint64_t at = 0; error == OK && at < b->facts.bytes;) {
        uint64_t left = b->facts.bytes - at;
        size_t size = left < BACKUP_READ_BYTES ? (size_t)left : BACKUP_READ_BYTES;
        error = vfs_file_read(b->file, at, bytes, size);
        if (error != OK) {
            break;
        }
        if (!b->facts.own) {
            sha256_add(&sum, view_of(bytes, size));
        }
        if (piece != NULL) {
            error = piece(context, at, view_of(bytes, size));
        }
        at += size;
    }
    sha256_finish(&sum, sha256);
    mem_free(bytes);
    return error;
}

static enum err check_digest(struct backup *b, struct problem *problem)
{
    uint8_t told[SHA256_BYTES];
    enum err error = backup_read_all(b, NULL, NULL, b->sha256);
    if (error == OK && b->facts.has_digest) {
        error = vfs_file_read(b->file, b->facts.bytes, told, sizeof(told));
    }
    if (error != OK) {
        problem_set(problem, "%s cannot be read to its end: %s", b->path, err_text(error));
    } else if (b->facts.has_digest && memcmp(told, b->sha256, sizeof(told)) != 0) {
        problem_set(problem, "%s is damaged: its SHA-256 is not the one at its end", b->path);
        error = ERR_CHECKSUM;
    }
    return error;
}

/* ---- 3. what is in it ---------------------------------------------------------------------------- */

static enum err error_of(int rc)
{
    switch (rc & 0xff) {
    case SQLITE_OK:
    case SQLITE_ROW:
    case SQLITE_DONE:
        return OK;
    case SQLITE_IOERR:
    case SQLITE_CANTOPEN:
    case SQLITE_PERM:
        return ERR_IO;
    default:
        return ERR_CORRUPT;
    }
}

/* Prepares a statement, and steps it once. The caller finalizes *out, also after an error. */
static int first_row(struct backup *b, const char *sql, sqlite3_stmt **out)
{
    int rc = sqlite3_prepare_v2(b->db.handle, sql, -1, out, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    return sqlite3_step(*out);
}

/* Reads the first column of the only row. */
static enum err number_of(struct backup *b, const char *sql, uint64_t *out)
{
    sqlite3_stmt *s = NULL;
    int rc = first_row(b, sql, &s);
    enum err error = rc == SQLITE_DONE ? ERR_CORRUPT : error_of(rc);
    if (error == OK) {
        *out = db_column_u64(s, 0);
    }
    (void)sqlite3_finalize(s);
    return error;
}

static enum err text_of(struct backup *b, const char *sql, char *out, size_t out_size)
{
    sqlite3_stmt *s = NULL;
    int rc = first_row(b, sql, &s);
    enum err error = rc == SQLITE_DONE ? ERR_CORRUPT : error_of(rc);
    if (error == OK) {
        const char *text = (const char *)sqlite3_column_text(s, 0);
        (void)snprintf(out, out_size, "%s", text != NULL ? text : "");
    }
    (void)sqlite3_finalize(s);
    return error;
}

/*
 * Reads the partitions that a restore creates. holdfast 0.2 restores such a file without partitions, and leaves the
 * saved map in the table, beside the row KV_EVENTS_FROM_ROW. So in a file with that row, a saved map counts only if the
 * revision is still that of the backup. A snapshot with history has no such row.
 */
static enum err read_partitions(struct backup *b)
{
    sqlite3_stmt *s = NULL;
    int rc = first_row(b,
                       "SELECT value FROM system WHERE name = CAST('" KV_SAVED_MAP_ROW "' AS BLOB) AND NOT EXISTS("
                       "SELECT 1 FROM system e, meta WHERE e.name = CAST('" KV_EVENTS_FROM_ROW "' AS BLOB)"
                       " AND CAST(e.value AS INTEGER) <> meta.revision + 1)",
                       &s);
    enum err error = error_of(rc);
    if (rc == SQLITE_ROW && partition_map_decode(db_column_view(s, 0), &b->facts.partitions) != OK) {
        error = ERR_CORRUPT;
    }
    (void)sqlite3_finalize(s);
    return error;
}

/* Reads the newest time mark, and the policy of a backup that was made from an archive. */
static enum err read_rows(struct backup *b)
{
    sqlite3_stmt *s = NULL;
    int rc =
        first_row(b,
                  "SELECT name, value FROM system WHERE CAST(name AS TEXT) = '" KV_SAVED_POLICY_ROW "'"
                  " OR name = (SELECT max(name) FROM system WHERE CAST(name AS TEXT) GLOB '" KV_TIME_ROW_PREFIX "*')",
                  &s);
    for (; rc == SQLITE_ROW; rc = sqlite3_step(s)) {
        struct view name = db_column_view(s, 0), value = db_column_view(s, 1);
        revision_jump_note_row(&b->facts.past, name, value);
        if (view_equal(name, view_of_text(KV_SAVED_POLICY_ROW)) && !b->facts.has_policy) {
            b->facts.has_policy = backup_policy_decode(value, &b->facts.policy) == OK;
        }
    }
    (void)sqlite3_finalize(s);
    return error_of(rc);
}

/* A file has the table `system` since format 4. */
static enum err read_system(struct backup *b)
{
    uint64_t tables = 0, rows_of_a_group = 0;
    enum err error =
        number_of(b, "SELECT count(*) FROM sqlite_master WHERE type = 'table' AND name = 'system'", &tables);
    if (error != OK || tables == 0) {
        return error;
    }
    error = read_partitions(b);
    if (error != OK) {
        return error;
    }
    error = read_rows(b);
    if (error != OK) {
        return error;
    }
    error = number_of(
        b, "SELECT count(*) FROM system WHERE CAST(name AS TEXT) IN ('" KV_RANGES_ROW "', '" KV_BOUND_ROW "')",
        &rows_of_a_group);
    b->facts.partial = rows_of_a_group != 0;
    return error;
}

/* A file without members was not written by a node, so its table `wish` has only defaults. */
static enum err read_policy(struct backup *b)
{
    sqlite3_stmt *s = NULL;
    int rc = first_row(b,
                       b->db.format >= KV_FORMAT_CHECKSUMS ? "SELECT voters, heal_after_s, remove_after_s FROM wish"
                                                           : "SELECT voters, heal_after_s, 0 FROM wish",
                       &s);
    b->facts.has_policy = rc == SQLITE_ROW && b->facts.members[0] != '\0';
    if (b->facts.has_policy) {
        b->facts.policy = (struct membership_policy){.voters = (uint32_t)db_column_u64(s, 0),
                                                     .heal_after_s = (uint32_t)db_column_u64(s, 1),
                                                     .remove_after_s = (uint32_t)db_column_u64(s, 2)};
    }
    (void)sqlite3_finalize(s);
    return error_of(rc);
}

static enum err read_facts(struct backup *b)
{
    struct backup_facts *f = &b->facts;
    uint64_t revision = 0, compacted = 0;
    const struct {
        const char *sql;
        uint64_t *out;
    } numbers[] = {
        {"SELECT revision FROM meta", &revision},
        {"SELECT compact_revision FROM meta", &compacted},
        {"SELECT cluster_id FROM meta", &f->cluster_id},
        {"SELECT count(*) FROM current WHERE deleted = 0", &f->key_count},
        {"SELECT count(*) FROM leases", &f->lease_count},
    };
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        enum err error = number_of(b, numbers[i].sql, numbers[i].out);
        if (error != OK) {
            return error;
        }
    }
    f->revision = f->past.revision = (int64_t)revision;
    f->compact_revision = (int64_t)compacted;
    enum err error = text_of(b, "SELECT group_concat(name, ', ') FROM (SELECT name FROM members ORDER BY name)",
                             f->members, sizeof(f->members));
    if (error != OK) {
        return error;
    }
    error = text_of(b, "SELECT group_concat(peer || char(10), '') FROM members", f->peers, sizeof(f->peers));
    if (error != OK) {
        return error;
    }
    error = read_policy(b);
    return error == OK ? read_system(b) : error;
}

static enum err scan_rows(struct backup *b, bool checks_structure, struct problem *problem)
{
    struct kv_scrub *scan = kv_scrub_on(&b->db, checks_structure ? KV_STRUCTURE_STOPPED : 0);
    enum err error = OK;
    uint64_t bytes = 0;
    for (bool done = false; error == OK && !done;) {
        error = kv_scrub_step(scan, &bytes, &done);
    }
    b->facts.has_checksums = kv_scrub_had_checksums(scan);
    if (error != OK) {
        problem_set(problem, "%s is damaged: %s", b->path,
                    error == ERR_CORRUPT ? kv_scrub_damage(scan) : err_text(error));
    }
    kv_scrub_close(&scan);
    return error;
}

static bool scan_suffices(struct backup *b)
{
    uint64_t lacks_checksums = 1;
    return b->facts.bytes > KV_STRUCTURE_FAST_BYTES && b->db.format >= KV_FORMAT_CHECKSUMS &&
           number_of(b, "SELECT lacks_checksums FROM meta", &lacks_checksums) == OK && lacks_checksums == 0;
}

/* is_thorough: also run the checks that read in no useful order. */
static enum err check_content(struct backup *b, bool is_thorough, struct problem *problem)
{
    static const struct {
        const char *sql, *words;
        bool is_slow;
    } checks[] = {
        {"SELECT count(*) FROM sqlite_master WHERE type = 'trigger'", "triggers, which holdfast never makes", false},
        {"SELECT count(*) FROM current c LEFT JOIN history h ON h.change = c.change"
         " WHERE c.deleted = 0 AND (h.change IS NULL OR h.key <> c.key OR h.deleted <> 0)",
         "keys without a value", true},
        {"SELECT count(*) FROM history WHERE change >= (SELECT (revision + 1) << 20 FROM meta)",
         "changes newer than its revision", false},
    };
    char found[256] = "";
    enum err error = is_thorough ? text_of(b, "PRAGMA integrity_check(1)", found, sizeof(found)) : OK;
    if (error == OK && is_thorough && strcmp(found, "ok") != 0) {
        error = ERR_CORRUPT;
    }
    for (size_t i = 0; error == OK && i < ARRAY_COUNT(checks); i++) {
        uint64_t count = 0;
        error = is_thorough || !checks[i].is_slow ? number_of(b, checks[i].sql, &count) : OK;
        if (error == OK && count > 0) {
            problem_set(problem, "%s is damaged: it has %s (%" PRIu64 ")", b->path, checks[i].words, count);
            return ERR_CORRUPT;
        }
    }
    if (error != OK) {
        problem_set(problem, "%s is damaged: %s", b->path,
                    found[0] != '\0' && strcmp(found, "ok") != 0 ? found : sqlite3_errmsg(b->db.handle));
    }
    return error;
}

static enum err open_database(struct backup *b, struct problem *problem)
{
    char pragmas[128];
    int rc = db_open_immutable(b->path, &b->db.handle);
    if (rc == SQLITE_OK) { /* the schema of a foreign file must not run our functions */
        (void)snprintf(pragmas, sizeof(pragmas),
                       "PRAGMA trusted_schema=OFF; PRAGMA cell_size_check=ON; PRAGMA cache_size=-%d", BACKUP_CACHE_KIB);
        rc = sqlite3_exec(b->db.handle, pragmas, NULL, NULL, NULL);
    }
    enum err error = error_of(rc);
    if (error != OK) {
        problem_set(problem, "%s cannot be opened: %s", b->path, sqlite3_errmsg(b->db.handle));
    }
    return error;
}

/* ---- the whole ----------------------------------------------------------------------------------- */

static enum err open_file(struct backup *b, const char *path, struct problem *problem)
{
    uint8_t header[FILE_HEADER_BYTES] = {0};
    uint64_t size = 0;
    char *full = realpath(path, NULL); /* resolve links: the -wal file has the name of the real file */
    if (full == NULL) {
        problem_set(problem, "%s cannot be opened: %s", path, errno_text(errno));
        return errno == ENOENT ? ERR_NOT_FOUND : ERR_IO;
    }
    b->path = mem_strdup(full);
    free(full);
    enum err error = vfs_file_open_read(b->path, &b->file);
    if (error == OK) {
        error = vfs_file_size(b->file, &size);
    }
    if (error == OK && size > 0) {
        error = vfs_file_read(b->file, 0, header, size < FILE_HEADER_BYTES ? (size_t)size : FILE_HEADER_BYTES);
    }
    if (error != OK && error != ERR_NOT_FOUND) { /* the VFS reports an empty file as missing */
        problem_set(problem, "%s cannot be read: %s", b->path, err_text(error));
        return error;
    }
    error = check_kind(b, header, size, problem);
    if (error != OK) {
        return error;
    }
    error = check_no_wal(b, problem);
    if (error != OK) {
        return error;
    }
    return check_length(b, size, problem);
}

static enum err open_and_check(struct backup *b, const char *path, struct problem *problem)
{
    bool checks_all = !b->facts.own;
    enum err error = open_file(b, path, problem);
    if (error != OK) {
        return error;
    }
    if (checks_all) {
        error = check_digest(b, problem);
        if (error != OK) {
            return error;
        }
    }
    error = open_database(b, problem);
    if (error != OK) {
        return error;
    }
    bool scan_checks_structure = checks_all && scan_suffices(b);
    if (checks_all) {
        error = check_content(b, !scan_checks_structure, problem);
        if (error != OK) {
            return error;
        }
    }
    error = read_facts(b);
    if (error != OK) {
        problem_set(problem, "%s is damaged: %s", b->path, sqlite3_errmsg(b->db.handle));
        return error;
    }
    return checks_all ? scan_rows(b, scan_checks_structure, problem) : OK;
}

static enum err open_backup(const char *path, bool own, struct backup **out, struct problem *problem)
{
    struct backup *b = mem_zalloc(sizeof(*b));
    problem->text[0] = '\0';
    b->facts.own = own;
    enum err error = open_and_check(b, path, problem);
    if (error != OK) {
        backup_close(&b);
        return error;
    }
    *out = b;
    return OK;
}

enum err backup_open(const char *path, struct backup **out, struct problem *problem)
{
    return open_backup(path, false, out, problem);
}

enum err backup_open_own(const char *path, struct backup **out, struct problem *problem)
{
    return open_backup(path, true, out, problem);
}

void backup_close(struct backup **b)
{
    struct backup *freed = *b;
    *b = NULL;
    if (freed == NULL) {
        return;
    }
    (void)sqlite3_finalize(freed->scan);
    (void)sqlite3_finalize(freed->lease);
    (void)sqlite3_finalize(freed->first);
    (void)sqlite3_finalize(freed->row);
    db_close(&freed->db);
    vfs_file_close(&freed->file);
    partition_map_free(&freed->facts.partitions);
    mem_free(freed->path);
    mem_free(freed);
}

const struct backup_facts *backup_facts(const struct backup *b)
{
    return &b->facts;
}

/* A store with a range of keys is one group of a cluster with partitions. Alone it lacks the keys of the others, and it
 * would give out their revisions again. */
enum err backup_check_whole(const struct backup *b, struct problem *problem)
{
    if (!backup_facts(b)->partial) {
        return OK;
    }
    problem_set(problem,
                "%s has one group of a cluster with partitions; it lacks the keys of the others. Expected a file "
                "from holdfastctl snapshot save",
                b->path);
    return ERR_INVALID;
}

/* ---- its keys ------------------------------------------------------------------------------------ */

enum err backup_scan_start(struct backup *b, struct view prefix)
{
    (void)sqlite3_finalize(b->scan);
    b->scan = NULL;
    b->prefix = prefix;
    int rc = sqlite3_prepare_v2(b->db.handle,
                                "SELECT c.key, h.value, c.lease FROM current c JOIN history h ON h.change = c.change"
                                " WHERE c.key >= ?1 AND c.deleted = 0 ORDER BY c.key",
                                -1, &b->scan, NULL);
    if (rc == SQLITE_OK) {
        db_bind_blob(b->scan, 1, prefix);
    }
    return error_of(rc);
}

enum err backup_scan_next(struct backup *b, struct backup_key *out)
{
    int rc = sqlite3_step(b->scan);
    if (rc != SQLITE_ROW) {
        return rc == SQLITE_DONE ? ERR_NOT_FOUND : error_of(rc);
    }
    out->key = db_column_view(b->scan, 0);
    out->value = db_column_view(b->scan, 1);
    out->lease = sqlite3_column_int64(b->scan, 2);
    bool below = out->key.size >= b->prefix.size &&
                 (b->prefix.size == 0 || memcmp(out->key.data, b->prefix.data, b->prefix.size) == 0);
    return below ? OK : ERR_NOT_FOUND;
}

static struct key_value pair_of(sqlite3_stmt *row)
{
    return (struct key_value){.key = db_column_view(row, 0),
                              .value = db_column_view(row, 1),
                              .create_revision = sqlite3_column_int64(row, 2),
                              .mod_revision = sqlite3_column_int64(row, 3),
                              .version = sqlite3_column_int64(row, 4),
                              .lease = sqlite3_column_int64(row, 5)};
}

enum err backup_first_key(struct backup *b, struct view from, struct key_value *out)
{
    static const char sql[] =
        "SELECT c.key, h.value, c.create_revision, c.change >> 20, c.version, c.lease"
        " FROM current c JOIN history h USING (change) WHERE c.key >= ?1 AND c.deleted = 0 ORDER BY c.key";
    int rc = b->first == NULL ? sqlite3_prepare_v2(b->db.handle, sql, -1, &b->first, NULL) : sqlite3_reset(b->first);
    if (rc == SQLITE_OK) {
        db_bind_blob(b->first, 1, from);
        rc = sqlite3_step(b->first);
    }
    if (rc == SQLITE_ROW) {
        *out = pair_of(b->first);
    }
    return rc == SQLITE_DONE ? ERR_NOT_FOUND : error_of(rc);
}

enum err backup_each_key(struct backup *b, backup_visit_fn *visit, void *context)
{
    /* SQLite sorts the changes, so `history` is read in its own order. */
    static const char sql[] = "SELECT change, key, length(value) FROM history"
                              " WHERE change IN (SELECT change FROM current WHERE deleted = 0) ORDER BY change";
    sqlite3_stmt *s = NULL;
    enum err error = OK;
    int rc = first_row(b, sql, &s);
    for (; error == OK && rc == SQLITE_ROW; rc = sqlite3_step(s)) {
        error = visit(context, db_column_u64(s, 0), db_column_view(s, 1), (size_t)db_column_u64(s, 2));
    }
    (void)sqlite3_finalize(s);
    return error != OK ? error : error_of(rc);
}

enum err backup_pair_at(struct backup *b, uint64_t change, struct key_value *out)
{
    static const char sql[] =
        "SELECT key, value, create_revision, change >> 20, version, lease FROM history WHERE change = ?1";
    int rc = b->row == NULL ? sqlite3_prepare_v2(b->db.handle, sql, -1, &b->row, NULL) : sqlite3_reset(b->row);
    if (rc == SQLITE_OK) {
        db_bind_u64(b->row, 1, change);
        rc = sqlite3_step(b->row);
    }
    if (rc == SQLITE_ROW) {
        *out = pair_of(b->row);
    }
    return rc == SQLITE_DONE ? ERR_CORRUPT : error_of(rc);
}

enum err backup_lease_ttl(struct backup *b, int64_t lease, int64_t *ttl_s)
{
    int rc = SQLITE_OK;
    if (b->lease == NULL) {
        rc = sqlite3_prepare_v2(b->db.handle, "SELECT ttl_s FROM leases WHERE lease_id = ?1", -1, &b->lease, NULL);
    }
    if (rc != SQLITE_OK) {
        return error_of(rc);
    }
    db_bind_i64(b->lease, 1, lease);
    rc = sqlite3_step(b->lease);
    if (rc == SQLITE_ROW) {
        *ttl_s = sqlite3_column_int64(b->lease, 0);
    }
    (void)sqlite3_reset(b->lease);
    return rc == SQLITE_DONE ? ERR_NOT_FOUND : error_of(rc);
}
