/* SPDX-License-Identifier: Apache-2.0 */
/* read_hook.h: replaces the function with which SQLite's unix VFS reads. */
#ifndef HOLDFAST_STORE_READ_HOOK_H
#define HOLDFAST_STORE_READ_HOOK_H

#include "io_hooks.h"

#include <sqlite3.h>

/* The descriptor of an open file, borrowed. A process must not open a second one for a database (trap 57). Returns -1
 * before read_hook_install, and if the file does not belong to the unix VFS. */
int read_hook_descriptor(sqlite3_file *file);

#endif
