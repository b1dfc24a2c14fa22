/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bucket_directory.c: an archive in a directory, which several machines may share over NFS.
 *
 * A file is written under a temporary name, synced and renamed. Each call opens the directory again, because a share
 * may have been mounted meanwhile. Functions that return an int return 0 or a value of errno.
 */
#include "bucket_kind.h"

#include "text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define UNFINISHED       ".unfinished-"
#define UNFINISHED_AGE_S 86400 /* an older unfinished file has no writer, even if the clocks of the machines differ */
#define PIECE_BYTES      ((size_t)512 << 10)
#define CREATE_TRIES     5
#define NAME_SIZE        (BUCKET_NAME_MAX + 1)
#define TEMPORARY_SIZE   (NAME_SIZE + sizeof(UNFINISHED) + 16)

/*
 * Puts the text of an errno value into `why`. For EACCES it adds the numeric user ids: over NFS the usual cause is that
 * a user has different ids on different machines, which the names of the owners do not show.
 */
static enum err failure(const struct bucket *b, int number, struct problem *why)
{
    struct stat place;
    if (number != EACCES || stat(b->settings->to, &place) != 0) {
        problem_set(why, "%s", strerror(number));
        return ERR_IO;
    }
    problem_set(why,
                "%s; this process has the user id %u, and the archive belongs to %u. Over NFS, export it with "
                "all_squash, or %s",
                strerror(number), geteuid(), place.st_uid,
                geteuid() == 0 ? "run the command as its owner: runuser -u holdfast -- holdfastctl ..."
                               : "give the user holdfast one id on all machines");
    return ERR_IO;
}

static enum err open_place(const struct bucket *b, int *place, struct problem *why)
{
    *place = open(b->settings->to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*place < 0 && errno == ENOENT) {
        problem_set(why, "the directory of the archive does not exist; create it or mount it");
        return ERR_IO;
    }
    return *place < 0 ? failure(b, errno, why) : OK;
}

/* Another process has removed the file or its folder. NFS says ESTALE for that. */
static bool is_gone(int number)
{
    return number == ENOENT || number == ESTALE;
}

/* Removes the last part of a name. False: it had only one. */
static bool go_up(char *name)
{
    char *slash = strrchr(name, '/');
    if (slash != NULL) {
        *slash = '\0';
    }
    return slash != NULL;
}

/* ---- writing ----------------------------------------------------------------------------------------- */

