/* SPDX-License-Identifier: Apache-2.0 */
/*
 * vfs_file.c: see vfs_file.h. Files are opened with the type "super journal". SQLite's unix VFS then keeps no locks for
 * them, and the first sync after a file's creation also syncs its folder.
 */
#include "vfs_file.h"

#include "store/host_files.h"
#include "read_hook.h"

#include <errno.h>
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

struct vfs_file {
    sqlite3_file *methods; /* szOsFile bytes, for the VFS */
    char *path;            /* the VFS may keep this pointer while the file is open */
};

bool vfs_no_room(int rc)
{
    switch (rc) {
    case SQLITE_FULL:
        return true;
    case SQLITE_IOERR_WRITE:
    case SQLITE_IOERR_SHMOPEN:
    case SQLITE_IOERR_SHMSIZE:
    case SQLITE_CANTOPEN:
        return errno == ENOSPC || errno == EDQUOT;
    default:
        return false;
    }
}

enum err vfs_error(int rc)
{
    if (rc == SQLITE_OK) {
        return OK;
    }
    return vfs_no_room(rc) ? ERR_DISK_FULL : ERR_IO;
}

enum err vfs_path(const char *dir, const char *name, char **out)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    ASSERT(vfs != NULL);
    size_t joined_size = strlen(dir) + strlen(name) + 2;
    char *joined = mem_alloc(joined_size);
    (void)snprintf(joined, joined_size, "%s/%s", dir, name);

    size_t full_size = (size_t)vfs->mxPathname + 1;
    char *full = mem_zalloc(full_size + 1);
    int rc = vfs->xFullPathname(vfs, joined, (int)full_size, full);
    mem_free(joined);
    if ((rc & 0xff) != SQLITE_OK) {
        mem_free(full);
        return ERR_IO;
    }
    *out = full;
    return OK;
}

static enum err file_open(const char *path, int flags, struct vfs_file **out)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    ASSERT(vfs != NULL);
    struct vfs_file *file = mem_zalloc(sizeof(*file));
    file->methods = mem_zalloc((size_t)vfs->szOsFile);
    /* A VFS may look for URI parameters after the end of the name. Give it an empty list. */
    size_t path_size = strlen(path) + 1;
    file->path = mem_zalloc(path_size + 2);
    memcpy(file->path, path, path_size);

    int flags_out = 0;
    errno = 0;
    int rc = vfs->xOpen(vfs, file->path, file->methods, flags, &flags_out);
    enum err error = vfs_error(rc);
    /* SQLite retries a failed open read-only, which replaces ENOSPC with ENOENT. */
    if (error != OK && (flags & SQLITE_OPEN_CREATE) != 0 && host_lacks_inode_for(path)) {
        error = ERR_DISK_FULL;
    }
    if (error != OK) {
        if (file->methods->pMethods != NULL) {
            (void)file->methods->pMethods->xClose(file->methods);
        }
        mem_free(file->methods);
        mem_free(file->path);
        mem_free(file);
        return error;
    }
    *out = file;
    return OK;
}

enum err vfs_file_open_read(const char *path, struct vfs_file **out)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    ASSERT(vfs != NULL);
    int there = 0;
    int rc = vfs->xAccess(vfs, path, SQLITE_ACCESS_EXISTS, &there);
    if (rc != SQLITE_OK) {
        return ERR_IO;
    }
    if (!there) {
        return ERR_NOT_FOUND;
    }
    return file_open(path, SQLITE_OPEN_READONLY | SQLITE_OPEN_SUPER_JOURNAL, out);
}

enum err vfs_file_open_write(const char *path, struct vfs_file **out)
{
    return file_open(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_SUPER_JOURNAL, out);
}

void vfs_file_close(struct vfs_file **file)
{
    struct vfs_file *f = *file;
    *file = NULL;
    if (f == NULL) {
        return;
    }
    (void)f->methods->pMethods->xClose(f->methods);
    mem_free(f->methods);
    mem_free(f->path);
    mem_free(f);
}

enum err vfs_file_size(struct vfs_file *file, uint64_t *out)
{
    sqlite3_int64 size = 0;
    enum err error = vfs_error(file->methods->pMethods->xFileSize(file->methods, &size));
    if (error == OK) {
        *out = size < 0 ? 0 : (uint64_t)size;
    }
    return error;
}

/* SQLite itself never asks its VFS for more than a database page. The unix VFS uses only the low 17 bits of a larger
 * count. */
#define VFS_PIECE_BYTES ((size_t)65536)

