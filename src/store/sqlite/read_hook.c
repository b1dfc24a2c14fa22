/* SPDX-License-Identifier: Apache-2.0 */
/* read_hook.c: see read_hook.h. */
#include "read_hook.h"

#include <stdbool.h>
#include <unistd.h>

static struct {
    bool is_installed;
    read_hook_fn *hook;
    void *context;
} own;

static _Thread_local int *descriptor_out; /* set during read_hook_descriptor */

static ssize_t call_and_read(int fd, void *data, size_t size, off64_t offset)
{
    if (descriptor_out != NULL) {
        *descriptor_out = fd;
        return (ssize_t)size;
    }
    if (own.hook != NULL) {
        own.hook(own.context, size);
    }
    return pread64(fd, data, size, offset);
}

void read_hook_install(void)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find("unix");
    if (vfs != NULL) { /* SQLite's build decides which of them it calls */
        (void)vfs->xSetSystemCall(vfs, "pread", (sqlite3_syscall_ptr)call_and_read);
        (void)vfs->xSetSystemCall(vfs, "pread64", (sqlite3_syscall_ptr)call_and_read);
        own.is_installed = true;
    }
}

void read_hook_set(read_hook_fn *hook, void *context)
{
    own.hook = hook;
    own.context = context;
    read_hook_install();
}

int read_hook_descriptor(sqlite3_file *file)
{
    int fd = -1;
    uint8_t byte = 0;
    if (own.is_installed) {
        descriptor_out = &fd;
        (void)file->pMethods->xRead(file, &byte, sizeof(byte), 0);
        descriptor_out = NULL;
    }
    return fd;
}
