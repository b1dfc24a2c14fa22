/* SPDX-License-Identifier: Apache-2.0 */
/* writeback.c: see writeback.h. */
#include "writeback.h"

#include <errno.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <unistd.h>

#define PAGE_BYTES 4096 /* a shorter write, such as that of raft.mark after each commit, never waits */

static _Thread_local bool suspended;
static _Thread_local struct view joined;
static _Thread_local size_t joined_written; /* so many bytes of `joined` are in the file */

void writeback_join(struct view bytes)
{
    joined = bytes;
    joined_written = 0;
}

void writeback_suspend(bool suspend)
{
    suspended = suspend;
}

static ssize_t write_and_send(int fd, const void *data, size_t size, off64_t offset)
{
    ssize_t written = pwrite64(fd, data, size, offset);
    if (suspended || written < PAGE_BYTES || offset / WRITEBACK_BYTES == (offset + written) / WRITEBACK_BYTES) {
        return written;
    }
    /* ENOSYS: a sandbox lacks this combination of flags. */
    if (sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0 || errno == ENOSYS) {
        return written;
    }
    errno = EIO;
    return -1;
}

static ssize_t write_joined(int fd, const void *data, size_t size, off64_t offset)
{
    size_t at = (uintptr_t)data - (uintptr_t)joined.data;
    if (at >= joined.size) {
        return write_and_send(fd, data, size, offset);
    }
    ASSERT(at <= joined_written && size <= joined.size - at);
    if (at == joined_written) {
        ssize_t written = write_and_send(fd, data, joined.size - at, offset);
        if (written <= 0) {
            return written;
        }
        joined_written += (size_t)written;
    }
    return (ssize_t)MIN(size, joined_written - at);
}

void writeback_install(void)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find("unix");
    /* A sandbox may forbid the call. Its error could later be taken for one of the disk, so the call is tried first. */
    if (vfs != NULL && sync_file_range(-1, 0, 0, 0) != 0 && errno == EBADF) {
        (void)vfs->xSetSystemCall(vfs, "pwrite64", (sqlite3_syscall_ptr)write_joined);
    }
}
