/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inspect.c: see inspect.h. The user's SQL runs in a database in memory, whose tables read the node's files
 * (source_table.h).
 *
 * An open read keeps the node from restarting a write-ahead log. So an answer is first copied into a temporary
 * database, and the files are closed before a pager or a user can hold up its printing.
 */
#include "inspect.h"

#include "common_revision.h"
#include "kv_table.h"
#include "source_table.h"
#include "views.h"

#include <math.h>

struct inspect {
    const char *data_dir;
    struct source_context context;
    sqlite3 *handle;
    sqlite3_stmt *statement; /* the last one, for the names of its columns */
    sqlite3 *answer;
    sqlite3_stmt *add_cell, *cells;
};

static int execute(sqlite3 *handle, const char *sql)
{
    return sqlite3_exec(handle, sql, NULL, NULL, NULL);
}

/* sql: from sqlite3_mprintf; it is freed. */
static int execute_made(sqlite3 *handle, char *sql)
{
    int rc = execute(handle, sql);
    sqlite3_free(sql);
    return rc;
}

static enum err failed(sqlite3 *handle, struct problem *problem)
{
    problem_set(problem, "%s", sqlite3_errmsg(handle));
    return ERR_INVALID;
}

static struct view view_of_value(sqlite3_value *value)
{
    const void *data = sqlite3_value_blob(value);
    return view_of(data, (size_t)sqlite3_value_bytes(value));
}

static void node_has(sqlite3_context *context, int count, sqlite3_value **values)
{
    UNUSED(count);
    sqlite3_result_int(context,
                       node_files_have(sqlite3_user_data(context), view_of_value(values[0]), view_of_value(values[1])));
}

/* Returns `error`, the result of the work with the files, unless a node has started meanwhile and has changed them. */
static enum err close_files(struct inspect *s, enum err error, struct problem *problem)
{
    enum err spoiled = node_files_check(&s->context.files, problem);
    node_files_close(&s->context.files);
    return spoiled != OK ? spoiled : error;
}

