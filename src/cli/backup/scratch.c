/* SPDX-License-Identifier: Apache-2.0 */
/* scratch.c: see scratch.h. A folder is in use while a process holds a lock on it. */
#include "scratch.h"

#include "backup_writer.h"
#include "store/host_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define PREFIX       "holdfast-restore-"
#define SHRINK_BYTES (2 << 20)
#define YOUNG_S      60 /* sweep() spares younger folders, because their process may not have locked them yet */

static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};

static struct {
    char path[PATH_MAX], file[PATH_MAX + sizeof("/" BACKUP_WRITER_FILE)];
    int fd, file_fd;
    struct sigaction before[ARRAY_COUNT(signals)];
} own = {.fd = -1, .file_fd = -1};

/*
 * Removes the files in a scratch folder. It also runs in a signal handler, so it uses only calls that are safe there.
 */
static void empty(int folder)
{
    static const char *const files[] = {BACKUP_WRITER_FILE,         BACKUP_WRITER_FILE "-wal",
                                        BACKUP_WRITER_FILE "-shm",  BACKUP_WRITER_FILE "-journal",
                                        BACKUP_WRITER_FILE ".part", "group-0/kv.db"};
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        (void)unlinkat(folder, files[i], 0);
    }
    (void)unlinkat(folder, "group-0", AT_REMOVEDIR);
}

static void on_signal(int number)
{
    empty(own.fd);
    (void)rmdir(own.path);
    (void)raise(number); /* the default action, because of SA_RESETHAND */
}

static void sweep(const char *parent)
{
    DIR *dir = opendir(parent);
    if (dir == NULL) {
        return;
    }
    for (const struct dirent *e = readdir(dir); e != NULL; e = readdir(dir)) {
        struct stat facts;
        int fd = strncmp(e->d_name, PREFIX, strlen(PREFIX)) != 0
                     ? -1
                     : openat(dirfd(dir), e->d_name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        if (fd < 0) {
            continue;
        }
        if (fstat(fd, &facts) == 0 && facts.st_uid == geteuid() && facts.st_mtime + YOUNG_S < time(NULL) &&
            flock(fd, LOCK_EX | LOCK_NB) == 0) {
            empty(fd);
            (void)unlinkat(dirfd(dir), e->d_name, AT_REMOVEDIR);
        }
        (void)close(fd);
    }
    (void)closedir(dir);
}

const char *scratch_parent(void)
{
    const char *parent = getenv("TMPDIR");
    return parent != NULL && parent[0] != '\0' ? parent : "/var/tmp";
}

enum err scratch_make(const char **out, struct problem *problem)
{
    const char *parent = scratch_parent();
    ASSERT(own.fd < 0);
    sweep(parent);
    (void)snprintf(own.path, sizeof(own.path), "%s/" PREFIX "XXXXXX", parent);
    own.fd = mkdtemp(own.path) != NULL ? open(own.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (own.fd < 0) {
        problem_set(problem, "a temporary folder cannot be made in %s: %s; name another one in TMPDIR", parent,
                    strerror(errno));
        return ERR_IO;
    }
    (void)flock(own.fd, LOCK_EX);
    for (size_t i = 0; i < ARRAY_COUNT(signals); i++) {
        const struct sigaction action = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
        if (sigaction(signals[i], NULL, &own.before[i]) == 0 && own.before[i].sa_handler == SIG_DFL) {
            (void)sigaction(signals[i], &action, NULL);
        }
    }
    (void)mkdirat(own.fd, "group-0", S_IRWXU); /* a failure shows when the file is created */
    (void)snprintf(own.file, sizeof(own.file), "%s/" BACKUP_WRITER_FILE, own.path);
    *out = own.path;
    return OK;
}

const char *scratch_file(void)
{
    return own.file;
}

/* The descriptor stays open, because closing it would release SQLite's locks (trap 57). */
enum err scratch_evict(void)
{
    if (own.file_fd < 0) {
        own.file_fd = openat(own.fd, BACKUP_WRITER_FILE, O_RDONLY | O_CLOEXEC);
    }
    return own.file_fd >= 0 ? host_file_evict(own.file_fd, 0) : ERR_IO;
}

/* Freeing a large file at once would hold up the syncs of a node on the same disk. */
static void shrink(void)
{
    int fd = openat(own.fd, BACKUP_WRITER_FILE, O_WRONLY | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    off_t size = lseek(fd, 0, SEEK_END);
    while (size > SHRINK_BYTES && ftruncate(fd, size - SHRINK_BYTES) == 0 && fdatasync(fd) == 0) {
        size -= SHRINK_BYTES;
    }
    (void)close(fd);
}

void scratch_remove(void)
{
    if (own.fd < 0) {
        return;
    }
    if (own.file_fd >= 0) {
        (void)close(own.file_fd);
        own.file_fd = -1;
    }
    shrink();
    empty(own.fd);
    (void)rmdir(own.path);
    for (size_t i = 0; i < ARRAY_COUNT(signals); i++) {
        (void)sigaction(signals[i], &own.before[i], NULL);
    }
    (void)close(own.fd);
    own.fd = -1;
}
