/* SPDX-License-Identifier: Apache-2.0 */
/* db.c: see db.h. Opening, statements, transactions, errors. Checkpoints are in checkpoint.c. */
#include "db.h"

#include "vfs_file.h"
#include "vfs_shim.h"
#include "writeback.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* ---- errors ------------------------------------------------------------------------------------ */

static enum err error_of(int rc)
{
    switch (rc & 0xff) {
    case SQLITE_OK:
    case SQLITE_ROW:
    case SQLITE_DONE:
        return OK;
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
        return ERR_BUSY_FILE;
    case SQLITE_FULL:
        return ERR_DISK_FULL;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
    case SQLITE_ERROR: /* a table or column is missing: another program changed the schema */
    case SQLITE_SCHEMA:
    case SQLITE_CONSTRAINT: /* a row that we never write */
    case SQLITE_MISMATCH:
    case SQLITE_TOOBIG:
        return ERR_CORRUPT;
    default:
        return ERR_IO;
    }
}

/* Whether the error may have left the file in an unknown state. A failed read does not count. */
static bool is_write_error(int rc)
{
    switch (rc) {
    case SQLITE_IOERR:
    case SQLITE_IOERR_WRITE:
    case SQLITE_IOERR_FSYNC:
    case SQLITE_IOERR_DIR_FSYNC:
    case SQLITE_IOERR_TRUNCATE:
        return true;
    default:
        return false;
    }
}

void db_make_printable(char *text)
{
    for (; *text != '\0'; text++) {
        if (*text == '"') {
            *text = '\'';
        } else if (*text < ' ' || *text > '~' || *text == '\\') {
            *text = ' ';
        }
    }
}

enum err db_damaged(struct db *db, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(db->damage, sizeof(db->damage), format, arguments);
    va_end(arguments);
    db_make_printable(db->damage);
    return ERR_CORRUPT;
}

enum err db_error(struct db *db, int rc, const char *what)
{
    if (rc == PAGE_CACHE_MISS && db->cold.on_miss != MISS_WAITS) {
        return ERR_COLD;
    }
    enum err error = vfs_no_room(rc) ? ERR_DISK_FULL : error_of(rc);
    if (rc == SQLITE_READONLY && db->figures.commits > 0) { /* only a changed byte of the header forbids writing now */
        error = ERR_CORRUPT;
    }
    ASSERT((rc & 0xff) != SQLITE_MISUSE);
    ASSERT((rc & 0xff) != SQLITE_NOMEM);
    ASSERT((rc & 0xff) != SQLITE_RANGE);
    if (error == OK || error == ERR_BUSY_FILE) {
        return error;
    }
    if (error == ERR_DISK_FULL) {
        if (!db->full_logged) {
            log_event(LOG_ERROR, "disk full", "file=%s while=\"%s\"", db->settings.name, what);
        }
        db->full_logged = true;
        return error;
    }
    db->failed = true;
    if (error == ERR_CORRUPT) {
        db->damage_failed = true;
        return db_damaged(db, "SQLite says: %s", sqlite3_errmsg(db->handle));
    }
    log_event(LOG_ERROR, "database error", "file=%s while=\"%s\" code=%d error=\"%s\" text=\"%s\"", db->settings.name,
              what, rc, err_text(error), db->handle != NULL ? sqlite3_errmsg(db->handle) : "");
    db->write_failed = db->write_failed || is_write_error(rc);
    return error;
}

enum err db_failure(const struct db *db)
{
    ASSERT(db->failed);
    return db->damage_failed ? ERR_CORRUPT : ERR_IO;
}

/* ---- statements -------------------------------------------------------------------------------- */

enum err db_prepare(struct db *db, const char *sql, sqlite3_stmt **out)
{
    ASSERT(db->statement_count < DB_STATEMENTS_MAX);
    sqlite3_stmt *statement = NULL;
    errno = 0;
    int rc = sqlite3_prepare_v3(db->handle, sql, -1, SQLITE_PREPARE_PERSISTENT, &statement, NULL);
    if (rc != SQLITE_OK) {
        return db_error(db, rc, sql);
    }
    db->statements[db->statement_count++] = statement;
    *out = statement;
    return OK;
}

