/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kine.c: see kine.h. The table `kine` has one row for each change, and the row's id is the revision. These things
 * differ from etcd:
 *
 *   - Keys have no versions.
 *   - The id of a lease is its TTL in seconds.
 *   - A deletion named gap-ID fills a revision that no change has used.
 *   - The row compact_rev_key has the compacted revision. Kubernetes has a key of that name, too. kine stores it as
 *     compact_rev_key_apiserver, with "VERSION|" before its value. Older versions of kine store only the version.
 */
#include "kine.h"

#include "files/backup/backup.h"
#include "store/sqlite/vfs_file.h"
#include "store/sqlite/wal_scan.h"

#define ROW_BYTES_MAX (32 << 20)

/* clang-format off */
#define RENAMED "name = 'compact_rev_key_apiserver'"
#define CHANGES \
    "SELECT id, deleted, iif(created, id, create_revision), lease," \
    " iif(" RENAMED ", 'compact_rev_key', name)," \
    " iif(" RENAMED ", iif(instr(value, x'7c'), substr(value, instr(value, x'7c') + 1), '0'), value)," \
    " iif(" RENAMED ", CAST(value AS INTEGER), 0)" \
    " FROM kine NOT INDEXED" \
    " WHERE name IS NOT 'compact_rev_key' AND NOT (deleted IS 1 AND name IS 'gap-' || id) ORDER BY id"
/* clang-format on */
/* A generated column could compute for hours, so a file with one is refused. */
#define COLUMNS   "SELECT iif(hidden, '', 'ok') FROM pragma_table_xinfo('kine')"
#define LEASES    "SELECT DISTINCT CAST(lease AS INTEGER) AS ttl FROM kine WHERE ttl > 0"
#define REVISIONS "SELECT max(id), (SELECT max(prev_revision) FROM kine WHERE name = 'compact_rev_key') FROM kine"

/* Without locks and in exclusive mode, SQLite reads a write-ahead log and needs no -shm file. Close *db also after an
 * error. */
static int connect_to(const char *path, sqlite3 **db)
{
    char *wal = db_path_with(path, "-wal");
    bool has_wal = true;
    bool known = vfs_file_exists(wal, &has_wal) == OK;
    mem_free(wal);
    int rc = known && !has_wal ? db_open_immutable(path, db) : db_open_read_only(path, DB_WITHOUT_LOCKS, db);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_db_config(*db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    (void)sqlite3_limit(*db, SQLITE_LIMIT_LENGTH, ROW_BYTES_MAX);
    return sqlite3_exec(*db,
                        "PRAGMA locking_mode=EXCLUSIVE; PRAGMA trusted_schema=OFF;"
                        " PRAGMA cell_size_check=ON; PRAGMA ignore_check_constraints=ON",
                        NULL, NULL, NULL);
}

bool kine_is_file(const char *path)
{
    sqlite3 *db = NULL;
    /*
     * writable_schema lets SQLite read the schema of a file that is cut off. A view named `kine` does not count,
     * because a hostile view could compute for ever.
     */
    bool found = connect_to(path, &db) == SQLITE_OK &&
                 sqlite3_exec(db, "PRAGMA writable_schema=ON", NULL, NULL, NULL) == SQLITE_OK &&
                 sqlite3_table_column_metadata(db, "main", "kine", NULL, NULL, NULL, NULL, NULL, NULL) == SQLITE_OK;
    (void)sqlite3_close(db);
    return found;
}

static enum err take_check(sqlite3_stmt *row, struct backup_sink *sink)
{
    UNUSED(sink);
    return view_equal(db_column_view(row, 0), view_of_text("ok")) ? OK : ERR_CORRUPT;
}

static enum err take_revisions(sqlite3_stmt *row, struct backup_sink *sink)
{
    sink->revision = sqlite3_column_int64(row, 0);
    sink->compact_revision = sqlite3_column_int64(row, 1);
    return OK;
}

static enum err take_lease(sqlite3_stmt *row, struct backup_sink *sink)
{
    return sink->lease(sink, sqlite3_column_int64(row, 0), sqlite3_column_int64(row, 0));
}

static enum err take_change(sqlite3_stmt *row, struct backup_sink *sink)
{
    struct backup_change c = {.deleted = sqlite3_column_int64(row, 1) != 0,
                              .pair = {.mod_revision = sqlite3_column_int64(row, 0), .key = db_column_view(row, 4)}};
    if (!c.deleted) {
        c.pair.create_revision = sqlite3_column_int64(row, 2);
        c.pair.lease = sqlite3_column_int64(row, 3);
        c.pair.value = db_column_view(row, 5);
        c.pair.version = sqlite3_column_int64(row, 6);
    }
    return sink->change(sink, &c);
}

/* Refuses a damaged WAL, because SQLite would silently ignore all frames from the damaged one on. */
static enum err check_wal(const char *path, struct problem *problem)
{
    struct wal_scan scan;
    char *wal = db_path_with(path, "-wal");
    enum err error = wal_scan_file(wal, &scan);
    mem_free(wal);
    if (error != OK) {
        problem_set(problem, "its -wal file cannot be read");
    } else if (scan.damaged) {
        problem_set(problem,
                    "its -wal file is damaged at frame %" PRIu64 ", and %" PRIu64 " later transactions are lost. To "
                    "continue without them, run sqlite3 FILE VACUUM on a copy of both files",
                    scan.spoiled_frame, scan.lost_commits);
    }
    return error == OK && !scan.damaged ? OK : ERR_CORRUPT;
}

static enum err give_rows(sqlite3 *db, struct backup_sink *sink)
{
    enum err error = backup_each_row(db, COLUMNS, take_check, sink);
    if (error != OK) {
        return error;
    }
    error = backup_each_row(db, "PRAGMA quick_check(kine)", take_check, sink);
    if (error != OK) {
        return error;
    }
    error = backup_each_row(db, REVISIONS, take_revisions, sink);
    if (error != OK) {
        return error;
    }
    error = backup_each_row(db, LEASES, take_lease, sink);
    if (error != OK) {
        return error;
    }
    return backup_each_row(db, CHANGES, take_change, sink);
}

enum err kine_read(const char *path, struct backup_sink *sink, struct problem *problem)
{
    sqlite3 *db = NULL;
    problem->text[0] = '\0';
    enum err error = check_wal(path, problem);
    if (error != OK) {
        return error;
    }
    error = connect_to(path, &db) == SQLITE_OK ? give_rows(db, sink) : ERR_CORRUPT;
    if (error == ERR_CORRUPT && problem->text[0] == '\0') {
        problem_set(problem, "it is damaged: %s",
                    sqlite3_errcode(db) != SQLITE_OK ? sqlite3_errmsg(db)
                                                     : "its table has a generated column, or fails PRAGMA quick_check");
        db_make_printable(problem->text);
    }
    (void)sqlite3_close(db);
    return error;
}
