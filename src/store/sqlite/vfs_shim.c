/* SPDX-License-Identifier: Apache-2.0 */
/* vfs_shim.c: see vfs_shim.h. */
#include "vfs_shim.h"

#include "sweep.h"

#include <stdio.h>

/* The base's file follows this struct in memory. */
struct shim_file {
    sqlite3_file file;
    struct vfs_shim *shim;
};

static struct vfs_shim *shim_of(sqlite3_file *file)
{
    return ((struct shim_file *)file)->shim;
}

static sqlite3_file *base_of(sqlite3_file *file)
{
    return (sqlite3_file *)((struct shim_file *)file + 1);
}

#define CALL_BASE(method, file, ...) base_of(file)->pMethods->method(base_of(file), __VA_ARGS__)

static int flush(sqlite3_file *file)
{
    struct write_gather *gather = &shim_of(file)->gather;
    return gather->file == base_of(file) ? write_gather_flush(gather) : SQLITE_OK;
}

static int read_image(struct sweep *image, void *out, size_t size, uint64_t offset)
{
    if (offset >= image->bytes || offset % DB_PAGE_BYTES + size > DB_PAGE_BYTES) {
        return SQLITE_CORRUPT; /* the header has a wrong page size or page count */
    }
    return sweep_read(image, offset, out, size) == OK ? SQLITE_OK : SQLITE_IOERR_READ;
}

static int shim_read(sqlite3_file *file, void *out, int size, sqlite3_int64 offset)
{
    struct vfs_shim *s = shim_of(file);
    if (s->image != NULL) {
        return read_image(s->image, out, (size_t)size, (uint64_t)offset);
    }
    int rc = flush(file);
    if (rc == SQLITE_OK) {
        rc = checkpoint_slices_on_read(&s->slices, base_of(file), out, size, offset);
    }
    if (rc != SQLITE_OK) {
        return rc == CHECKPOINT_SLICE_SKIP ? SQLITE_OK : rc;
    }
    if (s->ahead.file == base_of(file)) {
        return read_ahead_read(&s->ahead, out, size, offset);
    }
    if (s->cold->is_enabled) {
        return cold_reads_read(s, base_of(file), out, size, (uint64_t)offset);
    }
    return CALL_BASE(xRead, file, out, size, offset);
}

static int shim_write(sqlite3_file *file, const void *data, int size, sqlite3_int64 offset)
{
    struct vfs_shim *s = shim_of(file);
    int rc = checkpoint_slices_on_write(&s->slices, base_of(file), data, size);
    if (rc != SQLITE_OK) {
        return rc == CHECKPOINT_SLICE_SKIP ? SQLITE_OK : rc;
    }
    if (s->gather.file != base_of(file)) {
        return CALL_BASE(xWrite, file, data, size, offset);
    }
    return base_of(file) == s->wal ? write_gather_frame(&s->gather, data, size, offset)
                                   : write_gather_add(&s->gather, data, size, offset);
}

static int shim_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    int rc = flush(file);
    return rc != SQLITE_OK ? rc : CALL_BASE(xTruncate, file, size);
}

static int shim_sync(sqlite3_file *file, int flags)
{
    int rc = flush(file);
    return rc != SQLITE_OK ? rc : CALL_BASE(xSync, file, flags);
}

static int shim_size(sqlite3_file *file, sqlite3_int64 *out)
{
    if (shim_of(file)->image != NULL) {
        *out = (sqlite3_int64)shim_of(file)->image->bytes;
        return SQLITE_OK;
    }
    int rc = flush(file);
    return rc != SQLITE_OK ? rc : CALL_BASE(xFileSize, file, out);
}

static int shim_control(sqlite3_file *file, int operation, void *argument)
{
    if (operation == SQLITE_FCNTL_CKPT_DONE && shim_of(file)->gather.file == base_of(file)) {
        write_gather_on_copied(&shim_of(file)->gather);
    }
    return CALL_BASE(xFileControl, file, operation, argument);
}

static int shim_shm_lock(sqlite3_file *file, int first, int count, int flags)
{
    struct vfs_shim *s = shim_of(file);
    bool in_checkpoint = s->gather.file == base_of(file);
    ASSERT(!in_checkpoint || s->gather.held.size == 0); /* no lock changes while pages are copied */
    int rc = CALL_BASE(xShmLock, file, first, count, flags);
    if (in_checkpoint && rc != SQLITE_OK) {
        s->gather.file = NULL; /* invariant 3 of write_gather.h */
        checkpoint_slices_on_failed_lock(&s->slices);
    }
    return rc;
}

static int shim_close(sqlite3_file *file)
{
    struct vfs_shim *s = shim_of(file);
    ASSERT(s->gather.file == NULL && s->slices.wal == NULL);
    read_ahead_end(&s->ahead);
    cold_reads_on_close(s);
    sqlite3_file **slot = base_of(file) == s->wal ? &s->wal : &s->database;
    *slot = NULL;
    return base_of(file)->pMethods->xClose(base_of(file));
}