enum err db_prepare_once(struct db *db, const char *sql, sqlite3_stmt **statement)
{
    return *statement == NULL ? db_prepare(db, sql, statement) : OK;
}

enum err db_prepare_formatted(struct db *db, sqlite3_stmt **statement, const char *format, ...)
{
    if (*statement != NULL) {
        return OK;
    }
    char sql[DB_FORMATTED_SQL_MAX];
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(sql, sizeof(sql), format, arguments);
    va_end(arguments);
    ASSERT(size > 0 && (size_t)size < sizeof(sql));
    return db_prepare(db, sql, statement);
}

enum err db_execute(struct db *db, const char *sql)
{
    errno = 0;
    return db_error(db, sqlite3_exec(db->handle, sql, NULL, NULL, NULL), sql);
}

enum err db_run(struct db *db, sqlite3_stmt *statement)
{
    errno = 0;
    int rc = sqlite3_step(statement);
    ASSERT(rc != SQLITE_ROW);
    enum err error = rc == SQLITE_DONE ? OK : db_error(db, rc, sqlite3_sql(statement));
    (void)sqlite3_reset(statement);
    return error;
}

enum err db_step(struct db *db, sqlite3_stmt *statement, bool *row)
{
    errno = 0;
    int rc = sqlite3_step(statement);
    if (rc != SQLITE_ROW && rc != SQLITE_DONE) {
        return db_error(db, rc, sqlite3_sql(statement));
    }
    *row = rc == SQLITE_ROW;
    return OK;
}

enum err db_prefetch(struct db *db, sqlite3_stmt *statement)
{
    struct cold_reads *cold = &db->cold;
    bool row = false;
    ASSERT(sqlite3_stmt_readonly(statement)); /* a miss in any other statement would end the transaction */
    ASSERT(cold->on_miss == MISS_WAITS);
    cold_reads_count_hit(cold);
    cold->on_miss = MISS_STARTS_READ;
    enum err error = db_step(db, statement, &row);
    cold->on_miss = MISS_WAITS;
    db_done(statement);
    return error == ERR_COLD ? OK : error;
}

void db_done(sqlite3_stmt *statement)
{
    (void)sqlite3_reset(statement);
}

void db_bind_blob(sqlite3_stmt *statement, int at, struct view value)
{
    int rc = value.size == 0 ? sqlite3_bind_zeroblob(statement, at, 0)
                             : sqlite3_bind_blob64(statement, at, value.data, value.size, SQLITE_STATIC);
    ASSERT(rc == SQLITE_OK);
}

void db_bind_u64(sqlite3_stmt *statement, int at, uint64_t value)
{
    int rc = sqlite3_bind_int64(statement, at, (sqlite3_int64)value);
    ASSERT(rc == SQLITE_OK);
}

void db_bind_i64(sqlite3_stmt *statement, int at, int64_t value)
{
    int rc = sqlite3_bind_int64(statement, at, (sqlite3_int64)value);
    ASSERT(rc == SQLITE_OK);
}

void db_bind_text(sqlite3_stmt *statement, int at, const char *value)
{
    int rc = sqlite3_bind_text(statement, at, value, -1, SQLITE_TRANSIENT);
    ASSERT(rc == SQLITE_OK);
}

struct view db_column_view(sqlite3_stmt *statement, int at)
{
    const void *data = sqlite3_column_blob(statement, at);
    return view_of(data, (size_t)sqlite3_column_bytes(statement, at));
}

enum err db_number(struct db *db, const char *sql, int64_t *out)
{
    sqlite3_stmt *statement = NULL;
    errno = 0;
    int rc = sqlite3_prepare_v2(db->handle, sql, -1, &statement, NULL);
    if (rc == SQLITE_OK) {
        rc = sqlite3_step(statement);
        if (rc == SQLITE_ROW) {
            *out = sqlite3_column_int64(statement, 0);
            rc = SQLITE_OK;
        } else if (rc == SQLITE_DONE) {
            rc = SQLITE_CORRUPT;
        }
    }
    enum err error = db_error(db, rc, sql);
    (void)sqlite3_finalize(statement);
    return error;
}

/* ---- opening ----------------------------------------------------------------------------------- */

