/* SPDX-License-Identifier: Apache-2.0 */
/*
 * full_copy.h: writes a full copy of the end of the archiver's chain. It reads the keys as a stream, at the pace of
 * backup.bytes_per_second. So it needs no room on the node's disk, and its memory does not grow with the store.
 */
#ifndef HOLDFAST_CLI_FULL_COPY_H
#define HOLDFAST_CLI_FULL_COPY_H

#include "archiver.h"

/* a: its side state must be known. It uses neither the archiver's bucket nor its session. ERR_CLOSED, errors of archive_file_write. */
MUST_USE enum err full_copy_write(const struct archiver *a, struct bucket *bucket, int64_t begun_ms,
                                  struct problem *problem);

#endif
