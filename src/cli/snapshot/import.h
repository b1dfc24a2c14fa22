/* SPDX-License-Identifier: Apache-2.0 */
/*
 * import.h: receives the contents of an etcd or kine file as a struct backup_sink (restore.h). It checks them against
 * holdfast's limits, and writes them into a temporary backup (scratch.h).
 */
#ifndef HOLDFAST_CLI_IMPORT_H
#define HOLDFAST_CLI_IMPORT_H

#include "backup_writer.h"
#include "cli/output/progress.h"
#include "restore.h"

struct import {
    /*
     * The functions of this sink return ERR_CORRUPT, ERR_TOO_LARGE if holdfast cannot hold something, and ERR_DISK_FULL
     * for any failure of the temporary file.
     */
    struct backup_sink sink;

    /* private to import.c */
    struct problem *problem;
    const char *folder;
    struct backup_writer *writer;
    struct progress progress;
    uint64_t last_change, leases;
};

/* `problem` is borrowed until import_end, and explains all errors. Call import_end and later scratch_remove in any
 * case. */
MUST_USE enum err import_begin(struct import *im, struct problem *problem);
/* error: the result so far. If it is OK, the backup is completed and opened. */
MUST_USE enum err import_end(struct import *im, enum err error, struct backup **out);

#endif
