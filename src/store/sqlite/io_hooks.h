/* SPDX-License-Identifier: Apache-2.0 */
/* io_hooks.h: replaces system calls of SQLite's unix VFS, for all connections. Call these before any thread starts. */
#ifndef HOLDFAST_STORE_IO_HOOKS_H
#define HOLDFAST_STORE_IO_HOOKS_H

#include "base.h"

/* Makes large writes go to the disk in pieces, which keeps syncs short (writeback.h). Does nothing if the system
 * forbids sync_file_range, or if SQLite does not write with pwrite64. */
void writeback_install(void);

/* Lets this folder control the kernel's page cache for the files that SQLite has open (read_hook.h). */
void read_hook_install(void);

/* The hook is called before each read, with its size. */
typedef void read_hook_fn(void *context, uint64_t bytes);
/* Only for a process without threads. hook NULL: none. context: borrowed until the next call. */
void read_hook_set(read_hook_fn *hook, void *context);

#endif