static enum err create_tables(struct db *db)
{
    char numbers[128];
    (void)snprintf(numbers, sizeof(numbers), "PRAGMA application_id=%d; PRAGMA user_version=%d;",
                   db->settings.application_id, db->settings.schema_format);
    /* One transaction: after a crash the file is empty or complete. */
    enum err error = db_execute(db, "BEGIN IMMEDIATE");
    if (error != OK) {
        return error;
    }
    error = db_execute(db, db->settings.schema);
    if (error != OK) {
        return error;
    }
    error = db->settings.complete_schema != NULL ? db->settings.complete_schema(db) : OK;
    if (error != OK) {
        return error;
    }
    error = db_execute(db, numbers);
    if (error != OK) {
        return error;
    }
    return db_execute(db, "COMMIT");
}

static void log_upgrade(const struct db *db, int from)
{
    if (from != db->format && !db->is_new) {
        log_event(LOG_NOTICE, "database file upgraded", "file=%s from_format=%d to_format=%d", db->settings.name, from,
                  db->format);
    }
}

enum err db_raise_format(struct db *db, int format)
{
    ASSERT(db->in_transaction);
    ASSERT(format <= db->settings.format);
    if (format <= db->format) {
        return OK;
    }
    for (int at = db->format; at < format; at++) {
        enum err error = db_execute(db, db->settings.upgrades[at - db->settings.first_format]);
        if (error != OK) {
            return error;
        }
    }
    char number[64];
    (void)snprintf(number, sizeof(number), "PRAGMA user_version=%d", format);
    enum err error = db_execute(db, number);
    if (error != OK) {
        return error;
    }
    db->format = format;
    return OK;
}

static enum err check_format(struct db *db, bool *empty, int *found, struct problem *problem)
{
    const struct db_settings *s = &db->settings;
    int64_t application_id = 0;
    int64_t format = 0;
    int64_t table_count = 0;
    enum err error = db_number(db, "PRAGMA application_id", &application_id);
    if (error != OK) {
        return error;
    }
    error = db_number(db, "PRAGMA user_version", &format);
    if (error != OK) {
        return error;
    }
    error = db_number(db, "SELECT count(*) FROM sqlite_master", &table_count);
    if (error != OK) {
        return error;
    }
    *empty = application_id == 0 && format == 0 && table_count == 0;
    if (*empty && s->schema != NULL) {
        return OK;
    }
    if (application_id != s->application_id || format < s->first_format) {
        problem_set(problem, "%s is not a holdfast file of this kind; move it out of the data directory", s->path);
        return db_damaged(db, "it is not a holdfast file of this kind");
    }
    if (format > s->format) {
        problem_set(problem,
                    "%s has format %" PRId64 ", this holdfast knows formats up to %d; start the "
                    "newer holdfast that wrote it",
                    s->path, format, s->format);
        return ERR_NEWER_FORMAT;
    }
    *found = (int)format;
    return OK;
}

/* ERR_INVALID: another program has rebuilt the file in a form that only SQLite itself could read. */
static enum err check_layout(struct db *db, struct problem *problem)
{
    int64_t page_bytes = 0, is_utf8 = 0;
    int reserved_bytes = -1; /* only asks */
    int rc = sqlite3_file_control(db->handle, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved_bytes);
    ASSERT(rc == SQLITE_OK);
    enum err error = db_number(db, "PRAGMA page_size", &page_bytes);
    if (error == OK) {
        error = db_number(db, "SELECT length(CAST('a' AS BLOB)) = 1", &is_utf8);
    }
    if (error != OK || (page_bytes == DB_PAGE_BYTES && reserved_bytes == 0 && is_utf8)) {
        return error;
    }
    error = db_check_structure(db, "sqlite_schema"); /* a corrupt header does not match the pages */
    if (error != OK) {
        return error;
    }
    if (page_bytes != DB_PAGE_BYTES) {
        problem_set(problem,
                    "%s has pages of %" PRId64 " bytes, but holdfast needs %d; convert it with: sqlite3 FILE "
                    "'PRAGMA journal_mode=DELETE; PRAGMA page_size=%d; VACUUM'",
                    db->path, page_bytes, DB_PAGE_BYTES, DB_PAGE_BYTES);
    } else {
        problem_set(problem, "%s has %s, which holdfast cannot use; put back the file from before it was rebuilt",
                    db->path, is_utf8 ? "reserved bytes in each page" : "text in UTF-16");
    }
    return ERR_INVALID;
}