enum err vfs_file_read(struct vfs_file *file, uint64_t offset, void *out, size_t size)
{
    for (size_t at = 0; at < size; at += VFS_PIECE_BYTES) {
        size_t piece = MIN(size - at, VFS_PIECE_BYTES);
        int rc = file->methods->pMethods->xRead(file->methods, (uint8_t *)out + at, (int)piece,
                                                (sqlite3_int64)offset + (sqlite3_int64)at);
        if (rc == SQLITE_IOERR_SHORT_READ) {
            return ERR_TRUNCATED;
        }
        if (rc != SQLITE_OK) {
            return vfs_error(rc);
        }
    }
    return OK;
}

enum err vfs_file_write(struct vfs_file *file, uint64_t offset, const void *data, size_t size)
{
    for (size_t at = 0; at < size; at += VFS_PIECE_BYTES) {
        size_t piece = MIN(size - at, VFS_PIECE_BYTES);
        errno = 0;
        int rc = file->methods->pMethods->xWrite(file->methods, (const uint8_t *)data + at, (int)piece,
                                                 (sqlite3_int64)offset + (sqlite3_int64)at);
        if (rc != SQLITE_OK) {
            return vfs_error(rc);
        }
    }
    return OK;
}

enum err vfs_file_truncate(struct vfs_file *file, uint64_t size)
{
    return vfs_error(file->methods->pMethods->xTruncate(file->methods, (sqlite3_int64)size));
}

enum err vfs_file_sync(struct vfs_file *file)
{
    return vfs_error(file->methods->pMethods->xSync(file->methods, SQLITE_SYNC_NORMAL | SQLITE_SYNC_DATAONLY));
}

enum err vfs_file_evict(struct vfs_file *file)
{
    int fd = read_hook_descriptor(file->methods);
    return fd < 0 ? OK : host_file_evict(fd, 0);
}

enum err vfs_file_exists(const char *path, bool *out)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    ASSERT(vfs != NULL);
    int there = 0;
    if (vfs->xAccess(vfs, path, SQLITE_ACCESS_EXISTS, &there) != SQLITE_OK) {
        return ERR_IO;
    }
    *out = there != 0;
    return OK;
}

enum err vfs_file_remove(const char *path)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    ASSERT(vfs != NULL);
    int there = 0;
    int rc = vfs->xAccess(vfs, path, SQLITE_ACCESS_EXISTS, &there);
    if (rc == SQLITE_OK && !there) { /* SQLite says that an empty file does not exist */
        rc = vfs->xAccess(vfs, path, SQLITE_ACCESS_READWRITE, &there);
    }
    if (rc == SQLITE_OK && there) {
        rc = vfs->xDelete(vfs, path, 1);
    }
    return rc == SQLITE_IOERR_DELETE_NOENT ? OK : vfs_error(rc);
}

enum err vfs_file_rewrite(const char *path)
{
    struct vfs_file *file = NULL;
    uint64_t size = 0;
    bool there = false;
    enum err error = vfs_file_exists(path, &there);
    if (error != OK || !there) {
        return error;
    }
    uint8_t *piece = mem_alloc(VFS_PIECE_BYTES);
    error = vfs_file_open_write(path, &file);
    if (error != OK) {
        goto out;
    }
    error = vfs_file_size(file, &size);
    if (error != OK) {
        goto out;
    }
    for (uint64_t at = 0; at < size; at += VFS_PIECE_BYTES) {
        size_t count = (size_t)MIN(size - at, (uint64_t)VFS_PIECE_BYTES);
        error = vfs_file_read(file, at, piece, count);
        if (error != OK) {
            goto out;
        }
        error = vfs_file_write(file, at, piece, count);
        if (error != OK) {
            goto out;
        }
    }
out:
    vfs_file_close(&file);
    mem_free(piece);
    return error;
}

enum err vfs_file_store(const char *path, struct view bytes)
{
    struct vfs_file *file = NULL;
    enum err error = vfs_file_open_write(path, &file);
    if (error != OK) {
        return error;
    }
    error = vfs_file_write(file, 0, bytes.data, bytes.size);
    if (error != OK) {
        goto out;
    }
    error = vfs_file_truncate(file, bytes.size);
    if (error != OK) {
        goto out;
    }
    error = vfs_file_sync(file);
out:
    vfs_file_close(&file);
    return error;
}

uint64_t vfs_time_s(void)
{
    const sqlite3_int64 ms_until_1970 = INT64_C(210866760000000); /* SQLite counts Julian days */
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    sqlite3_int64 ms = 0;
    ASSERT(vfs != NULL);
    (void)vfs->xCurrentTimeInt64(vfs, &ms);
    return (uint64_t)MAX(ms - ms_until_1970, 0) / 1000;
}

bool vfs_is_host(void)
{
    const sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    return vfs != NULL && strncmp(vfs->zName, "unix", 4) == 0;
}