static int shim_lock(sqlite3_file *file, int level)
{
    return CALL_BASE(xLock, file, level);
}

static int shim_unlock(sqlite3_file *file, int level)
{
    return CALL_BASE(xUnlock, file, level);
}

static int shim_check_reserved(sqlite3_file *file, int *out)
{
    return CALL_BASE(xCheckReservedLock, file, out);
}

static int shim_sector_size(sqlite3_file *file)
{
    return base_of(file)->pMethods->xSectorSize(base_of(file));
}

static int shim_characteristics(sqlite3_file *file)
{
    return base_of(file)->pMethods->xDeviceCharacteristics(base_of(file));
}

static int shim_shm_map(sqlite3_file *file, int region, int size, int extend, void volatile **out)
{
    return CALL_BASE(xShmMap, file, region, size, extend, out);
}

static void shim_shm_barrier(sqlite3_file *file)
{
    base_of(file)->pMethods->xShmBarrier(base_of(file));
}

static int shim_shm_unmap(sqlite3_file *file, int deletes)
{
    return CALL_BASE(xShmUnmap, file, deletes);
}

static const sqlite3_io_methods methods = {
    .iVersion = 2, /* version 3 adds memory mapping, which would bypass shim_read */
    .xClose = shim_close,
    .xRead = shim_read,
    .xWrite = shim_write,
    .xTruncate = shim_truncate,
    .xSync = shim_sync,
    .xFileSize = shim_size,
    .xLock = shim_lock,
    .xUnlock = shim_unlock,
    .xCheckReservedLock = shim_check_reserved,
    .xFileControl = shim_control,
    .xSectorSize = shim_sector_size,
    .xDeviceCharacteristics = shim_characteristics,
    .xShmMap = shim_shm_map,
    .xShmLock = shim_shm_lock,
    .xShmBarrier = shim_shm_barrier,
    .xShmUnmap = shim_shm_unmap,
};

static int shim_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *flags_out)
{
    struct vfs_shim *s = (struct vfs_shim *)vfs;
    sqlite3_file **slot = (flags & SQLITE_OPEN_WAL) != 0 ? &s->wal : &s->database;
    if ((flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL)) == 0 || *slot != NULL) { /* or the target of VACUUM INTO */
        return s->base->xOpen(s->base, name, file, flags, flags_out);
    }
    ASSERT(s->image == NULL || slot == &s->database);
    *(struct shim_file *)file = (struct shim_file){.shim = s};
    base_of(file)->pMethods = NULL;
    int rc = s->base->xOpen(s->base, name, base_of(file), flags, flags_out);
    if (base_of(file)->pMethods != NULL) { /* it must then be closed, even after an error */
        file->pMethods = &methods;
        *slot = base_of(file);
    }
    return rc;
}

struct vfs_shim *vfs_shim_create(struct sweep *image, struct cold_reads *cold)
{
    struct vfs_shim *s = mem_zalloc(sizeof(*s));
    s->image = image;
    s->cold = cold;
    s->base = sqlite3_vfs_find(NULL);
    ASSERT(s->base != NULL && s->base->iVersion >= 2 && s->base->xOpen != shim_open);
    (void)snprintf(s->name, sizeof(s->name), "holdfast-%p", (void *)s);
    /* Not a copy of the whole struct, because other threads change its pNext. */
    s->vfs = (sqlite3_vfs){.iVersion = 2,
                           .szOsFile = (int)sizeof(struct shim_file) + s->base->szOsFile,
                           .mxPathname = s->base->mxPathname,
                           .zName = s->name,
                           .pAppData = s->base->pAppData,
                           .xOpen = shim_open,
                           .xDelete = s->base->xDelete,
                           .xAccess = s->base->xAccess,
                           .xFullPathname = s->base->xFullPathname,
                           .xRandomness = s->base->xRandomness,
                           .xSleep = s->base->xSleep,
                           .xCurrentTime = s->base->xCurrentTime,
                           .xGetLastError = s->base->xGetLastError,
                           .xCurrentTimeInt64 = s->base->xCurrentTimeInt64};
    int rc = sqlite3_vfs_register(&s->vfs, 0);
    ASSERT(rc == SQLITE_OK);
    return s;
}

void vfs_shim_free(struct vfs_shim *shim)
{
    if (shim == NULL) {
        return;
    }
    ASSERT(shim->database == NULL && shim->wal == NULL);
    (void)sqlite3_vfs_unregister(&shim->vfs);
    checkpoint_slices_forget(&shim->slices);
    read_ahead_free(&shim->ahead);
    write_gather_free(&shim->gather);
    mem_free(shim);
}