/* On failure SQLite returns another journal mode instead of an error. That happens where files cannot be mapped into
 * memory. */
static enum err switch_to_wal(struct db *db, struct problem *problem)
{
    sqlite3_stmt *pragma = NULL;
    bool wal = false;
    errno = 0;
    int rc = sqlite3_prepare_v2(db->handle, "PRAGMA journal_mode=WAL", -1, &pragma, NULL);
    if (rc == SQLITE_OK) {
        rc = sqlite3_step(pragma);
    }
    if (rc == SQLITE_ROW) {
        const char *mode = (const char *)sqlite3_column_text(pragma, 0);
        wal = mode != NULL && strcmp(mode, "wal") == 0;
        rc = sqlite3_step(pragma); /* the change is committed when the statement ends */
    }
    enum err error = db_error(db, rc, "PRAGMA journal_mode=WAL");
    (void)sqlite3_finalize(pragma);
    if (error == OK && !wal) {
        problem_set(problem,
                    "%s cannot use a write-ahead log on this file system; use a local one for the "
                    "data directory",
                    db->path);
        error = ERR_IO;
    }
    return error;
}

static enum err set_up(struct db *db, bool *created, struct problem *problem)
{
    char pragmas[256];
    bool empty = false;
    int format = db->settings.schema_format;
    enum err error = check_format(db, &empty, &format, problem);
    if (error == OK && !empty) {
        error = check_layout(db, problem);
    }
    if (error != OK) {
        return error;
    }
    (void)snprintf(pragmas, sizeof(pragmas), "PRAGMA cache_size=-%d; PRAGMA mmap_size=0; PRAGMA temp_store=MEMORY;",
                   db->settings.cache_kib);
    error = db_execute(db, pragmas);
    db->format = format;
    if (error != OK || db->settings.schema == NULL) {
        return error;
    }
    if (empty) {
        error = db_execute(db, "PRAGMA page_size=4096; PRAGMA auto_vacuum=INCREMENTAL;");
        if (error != OK) {
            return error;
        }
    }
    error = switch_to_wal(db, problem);
    if (error != OK) {
        return error;
    }
    /* Only db_spill may spill, so the threshold is never reached. With cache_spill=OFF it would do nothing. */
    (void)snprintf(pragmas, sizeof(pragmas),
                   "PRAGMA synchronous=FULL; PRAGMA wal_autocheckpoint=0; PRAGMA cache_spill=2147483647;"
                   "PRAGMA secure_delete=OFF; PRAGMA journal_size_limit=%d;",
                   db->settings.keep_bytes);
    error = db_execute(db, pragmas);
    if (error != OK) {
        return error;
    }
    *created = empty;
    return empty ? create_tables(db) : OK;
}

static enum err prepare_own(struct db *db)
{
    enum err error = db_prepare(db, "PRAGMA page_count", &db->page_count);
    if (error != OK) {
        return error;
    }
    error = db_prepare(db, "PRAGMA freelist_count", &db->free_count);
    if (error != OK) {
        return error;
    }
    error = db_prepare(db, "PRAGMA data_version", &db->version);
    if (error != OK) {
        return error;
    }
    error = db_prepare(db, "BEGIN IMMEDIATE", &db->begin);
    if (error != OK) {
        return error;
    }
    error = db_prepare(db, "COMMIT", &db->commit);
    if (error != OK) {
        return error;
    }
    return db_prepare(db, "ROLLBACK", &db->rollback);
}

/* SQLite calls this after each commit with the number of frames in the WAL. */
static int on_commit(void *context, sqlite3 *handle, const char *name, int frames)
{
    struct db *db = context;
    UNUSED(handle);
    UNUSED(name);
    db->wal_frames = (uint64_t)frames;
    return SQLITE_OK;
}