static int create_views(struct inspect *s)
{
    int rc = sqlite3_open(":memory:", &s->handle);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = source_tables_create(s->handle, &s->context);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_create_function(s->handle, "node_has", 2, SQLITE_UTF8, &s->context.files, node_has, NULL, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    return execute(s->handle, views_joined);
}

enum err inspect_open(const char *data_dir, bool (*interrupted)(void), struct inspect **out, struct problem *problem)
{
    struct inspect *s = mem_zalloc(sizeof(*s));
    struct node_files *files = &s->context.files;
    s->data_dir = data_dir;
    files->interrupted = interrupted;
    if (create_views(s) != SQLITE_OK) {
        enum err error = failed(s->handle, problem);
        inspect_close(&s);
        return error;
    }
    node_files_allow_interrupt(files, s->handle);
    *out = s;
    return OK;
}

static void forget_answer(struct inspect *s)
{
    (void)sqlite3_finalize(s->statement);
    (void)sqlite3_finalize(s->add_cell);
    (void)sqlite3_finalize(s->cells);
    (void)sqlite3_close(s->answer);
    s->statement = s->add_cell = s->cells = NULL;
    s->answer = NULL;
}

void inspect_close(struct inspect **inspect)
{
    struct inspect *s = *inspect;
    *inspect = NULL;
    forget_answer(s);
    (void)sqlite3_close(s->handle);
    buffer_free(&s->context.files.notes);
    mem_free(s);
}

const char *inspect_notes(const struct inspect *s)
{
    const struct buffer *notes = &s->context.files.notes;
    return notes->size > 0 ? (const char *)notes->data : "";
}

/* ---- statements ------------------------------------------------------------------------------------ */

bool inspect_is_complete(const char *sql)
{
    return sqlite3_complete(sql) != 0;
}

/* Creates the temporary database that takes the cells of an answer. */
static int begin_answer(struct inspect *s)
{
    int rc = sqlite3_open_v2("", &s->answer, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = execute(s->answer, "BEGIN; CREATE TABLE cells(cell)");
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_prepare_v2(s->answer, "INSERT INTO cells VALUES(?1)", -1, &s->add_cell, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    return sqlite3_prepare_v2(s->answer, "SELECT cell FROM cells ORDER BY rowid", -1, &s->cells, NULL);
}

static enum err keep_answer(struct inspect *s, struct problem *problem)
{
    int step = SQLITE_DONE;
    int rc = begin_answer(s);
    while (rc == SQLITE_OK && (step = sqlite3_step(s->statement)) == SQLITE_ROW) {
        for (int i = 0; rc == SQLITE_OK && i < sqlite3_column_count(s->statement); i++) {
            (void)sqlite3_bind_value(s->add_cell, 1, sqlite3_column_value(s->statement, i));
            (void)sqlite3_step(s->add_cell);
            rc = sqlite3_reset(s->add_cell);
        }
    }
    db_done(s->statement);
    if (rc != SQLITE_OK) {
        problem_set(problem, "the answer cannot be kept in a temporary file: %s; set TMPDIR to another directory",
                    sqlite3_errstr(rc));
        return ERR_IO;
    }
    return step == SQLITE_DONE ? OK : failed(s->handle, problem);
}

enum err inspect_run(struct inspect *s, const char **sql, struct problem *problem)
{
    forget_answer(s);
    if (sqlite3_prepare_v2(s->handle, *sql, -1, &s->statement, sql) != SQLITE_OK) {
        return failed(s->handle, problem);
    }
    if (s->statement == NULL) {
        return OK;
    }
    /* ATTACH and BEGIN count as read-only, but have no columns. */
    if (!sqlite3_stmt_readonly(s->statement) || sqlite3_column_count(s->statement) == 0) {
        problem_set(problem, "only queries are allowed; to run other statements, make a copy with --save");
        return ERR_INVALID;
    }
    s->context.last_change = INT64_MAX;
    s->context.for_other_programs = false;
    enum err error = node_files_open(&s->context.files, s->data_dir, problem);
    if (error == OK) {
        error = keep_answer(s, problem);
    }
    return close_files(s, error, problem);
}

size_t inspect_column_count(const struct inspect *s)
{
    return (size_t)sqlite3_column_count(s->statement);
}

const char *inspect_column_name(const struct inspect *s, size_t column)
{
    return sqlite3_column_name(s->statement, (int)column);
}

static enum cell_kind kind_of(sqlite3_stmt *cell)
{
    switch (sqlite3_column_type(cell, 0)) {
    case SQLITE_INTEGER:
        return CELL_NUMBER;
    case SQLITE_FLOAT:
        return isfinite(sqlite3_column_double(cell, 0)) ? CELL_NUMBER : CELL_TEXT;
    case SQLITE_NULL:
        return CELL_NULL;
    case SQLITE_BLOB:
        return CELL_BLOB;
    default:
        return CELL_TEXT;
    }
}

enum err inspect_next_cell(struct inspect *s, struct inspect_cell *out)
{
    int rc = s->context.files.interrupted() ? SQLITE_INTERRUPT : sqlite3_step(s->cells);
    if (rc != SQLITE_ROW) {
        db_done(s->cells);
        return rc == SQLITE_DONE ? ERR_NOT_FOUND : ERR_IO;
    }
    out->kind = kind_of(s->cells);
    out->bytes = db_column_view(s->cells, 0);
    return OK;
}

/* ---- one file --------------------------------------------------------------------------------------- */

static enum err copy_views(struct inspect *s, int64_t revision, struct problem *problem)
{
    static const char *const names[] = {"status", "log",    "members", "partitions", "users",
                                        "roles",  "leases", "keys",    "history"};
    s->context.last_change = (int64_t)change_id(revision, (uint32_t)CHANGE_SUB_MAX);
    s->context.for_other_programs = true;
    node_files_note_missing_keys(&s->context.files);
    int rc = execute_made(
        s->handle,
        sqlite3_mprintf("CREATE TABLE copy.saved AS SELECT %lld AS revision, datetime() AS time_utc, %Q AS notes",
                        (long long)revision, inspect_notes(s)));
    for (size_t i = 0; rc == SQLITE_OK && i < ARRAY_COUNT(names); i++) {
        rc = execute_made(s->handle,
                          sqlite3_mprintf("CREATE TABLE copy.%s AS SELECT * FROM main.%s", names[i], names[i]));
    }
    return rc == SQLITE_OK ? OK : failed(s->handle, problem);
}

enum err inspect_save(struct inspect *s, const char *path, int64_t *revision, struct problem *problem)
{
    static const char finish[] =
        "CREATE INDEX copy.keys_key ON keys(key);"
        "CREATE INDEX copy.keys_lease ON keys(lease_hex) WHERE lease_hex IS NOT NULL;"
        "CREATE INDEX copy.history_key ON history(key, revision);"
        "UPDATE copy.leases SET key_count = (SELECT count(*) FROM copy.keys k WHERE k.lease_hex = leases.lease_hex);"
        "COMMIT; DETACH copy";
    /* With "./" no name is taken for a URI. */
    if (execute_made(s->handle, sqlite3_mprintf("ATTACH '%s%q' AS copy; PRAGMA copy.journal_mode=MEMORY; BEGIN",
                                                path[0] == '/' ? "" : "./", path)) != SQLITE_OK) {
        return failed(s->handle, problem);
    }
    enum err error = node_files_open(&s->context.files, s->data_dir, problem);
    if (error != OK) {
        goto out;
    }
    error = common_revision_find(&s->context.files, revision, problem);
    if (error != OK) {
        goto out;
    }
    error = copy_views(s, *revision, problem);
out:
    error = close_files(s, error, problem);
    return error == OK && execute(s->handle, finish) != SQLITE_OK ? failed(s->handle, problem) : error;
}
