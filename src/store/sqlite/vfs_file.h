/* SPDX-License-Identifier: Apache-2.0 */
/*
 * vfs_file.h: reads and writes plain files through the default SQLite VFS. These are raft.mark, and the write-ahead log
 * when it is scanned or written again before SQLite opens it.
 *
 * The functions of libc would bypass the simulator's disk, which is an SQLite VFS in memory. Files that are used
 * through this interface lose, tear and fail writes there as they would on a real disk.
 *
 * Never use it for a live database or its -shm (trap 57): closing any descriptor of those drops SQLite's POSIX locks. A
 * -wal carries no locks and may be read.
 *
 * One handle belongs to one actor.
 */
#ifndef HOLDFAST_STORE_VFS_FILE_H
#define HOLDFAST_STORE_VFS_FILE_H

#include "base.h"

struct vfs_file;

/* dir + "/" + name, as the VFS spells the absolute path; free with mem_free. ERR_IO. */
MUST_USE enum err vfs_path(const char *dir, const char *name, char **out);

/* Opens for reading. ERR_NOT_FOUND if the file is missing or empty, ERR_IO. */
MUST_USE enum err vfs_file_open_read(const char *path, struct vfs_file **out);
/* Opens for reading and writing. Creates the file if it is missing; the first sync then makes its name durable. */
MUST_USE enum err vfs_file_open_write(const char *path, struct vfs_file **out);
void vfs_file_close(struct vfs_file **file);

MUST_USE enum err vfs_file_size(struct vfs_file *file, uint64_t *out);
/* Reads exactly size bytes; the caller asks for the file's size before. ERR_TRUNCATED, ERR_IO. */
MUST_USE enum err vfs_file_read(struct vfs_file *file, uint64_t offset, void *out, size_t size);
/* ERR_IO, ERR_DISK_FULL */
MUST_USE enum err vfs_file_write(struct vfs_file *file, uint64_t offset, const void *data, size_t size);
/* Makes the file shorter. ERR_IO. */
MUST_USE enum err vfs_file_truncate(struct vfs_file *file, uint64_t size);
/* ERR_IO. */
MUST_USE enum err vfs_file_exists(const char *path, bool *out);
/* Removes the file if it exists, durably. ERR_IO */
MUST_USE enum err vfs_file_remove(const char *path);
/* Writes the file's bytes again, so that the next sync takes all of them to the disk. A missing file is no error.
 * ERR_IO, ERR_DISK_FULL. */
MUST_USE enum err vfs_file_rewrite(const char *path);
/* Makes these bytes the contents of the file, durably. A missing file is created. ERR_IO, ERR_DISK_FULL. */
MUST_USE enum err vfs_file_store(const char *path, struct view bytes);
/* fdatasync. ERR_IO */
MUST_USE enum err vfs_file_sync(struct vfs_file *file);
/* As host_file_evict. It does nothing before read_hook_install, or in the simulator. */
MUST_USE enum err vfs_file_evict(struct vfs_file *file);

/* Seconds since 1970, by the clock of the VFS. */
uint64_t vfs_time_s(void);

/* Whether the default VFS keeps real files of the operating system (a "unix*" VFS, or a shim over it). */
bool vfs_is_host(void);

/*
 * Whether a call of SQLite or of its VFS failed for want of room. SQLite reports a full disk as SQLITE_FULL. A full
 * quota, and a file that cannot be created or enlarged, get the same codes as a broken disk, and errno tells them
 * apart. Set errno to 0 before the call and ask right after it, because a call that fails for another reason may leave
 * an older errno. A failed sync is never want of room (docs/decisions/0021).
 */
bool vfs_no_room(int rc);
/* OK, ERR_DISK_FULL or ERR_IO, with the same rule for errno. */
enum err vfs_error(int rc);

#endif
