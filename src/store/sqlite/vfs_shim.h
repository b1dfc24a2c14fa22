/* SPDX-License-Identifier: Apache-2.0 */
/*
 * vfs_shim.h: the SQLite VFS of one connection. It passes the I/O on the database and its write-ahead log (WAL) through
 * the modules below, and then to the *base*: the VFS that was the default when the shim was created. In tests, that may
 * be a simulated disk. All other files go straight to the base.
 *
 * The modules call the base's files, and are idle outside of their begin and end calls.
 */
#ifndef HOLDFAST_STORE_VFS_SHIM_H
#define HOLDFAST_STORE_VFS_SHIM_H

#include "checkpoint_slices.h"
#include "page_cache.h"
#include "read_ahead.h"
#include "write_gather.h"

struct vfs_shim {
    sqlite3_vfs vfs; /* must be first */
    sqlite3_vfs *base;
    char name[32];                /* for sqlite3_open_v2 */
    sqlite3_file *database, *wal; /* the base's files; NULL: not open */
    struct sweep *image;          /* as in db_settings */
    struct checkpoint_slices slices;
    struct cold_reads *cold;
    struct page_cache database_cache, wal_cache; /* for cold reads */
    struct read_ahead ahead;
    struct write_gather gather;
};

/* Registers a VFS with SQLite under a unique name. The arguments are borrowed until vfs_shim_free. */
struct vfs_shim *vfs_shim_create(struct sweep *image, struct cold_reads *cold);
/* Call after closing the connection. NULL is fine. */
void vfs_shim_free(struct vfs_shim *shim);

/* The xRead of a file of the base (cold_reads.c). It may return PAGE_CACHE_MISS, unless on_miss is MISS_WAITS. */
int cold_reads_read(struct vfs_shim *s, sqlite3_file *file, void *out, int size, uint64_t offset);
/* Call it when either file is closed. */
void cold_reads_on_close(struct vfs_shim *s);

#endif
