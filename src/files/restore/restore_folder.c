/* SPDX-License-Identifier: Apache-2.0 */
/* restore_folder.c: see restore_folder.h. */
#include "restore_folder.h"

#include "former_members.h"
#include "store/sqlite/db.h"
#include "store/host_files.h"
#include "data_dir.h"
#include "store/sqlite/vfs_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/*
 * All files that a restore makes in the data directory, in the order of their removal. The marker is the last one.
 * SQLite makes a -journal while it changes a file to WAL mode. If one stayed, SQLite would roll it back into the next
 * file of that name.
 */
static const char *const made[] = {
    "group-0/kv.db",
    "group-0/kv.db.next",
    "group-0/kv-0.db-journal",
    "group-0/kv-0.db-wal",
    "group-0/kv-0.db-shm",
    "group-0/kv-0.db",
    "group-0",
    "raft.db-journal",
    "raft.db-wal",
    "raft.db-shm",
    "raft.db",
    "raft.mark",
    FORMER_MEMBERS_FILE,
    RESTORE_MARKER,
};

/* dir/name; free with mem_free. */
static char *path_in(const char *dir, const char *name)
{
    size_t size = strlen(dir) + strlen(name) + 2;
    char *path = mem_alloc(size);
    (void)snprintf(path, size, "%s/%s", dir, name);
    return path;
}

static bool is_there(const char *dir, const char *name)
{
    struct stat facts;
    char *path = path_in(dir, name);
    bool there = lstat(path, &facts) == 0;
    mem_free(path);
    return there;
}

/* The path of made[i] for another group than 0. NULL: it is no file of a group. */
static char *path_of_group(const char *dir, size_t i, uint32_t group)
{
    char name[64];
    if (strncmp(made[i], "group-0", strlen("group-0")) != 0) {
        return NULL;
    }
    (void)snprintf(name, sizeof(name), "group-%" PRIu32 "%s", group, made[i] + strlen("group-0"));
    return path_in(dir, name);
}

/* Removes the files of the groups of a backup with partitions, or gives them to the owner of `folder` if that is not
 * NULL. */
static enum err change_groups(const char *data_dir, const struct stat *folder)
{
    enum err error = OK;
    for (uint32_t group = 1; group < PARTITIONS_MAX; group++) {
        for (size_t i = 0; error == OK && i < ARRAY_COUNT(made); i++) {
            char *path = path_of_group(data_dir, i, group);
            if (path != NULL && (folder != NULL ? lchown(path, folder->st_uid, folder->st_gid) : remove(path)) != 0 &&
                errno != ENOENT) {
                error = ERR_IO;
            }
            mem_free(path);
        }
    }
    return error;
}

/* ---- the directory ------------------------------------------------------------------------------- */

static bool is_made(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(made); i++) {
        if (strcmp(name, made[i]) == 0) {
            return true;
        }
    }
    return false;
}

/*
 * Whether the query returns a row in the database `name`; false also if that cannot be read. A database without a
 * write-ahead log is opened as immutable, so that SQLite makes no files beside it.
 */
static bool has_row(const char *data_dir, const char *name, const char *sql)
{
    char *path = path_in(data_dir, name), *wal = db_path_with(name, "-wal");
    sqlite3 *db = NULL;
    sqlite3_stmt *s = NULL;
    int rc =
        is_there(data_dir, wal) ? sqlite3_open_v2(path, &db, SQLITE_OPEN_READONLY, NULL) : db_open_immutable(path, &db);
    bool found =
        rc == SQLITE_OK && sqlite3_prepare_v2(db, sql, -1, &s, NULL) == SQLITE_OK && sqlite3_step(s) == SQLITE_ROW;
    (void)sqlite3_finalize(s);
    (void)sqlite3_close(db);
    mem_free(path);
    mem_free(wal);
    return found;
}

bool restore_folder_has_cluster(const char *data_dir)
{
    return has_row(data_dir, "raft.db", "SELECT 1 FROM node WHERE cluster_id != 0");
}

/*
 * Whether a node has started here but has never belonged to a cluster. For example, a node refuses to create a cluster
 * if its archive already has backups, and leaves such files.
 */
static bool is_blank(const char *data_dir)
{
    return has_row(data_dir, "raft.db", "SELECT 1 FROM node WHERE cluster_id = 0 AND NOT EXISTS(SELECT 1 FROM log)") &&
           has_row(data_dir, "group-0/kv-0.db", "SELECT 1 FROM meta WHERE applied_index = 0") &&
           restore_check_stray(data_dir, &(struct problem){""}) == OK;
}

/*
 * Whether the entry is the data directory of another node, or a hidden file. The package's first node and those of
 * holdfastd@.service have their directories inside the default one. That is also the home of the service's user, where
 * programs leave hidden files. Neither a restore nor the node touches any of these.
 */
static bool is_foreign(const char *data_dir, const char *name)
{
    char *path = path_in(data_dir, name);
    bool is_node = is_there(path, DATA_DIR_LOCK) || is_there(path, "raft.db");
    mem_free(path);
    return name[0] == '.' || (is_node && fnmatch("group-*", name, 0) != 0);
}

