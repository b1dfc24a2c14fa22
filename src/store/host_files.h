/* SPDX-License-Identifier: Apache-2.0 */
/*
 * host_files.h: file operations that SQLite's VFS does not offer: make a folder or a symbolic link, sync a folder, tell
 * which file a name refers to, and find out which process holds a lock. All of them do nothing and report success when
 * the default VFS is not one of the operating system's, as in the simulator.
 *
 * Nothing here opens a database file or its -shm. Only their names and inodes are read (trap 57).
 */
#ifndef HOLDFAST_STORE_HOST_FILES_H
#define HOLDFAST_STORE_HOST_FILES_H

#include "base.h"

/* Makes the folder if it is missing, and its name durable. ERR_IO, ERR_DISK_FULL. */
MUST_USE enum err host_folder_make(const char *path);
/* Makes the names in the folder durable. ERR_IO. */
MUST_USE enum err host_folder_sync(const char *path);
/* Makes `link_path` a symbolic link to `target`, which lies in the same folder. It replaces another link but never a
 * file. ERR_INVALID if a file is in the way, ERR_IO. */
MUST_USE enum err host_link_make(const char *link_path, const char *target);
/* Renames a database with its -wal, within one folder. No connection may write to it. ERR_IO. */
MUST_USE enum err host_database_rename(const char *from, const char *to);
/* Moves a file over the existing file `to`, whose group and permissions it takes, and syncs nothing. False: both stay
 * where they are, for example on different file systems, if one has an ACL or an SELinux label, or in the simulator. */
bool host_file_replace(const char *from, const char *to);
/* The inode number of the path; 0 in the simulator. ERR_NOT_FOUND if there is no such name, ERR_IO. */
MUST_USE enum err host_inode(const char *path, uint64_t *inode);

/*
 * Bytes that an unprivileged process may still write to the folder's file system; UINT64_MAX in the simulator. ERR_IO.
 */
MUST_USE enum err host_free_bytes(const char *folder, uint64_t *out);
/* The same for inodes. False: the file system has no limit or does not report it, as in the simulator. */
bool host_free_inodes(const char *folder, uint64_t *out);
/* Whether no inode is left for a new file at this path. */
bool host_lacks_inode_for(const char *path);

/*
 * Whether the folder is on a file system (btrfs) that needs new room to overwrite a page of a mapped file. On a full
 * disk the kernel then ends the process with SIGBUS. False in the simulator, and if it cannot be found out.
 */
bool host_maps_without_room(const char *folder);

/* The size of a file without its holes: the space that removing it frees. 0 if there is none, and in the simulator.
 * ERR_IO. */
MUST_USE enum err host_allocated_bytes(const char *path, uint64_t *out);
/* Gives the file at `path` this length, and asks for its blocks; 0 removes it. After ERR_DISK_FULL it is no longer than
 * before. ERR_IO. */
MUST_USE enum err host_reserve_set(const char *path, uint64_t bytes);

/*
 * Keeps a large temporary file from filling the page cache: it drops the file's clean pages and starts to write the
 * others. bytes: only so many from its start; 0: all. ERR_IO, ERR_DISK_FULL: a writeback failed.
 *
 * Call it whenever so many bytes were read or written. A larger write would block the caller, and delay the fsyncs of a
 * node on the same disk. A reader calls it less often, because it loses the pages that the kernel has read ahead.
 */
#define HOST_EVICT_READ_BYTES    (UINT64_C(16) << 20)
#define HOST_EVICT_WRITTEN_BYTES (UINT64_C(1) << 20)
MUST_USE enum err host_file_evict(int fd, uint64_t bytes);

struct host_reader {
    int64_t pid; /* 0: not found */
    bool self;   /* it is this process */
    char name[32];
};
/* Finds the process that holds a shared lock on one of these bytes of a -shm file. Prefers another process to this one.
 * Reads /proc/locks. */
void host_find_reader(const char *shm_path, long first_byte, long last_byte, struct host_reader *out);
/* Describes the reader in words. Its name may be hidden from a service, for example by systemd's ProtectProc. */
#define HOST_READER_TEXT_MAX 96
void host_reader_text(const struct host_reader *reader, char out[HOST_READER_TEXT_MAX]);

#endif
