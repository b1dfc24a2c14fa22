/* SPDX-License-Identifier: Apache-2.0 */
/* read_hook.c: see read_hook.h. */
#include "read_hook.h"

#include <sqlite3.h>
#include <unistd.h>

static struct {
    read_hook_fn *hook;
    void *context;
} own;

static ssize_t call_and_read(int fd, void *data, size_t size, off64_t offset)
{
    own.hook(own.context, size);
    return pread64(fd, data, size, offset);
}

void read_hook_set(read_hook_fn *hook, void *context)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find("unix");
    own.hook = hook;
    own.context = context;
    if (vfs != NULL) {
        (void)vfs->xSetSystemCall(vfs, "pread64", hook != NULL ? (sqlite3_syscall_ptr)call_and_read : NULL);
    }
}