/* Accepts files without data, and the files that an interrupted restore left. */
enum err restore_folder_check_empty(const char *data_dir, struct problem *problem)
{
    bool interrupted = restore_folder_is_marked(data_dir);
    bool blank = !interrupted && is_blank(data_dir);
    enum err error = OK;
    DIR *dir = opendir(data_dir);
    if (dir == NULL) {
        if (errno == ENOENT) {
            return OK;
        }
        problem_set(problem, "data_dir %s cannot be read: %s", data_dir, errno_text(errno));
        return ERR_IO;
    }
    for (const struct dirent *e = readdir(dir); error == OK && e != NULL; e = readdir(dir)) {
        static const char *const harmless[] = {DATA_DIR_LOCK,      "reserve",   "lost+found",
                                               DROPIN_CONFIG_NAME, DROPIN_KEPT, DROPIN_AUTO_TLS};
        bool fine = is_made(e->d_name) ? interrupted || blank
                                       : interrupted && fnmatch("group-+([0-9])", e->d_name, FNM_EXTMATCH) == 0;
        for (size_t i = 0; i < ARRAY_COUNT(harmless); i++) {
            fine = fine || strcmp(e->d_name, harmless[i]) == 0;
        }
        fine = fine || is_foreign(data_dir, e->d_name);
        /* holdfast-etcd makes a file of this name (src/dropin/directory.c). etcd makes a folder. */
        fine = fine || (strcmp(e->d_name, "member") == 0 && !is_there(data_dir, "member/."));
        if (!fine) {
            problem_set(problem,
                        "data_dir %s is not empty: it has %s; a restore creates a new data directory, so move its "
                        "contents elsewhere first",
                        data_dir, e->d_name);
            error = ERR_INVALID;
        }
    }
    (void)closedir(dir);
    return error;
}

enum err restore_look(const char *data_dir, struct problem *problem)
{
    problem->text[0] = '\0';
    if (is_there(data_dir,
                 DATA_DIR_LOCK)) { /* a running node has other files as well, but "in use" is the better message */
        enum err error = data_dir_take(data_dir, false, problem);
        if (error != OK) {
            return error;
        }
    }
    return restore_folder_check_empty(data_dir, problem);
}

static enum err remove_if_there(const char *data_dir, const char *name)
{
    char *path = path_in(data_dir, name);
    enum err error = remove(path) == 0 || errno == ENOENT ? OK : ERR_IO;
    mem_free(path);
    return error;
}

/* Removes all that a restore makes except for the marker, durably. */
static enum err remove_data(const char *data_dir)
{
    enum err error = change_groups(data_dir, NULL);
    if (error != OK) {
        return error;
    }
    for (size_t i = 0; i < ARRAY_COUNT(made) - 1; i++) {
        error = remove_if_there(data_dir, made[i]);
        if (error != OK) {
            return error;
        }
    }
    return host_folder_sync(data_dir);
}

enum err restore_folder_abandon(const char *data_dir)
{
    enum err error = remove_data(data_dir);
    if (error != OK) {
        return error;
    }
    return remove_if_there(data_dir, RESTORE_MARKER);
}

enum err restore_folder_give_to_owner(const char *data_dir)
{
    struct stat folder;
    if (geteuid() != 0) {
        return OK;
    }
    if (fstatat(AT_FDCWD, data_dir, &folder, 0) != 0) {
        return ERR_IO;
    }
    enum err error = change_groups(data_dir, &folder);
    for (size_t i = 0; error == OK && i <= ARRAY_COUNT(made); i++) {
        char *path = path_in(data_dir, i < ARRAY_COUNT(made) ? made[i] : DATA_DIR_LOCK);
        if (lchown(path, folder.st_uid, folder.st_gid) != 0 && errno != ENOENT) {
            error = ERR_IO;
        }
        mem_free(path);
    }
    return error;
}

bool restore_folder_is_marked(const char *data_dir)
{
    return is_there(data_dir, RESTORE_MARKER);
}

enum err restore_folder_mark(const char *data_dir)
{
    static const char text[] = "A restore into this directory was interrupted. Run the same restore again.\n";
    char *path = NULL;
    enum err error = vfs_path(data_dir, RESTORE_MARKER, &path);
    if (error != OK) {
        return error;
    }
    error = vfs_file_store(path, view_of_text(text));
    mem_free(path);
    return error;
}

/* The marker comes first, so that the next restore accepts what a crash leaves of the old files. */
enum err restore_folder_begin(const char *data_dir)
{
    enum err error = restore_folder_mark(data_dir);
    if (error != OK) {
        return error;
    }
    return remove_data(data_dir);
}

enum err restore_folder_end(const char *data_dir)
{
    char *path = path_in(data_dir, RESTORE_MARKER);
    enum err error = host_folder_sync(data_dir);
    if (error == OK) {
        error = unlink(path) == 0 ? host_folder_sync(data_dir) : ERR_IO;
    }
    mem_free(path);
    return error;
}
