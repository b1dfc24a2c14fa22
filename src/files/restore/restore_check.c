/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_check.c: the checks before a node starts with an empty store (restore.h). The operator may have begun to
 * restore a backup, or may have copied one into the data directory. Starting an empty cluster would then be wrong.
 */
#include "restore.h"

#include "data_dir.h"
#include "store/sqlite/db.h"
#include "store/sqlite/vfs_file.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define HEADER_APPLICATION 68 /* SQLite's file format, "The Database Header" */
#define STRAY_PATH_MAX     4096

enum err restore_check_marker(const char *data_dir, struct problem *problem)
{
    char *path = NULL;
    bool there = false;
    enum err error = vfs_path(data_dir, RESTORE_MARKER, &path);
    if (error == OK) {
        error = vfs_file_exists(path, &there);
        mem_free(path);
    }
    if (error != OK) {
        problem_set(problem, "the data directory %s cannot be read: %s", data_dir, err_text(error));
    } else if (there) {
        problem_set(problem,
                    "a restore into %s was interrupted, so its data is not whole; run holdfastctl snapshot restore "
                    "again (or backup restore), or empty the directory",
                    data_dir);
        error = ERR_CORRUPT;
    }
    return error;
}

/*
 * Files that a node makes itself. The search for stray backups must not open them: they may be open already, and
 * closing a second descriptor would release their locks (trap 57).
 */
static const char *const own_names[] = {DATA_DIR_LOCK, "raft.*", "reserve"};
static const char *const own_group_names[] = {"kv-[0-9]*", "snapshot-[0-9]*"};

static bool is_listed(const char *name, const char *const *patterns, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (fnmatch(patterns[i], name, 0) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_table(int folder, const char *name)
{
    static const uint8_t application[] = {0x68, 0x66, 0x6b, 0x76};
    _Static_assert(DB_APPLICATION_KV == 0x68666b76, "the same number, as SQLite writes it");
    uint8_t found[sizeof(application)];
    struct stat facts;
    if (fstatat(folder, name, &facts, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(facts.st_mode)) {
        return false;
    }
    int fd = openat(folder, name, O_RDONLY | O_CLOEXEC);
    bool same = fd >= 0 && pread(fd, found, sizeof(found), HEADER_APPLICATION) == (ssize_t)sizeof(found) &&
                memcmp(found, application, sizeof(found)) == 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    return same;
}

/* Finds the first backup in the folder. False if there is none, or no folder. */
static bool find_stray(const char *path, const char *const *own, size_t own_count, char *out, size_t out_size)
{
    DIR *dir = opendir(path);
    bool found = false;
    if (dir == NULL) {
        return false;
    }
    for (const struct dirent *e = readdir(dir); !found && e != NULL; e = readdir(dir)) {
        found = !is_listed(e->d_name, own, own_count) && is_table(dirfd(dir), e->d_name);
        if (found) {
            (void)snprintf(out, out_size, "%s/%s", path, e->d_name);
        }
    }
    (void)closedir(dir);
    return found;
}

enum err restore_check_stray(const char *data_dir, struct problem *problem)
{
    char group[STRAY_PATH_MAX];
    char stray[STRAY_PATH_MAX];
    if (!vfs_is_host()) {
        return OK;
    }
    (void)snprintf(group, sizeof(group), "%s/group-0", data_dir);
    if (!find_stray(group, own_group_names, ARRAY_COUNT(own_group_names), stray, sizeof(stray)) &&
        !find_stray(data_dir, own_names, ARRAY_COUNT(own_names), stray, sizeof(stray))) {
        return OK;
    }
    problem_set(problem,
                "%s is a backup, but this node has no data: holdfastd does not read a backup from there; move the file "
                "elsewhere, empty %s, and run: holdfastctl snapshot restore FILE -f CONFIG",
                stray, data_dir);
    return ERR_CORRUPT;
}

void restore_explain_foreign(const char *data_dir, struct problem *problem)
{
    problem_set(problem,
                "%s/group-0/kv.db is the store of another cluster than the log beside it: put back the file that "
                "belongs here. To restore a backup, empty the directory and run: holdfastctl snapshot restore FILE "
                "-f CONFIG",
                data_dir);
}
