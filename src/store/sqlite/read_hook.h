/* SPDX-License-Identifier: Apache-2.0 */
/* read_hook.h: replaces the function with which SQLite's unix VFS reads. */
#ifndef HOLDFAST_STORE_READ_HOOK_H
#define HOLDFAST_STORE_READ_HOOK_H

#include <sqlite3.h>
#include <stdint.h>

/* Call it before the process has threads. */
void read_hook_install(void);

/* The hook is called before each read, with its size. */
typedef void read_hook_fn(void *context, uint64_t bytes);

/* Only for a process without threads. hook NULL: none. context: borrowed until the next call. */
void read_hook_set(read_hook_fn *hook, void *context);

/* The descriptor of an open file, borrowed. A process must not open a second one for a database (trap 57). Returns -1
 * before read_hook_install, and if the file does not belong to the unix VFS. */
int read_hook_descriptor(sqlite3_file *file);

#endif