static int open_handle(struct db *db)
{
    db->shim = vfs_shim_create(db->settings.image, &db->cold);
    if (db->settings.image == NULL) {
        int flags = db->settings.schema != NULL ? SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE : SQLITE_OPEN_READONLY;
        return sqlite3_open_v2(db->path, &db->handle, flags | SQLITE_OPEN_NOMUTEX, db->shim->name);
    }
    char parameters[64];
    (void)snprintf(parameters, sizeof(parameters), "immutable=1&vfs=%s", db->shim->name);
    return db_open_read_only(db->path, parameters, &db->handle);
}

static enum err open_connection(struct db *db, bool *created, struct problem *problem)
{
    errno = 0;
    enum err error = db_error(db, open_handle(db), "open");
    if (error != OK) {
        return error;
    }
    (void)sqlite3_extended_result_codes(db->handle, 1);
    error = db_error(db, sqlite3_busy_timeout(db->handle, db->settings.busy_timeout_ms), "open");
    if (error != OK) {
        return error;
    }
    error = set_up(db, created, problem);
    if (error != OK) {
        return error;
    }
    /* Set the hook last: PRAGMA wal_autocheckpoint removes it. */
    (void)sqlite3_wal_hook(db->handle, on_commit, db);
    error = prepare_own(db);
    if (error != OK) {
        return error;
    }
    int64_t version = 0;
    error = db_number(db, "PRAGMA data_version", &version);
    db->data_version = (uint32_t)version;
    return error;
}

enum err db_open(struct db *db, const struct db_settings *settings, bool *created, struct problem *problem)
{
    ASSERT(settings->first_format > 0 && settings->first_format <= settings->format);
    ASSERT(settings->schema == NULL || settings->schema_format >= settings->first_format);
    memset(db, 0, sizeof(*db));
    db->settings = *settings;
    db->path = mem_strdup(settings->path);
    db->settings.path = db->path;
    problem->text[0] = '\0';

    enum err error = open_connection(db, created, problem);
    if (error != OK) {
        if (problem->text[0] == '\0') {
            problem_set(problem, "%s cannot be opened: %s (%s)", settings->path, err_text(error),
                        db->damage_failed ? db->damage : sqlite3_errmsg(db->handle));
        }
        db->failed = db->failed || error == ERR_CORRUPT; /* so that db_close runs no checkpoint on a damaged file */
        db_close(db);
    }
    return error;
}

int db_open_immutable(const char *path, sqlite3 **out)
{
    return db_open_read_only(path, "immutable=1", out);
}

int db_open_read_only(const char *path, const char *parameter, sqlite3 **out)
{
    size_t size = 3 * strlen(path) + sizeof("file:?") + strlen(parameter);
    char *uri = mem_alloc(size);
    size_t at = (size_t)snprintf(uri, size, "file:");
    for (const char *c = path; *c != '\0'; c++) {
        bool special = *c == '%' || *c == '?' || *c == '#';
        at += (size_t)snprintf(uri + at, size - at, special ? "%%%02X" : "%c", special ? (unsigned char)*c : *c);
    }
    (void)snprintf(uri + at, size - at, "?%s", parameter);
    int rc = sqlite3_open_v2(uri, out, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX, NULL);
    mem_free(uri);
    return rc;
}

char *db_path_with(const char *path, const char *suffix)
{
    size_t size = strlen(path) + strlen(suffix) + 1;
    char *joined = mem_alloc(size);
    (void)snprintf(joined, size, "%s%s", path, suffix);
    return joined;
}

enum err db_files_remove(const char *path)
{
    /* Remove the -wal first. A crash then leaves a database that lacks its newest commits, which is harmless because no
     * connection uses it any more. */
    static const char *const suffixes[] = {"-wal", "-shm", "-journal", ""};
    enum err error = OK;
    for (size_t i = 0; error == OK && i < ARRAY_COUNT(suffixes); i++) {
        char *file = db_path_with(path, suffixes[i]);
        error = vfs_file_remove(file);
        mem_free(file);
    }
    return error;
}

enum err db_set_cache(struct db *db, uint64_t kib)
{
    char pragma[64];
    (void)snprintf(pragma, sizeof(pragma), "PRAGMA cache_size=-%" PRIu64, kib);
    return db_execute(db, pragma);
}

