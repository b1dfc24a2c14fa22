/* SPDX-License-Identifier: Apache-2.0 */
/*
 * archiver.h: writes the files of changes, while this service is the active one.
 *
 * A *chain* is a sequence of such files, each of which begins at the end of the one before. The archiver continues the newest chain that
 * can be restored. It begins a new one if there is none, or if compaction has removed changes that the chain lacks. A new chain is
 * *anchored*, and can be restored, once a full copy of one of its points is complete.
 */
#ifndef HOLDFAST_CLI_ARCHIVER_H
#define HOLDFAST_CLI_ARCHIVER_H

#include "change_feed.h"
#include "side_state.h"

#define ARCHIVER_FILE_EVERY_MS 5000 /* at most one file in this time, unless files are full */

struct archiver {
    /* borrowed; the owner sets these, and feed.arguments */
    const struct config_backup *settings;
    struct bucket *bucket;
    struct cli_session *session;
    struct archive_folder folder;

    bool resumed, has_chain, anchored;
    uint64_t chain_number;   /* counts the chains that it has begun */
    struct point end;        /* of the chain */
    int64_t through;         /* no key has changed after `end` up to this revision */
    struct side_state state; /* at `end`; its records are empty if only its digest is known */
    bool state_known;
    struct point copy; /* of the newest full copy ... */
    int64_t copy_ms;   /* ... and when it was begun; 0: there is none */

    struct change_feed feed;
    uint64_t written_ms; /* when the last file was written, by grpc_channel_clock_ms */
    bool behind;         /* that file was full, or has ended in the past. So more changes wait */
};

/* Looks at the archive, and at what the last active service has reported. ERR_IO. */
MUST_USE enum err archiver_resume(struct archiver *a, const Holdfast__V1__BackupReport *last, struct problem *problem);
/* Collects changes until a time of grpc_channel_clock_ms, or until they fill a file. Errors are those of archiver_write. */
MUST_USE enum err archiver_collect(struct archiver *a, uint64_t due_ms, struct problem *problem);
bool archiver_is_due(const struct archiver *a, uint64_t now_ms);
/*
 * Writes all changes up to now, or as many as fill a file. Writes nothing if nothing has changed. After an error nothing is lost.
 * ERR_CLUSTER_MISMATCH: the node now belongs to another cluster. ERR_CLOSED, ERR_TIMEOUT, and the errors of archive_file_write.
 */
MUST_USE enum err archiver_write(struct archiver *a, struct problem *problem);
/* Forgets the chain. archiver_resume may follow. */
void archiver_stop(struct archiver *a);

#endif
