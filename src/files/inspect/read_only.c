/* SPDX-License-Identifier: Apache-2.0 */
/* read_only.c: see read_only.h. */
#include "read_only.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BUSY_MS 5000 /* a node that starts or stops locks its files for a moment */

static bool exists(const char *path, const char *suffix)
{
    char *joined = db_path_with(path, suffix);
    bool found = access(joined, F_OK) == 0;
    mem_free(joined);
    return found;
}

static int begin(struct read_only *file)
{
    bool has_wal = exists(file->path, "-wal");
    file->locked = has_wal && exists(file->path, "-shm");
    const char *without_locks = has_wal ? DB_WITHOUT_LOCKS : "immutable=1";
    int rc = db_open_read_only(file->path, file->locked ? "readonly_shm=1" : without_locks, &file->handle);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_db_config(file->handle, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_busy_timeout(file->handle, BUSY_MS);
    if (rc != SQLITE_OK) {
        return rc;
    }
    return sqlite3_exec(file->handle, file->locked ? "BEGIN" : "PRAGMA locking_mode=EXCLUSIVE; BEGIN", NULL, NULL,
                        NULL);
}

int read_only_ask(const struct read_only *file, const char *sql, sqlite3_stmt **statement)
{
    (void)sqlite3_finalize(*statement);
    int rc = sqlite3_prepare_v2(file->handle, sql, -1, statement, NULL);
    return rc == SQLITE_OK ? sqlite3_step(*statement) : rc;
}

/* Returns why this program cannot read the file, or NULL if it can. */
static const char *check_kind(struct read_only *file, int application_id)
{
    sqlite3_stmt *row = NULL;
    const char *why = NULL;
    int rc = read_only_ask(file, "SELECT * FROM pragma_application_id, pragma_user_version", &row);
    file->format = rc == SQLITE_ROW ? sqlite3_column_int64(row, 1) : 0;
    if (rc != SQLITE_ROW) {
        why = sqlite3_errstr(rc);
    } else if (sqlite3_column_int(row, 0) != application_id || file->format < DB_FORMAT_0_1) {
        why = "it is not a holdfast file of this kind";
    } else if (file->format > DB_FORMAT_0_1 + FEATURE_LEVEL_NEWEST) {
        why = err_text(ERR_NEWER_FORMAT);
    }
    (void)sqlite3_finalize(row);
    return why;
}

enum err read_only_open(struct read_only *file, const char *path, int application_id, struct problem *problem)
{
    struct stat facts;
    *file = (struct read_only){0};
    if (fstatat(AT_FDCWD, path, &facts, 0) != 0 || access(path, R_OK) != 0) {
        int number = errno;
        problem_set(problem, "%s cannot be read: %s%s", path, errno_text(number),
                    number == EACCES ? "; run this as root, or as a member of the holdfast group" : "");
        return number == ENOENT ? ERR_NOT_FOUND : ERR_IO;
    }
    file->path = mem_strdup(path);
    file->written = facts.st_mtim;
    int rc = begin(file);
    const char *why = rc == SQLITE_OK ? check_kind(file, application_id) : sqlite3_errstr(rc);
    if (why != NULL) {
        problem_set(problem, "%s cannot be read: %s", path, why);
        read_only_close(file);
    }
    return why == NULL ? OK : ERR_IO;
}

void read_only_close(struct read_only *file)
{
    int rc = sqlite3_close(file->handle);
    ASSERT(rc != SQLITE_BUSY); /* a statement was not finalized */
    mem_free(file->path);
    *file = (struct read_only){0};
}

bool read_only_is_spoiled(const struct read_only *file)
{
    struct stat facts;
    return file->handle != NULL && !file->locked &&
           (fstatat(AT_FDCWD, file->path, &facts, 0) != 0 || facts.st_mtim.tv_sec != file->written.tv_sec ||
            facts.st_mtim.tv_nsec != file->written.tv_nsec);
}
