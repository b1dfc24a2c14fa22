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
#include "cold_reads.h"
#include "read_ahead.h"
#include "write_gather.h"

/* Contents that SQLite sees instead of the database file's. */
struct vfs_image {
    int (*read)(void *context, void *out, int size, sqlite3_int64 offset); /* like xRead; NULL: no image */
    void *context;
    uint64_t bytes;
};

struct vfs_shim {
    sqlite3_vfs vfs; /* must be first */
    sqlite3_vfs *base;
    char name[32];                /* for sqlite3_open_v2 */
    sqlite3_file *database, *wal; /* the base's files; NULL: not open */
    struct vfs_image image;
    struct checkpoint_slices slices;
    struct cold_reads cold;
    struct read_ahead ahead;
    struct write_gather gather;
};

/* Registers a VFS with SQLite under a unique name. image.context is borrowed until vfs_shim_free. */
struct vfs_shim *vfs_shim_create(struct vfs_image image);
/* Call after closing the connection. NULL is fine. */
void vfs_shim_free(struct vfs_shim *shim);

#endif
