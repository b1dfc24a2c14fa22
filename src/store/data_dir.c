/* SPDX-License-Identifier: Apache-2.0 */
/*
 * data_dir.c: creates the data directory, and keeps other users of the machine out of its files.
 *
 * It allows one process per data directory, with a POSIX lock on holdfast.lock. A POSIX lock can be asked
 * which process holds it. Closing any descriptor of the file would release the lock, so the file is opened once and
 * never closed (trap 57 is the same rule for database files).
 */
#include "data_dir.h"

#include "host_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DATA_DIR_MODE  0750
#define LOCK_FILE_MODE 0640
#define FILES_UMASK    0027 /* the files have all keys, and the hashes of passwords */
#define LOCK_PATH_MAX  4096

static bool has(const char *data_dir, const char *name)
{
    char path[LOCK_PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", data_dir, name);
    return access(path, F_OK) == 0;
}

enum err data_dir_check_origin(const char *data_dir, struct problem *problem)
{
    static const char *const of_etcd[] = {"member/snap", "member/wal", "snap/db"};
    for (size_t i = 0; i < ARRAY_COUNT(of_etcd); i++) {
        if (!has(data_dir, of_etcd[i])) {
            continue;
        }
        if (has(data_dir, "raft.db")) { /* an earlier version has made its store here */
            log_event(LOG_WARNING, "the data directory also has files of etcd, whose keys are not served",
                      "data_dir=%s found=%s", data_dir, of_etcd[i]);
            return OK;
        }
        problem_set(
            problem,
            "data_dir %s is a data directory of etcd (it has %s), which holdfast cannot open. Give holdfast an empty "
            "data_dir, and convert this one with holdfastctl snapshot restore: see from-etcd.md",
            data_dir, of_etcd[i]);
        return ERR_INVALID;
    }
    return OK;
}

/*
 * Create the directory if it is missing, and make its name durable. If root creates it, it gets the owner of its
 * parent: the user of the service. False: errno says why.
 */
static bool make_directory(const char *data_dir)
{
    char parent[LOCK_PATH_MAX];
    struct stat facts;
    (void)snprintf(parent, sizeof(parent), "%s/..", data_dir);
    bool made = mkdir(data_dir, DATA_DIR_MODE) == 0;
    if (!made && errno != EEXIST) {
        return false;
    }
    if (has(data_dir, DATA_DIR_LOCK)) {
        return true;
    }
    int fd = openat(AT_FDCWD, data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC | (made ? O_NOFOLLOW : 0));
    if (fd < 0) {
        return !made; /* opening the lock reports it */
    }
    if (made && geteuid() == 0 && fstatat(fd, "..", &facts, 0) == 0 && facts.st_uid != 0 &&
        fchown(fd, facts.st_uid, facts.st_gid) != 0) {
        log_event(LOG_WARNING, "the data directory stays with root", "data_dir=%s reason=\"%s\"", data_dir,
                  errno_text(errno));
    }
    /* If this user may not read the parent, the whole file system is synced instead. */
    bool synced = host_folder_sync(parent) == OK || syncfs(fd) == 0;
    int number = errno;
    (void)close(fd);
    errno = number;
    return synced;
}

/* Take all rights of other users from a file that an earlier version or a copy has left. This does not open the
 * file. */
static void close_to_others(DIR *dir, const char *name)
{
    struct stat facts;
    if (fstatat(dirfd(dir), name, &facts, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISLNK(facts.st_mode) &&
        (facts.st_mode & S_IRWXO) != 0 &&
        fchmodat(dirfd(dir), name, facts.st_mode & ALLPERMS & ~(mode_t)S_IRWXO, AT_SYMLINK_NOFOLLOW) != 0) {
        log_event(LOG_WARNING, "all users of this machine have access to a file in the data directory",
                  "file=\"%s\" reason=\"%s\" next=\"chmod o-rwx\"", name, errno_text(errno));
    }
}

static void close_group_to_others(DIR *parent, const char *name)
{
    int fd = openat(dirfd(parent), name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    DIR *dir = fdopendir(fd);
    ASSERT(dir != NULL); /* fails only without memory */
    for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
        if (e->d_name[0] != '.') {
            close_to_others(dir, e->d_name);
        }
    }
    (void)closedir(dir);
}

/*
 * Take the rights of other users from holdfast's files. The directory itself and unknown files stay as they are,
 * because the operator may keep other things there.
 */
static void close_all_to_others(const char *data_dir)
{
    DIR *dir = opendir(data_dir);
    if (dir == NULL) {
        return;
    }
    for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
        if (strncmp(e->d_name, "raft.", strlen("raft.")) == 0) {
            close_to_others(dir, e->d_name);
        } else if (strncmp(e->d_name, "group-", strlen("group-")) == 0) {
            close_to_others(dir, e->d_name);
            close_group_to_others(dir, e->d_name);
        }
    }
    (void)closedir(dir);
}

enum err data_dir_take(const char *data_dir, bool make, struct problem *problem)
{
    (void)umask(umask(FILES_UMASK) | FILES_UMASK);
    if (make && !make_directory(data_dir)) {
        problem_set(problem, "data_dir %s cannot be made: %s", data_dir, errno_text(errno));
        return ERR_IO;
    }
    char path[LOCK_PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/" DATA_DIR_LOCK, data_dir);
    int flags = O_RDWR | O_CLOEXEC | (make ? O_CREAT : 0);
    int fd = openat(AT_FDCWD, path, flags, LOCK_FILE_MODE);
    if (fd < 0) {
        problem_set(problem, "%s cannot be opened: %s", path, errno_text(errno));
        return ERR_IO;
    }
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (fcntl(fd, F_SETLK, &lock) == 0) {
        close_all_to_others(data_dir);
        return OK;
    }
    struct flock holder = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (fcntl(fd, F_GETLK, &holder) == 0 && holder.l_type != F_UNLCK) {
        problem_set(problem, "data directory %s is used by process %ld; stop it first", data_dir, (long)holder.l_pid);
    } else {
        problem_set(problem, "data directory %s is used by another process", data_dir);
    }
    (void)close(fd);
    return ERR_BUSY_FILE;
}