uint64_t db_cache_bytes(struct db *db)
{
    int now = 0;
    int most = 0;
    (void)sqlite3_db_status(db->handle, SQLITE_DBSTATUS_CACHE_USED, &now, &most, 0);
    return (uint32_t)now;
}

void db_release_idle(struct db *db)
{
    (void)sqlite3_db_release_memory(db->handle);
    read_ahead_free(&db->shim->ahead);
    write_gather_free(&db->shim->gather);
}

void db_keep_wal(struct db *db)
{
    db->keeps_wal = true;
}

void db_close(struct db *db)
{
    for (size_t i = 0; i < db->statement_count; i++) {
        (void)sqlite3_finalize(db->statements[i]);
    }
    if (db->handle != NULL) {
        /* SQLite's own checkpoint at closing would not sync the emptied WAL. After an error the WAL stays as it is. */
        if (db->keeps_wal && !db->failed && !db->in_transaction) {
            db->failed = db_checkpoint_all(db) != OK;
        }
        if (db->failed || db->keeps_wal) {
            (void)sqlite3_db_config(db->handle, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
        }
        int rc = sqlite3_close(db->handle);
        ASSERT(rc != SQLITE_BUSY); /* a statement was not finalized */
    }
    vfs_shim_free(db->shim);
    mem_free(db->path);
    char damage[sizeof(db->damage)];
    memcpy(damage, db->damage, sizeof(damage));
    memset(db, 0, sizeof(*db));
    memcpy(db->damage, damage, sizeof(damage));
}

/* ---- transactions ------------------------------------------------------------------------------ */

/* Rises whenever SQLite drops the connection's cache. The call does not look at the files. */
static uint32_t cache_version(struct db *db)
{
    unsigned version = 0;
    int rc = sqlite3_file_control(db->handle, "main", SQLITE_FCNTL_DATA_VERSION, &version);
    ASSERT(rc == SQLITE_OK);
    return version;
}

enum err db_begin(struct db *db)
{
    ASSERT(!db->in_transaction);
    if (db->failed) {
        return db_failure(db);
    }
    enum err error = db_run(db, db->begin);
    if (error != OK) {
        return error;
    }
    db->in_transaction = true;
    db->format_before = db->format;
    db->cache_version = cache_version(db);
    read_ahead_begin(&db->shim->ahead, db->shim->wal);

    bool row = false;
    error = db_step(db, db->version, &row);
    uint32_t version = error == OK && row ? (uint32_t)sqlite3_column_int64(db->version, 0) : 0;
    db_done(db->version);
    if (error == OK && version != db->data_version) {
        log_event(LOG_ERROR, "foreign write",
                  "file=%s next=\"another program wrote to the file or emptied its -wal; find it and stop it\"",
                  db->settings.name);
        error = ERR_FOREIGN_WRITE;
        db->failed = true;
    }
    if (error != OK) {
        db_rollback(db);
    }
    return error;
}

void db_follow_writes(struct db *db, db_page_write_fn *on_write, void *context)
{
    db->shim->gather.on_frame = on_write;
    db->shim->gather.context = context;
}

enum err db_spill(struct db *db)
{
    ASSERT(db->in_transaction);
    read_ahead_end(&db->shim->ahead);
    write_gather_spill_begin(&db->shim->gather, db->shim->wal);
    int rc = write_gather_spill_end(&db->shim->gather, sqlite3_db_cacheflush(db->handle));
    enum err error = db_error(db, rc, "spill");
    (void)sqlite3_db_release_memory(db->handle);
    read_ahead_begin(&db->shim->ahead, db->shim->wal);
    return error;
}

enum err db_commit(struct db *db)
{
    ASSERT(db->in_transaction);
    if (db->failed) {
        db_rollback(db);
        return db_failure(db);
    }
    uint64_t start_us = stopwatch_us();
    read_ahead_end(&db->shim->ahead);
    write_gather_commit_begin(&db->shim->gather, db->shim->wal, db->settings.urgent);
    writeback_suspend(db->settings.urgent);
    enum err error = db_run(db, db->commit);
    writeback_suspend(false);
    write_gather_commit_end(&db->shim->gather, error == OK);
    if (error != OK) {
        /* SQLITE_BUSY is impossible here because the write lock is held. Every other error but a full disk is final. */
        db->failed = db->failed || error != ERR_DISK_FULL;
        db_rollback(db);
        return error;
    }
    db->in_transaction = false;
    db->full_logged = db->full_logged && db->checkpoint_full;
    db_count_commit(db, stopwatch_us() - start_us);
    log_upgrade(db, db->format_before);
    return OK;
}

enum err db_end(struct db *db, enum err error)
{
    if (error != OK) {
        db_rollback(db);
        return error;
    }
    return db_commit(db);
}

enum err db_drop_statistics(struct db *db)
{
    int64_t count = 0;
    enum err error = db_number(db, "SELECT count(*) FROM sqlite_schema WHERE name GLOB 'sqlite_stat[14]'", &count);
    if (error != OK || count == 0) {
        return error;
    }
    error = db_begin(db);
    if (error == OK) {
        error = db_end(db, db_execute(db, "DROP TABLE IF EXISTS sqlite_stat1; DROP TABLE IF EXISTS sqlite_stat4"));
    }
    if (error != OK) {
        return error == ERR_DISK_FULL ? OK : error; /* a node with a full disk must be able to start */
    }
    log_event(LOG_NOTICE, "statistics of ANALYZE removed", "file=%s", db->settings.name);
    return db_execute(db, "PRAGMA writable_schema=RESET"); /* this connection still has them in memory */
}

enum err db_set_sync(struct db *db, bool synced)
{
    ASSERT(!db->in_transaction);
    if (db->failed) {
        return db_failure(db);
    }
    if (db->unsynced == !synced) {
        return OK;
    }
    enum err error = db_execute(db, synced ? "PRAGMA synchronous=FULL" : "PRAGMA synchronous=NORMAL");
    if (error == OK) {
        db->unsynced = !synced;
    }
    return error;
}

void db_rollback(struct db *db)
{
    if (!db->in_transaction) {
        return;
    }
    read_ahead_end(&db->shim->ahead);
    (void)sqlite3_step(db->rollback);
    (void)sqlite3_reset(db->rollback);
    db->in_transaction = false;
    db->format = db->format_before;
    /* If a read fails during a rollback, SQLite drops its cache and raises data_version, as for another program's
     * write. But this connection has held the write lock. */
    db->data_version += cache_version(db) - db->cache_version;
}

static enum err check_structure_once(struct db *db, const char *sql)
{
    sqlite3_stmt *check = NULL;
    errno = 0;
    int rc = sqlite3_prepare_v2(db->handle, sql, -1, &check, NULL);
    if (rc == SQLITE_OK) {
        rc = sqlite3_step(check);
    }
    const char *text = rc == SQLITE_ROW ? (const char *)sqlite3_column_text(check, 0) : NULL;
    enum err error = db_error(db, rc, sql);
    if (text != NULL && strcmp(text, "ok") != 0) {
        const char *after_title = strstr(text, "***\n");
        error = db_damaged(db, "SQLite says: %s", after_title != NULL ? after_title + strlen("***\n") : text);
    }
    (void)sqlite3_finalize(check);
    return error;
}

static enum err check_structure(struct db *db, const char *sql)
{
    char first[sizeof(db->damage)];
    enum err error = check_structure_once(db, sql);
    if (error != ERR_CORRUPT || db->failed) {
        return error;
    }
    /* SQLite's check also reports a failed read as damage. Only real damage gives the same text a second time. */
    memcpy(first, db->damage, sizeof(first));
    error = check_structure_once(db, sql);
    return error == ERR_CORRUPT && strcmp(first, db->damage) == 0 ? ERR_CORRUPT : ERR_IO;
}

enum err db_check_structure(struct db *db, const char *table)
{
    if (table != NULL) {
        char sql[64];
        (void)snprintf(sql, sizeof(sql), "PRAGMA integrity_check(%s)", table);
        return check_structure(db, sql);
    }
    enum err error = check_structure(db, "PRAGMA quick_check(1)");
    /* SQLite skips the freelist if a view comes first in its hash table of the schema, whose order varies between
     * versions. A check of the schema table always includes the freelist. */
    return error == OK ? check_structure(db, "PRAGMA quick_check(sqlite_master)") : error;
}
