/* SPDX-License-Identifier: Apache-2.0 */
/* read_hook.h: calls a function before each read of SQLite's unix VFS. Only for a process without threads. */
#ifndef HOLDFAST_STORE_READ_HOOK_H
#define HOLDFAST_STORE_READ_HOOK_H

#include <stdint.h>

/* The hook gets the size of the read. */
typedef void read_hook_fn(void *context, uint64_t bytes);

/* hook NULL: none. context: borrowed until the next call. Does nothing if SQLite does not read with pread64. */
void read_hook_set(read_hook_fn *hook, void *context);

#endif
