/* SPDX-License-Identifier: Apache-2.0 */
/*
 * writeback.h: sends SQLite's writes to the disk in small pieces, instead of all at once at the next sync.
 *
 * A checkpoint, a large batch or a copy writes many megabytes and then syncs. The kernel would queue them together, and
 * each sync of the log would wait behind them. So a write that reaches a multiple of WRITEBACK_BYTES in its file waits
 * for the file's last piece, and starts the next one. Scattered pages reach such a multiple equally often on average.
 *
 * This makes nothing durable; all syncs stay. The kernel reports a failed writeback only once, so a later sync would
 * succeed (trap 20). Therefore the write that learns of it fails with EIO, also when the cause is a full disk.
 */
#ifndef HOLDFAST_STORE_WRITEBACK_H
#define HOLDFAST_STORE_WRITEBACK_H

#include "io_hooks.h"

#define WRITEBACK_BYTES (256 << 10)

/* While it is suspended, the calling thread's writes are left to the next sync. For writes that clients wait for:
 * each piece would add a round trip to the disk. */
void writeback_suspend(bool suspend);
/* Announces that the calling thread's next writes are the parts of these bytes, in order and adjacent in one file. The
 * first part then writes them all with one system call, which SQLite's unix VFS cannot do beyond 128 KiB. The bytes are
 * borrowed until the next call. An empty view ends the joining. */
void writeback_join(struct view bytes);

#endif
