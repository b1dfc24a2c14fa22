/* SPDX-License-Identifier: Apache-2.0 */
/*
 * extent_loader.c: see extents.h.
 *
 * Files are opened through SQLite's VFS, which postpones closing a descriptor while any connection of the process has a
 * lock on that database (trap 57). The loader takes no locks and discards what it reads.
 */
#include "extents.h"

#include "db.h"
#include "page_cache.h"

#include <string.h>

/* Reads of one file share it, and the last one closes it. */
struct open_file {
    __typeof__(sqlite3_create_filename("", "", "", 0, NULL)) path; /* const since SQLite 3.40 */
    sqlite3_file *handle;
    struct page_cache cache; /* without a file: opening has failed */
    size_t users;
};

struct extent_loader {
    struct {
        struct open_file *file;
        struct extent extent;
    } reads[EXTENTS_IN_FLIGHT]; /* oldest first */
    size_t count;
};

static struct open_file *open_file(const char *path)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    struct open_file *f = mem_zalloc(sizeof(*f));
    int flags = SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_READONLY;
    f->path = sqlite3_create_filename(path, "", "", 0, NULL);
    ASSERT(f->path != NULL);
    f->handle = mem_zalloc((size_t)vfs->szOsFile);
    if (vfs->xOpen(vfs, f->path, f->handle, flags, &flags) == SQLITE_OK) {
        f->cache = page_cache_of(f->handle);
    }
    return f;
}

static void release_file(struct open_file *f)
{
    ASSERT(f->users > 0);
    if (--f->users > 0) {
        return;
    }
    if (f->handle->pMethods != NULL) {
        (void)f->handle->pMethods->xClose(f->handle);
    }
    sqlite3_free_filename(f->path);
    mem_free(f->handle);
    mem_free(f);
}

static struct open_file *find_or_open(const struct extent_loader *l, const char *path)
{
    for (size_t i = 0; i < l->count; i++) {
        if (l->reads[i].file->cache.file != NULL && strcmp(l->reads[i].file->path, path) == 0) {
            return l->reads[i].file;
        }
    }
    return open_file(path);
}

struct extent_loader *extent_loader_create(void)
{
    return mem_zalloc(sizeof(struct extent_loader));
}

void extent_loader_destroy(struct extent_loader *l)
{
    for (size_t i = 0; i < l->count; i++) {
        release_file(l->reads[i].file);
    }
    mem_free(l);
}

bool extent_loader_is_full(const struct extent_loader *l)
{
    return l->count == EXTENTS_IN_FLIGHT;
}

static bool is_being_read(const struct extent_loader *l, const struct open_file *f, struct extent extent)
{
    for (size_t i = 0; i < l->count; i++) {
        const struct extent *e = &l->reads[i].extent;
        if (l->reads[i].file == f && e->offset <= extent.offset && extent.offset + extent.size <= e->offset + e->size) {
            return true;
        }
    }
    return false;
}

bool extent_loader_start(struct extent_loader *l, const char *path, struct extent extent)
{
    ASSERT(!extent_loader_is_full(l));
    ASSERT(extent.size <= EXTENT_BYTES_MAX);
    char *name = db_path_with(path, extent.in_wal ? "-wal" : "");
    struct open_file *f = find_or_open(l, name);
    mem_free(name);
    if (is_being_read(l, f, extent)) {
        return false;
    }
    f->users++;
    l->reads[l->count].file = f;
    l->reads[l->count++].extent = extent;
    if (f->cache.file != NULL) {
        page_cache_fetch(&f->cache, extent.offset, extent.size);
    }
    return true;
}

enum err extent_loader_wait(struct extent_loader *l)
{
    ASSERT(l->count > 0);
    struct open_file *f = l->reads[0].file;
    const struct extent extent = l->reads[0].extent;
    l->count--;
    memmove(&l->reads[0], &l->reads[1], l->count * sizeof(l->reads[0]));

    int rc = SQLITE_CANTOPEN;
    if (f->cache.file != NULL) {
        void *discarded = mem_alloc(extent.size);
        rc = f->handle->pMethods->xRead(f->handle, discarded, (int)extent.size, (sqlite3_int64)extent.offset);
        mem_free(discarded);
    }
    release_file(f);
    return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ ? OK : ERR_IO;
}