static int make_folders(int place, const char *name)
{
    for (const char *slash = strchr(name, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        char folder[NAME_SIZE];
        (void)snprintf(folder, sizeof(folder), "%.*s", (int)(slash - name), name);
        if (mkdirat(place, folder, 0750) != 0 && errno != EEXIST) {
            return errno;
        }
    }
    return 0;
}

/* Another machine may remove a folder while it is still empty, so this tries again. */
static int create_file(int place, const char *name, int *fd)
{
    int number = ENOENT;
    for (int i = 0; i < CREATE_TRIES && is_gone(number); i++) {
        number = make_folders(place, name);
        if (number == 0) {
            *fd = openat(place, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
            number = *fd < 0 ? errno : 0;
        }
    }
    return number;
}

/* Each piece goes to the disk before the next one. A node that syncs its log on the same disk then waits for one piece
 * at most. */
static int write_pieces(int fd, struct view content)
{
    const unsigned and_wait = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    for (size_t at = 0; at < content.size;) {
        ssize_t written = write(fd, content.data + at, MIN(content.size - at, PIECE_BYTES));
        if (written < 0 && errno == EINTR) {
            continue;
        }
        if (written < 0) {
            return errno;
        }
        /* The kernel reports a failed write only once, so fsync would not repeat this error. */
        if (sync_file_range(fd, (off_t)at, written, and_wait) != 0 && errno != ENOSYS && errno != EINVAL) {
            return errno;
        }
        at += (size_t)written;
    }
    if (fsync(fd) != 0) {
        return errno;
    }
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* the node has better use for the cache */
    return 0;
}

/* Some network file systems cannot sync a folder, and say EINVAL. */
static int sync_folder(int place, const char *folder)
{
    int fd = openat(place, folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return errno;
    }
    int number = fsync(fd) != 0 && errno != EINVAL ? errno : 0;
    (void)close(fd);
    return number;
}

/* Syncs all folders above a file. The process that made one of them may have ended before it did that. */
static int sync_folders(int place, const char *name)
{
    char folder[NAME_SIZE];
    int number = 0;
    text_copy(folder, sizeof(folder), name);
    while (number == 0 && go_up(folder)) {
        number = sync_folder(place, folder);
    }
    return number != 0 ? number : sync_folder(place, ".");
}

/* Writes a file with a temporary name into the folder of `name`. The file may exist after an error, too. */
static int write_temporary(int place, const char *name, struct view content, char temporary[TEMPORARY_SIZE])
{
    const char *slash = strrchr(name, '/');
    (void)snprintf(temporary, TEMPORARY_SIZE, "%.*s" UNFINISHED "%016" PRIx64,
                   slash != NULL ? (int)(slash + 1 - name) : 0, name, random_id());
    int fd = -1;
    int number = create_file(place, temporary, &fd);
    if (number != 0) {
        return number;
    }
    number = write_pieces(fd, content);
    if (close(fd) != 0 && number == 0) {
        number = errno;
    }
    return number;
}

static int write_file(int place, const char *name, struct view content)
{
    char temporary[TEMPORARY_SIZE];
    int number = write_temporary(place, name, content, temporary);
    if (number == 0 && renameat(place, temporary, place, name) != 0) {
        number = errno;
    }
    if (number != 0) {
        (void)unlinkat(place, temporary, 0);
        return number;
    }
    return sync_folders(place, name);
}

static enum err result_of_write(const struct bucket *b, int number, struct problem *why)
{
    enum err error = number != 0 ? failure(b, number, why) : OK;
    return number == ENOSPC || number == EDQUOT ? ERR_DISK_FULL : error;
}

static enum err directory_put(struct bucket *b, const char *name, struct view content, struct problem *why)
{
    int place;
    if (open_place(b, &place, why) != OK) {
        return ERR_IO;
    }
    int number = write_file(place, name, content);
    (void)close(place);
    return result_of_write(b, number, why);
}

/* Removes the folders above a name, as far as they are empty. */
static void remove_empty_folders(int place, const char *name)
{
    char folder[TEMPORARY_SIZE];
    text_copy(folder, sizeof(folder), name);
    for (bool empty = true; empty && go_up(folder);) {
        empty = unlinkat(place, folder, AT_REMOVEDIR) == 0;
    }
}

static enum err directory_check(struct bucket *b, const char *folder, struct problem *why)
{
    int place;
    if (open_place(b, &place, why) != OK) {
        return ERR_IO;
    }
    char temporary[TEMPORARY_SIZE];
    int number = write_temporary(place, folder, view_of_text("check"), temporary);
    (void)unlinkat(place, temporary, 0);
    remove_empty_folders(place, temporary);
    (void)close(place);
    return result_of_write(b, number, why);
}

static enum err directory_remove(struct bucket *b, const char *name, struct problem *why)
{
    int place;
    if (open_place(b, &place, why) != OK) {
        return ERR_IO;
    }
    enum err error = unlinkat(place, name, 0) != 0 && !is_gone(errno) ? failure(b, errno, why) : OK;
    if (error == OK) {
        remove_empty_folders(place, name);
    }
    (void)close(place);
    return error;
}

/* ---- reading ----------------------------------------------------------------------------------------- */

static int read_file(int fd, struct buffer *out)
{
    struct stat facts;
    if (fstat(fd, &facts) != 0) {
        return errno;
    }
    if ((uint64_t)facts.st_size > BUCKET_FILE_BYTES_MAX) {
        return EFBIG;
    }
    size_t size = (size_t)facts.st_size;
    (void)buffer_extend(out, size);
    for (out->size = 0; out->size < size;) {
        ssize_t got = read(fd, out->data + out->size, size - out->size);
        if (got == 0 || (got < 0 && errno != EINTR)) {
            return got == 0 ? 0 : errno;
        }
        out->size += got > 0 ? (size_t)got : 0;
    }
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    return 0;
}

static enum err directory_get(struct bucket *b, const char *name, struct buffer *out, struct problem *why)
{
    int place;
    if (open_place(b, &place, why) != OK) {
        return ERR_IO;
    }
    int fd = openat(place, name, O_RDONLY | O_CLOEXEC);
    int number = fd < 0 ? errno : read_file(fd, out);
    if (fd >= 0) {
        (void)close(fd);
    }
    (void)close(place);
    enum err error = number != 0 ? failure(b, number, why) : OK;
    if (is_gone(number)) {
        return ERR_NOT_FOUND;
    }
    return number == EFBIG ? ERR_TOO_LARGE : error;
}

/*
 * Calls `each` for the files of one folder, and appends its subfolders to `folders`, in NAME_SIZE bytes each. Removes
 * old unfinished files. Skips names that no file of an archive can have, such as lost+found.
 */
static int list_folder(DIR *entries, const char *folder, struct buffer *folders, bucket_file_fn *each, void *context)
{
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(entries);
        if (entry == NULL) {
            return errno;
        }
        char name[2 * NAME_SIZE];
        struct stat facts;
        size_t size = (size_t)snprintf(name, sizeof(name), "%s%s", folder, entry->d_name);
        bool unfinished = strncmp(entry->d_name, UNFINISHED, strlen(UNFINISHED)) == 0;
        if (!unfinished && !bucket_is_name(name)) {
            continue;
        }
        if (fstatat(dirfd(entries), entry->d_name, &facts, 0) != 0) {
            if (!is_gone(errno)) {
                return errno;
            }
        } else if (unfinished) {
            if (facts.st_mtime < time(NULL) - UNFINISHED_AGE_S) {
                (void)unlinkat(dirfd(entries), entry->d_name, 0);
            }
        } else if (S_ISREG(facts.st_mode)) {
            each(context, name, (uint64_t)facts.st_size);
        } else if (S_ISDIR(facts.st_mode) && size < BUCKET_NAME_MAX) {
            (void)snprintf((char *)buffer_extend(folders, NAME_SIZE), NAME_SIZE, "%.*s/", (int)size, name);
        }
    }
}

static enum err directory_list(struct bucket *b, const char *first, bucket_file_fn *each, void *context,
                               struct problem *why)
{
    int place;
    if (open_place(b, &place, why) != OK) {
        return ERR_IO;
    }
    enum err error = OK;
    struct buffer folders = {0};
    text_copy((char *)buffer_extend(&folders, NAME_SIZE), NAME_SIZE, first);
    while (error == OK && folders.size > 0) {
        char folder[NAME_SIZE];
        folders.size -= NAME_SIZE;
        text_copy(folder, sizeof(folder), (const char *)folders.data + folders.size);
        int fd = openat(place, folder[0] != '\0' ? folder : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        DIR *entries = fd >= 0 ? fdopendir(fd) : NULL;
        int number = entries != NULL ? list_folder(entries, folder, &folders, each, context) : errno;
        if (entries != NULL) {
            (void)closedir(entries);
        } else if (fd >= 0) {
            (void)close(fd);
        }
        if (number != 0 && (!is_gone(number) || folder[0] == '\0')) {
            struct problem reason;
            error = failure(b, number, &reason);
            problem_set(why, "%s%s%s", folder, folder[0] != '\0' ? ": " : "", reason.text);
        }
    }
    buffer_free(&folders);
    (void)close(place);
    return error;
}

const struct bucket_kind bucket_directory = {.put = directory_put,
                                             .get = directory_get,
                                             .remove = directory_remove,
                                             .check = directory_check,
                                             .list = directory_list};
