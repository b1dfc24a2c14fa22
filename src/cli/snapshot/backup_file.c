/* SPDX-License-Identifier: Apache-2.0 */
/* backup_file.c: see backup_file.h. */
#include "backup_file.h"

#include "store/host_files.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_MODE      0600 /* a backup contains all keys and values */
#define PART_TRIES_MAX 3    /* other processes may create and remove FILE.part at the same time */

static bool refuse(const char *path, const char *why)
{
    fprintf(stderr, "holdfastctl: %s: %s\n", path, why);
    return false;
}

static bool fail(const char *path, const char *what)
{
    fprintf(stderr, "holdfastctl: %s: %s: %s\n", path, what, strerror(errno));
    return false;
}

/* Whether `facts` describe the file that `fd` has open. */
static bool is_open_as(const struct stat *facts, int fd)
{
    struct stat opened;
    return fstat(fd, &opened) == 0 && opened.st_dev == facts->st_dev && opened.st_ino == facts->st_ino;
}

/* ---- writing --------------------------------------------------------------------------------------- */

static bool open_part(struct backup_file *file)
{
    char part[sizeof(file->part_path)];
    (void)snprintf(part, sizeof(part), "%s.part", file->path);
    for (int i = 0; i < PART_TRIES_MAX; i++) {
        int fd = open(part, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE);
        bool made = fd >= 0;
        if (!made && errno != EEXIST) {
            return fail(part, "cannot be created");
        }
        fd = made ? fd : open(part, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        if (fd < 0 && errno == ENOENT) {
            continue;
        }
        if (fd < 0) {
            return fail(part, "is in the way");
        }
        /* On a file system without locks only a new file is used. */
        bool held = flock(fd, LOCK_EX | LOCK_NB) == 0 || (made && errno != EWOULDBLOCK);
        struct stat facts;
        bool ours = held && lstat(part, &facts) == 0 && S_ISREG(facts.st_mode) && is_open_as(&facts, fd);
        if (ours && made) {
            file->fd = fd;
            memcpy(file->part_path, part, sizeof(part));
            return true;
        }
        /* A killed process has left this file. It is removed and not reused, because another user may have it open. */
        bool stuck = ours && unlink(part) != 0 && !fail(part, "cannot be removed");
        (void)close(fd);
        if (stuck) {
            return false;
        }
    }
    return refuse(part, "is another one being saved? if not, remove it");
}

static bool open_stream(struct backup_file *file, const sigset_t *mask)
{
    (void)sigprocmask(SIG_SETMASK, mask, NULL);
    file->is_stream = true;
    file->fd = file->is_stdout ? dup(STDOUT_FILENO) : open(file->path, O_WRONLY | O_NOCTTY | O_CLOEXEC);
    if (file->fd < 0) {
        return fail(file->path, "cannot be opened");
    }
    return isatty(file->fd) != 1 || refuse(file->path, "is a terminal; expected a file or a pipe");
}

bool backup_file_open(struct backup_file *file, const char *path, const sigset_t *stream_mask)
{
    struct stat facts;
    *file = (struct backup_file){.fd = -1, .is_stdout = strcmp(path, "-") == 0};
    if (strlen(path) >= sizeof(file->path)) {
        return refuse(path, "the name is too long");
    }
    (void)snprintf(file->path, sizeof(file->path), "%s", file->is_stdout ? "standard output" : path);
    if (file->is_stdout) {
        return open_stream(file, stream_mask);
    }
    if (lstat(path, &facts) != 0 || S_ISREG(facts.st_mode)) {
        return open_part(file);
    }
    if (stat(path, &facts) != 0) {
        return fail(path, "is a link that cannot be followed");
    }
    file->is_stdout = is_open_as(&facts, STDOUT_FILENO); /* such as /dev/stdout */
    if (file->is_stdout || S_ISFIFO(facts.st_mode) || S_ISCHR(facts.st_mode)) {
        return open_stream(file, stream_mask);
    }
    if (!S_ISREG(facts.st_mode)) {
        return refuse(path, S_ISDIR(facts.st_mode) ? "is a directory; expected a file or a pipe"
                                                   : "is a disk or a socket; expected a file or a pipe");
    }
    return realpath(path, file->path) != NULL ? open_part(file) : fail(path, "is a link that cannot be followed");
}

static const char *written_path(const struct backup_file *file)
{
    return file->is_stream ? file->path : file->part_path;
}

bool backup_file_write(struct backup_file *file, struct view bytes)
{
    while (bytes.size > 0) {
        ssize_t count = write(file->fd, bytes.data, bytes.size);
        if (count <= 0 && errno != EINTR) {
            return fail(written_path(file), "cannot be written");
        }
        size_t done = count > 0 ? (size_t)count : 0;
        file->bytes += done;
        bytes = view_of(bytes.data + done, bytes.size - done);
    }
    return true;
}

bool backup_file_rewind(struct backup_file *file)
{
    if (file->bytes == 0) {
        return true;
    }
    if (file->is_stream) {
        return refuse(file->path, "has only a part of a snapshot, and cannot begin again; discard what it got");
    }
    file->bytes = 0;
    return (ftruncate(file->fd, 0) == 0 && lseek(file->fd, 0, SEEK_SET) == 0) ||
           fail(file->part_path, "cannot be emptied");
}

bool backup_file_finish(struct backup_file *file)
{
    if (fsync(file->fd) != 0 && !(file->is_stream && errno == EINVAL)) { /* EINVAL: a stream needs no sync */
        return fail(written_path(file), "cannot be synced");
    }
    if (file->is_stream) {
        return true;
    }
    if (rename(file->part_path, file->path) != 0) {
        return fail(file->path, "cannot be put in place");
    }
    file->part_path[0] = '\0';
    char folder[sizeof(file->path)];
    memcpy(folder, file->path, sizeof(folder));
    return host_folder_sync(dirname(folder)) == OK || fail(file->path, "its folder cannot be synced");
}

void backup_file_close(struct backup_file *file)
{
    if (file->part_path[0] != '\0') {
        (void)unlink(file->part_path); /* while the lock is held */
    }
    if (file->fd >= 0) {
        (void)close(file->fd);
    }
}

/* ---- reading --------------------------------------------------------------------------------------- */

bool backup_file_check_source(const char *path)
{
    static const struct {
        const char *start, *program;
    } packers[] = {{"\x1f\x8b", "gzip"}, {"\x28\xb5\x2f\xfd", "zstd"}, {"\xfd\x37\x7a\x58\x5a", "xz"},
                   {"BZh", "bzip2"},     {"\x04\x22\x4d\x18", "lz4"},  {"PK\x03\x04", "zip"}};
    struct stat facts;
    char start[8] = "";
    bool exists = stat(path, &facts) == 0;
    if (exists ? !S_ISREG(facts.st_mode) && !S_ISDIR(facts.st_mode) : strcmp(path, "-") == 0) {
        return refuse(path, "a snapshot cannot be read from a pipe or a device; write it into a file first");
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return true;
    }
    ssize_t count = read(fd, start, sizeof(start));
    (void)close(fd);
    for (size_t i = 0; count > 0 && i < ARRAY_COUNT(packers); i++) {
        if (memcmp(start, packers[i].start, strlen(packers[i].start)) == 0) {
            fprintf(stderr, "holdfastctl: %s: is compressed with %s; unpack it first\n", path, packers[i].program);
            return false;
        }
    }
    return true;
}
