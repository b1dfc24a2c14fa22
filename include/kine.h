/* SPDX-License-Identifier: Apache-2.0 */
/* kine.h: reads the SQLite file of kine, the store of k3s. kine must be stopped. Nothing is written to the file or
 * beside it. */
#ifndef HOLDFAST_KINE_H
#define HOLDFAST_KINE_H

#include "backup_sink.h"

/* Whether the file is an SQLite database with the table `kine`. path: with links resolved. */
bool kine_is_file(const char *path);

/*
 * Gives all changes and leases to the sink, also those in the file's write-ahead log.
 * ERR_CORRUPT: `problem` says why, without the path. Errors of the sink are returned.
 */
MUST_USE enum err kine_read(const char *path, struct backup_sink *sink, struct problem *problem);

#endif
