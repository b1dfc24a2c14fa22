/* SPDX-License-Identifier: Apache-2.0 */
/*
 * full_copy.h: writes a full copy of one point. It reads the keys as a stream, at the pace of backup.bytes_per_second.
 * So its memory does not grow with the store.
 *
 * The stream is an *export* (ExportKeys), which is sequential on the node's disk and outlasts compactions, but cannot
 * be resumed. If a node cannot serve one, because it is short of space, a range read replaces it.
 */
#ifndef HOLDFAST_CLI_FULL_COPY_H
#define HOLDFAST_CLI_FULL_COPY_H

#include "change_feed.h"

struct copy_order {
    struct archive_folder folder;
    struct point point;
    struct buffer state; /* the records of the leases, users and map at that point (side_state.h) */
    int64_t begun_ms;
    bool hurries;  /* read at full speed, and give no way to the node's clients */
    bool by_range; /* do not try an export */
    bool anchors;  /* it is the first copy of its chain (archiver.h) */
};

/* ERR_COMPACTED: a compaction has overtaken the copy. ERR_STOPPED: the export broke off.
 * ERR_CLOSED, and the errors of archive_file_write. */
MUST_USE enum err full_copy_write(const struct cli_arguments *arguments, const struct config_backup *settings,
                                  struct bucket *bucket, const struct copy_order *order, struct problem *problem);

#endif
