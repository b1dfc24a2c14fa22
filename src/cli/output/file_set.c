/* SPDX-License-Identifier: Apache-2.0 */
/* file_set.c: see file_set.h. */
#include "file_set.h"

#include "net/pem.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FOLDER_MODE 0755

struct planned_file {
    char *path;
    struct bytes content;
    mode_t mode;

    /* What file_set_write has done on the disk */
    size_t made_from;        /* size of the path of the first folder that was made for the file; 0: none */
    char part[PATH_MAX];     /* the temporary name of the new file; "": none */
    char kept[PATH_MAX + 1]; /* the temporary name of the old file; "": none */
    bool in_place;
};

/* ---- in memory ------------------------------------------------------------------------------------------- */

static struct planned_file *find(const struct file_set *set, const char *path)
{
    for (size_t i = 0; path != NULL && i < set->count; i++) {
        if (strcmp(set->files[i].path, path) == 0) {
            return &set->files[i];
        }
    }
    return NULL;
}

void file_set_add(struct file_set *set, const char *path, struct view content, mode_t mode)
{
    struct planned_file *file = find(set, path);
    if (file == NULL) {
        ARRAY_RESERVE(set->files, set->capacity, set->count + 1);
        file = &set->files[set->count++];
        *file = (struct planned_file){.path = mem_strdup(path)};
    }
    pem_free(&file->content);
    file->content = bytes_copy(content);
    file->mode = mode;
}

void file_set_report(struct file_set *set, const char *format, ...)
{
    va_list values;
    va_start(values, format);
    buffer_vprintf(&set->report, format, values);
    va_end(values);
    buffer_u8(&set->report, '\n');
}

void file_set_add_reported(struct file_set *set, const char *path, struct view content, mode_t mode)
{
    file_set_report(set, "%s %s", file_set_exists(set, path) ? "replaced" : "created", path);
    file_set_add(set, path, content, mode);
}

bool file_set_exists(const struct file_set *set, const char *path)
{
    return find(set, path) != NULL || access(path, F_OK) == 0;
}

bool file_set_read(const struct file_set *set, struct tls_files *files)
{
    struct problem problem = {""};
    struct tls_files on_disk = {0};
    for (size_t i = 0; i < TLS_FILES; i++) {
        on_disk.paths[i] = find(set, files->paths[i]) == NULL ? files->paths[i] : NULL;
    }
    bool good = tls_files_read(&on_disk, &problem) == OK;
    for (size_t i = 0; i < TLS_FILES; i++) {
        const struct planned_file *file = find(set, files->paths[i]);
        files->contents[i] = file != NULL ? bytes_copy(bytes_view(&file->content)) : on_disk.contents[i];
    }
    if (!good) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    }
    return good;
}

void file_set_free(struct file_set *set)
{
    for (size_t i = 0; i < set->count; i++) {
        mem_free(set->files[i].path);
        pem_free(&set->files[i].content);
    }
    mem_free(set->files);
    buffer_free(&set->report);
    *set = (struct file_set){0};
}

/* ---- on the disk ----------------------------------------------------------------------------------------- */

static bool fail(const char *path, int number)
{
    fprintf(stderr, "holdfastctl: %s: %s\n", path, strerror(number));
    return false;
}

static bool make_folders(struct planned_file *file)
{
    bool good = true;
    for (char *slash = file->path; good && (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        if (mkdir(file->path, FOLDER_MODE) != 0) {
            good = errno == EEXIST || fail(file->path, errno);
        } else if (file->made_from == 0) {
            file->made_from = strlen(file->path);
        }
    }
    return good;
}

/* Removes the folders that make_folders has made. It cuts file->path short, which is of no use afterwards. */
static void remove_folders(struct planned_file *file)
{
    char *slash = NULL;
    while (file->made_from > 0 && (slash = strrchr(file->path, '/')) != NULL && slash >= file->path + file->made_from) {
        *slash = '\0';
        (void)rmdir(file->path);
    }
}

static bool write_part(struct planned_file *file)
{
    struct stat old;
    bool replaces = stat(file->path, &old) == 0;
    if (replaces && S_ISDIR(old.st_mode)) {
        return fail(file->path, EISDIR);
    }
    errno = ENAMETOOLONG;
    bool fits = snprintf(file->part, sizeof(file->part), "%s.XXXXXX", file->path) < (int)sizeof(file->part);
    int fd = fits ? mkstemp(file->part) : -1;
    if (fd < 0) {
        file->part[0] = '\0';
        return fail(file->path, errno);
    }
    mode_t mode = file->mode;
    if (replaces && fchown(fd, old.st_uid, old.st_gid) == 0) {
        mode |= old.st_mode & S_IRGRP;
    }
    errno = ENOSPC; /* a short write does not set it */
    bool written = write(fd, file->content.data, file->content.size) == (ssize_t)file->content.size;
    bool good = (written && fchmod(fd, mode) == 0 && fsync(fd) == 0) || fail(file->path, errno);
    (void)close(fd);
    return good;
}

/*
 * Gives the new file its name. A node may read the file meanwhile, so the old one keeps that name until the new one
 * takes it, if the file system has hard links.
 */
static bool put_in_place(struct planned_file *file)
{
    ASSERT(file->part[0] != '\0' && !file->in_place);
    (void)snprintf(file->kept, sizeof(file->kept), "%s~", file->part);
    if (link(file->path, file->kept) != 0 && (errno == ENOENT || rename(file->path, file->kept) != 0)) {
        file->kept[0] = '\0';
        if (errno != ENOENT) {
            return fail(file->path, errno);
        }
    }
    file->in_place = rename(file->part, file->path) == 0;
    return file->in_place || fail(file->path, errno);
}

static void forget_old(const struct planned_file *file)
{
    if (file->kept[0] != '\0') {
        (void)unlink(file->kept);
    }
}

static void take_back(struct planned_file *file)
{
    if (file->kept[0] != '\0' && rename(file->kept, file->path) != 0) {
        fprintf(stderr, "holdfastctl: %s cannot be put back: %s; the old file is %s\n", file->path, strerror(errno),
                file->kept);
    } else {
        forget_old(file); /* rename leaves both names if they are links to one file */
    }
    if (file->in_place && file->kept[0] == '\0') {
        (void)unlink(file->path);
    }
    if (!file->in_place && file->part[0] != '\0') {
        (void)unlink(file->part);
    }
    remove_folders(file);
}

bool file_set_write(struct file_set *set)
{
    sigset_t all, before;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, &before);
    bool good = true;
    for (size_t i = 0; good && i < set->count; i++) {
        good = make_folders(&set->files[i]) && write_part(&set->files[i]);
    }
    for (size_t i = 0; good && i < set->count; i++) {
        good = put_in_place(&set->files[i]);
    }
    for (size_t i = set->count; i-- > 0;) {
        if (good) {
            forget_old(&set->files[i]);
        } else {
            take_back(&set->files[i]);
        }
    }
    if (good && set->report.size > 0) {
        (void)fwrite(set->report.data, 1, set->report.size, stderr);
    }
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    return good;
}
